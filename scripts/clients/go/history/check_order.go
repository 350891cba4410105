package history

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// checkOrder: a record that was sent after another had been acknowledged stands behind it, and the records of one send stand in the
// order in which they were handed over.
func (c *operationChecker) checkOrder() {
	partitions := map[string][]*attempt{}
	for _, a := range c.attempts {
		if a.Phase == OK && a.Offset >= 0 {
			partitions[a.Partition] = append(partitions[a.Partition], a)
		}
	}
	for partition, sent := range partitions {
		acknowledged := slices.Clone(sent)
		slices.SortFunc(acknowledged, func(a, b *attempt) int { return cmp.Compare(a.end, b.end) })
		slices.SortFunc(sent, func(a, b *attempt) int {
			return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.client, b.client), cmp.Compare(a.Sequence, b.Sequence))
		})
		highest, next := int64(math.MinInt64), 0
		for i, a := range sent {
			for ; acknowledged[next].end < a.start; next++ {
				highest = max(highest, acknowledged[next].Offset)
			}
			if a.Offset <= highest {
				c.find(Disorder, "%s: client %d sent %d after offset %d was acknowledged, and it is at %d", partition, a.client, a.Sequence, highest, a.Offset)
			}
			if i > 0 && sent[i-1].client == a.client && sent[i-1].start == a.start && sent[i-1].Offset >= a.Offset {
				c.find(Disorder, "%s: client %d sent %d before %d; offsets %d and %d", partition, a.client, sent[i-1].Sequence, a.Sequence, sent[i-1].Offset, a.Offset)
			}
		}
	}
}

// checkContinuity: a consumer reads every record of a partition, one after the other, from where it began or was put.
func (c *operationChecker) checkContinuity() {
	type reader struct {
		client    int64
		partition string
	}
	next := map[reader]int{} // place in the last reading
	for _, o := range c.operations {
		reading := c.all
		if o.Committed {
			reading = c.committed
		}
		switch o.Kind {
		case Assign:
			for partition, offset := range o.Offsets {
				next[reader{o.Client, partition}] = indexOf(reading[partition], offset)
			}
		case Own, Yield, Lose:
			for _, partition := range o.Partitions {
				delete(next, reader{o.Client, partition})
			}
		case ReadRecords:
			for partition, seen := range o.Seen {
				if o.Last || strings.HasPrefix(partition, Copy+"-") {
					continue
				}
				of := reader{o.Client, partition}
				for _, one := range seen {
					at := indexOf(reading[partition], one[0])
					expected, known := next[of]
					switch {
					case known && at > expected:
						c.find(Skipped, "%s: client %d read offset %d where %v was next", partition, o.Client, one[0], reading[partition][expected])
					case known && at < expected:
						c.find(Backwards, "%s: client %d read offset %d again", partition, o.Client, one[0])
					}
					next[of] = indexOf(reading[partition], one[0]+1) // the record itself may be deleted by now
				}
			}
		}
	}
}
