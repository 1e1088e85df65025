// SPDX-License-Identifier: Apache-2.0

package main

import (
	"math/bits"
)

// hist is a log-linear histogram with 64 buckets for each power of two, so its error is below 1.6%.
type hist struct {
	c     [64 * 64]uint32
	n     uint64
	sum   float64
	max   int64
	min   int64
	dirty bool
}

func (h *hist) add(v int64) {
	if v < 0 {
		v = 0
	}
	idx := int(v)
	if v >= 64 {
		e := bits.Len64(uint64(v)) - 7
		idx = (e+1)*64 + int(uint64(v)>>uint(e)) - 64
	}
	h.c[idx]++
	h.n++
	h.sum += float64(v)
	if v > h.max {
		h.max = v
	}
	if !h.dirty || v < h.min {
		h.min = v
		h.dirty = true
	}
}

func (h *hist) merge(o *hist) {
	for i, v := range o.c {
		h.c[i] += v
	}
	h.n += o.n
	h.sum += o.sum
	if o.max > h.max {
		h.max = o.max
	}
	if o.dirty && (!h.dirty || o.min < h.min) {
		h.min = o.min
		h.dirty = true
	}
}

func (h *hist) q(p float64) float64 { // milliseconds
	if h.n == 0 {
		return 0
	}
	t := uint64(p * float64(h.n))
	if t >= h.n {
		t = h.n - 1
	}
	var s uint64
	for i, v := range h.c {
		s += uint64(v)
		if s > t {
			val := uint64(i)
			if i >= 64 {
				e := uint(i/64 - 1)
				val = (uint64(i%64) + 64) << e
				val += (uint64(1) << e) / 2
			}
			return float64(val) / 1e6
		}
	}
	return float64(h.max) / 1e6
}
