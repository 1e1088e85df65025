// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// runArtemisPerf runs "artemis perf client" (Artemis's own Java load tool, Core or AMQP through JMS)
// and turns its JSON report into this harness's line. cmd is the path of the artemis script.
// Broker CPU covers the whole run of the tool, its warm-up included, over all messages it sent.
func runArtemisPerf(o *opts, cmd string) *result {
	r := &result{Label: o.label, Protocol: o.proto, Scenario: o.scenario, Durability: o.durability, Payload: o.size,
		Producers: o.prod, Consumers: o.cons, Queues: o.queues, Window: o.window, Persistent: o.persistent, Rate: o.rate}
	f, _ := os.CreateTemp("", "perf*.json")
	f.Close()
	defer os.Remove(f.Name())
	tool := "CORE"
	if o.proto == "amqp" {
		tool = "AMQP"
	}
	// the tool counts clients per destination
	perP, perC := o.prod/o.queues, o.cons/o.queues
	a := []string{"perf", "client", "--url", "tcp://" + o.addr, "--silent", "--protocol", tool,
		"--max-pending", strconv.Itoa(o.window), "--message-size", strconv.Itoa(o.size),
		"--json", f.Name(), "--user", o.user, "--password", o.pass,
		"--producers", strconv.Itoa(perP), "--consumers", strconv.Itoa(perC), "--threads", strconv.Itoa(o.prod)}
	if o.window == 1 { // with --max-pending 1 and a message count the tool was seen not to end: time it instead
		a = append(a, "--duration", "10")
	} else {
		a = append(a, "--message-count", strconv.Itoa(o.n))
	}
	if o.warm > 0 {
		a = append(a, "--warmup", strconv.Itoa(o.warm))
	}
	if o.persistent {
		a = append(a, "--persistent")
	}
	if o.rate > 0 {
		a = append(a, "--rate", strconv.Itoa(o.rate))
	}
	if o.queues > 1 {
		a = append(a, "--num-destinations", strconv.Itoa(o.queues))
	}
	a = append(a, "queue://"+o.dest)
	u0 := use(o.pid)
	c := exec.Command(cmd, a...)
	var out strings.Builder
	c.Stdout, c.Stderr = &out, &out
	if err := c.Start(); err != nil {
		r.Error = err.Error()
		return r
	}
	t := time.AfterFunc(time.Duration(o.maxSec*float64(time.Second)), func() { c.Process.Signal(os.Interrupt) })
	err := c.Wait()
	t.Stop()
	u1 := use(o.pid)
	b, _ := os.ReadFile(f.Name())
	var rows []map[string]any
	if e := json.Unmarshal(b, &rows); e != nil || len(rows) == 0 {
		r.Error = fmt.Sprintf("no report: %v %v %.300s", err, e, out.String())
		return r
	}
	num := func(m map[string]any, k string) float64 { x, _ := m[k].(float64); return x }
	sum := rows[len(rows)-1]
	var warmSent, warmEnd float64
	for _, w := range rows[:len(rows)-1] {
		if b, _ := w["warmup"].(bool); b {
			warmSent += num(w, "sent")
			warmEnd = num(w, "time")
		}
	}
	if warmEnd == 0 {
		warmEnd = num(rows[0], "time") - 1000
	}
	tot := num(sum, "totalSent")
	r.Messages, r.Delivered, r.Expected = int(tot), int64(num(sum, "totalReceived")), int64(o.n)
	if o.window == 1 {
		r.Expected = int64(tot)
	}
	r.Wall = (num(sum, "time") - warmEnd) / 1000
	r.SendWall = r.Wall
	r.PerSec = (tot - warmSent) / r.Wall
	r.DelPerSec = r.PerSec
	if l, ok := sum["totalTransferTime"].(map[string]any); ok {
		r.P50, r.P99, r.P999, r.Max = num(l, "50")/1e3, num(l, "99")/1e3, num(l, "99.9")/1e3, num(l, "max")/1e3
	}
	r.CPU, r.CPUUsr, r.CPUSys = u1.cpu-u0.cpu, u1.usr-u0.usr, u1.sys-u0.sys
	if tot > 0 {
		r.CPUPerMsg = r.CPU / tot * 1e6
		r.CPUPerDel = r.CPUPerMsg
		if c.ProcessState != nil {
			r.ClientCPU = (c.ProcessState.UserTime() + c.ProcessState.SystemTime()).Seconds() / tot * 1e6
		}
	}
	r.PeakRSS, r.RSS, r.WriteMB, r.Load1 = float64(u1.hwmKB)/1024, float64(u1.rssKB)/1024, float64(u1.wbytes-u0.wbytes)/1e6, load1()
	return r
}

// runJms runs the Java JMS load program (JmsLoad.java; OpenWire) whose last line is a JSON object with
// delivered, wall_s, p50_ms, p99_ms, p999_ms, max_ms and which prints {"event":"start"} when the measured part begins.
func runJms(o *opts, cmd string) *result {
	r := &result{Label: o.label, Protocol: o.proto, Scenario: o.scenario, Durability: o.durability, Payload: o.size,
		Producers: o.prod, Consumers: o.cons, Queues: o.queues, Window: o.window, Persistent: o.persistent, Rate: o.rate}
	full := fmt.Sprintf("%s tcp://%s %s %d %d %d %d %d %d %d %v %d", cmd, o.addr, o.dest, o.n, o.warm, o.size, o.prod, o.cons, o.queues, o.window, o.persistent, o.rate)
	c := exec.Command("/bin/bash", "-c", "exec "+full)
	c.Stderr = os.Stderr
	p, _ := c.StdoutPipe()
	if err := c.Start(); err != nil {
		r.Error = err.Error()
		return r
	}
	t := time.AfterFunc(time.Duration(o.maxSec*float64(time.Second)), func() { c.Process.Kill() })
	defer t.Stop()
	var u0 procUse
	var c0 float64
	dec := json.NewDecoder(p)
	clientCPU := func() float64 { return use(c.Process.Pid).cpu }
	for {
		var m map[string]any
		if err := dec.Decode(&m); err != nil {
			r.Error = "client: " + err.Error()
			break
		}
		if m["event"] == "start" {
			u0, c0 = use(o.pid), clientCPU()
			continue
		}
		u1 := use(o.pid)
		f := func(k string) float64 { x, _ := m[k].(float64); return x }
		r.Messages, r.Expected, r.Delivered, r.Wall = o.n, int64(o.n), int64(f("delivered")), f("wall_s")
		r.P50, r.P99, r.P999, r.Max = f("p50_ms"), f("p99_ms"), f("p999_ms"), f("max_ms")
		r.PerSec = float64(r.Delivered) / r.Wall
		r.DelPerSec, r.SendWall = r.PerSec, r.Wall
		r.CPU, r.CPUUsr, r.CPUSys = u1.cpu-u0.cpu, u1.usr-u0.usr, u1.sys-u0.sys
		r.CPUPerMsg = r.CPU / float64(r.Delivered) * 1e6
		r.CPUPerDel, r.ClientCPU = r.CPUPerMsg, (clientCPU()-c0)/float64(r.Delivered)*1e6
		r.PeakRSS, r.RSS, r.WriteMB = float64(u1.hwmKB)/1024, float64(u1.rssKB)/1024, float64(u1.wbytes-u0.wbytes)/1e6
		break
	}
	r.Load1 = load1()
	c.Wait()
	return r
}
