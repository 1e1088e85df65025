// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"fmt"
	"os"
)

type result struct {
	Protocol   string  `json:"protocol"`
	Messages   int     `json:"messages"`
	Delivered  int64   `json:"delivered"`
	Expected   int64   `json:"expected"`
	Payload    int     `json:"payload"`
	Producers  int     `json:"producers"`
	Consumers  int     `json:"consumers"`
	Queues     int     `json:"queues"`
	Window     int     `json:"window"`
	QoS        int     `json:"qos"`
	Persistent bool    `json:"persistent"`
	Rate       int     `json:"rate,omitempty"`
	Wall       float64 `json:"wall_s"`
	SendWall   float64 `json:"send_wall_s"`
	PerSec     float64 `json:"msgs_per_s"`
	DelPerSec  float64 `json:"deliveries_per_s"`
	P50        float64 `json:"p50_ms"`
	P99        float64 `json:"p99_ms"`
	P999       float64 `json:"p999_ms"`
	Max        float64 `json:"max_ms"`
	CPU        float64 `json:"broker_cpu_s"`
	CPUUsr     float64 `json:"broker_usr_s"`
	CPUSys     float64 `json:"broker_sys_s"`
	CPUPerMsg  float64 `json:"broker_cpu_us_per_msg"`
	CPUPerDel  float64 `json:"broker_cpu_us_per_delivery"`
	ClientCPU  float64 `json:"client_cpu_us_per_msg"`
	PeakRSS    float64 `json:"broker_peak_rss_mb"`
	RSS        float64 `json:"broker_rss_mb"`
	WriteMB    float64 `json:"broker_disk_write_mb"`
	Load1      float64 `json:"loadavg1"`
	Capped     bool    `json:"capped,omitempty"` // --max-sec ended the run early
	Error      string  `json:"error,omitempty"`
	// idle connections
	Conns        int     `json:"conns,omitempty"`
	ConnPerSec   float64 `json:"conn_per_s,omitempty"`
	RSSPerConnKB float64 `json:"rss_kb_per_conn"`
	RSSBefore    float64 `json:"broker_rss_before_mb,omitempty"`
	CPUPerConn   float64 `json:"broker_cpu_us_per_conn,omitempty"`
	Threads      int     `json:"threads,omitempty"`
	// a fleet: the connection attempts that failed and were repeated
	Retries int64 `json:"retries,omitempty"`
}

// emit prints the result as a line of JSON.
func emit(r *result) {
	line, err := json.Marshal(r)
	if err != nil {
		die("%s has no valid figures: %v %s", r.Protocol, err, r.Error)
	}
	fmt.Println(string(line))
}

// warn reports a fault of one connection. The run then ends as incomplete.
func warn(f string, a ...any) { fmt.Fprintf(os.Stderr, f+"\n", a...) }

func die(f string, a ...any) { fmt.Fprintf(os.Stderr, f+"\n", a...); os.Exit(1) }
