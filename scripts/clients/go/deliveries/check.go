package deliveries

import (
	"fmt"
	"slices"
	"time"
)

const invalidRecordState = 121

// A Report has the findings by their name, and how much was checked.
type Report struct {
	Findings            map[string][]string
	Records, Deliveries int
}

// Check looks at a history whose group has come to its end. A lock lasts at least as long as given.
func Check(events []Event, lock time.Duration) Report {
	line := timelineOf(events, lock)
	report := Report{Findings: map[string][]string{}, Records: len(line.produced)}
	check := func(at place, name string, isFound bool) {
		if isFound {
			shown := fmt.Sprintf("partition %d, offset %d: %v", at.partition, at.offset, line.deliveries[at])
			report.Findings[name] = append(report.Findings[name], shown)
		}
	}
	for at := range line.produced {
		check(at, "never accepted", !slices.ContainsFunc(line.deliveries[at], mayBeAccepted))
	}
	for at, all := range line.deliveries {
		report.Deliveries += len(all)
		_, isProduced := line.produced[at]
		check(at, "never produced", !isProduced)
		for number, one := range all {
			check(at, "refused under its lock", one.error == invalidRecordState && one.replied < one.safeUntil)
			check(at, "counted too often", int(one.Count) > line.mostDeliveries(at, one.answered))
			check(at, "not counted", one.Count < 1)
			for _, other := range slices.Concat(all[:number], all[number+1:]) {
				check(at, "held by two", other.answered < one.heldUntil() && one.answered < other.heldUntil())
				check(at, "delivered after its accept", followsAccept(one, other))
				check(at, "not counted", forgets(one, other))
			}
		}
	}
	return report
}

func mayBeAccepted(d delivery) bool { return d.verdict() == Accept && d.error != invalidRecordState }

// An accept that comes too late is confirmed too, if another consumer has finished the record meanwhile.
func followsAccept(first, next delivery) bool {
	wasInTime := first.replied < first.safeUntil
	isLater := next.asked > first.answered || inOneLife(first, next) && next.Count > first.Count
	return first.verdict() == Accept && first.isConfirmed() && (next.asked > first.replied || wasInTime && isLater)
}

// A node counts every delivery while it lives; its successor knows at least those whose release was confirmed.
func forgets(first, next delivery) bool {
	if inOneLife(first, next) {
		return next.Count == first.Count || next.asked > first.answered && next.Count < first.Count
	}
	return first.isConfirmed() && next.asked > first.replied && next.Count <= first.Count
}

func inOneLife(a, b delivery) bool {
	return a.node == b.node && max(a.answered, b.answered) < min(a.dying, b.dying)
}

// How often a record can have gone out by that time: a fetch without an answer may have taken it too.
func (line timeline) mostDeliveries(at place, by time.Duration) (count int) {
	for _, one := range line.deliveries[at] {
		if one.asked < by {
			count++
		}
	}
	produced := line.produced[at]
	for _, one := range line.unanswered {
		if one.partition == at.partition && one.asked < by && one.dead > produced {
			count++
		}
	}
	return count
}
