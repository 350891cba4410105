// Old releases of sarama, for scripts/tests/old_clients: `sarama VERSION|default BOOTSTRAP ACTION TOPIC [CODEC]`.
// VERSION is the Kafka version that the client is told to assume.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/Shopify/sarama"
)

const (
	records         = 20
	committedOffset = 7
)

var codecs = map[string]sarama.CompressionCodec{
	"gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy, "lz4": sarama.CompressionLZ4,
}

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
	version, bootstrap, action, topic := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	config := sarama.NewConfig()
	if version != "default" {
		config.Version = must(sarama.ParseKafkaVersion(version))
	}
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if action == "produce" {
		config.Producer.Compression = codecs[os.Args[5]]
	}
	client := must(sarama.NewClient([]string{bootstrap}, config))
	admin := func() sarama.ClusterAdmin { return must(sarama.NewClusterAdminFromClient(client)) }
	switch action {
	case "produce":
		produce(client, topic)
	case "offsets":
		fmt.Println(must(client.GetOffset(topic, 0, sarama.OffsetOldest)), must(client.GetOffset(topic, 0, sarama.OffsetNewest)))
	case "commit":
		manager := must(sarama.NewOffsetManagerFromClient(topic, client))
		must(manager.ManagePartition(topic, 0)).MarkOffset(committedOffset, "")
		check(manager.Close())
	case "consume":
		group := must(sarama.NewConsumerGroupFromClient(topic, client))
		check(group.Consume(context.Background(), []string{topic}, printer{}))
		check(group.Close())
	case "create":
		check(admin().CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: 1}, false))
	case "configs":
		fmt.Println(*must(admin().ListTopics())[topic].ConfigEntries["retention.ms"])
	case "delete":
		check(admin().DeleteTopic(topic))
	default:
		log.Fatal("unknown action ", action)
	}
}

func produce(client sarama.Client, topic string) {
	var messages []*sarama.ProducerMessage
	for number := range records {
		key, value := fmt.Sprint("key-", number), fmt.Sprint("value-", number)
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)})
	}
	check(must(sarama.NewSyncProducerFromClient(client)).SendMessages(messages))
}

// printer prints the records of its one partition, and marks them to be committed.
type printer struct{}

func (printer) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (printer) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (printer) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for range records {
		message := <-claim.Messages()
		fmt.Println(string(message.Value))
		session.MarkMessage(message, "")
	}
	return nil
}
