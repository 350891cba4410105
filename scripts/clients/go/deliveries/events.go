// Package deliveries is the history of a share group, written by many processes into one file, and its checker.
package deliveries

import (
	"encoding/json"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Kind is what happened. What a process is about to do is written down before, what it has learned afterwards.
type Kind string

const (
	Produced      Kind = "produced"      // Records are in Partition; At is when they were sent
	Fetching      Kind = "fetching"      // Process asks Node for records of Partition
	Delivered     Kind = "delivered"     // its fetch has brought Records, or none
	Acknowledging Kind = "acknowledging" // it gives its verdicts on Records of the last delivery
	Acknowledged  Kind = "acknowledged"  // and is answered with Error
	Leaving       Kind = "leaving"       // it closes its connection
	Killing       Kind = "killing"       // Process or Node is about to be killed
	Killed        Kind = "killed"        // and is dead
)

// Verdicts, as the protocol numbers them.
const (
	Accept  int8 = 1
	Release int8 = 2
)

// A Record is one offset, with its delivery count and what its consumer makes of it.
type Record struct {
	Offset  int64
	Count   int16 `json:",omitempty"`
	Verdict int8  `json:",omitempty"`
}

// An Event is one line of the history.
type Event struct {
	Kind      Kind
	At        time.Duration
	Process   int
	Node      int32    `json:",omitempty"`
	Partition int32    `json:",omitempty"`
	Error     int16    `json:",omitempty"`
	Records   []Record `json:",omitempty"`
}

// Now is the time on a clock that all processes share.
func Now() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now)
	return time.Duration(now.Nano())
}

// Note writes an event to standard output in one piece. That is a pipe, in which a kill leaves no half line.
func Note(event Event) {
	event.Process = os.Getpid()
	if event.At == 0 {
		event.At = Now()
	}
	if err := json.NewEncoder(os.Stdout).Encode(event); err != nil {
		panic(err)
	}
}

// Read returns all events of a history.
func Read(history io.Reader) (events []Event, err error) {
	for lines := json.NewDecoder(history); err == nil && lines.More(); {
		var event Event
		err = lines.Decode(&event)
		events = append(events, event)
	}
	return events, err
}
