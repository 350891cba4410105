package main

import (
	"context"
	"fmt"
	"math/rand"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/history"
)

// trim writes batches of several records and deletes all but the last few. In most runs it keeps exactly one, so the log start offset is
// always inside a batch, and no later deletion frees a follower that cannot start there.
func trim(stop context.Context, random *rand.Rand) {
	keepsOne := random.Intn(3) > 0
	for stop.Err() == nil {
		p := newProducer(kgo.StopProducerOnDataLossDetected(), kgo.ProducerLinger(5*time.Millisecond))
		for stop.Err() == nil && p.send(trimmed, 0, make([]int32, 2+random.Intn(14))...) {
			kept := random.Int63n(30)
			if keepsOne {
				kept = 1
			}
			if random.Intn(3) == 0 {
				deleteRecords(stop, kadm.NewClient(p.client), kept)
			}
			pause(stop, random, 300*time.Millisecond)
		}
		p.client.Close()
	}
}

func deleteRecords(stop context.Context, admin *kadm.Client, kept int64) {
	limited, cancel := context.WithTimeout(stop, 2*time.Second)
	defer cancel()
	ends, _ := admin.ListEndOffsets(limited, trimmed)
	before := answered(ends)[name(trimmed, 0)] - kept
	if before <= 0 {
		return
	}
	o := recorder.Begin(history.Operation{Kind: history.DeleteRecords, Offsets: map[string]int64{name(trimmed, 0): before}})
	var offsets kadm.Offsets
	offsets.AddOffset(trimmed, 0, before, -1)
	responses, err := admin.DeleteRecords(limited, offsets)
	if response, found := responses.Lookup(trimmed, 0); !found || response.Err != nil {
		o.Error = fmt.Sprint(err, response.Err)
		recorder.Finish(o, history.Unknown)
		return
	}
	recorder.Finish(o, history.OK)
}

// overwrite writes keys and tombstones to the compacted topic, uncompressed: the test reads the replicas' segments.
func overwrite(stop context.Context, random *rand.Rand) {
	for stop.Err() == nil {
		p := newProducer(kgo.StopProducerOnDataLossDetected(), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for stop.Err() == nil && p.send(compacted, 0, anywhere(random, compacted, 12)...) {
			pause(stop, random, 250*time.Millisecond)
		}
		p.client.Close()
	}
}

// addKey makes a record one of the compacted topic. A tombstone says in a header which record it is.
func addKey(record *kgo.Record, producer, sequence int64) {
	record.Key = fmt.Appendf(nil, "%d-%d", producer, history.CompactedKey(sequence))
	if history.DeletesKey(sequence) {
		record.Headers, record.Value = []kgo.RecordHeader{{Key: "value", Value: record.Value}}, nil
	}
}
