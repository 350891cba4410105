// Flood repeats one encoded Produce request on many connections to the local broker, beside consumers that do not read.
// It does no other work, so it outruns a broker even in an emulator.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// These two are the defaults of Kafka's producer.
	inFlight        = 5
	sendBufferBytes = 128 << 10
	// The response has version 3, for one partition of a topic whose name has one letter.
	responseBytes = 45
	errorCodeAt   = 23
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// connect retries while the broker's backlog is full.
func connect() *net.TCPConn {
	for {
		connection, err := net.Dial("tcp", "127.0.0.1:9092")
		if !errors.Is(err, syscall.ETIMEDOUT) {
			return must(connection, err).(*net.TCPConn)
		}
	}
}

// warmUp sends requests while the broker keeps up, so that its kernel enlarges the receive buffer.
func warmUp(connection *net.TCPConn, request []byte, requests int) {
	must(connection.Write(bytes.Repeat(request, requests)))
	must(io.ReadFull(connection, make([]byte, requests*responseBytes)))
}

// produce returns when its connection is lost, or `acknowledged` returns false.
func produce(connection *net.TCPConn, request []byte, acknowledged func() bool) {
	defer connection.Close()
	if connection.SetWriteBuffer(sendBufferBytes) != nil {
		return
	}
	permits := make(chan struct{}, inFlight)
	defer close(permits)
	for range inFlight {
		permits <- struct{}{}
	}
	go func() {
		for range permits {
			if _, err := connection.Write(request); err != nil {
				return
			}
		}
	}()
	response := make([]byte, responseBytes)
	for {
		if _, err := io.ReadFull(connection, response); err != nil {
			return
		}
		if response[errorCodeAt]|response[errorCodeAt+1] == 0 && !acknowledged() {
			return
		}
		permits <- struct{}{}
	}
}

func main() {
	producers := flag.Int("producers", 1, "number of connections that produce")
	consumers := flag.Int("consumers", 0, "number of connections that fetch once, and do not read")
	responses := flag.Int("responses", 1, "end when every producer has had this many acknowledgements")
	leaves := flag.Bool("leave", false, "a producer disconnects when it has had its acknowledgements")
	warmUpRequests := flag.Int("warm-up", 0, "requests that each producer first sends while it is alone")
	produceFile := flag.String("produce", "", "file with the frame of a Produce request")
	fetchFile := flag.String("fetch", "", "file with the frame of a Fetch request")
	flag.Parse()
	request, fetch := must(os.ReadFile(*produceFile)), must(os.ReadFile(*fetchFile))

	var behind sync.WaitGroup
	var total, lost atomic.Int64
	behind.Add(*producers)
	connections := make([]*net.TCPConn, *producers)
	for index := range connections {
		connections[index] = connect()
	}
	// The broker locks the receive buffer of a new connection until it has had no backlog for a while, so all connect first.
	for _, connection := range connections {
		warmUp(connection, request, *warmUpRequests)
	}
	for _, connection := range connections {
		count := 0
		goesOn := func() bool { return !*leaves || count < *responses }
		acknowledged := func() bool {
			total.Add(1)
			if count++; count == *responses {
				behind.Done()
			}
			return goesOn()
		}
		go func() {
			for ; ; connection = connect() {
				produce(connection, request, acknowledged)
				if !goesOn() {
					return
				}
				lost.Add(1)
				time.Sleep(time.Second)
			}
		}()
	}
	// A consumer stalls only if there are more records than its socket takes.
	for total.Load() < int64(*producers/10) {
		time.Sleep(time.Second)
	}
	for range *consumers {
		connection := connect()
		defer connection.Close()
		must(connection.Write(fetch))
	}
	behind.Wait()
	fmt.Printf("every producer has advanced; %d connections were lost, and %d requests acknowledged\n", lost.Load(), total.Load())
}
