// operate runs many kinds of clients against a cluster and writes down what each was told and shown, for `check-history`. It takes a command a line
// on its standard input and responds to each with `ok` or `failed`:
//
//	burst     starts a burst of produce requests
//	probe     waits until every partition has accepted a record
//	heal      says that every fault has ended; probes, and waits until a whole burst is acknowledged
//
// At the end of its input the clients finish, and it reads everything once more.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"millrace/clients/history"
	"millrace/clients/link"
)

var (
	bootstrap = flag.String("bootstrap", "127.0.0.1:9092", "brokers")
	file      = flag.String("history", "operations.jsonl", "file to write")
	seed      = flag.Int64("seed", 1, "seed of what the clients do")
	acks      = flag.Int("acks", -1, "acknowledgements that the plain producers ask for")
	replicas  = flag.Int("replicas", 3, "replicas of each partition")
	limit     = flag.Duration("limit", 40*time.Second, "how long a healthy cluster may take for anything")

	burstProducers = flag.Int("producers", 200, "connections of a burst")
	burstDepth     = flag.Int("depth", 8, "requests that each of them has in flight")

	headerValidation = flag.Bool("header-validation", false, "topics that are not compacted trust the header of a compressed batch")
)

// Topics. Transactions alone write to `transacted`; a copier turns `written` into `copied`; bursts go to `flooded`.
const (
	written    = history.Source
	copied     = history.Copy
	transacted = "transacted"
	flooded    = "flooded"
	trimmed    = history.Trimmed
	compacted  = history.Compacted
)

var partitions = map[string]int32{written: 4, copied: 4, transacted: 3, flooded: 3, trimmed: 1, compacted: 1}

// Each broker has its own rack.
var racks = []string{"rack-1", "rack-2", "rack-3"}

const noRack = ""

var (
	recorder *history.Recorder
	clients  atomic.Int64 // every client has a number of its own, also one that takes another's place
)

func main() {
	flag.Parse()
	out, err := os.Create(*file)
	check(err)
	recorder = history.NewRecorder(out, monotonic)
	createTopics()
	producing, stopProducing := context.WithCancel(context.Background())
	reading, stopReading := context.WithCancel(context.Background())
	producers, readers := start(producing, producersOfEachKind()), start(reading, readersOfEachKind())
	fmt.Println("ready")
	random := rand.New(rand.NewSource(*seed))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if execute(lines.Text(), random.Int31n(partitions[flooded]), producers) {
			fmt.Println("ok")
		} else {
			fmt.Println("failed")
		}
	}
	stopProducing()
	await("every producer finishes", func() error { return ended(producers) })
	awaitGroups()
	stopReading()
	await("every reader finishes", func() error { return ended(readers) })
	awaitTransactions()
	readCommittedInEachRack()
	readEverything()
	check(recorder.Flush())
}

// execute runs one command. A burst goes to the leader of the given partition, and counts among the producers.
func execute(command string, partition int32, producers *sync.WaitGroup) bool {
	switch command {
	case "burst":
		producers.Go(func() {
			if to, err := findTarget(partition); err == nil {
				_ = burst(to) // faults may fail it; the history has the outcome of each record
			}
		})
		return true
	case "probe":
		return await("every partition accepts a record while one node is faulty", probe)
	case "heal":
		recorder.Note(history.Operation{Kind: history.Heal})
		return await("every partition accepts a record", probe) && await("a burst is acknowledged", func() error { return saturate(partition) })
	}
	check(fmt.Errorf("unknown command %q", command))
	return false
}

// A worker is one client after another, until the context ends.
type worker func(stop context.Context, random *rand.Rand)

func start(stop context.Context, workers []worker) *sync.WaitGroup {
	var all sync.WaitGroup
	for number, work := range workers {
		random := rand.New(rand.NewSource(*seed*1000 + int64(number)))
		all.Go(func() { work(stop, random) })
	}
	return &all
}

func ended(workers *sync.WaitGroup) error {
	done := make(chan struct{})
	go func() {
		workers.Wait()
		close(done)
	}()
	select {
	case <-done:
		return nil
	case <-time.After(*limit):
		return fmt.Errorf("not within %v", *limit)
	}
}

// await writes down whether a healthy cluster did something within the limit.
func await(what string, check func() error) bool {
	o := recorder.Begin(history.Operation{Kind: history.Await, What: what})
	if err := check(); err != nil {
		o.Error = err.Error()
		recorder.Finish(o, history.Failed)
		return false
	}
	recorder.Finish(o, history.OK)
	return true
}

func newClient(cut *link.Link, more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options(cut), more...)...)
	check(err)
	return client
}

// options have a client notice a node that is silent within seconds, and look for another.
func options(cut *link.Link) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.Dialer(cut.Dial), kgo.AlwaysRetryEOF(), kgo.RequestTimeoutOverhead(2 * time.Second),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.MetadataMaxAge(5 * time.Second), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(3 * time.Second), kgo.UnknownTopicRetries(-1),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
	}
}

func pause(stop context.Context, random *rand.Rand, mean time.Duration) {
	select {
	case <-stop.Done():
	case <-time.After(time.Duration(2 * random.Float64() * float64(mean))):
	}
}

func name(topic string, partition int32) string { return fmt.Sprintf("%s-%d", topic, partition) }

func monotonic() int64 {
	var now unix.Timespec
	check(unix.ClockGettime(unix.CLOCK_MONOTONIC, &now))
	return now.Nano()
}

func check(err error) {
	if err != nil {
		fmt.Fprintf(os.Stderr, "operate: %v\n", err)
		os.Exit(2)
	}
}
