package history

import (
	"maps"
	"slices"
	"strings"
)

// Kinds of finding that only a history of operations shows.
const (
	Skipped   = "skipped"   // a reader went past a record
	Backwards = "backwards" // a reader was given again what it had
	Reset     = "reset"     // a consumer had to reset a valid offset
	Disorder  = "disorder"  // a record stands before one that was acknowledged before it was sent
	Early     = "early"     // a transaction read its own records
	Circular  = "circular"  // transactions that read from one another
	Miscopied = "miscopied" // consumed, transformed and produced, and not exactly once
	Forgotten = "forgotten" // a group was given older offsets than it had committed
	Shared    = "shared"    // two members of a group had a partition at once
	Offsets   = "offsets"   // the ends of a partition contradict each other or what was acknowledged
	Zombie    = "zombie"    // a producer wrote after another had taken its transactional id
	Diverged  = "diverged"  // replicas with different logs
	Stuck     = "stuck"     // the cluster is whole again, and something does not go on
	Powerless = "powerless" // a fault had no effect: the test does not work
)

// Source is copied to Copy, partition by partition, in transactions that also commit the offsets read.
const (
	Source = "written"
	Copy   = "copied"
)

// Outcome is the result of checking one history.
type Outcome struct {
	Report
	Operations map[string]int64 `json:"operations"` // by kind and phase
}

// An identity is one record; each is sent once.
type identity struct {
	partition string
	producer  int64
	sequence  int64
}

type attempt struct {
	Sent
	client      int64
	start, end  int64
	transaction *transaction // nil outside of one
}

type transaction struct {
	client, number int64
	commit         Phase // "" when nobody asked for it
	sent           []identity
	readFrom       map[*transaction]bool
}

type operationChecker struct {
	Outcome
	operations   []Operation
	attempts     map[identity]*attempt
	transactions map[[2]int64]*transaction
	inOrder      []*transaction
	all          map[string][]Seen // the last reading of every partition
	committed    map[string][]Seen // the same, committed records only
	mayStartAt   map[string]int64  // by the deletions that were attempted
	mustStartAt  map[string]int64  // by those that were acknowledged
}

// CheckOperations compares what the clients of a cluster were told and shown with each other, and with what all of it left in the end.
func CheckOperations(operations []Operation) Outcome {
	c := &operationChecker{operations: operations, attempts: map[identity]*attempt{}, transactions: map[[2]int64]*transaction{},
		all: map[string][]Seen{}, committed: map[string][]Seen{}, mayStartAt: map[string]int64{}, mustStartAt: map[string]int64{}}
	c.Findings, c.Operations = map[string]int64{}, map[string]int64{}
	for i := range operations {
		c.gather(&operations[i])
	}
	c.checkPlaces()
	c.checkReads()
	c.checkOrder()
	c.checkCircles()
	c.checkZombies()
	c.checkOwners()
	c.checkSavedOffsets()
	c.checkListedOffsets()
	c.checkResets()
	c.checkCluster()
	if len(c.all) == 0 || len(c.committed) == 0 {
		c.find(Stuck, "nobody has read everything in the end")
		return c.Outcome
	}
	c.checkLastReading()
	c.checkRemovals()
	c.checkContinuity()
	c.checkTransactions()
	c.checkCopies()
	c.checkGroupReads()
	return c.Outcome
}

// gather collects what was attempted, and the last reading.
func (c *operationChecker) gather(o *Operation) {
	c.Operations[o.Kind+" "+string(o.Phase)]++
	var within *transaction
	if o.Transaction > 0 {
		within = c.transaction(o.Client, o.Transaction)
	}
	switch o.Kind {
	case SendRecords:
		for _, sent := range o.Sent {
			id := identity{sent.Partition, o.Client, sent.Sequence}
			c.attempts[id] = &attempt{sent, o.Client, o.Start, o.End, within}
			if sent.Phase == OK {
				c.Acked++
			}
			if within != nil {
				within.sent = append(within.sent, id)
			}
		}
	case Commit:
		within.commit = o.Phase
	case DeleteRecords:
		c.gatherDeletion(o)
	case ReadRecords:
		if o.Last && o.Phase == OK {
			reading := c.all
			if o.Committed {
				reading = c.committed
			}
			for partition, seen := range o.Seen {
				reading[partition] = append(reading[partition], seen...)
				c.Records += int64(len(seen))
			}
		}
	}
}

func (c *operationChecker) transaction(client, number int64) *transaction {
	key := [2]int64{client, number}
	found := c.transactions[key]
	if found == nil {
		found = &transaction{client: client, number: number, readFrom: map[*transaction]bool{}}
		c.transactions[key] = found
		c.inOrder = append(c.inOrder, found)
	}
	return found
}

// reads calls back for every record that a client read, at any time, of what the producers sent themselves.
func (c *operationChecker) reads(each func(o *Operation, partition string, seen Seen, id identity)) {
	for i := range c.operations {
		o := &c.operations[i]
		for _, partition := range slices.Sorted(maps.Keys(o.Seen)) {
			if strings.HasPrefix(partition, Copy+"-") {
				continue
			}
			for _, seen := range o.Seen[partition] {
				each(o, partition, seen, identity{partition, seen[1], seen[2]})
			}
		}
	}
}

// checkCluster takes over what the test itself has found.
func (c *operationChecker) checkCluster() {
	for _, o := range c.operations {
		switch {
		case o.Kind == Fault && o.Effect == 0:
			c.find(Powerless, "%s: %s", o.What, o.Error)
		case o.Kind == CompareLogs && o.Phase != OK:
			c.find(Diverged, "%s", o.Error)
		case o.Kind == Await && o.Phase != OK:
			c.find(Stuck, "%s: %s", o.What, o.Error)
		}
	}
}
