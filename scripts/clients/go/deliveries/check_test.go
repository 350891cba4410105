package deliveries

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

func asks(process int) []Event { return []Event{{Kind: Fetching, Process: process, Node: 1}} }

func gets(process int, count int16) []Event {
	return append(asks(process), Event{Kind: Delivered, Process: process, Records: []Record{{Count: count}}})
}

func says(process int, verdict int8, code int16) []Event {
	return []Event{{Kind: Acknowledging, Process: process, Records: []Record{{Verdict: verdict}}},
		{Kind: Acknowledged, Process: process, Error: code}}
}

// Histories of one record; each event takes one unit of time.
func TestFindings(t *testing.T) {
	const lock = 100
	made, expiry := []Event{{Kind: Produced, Records: []Record{{}}}}, make([]Event, lock)
	crash, dies := []Event{{Kind: Killing, Node: 1}, {Kind: Killed, Node: 1}}, []Event{{Kind: Killing, Process: 1}, {Kind: Killed, Process: 1}}
	leaves := []Event{{Kind: Leaving, Process: 1}}
	first, accepts, releases, refused := gets(1, 1), says(1, Accept, 0), says(1, Release, 0), says(1, Accept, invalidRecordState)
	finished := func(count int16) []Event { return append(gets(2, count), says(2, Accept, 0)...) }
	for wanted, histories := range map[string][][][]Event{
		"": {
			{made, first, releases, finished(2)},
			{made, first, expiry, finished(2), accepts},
			{made, first, leaves, finished(2)},
			{made, first, dies, finished(2)},
			{made, first, accepts[:1], crash, finished(1)},
			{made, asks(1), dies, finished(2)},
		},
		"never accepted":             {{made}, {made, first, releases}, {made, first, expiry, refused}},
		"never produced":             {{first, accepts}},
		"refused under its lock":     {{made, first, refused, finished(2)}},
		"held by two":                {{made, first, finished(2)}, {made, crash, first, finished(2)}},
		"delivered after its accept": {{made, first, accepts, crash, finished(2)}, {made, asks(2), first, accepts, finished(2)[1:]}},
		"counted too often":          {{made, first, releases, finished(3)}, {asks(1), crash, made, finished(2)}},
		"not counted":                {{made, finished(0)}, {made, first, dies, finished(1)}, {made, first, releases, crash, finished(1)}},
	} {
		for number, parts := range histories {
			events := slices.Concat(parts...)
			for at := range events {
				events[at].At = time.Duration(at)
			}
			if found := strings.Join(slices.Sorted(maps.Keys(Check(events, lock).Findings)), ", "); found != wanted {
				t.Errorf("history %d: %q instead of %q", number, found, wanted)
			}
		}
	}
}
