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

// pollBacklog polls for as long as records come at once. A fetch ends with its segment, so with one poll for each transaction the copier
// would hardly catch up.
func pollBacklog(stop context.Context, session *kgo.GroupTransactSession) kgo.Fetches {
	var all kgo.Fetches
	for polls, wait := 0, time.Second; polls < 20; polls, wait = polls+1, 30*time.Millisecond {
		limited, cancel := context.WithTimeout(stop, wait)
		fetches := session.PollFetches(limited)
		cancel()
		if all = append(all, fetches...); fetches.NumRecords() == 0 {
			break
		}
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
