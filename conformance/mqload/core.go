// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Minimal Artemis Core client: one connection, one session, and one producer or consumer. It sends the packets of Artemis's JMS
// client for a BytesMessage and AUTO_ACKNOWLEDGE. It has no large messages.
type coreDriver struct{}

const (
	coreVersion                        = 136 // Artemis 2.37 and later
	corePingChannel, coreServerChannel = 0, 1
	coreSessionChannel                 = 10
	coreMulticast, coreAnycast         = 0, 1
	coreProducerID, coreConsumerID     = 1, 0
	coreConfirmationWindow             = 1 << 20 // bytes; the Java client needs one for asynchronous send acknowledgements

	// The Java client's defaults.
	coreConnectionTTLMs  = 60_000
	coreLargeMessageSize = 100 << 10
	coreConsumerWindow   = 1 << 20
	coreProducerWindow   = 64 << 10
)

type coreConn struct {
	*wire
	out         corePacket // guarded by mu
	routingType byte
	closing     atomic.Bool
	ended       chan struct{} // closed when the reader ends

	// With a confirmation window, the broker keeps its packets until the client confirms them.
	confirms                   bool
	received, unconfirmedBytes int
}

func coreDial(o *opts, confirms bool) (*coreConn, error) {
	w, err := dial(o)
	if err != nil {
		return nil, err
	}
	c := &coreConn{wire: w, confirms: confirms, routingType: coreAnycast, ended: make(chan struct{})}
	if o.topic {
		c.routingType = coreMulticast
	}
	c.w.WriteString("ARTEMIS")
	c.write(c.out.begin(corePing, corePingChannel).int64(coreConnectionTTLMs))
	subscribe := c.out.begin(coreSubscribeTopologyV2, corePingChannel).bool(false).int32(coreVersion)
	if err := c.call(subscribe, coreClusterTopologyV4); err != nil {
		return nil, err
	}
	window := -1
	if confirms {
		window = coreConfirmationWindow
	}
	p := c.out.begin(coreCreateSessionV2, coreServerChannel).string(randomUUID()).int64(coreSessionChannel).int32(coreVersion)
	p = p.optionalString(o.user).optionalString(o.pass).int32(coreLargeMessageSize)
	p = p.bool(false).bool(true).bool(true)       // no XA; sends and acknowledgements commit automatically
	p = p.int32(window).bool(false).null().null() // no pre-acknowledgement, default address or client id
	return c, c.call(p, coreCreateSessionResponse)
}

