package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/history"
	"millrace/clients/link"
)

const (
	// Shorter than the replica.lag.time.max.ms of the test: a leader that cannot serve its followers times out before it can drop them.
	burstTimeout = 2500 * time.Millisecond
	// The last version of Produce that has neither tagged fields nor topic ids.
	burstVersion = 8
)

// A target is a broker and the partitions of `flooded` that it leads.
type target struct {
	address    string
	partitions []int32
	fullISR    bool
}

// findTarget returns the leader of a partition.
func findTarget(partition int32) (target, error) {
	client := newClient(&link.Link{})
	defer client.Close()
	limited, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	metadata, err := kadm.NewClient(client).Metadata(limited, flooded)
	if err != nil {
		return target{}, err
	}
	details := metadata.Topics[flooded].Partitions
	wanted, known := details[partition]
	at := slices.IndexFunc(metadata.Brokers, func(broker kadm.BrokerDetail) bool { return broker.NodeID == wanted.Leader })
	if !known || at < 0 {
		return target{}, kerr.LeaderNotAvailable
	}
	leader := metadata.Brokers[at]
	found := target{address: net.JoinHostPort(leader.Host, strconv.Itoa(int(leader.Port))), fullISR: true}
	for _, detail := range details.Sorted() {
		if detail.Leader == leader.NodeID {
			found.partitions = append(found.partitions, detail.Partition)
			found.fullISR = found.fullISR && len(detail.ISR) == *replicas
		}
	}
	return found, nil
}

// saturate: a healthy cluster acknowledges a whole burst with all replicas in the ISR. A slow machine gets several attempts.
func saturate(partition int32) error {
	failure := errors.New("the ISR is not complete")
	for end := time.Now().Add(*limit); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		if to, err := findTarget(partition); err == nil && to.fullISR {
			if failure = burst(to); failure == nil {
				return nil
			}
		}
	}
	return failure
}

// burst connects many producers to one broker; then each sends all its requests at once. It fails unless all are acknowledged.
func burst(to target) error {
	var connections link.Link
	defer connections.Cut()
	var connected, finished sync.WaitGroup
	connected.Add(*burstProducers)
	failures := make([]error, *burstProducers)
	for number := range failures {
		finished.Go(func() {
			connection, err := connections.Dial(context.Background(), "tcp", to.address)
			connected.Done()
			if err == nil {
				connected.Wait()
				err = pipeline(connection, to.partitions[number%len(to.partitions)])
			}
			failures[number] = err
		})
	}
	finished.Wait()
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	if len(failures) > 0 {
		return fmt.Errorf("%d of %d producers failed: %w", len(failures), *burstProducers, failures[0])
	}
	return nil
}

// pipeline is one producer without idempotence: it sends a request for each record, once, and then reads the responses.
func pipeline(connection net.Conn, partition int32) error {
	o := history.Operation{Client: clients.Add(1), Kind: history.SendRecords}
	var requests []byte
	for sequence := range int64(*burstDepth) {
		sent := history.Sent{Partition: name(flooded, partition), Sequence: sequence, Offset: -1}
		o.Sent = append(o.Sent, sent)
		requests = append(requests, produceRequest(partition, batch(int32(o.Client), partition, []history.Sent{sent}))...)
	}
	o = recorder.Begin(o)
	_ = connection.SetDeadline(time.Now().Add(*limit / 2))
	_, broken := connection.Write(requests)
	responses := bufio.NewReader(connection)
	var failure error
	for i := range o.Sent {
		var response kmsg.ProduceResponseTopicPartition
		if broken == nil {
			response, broken = readProduceResponse(responses)
		}
		err := broken
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if o.Sent[i].Phase = outcome(err); err == nil {
			o.Sent[i].Offset = response.BaseOffset
		} else {
			failure, o.Sent[i].Error = err, err.Error()
		}
	}
	if failure != nil {
		recorder.Finish(o, history.Unknown)
		return failure
	}
	recorder.Finish(o, history.OK)
	return nil
}

func produceRequest(partition int32, records []byte) []byte {
	data := []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}
	request := kmsg.ProduceRequest{Version: burstVersion, Acks: -1, TimeoutMillis: int32(burstTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: flooded, Partitions: data}}}
	return kmsg.NewRequestFormatter().AppendRequest(nil, &request, 0)
}

func readProduceResponse(from io.Reader) (none kmsg.ProduceResponseTopicPartition, err error) {
	const correlationID = 4
	var size uint32
	if err := binary.Read(from, binary.BigEndian, &size); err != nil {
		return none, err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(from, frame); err != nil {
		return none, err
	}
	response := kmsg.ProduceResponse{Version: burstVersion}
	check(response.ReadFrom(frame[correlationID:]))
	return response.Topics[0].Partitions[0], nil
}
