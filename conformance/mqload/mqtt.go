// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
)

// Minimal MQTT 3.1.1 / 5 client: QoS 0 and 1.
type mqttDriver struct{}

type mqttConn struct {
	*wire
	v5    bool
	topic string
	qos   int
	pktID uint16
	buf   []byte
}

func varint(b []byte, n int) []byte {
	for {
		d := byte(n & 127)
		n >>= 7
		if n > 0 {
			b = append(b, d|128)
		} else {
			return append(b, d)
		}
	}
}
func mstr(b []byte, s string) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(s))), s...)
}

func mqttDial(o *opts, id string) (*mqttConn, error) {
	w, err := dial(o)
	if err != nil {
		return nil, err
	}
	return mqttConnect(w, o, id, o.durSub && id[0] == 'c')
}

// mqttConnect opens a session, which is kept after the connection if it is durable.
func mqttConnect(w *wire, o *opts, id string, durable bool) (*mqttConn, error) {
	c := &mqttConn{wire: w, v5: o.version == "5"}
	var v []byte
	v = mstr(v, "MQTT")
	lvl := byte(4)
	if c.v5 {
		lvl = 5
	}
	flags := byte(2)
	if durable {
		flags = 0
	}
	if o.user != "" {
		flags |= 0xC0
	}
	v = append(v, lvl, flags, 0x02, 0x58) // keep-alive 600 s: some brokers refuse 0, and no run is that long
	if c.v5 {
		if durable { // session expiry one hour, receive maximum 65535
			v = append(v, 8, 0x11, 0, 0, 0x0e, 0x10, 0x21, 0xff, 0xff)
		} else {
			v = append(v, 3, 0x21, 0xff, 0xff)
		}
	}
	v = mstr(v, id)
	if o.user != "" {
		v = mstr(v, o.user)
		v = mstr(v, o.pass)
	}
	w.w.Write(append(varint([]byte{0x10}, len(v)), v...))
	if err := w.flush(); err != nil {
		return nil, err
	}
	t, b, err := c.read()
	if err != nil {
		return nil, err
	}
	if t>>4 != 2 || b[1] != 0 {
		return nil, fmt.Errorf("connack %x %x", t, b)
	}
	return c, nil
}

func (c *mqttConn) read() (byte, []byte, error) {
	t, err := c.r.ReadByte()
	if err != nil {
		return 0, nil, err
	}
	n, sh := 0, 0
	for {
		d, err := c.r.ReadByte()
		if err != nil {
			return 0, nil, err
		}
		n |= int(d&127) << sh
		sh += 7
		if d < 128 {
			break
		}
	}
	if cap(c.buf) < n {
		c.buf = make([]byte, n*2)
	}
	b := c.buf[:n]
	_, err = io.ReadFull(c.r, b)
	return t, b, err
}

func (mqttDriver) newSender(o *opts, id int, dest string, acked func(int)) (sender, error) {
	c, err := mqttDial(o, fmt.Sprintf("p%d-%d", os.Getpid(), id))
	if err != nil {
		return nil, err
	}
	c.topic, c.qos = dest, o.qos
	go func() {
		n := 0
		for {
			t, _, err := c.read()
			if err != nil {
				return
			}
			if t>>4 == 4 {
				n++
			}
			if c.r.Buffered() == 0 {
				acked(n)
				n = 0
			}
		}
	}()
	if o.qos == 0 { // nothing acknowledges QoS 0: the window does not apply
		acked(1 << 30)
	}
	return c, nil
}

func (c *mqttConn) send(p []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 2 + len(c.topic) + len(p)
	h := byte(0x30)
	if c.qos > 0 {
		n += 2
		h = 0x32
	}
	if c.v5 {
		n++
	}
	var s [256]byte
	b := mstr(varint(append(s[:0], h), n), c.topic)
	if c.qos > 0 {
		c.pktID++
		if c.pktID == 0 {
			c.pktID = 1
		}
		b = binary.BigEndian.AppendUint16(b, c.pktID)
	}
	if c.v5 {
		b = append(b, 0)
	}
	c.w.Write(b)
	_, err := c.w.Write(p)
	return err
}

func (c *mqttConn) close() { c.flush(); c.c.Close() }

func (c *mqttConn) subscribe(filter string, qos int) error {
	v := []byte{0, 1}
	if c.v5 {
		v = append(v, 0)
	}
	v = append(mstr(v, filter), byte(qos))
	c.w.Write(append(varint([]byte{0x82}, len(v)), v...))
	c.flush()
	t, b, err := c.read()
	if err != nil {
		return err
	}
	if t>>4 != 9 || b[len(b)-1] > 2 {
		return fmt.Errorf("suback %x %x (%s)", t, b, strings.TrimSpace(filter))
	}
	return nil
}

func (mqttDriver) newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (closer, error) {
	c, err := mqttDial(o, fmt.Sprintf("c%d-%d", os.Getpid(), id))
	if err != nil {
		return nil, err
	}
	f := dest
	if o.shared {
		f = "$share/g/" + dest
	}
	if err := c.subscribe(f, o.qos); err != nil {
		return nil, err
	}
	go func() {
		for {
			t, b, err := c.read()
			if err != nil {
				return
			}
			if t>>4 != 3 {
				continue
			}
			i := 2 + int(binary.BigEndian.Uint16(b))
			if t&6 != 0 {
				c.mu.Lock()
				c.w.Write([]byte{0x40, 2, b[i], b[i+1]})
				if c.r.Buffered() == 0 {
					c.w.Flush()
				}
				c.mu.Unlock()
				i += 2
			}
			if c.v5 {
				i += 1 + int(b[i]) // property lengths here are < 128
			}
			onMsg(b[i:])
		}
	}()
	return c, nil
}
