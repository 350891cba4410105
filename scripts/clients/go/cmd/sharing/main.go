// sharing is franz-go's share consumers, steered as harness/share_clients.py tells: `sharing BOOTSTRAP`.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type member struct {
	client  *kgo.Client
	held    map[int64]*kgo.Record
	refusal atomic.Int32
}

func main() {
	members := map[string]*member{}
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); fmt.Println() {
		words := strings.Fields(orders.Text())
		switch name := words[0]; words[1] {
		case "open": // franz-go always accepts what is left at the next poll
			members[name] = open(words[2], words[4], words[5])
		case "poll":
			members[name].poll()
		case "commit":
			members[name].commit(words[2:])
		case "close":
			members[name].client.Close()
		default:
			log.Fatal("no such order: ", words)
		}
	}
}

func open(queue, acquires, most string) *member {
	count, err := strconv.Atoi(most)
	must(err)
	m := &member{held: map[int64]*kgo.Record{}}
	onlyInPolls := kgo.MaxConcurrentFetches(0)
	options := []kgo.Opt{kgo.SeedBrokers(os.Args[1]), kgo.ShareGroup(queue), kgo.ConsumeTopics(queue), onlyInPolls,
		kgo.ShareMaxRecords(int32(count)), kgo.FetchMaxWait(100 * time.Millisecond), kgo.ShareAckCallback(m.noteRefusal)}
	if acquires == "record_limit" {
		options = append(options, kgo.ShareMaxRecordsStrict())
	}
	m.client, err = kgo.NewClient(options...)
	must(err)
	return m
}

func (m *member) poll() {
	limited, cancel := context.WithTimeout(context.Background(), 300*time.Millisecond)
	defer cancel()
	fetches := m.client.PollFetches(limited)
	if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
		must(err)
	}
	for _, record := range fetches.Records() {
		m.held[record.Offset] = record
		fmt.Printf("%d:%d:%s ", record.Offset, record.DeliveryCount(), record.Value)
	}
}

func (m *member) commit(verdicts []string) {
	for _, verdict := range verdicts {
		var offset int64
		var status kgo.AckStatus
		_, err := fmt.Sscanf(verdict, "%d:%d", &offset, &status)
		must(err)
		m.held[offset].Ack(status)
	}
	must(m.client.FlushAcks(context.Background()))
	fmt.Print(m.refusal.Swap(0))
}

func (m *member) noteRefusal(_ *kgo.Client, results kgo.ShareAckResults) {
	for _, result := range results {
		if refusal, isOfBroker := errors.AsType[*kerr.Error](result.Err); isOfBroker {
			m.refusal.Store(int32(refusal.Code))
		} else {
			must(result.Err)
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
