// SPDX-License-Identifier: Apache-2.0
//! The files that a measurement leaves: samples as JSON, and latencies as an HDR histogram log, which the viewers of such
//! logs open.

use crate::failure::Failure;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hdrhistogram::Histogram;
use hdrhistogram::serialization::{Serializer, V2DeflateSerializer};
use serde_json::{Map, Value, json};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const HEAD: &str = "#[Histogram log format version 1.3]\n\
    \"StartTimestamp\",\"Interval_Length\",\"Interval_Max\",\"Interval_Compressed_Histogram\"\n";
/// The log gives the longest latency in seconds.
const MICROS: f64 = 1e6;

/// A file and where it is.
type Place = (File, PathBuf);

/// Whichever of the two files are wanted.
pub struct Report {
    json: Option<Place>,
    samples: usize,
    hdr: Option<Place>,
    serializer: V2DeflateSerializer,
}

impl Report {
    /// # Errors
    /// A file cannot be created.
    pub fn create(json: Option<&Path>, hdr: Option<&Path>) -> Result<Self, Failure> {
        let create = |path: Option<&Path>, head: &str| -> Result<Option<Place>, Failure> {
            let Some(path) = path else {
                return Ok(None);
            };
            let created = File::create(path).and_then(|mut file| {
                file.write_all(head.as_bytes())?;
                Ok(file)
            });
            let file = created.map_err(|error| Failure::io("write", path, &error))?;
            Ok(Some((file, path.to_path_buf())))
        };
        Ok(Self {
            json: create(json, "[\n")?,
            samples: 0,
            hdr: create(hdr, HEAD)?,
            serializer: V2DeflateSerializer::new(),
        })
    }

    /// Appends a sample to the JSON report.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn sample(&mut self, sample: Map<String, Value>) -> Result<(), Failure> {
        let between = if self.samples > 0 { ",\n" } else { "" };
        self.samples += 1;
        let text = format!("{between}{}", Value::Object(sample));
        write(&mut self.json, |file| file.write_all(text.as_bytes()))
    }

    /// The JSON report is complete.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn end(&mut self) -> Result<(), Failure> {
        write(&mut self.json, |file| file.write_all(b"\n]"))
    }

    /// Appends the latencies of an interval that ends now to the log, each under its tag.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn log(
        &mut self,
        warming_up: bool,
        interval: Duration,
        series: &[(&str, &Histogram<u64>)],
    ) -> Result<(), Failure> {
        let now = SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        let start = now.saturating_sub(interval).as_secs_f64();
        let tag = if warming_up { "warmup " } else { "" };
        let serializer = &mut self.serializer;
        write(&mut self.hdr, |file| {
            for (name, histogram) in series {
                let mut bytes = Vec::new();
                let encoded = serializer.serialize(histogram, &mut bytes);
                encoded.map_err(|error| io::Error::other(error.to_string()))?;
                writeln!(
                    file,
                    "Tag={tag}{name},{start:.3},{:.3},{:.3},{}",
                    interval.as_secs_f64(),
                    histogram.max() as f64 / MICROS,
                    STANDARD.encode(&bytes)
                )?;
            }
            Ok(())
        })
    }
}

fn write(
    place: &mut Option<Place>,
    what: impl FnOnce(&mut File) -> io::Result<()>,
) -> Result<(), Failure> {
    match place {
        Some((file, path)) => what(file).map_err(|error| Failure::io("write", path, &error)),
        None => Ok(()),
    }
}

/// Latencies in µs, with the names that the `artemis` command gives them.
pub fn latencies(histogram: &Histogram<u64>) -> Value {
    let at = |percentile: f64| histogram.value_at_quantile(percentile / 100.0);
    json!({
        "mean": format!("{:.2}", histogram.mean()),
        "50": at(50.0),
        "90": at(90.0),
        "99": at(99.0),
        "99.9": at(99.9),
        "99.99": at(99.99),
        "max": histogram.max(),
        "count": histogram.len(),
    })
}
