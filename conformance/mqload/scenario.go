// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// stallTimeout ends a run as incomplete if no message is sent or delivered for this long.
const stallTimeout = 10 * time.Second

// A payload starts with its send time (8 bytes), its phase and its producer.
const (
	phaseAt, producerAt = 8, 9
	measured, warmUp    = 0, 1
)

// phase counts the messages of the warm-up or of the measured part.
type phase struct {
	sent, delivered atomic.Int64
	lastDeliveryNs  atomic.Int64
	stop            atomic.Bool
	sendSeconds     float64
}

type producer struct {
	sender
	window *gate
}

// scenario is one run of producers and consumers.
type scenario struct {
	*opts
	driver    driver
	fanOut    int64 // deliveries per message
	phases    [2]phase
	producers []producer
	consumers []closer
	latencies []*hist
	inFlight  *gate   // nil without --e2e
	before    procUse // what the broker had used when the measured part began
}

// runPC runs producers and consumers: a warm-up, then the measured part.
func runPC(d driver, o *opts) *result {
	res := &result{Protocol: o.proto, Payload: o.size,
		Producers: o.prod, Consumers: o.cons, Queues: o.queues, Window: o.window, QoS: o.qos, Persistent: o.persistent, Rate: o.rate}
	s := &scenario{opts: o, driver: d, fanOut: 1}
	if o.topic && !o.shared {
		s.fanOut = int64(o.cons / o.queues)
	}
	if o.e2e > 0 {
		s.inFlight = newGate(o.e2e)
	}
	if err := s.run(res); err != nil {
		res.Error = err.Error()
		return res
	}
	for _, p := range s.producers {
		p.close()
	}
	for _, c := range s.consumers {
		c.close()
	}
	return res
}

func (s *scenario) run(res *result) error {
	if !s.backlog {
		if err := s.openConsumers(); err != nil {
			return err
		}
	}
	if err := s.openProducers(); err != nil {
		return err
	}
	if s.warm >= s.prod {
		if err := s.runPhase(warmUp, s.warm/s.prod, 0, s.maxSec/4); err != nil {
			return fmt.Errorf("warm-up: %w", err)
		}
	}
	s.before = use(s.pid)
	clientBefore, startNs := selfCPU(), nowNs()
	err := s.runPhase(measured, s.n/s.prod, float64(s.rate)/float64(s.prod), s.maxSec)
	clientCPU := selfCPU() - clientBefore
	s.report(res, startNs, s.before, use(s.pid), clientCPU)
	res.Capped = err == nil && res.Messages < s.n/s.prod*s.prod
	return err
}

func (s *scenario) destination(client int) string {
	return fmt.Sprintf("%s%d", s.dest, client%s.queues)
}

func (s *scenario) openConsumers() error {
	for i := range s.cons {
		latency := &hist{}
		s.latencies = append(s.latencies, latency)
		c, err := s.driver.newReceiver(s.opts, i, s.destination(i), func(payload []byte) { s.receive(payload, latency) })
		if err != nil {
			return fmt.Errorf("receiver: %w", err)
		}
		s.consumers = append(s.consumers, c)
	}
	return nil
}

func (s *scenario) openProducers() error {
	for i := range s.prod {
		window := newGate(s.window)
		if s.window <= 0 {
			window.give(1 << 30)
		}
		p, err := s.driver.newSender(s.opts, i, s.destination(i), window.give)
		if err != nil {
			return fmt.Errorf("sender: %w", err)
		}
		s.producers = append(s.producers, producer{p, window})
	}
	return nil
}

func (s *scenario) receive(payload []byte, latency *hist) {
	if len(payload) < 16 || payload[phaseAt] > warmUp {
		return
	}
	p := &s.phases[payload[phaseAt]]
	if payload[phaseAt] == measured {
		now := nowNs()
		latency.add(now - int64(binary.LittleEndian.Uint64(payload)))
		p.lastDeliveryNs.Store(now)
	}
	if p.delivered.Add(1)%s.fanOut == 0 && s.inFlight != nil {
		s.inFlight.give(1)
	}
}

