// queue works on a topic and the share group of the same name. Its consumers speak the protocol themselves and repeat nothing, so they
// know each request and each connection.
//
//	queue feed    produces until its input ends, and prints its history
//	queue work    consumes carelessly until its input ends, and prints its history
//	queue check   reads these histories
package main

import (
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"millrace/clients/deliveries"
)

var (
	bootstrap  = flag.String("bootstrap", "", "addresses of brokers, with commas between them")
	name       = flag.String("name", "", "of the topic and the group")
	partitions = flag.Int("partitions", 1, "feed: of the topic")
	member     = flag.String("member", "", "work: its id in the group")
	lock       = flag.Duration("lock", time.Second, "check: how long a lock lasts at least")
)

func main() {
	works := map[string]func(){"feed": feed, "work": work, "check": check}
	if len(os.Args) < 2 || works[os.Args[1]] == nil {
		log.Fatal("usage: queue feed|work|check [OPTION...]")
	}
	must(flag.CommandLine.Parse(os.Args[2:]))
	works[os.Args[1]]()
}

func check() {
	events, err := deliveries.Read(os.Stdin)
	must(err)
	report := deliveries.Check(events, *lock)
	for finding, cases := range report.Findings {
		fmt.Printf("%s, %d times, such as %s\n", finding, len(cases), cases[0])
	}
	fmt.Printf("%d records in %d deliveries\n", report.Records, report.Deliveries)
	if len(report.Findings) > 0 || report.Records == 0 {
		os.Exit(1)
	}
}

// Does something again and again, with a pause, until standard input ends.
func repeat(pause time.Duration, step func()) {
	ended := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(ended)
	}()
	for {
		select {
		case <-ended:
			return
		case <-time.After(pause):
			step()
		}
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
