// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"net"
	"sync"
	"time"
)

// wire is a buffered connection. mu guards the writer.
type wire struct {
	c  net.Conn
	r  *bufio.Reader
	mu sync.Mutex
	w  *bufio.Writer
}

func dial(addr string) (*wire, error) {
	c, err := net.DialTimeout("tcp", addr, 10*time.Second)
	if err != nil {
		return nil, err
	}
	if t, ok := c.(*net.TCPConn); ok {
		t.SetNoDelay(true)
	}
	return &wire{c: c, r: bufio.NewReaderSize(c, 64<<10), w: bufio.NewWriterSize(c, 64<<10)}, nil
}

func (w *wire) flush() error { w.mu.Lock(); e := w.w.Flush(); w.mu.Unlock(); return e }

type sender interface {
	// send buffers one message. ack is called (from the reader) once per acknowledged message.
	send(payload []byte) error
	flush() error
	close()
}

type driver interface {
	newSender(o *opts, id int, dest string, acked func(n int)) (sender, error)
	// newReceiver subscribes and calls onMsg(payload) for each delivery until closed.
	newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (sender, error)
}

type opts struct {
	proto, scenario, addr, user, pass, dest, label, version string
	durability                                              string
	pid, n, size, prod, cons, queues, window, qos, conns    int
	e2e, rate, warm                                         int
	persistent, topic, shared, durSub                       bool
	maxSec                                                  float64
}
