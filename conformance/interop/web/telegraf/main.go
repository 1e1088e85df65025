// SPDX-License-Identifier: Apache-2.0

// Gathers once with the client and the gatherer of Telegraf's jolokia2 inputs, and prints each metric as a line of JSON.
// The rest of Telegraf takes minutes to build.
//
// The arguments are the agent's URL, a user and a password. The standard input is a JSON list of an input's `metric` tables.
package main

import (
	"encoding/json"
	"log"
	"os"
	"time"

	"github.com/influxdata/telegraf"
	"github.com/influxdata/telegraf/plugins/common/jolokia2"
)

type printer struct{ telegraf.Accumulator }

func (printer) AddFields(name string, fields map[string]any, tags map[string]string, _ ...time.Time) {
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"name": name, "fields": fields, "tags": tags}))
}

func (printer) AddError(err error) { check(err) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	var configs []jolokia2.MetricConfig
	check(json.NewDecoder(os.Stdin).Decode(&configs))
	var metrics []jolokia2.Metric
	for _, config := range configs {
		metrics = append(metrics, jolokia2.NewMetric(config, "", ".", ""))
	}
	login := jolokia2.ClientConfig{Username: os.Args[2], Password: os.Args[3], Origin: "http://localhost", ResponseTimeout: time.Minute}
	client, err := jolokia2.NewClient(os.Args[1], &login)
	check(err)
	check(jolokia2.NewGatherer(metrics).Gather(client, printer{}))
}
