package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/clients/checks"
)

// Of an answer in a flexible version: the correlation id and no tags.
const headerBytes = 5

var formatter = kmsg.NewRequestFormatter(kmsg.FormatterClientID("queue"))

type connection struct {
	net.Conn
	answers *bufio.Reader
}

func addressOf(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

func dial(address string) (connection, error) {
	opened, err := net.Dial("tcp", address)
	return connection{opened, bufio.NewReader(opened)}, err
}

func (c connection) ask(request kmsg.Request, answer kmsg.Response) error {
	must(c.SetDeadline(time.Now().Add(checks.Patience)))
	if _, err := c.Write(formatter.AppendRequest(nil, request, 0)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(c.answers, binary.BigEndian, &size); err != nil {
		return err
	}
	frame := make([]byte, size)
	if _, err := io.ReadFull(c.answers, frame); err != nil {
		return err
	}
	answer.SetVersion(request.GetVersion())
	must(answer.ReadFrom(frame[headerBytes:]))
	return nil
}

func askOnce(address string, request kmsg.Request, answer kmsg.Response) error {
	opened, err := dial(address)
	if err != nil {
		return err
	}
	defer opened.Close()
	return opened.ask(request, answer)
}
