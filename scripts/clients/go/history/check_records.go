package history

import "sort"

// checkPlaces: an offset has one record, and a record one offset, whoever says so.
func (c *operationChecker) checkPlaces() {
	type place struct {
		partition string
		offset    int64
	}
	records, places := map[place]identity{}, map[identity]int64{}
	claim := func(id identity, offset int64) {
		at := place{id.partition, offset}
		if other, taken := records[at]; taken && other != id {
			c.find(Contradicted, "%s offset %d: %v and %v", at.partition, at.offset, other, id)
			return
		}
		if other, placed := places[id]; placed && other != offset {
			c.find(Duplicate, "%v: offsets %d and %d", id, other, offset)
			return
		}
		records[at], places[id] = id, offset
	}
	c.reads(func(_ *Operation, _ string, seen Seen, id identity) { claim(id, seen[0]) })
	for id, a := range c.attempts {
		if a.Phase == OK && a.Offset >= 0 {
			claim(id, a.Offset)
		}
	}
}

// checkReads: whatever is read was sent, and not refused; committed records are of transactions that somebody asked to commit.
func (c *operationChecker) checkReads() {
	c.reads(func(o *Operation, partition string, seen Seen, id identity) {
		sent := c.attempts[id]
		switch {
		case sent == nil:
			c.find(Phantom, "%s offset %d: %v was never sent", partition, seen[0], id)
		case sent.Phase == Failed:
			c.find(Dirty, "%s offset %d: %v was refused (%s)", partition, seen[0], id, sent.Error)
		case o.Committed && sent.transaction != nil && sent.transaction.commit == "":
			c.find(Dirty, "%s offset %d: nobody asked to commit the transaction of %v", partition, seen[0], id)
		case o.Transaction > 0 && sent.transaction != nil:
			reader := c.transaction(o.Client, o.Transaction)
			if reader == sent.transaction {
				c.find(Early, "%s offset %d: read by the transaction that sent %v", partition, seen[0], id)
			}
			reader.readFrom[sent.transaction] = true
		}
	})
}

// checkLastReading: what was acknowledged, or shown to anybody, is there in the end.
func (c *operationChecker) checkLastReading() {
	for id, a := range c.attempts {
		if a.Phase == OK {
			c.expect(c.all, id, a.Offset, "acknowledged")
			if a.transaction == nil {
				c.expect(c.committed, id, a.Offset, "acknowledged, and not read as committed")
			}
		}
	}
	c.reads(func(o *Operation, partition string, seen Seen, id identity) {
		if !o.Last {
			c.expect(c.all, id, seen[0], "shown to a reader")
		}
		if o.Committed && !o.Last {
			c.expect(c.committed, id, seen[0], "shown as committed")
		}
	})
}

// expect finds a record in a last reading, by its offset.
func (c *operationChecker) expect(reading map[string][]Seen, id identity, offset int64, why string) {
	log := reading[id.partition]
	if at := indexOf(log, offset); at < len(log) && log[at] == (Seen{offset, id.producer, id.sequence}) {
		return
	}
	if c.mayBeRemoved(reading, id, offset) {
		return
	}
	behind := "records behind it are there"
	if len(log) == 0 || log[len(log)-1][0] < offset {
		behind = "the partition ends before it"
	}
	c.find(Lost, "%v at offset %d was %s; %s", id, offset, why, behind)
}

// indexOf is the place of the first record that is not before an offset.
func indexOf(log []Seen, offset int64) int {
	return sort.Search(len(log), func(i int) bool { return log[i][0] >= offset })
}
