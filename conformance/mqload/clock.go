// SPDX-License-Identifier: Apache-2.0

package main

import (
	"syscall"
	"time"
)

var epoch = time.Now()

func nowNs() int64 { return int64(time.Since(epoch)) }

// sleepNs sleeps with kernel timer precision (Go's own timers round to ~1 ms when idle).
func sleepNs(ns int64) {
	if ns <= 0 {
		return
	}
	ts := syscall.NsecToTimespec(ns)
	syscall.Nanosleep(&ts, nil)
}
