// An old release of kafka-go, for scripts/tests/old_clients: `kafka-go BOOTSTRAP ACTION TOPIC [CODEC]`.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/segmentio/kafka-go"
)

const records = 20

var codecs = map[string]kafka.CompressionCodec{"gzip": kafka.Gzip.Codec(), "snappy": kafka.Snappy.Codec(), "lz4": kafka.Lz4.Codec()}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	bootstrap, action, topic := os.Args[1], os.Args[2], os.Args[3]
	leader := func() *kafka.Conn { return must(kafka.DialLeader(context.Background(), "tcp", bootstrap, topic, 0)) }
	switch action {
	case "produce":
		var messages []kafka.Message
		for number := range records {
			messages = append(messages, kafka.Message{Key: fmt.Append(nil, "key-", number), Value: fmt.Append(nil, "value-", number)})
		}
		must(leader().WriteCompressedMessages(codecs[os.Args[4]], messages...))
	case "offsets":
		fmt.Println(must(leader().ReadFirstOffset()), must(leader().ReadLastOffset()))
	case "consume":
		consume(bootstrap, topic)
	case "create":
		check(must(kafka.Dial("tcp", bootstrap)).CreateTopics(kafka.TopicConfig{Topic: topic, NumPartitions: 2, ReplicationFactor: 1}))
	case "delete":
		check(must(kafka.Dial("tcp", bootstrap)).DeleteTopics(topic))
	default:
		log.Fatal("unknown action ", action)
	}
}

func consume(bootstrap, topic string) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{bootstrap}, Topic: topic, GroupID: topic})
	for range records {
		fmt.Println(string(must(reader.ReadMessage(context.Background())).Value))
	}
}
