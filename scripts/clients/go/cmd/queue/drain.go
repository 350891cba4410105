package main

import (
	"cmp"
	"log"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/clients/deliveries"
)

// Each record has an acknowledgement of its own, which goes with the next fetch.
func drain() {
	var all sync.WaitGroup
	for partition := range int32(*partitions) {
		var accepted atomic.Int64
		for range *consumers {
			opened, err := open(*bootstrap, partition)
			must(err)
			all.Go(func() { acceptAll(opened, &accepted) })
		}
	}
	all.Wait()
}

func acceptAll(s *session, accepted *atomic.Int64) {
	defer s.Close()
	var held []deliveries.Record
	for accepted.Load() < *records {
		got, err := s.fetch(held, int32(*atOnce), recordLimit)
		must(cmp.Or(err, kerr.ErrorForCode(got.error), kerr.ErrorForCode(got.verdictError)))
		accepted.Add(int64(len(held)))
		held = got.records
		for number, record := range held {
			if record.Count != 1 {
				log.Fatalf("offset %d has delivery count %d", record.Offset, record.Count)
			}
			held[number].Verdict = deliveries.Accept
		}
	}
}
