package deliveries

import (
	"fmt"
	"math"
	"time"
)

const never = time.Duration(math.MaxInt64)

type place struct {
	partition int32
	offset    int64
}

// A fetch has taken its locks between asked and answered, and nothing but its own verdicts ends them before safeUntil.
type fetch struct {
	process                    int
	node, partition            int32
	asked, answered, safeUntil time.Duration
	// Of the node: when its next kill began, and when that was over.
	dying, dead time.Duration
	// Of the verdicts: when they were sent and answered, and how.
	sent, replied time.Duration
	error         int16
	verdicts      map[int64]int8
}

type delivery struct {
	*fetch
	Record
}

func (d delivery) verdict() int8 { return d.verdicts[d.Offset] }

func (d delivery) isConfirmed() bool { return d.verdict() != 0 && d.replied != never && d.error == 0 }

func (d delivery) heldUntil() time.Duration {
	if d.verdict() == 0 {
		return d.safeUntil
	}
	return min(d.safeUntil, d.sent)
}

func (d delivery) String() string {
	return fmt.Sprintf("\n  count %d to process %d by node %d, asked at %d; verdict %d, error %d, confirmed %t",
		d.Count, d.process, d.node, d.asked, d.verdict(), d.error, d.isConfirmed())
}

// A timeline is a history sorted by record.
type timeline struct {
	produced   map[place]time.Duration
	deliveries map[place][]delivery
	unanswered []*fetch
}

func timelineOf(events []Event, lock time.Duration) timeline {
	line := timeline{produced: map[place]time.Duration{}, deliveries: map[place][]delivery{}}
	var fetches []*fetch
	ofSession, delivered := map[int][]*fetch{}, map[int]*fetch{}
	for _, event := range events {
		session, last := ofSession[event.Process], delivered[event.Process]
		switch event.Kind {
		case Produced:
			for _, record := range event.Records {
				line.produced[place{event.Partition, record.Offset}] = event.At
			}
		case Fetching:
			next := &fetch{process: event.Process, node: event.Node, partition: event.Partition, asked: event.At, answered: never,
				safeUntil: event.At + lock, dying: never, dead: never, replied: never, verdicts: map[int64]int8{}}
			fetches, ofSession[event.Process] = append(fetches, next), append(session, next)
		case Delivered:
			last = session[len(session)-1]
			last.answered, delivered[event.Process] = event.At, last
			for _, record := range event.Records {
				at := place{last.partition, record.Offset}
				line.deliveries[at] = append(line.deliveries[at], delivery{last, record})
			}
		case Acknowledging:
			last.sent = event.At
			for _, record := range event.Records {
				last.verdicts[record.Offset] = record.Verdict
			}
		case Acknowledged:
			last.replied, last.error = event.At, event.Error
		case Leaving:
			for _, earlier := range session {
				earlier.safeUntil = min(earlier.safeUntil, event.At)
			}
			delete(ofSession, event.Process)
		}
	}
	applyKills(events, fetches)
	for _, one := range fetches {
		if one.answered == never {
			line.unanswered = append(line.unanswered, one)
		}
	}
	return line
}

// Locks are lost with their consumer and with their node. Either may work on for a moment after its kill was written down.
func applyKills(events []Event, fetches []*fetch) {
	var began time.Duration
	for _, event := range events {
		if event.Kind == Killing {
			began = event.At
		}
		if event.Kind != Killed {
			continue
		}
		for _, one := range fetches {
			if one.asked < event.At && (one.process == event.Process || one.node == event.Node) {
				one.safeUntil = min(one.safeUntil, began)
				if one.node == event.Node {
					one.dying, one.dead = min(one.dying, began), min(one.dead, event.At)
				}
			}
		}
	}
}
