package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/history"
	"millrace/clients/link"
)

func readersOfEachKind() []worker {
	workers := []worker{observe, readAlone(written, false), readAlone(written, true), readAlone(transacted, true), copying}
	for _, group := range groups {
		workers = append(workers, group.member, group.member)
	}
	return append(workers, epochlessConsumers()...)
}

// A consumer is one client that reads.
type consumer struct {
	id        int64
	client    *kgo.Client
	committed bool
}

// poll writes down what it is given; it returns how many records that were, and why the consumer has to begin anew, if it has.
func (c *consumer) poll(stop context.Context, wait time.Duration, transaction int64) (int, error) {
	limited, cancel := context.WithTimeout(stop, wait)
	defer cancel()
	o := recorder.Begin(history.Operation{Client: c.id, Kind: history.ReadRecords, Transaction: transaction, Committed: c.committed})
	fetches := c.client.PollFetches(limited)
	o.Seen = map[string][]history.Seen{}
	fetches.EachRecord(func(record *kgo.Record) {
		place := name(record.Topic, record.Partition)
		o.Seen[place] = append(o.Seen[place], seen(record))
	})
	recorder.Finish(o, history.OK)
	return fetches.NumRecords(), misplaced(fetches)
}

// misplaced: a broker that leads no more, and does not know it, has fewer records than the consumer has read.
func misplaced(fetches kgo.Fetches) error {
	for _, failure := range fetches.Errors() {
		if errors.Is(failure.Err, kerr.OffsetOutOfRange) {
			return failure.Err
		}
	}
	return nil
}

// seen says which record this is; one whose bytes nobody sent, or not to this partition, has no producer.
func seen(record *kgo.Record) history.Seen {
	value := record.Value
	if value == nil && len(record.Headers) == 1 {
		value = record.Headers[0].Value // a tombstone
	}
	lane, sequence, err := history.ParseValue(value)
	if err != nil || lane.Partition != record.Partition {
		return history.Seen{record.Offset, history.ForeignBytes, 0}
	}
	return history.Seen{record.Offset, int64(lane.Producer), sequence}
}

// assigned writes down from where on a consumer reads.
func (c *consumer) assigned(topic string, from map[int32]int64) {
	o := history.Operation{Client: c.id, Kind: history.Assign, Committed: c.committed, Offsets: map[string]int64{}}
	for partition, offset := range from {
		o.Offsets[name(topic, partition)] = offset
	}
	recorder.Note(o)
}

func startAt(offsets map[int32]int64) map[int32]kgo.Offset {
	starts := map[int32]kgo.Offset{}
	for partition, offset := range offsets {
		starts[partition] = kgo.NewOffset().At(offset)
	}
	return starts
}

func beginning(topic string) map[int32]int64 {
	offsets := map[int32]int64{}
	for partition := range partitions[topic] {
		offsets[partition] = 0
	}
	return offsets
}

// readAlone takes all partitions of a topic by itself, for some seconds, and then again from the beginning, mostly in a rack.
func readAlone(topic string, committed bool) worker {
	return func(stop context.Context, random *rand.Rand) {
		for stop.Err() == nil {
			from := beginning(topic)
			rack := append([]string{noRack}, racks...)[random.Intn(1+len(racks))]
			client := newClient(&link.Link{}, kgo.FetchIsolationLevel(isolation(committed)), kgo.Rack(rack),
				kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: startAt(from)}))
			c := consumer{clients.Add(1), client, committed}
			c.assigned(topic, from)
			var err error
			for end := time.Now().Add(time.Duration(5+random.Intn(10)) * time.Second); err == nil && stop.Err() == nil && time.Now().Before(end); {
				_, err = c.poll(stop, time.Second, 0)
				pause(stop, random, 100*time.Millisecond)
			}
			client.Close()
		}
	}
}

