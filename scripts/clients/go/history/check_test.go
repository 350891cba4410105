package history

import (
	"slices"
	"testing"
)

const here = Source + "-0"

// assertFinding gives every operation a time of its own, unless it has one, and checks them.
func assertFinding(t *testing.T, expected string, operations ...Operation) {
	t.Helper()
	for i := range operations {
		if o := &operations[i]; o.End == 0 {
			o.Start, o.End = int64(10*i+1), int64(10*i+9)
		}
		if operations[i].Phase == "" {
			operations[i].Phase = OK
		}
	}
	found := CheckOperations(operations)
	if expected == "" && len(found.Findings) > 0 || expected != "" && found.Findings[expected] == 0 {
		t.Errorf("expected %q, found %v: %q", expected, found.Findings, found.Examples)
	}
}

func send(client, sequence, offset int64) Operation {
	return Operation{Client: client, Kind: SendRecords, Sent: []Sent{{Partition: here, Sequence: sequence, Offset: offset, Phase: OK}}}
}

func ended(o Operation, phase Phase) Operation {
	o.Phase = phase
	for i := range o.Sent {
		o.Sent[i].Phase, o.Sent[i].Offset = phase, -1
	}
	return o
}

func within(transaction int64, o Operation) Operation {
	o.Transaction = transaction
	return o
}

func lasting(start, end int64, o Operation) Operation {
	o.Start, o.End = start, end
	return o
}

func reads(client int64, seen ...Seen) Operation {
	return Operation{Client: client, Kind: ReadRecords, Seen: map[string][]Seen{here: seen}}
}

func committed(o Operation) Operation {
	o.Committed = true
	return o
}

func assigned(client, offset int64) Operation {
	return Operation{Client: client, Kind: Assign, Offsets: map[string]int64{here: offset}}
}

func commit(client, transaction int64) Operation {
	return within(transaction, Operation{Client: client, Kind: Commit, ID: "till"})
}

// left is what everybody is shown in the end; without a second argument all of it is committed.
func left(all []Seen, committedOnly ...[]Seen) []Operation {
	found := []Operation{reads(100, all...), committed(reads(101, append(committedOnly, all)[0]...))}
	found[0].Last, found[1].Last = true, true
	return found
}

func with(before []Operation, more ...Operation) []Operation {
	return append(slices.Clone(before), more...)
}

var (
	a, b, c = Seen{0, 1, 0}, Seen{1, 1, 1}, Seen{2, 1, 2}
	twoSent = []Operation{send(1, 0, 0), send(1, 1, 1)}
)

func TestWhatWasAcknowledgedIsThere(t *testing.T) {
	assertFinding(t, "", with(twoSent, left([]Seen{a, b})...)...)
	assertFinding(t, Lost, with(twoSent, left([]Seen{a})...)...)
	assertFinding(t, Lost, with(twoSent, left([]Seen{b})...)...)
	assertFinding(t, Lost, with(twoSent, left([]Seen{a, b}, []Seen{a})...)...)
	assertFinding(t, Stuck, twoSent...)
}

func TestWhatAnybodyWasShownIsThere(t *testing.T) {
	unanswered := ended(send(1, 2, 2), Unknown)
	assertFinding(t, "", with(twoSent, with([]Operation{unanswered}, left([]Seen{a, b})...)...)...)
	assertFinding(t, "", with(twoSent, with([]Operation{unanswered, reads(5, a, b, c)}, left([]Seen{a, b, c})...)...)...)
	assertFinding(t, Lost, with(twoSent, with([]Operation{unanswered, reads(5, a, b, c)}, left([]Seen{a, b})...)...)...)
}

func TestAnOffsetHasOneRecordAndARecordOneOffset(t *testing.T) {
	assertFinding(t, Contradicted, with(twoSent, with([]Operation{send(2, 0, 1)}, left([]Seen{a, b})...)...)...)
	assertFinding(t, Duplicate, with(twoSent, left([]Seen{a, b, {2, 1, 1}})...)...)
}

func TestNothingIsReadThatWasNotSentOrRefused(t *testing.T) {
	refused := ended(send(1, 2, 2), Failed)
	assertFinding(t, "", with(twoSent, with([]Operation{refused}, left([]Seen{a, b})...)...)...)
	assertFinding(t, Dirty, with(twoSent, with([]Operation{refused}, left([]Seen{a, b, c})...)...)...)
	assertFinding(t, Phantom, with(twoSent, left([]Seen{a, b, c})...)...)
	assertFinding(t, Phantom, with(twoSent, left([]Seen{a, b, {2, ForeignBytes, 0}})...)...)
}

