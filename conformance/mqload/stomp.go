// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// Minimal STOMP 1.2 client.
type stompDriver struct{}

type stompConn struct {
	*wire
	head []byte // prebuilt part of SEND
	rcpt bool
	seq  uint64
	tmp  []byte
}

func stompDial(o *opts, id string) (*stompConn, error) {
	w, err := dial(o)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(w.w, "CONNECT\naccept-version:1.2\nhost:/\nheart-beat:0,0\nlogin:%s\npasscode:%s\n\n\x00", o.user, o.pass)
	if err := w.flush(); err != nil {
		return nil, err
	}
	c := &stompConn{wire: w}
	cmd, _, body, err := c.read()
	if err != nil {
		return nil, err
	}
	if cmd != "CONNECTED" {
		return nil, fmt.Errorf("stomp connect: %s %q", cmd, body)
	}
	return c, nil
}

// read returns one frame; headers are returned raw (valid until the next read).
func (c *stompConn) read() (cmd string, hdr []byte, body []byte, err error) {
	cmd, hdr, body, err = c.read1()
	for err == nil && c.r.Buffered() > 0 { // line ends between frames must not look like a waiting frame
		b, _ := c.r.Peek(1)
		if b[0] != '\n' && b[0] != '\r' {
			break
		}
		c.r.Discard(1)
	}
	return
}

func (c *stompConn) read1() (cmd string, hdr []byte, body []byte, err error) {
	var line []byte
	for {
		line, err = c.r.ReadSlice('\n')
		if err != nil {
			return
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) > 0 {
			break
		}
	}
	cmd = string(line)
	c.tmp = c.tmp[:0]
	clen := -1
	for {
		line, err = c.r.ReadSlice('\n')
		if err != nil {
			return
		}
		l := bytes.TrimRight(line, "\r\n")
		if len(l) == 0 {
			break
		}
		if bytes.HasPrefix(l, []byte("content-length:")) {
			clen, _ = strconv.Atoi(string(l[15:]))
		}
		c.tmp = append(append(c.tmp, l...), '\n')
	}
	hl := len(c.tmp)
	if clen >= 0 {
		if cap(c.tmp) < hl+clen+1 {
			n := make([]byte, hl, hl+clen+1024)
			copy(n, c.tmp)
			c.tmp = n
		}
		c.tmp = c.tmp[:hl+clen+1]
		if _, err = io.ReadFull(c.r, c.tmp[hl:]); err != nil {
			return
		}
		return cmd, c.tmp[:hl], c.tmp[hl : hl+clen], nil
	}
	b, err := c.r.ReadBytes(0)
	if err != nil {
		return
	}
	return cmd, c.tmp[:hl], b[:len(b)-1], nil
}

func hdrVal(h []byte, name string) []byte {
	for len(h) > 0 {
		i := bytes.IndexByte(h, '\n')
		l := h[:i]
		h = h[i+1:]
		if len(l) > len(name) && l[len(name)] == ':' && string(l[:len(name)]) == name {
			return l[len(name)+1:]
		}
	}
	return nil
}

func stompDest(o *opts, d string) (dest, typ string) {
	pre := ""
	if strings.Contains(o.version, "slash") { // RabbitMQ, ActiveMQ Classic naming
		pre = "/queue/"
		if o.topic {
			pre = "/topic/"
		}
	}
	if o.topic {
		return pre + d, "MULTICAST"
	}
	return pre + d, "ANYCAST"
}

func (stompDriver) newSender(o *opts, id int, dest string, acked func(int)) (sender, error) {
	c, err := stompDial(o, "p")
	if err != nil {
		return nil, err
	}
	d, typ := stompDest(o, dest)
	h := "SEND\ndestination:" + d + "\n"
	if !strings.Contains(o.version, "slash") {
		h += "destination-type:" + typ + "\n"
	}
	if o.persistent {
		h += "persistent:true\n"
	}
	h += fmt.Sprintf("content-length:%d\n", o.size)
	c.rcpt = o.window > 0
	c.head = []byte(h)
	go func() {
		n := 0
		for {
			cmd, _, body, err := c.read()
			if err != nil {
				return
			}
			switch cmd {
			case "RECEIPT":
				n++
			case "ERROR":
				warn("stomp ERROR %s", body)
				return
			}
			if c.r.Buffered() == 0 {
				acked(n)
				n = 0
			}
		}
	}()
	return c, nil
}

func (c *stompConn) send(p []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.w.Write(c.head)
	if c.rcpt {
		c.seq++
		var b [32]byte
		x := append(b[:0], "receipt:"...)
		x = strconv.AppendUint(x, c.seq, 10)
		x = append(x, '\n')
		c.w.Write(x)
	}
	c.w.WriteByte('\n')
	c.w.Write(p)
	return c.w.WriteByte(0)
}

func (c *stompConn) close() { c.flush(); c.c.Close() }

func (stompDriver) newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (closer, error) {
	c, err := stompDial(o, "c")
	if err != nil {
		return nil, err
	}
	d, typ := stompDest(o, dest)
	mode := "client-individual"
	if !o.persistent {
		mode = "auto"
	}
	sub := "SUBSCRIBE\nid:0\ndestination:" + d + "\nack:" + mode + "\nreceipt:sub\n"
	if strings.Contains(o.version, "slash") {
		sub += "prefetch-count:1000\nactivemq.prefetchSize:1000\n"
	} else {
		sub += "subscription-type:" + typ + "\n"
		if mode != "auto" { // with ack:auto Artemis 2.44 never returns these credits, so leave its default there
			sub += "consumer-window-size:1048576\n"
		}
	}
	fmt.Fprintf(c.w, "%s\n\x00", sub)
	c.flush()
	ready := make(chan error, 1)
	go func() {
		var out []byte
		for {
			cmd, h, body, err := c.read()
			if err != nil {
				select {
				case ready <- err:
				default:
				}
				return
			}
			switch cmd {
			case "MESSAGE":
				if mode != "auto" {
					out = append(out[:0], "ACK\nid:"...)
					a := hdrVal(h, "ack")
					if a == nil {
						a = hdrVal(h, "message-id")
					}
					out = append(out, a...)
					out = append(out, "\n\n\x00"...)
					c.mu.Lock()
					c.w.Write(out)
					if c.r.Buffered() == 0 {
						c.w.Flush()
					}
					c.mu.Unlock()
				}
				onMsg(body)
			case "RECEIPT":
				ready <- nil
			case "ERROR":
				select {
				case ready <- errors.New("stomp ERROR " + string(h) + string(body)):
				default:
				}
				warn("stomp ERROR %s", body)
				return
			}
		}
	}()
	return c, <-ready
}
