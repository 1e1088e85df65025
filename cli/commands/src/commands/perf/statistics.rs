// SPDX-License-Identifier: Apache-2.0
//! The rates and latencies of a load, for each second and in total.

mod report;

use super::listener::Listener;
use super::load::Load;
use crate::failure::Failure;
use hdrhistogram::Histogram;
use report::Report;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

/// Two significant digits, as the `artemis` command has them.
const DIGITS: u8 = 2;

/// The latencies since the last sample, in µs.
#[derive(Debug)]
pub struct Latencies(Mutex<Histogram<u64>>);

fn histogram() -> Histogram<u64> {
    Histogram::new(DIGITS).expect("so many digits are allowed")
}

impl Default for Latencies {
    fn default() -> Self {
        Self(Mutex::new(histogram()))
    }
}

impl Latencies {
    /// Clocks of two machines may differ: what seems to come before it was sent took no time.
    pub fn record(&self, micros: i64) {
        let mut histogram = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // It grows as it has to.
        let _ = histogram.record(u64::try_from(micros).unwrap_or(0));
    }

    fn take(&self) -> Histogram<u64> {
        let mut histogram = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut histogram, self::histogram())
    }
}

/// One kind of latency.
#[derive(Debug)]
pub struct Series {
    /// In the table every second, in the summary, in the JSON report (there also behind "total"), in the histogram log.
    names: [&'static str; 4],
    interval: Histogram<u64>,
    total: Histogram<u64>,
}

/// One kind of event that is counted.
#[derive(Debug)]
pub struct Count {
    /// In the table, in the JSON report, there behind "total".
    names: [&'static str; 3],
    total: u64,
    /// A second, since the last sample.
    rate: u64,
}

/// The statistics of a running load.
pub struct Statistics {
    load: Option<Arc<Load>>,
    listener: Option<Arc<Listener>>,
    counts: Vec<Count>,
    delays: Option<Series>,
    answers: Option<Series>,
    transfers: Option<Series>,
    sampled: Instant,
    report: Report,
}

impl Statistics {
    /// # Errors
    /// A file cannot be written.
    pub fn new(
        load: Option<Arc<Load>>,
        listener: Option<Arc<Listener>>,
        json: Option<&Path>,
        hdr: Option<&Path>,
    ) -> Result<Self, Failure> {
        let series = |names| Series {
            names,
            interval: histogram(),
            total: histogram(),
        };
        let count = |names| Count {
            names,
            total: 0,
            rate: 0,
        };
        let mut counts = Vec::new();
        if load.is_some() {
            counts.push(count(["sent:     ", "sent", "Sent"]));
            counts.push(count(["blocked:  ", "delayed", "Blocked"]));
            counts.push(count(["completed:", "completed", "Completed"]));
        }
        if listener.is_some() {
            counts.push(count(["received: ", "received", "Received"]));
        }
        let has_rate = load.as_ref().is_some_and(|load| load.delays.is_some());
        Ok(Self {
            delays: has_rate.then(|| {
                series([
                    "send delay time:",
                    "delay send time:",
                    "DelaySendTime",
                    "delay send",
                ])
            }),
            answers: load
                .is_some()
                .then(|| series(["send ack time:  ", "send time:      ", "SendTime", "send"])),
            transfers: listener.is_some().then(|| {
                series([
                    "transfer time:  ",
                    "transfer time:  ",
                    "TransferTime",
                    "transfer",
                ])
            }),
            load,
            listener,
            counts,
            sampled: Instant::now(),
            report: Report::create(json, hdr)?,
        })
    }

