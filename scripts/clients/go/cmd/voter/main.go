// voter adds a controller to the voters of its quorum, or removes it. It asks until that is so, and prints how many
// voters there are then.
package main

import (
	"context"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	bootstrap = flag.String("bootstrap", "127.0.0.1:9092", "brokers")
	id        = flag.Int("id", 1, "of the controller")
	directory = flag.String("directory", "", "its directory id")
	host      = flag.String("host", "127.0.0.1", "of its listener CONTROLLER")
	port      = flag.Int("port", 9093, "of that listener")
	votes     = flag.Bool("votes", true, "whether it is to be a voter")
	limit     = flag.Duration("limit", 40*time.Second, "how long it may take")
)

func main() {
	flag.Parse()
	if err := change(); err != nil {
		fmt.Fprintf(os.Stderr, "voter: %v\n", err)
		os.Exit(1)
	}
}

func change() error {
	key, err := base64.RawURLEncoding.DecodeString(*directory)
	if err != nil || len(key) != 16 {
		return fmt.Errorf("%q is no directory id", *directory)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(*bootstrap, ",")...), kgo.AlwaysRetryEOF())
	if err != nil {
		return err
	}
	defer client.Close()
	ask, doneBefore := remove, kerr.VoterNotFound
	if *votes {
		ask, doneBefore = add, kerr.DuplicateVoter
	}
	for end := time.Now().Add(*limit); ; time.Sleep(200 * time.Millisecond) {
		limited, cancel := context.WithTimeout(context.Background(), *limit)
		err = ask(limited, client, [16]byte(key))
		if err == nil || errors.Is(err, doneBefore) {
			err = count(limited, client)
		}
		cancel()
		if err == nil || time.Now().After(end) {
			return err
		}
	}
}

func count(limited context.Context, client *kgo.Client) error {
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}
	answer, err := request.RequestWith(limited, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(answer.ErrorCode); err != nil {
		return err
	}
	quorum := answer.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
		return err
	}
	fmt.Println(len(quorum.CurrentVoters))
	return nil
}

func add(limited context.Context, client *kgo.Client, key [16]byte) error {
	request := kmsg.NewPtrAddRaftVoterRequest()
	request.VoterID, request.VoterDirectoryID, request.TimeoutMillis = int32(*id), key, 3000
	request.Listeners = []kmsg.AddRaftVoterRequestListener{{Name: "CONTROLLER", Host: *host, Port: uint16(*port)}}
	answer, err := request.RequestWith(limited, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}

func remove(limited context.Context, client *kgo.Client, key [16]byte) error {
	request := kmsg.NewPtrRemoveRaftVoterRequest()
	request.VoterID, request.VoterDirectoryID = int32(*id), key
	answer, err := request.RequestWith(limited, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(answer.ErrorCode)
}
