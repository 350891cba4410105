package history

import "testing"

const trimmedPartition = Trimmed + "-0"

func atTrimmedOffset(kind string, offset int64) Operation {
	return Operation{Client: 7, Kind: kind, Offsets: map[string]int64{trimmedPartition: offset}}
}

// trimmedHistory sends three records before the operations, and reads the remaining ones after them.
func trimmedHistory(remaining []Seen, operations ...Operation) []Operation {
	sends := []Operation{send(1, 0, 0), send(1, 1, 1), send(1, 2, 2)}
	return movedTo(trimmedPartition, with(with(sends, operations...), left(remaining)...))
}

func TestOnlyAnEarlierDeletionExplainsAnOffsetReset(t *testing.T) {
	all, kept := []Seen{a, b, c}, []Seen{b, c}
	deletion, reset := atTrimmedOffset(DeleteRecords, 1), atTrimmedOffset(OutOfRange, 0)
	assertFinding(t, "", trimmedHistory(kept, deletion, reset)...)
	assertFinding(t, "", trimmedHistory(kept, lasting(30, forever, ended(deletion, Unknown)), reset)...)
	assertFinding(t, Reset, trimmedHistory(all, reset)...)
	assertFinding(t, Reset, trimmedHistory(all, ended(deletion, Failed), reset)...)
	assertFinding(t, Reset, trimmedHistory(kept, reset, deletion)...)
	assertFinding(t, Reset, trimmedHistory(kept, deletion, atTrimmedOffset(OutOfRange, 1))...)
	assertFinding(t, Reset, trimmedHistory(kept, deletion, atTrimmedOffset(OutOfRange, 3))...)
	assertFinding(t, Reset, trimmedHistory(kept, deletion, Operation{Kind: OutOfRange, Offsets: map[string]int64{here: 0}})...)
}

func TestAConsumerMayReadRecordsThatAreDeletedLater(t *testing.T) {
	consumed := func(seen ...Seen) []Operation {
		return trimmedHistory([]Seen{b, c}, atTrimmedOffset(Assign, 0), reads(7, seen...), atTrimmedOffset(DeleteRecords, 1))
	}
	assertFinding(t, "", consumed(a, b, c)...)
	assertFinding(t, Skipped, consumed(a, c)...)
	assertFinding(t, Backwards, consumed(a, b, a)...)
}
