package history

import "testing"

// movedTo puts the records of a history into another partition.
func movedTo(partition string, operations []Operation) []Operation {
	for i := range operations {
		o := &operations[i]
		for k := range o.Sent {
			o.Sent[k].Partition = partition
		}
		if seen, found := o.Seen[here]; found {
			o.Seen = map[string][]Seen{partition: seen}
		}
	}
	return operations
}

func TestOnlyDeletedRecordsAreGoneAndTheyStayGone(t *testing.T) {
	const partition = Trimmed + "-0"
	deletedUpToOne := func(phase Phase, remaining ...Seen) []Operation {
		deletion := Operation{Kind: DeleteRecords, Phase: phase, Offsets: map[string]int64{partition: 1}}
		return movedTo(partition, with([]Operation{send(1, 0, 0), send(1, 1, 1), send(1, 2, 2), deletion}, left(remaining)...))
	}
	assertFinding(t, "", deletedUpToOne(OK, b, c)...)
	assertFinding(t, "", deletedUpToOne(Unknown, b, c)...)
	assertFinding(t, "", deletedUpToOne(Unknown, a, b, c)...)
	assertFinding(t, Lost, deletedUpToOne(Failed, b, c)...)
	assertFinding(t, Lost, deletedUpToOne(OK, c)...)
	assertFinding(t, Resurrected, deletedUpToOne(OK, a, b, c)...)
}

func TestCompactionKeepsTheLastRecordOfAKey(t *testing.T) {
	compacted := func(written []Seen, last []Operation) []Operation {
		var sends []Operation
		for _, record := range written {
			sends = append(sends, send(record[1], record[2], record[0]))
		}
		return movedTo(Compacted+"-0", with(sends, last...))
	}
	first, second, otherKey := Seen{0, 1, 1}, Seen{1, 1, 1 + keysInSet}, Seen{2, 1, 2 + keysInSet}
	values := []Seen{first, second, otherKey}
	assertFinding(t, "", compacted(values, left(values))...)
	assertFinding(t, "", compacted(values, left([]Seen{second, otherKey}))...)
	assertFinding(t, Lost, compacted(values, left([]Seen{first, otherKey}))...)
	assertFinding(t, Lost, compacted(values, left([]Seen{second}))...)

	tombstone := Seen{3, 1, 1 + 2*keysInSet}
	deleted := []Seen{first, second, otherKey, tombstone}
	assertFinding(t, "", compacted(deleted, left(deleted))...)
	assertFinding(t, "", compacted(deleted, left([]Seen{otherKey}))...)
	assertFinding(t, "", compacted(deleted, left([]Seen{second, otherKey}, []Seen{otherKey}))...)
	assertFinding(t, Resurrected, compacted(deleted, left([]Seen{second, otherKey}))...)
}
