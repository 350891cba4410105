package history

import (
	"bytes"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// A cluster that does everything right, and whose clients write down what they see.
type cluster struct {
	*rand.Rand
	recorder *Recorder
	file     bytes.Buffer
	now      int64
	logs     map[string][]entryOf
	next     map[identity]int64 // sequence, and position of readers, by client and partition
	open     map[int64]int64    // transactions, by client
	saved    map[string]int64
}

// An entryOf a log belongs to a transaction or to none; a marker is no record.
type entryOf struct {
	Seen
	transaction *bool // whether it has committed; nil as long as it is open
	outside     bool
	marker      bool
}

var (
	yes, no = true, false
	sources = []string{Source + "-0", Source + "-1"}
	tills   = []string{"transacted-0", "transacted-1"}
)

func goodHistory(seed int64) *cluster {
	c := &cluster{Rand: rand.New(rand.NewSource(seed)), logs: map[string][]entryOf{}, next: map[identity]int64{}, open: map[int64]int64{},
		saved: map[string]int64{}}
	c.recorder = NewRecorder(&c.file, func() int64 { c.now++; return c.now })
	for client := int64(3); client < 5; client++ {
		c.recorder.Note(Operation{Client: client, Kind: Initiate, ID: fmt.Sprint("till-", client)})
	}
	c.recorder.Note(Operation{Client: 5, Kind: Assign, Offsets: map[string]int64{sources[0]: 0, sources[1]: 0}})
	c.recorder.Note(Operation{Client: 6, Kind: Assign, Committed: true, Offsets: map[string]int64{tills[0]: 0, tills[1]: 0}})
	owner := int64(7)
	c.recorder.Note(Operation{Client: owner, Kind: Own, ID: "group", Partitions: sources})
	for range 300 {
		switch c.Intn(9) {
		case 0, 1, 2:
			c.send(1+c.Int63n(2), sources)
		case 3, 4:
			c.transact(3 + c.Int63n(2))
		case 5:
			c.read(5, sources, false)
		case 6:
			c.read(6, tills, true)
		case 7:
			c.read(owner, sources, false)
			c.save(owner)
		case 8:
			c.ask()
		}
		if c.Intn(40) == 0 {
			c.recorder.Note(Operation{Client: owner, Kind: Yield, ID: "group", Partitions: sources})
			owner++
			for _, partition := range sources {
				c.next[identity{partition, owner, 0}] = c.saved[partition]
			}
			c.recorder.Note(Operation{Client: owner, Kind: Own, ID: "group", Partitions: sources})
		}
	}
	for client := range c.open {
		c.end(client)
	}
	c.read(5, sources, false)
	c.read(6, tills, true)
	c.read(owner, sources, false)
	c.save(owner)
	c.ask()
	for _, partition := range sources {
		c.logs[strings.Replace(partition, Source, Copy, 1)] = c.logs[partition]
	}
	c.readLast(false)
	c.readLast(true)
	_ = c.recorder.Flush()
	return c
}

func (c *cluster) send(client int64, partitions []string) {
	o := Operation{Client: client, Kind: SendRecords, Transaction: c.open[client]}
	for range 1 + c.Intn(3) {
		partition := partitions[c.Intn(len(partitions))]
		id := identity{partition, client, 0}
		o.Sent = append(o.Sent, Sent{Partition: partition, Sequence: c.next[id], Offset: -1})
		c.next[id]++
	}
	o = c.recorder.Begin(o)
	for i := range o.Sent {
		sent := &o.Sent[i]
		sent.Phase, sent.Offset = OK, int64(len(c.logs[sent.Partition]))
		one := entryOf{Seen: Seen{sent.Offset, client, sent.Sequence}, outside: o.Transaction == 0}
		c.logs[sent.Partition] = append(c.logs[sent.Partition], one)
	}
	c.recorder.Finish(o, OK)
}

func (c *cluster) transact(client int64) {
	if c.open[client] == 0 {
		c.next[identity{"transactions", client, 0}]++
		c.open[client] = c.next[identity{"transactions", client, 0}]
	}
	c.send(client, tills)
	if c.Intn(2) == 0 {
		c.end(client)
	}
}

func (c *cluster) end(client int64) {
	kind, result := Commit, &yes
	if c.Intn(4) == 0 {
		kind, result = Abort, &no
	}
	o := c.recorder.Begin(Operation{Client: client, Kind: kind, ID: fmt.Sprint("till-", client), Transaction: c.open[client]})
	for _, partition := range tills {
		for i := range c.logs[partition] {
			if one := &c.logs[partition][i]; one.Seen[1] == client && one.transaction == nil {
				one.transaction = result
			}
		}
		c.logs[partition] = append(c.logs[partition], entryOf{marker: true, transaction: result})
	}
	delete(c.open, client)
	c.recorder.Finish(o, OK)
}

// shown is what a reader gets from an offset on, and where it goes on.
func (c *cluster) shown(partition string, from int64, committed bool) (seen []Seen, next int64) {
	for _, one := range c.logs[partition][from:] {
		if committed && !one.outside && one.transaction == nil {
			break
		}
		if from++; !one.marker && (!committed || one.outside || *one.transaction) {
			seen = append(seen, one.Seen)
		}
	}
	return seen, from
}

func (c *cluster) read(client int64, partitions []string, committed bool) {
	o := c.recorder.Begin(Operation{Client: client, Kind: ReadRecords, Committed: committed})
	o.Seen = map[string][]Seen{}
	for _, partition := range partitions {
		id := identity{partition, client, 0}
		o.Seen[partition], c.next[id] = c.shown(partition, c.next[id], committed)
	}
	c.recorder.Finish(o, OK)
}

func (c *cluster) readLast(committed bool) {
	o := c.recorder.Begin(Operation{Client: 100, Kind: ReadRecords, Committed: committed, Last: true})
	o.Seen = map[string][]Seen{}
	for partition := range c.logs {
		o.Seen[partition], _ = c.shown(partition, 0, committed)
	}
	c.recorder.Finish(o, OK)
}

func (c *cluster) save(client int64) {
	o := Operation{Client: client, Kind: SaveOffsets, ID: "group", Offsets: map[string]int64{}}
	for _, partition := range sources {
		c.saved[partition] = c.next[identity{partition, client, 0}]
		o.Offsets[partition] = c.saved[partition]
	}
	c.recorder.Finish(c.recorder.Begin(o), OK)
	o.Kind = LoadOffsets
	c.recorder.Finish(c.recorder.Begin(o), OK)
}

func (c *cluster) ask() {
	o := c.recorder.Begin(Operation{Kind: ListOffsets})
	o.Starts, o.Stable, o.Offsets = map[string]int64{}, map[string]int64{}, map[string]int64{}
	for _, partition := range append(slices.Clone(sources), tills...) {
		_, stable := c.shown(partition, 0, true)
		o.Starts[partition], o.Stable[partition], o.Offsets[partition] = 0, stable, int64(len(c.logs[partition]))
	}
	c.recorder.Finish(o, OK)
}

func checkFile(t *testing.T, content []byte) (Outcome, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "history")
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	operations, err := ReadOperations([]string{name})
	return CheckOperations(operations), err
}

