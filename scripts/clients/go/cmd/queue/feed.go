package main

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/deliveries"
)

func feed() {
	const soon = 50 * time.Millisecond
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(soon), kgo.RetryBackoffFn(func(int) time.Duration { return soon }), kgo.UnknownTopicRetries(-1))
	must(err)
	defer client.Close()
	repeat(10*time.Millisecond, func() {
		event := deliveries.Event{Kind: deliveries.Produced, At: deliveries.Now(), Partition: int32(rand.N(*partitions))}
		var batch []*kgo.Record
		for range 1 + rand.N(20) {
			batch = append(batch, &kgo.Record{Topic: *name, Partition: event.Partition, Value: []byte("job")})
		}
		must(client.ProduceSync(context.Background(), batch...).FirstErr())
		for _, record := range batch {
			event.Records = append(event.Records, deliveries.Record{Offset: record.Offset})
		}
		deliveries.Note(event)
	})
}
