package history

import (
	"cmp"
	"slices"
)

// checkListedOffsets: a partition begins before it ends, committed records end before all do, no end moves back, and all that was
// acknowledged before somebody asked is before the end. A leader that has been deposed and does not know it tells what was true once; only
// of the last one nobody can say that.
func (c *operationChecker) checkListedOffsets() {
	acknowledged := map[string][]*attempt{}
	for _, a := range c.attempts {
		if a.Phase == OK {
			acknowledged[a.Partition] = append(acknowledged[a.Partition], a)
		}
	}
	for _, sent := range acknowledged {
		slices.SortFunc(sent, func(a, b *attempt) int { return cmp.Compare(a.end, b.end) })
	}
	lastEpochs := map[string]int64{}
	for _, o := range c.operations {
		for partition, epoch := range o.Epochs {
			lastEpochs[partition] = max(lastEpochs[partition], epoch)
		}
	}
	ends, stables, next, epochs := map[string]int64{}, map[string]int64{}, map[string]int{}, map[string]int64{}
	for _, o := range c.operations {
		if o.Kind != ListOffsets || o.Phase != OK {
			continue
		}
		for partition, end := range o.Offsets {
			if o.Epochs[partition] < epochs[partition] {
				continue
			}
			epochs[partition] = o.Epochs[partition]
			sent := acknowledged[partition]
			for ; epochs[partition] == lastEpochs[partition] && next[partition] < len(sent) && sent[next[partition]].end < o.Start; next[partition]++ {
				ends[partition] = max(ends[partition], sent[next[partition]].Offset+1)
			}
			if end < ends[partition] {
				c.find(Offsets, "%s ends at %d, and has ended at %d", partition, end, ends[partition])
			}
			ends[partition] = max(ends[partition], end)
			if start := o.Starts[partition]; start > end {
				c.find(Offsets, "%s begins at %d and ends at %d", partition, start, end)
			}
			stable, told := o.Stable[partition]
			if !told {
				continue
			}
			if stable > end || stable < stables[partition] {
				c.find(Offsets, "%s: committed records end at %d, all at %d; they had ended at %d", partition, stable, end, stables[partition])
			}
			stables[partition] = max(stables[partition], stable)
		}
	}
}
