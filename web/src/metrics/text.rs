// SPDX-License-Identifier: Apache-2.0
//! The exposition formats: Prometheus text 0.0.4 and OpenMetrics 1.0.

use std::fmt::{Display, Write as _};

use bytes::Bytes;
use http::header::ACCEPT;

use crate::Request;
use crate::status::Histogram;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Format {
    Prometheus,
    OpenMetrics,
}

impl Format {
    /// OpenMetrics if the request names it with a quality at least that of plain text.
    pub fn accepted_by(request: &Request) -> Self {
        let quality = |media_type: &str| {
            let headers = request.headers().get_all(ACCEPT).iter();
            let ranges = headers.flat_map(|it| it.to_str().unwrap_or_default().split(','));
            let qualities = ranges.filter_map(|range| {
                let mut parts = range.split(';').map(str::trim);
                parts
                    .next()
                    .filter(|it| it.eq_ignore_ascii_case(media_type))?;
                let quality = parts.find_map(|it| it.strip_prefix("q="));
                quality.map_or(Some(1.0), |it| it.parse().ok())
            });
            qualities.fold(0.0, f32::max)
        };
        let open = quality("application/openmetrics-text");
        match open > 0.0 && open >= quality("text/plain") {
            true => Self::OpenMetrics,
            false => Self::Prometheus,
        }
    }

    pub const fn content_type(self) -> &'static str {
        match self {
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }
}

/// A label: its name and its unescaped value.
pub(super) type Label<'a> = (&'a str, &'a str);

/// Appends labels, separated by commas.
pub(super) fn push_labels(out: &mut String, labels: &[Label<'_>]) {
    for (index, (name, value)) in labels.iter().enumerate() {
        out.push_str(if index == 0 { "" } else { "," });
        out.push_str(name);
        out.push_str("=\"");
        for character in value.chars() {
            match character {
                '\\' => out.push_str("\\\\"),
                '"' => out.push_str("\\\""),
                '\n' => out.push_str("\\n"),
                other => out.push(other),
            }
        }
        out.push('"');
    }
}

/// A piece of an exposition. Every sample has the label `broker`.
#[derive(Clone, Debug)]
pub(super) struct Text {
    format: Format,
    broker: String,
    pub out: String,
}

impl Text {
    pub fn new(format: Format, broker: &str) -> Self {
        Self {
            format,
            broker: broker.to_owned(),
            out: String::new(),
        }
    }

    /// Begins a family: a counter if its name ends with `_total`, otherwise a gauge.
    pub fn family(&mut self, name: &str, help: &str) {
        match (name.strip_suffix("_total"), self.format) {
            (None, _) => self.header(name, "gauge", help),
            (Some(_), Format::Prometheus) => self.header(name, "counter", help),
            (Some(stem), Format::OpenMetrics) => self.header(stem, "counter", help),
        }
    }

    fn header(&mut self, name: &str, kind: &str, help: &str) {
        self.push(format_args!("# HELP {name} {help}\n# TYPE {name} {kind}\n"));
    }

    pub fn push(&mut self, text: impl Display) {
        // Writing to a string cannot fail.
        let _ = write!(self.out, "{text}");
    }

    pub fn sample(&mut self, name: &str, labels: &[Label<'_>], value: impl Display) {
        self.push(format_args!("{name}{{"));
        push_labels(
            &mut self.out,
            &[&[("broker", &*self.broker)], labels].concat(),
        );
        self.push(format_args!("}} {value}\n"));
    }

    /// A family of one sample, or nothing if there is no value.
    pub fn single(&mut self, name: &str, help: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.family(name, help);
            self.sample(name, &[], value);
        }
    }

    /// A family with a sample for each value of one label.
    pub fn by_label<'a>(
        &mut self,
        (name, label): (&str, &str),
        help: &str,
        samples: impl IntoIterator<Item = (&'a str, impl Into<u64>)>,
    ) {
        self.family(name, help);
        for (key, value) in samples {
            self.sample(name, &[(label, key)], value.into());
        }
    }

    pub fn histogram(&mut self, name: &str, help: &str, histogram: &Histogram) {
        self.header(name, "histogram", help);
        let bucket = format!("{name}_bucket");
        for (bound, count) in &histogram.buckets {
            self.sample(&bucket, &[("le", &bound.as_secs_f64().to_string())], count);
        }
        self.sample(&bucket, &[("le", "+Inf")], histogram.count);
        self.sample(&format!("{name}_sum"), &[], histogram.sum.as_secs_f64());
        self.sample(&format!("{name}_count"), &[], histogram.count);
    }

    /// Ends the exposition.
    pub fn end(&mut self) {
        if self.format == Format::OpenMetrics {
            self.out.push_str("# EOF\n");
        }
    }

    /// Takes what has been written.
    pub fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.out).into()
    }
}
