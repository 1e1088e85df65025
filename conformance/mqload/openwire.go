// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"
)

// Minimal OpenWire client: one connection, one session, and one producer or consumer. It sends the commands of ActiveMQ Classic's
// JMS client for a BytesMessage and AUTO_ACKNOWLEDGE. It does not subscribe to advisories.
type openwireDriver struct{}

// The Java client's defaults.
const (
	owVersion                        = 12
	owCacheSize                      = 1024
	owQueuePrefetch, owTopicPrefetch = 1000, 32767
)

type owConn struct {
	*wire
	in          owReader
	out         owWriter // guarded by mu
	commandID   int      // guarded by mu
	id          string
	destination owID
	closing     atomic.Bool
	ended       chan struct{} // closed when the reader ends
}

func owDial(o *opts, name, dest string) (*owConn, error) {
	w, err := dial(o)
	if err != nil {
		return nil, err
	}
	c := &owConn{wire: w, destination: owID{kind: owQueue, text: dest}, ended: make(chan struct{})}
	c.id = fmt.Sprintf("ID:mqload-%s-%d-%d-1:1", name, os.Getpid(), time.Now().UnixMilli())
	if o.topic {
		c.destination.kind = owTopic
	}
	if err := c.negotiate(); err != nil {
		return nil, err
	}
	login := c.command(owConnectionInfo, true).cached(owID{kind: owConnectionID, text: c.id}).string(c.id).string(o.pass).string(o.user)
	login.null().bool(false).bool(true).bool(true) // no broker path, no broker; manageable, client master
	login.bool(false).bool(false).null()           // no failover, no reconnection, no address
	if err := c.call(login); err != nil {
		return nil, err
	}
	return c, c.write(c.command(owSessionInfo, false).cached(owID{owSessionID, c.id, [2]int64{1}}))
}

// owOption encodes an entry of the map in a WireFormatInfo.
func owOption(name string, value any) []byte {
	b := append(binary.BigEndian.AppendUint16(nil, uint16(len(name))), name...)
	switch v := value.(type) {
	case int32:
		return binary.BigEndian.AppendUint32(append(b, 5), uint32(v))
	case int64:
		return binary.BigEndian.AppendUint64(append(b, 6), uint64(v))
	}
	if value == true {
		return append(b, 1, 1)
	}
	return append(b, 1, 0)
}

// negotiate exchanges WireFormatInfo, which has the loose encoding. The marshalling cache is used if the broker offers it too:
// Hind does, and Artemis does not.
func (c *owConn) negotiate() error {
	tight, cache := owOption("TightEncodingEnabled", true), owOption("CacheEnabled", true)
	options := [][]byte{tight, cache, owOption("CacheSize", int32(owCacheSize)), owOption("SizePrefixDisabled", false),
		owOption("StackTraceEnabled", true), owOption("TcpNoDelayEnabled", true), owOption("MaxFrameSize", int64(1<<63-1)),
		owOption("MaxInactivityDuration", int64(30_000)), owOption("MaxInactivityDurationInitalDelay", int64(10_000))}
	sized := func(b []byte) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...) }
	properties := append(binary.BigEndian.AppendUint32(nil, uint32(len(options))), bytes.Join(options, nil)...)
	head := binary.BigEndian.AppendUint32(append([]byte{owWireFormatInfo}, "ActiveMQ"...), owVersion)
	c.w.Write(sized(bytes.Join([][]byte{head, {1}, sized(properties)}, nil)))
	if err := c.flush(); err != nil {
		return err
	}
	c.c.SetReadDeadline(time.Now().Add(stallTimeout))
	info, err := c.readSized()
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(info, head) || !bytes.Contains(info, tight) {
		return errors.New("the broker does not offer version 12 with tight encoding")
	}
	c.in.caching = bytes.Contains(info, cache)
	c.out.caching = c.in.caching
	return nil
}

// command starts a command. Once the reader runs, the caller holds mu until it has written the command.
func (c *owConn) command(kind byte, responseRequired bool) *owWriter {
	c.commandID++
	return c.out.begin(kind).int32(c.commandID).bool(responseRequired)
}

func (c *owConn) write(command *owWriter) error {
	_, err := c.w.Write(command.end())
	return err
}

// read returns the type of the next command, and leaves c.in after its header. A command that reports a failure becomes an error.
func (c *owConn) read() (byte, error) {
	frame, err := c.readSized()
	if err != nil {
		return 0, err
	}
	kind := c.in.begin(frame)
	c.in.header()
	switch kind {
	case owExceptionResponse:
		c.in.number(4) // correlation id
		return kind, c.in.exception()
	case owConnectionError:
		return kind, c.in.exception()
	case owKeepAliveInfo:
		c.mu.Lock()
		c.write(c.command(owKeepAliveInfo, false))
		c.w.Flush()
		c.mu.Unlock()
	}
	return kind, c.in.err
}

// call sends a command and waits for its response. It is for use before the reader starts.
func (c *owConn) call(command *owWriter) error {
	c.write(command)
	if err := c.flush(); err != nil {
		return err
	}
	c.c.SetReadDeadline(time.Now().Add(stallTimeout))
	defer c.c.SetReadDeadline(time.Time{})
	for {
		if kind, err := c.read(); err != nil || kind == owResponse {
			return err
		}
	}
}

