package main

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/clients/history"
	"millrace/clients/link"
)

// A share is the partitions that one client of a group has, and as which member it got them.
type share struct {
	client     int64
	group      string
	link       *link.Link
	commits    commitCounter
	member     string
	partitions []int32
}

// changes writes down what the client says of its partitions. One that is told at its join that it is no member any more joins as a new
// one, and says nothing of a loss: only its id shows it.
func (s *share) changes(kind string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, client *kgo.Client, topics map[string][]int32) {
		member, _ := client.GroupMetadata()
		before, changed := slices.Clone(s.partitions), topics[written]
		s.partitions = slices.DeleteFunc(s.partitions, func(one int32) bool { return slices.Contains(changed, one) })
		if kind == history.Own {
			s.partitions = append(s.partitions, changed...)
		}
		if member == s.member {
			s.note(client, kind, changed)
			return
		}
		s.member = member
		s.note(client, history.Lose, before)
		s.note(client, history.Own, s.partitions)
	}
}

// A client also gives back what was taken from it long ago. That it is still a member is shown by a commit, for a topic that no group reads.
func (s *share) note(client *kgo.Client, kind string, partitions []int32) {
	if len(partitions) == 0 || s.link.IsCut() {
		return
	}
	_, generation := client.GroupMetadata()
	o := history.Operation{Client: s.client, Kind: kind, ID: s.group, Generation: generation, Partitions: names(partitions)}
	if kind == history.Yield {
		s.commits.commit(client, o, map[string]map[int32]kgo.EpochOffset{copied: {0: {Epoch: -1}}})
		return
	}
	recorder.Note(o)
}
