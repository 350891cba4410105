package main

import (
	"context"
	"hash/crc32"
	"math/rand"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/history"
	"millrace/clients/link"
)

// refusals are answers after which the records are not there, nor will be.
var refusals = []error{kerr.NotEnoughReplicas, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.MessageTooLarge, kerr.InvalidRequiredAcks}

// plain sends batches without idempotence, each once: what became of it is what the answer says. A leader is asked for as long as it was
// one half a second ago.
func plain(stop context.Context, random *rand.Rand) {
	wanted := kgo.AllISRAcks()
	if *acks == 1 {
		wanted = kgo.LeaderAck()
	}
	client := newClient(&link.Link{}, kgo.RequiredAcks(wanted), kgo.DisableIdempotentWrite()) // it writes these into every request
	defer client.Close()
	id, next := clients.Add(1), make([]int64, partitions[written])
	for stop.Err() == nil {
		partition := random.Int31n(partitions[written])
		o := history.Operation{Client: id, Kind: history.SendRecords}
		for range 1 + random.Intn(3) {
			o.Sent = append(o.Sent, history.Sent{Partition: name(written, partition), Sequence: next[partition], Offset: -1})
			next[partition]++
		}
		o = recorder.Begin(o)
		first, err := sendOnce(client, partition, batch(int32(id), partition, o.Sent))
		phase := outcome(err)
		for i := range o.Sent {
			o.Sent[i].Phase = phase
			if err != nil {
				o.Sent[i].Error = err.Error()
			} else {
				o.Sent[i].Offset = first + int64(i)
			}
		}
		recorder.Finish(o, phase)
		pause(stop, random, 60*time.Millisecond)
	}
}

func outcome(err error) history.Phase {
	if err == nil {
		return history.OK
	}
	for _, refusal := range refusals {
		if err == refusal {
			return history.Failed
		}
	}
	return history.Unknown
}

// sendOnce returns the offset of the first record.
func sendOnce(client *kgo.Client, partition int32, records []byte) (int64, error) {
	limited, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = kmsg.StringPtr(written)
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics = append(metadata.Topics, asked)
	known, err := client.RequestCachedMetadata(limited, metadata, 500*time.Millisecond)
	if err != nil {
		return -1, kerr.UnknownTopicOrPartition // nothing was sent
	}
	leader := int32(-1)
	for _, one := range known.Topics[0].Partitions {
		if one.Partition == partition {
			leader = one.Leader
		}
	}
	if leader < 0 {
		return -1, kerr.UnknownTopicOrPartition
	}
	data := kmsg.NewProduceRequestTopicPartition()
	data.Partition, data.Records = partition, records
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic, topic.TopicID, topic.Partitions = written, known.Topics[0].TopicID, append(topic.Partitions, data)
	request := kmsg.NewPtrProduceRequest()
	request.TimeoutMillis, request.Topics = 3000, append(request.Topics, topic)
	answered, err := client.Broker(int(leader)).Request(limited, request)
	if err != nil {
		return -1, err
	}
	answer := answered.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	return answer.BaseOffset, kerr.ErrorForCode(answer.ErrorCode)
}

// batch encodes the records as Kafka's format 2 has them.
func batch(producer, partition int32, sent []history.Sent) []byte {
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, LastOffsetDelta: int32(len(sent) - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(len(sent))}
	for i, one := range sent {
		record := kmsg.NewRecord()
		record.OffsetDelta = int32(i)
		record.Value = history.Value(history.Lane{Producer: producer, Partition: partition}, one.Sequence)
		record.Length = int32(len(record.AppendTo(nil)) - 1) // which holds the length 0, in a byte
		b.Records = record.AppendTo(b.Records)
	}
	const behindLength, behindChecksum = 12, 21
	encoded := b.AppendTo(nil)
	b.Length = int32(len(encoded) - behindLength)
	b.CRC = int32(crc32.Checksum(encoded[behindChecksum:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}
