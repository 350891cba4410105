package history

import "slices"

// checkOwners: a partition has one member of a group at a time. A member that has lost its place may not know it yet; one that still
// has its place when it gives a partition back had it alone.
func (c *operationChecker) checkOwners() {
	type holding struct {
		Operation
		partition string
		until     int64
		lost      bool
	}
	groups := map[string][]*holding{}
	for _, o := range c.operations {
		for _, partition := range o.Partitions {
			key := o.ID + " " + partition
			switch o.Kind {
			case Own:
				groups[key] = append(groups[key], &holding{Operation: o, partition: partition, until: forever})
			case Yield, Lose:
				for _, held := range groups[key] {
					if held.Client == o.Client && held.until == forever {
						held.until, held.lost = o.Start, o.Kind == Lose || o.Phase != OK
					}
				}
			}
		}
	}
	for _, held := range groups {
		for i, one := range held {
			for _, other := range held[i+1:] {
				if other.Start < one.until && !one.lost && !other.lost && one.Client != other.Client {
					c.find(Shared, "group %s, %s: clients %d (generation %d) and %d (generation %d) at once", one.ID, one.partition,
						one.Client, one.Generation, other.Client, other.Generation)
				}
			}
		}
	}
}

// checkSavedOffsets: a group is given the offsets that were committed last.
func (c *operationChecker) checkSavedOffsets() {
	type key struct{ group, partition string }
	saved := map[key][]*Operation{}
	for i := range c.operations {
		if o := &c.operations[i]; o.Kind == SaveOffsets && o.Phase != Failed {
			for partition := range o.Offsets {
				saved[key{o.ID, partition}] = append(saved[key{o.ID, partition}], o)
			}
		}
	}
	for _, o := range c.operations {
		if o.Kind != LoadOffsets || o.Phase != OK {
			continue
		}
		for partition, offset := range o.Offsets {
			commits := saved[key{o.ID, partition}]
			if !mayBeSaved(commits, partition, offset, &o) {
				c.find(Forgotten, "group %s, %s: offset %d is not the last one committed", o.ID, partition, offset)
			}
		}
	}
}

// mayBeSaved: some commit of that offset had begun, and no later one was complete before anybody asked. An offset of -1 is none.
func mayBeSaved(commits []*Operation, partition string, offset int64, asked *Operation) bool {
	superseded := func(since int64) bool {
		return slices.ContainsFunc(commits, func(later *Operation) bool {
			return later.Phase == OK && later.Start > since && later.End < asked.Start
		})
	}
	if offset < 0 {
		return !superseded(-1)
	}
	return slices.ContainsFunc(commits, func(o *Operation) bool {
		// A commit that timed out may still wait in its connection, and take effect after one that was sent on a new connection.
		// So may the first attempt of one that was sent again.
		mayBeLast := o.Phase == Unknown || o.Resent || !superseded(o.End)
		return o.Offsets[partition] == offset && o.Start < asked.End && mayBeLast
	})
}

// checkGroupReads: below the offsets that a group has committed, every record was read by one of its members.
func (c *operationChecker) checkGroupReads() {
	groups := map[int64]string{} // of the members
	saved := map[string]map[string]int64{}
	for _, o := range c.operations {
		switch o.Kind {
		case Own:
			groups[o.Client] = o.ID
		case SaveOffsets:
			if saved[o.ID] == nil {
				saved[o.ID] = map[string]int64{}
			}
			for partition, offset := range o.Offsets {
				saved[o.ID][partition] = max(saved[o.ID][partition], offset)
			}
		}
	}
	type one struct {
		group, partition string
		offset           int64
	}
	read := map[one]bool{}
	c.reads(func(o *Operation, partition string, seen Seen, _ identity) {
		if group, member := groups[o.Client]; member {
			read[one{group, partition, seen[0]}] = true
		}
	})
	for group, partitions := range saved {
		for partition, end := range partitions {
			for _, seen := range c.all[partition] {
				if seen[0] < end && !read[one{group, partition, seen[0]}] {
					c.find(Skipped, "group %s committed %s up to %d; nobody in it read offset %d", group, partition, end, seen[0])
				}
			}
		}
	}
}
