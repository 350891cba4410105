package history

import (
	"slices"
	"strings"
)

// checkTransactions: a committed transaction is there whole, one whose fate nobody was told whole or not at all.
func (c *operationChecker) checkTransactions() {
	there := map[identity]bool{}
	for partition, log := range c.committed {
		for _, seen := range log {
			there[identity{partition, seen[1], seen[2]}] = true
		}
	}
	for _, t := range c.inOrder {
		found, acknowledged := 0, 0
		for _, id := range t.sent {
			if there[id] {
				found++
			}
			if c.attempts[id].Phase == OK {
				acknowledged++
			}
		}
		switch {
		case t.commit == "":
			c.Gone += int64(acknowledged)
		case t.commit == OK && found < len(t.sent):
			c.find(Lost, "transaction %d of client %d was committed: %d of %d records are there", t.number, t.client, found, len(t.sent))
		case found > 0 && found < len(t.sent):
			c.find(Torn, "transaction %d of client %d: %d of %d records are there", t.number, t.client, found, len(t.sent))
		case found == 0:
			c.Gone += int64(acknowledged)
		}
	}
}

// checkCircles: who reads from a transaction comes after it, so no two can read from each other, nor any number in a ring.
func (c *operationChecker) checkCircles() {
	const entered, left = 1, 2
	state := map[*transaction]int{}
	var visit func(t *transaction) bool
	visit = func(t *transaction) bool {
		state[t] = entered
		for from := range t.readFrom {
			if from != t && (state[from] == entered || state[from] == 0 && visit(from)) {
				return true
			}
		}
		state[t] = left
		return false
	}
	for _, t := range c.inOrder {
		if state[t] == 0 && visit(t) {
			c.find(Circular, "through transaction %d of client %d", t.number, t.client)
			return
		}
	}
}

// checkZombies: once a producer has a transactional id, those that had it before write and commit no more.
func (c *operationChecker) checkZombies() {
	type owner struct{ client, since int64 }
	owners := map[string][]owner{}
	ids := map[int64]string{}
	for _, o := range c.operations {
		if o.Kind == Initiate {
			ids[o.Client] = o.ID
			if o.Phase == OK {
				owners[o.ID] = append(owners[o.ID], owner{o.Client, o.End})
			}
		}
	}
	began := map[int64]int64{} // when a client took its id
	for _, o := range c.operations {
		if o.Kind == Initiate {
			began[o.Client] = o.Start
		}
	}
	succeeded := func(client, at int64) bool {
		return slices.ContainsFunc(owners[ids[client]], func(other owner) bool {
			return other.client != client && began[other.client] > began[client] && other.since < at
		})
	}
	for _, o := range c.operations {
		if o.Kind == Commit && o.Phase == OK && succeeded(o.Client, o.Start) {
			c.find(Zombie, "client %d committed transaction %d of %s, which another had taken", o.Client, o.Transaction, o.ID)
		}
	}
	for partition, log := range c.all {
		for _, seen := range log {
			a := c.attempts[identity{partition, seen[1], seen[2]}]
			if a != nil && a.transaction != nil && succeeded(a.client, a.start) {
				c.find(Zombie, "%s offset %d: sent by client %d after another had taken %s", partition, seen[0], a.client, ids[a.client])
			}
		}
	}
}

// checkCopies: what was consumed, transformed and produced is the source once more, record by record.
func (c *operationChecker) checkCopies() {
	for partition, copied := range c.committed {
		number, isCopy := strings.CutPrefix(partition, Copy)
		if !isCopy {
			continue
		}
		source := c.committed[Source+number]
		for at := range max(len(source), len(copied)) {
			if at >= len(copied) && c.Findings[Stuck] > 0 {
				break // the copier did not come to the end, which is told already
			}
			if at >= len(source) || at >= len(copied) {
				c.find(Miscopied, "%s has %d records, its source %d", partition, len(copied), len(source))
				break
			}
			if source[at][1] != copied[at][1] || source[at][2] != copied[at][2] {
				c.find(Miscopied, "%s: record %d is %v, of the source %v", partition, at, copied[at], source[at])
				break
			}
		}
	}
}
