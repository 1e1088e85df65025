// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// Minimal AMQP 1.0 client: one connection, one session, one link.
type amqpDriver struct{}

type amqpConn struct {
	*wire
	nextOut   uint32
	nextIn    uint32 // the id of the broker's next transfer frame
	settled   bool
	unsettled int
	durable   bool
	tag       uint64
	buf       []byte
	frameMax  uint32
	winOut    int
	credit    *gate
}

// Encoding.
func aSym(b []byte, s string) []byte { return append(append(b, 0xa3, byte(len(s))), s...) }
func aStr(b []byte, s string) []byte { return append(append(b, 0xa1, byte(len(s))), s...) }
func aUint(b []byte, v uint32) []byte {
	if v == 0 {
		return append(b, 0x43)
	}
	if v < 256 {
		return append(b, 0x52, byte(v))
	}
	return binary.BigEndian.AppendUint32(append(b, 0x70), v)
}
func aBool(b []byte, v bool) []byte {
	if v {
		return append(b, 0x41)
	}
	return append(b, 0x42)
}
func aList(code byte, n int, fields []byte) []byte { // described list32
	out := []byte{0, 0x53, code, 0xd0}
	out = binary.BigEndian.AppendUint32(out, uint32(len(fields)+4))
	out = binary.BigEndian.AppendUint32(out, uint32(n))
	return append(out, fields...)
}
func frame(typ byte, body []byte) []byte {
	h := make([]byte, 8, 8+len(body))
	binary.BigEndian.PutUint32(h, uint32(8+len(body)))
	h[4], h[5] = 2, typ
	return append(h, body...)
}

// Decoding. A value is uint64, bool, string, []byte, []any (list/array), described or nil.
type described struct {
	code uint64
	val  any
}

func aDec(b []byte) (any, []byte, error) {
	if len(b) == 0 {
		return nil, nil, io.ErrUnexpectedEOF
	}
	t := b[0]
	b = b[1:]
	if t == 0 {
		d, r, err := aDec(b)
		if err != nil {
			return nil, nil, err
		}
		v, r, err := aDec(r)
		c, _ := d.(uint64)
		return described{c, v}, r, err
	}
	need := func(n int) error {
		if len(b) < n {
			return io.ErrUnexpectedEOF
		}
		return nil
	}
	switch t >> 4 {
	case 4:
		switch t {
		case 0x41:
			return true, b, nil
		case 0x42:
			return false, b, nil
		case 0x43, 0x44:
			return uint64(0), b, nil
		case 0x45:
			return []any{}, b, nil
		}
		return nil, b, nil
	case 5, 6, 7, 8, 9:
		n := 1 << (t>>4 - 5)
		if e := need(n); e != nil {
			return nil, nil, e
		}
		var v uint64
		for _, x := range b[:n] {
			v = v<<8 | uint64(x)
		}
		if t == 0x56 {
			return v == 1, b[n:], nil
		}
		return v, b[n:], nil
	case 0xa, 0xb:
		var n int
		if t>>4 == 0xa {
			if e := need(1); e != nil {
				return nil, nil, e
			}
			n = int(b[0])
			b = b[1:]
		} else {
			if e := need(4); e != nil {
				return nil, nil, e
			}
			n = int(binary.BigEndian.Uint32(b))
			b = b[4:]
		}
		if e := need(n); e != nil {
			return nil, nil, e
		}
		if t&15 == 0 {
			return b[:n], b[n:], nil
		}
		return string(b[:n]), b[n:], nil
	case 0xc, 0xd, 0xe, 0xf:
		var n int
		w := 1
		if t>>4 == 0xd || t>>4 == 0xf {
			w = 4
		}
		if e := need(2 * w); e != nil {
			return nil, nil, e
		}
		var cnt int
		if w == 1 {
			n, cnt = int(b[0]), int(b[1])
		} else {
			n, cnt = int(binary.BigEndian.Uint32(b)), int(binary.BigEndian.Uint32(b[4:]))
		}
		if e := need(w + n); e != nil {
			return nil, nil, e
		}
		rest := b[w+n:]
		if t>>4 >= 0xe { // arrays are not needed
			return nil, rest, nil
		}
		in := b[2*w : w+n]
		l := make([]any, 0, cnt)
		for i := 0; i < cnt; i++ {
			v, r, err := aDec(in)
			if err != nil {
				return nil, nil, err
			}
			in = r
			l = append(l, v)
		}
		return l, rest, nil
	}
	return nil, nil, fmt.Errorf("amqp type %x", t)
}