func TestRecordsStandInTheOrderOfTheirAcknowledgements(t *testing.T) {
	assertFinding(t, Disorder, with([]Operation{send(1, 0, 1), send(1, 1, 0)}, left([]Seen{{0, 1, 1}, {1, 1, 0}})...)...)
	overlapping := []Operation{lasting(1, 30, send(1, 0, 1)), lasting(2, 20, send(2, 0, 0))}
	assertFinding(t, "", with(overlapping, left([]Seen{{0, 2, 0}, {1, 1, 0}})...)...)
	burst := Operation{Client: 1, Kind: SendRecords, Sent: []Sent{{here, 0, 1, OK, ""}, {here, 1, 0, OK, ""}}}
	assertFinding(t, Disorder, with([]Operation{burst}, left([]Seen{{0, 1, 1}, {1, 1, 0}})...)...)
}

func TestAConsumerReadsOneRecordAfterTheOther(t *testing.T) {
	threeSent := with(twoSent, send(1, 2, 2))
	for _, one := range []struct {
		expected string
		read     []Operation
	}{
		{"", []Operation{assigned(5, 0), reads(5, a), reads(5, b, c)}},
		{"", []Operation{assigned(5, 1), reads(5, b), assigned(5, 0), reads(5, a)}},
		{Skipped, []Operation{assigned(5, 0), reads(5, b)}},
		{Skipped, []Operation{reads(5, a, c)}},
		{Skipped, []Operation{reads(5, a), reads(5, c)}},
		{Backwards, []Operation{reads(5, a, b), reads(5, b)}},
		{Backwards, []Operation{assigned(5, 1), reads(5, a)}},
	} {
		assertFinding(t, one.expected, with(threeSent, with(one.read, left([]Seen{a, b, c})...)...)...)
	}
}

func TestATransactionIsThereAsAWholeOrNotAtAll(t *testing.T) {
	open := []Operation{within(1, send(1, 0, 0)), within(1, send(1, 1, 1))}
	both, done, unsure := []Seen{a, b}, commit(1, 1), ended(commit(1, 1), Unknown)
	assertFinding(t, "", with(open, with([]Operation{done}, left(both)...)...)...)
	assertFinding(t, Lost, with(open, with([]Operation{done}, left(both, []Seen{a})...)...)...)
	assertFinding(t, Lost, with(open, with([]Operation{done}, left(both, []Seen{})...)...)...)
	assertFinding(t, "", with(open, with([]Operation{unsure}, left(both, both)...)...)...)
	assertFinding(t, "", with(open, with([]Operation{unsure, committed(reads(9))}, left(both, []Seen{})...)...)...)
	assertFinding(t, Torn, with(open, with([]Operation{unsure}, left(both, []Seen{b})...)...)...)
	assertFinding(t, Dirty, with(open, left(both)...)...)
}

func TestATransactionDoesNotReadItself(t *testing.T) {
	open := []Operation{within(1, send(1, 0, 0))}
	assertFinding(t, Early, with(open, with([]Operation{within(1, committed(reads(1, a))), commit(1, 1)}, left([]Seen{a})...)...)...)
}

func TestTransactionsDoNotReadFromEachOther(t *testing.T) {
	one, other := Seen{0, 1, 0}, Seen{1, 2, 0}
	open := []Operation{within(1, send(1, 0, 0)), within(1, send(2, 0, 1)), within(1, committed(reads(2, one)))}
	ends := []Operation{commit(1, 1), commit(2, 1)}
	assertFinding(t, "", with(open, with(ends, left([]Seen{one, other})...)...)...)
	circle := with(open, within(1, committed(reads(1, other))))
	assertFinding(t, Circular, with(circle, with(ends, left([]Seen{one, other})...)...)...)
}

func TestWhoeverTakesATransactionalIDHasItAlone(t *testing.T) {
	first := Operation{Client: 1, Kind: Initiate, ID: "till"}
	second := Operation{Client: 2, Kind: Initiate, ID: "till"}
	sent := within(1, send(1, 0, 0))
	assertFinding(t, "", with([]Operation{first, sent, commit(1, 1), second}, left([]Seen{a})...)...)
	assertFinding(t, Zombie, with([]Operation{first, sent, second, commit(1, 1)}, left([]Seen{a})...)...)
	assertFinding(t, Zombie, with([]Operation{first, second, sent}, left([]Seen{a}, []Seen{})...)...)
}

func TestACopyIsItsSourceOnceMore(t *testing.T) {
	copies := func(seen ...Seen) []Operation {
		found := left([]Seen{a, b})
		found[1].Seen[Copy+"-0"] = seen
		return with(twoSent, found...)
	}
	assertFinding(t, "", copies(Seen{0, 1, 0}, Seen{5, 1, 1})...)
	assertFinding(t, Miscopied, copies(Seen{0, 1, 0})...)
	assertFinding(t, Miscopied, copies(Seen{0, 1, 0}, Seen{1, 1, 0}, Seen{2, 1, 1})...)
	assertFinding(t, Miscopied, copies(Seen{0, 1, 1}, Seen{1, 1, 0})...)
}

func member(client int64, kind string) Operation {
	return Operation{Client: client, Kind: kind, ID: "group", Partitions: []string{here}}
}