// readAll passes the type of each command to handle, until the connection ends.
func (c *owConn) readAll(handle func(kind byte) error) {
	defer close(c.ended)
	for {
		kind, err := c.read()
		if c.closing.Load() && (err != nil || kind == owResponse) {
			return
		}
		if err == nil {
			err = handle(kind)
		}
		if err != nil {
			warn("openwire: %v", err)
			return
		}
	}
}

func (c *owConn) close() {
	const lastDeliveredUnknown = -2
	c.closing.Store(true)
	c.c.SetDeadline(time.Now().Add(closeTimeout))
	c.mu.Lock()
	c.write(c.command(owRemoveInfo, true).cached(owID{kind: owConnectionID, text: c.id}).long(lastDeliveredUnknown))
	c.w.Flush()
	c.mu.Unlock()
	<-c.ended
	c.write(c.command(owShutdownInfo, false))
	c.flush()
	c.c.Close()
}

type owProducer struct {
	*owConn
	last                         owMessageKey
	persistent, responseRequired bool
}

func (openwireDriver) newSender(o *opts, id int, dest string, acked func(int)) (sender, error) {
	c, err := owDial(o, fmt.Sprintf("p%d", id), dest)
	if err != nil {
		return nil, err
	}
	producer := owID{owProducerID, c.id, [2]int64{1, 1}}
	// No broker path, no asynchronous dispatch, no producer window.
	if err := c.call(c.command(owProducerInfo, true).cached(producer).cached(c.destination).null().bool(false).int32(0)); err != nil {
		return nil, err
	}
	responses := 0
	go c.readAll(func(kind byte) error {
		if kind == owResponse {
			responses++
		}
		if c.r.Buffered() == 0 {
			acked(responses)
			responses = 0
		}
		return nil
	})
	return &owProducer{c, owMessageKey{producer: producer}, o.persistent, o.window > 0}, nil
}

func (p *owProducer) send(payload []byte) error {
	const priority = 4
	var null owID
	p.last.producerSequence++
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.command(owBytesMessage, p.responseRequired).cached(p.last.producer).cached(p.destination)
	m.cached(null).cached(null).messageID(p.last).cached(null) // no transaction, original destination or original transaction
	m.null().int32(0).null()                                   // no group or correlation id
	m.bool(p.persistent).long(0).byte(priority).null()         // no expiration or reply-to
	m.long(time.Now().UnixMilli()).null().bytes(payload)       // no type
	m.null().null().cached(null).bool(false).int32(0)          // no properties, subject, target consumer, compression or redelivery
	m.null().long(0).null().bool(false).bool(false)            // the rest is for brokers
	m.null().long(0).long(0).bool(false)
	return p.write(m)
}

type owConsumer struct {
	*owConn
	consumer                 owID
	ackBatch, unacknowledged int
	first, last              owMessageKey // of the unacknowledged messages
	onMsg                    func([]byte)
}

func (openwireDriver) newReceiver(o *opts, id int, dest string, onMsg func([]byte)) (closer, error) {
	conn, err := owDial(o, fmt.Sprintf("c%d", id), dest)
	if err != nil {
		return nil, err
	}
	c := &owConsumer{owConn: conn, consumer: owID{owConsumerID, conn.id, [2]int64{1, 1}}, ackBatch: o.ackBatch, onMsg: onMsg}
	prefetch := owQueuePrefetch
	if o.topic {
		prefetch = owTopicPrefetch
	}
	info := c.command(owConsumerInfo, true).cached(c.consumer).bool(false).cached(c.destination).int32(prefetch)
	info.int32(0).bool(true).null().string(c.id).null()           // no pending limit, asynchronous dispatch, no selector or subscription
	info.bool(false).bool(false).bool(false).byte(0)              // no-local, exclusive, retroactive, priority
	info.null().null().bool(false).bool(false).bool(false).null() // network bridges and optimised acknowledgement
	c.write(info)
	// Dispatches may precede the response, so the reader waits for it.
	subscribed := make(chan struct{}, 1)
	go c.readAll(func(kind byte) error {
		if kind == owResponse {
			subscribed <- struct{}{}
		}
		return c.handle(kind)
	})
	c.flush()
	select {
	case <-subscribed:
		return c, nil
	case <-c.ended:
		return nil, errors.New("openwire connection closed")
	case <-time.After(stallTimeout):
		return nil, errors.New("no response to ConsumerInfo")
	}
}

func (c *owConsumer) handle(kind byte) (err error) {
	const standardAck = 2
	var payload []byte
	if kind == owMessageDispatch {
		if c.last, payload = c.in.dispatch(); c.in.err != nil {
			return c.in.err
		}
		if c.unacknowledged++; c.unacknowledged == 1 {
			c.first = c.last
		}
	}
	idle := c.r.Buffered() == 0
	c.mu.Lock()
	if c.unacknowledged > 0 && (idle || c.unacknowledged >= c.ackBatch) {
		ack := c.command(owMessageAck, false).cached(c.destination).cached(owID{}).cached(c.consumer).byte(standardAck)
		c.write(ack.messageID(c.first).messageID(c.last).int32(c.unacknowledged).null())
		c.unacknowledged = 0
	}
	if idle {
		err = c.w.Flush()
	}
	c.mu.Unlock()
	if kind == owMessageDispatch {
		c.onMsg(payload)
	}
	return err
}
