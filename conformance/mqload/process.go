// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

// procTree returns pid and all of its live descendants.
func procTree(pid int) []int {
	if pid <= 0 {
		return nil
	}
	kids := map[int][]int{}
	ds, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, d := range ds {
		f := statFields(d)
		if f == nil {
			continue
		}
		p, _ := strconv.Atoi(filepath.Base(filepath.Dir(d)))
		pp, _ := strconv.Atoi(f[1])
		kids[pp] = append(kids[pp], p)
	}
	out := []int{pid}
	for i := 0; i < len(out); i++ {
		out = append(out, kids[out[i]]...)
	}
	return out
}

// statFields returns the fields after the command name: [0]=state [1]=ppid ... [11]=utime [12]=stime [13]=cutime [14]=cstime
func statFields(path string) []string {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	s := string(b)
	i := strings.LastIndexByte(s, ')')
	if i < 0 {
		return nil
	}
	return strings.Fields(s[i+1:])
}

type procUse struct {
	cpu      float64 // user+system seconds, live tree plus reaped children
	usr, sys float64
	rssKB    int64
	hwmKB    int64
	ctxSw    int64
	wbytes   int64
	threads  int
}

func use(pid int) (u procUse) {
	ticks := 0.0
	for _, p := range procTree(pid) {
		f := statFields(fmt.Sprintf("/proc/%d/stat", p))
		if f == nil {
			continue
		}
		v := func(i int) float64 { x, _ := strconv.ParseFloat(f[i], 64); return x / 100 }
		if ns, ok := cpuClock(p); ok {
			ticks += float64(ns)/1e9 + v(13) + v(14)
		} else {
			ticks += v(11) + v(12) + v(13) + v(14)
		}
		u.usr += v(11) + v(13)
		u.sys += v(12) + v(14)
		n, _ := strconv.Atoi(f[17])
		u.threads += n
		b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p))
		for _, l := range strings.Split(string(b), "\n") {
			w := strings.Fields(l)
			if len(w) < 2 {
				continue
			}
			n, _ := strconv.ParseInt(w[1], 10, 64)
			switch w[0] {
			case "VmRSS:":
				u.rssKB += n
			case "VmHWM:":
				u.hwmKB += n
			}
		}
		b, _ = os.ReadFile(fmt.Sprintf("/proc/%d/io", p))
		for _, l := range strings.Split(string(b), "\n") {
			if strings.HasPrefix(l, "write_bytes: ") {
				n, _ := strconv.ParseInt(strings.TrimSpace(l[13:]), 10, 64)
				u.wbytes += n
			}
		}
	}
	u.cpu = ticks
	return
}

// cpuClock reads another process's CPU clock (all its threads, ended ones too) in nanoseconds;
// /proc's utime and stime only count 10 ms ticks.
func cpuClock(pid int) (int64, bool) {
	var ts syscall.Timespec
	id := int32(^pid)<<3 | 2
	_, _, e := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(id), uintptr(unsafe.Pointer(&ts)), 0)
	return ts.Nano(), e == 0
}

func load1() float64 {
	b, _ := os.ReadFile("/proc/loadavg")
	f := strings.Fields(string(b))
	if len(f) == 0 {
		return 0
	}
	x, _ := strconv.ParseFloat(f[0], 64)
	return x
}

func selfCPU() float64 {
	var r syscall.Rusage
	syscall.Getrusage(0, &r)
	return float64(r.Utime.Nano()+r.Stime.Nano()) / 1e9
}