func (c *amqpConn) read() ([]byte, error) { // frame body
	for {
		h, err := c.r.Peek(8)
		if err != nil {
			return nil, err
		}
		n := int(binary.BigEndian.Uint32(h))
		doff := int(h[4]) * 4
		if cap(c.buf) < n {
			c.buf = make([]byte, n*2)
		}
		if _, err = io.ReadFull(c.r, c.buf[:n]); err != nil {
			return nil, err
		}
		if n > doff {
			return c.buf[doff:n], nil
		}
	}
}

func (c *amqpConn) perf() (described, []byte, error) {
	b, err := c.read()
	if err != nil {
		return described{}, nil, err
	}
	v, r, err := aDec(b)
	if err != nil {
		return described{}, nil, err
	}
	return v.(described), r, nil
}

func fld(d described, i int) any {
	l, _ := d.val.([]any)
	if i < len(l) {
		return l[i]
	}
	return nil
}

func amqpDial(o *opts, id string) (*amqpConn, error) {
	w, err := dial(o)
	if err != nil {
		return nil, err
	}
	c := &amqpConn{wire: w}
	hdr := make([]byte, 8)
	c.w.WriteString("AMQP\x03\x01\x00\x00")
	c.flush()
	if _, err = io.ReadFull(c.r, hdr); err != nil {
		return nil, err
	}
	if d, _, err := c.perf(); err != nil || d.code != 0x40 {
		return nil, fmt.Errorf("sasl mechanisms: %v %v", d, err)
	}
	var f []byte
	if o.user != "" {
		f = aSym(f, "PLAIN")
		s := "\x00" + o.user + "\x00" + o.pass
		f = append(append(f, 0xa0, byte(len(s))), s...)
	} else {
		f = aSym(f, "ANONYMOUS")
		f = append(f, 0xa0, 4, 'a', 'n', 'o', 'n')
	}
	c.w.Write(frame(1, aList(0x41, 2, f)))
	c.flush()
	d, _, err := c.perf()
	if err != nil || d.code != 0x44 || fld(d, 0) != uint64(0) {
		return nil, fmt.Errorf("sasl outcome: %v %v", d, err)
	}
	c.w.WriteString("AMQP\x00\x01\x00\x00")
	f = aStr(nil, fmt.Sprintf("mqload-%d-%s", os.Getpid(), id))
	f = aStr(f, "127.0.0.1")
	f = aUint(f, 1<<20)
	f = append(f, 0x60, 0, 10)
	c.w.Write(frame(0, aList(0x10, 4, f)))
	// begin: remote-channel null, next-outgoing-id 0, windows
	f = append([]byte(nil), 0x40)
	f = aUint(f, 0)
	f = aUint(f, 1<<30)
	f = aUint(f, 1<<30)
	c.w.Write(frame(0, aList(0x11, 4, f)))
	c.flush()
	if _, err = io.ReadFull(c.r, hdr); err != nil {
		return nil, err
	}
	for seen := 0; seen != 3; {
		d, _, err := c.perf()
		if err != nil {
			return nil, err
		}
		switch d.code {
		case 0x10:
			seen |= 1
		case 0x11:
			seen |= 2
			first, _ := fld(d, 1).(uint64)
			c.nextIn = uint32(first)
		default:
			return nil, fmt.Errorf("unexpected %x %v", d.code, d.val)
		}
	}
	return c, nil
}

