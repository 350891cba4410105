// volume moves many bytes in large batches, secured as TEST_SECURITY says: `volume BOOTSTRAP TOPIC produce|fetch BYTES`.
package main

import (
	"context"
	"crypto/rand"
	"log"
	"os"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/security"
)

const (
	recordBytes = 1000
	patience    = 5 * time.Minute
)

func main() {
	works := map[string]func(context.Context, string, int){"produce": produce, "fetch": fetch}
	if len(os.Args) != 5 || works[os.Args[3]] == nil {
		log.Fatal("usage: volume BOOTSTRAP TOPIC produce|fetch BYTES")
	}
	bytes, err := strconv.Atoi(os.Args[4])
	must(err)
	limited, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	works[os.Args[3]](limited, os.Args[2], bytes/recordBytes)
}

func produce(limited context.Context, topic string, count int) {
	client := connect(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.StickyPartitioner()), kgo.MaxBufferedRecords(32_000))
	defer client.Close()
	value := make([]byte, recordBytes)
	rand.Read(value)
	for range count {
		client.Produce(limited, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { must(err) })
	}
	must(client.Flush(limited))
}

func fetch(limited context.Context, topic string, count int) {
	client := connect(kgo.ConsumeTopics(topic))
	defer client.Close()
	for count > 0 {
		fetches := client.PollFetches(limited)
		must(fetches.Err())
		count -= fetches.NumRecords()
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(append(options, security.Options()...), kgo.SeedBrokers(os.Args[1]))...)
	must(err)
	return client
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
