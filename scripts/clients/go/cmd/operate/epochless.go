package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/clients/history"
	"millrace/clients/link"
)

const (
	// The first version of Fetch that has a rack, and that followers serve.
	epochlessFetchVersion = 11
	epochlessFetchBytes   = 1 << 20
	epochlessTimeout      = 2 * time.Second
	epochlessBackoff      = 40 * time.Millisecond
	// How often a consumer repeats a fetch that its broker has rejected. Each retry stands for a consumer that was busy until then.
	staleRetries = 100
	noBroker     = -1
)

// An epochless consumer reads one partition and sends no leader epoch, like KafkaJS and librdkafka before 2.1. It stays with a former
// leader for as long as that serves it.
type epochless struct {
	consumer
	topic     string
	partition int32
	rack      string
	offset    int64
	leader    int32
	replica   int32 // that it fetches from
	// Of the last record. It does not go back to the leader of an earlier epoch, which may not know that it was deposed.
	recordEpoch int32
}

// epochlessConsumers follow the partitions that faults damage, and from each rack the one whose log start offset overtakes them.
func epochlessConsumers() []worker {
	var workers []worker
	for _, topic := range []string{written, transacted} {
		for partition := range partitions[topic] {
			workers = append(workers, consumeWithoutEpochs(topic, partition, noRack, 250*time.Millisecond))
		}
	}
	for _, rack := range racks {
		workers = append(workers, consumeWithoutEpochs(trimmed, 0, rack, 500*time.Millisecond))
	}
	return workers
}

func consumeWithoutEpochs(topic string, partition int32, rack string, meanPause time.Duration) worker {
	return func(stop context.Context, random *rand.Rand) {
		c := newEpochless(topic, partition, rack, false)
		for retries := 0; stop.Err() == nil; {
			err := c.fetch()
			var rejection *kerr.Error
			if errors.As(err, &rejection) && c.replica != noBroker && retries < staleRetries {
				retries++
				pause(stop, random, epochlessBackoff)
				continue
			}
			if err != nil {
				c.replica = noBroker
			}
			retries = 0
			pause(stop, random, meanPause)
		}
		c.finish()
	}
}

// readCommittedInEachRack shows whether every replica knows the aborted transactions.
func readCommittedInEachRack() {
	var workers []worker
	for _, rack := range racks {
		for partition := range partitions[transacted] {
			workers = append(workers, func(context.Context, *rand.Rand) { newEpochless(transacted, partition, rack, true).finish() })
		}
	}
	start(context.Background(), workers).Wait()
}

func newEpochless(topic string, partition int32, rack string, committed bool) *epochless {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), epochlessFetchVersion)
	client := newClient(&link.Link{}, kgo.MaxVersions(versions))
	c := &epochless{consumer: consumer{clients.Add(1), client, committed}, topic: topic, partition: partition, rack: rack, replica: noBroker}
	c.assigned(topic, map[int32]int64{partition: 0})
	return c
}

func (c *epochless) name() string { return name(c.topic, c.partition) }

// finish reads to the end of the partition, in a healthy cluster, and closes the client.
func (c *epochless) finish() {
	defer c.client.Close()
	await(fmt.Sprintf("a consumer without leader epochs in rack %q reads %s to the end", c.rack, c.name()), func() error {
		deadline := time.Now().Add(*limit)
		end, err := c.listOffset((*kadm.Client).ListEndOffsets)
		for ; err != nil; end, err = c.listOffset((*kadm.Client).ListEndOffsets) {
			if time.Now().After(deadline) {
				return err
			}
			time.Sleep(epochlessBackoff)
		}
		for c.offset < end.Offset {
			if time.Now().After(deadline) {
				return errors.Join(fmt.Errorf("at offset %d of %d", c.offset, end.Offset), err)
			}
			before := c.offset
			if err = c.fetch(); err != nil {
				c.replica = noBroker
			}
			if c.offset == before {
				time.Sleep(epochlessBackoff)
			}
		}
		return nil
	})
}

// fetch sends one request and records the response.
func (c *epochless) fetch() error {
	limited, cancel := context.WithTimeout(context.Background(), epochlessTimeout)
	defer cancel()
	if c.replica == noBroker {
		if err := c.findLeader(limited); err != nil {
			return err
		}
	}
	response, err := c.request().RequestWith(limited, c.client.Broker(int(c.replica)))
	if err != nil {
		return err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return fmt.Errorf("the response lacks the partition, and has the error code %d", response.ErrorCode)
	}
	fetched := &response.Topics[0].Partitions[0]
	switch err := kerr.ErrorForCode(fetched.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange) && c.replica == c.leader:
		return c.reset()
	case errors.Is(err, kerr.OffsetOutOfRange):
		c.replica = noBroker // clients let the leader decide
	case err != nil:
		return err
	case fetched.PreferredReadReplica != noBroker:
		c.replica = fetched.PreferredReadReplica
	default:
		return c.consume(fetched)
	}
	return nil
}

func (c *epochless) findLeader(limited context.Context) error {
	metadata, err := kadm.NewClient(c.client).Metadata(limited, c.topic)
	if err != nil {
		return err
	}
	found, known := metadata.Topics[c.topic].Partitions[c.partition]
	if !known || found.Leader == noBroker || found.LeaderEpoch < c.recordEpoch {
		return kerr.LeaderNotAvailable
	}
	c.leader, c.replica = found.Leader, found.Leader
	return nil
}

func (c *epochless) request() *kmsg.FetchRequest {
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = c.partition, c.offset, epochlessFetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.Rack = c.rack
	request.Topics = []kmsg.FetchRequestTopic{{Topic: c.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	if c.committed {
		request.IsolationLevel = 1
	}
	return request
}

func (c *epochless) consume(fetched *kmsg.FetchResponseTopicPartition) error {
	options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: c.offset, IsolationLevel: isolation(c.committed),
		Topic: c.topic, Partition: c.partition}
	decoded, next := kgo.ProcessFetchPartition(options, fetched, decompressor, nil)
	var records []history.Seen
	for _, record := range decoded.Records {
		c.recordEpoch = record.LeaderEpoch
		if !record.Attrs.IsControl() {
			records = append(records, seen(record))
		}
	}
	c.offset = next
	if records != nil {
		recorder.Note(history.Operation{Client: c.id, Kind: history.ReadRecords, Committed: c.committed, What: c.source(),
			Seen: map[string][]history.Seen{c.name(): records}})
	}
	return decoded.Err
}

var decompressor = kgo.DefaultDecompressor()

func (c *epochless) source() string { return fmt.Sprintf("broker %d", c.replica) }

// reset continues at the log start offset.
func (c *epochless) reset() error {
	recorder.Note(history.Operation{Client: c.id, Kind: history.OutOfRange, What: c.source(), Offsets: map[string]int64{c.name(): c.offset}})
	c.replica = noBroker
	first, err := c.listOffset((*kadm.Client).ListStartOffsets)
	if err != nil {
		return err
	}
	c.offset, c.recordEpoch = first.Offset, max(c.recordEpoch, first.LeaderEpoch)
	c.assigned(c.topic, map[int32]int64{c.partition: c.offset})
	return nil
}

func (c *epochless) listOffset(list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)) (kadm.ListedOffset, error) {
	limited, cancel := context.WithTimeout(context.Background(), epochlessTimeout)
	defer cancel()
	listed, err := list(kadm.NewClient(c.client), limited, c.topic)
	found, known := listed.Lookup(c.topic, c.partition)
	if !known {
		return found, errors.Join(kerr.OffsetNotAvailable, err)
	}
	return found, found.Err
}