func (c *amqpConn) attach(o *opts, name string, recv bool, dest string) {
	if o.version == "slash" {
		dest = "/queue/" + dest
	}
	f := aStr(nil, name)
	f = aUint(f, 0)
	f = aBool(f, recv)
	snd := byte(0)
	if !o.persistent {
		snd = 1
	}
	f = append(f, 0x50, snd, 0x50, 0)
	cap := "queue"
	if o.topic {
		cap = "topic"
	}
	term := func(code byte) []byte { // source or target with address and capability
		var t []byte
		t = aStr(t, dest)
		n := 1
		nulls := 9 // source: address..outcomes then capabilities at index 10
		if code == 0x29 {
			nulls = 5 // target: capabilities at index 6
		}
		if o.stream {
			return streamTerminus(code, dest)
		}
		if o.version != "slash" {
			for i := 0; i < nulls; i++ {
				t = append(t, 0x40)
			}
			t = aSym(t, cap)
			n = nulls + 2
		} else { // terminus durability "unsettled-state": RabbitMQ then declares a durable queue
			t = aUint(t, 2)
			n = 2
		}
		return aList(code, n, t)
	}
	empty := func(code byte) []byte { return []byte{0, 0x53, code, 0x45} }
	if recv {
		f = append(f, term(0x28)...)
		f = append(f, empty(0x29)...)
		c.w.Write(frame(0, aList(0x12, 7, f)))
	} else {
		f = append(f, empty(0x28)...)
		f = append(f, term(0x29)...)
		f = append(f, 0x40, 0x40)
		f = aUint(f, 0)
		c.w.Write(frame(0, aList(0x12, 10, f)))
	}
}

// streamTerminus is the target of a stream, or its source from the first offset.
func streamTerminus(code byte, name string) []byte {
	fields := aStr(nil, "/queues/"+name)
	if code == 0x29 {
		return aList(code, 1, fields)
	}
	const key = "rabbitmq:stream-offset-spec"
	filter := aStr(aSym(append(aSym(nil, key), 0), key), "first")
	fields = append(fields, 0x40, 0x40, 0x40, 0x40, 0x40, 0x40, 0xc1, byte(1+len(filter)), 2)
	return aList(code, 8, append(fields, filter...))
}

func (amqpDriver) newSender(o *opts, id int, dest string, acked func(int)) (sender, error) {
	c, err := amqpDial(o, fmt.Sprintf("p%d", id))
	if err != nil {
		return nil, err
	}
	c.settled, c.durable = !o.persistent, o.persistent
	c.attach(o, fmt.Sprintf("snd%d", id), false, dest)
	c.flush()
	c.credit = newGate(0)
	sent := uint32(0) // link-credit arithmetic: credit = delivery-count + link-credit - our count
	granted := uint32(0)
	ready := make(chan error, 1)
	go func() {
		n, first := 0, true
		for {
			d, _, err := c.perf()
			if err != nil {
				c.credit.kill()
				select {
				case ready <- err:
				default:
				}
				return
			}
			switch d.code {
			case 0x13: // flow
				if fld(d, 4) == nil {
					break
				}
				dc, _ := fld(d, 5).(uint64)
				lc, _ := fld(d, 6).(uint64)
				lim := uint32(dc) + uint32(lc)
				if int32(lim-granted) > 0 {
					c.credit.give(int(lim - granted))
					granted = lim
				}
				if first {
					first = false
					ready <- nil
				}
			case 0x15: // disposition
				a, _ := fld(d, 1).(uint64)
				z, ok := fld(d, 2).(uint64)
				if !ok {
					z = a
				}
				n += int(z-a) + 1
			case 0x12:
			case 0x16, 0x17, 0x18:
				warn("amqp %x %v", d.code, d.val)
				select {
				case ready <- fmt.Errorf("link closed: %v", d.val):
				default:
				}
				c.credit.kill()
				return
			}
			if c.r.Buffered() < 8 {
				acked(n)
				n = 0
			}
		}
	}()
	_ = sent
	if c.settled {
		acked(1 << 30)
	}
	return c, <-ready
}

