// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

const frameSizeMax = 64 << 20

// closeTimeout bounds the wait for the broker's response to an orderly close.
const closeTimeout = 2 * time.Second

// wire is a buffered connection. mu guards the writer.
type wire struct {
	c     net.Conn
	r     *bufio.Reader
	mu    sync.Mutex
	w     *bufio.Writer
	frame []byte // the buffer of readSized
}

func dial(o *opts) (*wire, error) { return dialFrom(o, nil, 64<<10) }

// dialFrom connects from a local address, if one is given, with buffers of this size.
func dialFrom(o *opts, local net.Addr, buffers int) (*wire, error) {
	c, err := (&net.Dialer{Timeout: 10 * time.Second, LocalAddr: local}).Dial("tcp", o.addr)
	if err != nil {
		return nil, err
	}
	if t, ok := c.(*net.TCPConn); ok {
		t.SetNoDelay(true)
	}
	if o.tls {
		// The broker under test has a sample certificate.
		c = tls.Client(c, &tls.Config{InsecureSkipVerify: true})
	}
	return &wire{c: c, r: bufio.NewReaderSize(c, buffers), w: bufio.NewWriterSize(c, buffers)}, nil
}

func (w *wire) flush() error { w.mu.Lock(); e := w.w.Flush(); w.mu.Unlock(); return e }

// readSized returns the next frame without its 32-bit length. The frame is valid until the next read.
func (w *wire) readSized() ([]byte, error) {
	head, err := w.r.Peek(4)
	if err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(head))
	if size == 0 || size > frameSizeMax {
		return nil, fmt.Errorf("invalid frame size %d", size)
	}
	w.r.Discard(4)
	if cap(w.frame) < size {
		w.frame = make([]byte, 2*size)
	}
	_, err = io.ReadFull(w.r, w.frame[:size])
	return w.frame[:size], err
}

type closer interface{ close() }

type sender interface {
	// send buffers one message. ack is called (from the reader) once per acknowledged message.
	send(payload []byte) error
	flush() error
	closer
}

type driver interface {
	newSender(o *opts, id int, dest string, acked func(n int)) (sender, error)
	// newReceiver subscribes and calls onMsg(payload) for each delivery until closed.
	newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (closer, error)
}

type opts struct {
	proto, addr, user, pass, dest, version                  string
	pid, n, size, prod, cons, queues, window, qos, conns    int
	e2e, rate, warm, ackBatch                               int
	persistent, topic, shared, durSub, backlog, stream, tls bool
	maxSec                                                  float64
}
