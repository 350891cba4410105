package main

import (
	"context"
	"math/rand"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/link"
)

const copiers = "copiers"

// copying consumes `written` and produces it again, with the offsets in the same transaction. The protocol of its group goes by the seed.
// It must not hold rebalances back: the end of a transaction waits for a heartbeat or for the loss of its partitions, and would get neither.
func copying(stop context.Context, random *rand.Rand) {
	protocol := groups[*seed%int64(len(groups))]
	protocol.name = copiers
	for stop.Err() == nil {
		session, err := kgo.NewGroupTransactSession(append(append(options(&link.Link{}), protocol.options()...), kgo.TransactionalID(copiers),
			kgo.TransactionTimeout(transactionTimeout), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
		check(err)
		for err == nil && stop.Err() == nil {
			err = copySome(stop, session)
			pause(stop, random, 100*time.Millisecond)
		}
		session.Close()
	}
}

// pollBacklog polls until it has reached the high watermarks. A fetch ends with its segment, so with one poll for each transaction the
// copier would hardly catch up.
func pollBacklog(stop context.Context, session *kgo.GroupTransactSession) kgo.Fetches {
	limited, cancel := context.WithTimeout(stop, 2*time.Second)
	defer cancel()
	var all kgo.Fetches
	behind := map[int32]bool{}
	for limited.Err() == nil && (all == nil || len(behind) > 0) {
		fetches := session.PollFetches(limited)
		all = append(all, fetches...)
		fetches.EachPartition(func(one kgo.FetchTopicPartition) {
			delete(behind, one.Partition)
			if count := len(one.Records); count > 0 && one.Records[count-1].Offset+1 < one.HighWatermark {
				behind[one.Partition] = true
			}
		})
	}
	return all
}

func copySome(stop context.Context, session *kgo.GroupTransactSession) error {
	fetches := pollBacklog(stop, session)
	records := fetches.Records()
	if len(records) == 0 {
		return misplaced(fetches)
	}
	if err := session.Begin(); err != nil {
		return err
	}
	produced := kgo.AbortingFirstErrPromise(session.Client())
	for _, record := range records {
		session.Produce(context.Background(), &kgo.Record{Topic: copied, Partition: record.Partition, Value: record.Value}, produced.Promise())
	}
	ended, cancel := context.WithTimeout(context.Background(), *limit)
	defer cancel()
	_, err := session.End(ended, produced.Err() == nil)
	return err
}