func randomUUID() string {
	var b [16]byte
	rand.Read(b[:])
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// packet starts a packet of the session. Once the reader runs, the caller holds mu until it has written the packet.
func (c *coreConn) packet(kind byte) corePacket { return c.out.begin(kind, coreSessionChannel) }

func (c *coreConn) write(p corePacket) error {
	c.out = p
	_, err := c.w.Write(p.sized())
	return err
}

// read returns the type and the body of the next packet. A packet that reports a failure becomes an error.
func (c *coreConn) read() (byte, []byte, error) {
	frame, err := c.readSized()
	if err != nil {
		return 0, nil, err
	}
	if len(frame) < coreFrameHead-4 {
		return 0, nil, errors.New("truncated packet")
	}
	kind, channel, body := frame[0], binary.BigEndian.Uint64(frame[1:]), frame[coreFrameHead-4:]
	if c.confirms && channel == coreSessionChannel && kind != corePacketsConfirmed {
		c.confirm(4 + len(frame))
	}
	switch kind {
	case coreException:
		err = decodeCoreError(body)
	case coreProducerFailCredits:
		err = errors.New("the address is full")
	case coreReceiveLarge:
		err = errors.New("large messages are not supported")
	case coreDisconnect, coreDisconnectConsumer:
		err = errors.New("disconnected by the broker")
	}
	return kind, body, err
}

func (c *coreConn) confirm(size int) {
	c.received++
	if c.unconfirmedBytes += size; c.unconfirmedBytes >= coreConfirmationWindow {
		c.unconfirmedBytes = 0
		c.mu.Lock()
		c.write(c.packet(corePacketsConfirmed).int32(c.received - 1))
		c.mu.Unlock()
	}
}

// call sends a request and waits for a packet of the given type. It is for use before the reader starts.
func (c *coreConn) call(request corePacket, response byte) error {
	c.write(request)
	if err := c.flush(); err != nil {
		return err
	}
	c.c.SetReadDeadline(time.Now().Add(stallTimeout))
	defer c.c.SetReadDeadline(time.Time{})
	for {
		if kind, _, err := c.read(); err != nil || kind == response {
			return err
		}
	}
}

// create sends a request that creates an address or a queue, which may exist already.
func (c *coreConn) create(request corePacket) error {
	err := c.call(request, coreNullResponse)
	if e := (coreError{}); errors.As(err, &e) && (e.code == coreQueueExists || e.code == coreAddressExists) {
		return nil
	}
	return err
}

// createDestination auto-creates the address of a JMS destination and, unless it is a topic, its queue.
func (c *coreConn) createDestination(name string) error {
	if err := c.call(c.packet(coreBindingQuery).simpleString(name), coreBindingQueryResponseV5); err != nil {
		return err
	}
	err := c.create(c.packet(coreCreateAddress).simpleString(name).int32(1).byte(c.routingType).bool(true).bool(true))
	if err != nil || c.routingType == coreMulticast {
		return err
	}
	return c.createQueue(name, name, false)
}

func (c *coreConn) createQueue(address, name string, temporary bool) error {
	const options = 15 // all null, so the address settings apply
	p := c.packet(coreCreateQueueV2).simpleString(address).simpleString(name).null()
	p = p.bool(!temporary).bool(temporary).bool(true)                // durable, temporary, requires a response
	p = p.bool(!temporary).byte(c.routingType).int32(-1).bool(false) // auto-created; no consumer limit, no purge
	return c.create(p.raw(make([]byte, options)))
}

// readAll passes each packet to handle, until the connection fails or the broker has closed the session.
func (c *coreConn) readAll(handle func(kind byte, body []byte) error) {
	defer close(c.ended)
	for {
		kind, body, err := c.read()
		if c.closing.Load() && (err != nil || kind == coreNullResponse) {
			return
		}
		if err == nil {
			err = handle(kind, body)
		}
		if err != nil {
			warn("core: %v", err)
			return
		}
	}
}

func (c *coreConn) close() {
	c.closing.Store(true)
	c.c.SetDeadline(time.Now().Add(closeTimeout))
	c.mu.Lock()
	c.write(c.packet(coreCloseSession))
	c.w.Flush()
	c.mu.Unlock()
	<-c.ended
	c.c.Close()
}

type coreProducer struct {
	*coreConn
	address    string
	window     int
	durable    bool
	userID     [16]byte
	properties corePacket
	sent       int64

	// Producer credit in bytes: granted and unused, and requested but not yet granted.
	creditMu          sync.Mutex
	balance, arriving int
	granted           chan struct{}
}

func (coreDriver) newSender(o *opts, _ int, dest string, acked func(int)) (sender, error) {
	c, err := coreDial(o, o.window > 1)
	if err == nil {
		err = c.createDestination(dest)
	}
	if err != nil {
		return nil, err
	}
	c.write(c.packet(coreCreateProducer).int32(coreProducerID).notNull().simpleString(dest))
	p := &coreProducer{coreConn: c, address: dest, window: o.window, durable: o.persistent, granted: make(chan struct{}, 1)}
	rand.Read(p.userID[:])
	const byteProperty, stringProperty = 3, 10
	p.properties = p.properties.notNull().int32(2).
		simpleString("__AMQ_CID").byte(stringProperty).simpleString(randomUUID()).
		simpleString("_AMQ_ROUTING_TYPE").byte(byteProperty).byte(c.routingType)
	responses := 0
	go c.readAll(func(kind byte, body []byte) error {
		switch {
		case kind == coreNullResponse:
			responses++
		case kind == coreProducerCredits && len(body) >= 4:
			p.grant(int(binary.BigEndian.Uint32(body)))
		}
		if c.r.Buffered() == 0 {
			acked(responses)
			responses = 0
		}
		return nil
	})
	return p, c.flush()
}

func (p *coreProducer) grant(credit int) {
	p.creditMu.Lock()
	p.balance, p.arriving = p.balance+credit, p.arriving-credit
	p.creditMu.Unlock()
	select {
	case p.granted <- struct{}{}:
	default:
	}
}

// acquire takes producer credit. Like the Java client, it requests half a window whenever no more than that is left.
func (p *coreProducer) acquire(size int) error {
	needed := max(size, coreProducerWindow/2)
	for {
		request := 0
		p.creditMu.Lock()
		if p.balance+p.arriving <= needed {
			request = needed - p.arriving
			p.arriving = needed
		}
		enough := p.balance >= size
		if enough {
			p.balance -= size
		}
		p.creditMu.Unlock()
		if request > 0 {
			p.mu.Lock()
			p.write(p.packet(coreRequestProducerCredits).int32(request).simpleString(p.address))
			p.mu.Unlock()
		}
		if enough {
			return nil
		}
		p.flush()
		select {
		case <-p.granted:
		case <-p.ended:
			return errors.New("core connection closed")
		}
	}
}

func (p *coreProducer) send(payload []byte) error {
	const bytesMessage, priority = 4, 4
	const fixedSize = 4 + 8 + 1 + 4 + 1 + 16 + 19 // of a message, without its payload, address and properties
	if err := p.acquire(fixedSize + len(payload) + 2*len(p.address) + len(p.properties)); err != nil {
		return err
	}
	p.sent++
	var correlation int64 // The Java client counts down for blocking sends, and up for asynchronous ones.
	if p.window == 1 {
		correlation = -1 - p.sent
	} else if p.window > 1 {
		correlation = p.sent
	}
	binary.BigEndian.PutUint32(p.userID[:], uint32(p.sent))
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.packet(coreSend).int32(coreFrameHead + len(payload)).raw(payload)
	m = m.int64(0).notNull().simpleString(p.address).notNull().raw(p.userID[:]) // the broker assigns the id
	m = m.byte(bytesMessage).bool(p.durable).int64(0).int64(time.Now().UnixMilli()).byte(priority).raw(p.properties)
	return p.write(m.bool(p.window > 0).int64(correlation).int32(coreProducerID))
}

type coreConsumer struct {
	*coreConn
	ackBatch, unacknowledged int
	lastID                   int64
	consumedBytes            int // not yet returned as credit
	onMsg                    func([]byte)
}

func (coreDriver) newReceiver(o *opts, _ int, dest string, onMsg func([]byte)) (closer, error) {
	c, err := coreDial(o, false)
	if err == nil {
		err = c.createDestination(dest)
	}
	queue := dest
	if err == nil && o.topic {
		queue = randomUUID()
		err = c.createQueue(dest, queue, true)
	}
	if err == nil { // no filter, no browser, requires a response, default priority
		p := c.packet(coreCreateConsumer).int64(coreConsumerID).simpleString(queue).null().bool(false).bool(true).int32(0)
		err = c.call(p, coreQueueQueryResponseV3)
	}
	if err != nil {
		return nil, err
	}
	c.write(c.packet(coreConsumerCredits).int64(coreConsumerID).int32(coreConsumerWindow))
	c.write(c.packet(coreStartSession))
	consumer := &coreConsumer{coreConn: c, ackBatch: o.ackBatch, onMsg: onMsg}
	go c.readAll(consumer.handle)
	return consumer, c.flush()
}

func (c *coreConsumer) handle(kind byte, body []byte) (err error) {
	var payload []byte
	if kind == coreReceive {
		if payload, c.lastID, err = decodeCoreDelivery(body); err != nil {
			return err
		}
		c.unacknowledged++
		c.consumedBytes += coreFrameHead + len(body)
	}
	idle := c.r.Buffered() == 0
	c.mu.Lock()
	if c.unacknowledged > 0 && (idle || c.unacknowledged >= c.ackBatch) {
		c.write(c.packet(coreAcknowledge).int64(coreConsumerID).int64(c.lastID).bool(false))
		c.unacknowledged = 0
	}
	if c.consumedBytes >= coreConsumerWindow/2 {
		c.write(c.packet(coreConsumerCredits).int64(coreConsumerID).int32(c.consumedBytes))
		c.consumedBytes = 0
	}
	if idle {
		err = c.w.Flush()
	}
	c.mu.Unlock()
	if kind == coreReceive {
		c.onMsg(payload)
	}
	return err
}
