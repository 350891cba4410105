package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/history"
	"millrace/clients/link"
)

// createTopics tries until the brokers are there.
func createTopics() {
	client := newClient(&link.Link{})
	defer client.Close()
	for topic, count := range partitions {
		given := map[string]*string{}
		for name, value := range configOf(topic) {
			given[name] = &value
		}
		for end := time.Now().Add(*limit); ; time.Sleep(50 * time.Millisecond) {
			limited, cancel := context.WithTimeout(context.Background(), *limit)
			_, err := kadm.NewClient(client).CreateTopic(limited, count, int16(*replicas), given, topic)
			cancel()
			if err == nil || errors.Is(err, kerr.TopicAlreadyExists) {
				break
			}
			if time.Now().After(end) {
				check(fmt.Errorf("create %s: %w", topic, err))
			}
		}
	}
}

func configOf(topic string) map[string]string {
	config := map[string]string{
		"min.insync.replicas": fmt.Sprint((*replicas + 1) / 2), "segment.bytes": "1048576", "segment.ms": "5000",
		// the clock of a node may be far behind or ahead
		"message.timestamp.after.max.ms": fmt.Sprint(math.MaxInt64), "retention.ms": "-1",
	}
	if *headerValidation && topic != compacted {
		config["millrace.compressed.batch.validation"] = "header"
	}
	switch topic {
	case written, transacted:
		// Faults need sealed segments. A fetch ends with its segment, so with shorter ones a slow follower would never catch up.
		config["segment.ms"] = "2000"
	case compacted:
		// a tombstone expires within the time of one fault
		maps.Copy(config, map[string]string{
			"cleanup.policy": "compact", "segment.ms": "500", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "200",
		})
	}
	return config
}

// readEverything has clients that knew nothing read all partitions from beginning to end, all records and the committed ones.
func readEverything() {
	await("everything is read", func() error {
		ends, err := markEnds()
		if err != nil {
			return err
		}
		return errors.Join(readTo(ends, false), readTo(ends, true))
	})
}

// markEnds writes a last record to every partition and returns their offsets: whoever has read these has read all.
func markEnds() (map[string]int64, error) {
	client := newClient(&link.Link{}, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	limited, cancel := context.WithTimeout(context.Background(), *limit)
	defer cancel()
	var records []*kgo.Record
	for topic, count := range partitions {
		for partition := range count {
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(history.End), Value: []byte(history.End)})
		}
	}
	ends := map[string]int64{}
	for _, result := range client.ProduceSync(limited, records...) {
		if result.Err != nil {
			return nil, result.Err
		}
		ends[name(result.Record.Topic, result.Record.Partition)] = result.Record.Offset
	}
	return ends, nil
}

func readTo(ends map[string]int64, committed bool) error {
	client := newClient(&link.Link{}, kgo.FetchIsolationLevel(isolation(committed)), kgo.ConsumeTopics(slices.Collect(maps.Keys(partitions))...))
	defer client.Close()
	o := recorder.Begin(history.Operation{Client: clients.Add(1), Kind: history.ReadRecords, Committed: committed, Last: true})
	o.Seen = map[string][]history.Seen{}
	limited, cancel := context.WithTimeout(context.Background(), 2**limit)
	defer cancel()
	for left := len(ends); left > 0; {
		fetches := client.PollFetches(limited)
		if limited.Err() != nil {
			return fmt.Errorf("%d partitions are not read to their end (%s)", left, strings.TrimSpace(fmt.Sprint(fetches.Errors())))
		}
		fetches.EachRecord(func(record *kgo.Record) {
			place := name(record.Topic, record.Partition)
			switch {
			case record.Offset == ends[place]:
				left--
			case record.Offset < ends[place]:
				o.Seen[place] = append(o.Seen[place], seen(record))
			}
		})
	}
	recorder.Finish(o, history.OK)
	return nil
}
