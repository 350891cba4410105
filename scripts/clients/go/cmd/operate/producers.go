package main

import (
	"context"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/history"
	"millrace/clients/link"
)

func producersOfEachKind() []worker {
	workers := []worker{plain, plain, idempotent, idempotent, trim, overwrite}
	for number := range 2 {
		workers = append(workers, func(stop context.Context, random *rand.Rand) { transact(stop, random, fmt.Sprintf("till-%d", number)) })
	}
	return workers
}

// A producer is one client that sends, and how far it has counted in each partition.
type producer struct {
	id     int64
	client *kgo.Client
	next   map[string]int64
}

// newProducer takes the codecs in turn, unless the options name one.
func newProducer(more ...kgo.Opt) *producer {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(), kgo.SnappyCompression(), kgo.GzipCompression(),
	}
	id := clients.Add(1)
	chosen := append([]kgo.Opt{kgo.ProducerBatchCompression(codecs[id%int64(len(codecs))])}, more...)
	return &producer{id: id, client: newClient(&link.Link{}, chosen...), next: map[string]int64{}}
}

// idempotent sends bursts to several partitions at once, and tries each record until it is there.
func idempotent(stop context.Context, random *rand.Rand) {
	for stop.Err() == nil {
		p := newProducer(kgo.StopProducerOnDataLossDetected())
		for whole := true; whole && stop.Err() == nil; {
			whole = p.send(written, 0, anywhere(random, written, 8)...)
			pause(stop, random, 120*time.Millisecond)
		}
		p.client.Close()
	}
}

// anywhere draws a partition for each of up to `most` records.
func anywhere(random *rand.Rand, topic string, most int) []int32 {
	places := make([]int32, 1+random.Intn(most))
	for i := range places {
		places[i] = random.Int31n(partitions[topic])
	}
	return places
}

// send hands over a record for each of the places and waits for what becomes of them; it returns whether all are acknowledged.
func (p *producer) send(topic string, transaction int64, places ...int32) bool {
	o := history.Operation{Client: p.id, Kind: history.SendRecords, Transaction: transaction}
	records := make([]*kgo.Record, len(places))
	for i, partition := range places {
		place := name(topic, partition)
		o.Sent = append(o.Sent, history.Sent{Partition: place, Sequence: p.next[place], Offset: -1})
		value := history.Value(history.Lane{Producer: int32(p.id), Partition: partition}, p.next[place])
		records[i] = &kgo.Record{Topic: topic, Partition: partition, Value: value}
		if topic == compacted {
			addKey(records[i], p.id, p.next[place])
		}
		p.next[place]++
	}
	o = recorder.Begin(o)
	phase := history.OK
	var all sync.WaitGroup
	var lock sync.Mutex
	all.Add(len(records))
	for i, record := range records {
		p.client.Produce(context.Background(), record, func(record *kgo.Record, err error) {
			defer all.Done()
			lock.Lock()
			defer lock.Unlock()
			o.Sent[i].Phase, o.Sent[i].Offset = history.OK, record.Offset
			if err != nil {
				phase = history.Unknown
				o.Sent[i].Phase, o.Sent[i].Offset, o.Sent[i].Error = phase, -1, err.Error()
			}
		})
	}
	all.Wait()
	recorder.Finish(o, phase)
	return phase == history.OK
}

// probe sends a record to every partition of the topics that any producer may write to, and fails unless all are acknowledged in time.
func probe() error {
	p := newProducer()
	defer p.client.Close()
	var refused error
	var sending sync.WaitGroup
	sending.Go(func() {
		for _, topic := range []string{written, flooded, trimmed} {
			if !p.send(topic, 0, slices.Sorted(maps.Keys(beginning(topic)))...) {
				refused = fmt.Errorf("a record for %s was not acknowledged", topic)
				return
			}
		}
	})
	if err := ended(&sending); err != nil {
		return err
	}
	return refused
}
