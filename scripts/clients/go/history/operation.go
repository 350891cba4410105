package history

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
)

// Phase says how far an operation came.
type Phase string

// Phases of an operation. What ended without an answer may have had its effect, or have it later.
const (
	Invoked Phase = "invoke"
	OK      Phase = "ok"
	Failed  Phase = "fail" // certainly without effect
	Unknown Phase = "info"
)

// Kinds of operation.
const (
	SendRecords   = "send"
	ReadRecords   = "read"
	Assign        = "assign" // a consumer takes partitions, and reads from `Offsets` on
	Initiate      = "init"   // a producer takes a transactional id; from then on it belongs to no other
	Commit        = "commit" // of a transaction
	Abort         = "abort"
	Own           = "own"     // a member of a group is given partitions
	Yield         = "yield"   // it gives them back; OK when it is still a member
	Lose          = "lose"    // it is no member any more, or died
	SaveOffsets   = "save"    // a group's offsets are committed
	LoadOffsets   = "load"    // and asked for
	ListOffsets   = "offsets" // where the partitions begin and end
	DeleteRecords = "delete"  // before `Offsets`
	OutOfRange    = "range"   // a consumer without leader epochs has to reset `Offsets`
	Await         = "await"   // what a healthy cluster does within a limit
	Fault         = "fault"
	Heal          = "heal" // every fault has ended, every node runs
	CompareLogs   = "replicas"
	forever       = math.MaxInt64
	ForeignBytes  = -1 // the producer of a record that is not of this test
)

// Sent is one record of a send, and what became of it.
type Sent struct {
	Partition string `json:"on"`
	Sequence  int64  `json:"seq"`
	Offset    int64  `json:"at"`
	Phase     Phase  `json:"phase,omitempty"`
	Error     string `json:"error,omitempty"`
}

// Seen is a record that was read: its offset, its producer and its sequence there.
type Seen [3]int64

// Operation is what one client did, or the test did to the cluster. It is written when it begins and when it ends.
type Operation struct {
	Line        int64             `json:"i"`  // in its file, from 0 on
	Begun       int64             `json:"op"` // the line that it began with
	Time        int64             `json:"t"`  // nanoseconds of the machine's monotonic clock
	Client      int64             `json:"client"`
	Kind        string            `json:"kind"`
	Phase       Phase             `json:"phase"`
	Transaction int64             `json:"transaction,omitempty"` // of this client, from 1 on
	ID          string            `json:"id,omitempty"`          // of transactions, or of a group
	Generation  int32             `json:"generation,omitempty"`
	Committed   bool              `json:"committed,omitempty"` // reads committed records only
	Resent      bool              `json:"resent,omitempty"`    // an attempt of this offset commit had no response
	Last        bool              `json:"last,omitempty"`      // after everything, from beginning to end
	Sent        []Sent            `json:"sent,omitempty"`
	Seen        map[string][]Seen `json:"seen,omitempty"`
	Partitions  []string          `json:"partitions,omitempty"`
	Offsets     map[string]int64  `json:"offsets,omitempty"`
	Starts      map[string]int64  `json:"starts,omitempty"`
	Stable      map[string]int64  `json:"stable,omitempty"`
	Epochs      map[string]int64  `json:"epochs,omitempty"` // of the leaders that told them
	What        string            `json:"what,omitempty"`
	Effect      int64             `json:"effect,omitempty"` // that a fault was seen to have
	Error       string            `json:"error,omitempty"`

	Start int64 `json:"-"`
	End   int64 `json:"-"` // forever, when nobody knows
}

// ReadOperations merges files of operations in the order in which they began. A file with a missing, doubled or moved line proves
// nothing, and is an error; an unterminated last line is what a killed client left, and is skipped.
func ReadOperations(names []string) ([]Operation, error) {
	var all []Operation
	for _, name := range names {
		file, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		found, err := readOperations(file)
		_ = file.Close()
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all = append(all, found...)
	}
	slices.SortStableFunc(all, func(a, b Operation) int { return cmp.Compare(a.Start, b.Start) })
	return all, nil
}

func readOperations(source io.Reader) ([]Operation, error) {
	lines := bufio.NewReaderSize(source, 1<<20)
	var found []Operation
	open := map[int64]int{} // place in `found`, by the line that began it
	last := int64(0)
	for number := int64(0); ; number++ {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return found, nil
		}
		if err != nil {
			return nil, err
		}
		var o Operation
		if err := json.Unmarshal(line, &o); err != nil {
			return nil, fmt.Errorf("line %d: %w", number, err)
		}
		if o.Line != number || o.Time < last {
			return nil, fmt.Errorf("line %d: number %d at %d follows %d", number, o.Line, o.Time, last)
		}
		last = o.Time
		place, begun := open[o.Begun]
		switch {
		case o.Begun == number:
			o.Start, o.End = o.Time, o.Time
			if o.Phase == Invoked {
				open[number] = len(found)
				o.Phase, o.End = Unknown, forever
			}
			found = append(found, o)
		case !begun || o.Phase == Invoked || found[place].Client != o.Client || found[place].Kind != o.Kind:
			return nil, fmt.Errorf("line %d ends what did not begin: %s", number, line)
		default:
			o.Start, o.End = found[place].Start, o.Time
			found[place] = o
			delete(open, o.Begun)
		}
	}
}