    /// Looks at everything; latencies of the warm-up count for nothing but this second.
    pub fn sample(&mut self, warming_up: bool) -> Result<(), Failure> {
        let elapsed = self.sampled.elapsed();
        self.sampled = Instant::now();
        let load = self.load.iter();
        let sent = load.flat_map(|load| [&load.sent, &load.blocked, &load.completed]);
        let received = self.listener.iter().map(|listener| &listener.received);
        let now: Vec<&AtomicU64> = sent.chain(received).collect();
        for (count, now) in self.counts.iter_mut().zip(now) {
            let now = now.load(Ordering::Relaxed);
            count.rate = ((now - count.total) as f64 / elapsed.as_secs_f64()).round() as u64;
            count.total = now;
        }
        let load = self.load.as_ref();
        let sources = [
            (&mut self.delays, load.and_then(|load| load.delays.as_ref())),
            (&mut self.answers, load.map(|load| &load.answers)),
            (
                &mut self.transfers,
                self.listener.as_ref().map(|listener| &listener.transfers),
            ),
        ];
        for (series, source) in sources {
            if let (Some(series), Some(source)) = (series, source) {
                series.interval = source.take();
                if !warming_up {
                    series.total += &series.interval;
                }
            }
        }
        let series = [&self.delays, &self.answers, &self.transfers];
        let series = series.into_iter().flatten();
        let series: Vec<_> = series
            .map(|series| (series.names[3], &series.interval))
            .collect();
        self.report.log(warming_up, elapsed, &series)
    }

    /// How many messages have gone all the way that is measured.
    pub fn messages(&self) -> u64 {
        self.counts.last().map_or(0, |count| count.total)
    }

    fn series(&self) -> impl Iterator<Item = &Series> {
        [&self.delays, &self.answers, &self.transfers]
            .into_iter()
            .flatten()
    }

    /// The last second as a table, and into the report.
    pub fn second(&mut self, warming_up: bool, with_latencies: bool) -> Result<String, Failure> {
        // "true" is followed by a blank: the lines of a table are aligned.
        let mut out = format!(
            "\n--- warmup {}",
            if warming_up { "true " } else { "false" }
        );
        for count in &self.counts {
            out += &format!(" \n--- {} {:>8} msg/sec", count.names[0], count.rate);
        }
        if with_latencies {
            for series in self.series() {
                out += &format!(
                    " \n--- {} {}",
                    series.names[0],
                    percentiles(&series.interval)
                );
            }
        }
        let mut sample = serde_json::Map::new();
        sample.insert("sampleType".to_owned(), "interval".into());
        sample.insert("warmup".to_owned(), warming_up.into());
        sample.insert("time".to_owned(), now_millis().into());
        for count in &self.counts {
            sample.insert(count.names[1].to_owned(), count.rate.into());
        }
        for series in self.series() {
            sample.insert(
                lower_first(series.names[2]),
                report::latencies(&series.interval),
            );
        }
        self.report.sample(sample)?;
        Ok(out)
    }

    /// Everything together, and the end of the report.
    pub fn summary(&mut self, failed: bool) -> Result<String, Failure> {
        let result = if failed { "fail" } else { "success" };
        let mut out = format!("\n--- SUMMARY\n--- result:         {result:>12}");
        for count in &self.counts {
            out += &format!("\n--- total {} {:>11}", count.names[0], count.total);
        }
        for series in self.series() {
            out += &format!(
                " \n--- aggregated {} {}",
                series.names[1],
                percentiles(&series.total)
            );
        }
        let mut sample = serde_json::Map::new();
        sample.insert("sampleType".to_owned(), "summary".into());
        sample.insert("time".to_owned(), now_millis().into());
        sample.insert("result".to_owned(), result.into());
        for count in &self.counts {
            sample.insert(format!("total{}", count.names[2]), count.total.into());
        }
        for series in self.series() {
            sample.insert(
                format!("total{}", series.names[2]),
                report::latencies(&series.total),
            );
        }
        self.report.sample(sample)?;
        self.report.end()?;
        Ok(out)
    }
}

fn percentiles(histogram: &Histogram<u64>) -> String {
    let mut out = format!("mean: {:>9.2} us", histogram.mean());
    for percentile in [50.0, 90.0, 99.0, 99.9, 99.99] {
        let value = histogram.value_at_quantile(percentile / 100.0);
        out += &format!(" - {percentile:.2}%: {:>9.2} us", value as f64);
    }
    out + &format!(" - max:    {:>9.2} us", histogram.max() as f64)
}

fn lower_first(name: &str) -> String {
    name[..1].to_lowercase() + &name[1..]
}

fn now_millis() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.map_or(0, |now| u64::try_from(now.as_millis()).unwrap_or(u64::MAX))
}
