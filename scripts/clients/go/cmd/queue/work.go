package main

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/deliveries"
)

// From this delivery on a record is accepted, so that none reaches the group's limit.
const lastChance = 4

// Whatever fails, the consumer begins anew.
func work() {
	repeat(100*time.Millisecond, func() {
		seed := oneOf(strings.Split(*bootstrap, ","))
		if assigned := join(seed); len(assigned) > 0 {
			if opened, err := open(seed, oneOf(assigned)); err == nil {
				consume(opened)
				deliveries.Note(deliveries.Event{Kind: deliveries.Leaving})
				opened.Close()
			}
		}
	})
}

func join(seed string) []int32 {
	var found kmsg.FindCoordinatorResponse
	if askOnce(seed, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: *name}, &found) != nil || found.ErrorCode != 0 {
		return nil
	}
	var answer kmsg.ShareGroupHeartbeatResponse
	request := kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: *name, MemberID: *member, SubscribedTopicNames: []string{*name}}
	if askOnce(addressOf(found.Host, found.Port), &request, &answer) != nil || answer.Assignment == nil || len(answer.Assignment.TopicPartitions) == 0 {
		return nil
	}
	return answer.Assignment.TopicPartitions[0].Partitions
}

// Verdicts go by themselves or with the next fetch.
func consume(s *session) {
	var verdicts []deliveries.Record
	mode := rand.N(recordLimit + 1)
	for range 1 + rand.N(60) {
		if len(verdicts) > 0 {
			deliveries.Note(deliveries.Event{Kind: deliveries.Acknowledging, Records: verdicts})
		}
		if len(verdicts) > 0 && rand.N(2) == 0 {
			code, err := s.acknowledge(verdicts)
			if err != nil {
				return
			}
			deliveries.Note(deliveries.Event{Kind: deliveries.Acknowledged, Error: code})
			verdicts = nil
		}
		deliveries.Note(deliveries.Event{Kind: deliveries.Fetching, Node: s.node, Partition: s.partition})
		got, err := s.fetch(verdicts, 1+rand.Int32N(20), mode)
		if err != nil {
			return
		}
		if len(verdicts) > 0 {
			deliveries.Note(deliveries.Event{Kind: deliveries.Acknowledged, Error: got.verdictError})
		}
		deliveries.Note(deliveries.Event{Kind: deliveries.Delivered, Records: got.records, Error: got.error})
		if got.error != 0 {
			return
		}
		time.Sleep(rand.N(100 * time.Millisecond))
		verdicts = decide(got.records)
	}
}

// Most records are accepted, some released, and a few left to their locks.
func decide(records []deliveries.Record) (verdicts []deliveries.Record) {
	for _, record := range records {
		if luck := rand.N(100); luck < 80 || record.Count >= lastChance {
			verdicts = append(verdicts, deliveries.Record{Offset: record.Offset, Verdict: deliveries.Accept})
		} else if luck < 97 {
			verdicts = append(verdicts, deliveries.Record{Offset: record.Offset, Verdict: deliveries.Release})
		}
	}
	return verdicts
}

func oneOf[T any](choices []T) T { return choices[rand.N(len(choices))] }
