// SPDX-License-Identifier: Apache-2.0
//! The `OTEL_*` variables, which configure the export of traces (OpenTelemetry, Environment Variable Specification).

use std::fmt;
use std::time::Duration;

use hind_model::trace::Sampler;

use crate::error::{Effective, Findings, Level, Origin, Position};
use crate::percent;
use crate::xml::check::shown;

const DEFAULT_URL: &str = "http://localhost:4318/v1/traces";
/// The largest `OTEL_BSP_MAX_QUEUE_SIZE`.
const QUEUE_MAX: u64 = 1_000_000;
/// The largest `OTEL_BSP_MAX_EXPORT_BATCH_SIZE`.
const BATCH_MAX: u64 = 16_384;
/// The longest delay and time limit, in ms.
const TIME_MAX: u64 = 600_000;

/// How spans are exported by OTLP over HTTP.
#[derive(Clone, PartialEq, Eq)]
pub struct TraceExport {
    /// The URL to which spans are posted. It may contain a password.
    pub url: String,
    /// Further HTTP headers, which often hold a key.
    pub headers: Vec<(String, String)>,
    pub timeout: Duration,
    pub uses_gzip: bool,
    /// The PEM file with the trusted certificates; `None`: the system's.
    pub certificate: Option<String>,
    /// The PEM files with the client's certificate and key.
    pub identity: Option<(String, String)>,
    pub sampler: Sampler,
    /// The attributes that describe this broker. Of two with one name, the first counts.
    pub resource: Vec<(String, String)>,
    /// How long a span waits for others.
    pub delay: Duration,
    pub queue_size: usize,
    pub batch_size: usize,
}

impl fmt::Debug for TraceExport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("TraceExport");
        fields.field("url", &self.shown_url());
        fields.finish_non_exhaustive()
    }
}

impl TraceExport {
    /// Reads the variables; `None` if they ask for no export. A fault is a warning, because a platform may set them for
    /// every process.
    pub(crate) fn read(
        position: &Position,
        lookup: &dyn Fn(&str) -> Option<String>,
        findings: &mut Findings,
    ) -> Option<Self> {
        let mut variables = Variables {
            position,
            lookup,
            findings,
        };
        let url = variables.url()?;
        let uses_gzip = variables.exporter("COMPRESSION").and_then(|given| {
            let choices = [("gzip", true), ("none", false)];
            variables.choice(&given, &choices, "spans are not compressed")
        });
        let queue_size = variables.bsp("MAX_QUEUE_SIZE", 16_384, QUEUE_MAX);
        let batch_size = variables.bsp("MAX_EXPORT_BATCH_SIZE", 512, BATCH_MAX);
        let timeout = variables.number(variables.exporter("TIMEOUT"), 10_000, TIME_MAX);
        let timeout = timeout.min(variables.bsp("EXPORT_TIMEOUT", 30_000, TIME_MAX));
        let service = variables.get("OTEL_SERVICE_NAME");
        let service = service.map(|it| ("service.name".to_owned(), it.value));
        let attributes = variables.pairs(variables.get("OTEL_RESOURCE_ATTRIBUTES"));
        let export = Self {
            url,
            headers: variables.pairs(variables.exporter("HEADERS")),
            timeout: Duration::from_millis(timeout),
            uses_gzip: uses_gzip.unwrap_or(false),
            certificate: variables.exporter("CERTIFICATE").map(|it| it.value),
            identity: variables.identity(),
            sampler: variables.sampler(),
            resource: service.into_iter().chain(attributes).collect(),
            delay: Duration::from_millis(variables.bsp("SCHEDULE_DELAY", 5_000, TIME_MAX)),
            queue_size: queue_size as usize,
            batch_size: batch_size.min(queue_size) as usize,
        };
        findings.effective.push(Effective {
            name: "tracing/endpoint".to_owned(),
            value: export.shown_url(),
            origin: Origin::Computed("the OTEL_* variables".to_owned()),
        });
        Some(export)
    }

    /// The scheme and the server, for logs. The rest of the URL may hold a secret.
    pub fn shown_url(&self) -> String {
        let (scheme, rest) = self.url.split_once("://").unwrap_or(("", &self.url));
        let rest = rest.rsplit('@').next().unwrap_or_default();
        let rest = rest.split(['/', '?', '#']).next().unwrap_or_default();
        format!("{scheme}://{}", rest.escape_debug())
    }
}

/// A variable that is set.
struct Given {
    name: String,
    value: String,
}

struct Variables<'a> {
    position: &'a Position,
    lookup: &'a dyn Fn(&str) -> Option<String>,
    findings: &'a mut Findings,
}

