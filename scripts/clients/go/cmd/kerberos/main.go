// Command kerberos authenticates with a keytab through franz-go, then produces one record or prints the record at an offset.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

const timeout = 45 * time.Second

var (
	bootstrap  = flag.String("bootstrap", "", "host:port of a broker")
	configFile = flag.String("config", "", "krb5.conf")
	principal  = flag.String("principal", "", "name[/host]@REALM")
	keytabFile = flag.String("keytab", "", "the principal's keytab")
	authority  = flag.String("authority", "", "the CA certificate, for SASL_SSL")
	topic      = flag.String("topic", "", "a topic with one partition")
	value      = flag.String("produce", "", "the value to produce; without it, the command consumes")
	offset     = flag.Int64("offset", 0, "the offset to consume")
)

func main() {
	flag.Parse()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	kafka, err := kgo.NewClient(options()...)
	check(err)
	defer kafka.Close()
	check(kafka.Ping(ctx))
	if *value != "" {
		check(kafka.ProduceSync(ctx, &kgo.Record{Topic: *topic, Value: []byte(*value)}).FirstErr())
		return
	}
	kafka.AddConsumePartitions(map[string]map[int32]kgo.Offset{*topic: {0: kgo.NewOffset().At(*offset)}})
	fetches := kafka.PollRecords(ctx, 1)
	check(fetches.Err())
	fetches.EachRecord(func(record *kgo.Record) { fmt.Println(string(record.Value)) })
}

func options() []kgo.Opt {
	settings, err := config.Load(*configFile)
	check(err)
	keys, err := keytab.Load(*keytabFile)
	check(err)
	name, realm, _ := strings.Cut(*principal, "@")
	auth := kerberos.Auth{Client: client.NewWithKeytab(name, realm, keys, settings), Service: "kafka", PersistAfterAuth: true}
	all := []kgo.Opt{kgo.SeedBrokers(*bootstrap), kgo.SASL(auth.AsMechanism()), kgo.FetchMaxWait(100 * time.Millisecond)}
	if *authority == "" {
		return all
	}
	certificate, err := os.ReadFile(*authority)
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	return append(all, kgo.DialTLSConfig(&tls.Config{RootCAs: roots}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
