// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A device gives up an attempt after deviceTimeout, and tries again after devicePause.
	deviceTimeout = 30 * time.Second
	devicePause   = time.Second
	// enrolling is how many devices create their sessions at a time.
	enrolling  = 32
	echoPause  = 5 * time.Millisecond
	deviceRoom = 512
)

func deviceTopic(device int) string { return fmt.Sprintf("fleet/%d/commands", device) }

// connectDevice resumes or creates a device's session. Each device has a loopback address of its own, so the ports do not run out.
func connectDevice(o *opts, device int) (*mqttConn, error) {
	local := &net.TCPAddr{IP: net.IPv4(127, 1+byte(device/62500), byte(device/250%250), 1+byte(device%250))}
	w, err := dialFrom(o, local, deviceRoom)
	if err != nil {
		return nil, err
	}
	w.c.SetDeadline(time.Now().Add(deviceTimeout))
	c, err := mqttConnect(w, o, fmt.Sprintf("device-%d", device), true)
	if err != nil {
		w.c.Close()
	}
	return c, err
}

// enrol gives each device a session with one subscription, and leaves it offline with one message waiting.
func enrol(o *opts) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for w := 0; w < enrolling; w++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for device := int(next.Add(1)) - 1; device < o.conns; device = int(next.Add(1)) - 1 {
				c, err := connectDevice(o, device)
				if err == nil {
					err = c.subscribe(deviceTopic(device), 1)
				}
				if err != nil {
					die("device %d has no session: %v", device, err)
				}
				c.w.Write([]byte{0xe0, 0})
				c.flush()
				c.read() // The broker closes the connection once the session is offline.
				c.c.Close()
			}
		}()
	}
	workers.Wait()
	c, err := mqttDial(o, "fleet-publisher")
	if err != nil {
		die("the publisher cannot connect: %v", err)
	}
	defer c.close()
	c.qos = 1
	for first := 0; first < o.conns; first += 100 {
		count := min(100, o.conns-first)
		for device := first; device < first+count; device++ {
			c.topic = deviceTopic(device)
			c.send(make([]byte, o.size))
		}
		c.flush()
		for ; count > 0; count-- {
			if kind, _, err := c.read(); err != nil || kind>>4 != 4 {
				die("a publication was not acknowledged: packet %x, %v", kind, err)
			}
		}
	}
}

// serveDevice connects, and acknowledges the waiting message.
func serveDevice(o *opts, device int) (*mqttConn, error) {
	c, err := connectDevice(o, device)
	if err != nil {
		return nil, err
	}
	kind, body, err := c.read()
	if err != nil || kind>>4 != 3 {
		c.c.Close()
		return nil, fmt.Errorf("packet %x in place of the waiting message: %v", kind, err)
	}
	id := 2 + binary.BigEndian.Uint16(body)
	c.w.Write([]byte{0x40, 2, body[id], body[id+1]})
	return c, c.flush()
}

// bystand sends itself messages at QoS 0 until stop is closed, and then reports the times of their round trips.
func bystand(o *opts, stop <-chan struct{}) <-chan *hist {
	c, err := mqttDial(o, "fleet-bystander")
	if err == nil {
		c.topic = "bystander"
		err = c.subscribe(c.topic, 0)
	}
	if err != nil {
		die("the bystander cannot subscribe: %v", err)
	}
	report := make(chan *hist)
	go func() {
		trips := &hist{}
		for {
			began := nowNs()
			c.send([]byte("echo"))
			c.flush()
			if _, _, err := c.read(); err != nil {
				die("the bystander has lost its connection: %v", err)
			}
			trips.add(nowNs() - began)
			select {
			case <-stop:
				report <- trips
				return
			case <-time.After(echoPause):
			}
		}
	}()
	return report
}

// runBystander is a process of its own, so that the fleet's goroutines do not delay it. It ends with its input.
func runBystander(o *opts) *result {
	stop := make(chan struct{})
	report := bystand(o, stop)
	fmt.Println("ready")
	fmt.Scanln()
	close(stop)
	trips := <-report
	return &result{Protocol: o.proto, P50: trips.q(.5), P99: trips.q(.99), Max: float64(trips.max) / 1e6}
}

// runFleet lets all enrolled devices connect at once, and measures until each has its waiting message.
// It prints the result, and keeps the devices connected until its input ends.
func runFleet(o *opts) {
	r := &result{Protocol: o.proto, Conns: o.conns, Expected: int64(o.conns)}
	connections := make([]*mqttConn, o.conns)
	var served, retries atomic.Int64
	var devices sync.WaitGroup
	before, began := use(o.pid), time.Now()
	for device := range connections {
		devices.Add(1)
		go func(device int) {
			defer devices.Done()
			for time.Since(began).Seconds() < o.maxSec {
				if c, err := serveDevice(o, device); err == nil {
					connections[device] = c
					served.Add(1)
					return
				}
				retries.Add(1)
				time.Sleep(devicePause)
			}
		}(device)
	}
	devices.Wait()
	r.Wall = time.Since(began).Seconds()
	after := use(o.pid)
	r.Delivered, r.Retries = served.Load(), retries.Load()
	r.CPU = after.cpu - before.cpu
	r.CPUPerConn = r.CPU / float64(o.conns) * 1e6
	r.RSSBefore, r.RSS, r.PeakRSS = float64(before.rssKB)/1024, float64(after.rssKB)/1024, float64(after.hwmKB)/1024
	emit(r)
	fmt.Scanln()
	for _, c := range connections {
		if c != nil {
			c.c.Close()
		}
	}
}