func isolation(committed bool) kgo.IsolationLevel {
	if committed {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

var (
	stableLock sync.Mutex
	stable     = beginning(transacted)
)

// stableEnds is how far the committed records reached when `observe` last looked.
func stableEnds() map[int32]int64 {
	stableLock.Lock()
	defer stableLock.Unlock()
	found := map[int32]int64{}
	for partition, offset := range stable {
		found[partition] = offset
	}
	return found
}

// observe asks where partitions begin and end, and what the groups have committed.
func observe(stop context.Context, random *rand.Rand) {
	client := newClient(&link.Link{})
	defer client.Close()
	admin := kadm.NewClient(client)
	for stop.Err() == nil {
		listOffsets(stop, admin)
		for _, group := range groups {
			o := recorder.Begin(history.Operation{Kind: history.LoadOffsets, ID: group.name})
			o.Offsets = committedOffsets(stop, admin, group.name)
			recorder.Finish(o, history.OK)
		}
		pause(stop, random, 200*time.Millisecond)
	}
}

// listOffsets returns the ends of all records and of the committed ones.
func listOffsets(stop context.Context, admin *kadm.Client) (ends, stables map[string]int64) {
	limited, cancel := context.WithTimeout(stop, 5*time.Second)
	defer cancel()
	topics := []string{written, transacted}
	o := recorder.Begin(history.Operation{Kind: history.ListOffsets})
	starts, _ := admin.ListStartOffsets(limited, topics...)
	committed, _ := admin.ListCommittedOffsets(limited, topics...)
	all, _ := admin.ListEndOffsets(limited, topics...)
	o.Starts, o.Stable, o.Offsets, o.Epochs = answered(starts), answered(committed), answered(all), map[string]int64{}
	all.Each(func(one kadm.ListedOffset) { o.Epochs[name(one.Topic, one.Partition)] = int64(one.LeaderEpoch) })
	committed.Each(func(one kadm.ListedOffset) {
		// a deposed leader may have responded to one of the two requests; the history has one epoch for both offsets
		if place := name(one.Topic, one.Partition); int64(one.LeaderEpoch) != o.Epochs[place] {
			delete(o.Stable, place)
		}
	})
	recorder.Finish(o, history.OK)
	stableLock.Lock()
	defer stableLock.Unlock()
	for partition := range stable {
		if offset, told := o.Stable[name(transacted, partition)]; told {
			stable[partition] = offset
		}
	}
	return o.Offsets, o.Stable
}

func answered(listed kadm.ListedOffsets) map[string]int64 {
	offsets := map[string]int64{}
	listed.Each(func(one kadm.ListedOffset) {
		if one.Err == nil && one.Offset >= 0 {
			offsets[name(one.Topic, one.Partition)] = one.Offset
		}
	})
	return offsets
}

// committedOffsets leaves out what the broker did not tell.
func committedOffsets(stop context.Context, admin *kadm.Client, group string) map[string]int64 {
	limited, cancel := context.WithTimeout(stop, 5*time.Second)
	defer cancel()
	offsets := map[string]int64{}
	found, err := admin.FetchOffsets(limited, group)
	if err != nil {
		return offsets
	}
	found.Each(func(one kadm.OffsetResponse) {
		if one.Err == nil && one.Topic == written {
			offsets[name(one.Topic, one.Partition)] = one.At
		}
	})
	return offsets
}

// awaitTransactions: none is open for longer than its timeout, so the committed records reach to the end.
func awaitTransactions() {
	client := newClient(&link.Link{})
	defer client.Close()
	admin := kadm.NewClient(client)
	await("every transaction ends", func() error {
		var behind []string
		for end := time.Now().Add(transactionTimeout + *limit); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
			ends, stables := listOffsets(context.Background(), admin)
			behind = nil
			for _, topic := range []string{written, transacted} {
				for partition := range partitions[topic] {
					place := name(topic, partition)
					if at, told := stables[place]; !told || at < ends[place] {
						behind = append(behind, fmt.Sprintf("%s is committed up to %d of %d", place, at, ends[place]))
					}
				}
			}
			if behind == nil {
				return nil
			}
		}
		slices.Sort(behind)
		return fmt.Errorf("%v", behind)
	})
}
