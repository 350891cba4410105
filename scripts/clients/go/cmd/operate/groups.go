package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/history"
	"millrace/clients/link"
)

// A group of consumers of `written`, with a protocol of its own.
type group struct {
	name     string
	protocol []kgo.GroupOpt
}

var groups = []group{
	{"classic", []kgo.GroupOpt{kgo.Balancers(kgo.CooperativeStickyBalancer())}},
	{"consumer", []kgo.GroupOpt{kgo.Balancers(kgo.StickyBalancer()), kgo.ServerSideBalancer()}},
}

func (g group) options() []kgo.Opt {
	options := []kgo.Opt{kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(written), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(300 * time.Millisecond), kgo.SessionTimeout(3 * time.Second),
		kgo.RebalanceTimeout(5 * time.Second)}
	for _, option := range g.protocol {
		options = append(options, option)
	}
	return options
}

// member joins, reads and commits for some seconds, and leaves or dies; then the next one comes.
func (g group) member(stop context.Context, random *rand.Rand) {
	for stop.Err() == nil {
		c := consumer{id: clients.Add(1)}
		cut := &link.Link{}
		own := &share{client: c.id, group: g.name, link: cut}
		c.client = newClient(cut, append(g.options(), kgo.WithHooks(&own.commits), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(own.changes(history.Own)),
			kgo.OnPartitionsRevoked(own.changes(history.Yield)), kgo.OnPartitionsLost(own.changes(history.Lose)))...)
		var err error
		for end := time.Now().Add(time.Duration(4+random.Intn(12)) * time.Second); err == nil && stop.Err() == nil && time.Now().Before(end); {
			var count int
			if count, err = c.poll(stop, time.Second, 0); count > 0 {
				c.save(g.name, &own.commits)
			}
			c.client.AllowRebalance()
			pause(stop, random, 150*time.Millisecond)
		}
		if stop.Err() == nil && random.Intn(2) == 0 {
			cut.Cut()
		}
		c.client.CloseAllowingRebalance()
		// A closed client has no partitions, whatever its callbacks reported: franz-go omits those that the coordinator has just revoked.
		// An assignment callback may record partitions until the client is closed, so this entry comes last.
		recorder.Note(history.Operation{Client: c.id, Kind: history.Lose, ID: g.name, Partitions: names([]int32{0, 1, 2, 3})})
	}
}

func names(numbers []int32) []string {
	found := make([]string, len(numbers))
	for i, partition := range numbers {
		found[i] = name(written, partition)
	}
	return found
}

// save commits what was read.
func (c *consumer) save(group string, commits *commitCounter) {
	offsets := c.client.UncommittedOffsets()
	o := history.Operation{Client: c.id, Kind: history.SaveOffsets, ID: group, Offsets: map[string]int64{}}
	for partition, offset := range offsets[written] {
		o.Offsets[name(written, partition)] = offset.Offset
	}
	if len(o.Offsets) == 0 {
		return
	}
	commits.commit(c.client, o, offsets)
}

// A commitCounter counts the OffsetCommit requests of a client that have had no response.
type commitCounter struct{ unanswered atomic.Int64 }

func (c *commitCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.OffsetCommit.Int16() {
		c.unanswered.Add(1)
	}
}

func (c *commitCounter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if key == kmsg.OffsetCommit.Int16() && err == nil {
		c.unanswered.Add(-1)
	}
}

// commit writes down an operation that ends well when the group's coordinator takes these offsets.
func (c *commitCounter) commit(client *kgo.Client, o history.Operation, offsets map[string]map[int32]kgo.EpochOffset) {
	o = recorder.Begin(o)
	unansweredBefore := c.unanswered.Load()
	limited, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	client.CommitOffsetsSync(limited, offsets, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, answer *kmsg.OffsetCommitResponse, err error) {
		if err == nil {
			for _, topic := range answer.Topics {
				for _, partition := range topic.Partitions {
					err = errors.Join(err, kerr.ErrorForCode(partition.ErrorCode))
				}
			}
		}
		if err != nil {
			o.Error = err.Error()
		}
	})
	o.Resent = c.unanswered.Load() > unansweredBefore
	if o.Error != "" {
		recorder.Finish(o, history.Unknown)
		return
	}
	recorder.Finish(o, history.OK)
}

// awaitGroups: in a healthy cluster every group reads all that there is.
func awaitGroups() {
	client := newClient(&link.Link{})
	defer client.Close()
	admin := kadm.NewClient(client)
	for _, group := range []string{copiers, groups[0].name, groups[1].name} {
		await("group "+group+" reads to the end", func() error {
			behind := ""
			for end := time.Now().Add(*limit); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
				ends, err := admin.ListEndOffsets(context.Background(), written)
				if err != nil {
					continue
				}
				committed := committedOffsets(context.Background(), admin, group)
				behind = ""
				ends.Each(func(one kadm.ListedOffset) {
					if at := committed[name(written, one.Partition)]; one.Err != nil || at < one.Offset {
						behind += fmt.Sprintf(" %s at %d of %d", name(written, one.Partition), at, one.Offset)
					}
				})
				if behind == "" {
					return nil
				}
			}
			return errors.New("behind:" + behind)
		})
	}
}
