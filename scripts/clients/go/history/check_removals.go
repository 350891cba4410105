package history

import "strings"

// Topics from which a correct cluster removes acknowledged records: the first by DeleteRecords, the second by compaction.
const (
	Trimmed   = "trimmed"
	Compacted = "compacted"
)

// A producer of the compacted topic writes a set of keys three times and then takes the next set, so that no later record hides a
// deleted key that comes back.
const (
	keysInSet    = 20
	writesPerKey = 3
)

// CompactedKey is the number of the key that a producer writes at a sequence.
func CompactedKey(sequence int64) int64 {
	return sequence/(keysInSet*writesPerKey)*keysInSet + sequence%keysInSet
}

// DeletesKey says that the record at a sequence is a tombstone: the last write of every other key is one.
func DeletesKey(sequence int64) bool {
	return sequence/keysInSet%writesPerKey == writesPerKey-1 && sequence%2 == 1
}

// laterWrites are the records with the same key that follow a record of the compacted topic, whether they were sent or not.
func laterWrites(id identity) []identity {
	var later []identity
	for next := id.sequence + keysInSet; CompactedKey(next) == CompactedKey(id.sequence); next += keysInSet {
		later = append(later, identity{id.partition, id.producer, next})
	}
	return later
}

func isCompacted(partition string) bool { return strings.HasPrefix(partition, Compacted+"-") }

// gatherDeletion notes up to where a partition may have been deleted, and up to where it must have been.
func (c *operationChecker) gatherDeletion(o *Operation) {
	for partition, offset := range o.Offsets {
		if o.Phase != Failed {
			c.mayStartAt[partition] = max(c.mayStartAt[partition], offset)
		}
		if o.Phase == OK {
			c.mustStartAt[partition] = max(c.mustStartAt[partition], offset)
		}
	}
}

// mayBeRemoved: a client deleted the record or its key, or the reading has a later record with its key.
func (c *operationChecker) mayBeRemoved(reading map[string][]Seen, id identity, offset int64) bool {
	if !isCompacted(id.partition) {
		return offset >= 0 && offset < c.mayStartAt[id.partition]
	}
	for _, later := range laterWrites(id) {
		if sent := c.attempts[later]; sent != nil && sent.Phase != Failed && DeletesKey(later.sequence) || contains(reading, later) {
			return true
		}
	}
	return DeletesKey(id.sequence)
}

// checkRemovals: deleted records stay deleted, and a tombstone is removed only after the records with its key. Compaction may overtake
// one reader, which then sees a record and misses its tombstone; it cannot do that to two readers in a row.
func (c *operationChecker) checkRemovals() {
	for partition, log := range c.all {
		if len(log) > 0 && log[0][0] < c.mustStartAt[partition] {
			c.find(Resurrected, "%s has offset %d, and was deleted up to %d", partition, log[0][0], c.mustStartAt[partition])
		}
		if !isCompacted(partition) {
			continue
		}
		for _, seen := range log {
			id := identity{partition, seen[1], seen[2]}
			for _, later := range laterWrites(id) {
				sent := c.attempts[later]
				if sent != nil && sent.Phase == OK && DeletesKey(later.sequence) && !contains(c.all, later) && contains(c.committed, id) {
					c.find(Resurrected, "%s has offset %d without the tombstone of its key at %d", partition, seen[0], sent.Offset)
				}
			}
		}
	}
}

func contains(reading map[string][]Seen, id identity) bool {
	for _, seen := range reading[id.partition] {
		if seen[1] == id.producer && seen[2] == id.sequence {
			return true
		}
	}
	return false
}