impl Variables<'_> {
    /// A variable that is not empty. As in OpenTelemetry for Java, a system property such as `otel.service.name` comes first.
    fn get(&self, name: &str) -> Option<Given> {
        let names = [name.to_lowercase().replace('_', "."), name.to_owned()];
        names.into_iter().find_map(|name| {
            let value = (self.lookup)(&name)?.trim().to_owned();
            (!value.is_empty()).then_some(Given { name, value })
        })
    }

    /// An option of the exporter: the one for traces, or else the one for all signals.
    fn exporter(&self, option: &str) -> Option<Given> {
        let own = self.get(&format!("OTEL_EXPORTER_OTLP_TRACES_{option}"));
        own.or_else(|| self.get(&format!("OTEL_EXPORTER_OTLP_{option}")))
    }

    /// A number for the batch span processor.
    fn bsp(&mut self, option: &str, default: u64, max: u64) -> u64 {
        self.number(self.get(&format!("OTEL_BSP_{option}")), default, max)
    }

    /// Where spans go, if they are to be exported.
    fn url(&mut self) -> Option<String> {
        let is_disabled = self.get("OTEL_SDK_DISABLED");
        if is_disabled.is_some_and(|it| it.value.eq_ignore_ascii_case("true")) {
            return None;
        }
        let exporters = self.get("OTEL_TRACES_EXPORTER");
        if let Some(given) = &exporters {
            let has = |name| {
                given
                    .value
                    .split(',')
                    .any(|it| it.trim().eq_ignore_ascii_case(name))
            };
            if !has("otlp") {
                self.choice(given, &[("otlp", ()), ("none", ())], "tracing is off");
                return None;
            }
        }
        let general = self.get("OTEL_EXPORTER_OTLP_ENDPOINT");
        let general = general.map(|it| format!("{}/v1/traces", it.value.trim_end_matches('/')));
        let own = self.get("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT");
        let url = own.map(|it| it.value).or(general);
        let url = url.or(exporters.map(|_| DEFAULT_URL.to_owned()))?;
        match self.exporter("PROTOCOL") {
            Some(given) if given.value.eq_ignore_ascii_case("http/json") => {
                self.warn(
                    &given,
                    "is http/json; Hind sends protobuf, which every OTLP/HTTP receiver accepts",
                );
            }
            Some(given) => self.choice(&given, &[("http/protobuf", ())], "tracing is off")?,
            None => {}
        }
        Some(url)
    }

    fn identity(&mut self) -> Option<(String, String)> {
        match (
            self.exporter("CLIENT_CERTIFICATE"),
            self.exporter("CLIENT_KEY"),
        ) {
            (Some(certificate), Some(key)) => Some((certificate.value, key.value)),
            (Some(one), None) | (None, Some(one)) => {
                self.warn(
                    &one,
                    "is ignored; set both the client's certificate and its key",
                );
                None
            }
            (None, None) => None,
        }
    }

    /// The default traces only what a producer has sampled. OpenTelemetry's own would trace every message.
    fn sampler(&mut self) -> Sampler {
        let choices = [
            ("parentbased_always_off", (true, Some(0.0))),
            ("parentbased_always_on", (true, Some(1.0))),
            ("parentbased_traceidratio", (true, None)),
            ("always_off", (false, Some(0.0))),
            ("always_on", (false, Some(1.0))),
            ("traceidratio", (false, None)),
        ];
        let given = self.get("OTEL_TRACES_SAMPLER");
        let chosen = given.and_then(|it| self.choice(&it, &choices, "the first of these applies"));
        let (is_parent_based, ratio) = chosen.unwrap_or(choices[0].1);
        Sampler::new(is_parent_based, ratio.unwrap_or_else(|| self.ratio()))
    }

    fn ratio(&mut self) -> f64 {
        let Some(given) = self.get("OTEL_TRACES_SAMPLER_ARG") else {
            return 1.0;
        };
        let ratio = given
            .value
            .parse()
            .ok()
            .filter(|it| (0.0..=1.0).contains(it));
        ratio.unwrap_or_else(|| {
            let value = shown(&given.value);
            self.warn(
                &given,
                &format!("is {value}, not a number from 0 to 1, so the ratio is 0"),
            );
            0.0
        })
    }

    fn choice<T: Copy>(
        &mut self,
        given: &Given,
        choices: &[(&str, T)],
        consequence: &str,
    ) -> Option<T> {
        let found = choices
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case(&given.value));
        if found.is_none() {
            let names = Vec::from_iter(choices.iter().map(|(name, _)| *name)).join(", ");
            let value = shown(&given.value);
            self.warn(
                given,
                &format!("is {value}, but Hind supports only {names}, so {consequence}"),
            );
        }
        found.map(|(_, value)| *value)
    }

    fn number(&mut self, given: Option<Given>, default: u64, max: u64) -> u64 {
        let Some(given) = given else {
            return default;
        };
        let number = given.value.parse().ok().filter(|it| (1..=max).contains(it));
        number.unwrap_or_else(|| {
            let value = shown(&given.value);
            self.warn(
                &given,
                &format!("is {value}, not a number from 1 to {max}, so {default} applies"),
            );
            default
        })
    }

    /// A list such as `a=1,b=x%20y`. The warning does not show an entry, which may be a key.
    fn pairs(&mut self, given: Option<Given>) -> Vec<(String, String)> {
        let Some(given) = given else {
            return Vec::new();
        };
        let mut pairs = Vec::new();
        for entry in given.value.split(',').filter(|it| !it.trim().is_empty()) {
            match entry
                .split_once('=')
                .filter(|(name, _)| !name.trim().is_empty())
            {
                Some((name, value)) => pairs.push((
                    percent::decode_lossy(name.trim()),
                    percent::decode_lossy(value.trim()),
                )),
                None => self.warn(
                    &given,
                    "has an entry that is not NAME=VALUE, which is ignored",
                ),
            }
        }
        pairs
    }

    fn warn(&mut self, given: &Given, problem: &str) {
        let text = format!("the variable {} {problem}", given.name);
        self.findings.note(Level::Warn, self.position, "core", text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `NAME=VALUE` words, and returns the warnings too.
    fn read(words: &str) -> (Option<TraceExport>, Vec<String>) {
        let lookup = |name: &str| {
            let mut all = words.split(' ').filter_map(|it| it.split_once('='));
            all.find(|(key, _)| *key == name)
                .map(|(_, it)| it.to_owned())
        };
        let text =
            "<configuration xmlns='urn:activemq'><core xmlns='urn:activemq:core'/></configuration>";
        let loaded =
            crate::load("broker.xml", &mut |_| Ok(text.to_owned()), &lookup).expect("valid");
        let notes = loaded.notes.into_iter().map(|it| it.text);
        let notes = notes.filter(|it| it.starts_with("the variable"));
        (loaded.settings.trace_export, notes.collect())
    }

    #[test]
    fn an_endpoint_or_the_exporter_turns_tracing_on() {
        const ON: &str = "OTEL_EXPORTER_OTLP_ENDPOINT=http://c:1/base/";
        for (words, url, warnings) in [
            (
                "OTEL_SERVICE_NAME=a OTEL_EXPORTER_OTLP_ENDPOINT=".to_owned(),
                None,
                0,
            ),
            (ON.to_owned(), Some("http://c:1/base/v1/traces"), 0),
            (
                format!("{ON} OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://d/x"),
                Some("http://d/x"),
                0,
            ),
            (
                format!("{ON} otel.exporter.otlp.endpoint=http://e"),
                Some("http://e/v1/traces"),
                0,
            ),
            (
                "OTEL_TRACES_EXPORTER=console,OTLP".to_owned(),
                Some(DEFAULT_URL),
                0,
            ),
            (format!("{ON} OTEL_SDK_DISABLED=TRUE"), None, 0),
            (format!("{ON} OTEL_TRACES_EXPORTER=none"), None, 0),
            (format!("{ON} OTEL_TRACES_EXPORTER=zipkin"), None, 1),
            (format!("{ON} OTEL_EXPORTER_OTLP_PROTOCOL=grpc"), None, 1),
            (
                format!("{ON} OTEL_EXPORTER_OTLP_PROTOCOL=http/json"),
                Some("http://c:1/base/v1/traces"),
                1,
            ),
        ] {
            let (export, notes) = read(&words);
            assert_eq!(export.as_ref().map(|it| it.url.as_str()), url, "{words}");
            assert_eq!(notes.len(), warnings, "{words}: {notes:?}");
        }
    }

    #[test]
    fn a_bad_value_gets_a_warning_and_the_default() {
        let clean = read("OTEL_TRACES_EXPORTER=otlp").0;
        for word in [
            "OTEL_BSP_MAX_QUEUE_SIZE=0",
            "OTEL_BSP_MAX_QUEUE_SIZE=1000001",
            "OTEL_BSP_SCHEDULE_DELAY=5s",
            "OTEL_EXPORTER_OTLP_TIMEOUT=-1",
            "OTEL_EXPORTER_OTLP_COMPRESSION=zstd",
            "OTEL_EXPORTER_OTLP_HEADERS=secret",
            "OTEL_EXPORTER_OTLP_CLIENT_KEY=key.pem",
            "OTEL_TRACES_SAMPLER=xray",
            "OTEL_TRACES_SAMPLER=parentbased_traceidratio OTEL_TRACES_SAMPLER_ARG=NaN",
        ] {
            let (export, notes) = read(&format!("OTEL_TRACES_EXPORTER=otlp {word}"));
            assert_eq!((&export, notes.len()), (&clean, 1), "{word}");
            assert!(!notes[0].contains("secret"), "{notes:?}");
        }
    }

    #[test]
    fn lists_are_decoded_and_secrets_are_not_shown() {
        let words = "OTEL_EXPORTER_OTLP_ENDPOINT=https://ann:secret@c OTEL_EXPORTER_OTLP_HEADERS=Authorization=Basic%20secret=, \
            OTEL_TRACES_SAMPLER=TraceIdRatio OTEL_TRACES_SAMPLER_ARG=0.25";
        let export = read(words).0.expect("it is on");
        assert_eq!(
            export.headers,
            [("Authorization".into(), "Basic secret=".into())]
        );
        assert_eq!(export.sampler, Sampler::new(false, 0.25));
        assert_eq!(
            format!("{export:?}"),
            r#"TraceExport { url: "https://c", .. }"#
        );
    }
}
