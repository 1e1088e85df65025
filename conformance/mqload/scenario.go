// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// runPC runs producers and consumers: a warm-up, then the measured part.
func runPC(d driver, o *opts) *result {
	res := &result{Label: o.label, Protocol: o.proto, Scenario: o.scenario, Durability: o.durability, Payload: o.size,
		Producers: o.prod, Consumers: o.cons, Queues: o.queues, Window: o.window, QoS: o.qos, Persistent: o.persistent, Rate: o.rate}
	fan := 1
	if o.topic && !o.shared {
		fan = o.cons / o.queues
	}
	perProd := o.n / o.prod
	warmPer := o.warm / o.prod
	total := int64(perProd*o.prod) * int64(fan)
	warmTotal := int64(warmPer*o.prod) * int64(fan)
	res.Messages = perProd * o.prod
	res.Expected = total

	var got, gotWarm atomic.Int64
	var last atomic.Int64
	var e2e *gate
	if o.e2e > 0 {
		e2e = newGate(o.e2e)
	}
	var fanCnt atomic.Int64
	hs := make([]*hist, o.cons)
	var closers []sender
	var cerr atomic.Value
	doneCh, warmCh := make(chan struct{}), make(chan struct{})
	var once, wonce sync.Once
	for i := 0; i < o.cons; i++ {
		h := &hist{}
		hs[i] = h
		r, err := d.newReceiver(o, i, fmt.Sprintf("%s%d", o.dest, i%o.queues), func(p []byte) {
			if len(p) < 16 {
				return
			}
			ts := int64(le64(p))
			t := nowNs()
			if p[8] == 1 { // warm-up message
				if gotWarm.Add(1) >= warmTotal {
					wonce.Do(func() { close(warmCh) })
				}
			} else {
				h.add(t - ts)
				last.Store(t)
				if got.Add(1) >= total {
					once.Do(func() { close(doneCh) })
				}
			}
			if e2e != nil {
				if fan == 1 {
					e2e.give(1)
				} else if fanCnt.Add(1)%int64(fan) == 0 {
					e2e.give(1)
				}
			}
		})
		if err != nil {
			res.Error = "receiver: " + err.Error()
			return res
		}
		closers = append(closers, r)
	}
	gates := make([]*gate, o.prod)
	snd := make([]sender, o.prod)
	for i := range snd {
		w := o.window
		if w <= 0 {
			w = 1 << 30
		}
		g := newGate(w)
		gates[i] = g
		s, err := d.newSender(o, i, fmt.Sprintf("%s%d", o.dest, i%o.queues), g.give)
		if err != nil {
			res.Error = "sender: " + err.Error()
			return res
		}
		snd[i] = s
		closers = append(closers, s)
	}
	stop := atomic.Bool{}
	pump := func(i, cnt int, warm byte, rate float64) {
		if rate > 0 {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
		}
		buf := make([]byte, o.size)
		for j := range buf {
			buf[j] = byte('a' + j%26)
		}
		buf[8] = warm
		buf[9] = byte(i)
		s, g := snd[i], gates[i]
		start := nowNs()
		gap := 0.0
		if rate > 0 {
			gap = 1e9 / rate
		}
		for k := 0; k < cnt && !stop.Load(); k++ {
			if e2e != nil && !e2e.tryTake() {
				s.flush()
				if !e2e.take() {
					return
				}
			}
			if !g.tryTake() {
				s.flush()
				if !g.take() {
					return
				}
			}
			ts := nowNs()
			if rate > 0 {
				due := start + int64(float64(k)*gap)
				if d := due - ts; d > 0 {
					sleepNs(d)
				}
				ts = due // latency counts from when the message was due
			}
			put64(buf, uint64(ts))
			if err := s.send(buf); err != nil {
				cerr.Store(err.Error())
				return
			}
			if rate > 0 || o.window == 1 {
				if err := s.flush(); err != nil {
					cerr.Store(err.Error())
					return
				}
			}
		}
		s.flush()
		if o.window > 0 && !(o.proto == "mqtt" && o.qos == 0) {
			if !g.full(o.window, 20*time.Second) {
				cerr.Store("not every send was acknowledged in 20 s")
			}
		}
	}
	phase := func(cnt int, warm byte, rate float64, done chan struct{}, max time.Duration) (float64, bool) {
		var wg sync.WaitGroup
		t0 := time.Now()
		for i := range snd {
			wg.Add(1)
			go func(i int) { defer wg.Done(); pump(i, cnt, warm, rate) }(i)
		}
		fin := make(chan struct{})
		var sw float64
		go func() { wg.Wait(); sw = time.Since(t0).Seconds(); close(fin) }()
		dl := time.After(max)
		ok := true
		select {
		case <-done:
		case <-dl:
			ok = false
			stop.Store(true)
			for _, g := range gates {
				g.kill()
			}
			if e2e != nil {
				e2e.kill()
			}
		}
		select {
		case <-fin:
		case <-time.After(25 * time.Second):
		}
		return sw, ok
	}
	if warmTotal > 0 {
		phase(warmPer, 1, 0, warmCh, 60*time.Second)
	}
	if stop.Load() {
		res.Error = fmt.Sprintf("warm-up incomplete: %d of %d", gotWarm.Load(), warmTotal)
		return res
	}
	u0, s0, t0 := use(o.pid), selfCPU(), nowNs()
	sw, ok := phase(perProd, 0, float64(o.rate)/float64(o.prod), doneCh, time.Duration(o.maxSec*float64(time.Second)))
	u1, s1 := use(o.pid), selfCPU()
	end := last.Load()
	if end < t0 {
		end = nowNs()
	}
	res.Wall = float64(end-t0) / 1e9
	if sw > res.Wall {
		res.Wall = sw
	}
	res.SendWall = sw
	res.Delivered = got.Load()
	if !ok {
		res.Error = fmt.Sprintf("time cap: delivered %d of %d", res.Delivered, total)
	}
	if e := cerr.Load(); e != nil {
		res.Error += " " + e.(string)
	}
	h := &hist{}
	for _, x := range hs {
		h.merge(x)
	}
	sent := float64(res.Delivered) / float64(fan)
	res.PerSec = sent / res.Wall
	res.DelPerSec = float64(res.Delivered) / res.Wall
	res.P50, res.P99, res.P999, res.Max = h.q(.5), h.q(.99), h.q(.999), float64(h.max)/1e6
	res.CPU, res.CPUUsr, res.CPUSys = u1.cpu-u0.cpu, u1.usr-u0.usr, u1.sys-u0.sys
	if sent > 0 {
		res.CPUPerMsg = res.CPU / sent * 1e6
		res.CPUPerDel = res.CPU / float64(res.Delivered) * 1e6
		res.ClientCPU = (s1 - s0) / sent * 1e6
	}
	res.PeakRSS, res.RSS = float64(u1.hwmKB)/1024, float64(u1.rssKB)/1024
	res.WriteMB = float64(u1.wbytes-u0.wbytes) / 1e6
	res.Load1 = load1()
	for _, c := range closers {
		c.close()
	}
	return res
}

func le64(b []byte) uint64 {
	return uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 | uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
}
func put64(b []byte, v uint64) {
	for i := 0; i < 8; i++ {
		b[i] = byte(v >> (8 * i))
	}
}