// runPhase sends count messages from each producer, or fewer if the time ends first. It returns when all that were sent are
// acknowledged and delivered.
func (s *scenario) runPhase(kind byte, count int, rate, seconds float64) error {
	p := &s.phases[kind]
	start := time.Now()
	timer := time.AfterFunc(time.Duration(seconds*float64(time.Second)), func() { p.stop.Store(true) })
	defer timer.Stop()
	failures := make(chan error, s.prod)
	var sending sync.WaitGroup
	for i := range s.producers {
		sending.Add(1)
		go func() {
			defer sending.Done()
			if err := s.produce(i, kind, count, rate); err != nil {
				failures <- err
			}
		}()
	}
	sent := make(chan struct{})
	go func() { sending.Wait(); close(sent) }()
	if err := s.awaitSignal(p, sent); err != nil {
		return err
	}
	if len(failures) > 0 {
		return <-failures
	}
	if err := s.await(p, s.acknowledged); err != nil {
		return fmt.Errorf("not every send was acknowledged: %w", err)
	}
	p.sendSeconds = time.Since(start).Seconds()
	if s.stream {
		s.before = use(s.pid)
	}
	if s.backlog {
		if err := s.openConsumers(); err != nil {
			return err
		}
	}
	return s.await(p, func() bool { return p.delivered.Load() >= p.sent.Load()*s.fanOut })
}

func (s *scenario) acknowledged() bool {
	for _, p := range s.producers {
		if !p.window.holds(s.window) {
			return false
		}
	}
	return true
}

// awaitSignal waits until done is closed. It fails if the phase stalls.
func (s *scenario) awaitSignal(p *phase, done <-chan struct{}) error {
	for {
		progress := p.sent.Load() + p.delivered.Load()
		select {
		case <-done:
			return nil
		case <-time.After(stallTimeout):
			if p.sent.Load()+p.delivered.Load() == progress {
				return fmt.Errorf("no progress for %v: delivered %d of %d", stallTimeout, p.delivered.Load(), p.sent.Load()*s.fanOut)
			}
		}
	}
}

// await polls until the condition holds. It fails if the phase stalls.
func (s *scenario) await(p *phase, condition func() bool) error {
	var abandoned atomic.Bool
	defer abandoned.Store(true)
	done := make(chan struct{})
	go func() {
		for !condition() && !abandoned.Load() {
			time.Sleep(time.Millisecond)
		}
		close(done)
	}()
	return s.awaitSignal(p, done)
}

func (s *scenario) produce(id int, kind byte, count int, rate float64) error {
	if rate > 0 {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
	}
	payload := make([]byte, s.size)
	for i := range payload {
		payload[i] = byte('a' + i%26)
	}
	payload[phaseAt], payload[producerAt] = kind, byte(id)
	p, to, startNs := &s.phases[kind], s.producers[id], nowNs()
	for k := 0; k < count && !p.stop.Load(); k++ {
		for _, g := range [...]*gate{s.inFlight, to.window} {
			if g != nil && !g.tryTake() {
				to.flush()
				g.take()
			}
		}
		sentNs := nowNs()
		if rate > 0 { // latency counts from when the message was due
			dueNs := startNs + int64(float64(k)*1e9/rate)
			sleepNs(dueNs - sentNs)
			sentNs = dueNs
		}
		binary.LittleEndian.PutUint64(payload, uint64(sentNs))
		if err := to.send(payload); err != nil {
			return err
		}
		p.sent.Add(1)
		if rate > 0 || s.window == 1 {
			if err := to.flush(); err != nil {
				return err
			}
		}
	}
	return to.flush()
}

func (s *scenario) report(res *result, startNs int64, before, after procUse, clientCPU float64) {
	p := &s.phases[measured]
	res.Messages, res.Expected, res.Delivered = int(p.sent.Load()), p.sent.Load()*s.fanOut, p.delivered.Load()
	endNs := p.lastDeliveryNs.Load()
	if endNs < startNs {
		endNs = nowNs()
	}
	res.Wall, res.SendWall = max(float64(endNs-startNs)/1e9, p.sendSeconds), p.sendSeconds
	h := &hist{}
	for _, latency := range s.latencies {
		h.merge(latency)
	}
	messages := float64(res.Delivered) / float64(s.fanOut)
	res.PerSec = messages / res.Wall
	res.DelPerSec = float64(res.Delivered) / res.Wall
	res.P50, res.P99, res.P999, res.Max = h.q(.5), h.q(.99), h.q(.999), float64(h.max)/1e6
	res.CPU, res.CPUUsr, res.CPUSys = after.cpu-before.cpu, after.usr-before.usr, after.sys-before.sys
	if messages > 0 {
		res.CPUPerMsg = res.CPU / messages * 1e6
		res.CPUPerDel = res.CPU / float64(res.Delivered) * 1e6
		res.ClientCPU = clientCPU / messages * 1e6
	}
	res.PeakRSS, res.RSS = float64(after.hwmKB)/1024, float64(after.rssKB)/1024
	res.WriteMB = float64(after.wbytes-before.wbytes) / 1e6
	res.Load1 = load1()
}
