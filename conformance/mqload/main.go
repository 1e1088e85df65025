// SPDX-License-Identifier: Apache-2.0

// mqload drives a message broker over loopback and prints one JSON line per scenario.
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

var drivers = map[string]driver{
	"stomp": stompDriver{}, "mqtt": mqttDriver{}, "amqp": amqpDriver{}, "core": coreDriver{}, "openwire": openwireDriver{},
}

func main() {
	var o opts
	mode := "pc"
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		mode = os.Args[1]
		os.Args = append(os.Args[:1], os.Args[2:]...)
	}
	flag.StringVar(&o.proto, "proto", "stomp", "stomp, mqtt, amqp, core or openwire")
	flag.StringVar(&o.addr, "addr", "127.0.0.1:61616", "host:port")
	flag.StringVar(&o.user, "user", "", "user")
	flag.StringVar(&o.pass, "pass", "", "password")
	flag.StringVar(&o.dest, "dest", "perfq", "destination prefix")
	flag.StringVar(&o.version, "version", "", "mqtt: 5 for MQTT 5; stomp and amqp: slash for /queue/NAME addresses")
	flag.IntVar(&o.pid, "broker-pid", 0, "pid of the broker (children included)")
	flag.IntVar(&o.n, "n", 20000, "messages in all")
	flag.IntVar(&o.warm, "warm", 0, "warm-up messages before the measured part")
	flag.IntVar(&o.size, "size", 1024, "payload bytes (16 or more)")
	flag.IntVar(&o.prod, "producers", 1, "producers")
	flag.IntVar(&o.cons, "consumers", 1, "consumers")
	flag.IntVar(&o.queues, "queues", 1, "destinations")
	flag.IntVar(&o.window, "window", 1, "unacknowledged sends per producer; 1 waits for each; 0 asks for no acknowledgement")
	flag.IntVar(&o.e2e, "e2e", 0, "bound on messages sent and not yet consumed, over all producers (0: none)")
	flag.IntVar(&o.qos, "qos", 1, "mqtt QoS")
	flag.IntVar(&o.rate, "rate", 0, "messages per second over all producers (0: as fast as it goes)")
	flag.IntVar(&o.conns, "conns", 2000, "idle connections, or devices of a fleet")
	flag.BoolVar(&o.persistent, "persistent", true, "persistent messages")
	flag.BoolVar(&o.topic, "topic", false, "publish/subscribe destination (mqtt: implied)")
	flag.BoolVar(&o.durSub, "durable-sub", false, "mqtt: subscriber keeps its session (clean session off)")
	flag.BoolVar(&o.shared, "shared", false, "mqtt: shared subscriptions")
	flag.BoolVar(&o.backlog, "backlog", false, "the consumers connect after the last send")
	flag.BoolVar(&o.stream, "stream", false, "amqp: after the last send, read /queues/NAME from its first offset, and measure only that")
	flag.BoolVar(&o.tls, "tls", false, "connect with TLS, and accept any certificate")
	flag.IntVar(&o.ackBatch, "ack-batch", 1, "core, openwire: the most messages that one acknowledgement covers")
	flag.Float64Var(&o.maxSec, "max-sec", 60, "stop sending or connecting after this time; a warm-up stops after a quarter of it")
	flag.Parse()
	if o.size < 16 {
		o.size = 16
	}
	d := drivers[o.proto]
	if d == nil {
		die("--proto must be stomp, mqtt, amqp, core or openwire, not %q", o.proto)
	}
	if o.prod < 1 || o.cons < 1 || o.queues < 1 {
		die("--producers, --consumers and --queues must be at least 1")
	}
	if o.proto == "mqtt" {
		o.topic = true
	}
	o.backlog = o.backlog || o.stream
	if o.backlog && (o.topic || o.warm > 0 || o.e2e > 0) {
		die("--backlog needs a queue, and excludes --warm and --e2e")
	}
	switch mode {
	case "pc":
		emit(runPC(d, &o))
	case "idle":
		emit(runIdle(&o))
	case "enrol":
		enrol(&o)
	case "bystander":
		emit(runBystander(&o))
	case "fleet":
		runFleet(&o)
	default:
		die("unknown mode %q", mode)
	}
}

// runIdle opens MQTT connections and leaves them idle.
func runIdle(o *opts) *result {
	r := &result{Protocol: o.proto, Conns: o.conns}
	u0 := use(o.pid)
	t0 := time.Now()
	var next, tried, okc atomic.Int64
	var wg sync.WaitGroup
	cs := make([]*mqttConn, o.conns)
	h := make([]*hist, 8)
	for w := 0; w < 8; w++ {
		wg.Add(1)
		h[w] = &hist{}
		go func(w int) {
			defer wg.Done()
			for {
				i := int(next.Add(1)) - 1
				if i >= o.conns || time.Since(t0).Seconds() > o.maxSec {
					return
				}
				tried.Add(1)
				a := nowNs()
				c, err := mqttDial(o, fmt.Sprintf("idle%d-%d", os.Getpid(), i))
				if err != nil {
					continue
				}
				h[w].add(nowNs() - a)
				c.w, c.r = nil, nil
				cs[i] = c
				okc.Add(1)
			}
		}(w)
	}
	wg.Wait()
	r.Wall = time.Since(t0).Seconds()
	all := &hist{}
	for _, x := range h {
		all.merge(x)
	}
	u1 := use(o.pid)
	time.Sleep(2 * time.Second)
	u2 := use(o.pid)
	n := float64(okc.Load())
	r.Delivered, r.Expected = okc.Load(), tried.Load()
	r.Capped = r.Expected < int64(o.conns)
	r.RSSBefore = float64(u0.rssKB) / 1024
	if n == 0 {
		r.Error = "no connection succeeded"
		return r
	}
	r.ConnPerSec = n / r.Wall
	r.P50, r.P99, r.P999, r.Max = all.q(.5), all.q(.99), all.q(.999), float64(all.max)/1e6
	r.RSSPerConnKB = float64(u2.rssKB-u0.rssKB) / n
	r.CPU = u1.cpu - u0.cpu
	r.CPUPerConn = r.CPU / n * 1e6
	r.PeakRSS, r.RSS, r.Threads = float64(u2.hwmKB)/1024, float64(u2.rssKB)/1024, u2.threads
	r.Load1 = load1()
	for _, c := range cs {
		if c != nil {
			c.c.Close()
		}
	}
	return r
}