func (c *amqpConn) send(p []byte) error {
	if !c.credit.tryTake() {
		c.flush()
		if !c.credit.take() {
			return errors.New("amqp link closed")
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var s [96]byte
	// transfer list8: handle, delivery-id, delivery-tag, message-format, settled
	b := append(s[:0], 0, 0, 0, 0, 2, 0, 0, 0, 0, 0x53, 0x14, 0xc0, 0, 5, 0x43)
	b = aUint(b, c.nextOut)
	b = append(b, 0xa0, 4)
	b = binary.BigEndian.AppendUint32(b, c.nextOut)
	b = append(b, 0x43)
	b = aBool(b, c.settled)
	b[12] = byte(len(b) - 13)
	c.nextOut++
	if c.durable { // header section: durable=true
		b = append(b, 0, 0x53, 0x70, 0xc0, 2, 1, 0x41)
	}
	b = append(b, 0, 0x53, 0x75)
	if len(p) < 256 {
		b = append(b, 0xa0, byte(len(p)))
	} else {
		b = binary.BigEndian.AppendUint32(append(b, 0xb0), uint32(len(p)))
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)+len(p)))
	c.w.Write(b)
	_, err := c.w.Write(p)
	return err
}

func (c *amqpConn) close() { c.flush(); c.c.Close() }

func (amqpDriver) newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (closer, error) {
	c, err := amqpDial(o, fmt.Sprintf("c%d", id))
	if err != nil {
		return nil, err
	}
	const credit = 1000
	count := uint32(0)
	c.attach(o, fmt.Sprintf("rcv%d", id), true, dest)
	flow := func() {
		f := aUint(nil, c.nextIn)
		f = aUint(f, 1<<30)
		f = aUint(f, 0)
		f = aUint(f, 1<<30)
		f = aUint(f, 0)
		f = aUint(f, count)
		f = aUint(f, credit)
		c.w.Write(frame(0, aList(0x13, 7, f)))
	}
	c.flush()
	ready := make(chan error, 1)
	go func() {
		var pend []byte
		since := 0
		first, run := uint32(0), 0
		for {
			b, err := c.read()
			if err != nil {
				select {
				case ready <- err:
				default:
				}
				return
			}
			if len(b) < 3 {
				continue
			}
			if b[2] != 0x14 {
				v, _, err := aDec(b)
				if err == nil {
					d := v.(described)
					switch d.code {
					case 0x12: // credit counts from initial-delivery-count, which RabbitMQ does not start at 0
						initial, _ := fld(d, 9).(uint64)
						count = uint32(initial)
						c.mu.Lock()
						flow()
						c.w.Flush()
						c.mu.Unlock()
						ready <- nil
					case 0x16, 0x17, 0x18:
						warn("amqp %x %v", d.code, d.val)
						select {
						case ready <- fmt.Errorf("link closed: %v", d.val):
						default:
						}
						return
					}
				}
				continue
			}
			v, rest, err := aDec(b)
			if err != nil {
				warn("amqp decode: %v", err)
				return
			}
			d := v.(described)
			c.nextIn++
			if m, _ := fld(d, 5).(bool); m {
				pend = append(pend, rest...)
				continue
			}
			if len(pend) > 0 {
				pend = append(pend, rest...)
				rest = pend
			}
			did, _ := fld(d, 1).(uint64)
			st, _ := fld(d, 4).(bool)
			count++
			since++
			if !st {
				if run == 0 {
					first = uint32(did)
				}
				run++
			}
			c.mu.Lock()
			idle := c.r.Buffered() < 8
			// individually settled deliveries, one disposition per message as most clients do
			if !st {
				f := aBool(nil, true)
				f = aUint(f, uint32(did))
				f = append(f, 0x40)
				f = aBool(f, true)
				f = append(f, 0, 0x53, 0x24, 0x45)
				c.w.Write(frame(0, aList(0x15, 5, f)))
			}
			if since >= credit/2 {
				flow()
				since = 0
			}
			if idle {
				c.w.Flush()
			}
			c.mu.Unlock()
			_ = first
			// find the data section
			for len(rest) > 3 && rest[0] == 0 {
				if rest[1] == 0x53 && rest[2] == 0x75 {
					if rest[3] == 0xa0 {
						onMsg(rest[5 : 5+int(rest[4])])
					} else {
						onMsg(rest[8 : 8+int(binary.BigEndian.Uint32(rest[4:]))])
					}
					break
				}
				_, r, err := aDec(rest)
				if err != nil {
					break
				}
				rest = r
			}
			pend = pend[:0]
		}
	}()
	return c, <-ready
}