// Events of the file itself are deleted, doubled, swapped or told of another client.
func TestFindsEveryMutatedLine(t *testing.T) {
	missed, runs := 0, 200
	for seed := range int64(runs) {
		c := goodHistory(seed)
		if found, err := checkFile(t, c.file.Bytes()); err != nil || len(found.Findings) > 0 {
			t.Fatalf("seed %d: findings in a good history: %v %v %q", seed, err, found.Findings, found.Examples)
		}
		lines := bytes.SplitAfter(bytes.TrimSuffix(c.file.Bytes(), []byte("\n")), []byte("\n"))
		at := c.Intn(len(lines) - 1)
		how := c.Intn(4)
		switch how {
		case 0:
			lines = slices.Delete(lines, at, at+1)
		case 1:
			lines = slices.Insert(lines, at, lines[at])
		case 2:
			lines[at], lines[at+1] = lines[at+1], lines[at]
		case 3:
			other := fmt.Sprintf(`"client":%d,`, 50+c.Intn(50))
			from := bytes.Index(lines[at], []byte(`"client":`))
			to := from + bytes.IndexByte(lines[at][from:], ',') + 1
			lines[at] = slices.Concat(lines[at][:from], []byte(other), lines[at][to:])
		}
		if found, err := checkFile(t, append(bytes.Join(lines, nil), '\n')); err == nil && len(found.Findings) == 0 {
			missed++
			t.Logf("seed %d: mutation %d of line %d not found: %s", seed, how, at, lines[at])
		}
	}
	if missed*100 > runs {
		t.Errorf("%d of %d mutations not found", missed, runs)
	}
}

// What was observed is not what happened: a record that some client sent, read or was told the place of is missing, doubled, exchanged
// with its neighbour, or another.
func TestFindsEveryMutatedObservation(t *testing.T) {
	missed, runs := 0, 200
	for seed := range int64(runs) {
		c := goodHistory(seed)
		name := filepath.Join(t.TempDir(), "history")
		if err := os.WriteFile(name, c.file.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		operations, err := ReadOperations([]string{name})
		if err != nil {
			t.Fatal(err)
		}
		how := c.mutate(operations)
		if found := CheckOperations(operations); len(found.Findings) == 0 {
			missed++
			t.Logf("seed %d, not found: %s", seed, how)
		}
	}
	if missed*100 > runs {
		t.Errorf("%d of %d mutations not found", missed, runs)
	}
}

// mutate changes one record of one operation.
func (c *cluster) mutate(operations []Operation) string {
	for {
		o := &operations[c.Intn(len(operations))]
		if len(o.Sent) > 0 && c.Intn(2) == 0 {
			one := &o.Sent[c.Intn(len(o.Sent))]
			switch c.Intn(3) {
			case 0:
				one.Offset += 1 - 2*c.Int63n(2)
				return fmt.Sprintf("%v: acknowledged at another offset", *one)
			case 1:
				one.Phase = Failed
				return fmt.Sprintf("%v: refused", *one)
			default:
				one.Sequence += 1000
				return fmt.Sprintf("%v: another record sent", *one)
			}
		}
		for partition, seen := range o.Seen {
			if len(seen) < 2 {
				continue
			}
			at := c.Intn(len(seen) - 1)
			what := fmt.Sprintf("%s %v, read by client %d", partition, seen[at], o.Client)
			switch c.Intn(4) {
			case 0:
				o.Seen[partition] = slices.Delete(slices.Clone(seen), at, at+1)
				return "deleted: " + what
			case 1:
				o.Seen[partition] = slices.Insert(slices.Clone(seen), at, seen[at])
				return "doubled: " + what
			case 2:
				seen[at], seen[at+1] = seen[at+1], seen[at]
				return "swapped: " + what
			default:
				seen[at][2]++
				return "relabelled: " + what
			}
		}
	}
}
