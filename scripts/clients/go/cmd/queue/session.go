package main

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"log"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/deliveries"
)

const recordLimit int8 = 1 // the second of two acquire modes

// A session reads one partition over one connection, under a member id of its own.
type session struct {
	connection
	member                 string
	topic                  [16]byte
	node, partition, epoch int32
}

// What a fetch has brought, and the errors of the fetch and of the verdicts that went with it.
type fetched struct {
	records             []deliveries.Record
	error, verdictError int16
}

func open(seed string, partition int32) (*session, error) {
	var cluster kmsg.MetadataResponse
	if err := askOnce(seed, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: name}}}, &cluster); err != nil {
		return nil, err
	}
	for _, placed := range cluster.Topics[0].Partitions {
		for _, node := range cluster.Brokers {
			if placed.Partition == partition && placed.Leader == node.NodeID {
				opened, err := dial(addressOf(node.Host, node.Port))
				return &session{opened, rand.Text(), cluster.Topics[0].TopicID, node.NodeID, partition, 0}, err
			}
		}
	}
	return nil, kerr.LeaderNotAvailable
}

func (s *session) fetch(verdicts []deliveries.Record, most int32, mode int8) (fetched, error) {
	part := kmsg.ShareFetchRequestTopicPartition{Partition: s.partition}
	for _, record := range verdicts {
		part.AcknowledgementBatches = append(part.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch(batchOf(record)))
	}
	var answer kmsg.ShareFetchResponse
	err := s.ask(&kmsg.ShareFetchRequest{Version: 2, GroupID: name, MemberID: &s.member, ShareSessionEpoch: s.epoch, MaxWaitMillis: 200,
		MinBytes: 1, MaxBytes: 50 << 20, MaxRecords: most, BatchSize: most, ShareAcquireMode: mode,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{part}}}}, &answer)
	s.epoch++
	if len(answer.Topics) == 0 {
		if err == nil && answer.ErrorCode == 0 && len(verdicts) > 0 {
			log.Fatal("the answer of a fetch leaves out a partition with acknowledgements")
		}
		return fetched{}, cmp.Or(err, kerr.ErrorForCode(answer.ErrorCode))
	}
	got := answer.Topics[0].Partitions[0]
	return fetched{acquired(got), got.ErrorCode, got.AcknowledgeErrorCode}, nil
}

func (s *session) acknowledge(verdicts []deliveries.Record) (int16, error) {
	part := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: s.partition}
	for _, record := range verdicts {
		part.AcknowledgementBatches = append(part.AcknowledgementBatches, batchOf(record))
	}
	var answer kmsg.ShareAcknowledgeResponse
	err := s.ask(&kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: name, MemberID: &s.member, ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{part}}}}, &answer)
	s.epoch++
	if err != nil || answer.ErrorCode != 0 {
		return answer.ErrorCode, err
	}
	return answer.Topics[0].Partitions[0].ErrorCode, nil
}

func batchOf(record deliveries.Record) kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch {
	return kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
		FirstOffset: record.Offset, LastOffset: record.Offset, AcknowledgeTypes: []int8{record.Verdict}}
}

// A client takes an acquired offset that it was not sent for a gap, and the record would be lost.
func acquired(part kmsg.ShareFetchResponseTopicPartition) (records []deliveries.Record) {
	for _, run := range part.AcquiredRecords {
		for offset := run.FirstOffset; offset <= run.LastOffset; offset++ {
			if !contains(part.Records, offset) {
				log.Fatalf("offset %d of partition %d is acquired and not sent", offset, part.Partition)
			}
			records = append(records, deliveries.Record{Offset: offset, Count: run.DeliveryCount})
		}
	}
	return records
}

func contains(batches []byte, offset int64) bool {
	for batch := new(kmsg.RecordBatch); len(batches) > 0 && batch.ReadFrom(batches) == nil; {
		if batch.FirstOffset <= offset && offset <= batch.FirstOffset+int64(batch.LastOffsetDelta) {
			return true
		}
		batches = batches[binary.Size(batch.FirstOffset)+binary.Size(batch.Length)+int(batch.Length):]
	}
	return false
}