func TestAPartitionHasOneOwner(t *testing.T) {
	last := left([]Seen{})
	last[0].Seen, last[1].Seen = map[string][]Seen{here: {}}, map[string][]Seen{here: {}}
	assertFinding(t, "", with([]Operation{member(1, Own), member(1, Yield), member(2, Own)}, last...)...)
	assertFinding(t, "", with([]Operation{member(1, Own), member(2, Own), member(1, Lose)}, last...)...)
	assertFinding(t, Shared, with([]Operation{member(1, Own), member(2, Own), member(1, Yield)}, last...)...)
	assertFinding(t, Shared, with([]Operation{member(1, Own), member(2, Own)}, last...)...)
	expelled := member(1, Yield)
	expelled.Phase = Unknown
	assertFinding(t, "", with([]Operation{member(1, Own), member(2, Own), expelled}, last...)...)
}

func offsets(kind string, offset int64) Operation {
	return Operation{Client: 7, Kind: kind, ID: "group", Offsets: map[string]int64{here: offset}}
}

func TestAGroupIsGivenWhatItCommittedLast(t *testing.T) {
	last, read := left([]Seen{a, b}), []Operation{member(7, Own), reads(7, a, b)}
	before := with(twoSent, read...)
	assertFinding(t, "", with(before, with([]Operation{offsets(LoadOffsets, -1), offsets(SaveOffsets, 1), offsets(LoadOffsets, 1)}, last...)...)...)
	assertFinding(t, Forgotten, with(before, with([]Operation{offsets(SaveOffsets, 1), offsets(SaveOffsets, 2), offsets(LoadOffsets, 1)}, last...)...)...)
	assertFinding(t, Forgotten, with(before, with([]Operation{offsets(SaveOffsets, 1), offsets(LoadOffsets, -1)}, last...)...)...)
	timedOut := ended(offsets(SaveOffsets, 1), Unknown)
	assertFinding(t, "", with(before, with([]Operation{timedOut, offsets(SaveOffsets, 2), offsets(LoadOffsets, 1)}, last...)...)...)
	resent := offsets(SaveOffsets, 1)
	resent.Resent = true
	assertFinding(t, "", with(before, with([]Operation{resent, offsets(SaveOffsets, 2), offsets(LoadOffsets, 1)}, last...)...)...)
	unsure := ended(offsets(SaveOffsets, 2), Unknown)
	unsure.Start, unsure.End = 60, forever
	for _, offset := range []int64{1, 2} {
		assertFinding(t, "", with(before, with([]Operation{offsets(SaveOffsets, 1), unsure, offsets(LoadOffsets, offset)}, last...)...)...)
	}
}

func TestAGroupReadsWhatItCommits(t *testing.T) {
	last := left([]Seen{a, b})
	assertFinding(t, "", with(twoSent, with([]Operation{member(7, Own), reads(7, a), offsets(SaveOffsets, 1)}, last...)...)...)
	assertFinding(t, Skipped, with(twoSent, with([]Operation{member(7, Own), reads(7, a), offsets(SaveOffsets, 2)}, last...)...)...)
}

func TestEndsMoveForwardAndHoldWhatIsAcknowledged(t *testing.T) {
	ends := func(start, stable, end int64) Operation {
		at := func(offset int64) map[string]int64 { return map[string]int64{here: offset} }
		return Operation{Kind: ListOffsets, Starts: at(start), Stable: at(stable), Offsets: at(end)}
	}
	last := left([]Seen{a, b})
	assertFinding(t, "", with(twoSent, with([]Operation{ends(0, 1, 2), ends(0, 2, 2)}, last...)...)...)
	assertFinding(t, Offsets, with(twoSent, with([]Operation{ends(0, 1, 1)}, last...)...)...)
	deposed, next := ends(0, 1, 1), ends(0, 2, 2)
	next.Epochs = map[string]int64{here: 1}
	assertFinding(t, "", with(twoSent, with([]Operation{deposed, next, deposed}, last...)...)...)
	assertFinding(t, Offsets, with(twoSent, with([]Operation{ends(0, 2, 3), ends(0, 2, 2)}, last...)...)...)
	assertFinding(t, Offsets, with(twoSent, with([]Operation{ends(0, 2, 2), ends(0, 1, 2)}, last...)...)...)
	assertFinding(t, Offsets, with(twoSent, with([]Operation{ends(0, 3, 2)}, last...)...)...)
	assertFinding(t, Offsets, with(twoSent, with([]Operation{ends(3, 2, 2)}, last...)...)...)
}

func TestTheClusterGoesOnAndFaultsAreFelt(t *testing.T) {
	last := left([]Seen{a, b})
	assertFinding(t, "", with(twoSent, with([]Operation{{Kind: Fault, Effect: 1}, {Kind: Await}, {Kind: CompareLogs}}, last...)...)...)
	assertFinding(t, Powerless, with(twoSent, with([]Operation{{Kind: Fault}}, last...)...)...)
	assertFinding(t, Stuck, with(twoSent, with([]Operation{{Kind: Await, Phase: Failed}}, last...)...)...)
	assertFinding(t, Diverged, with(twoSent, with([]Operation{{Kind: CompareLogs, Phase: Failed}}, last...)...)...)
}
