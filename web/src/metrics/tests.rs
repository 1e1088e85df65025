// SPDX-License-Identifier: Apache-2.0
//! Scrapes of a scripted broker.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use hind_model::json::Json;
use hind_model::management::{Answer, Caller, Kind, Query, Row};
use hind_model::security::user::Identity;

use super::*;
use crate::broker::{Broker, Pending};
use crate::status::Status;

/// One item, with the members that any of the three lists of states needs.
const STATES: &str = r#"[{"mirror":{},"policies":[{}],"connected":true,"lag":0,"lagMillis":0,"retentionPercent":0}]"#;

/// Each queue has an address of its name. Every number is 1,500, and names that start with `hidden` have no metrics.
#[derive(Default)]
pub(super) struct Scripted {
    /// Replaces the status of a plain active broker. The broker then also has a bridge, a site and a stream consumer.
    pub monitor: Option<Box<dyn Monitor>>,
    queues: Vec<String>,
    turn_busy: Option<Duration>,
    seconds: AtomicU64,
    collections: AtomicU64,
}

impl Broker for Scripted {
    fn query<'a>(&'a self, _: &'a Caller, query: Query) -> Pending<'a, Result<Answer, Fault>> {
        let row = |name: &str, attributes: &[String]| {
            let values = attributes.iter().map(|attribute| match attribute.as_str() {
                "Address" => name.into(),
                "MetricsEnabled" => (!name.starts_with("hidden")).into(),
                "MessagesReplaced" if self.monitor.is_none() => Json::Null,
                "BridgeStates" | "SiteStates" | "StreamConsumerStates"
                    if self.monitor.is_some() =>
                {
                    Json::parse(STATES).expect("JSON")
                }
                _ => Json::Number(1_500),
            });
            let (name, values) = (name.into(), values.collect());
            Row { name, values }
        };
        let rows = match query {
            Query::Read(_, attributes) => vec![row("", &attributes)],
            Query::Rows {
                kind, attributes, ..
            } => {
                self.collections
                    .fetch_add(u64::from(kind == Kind::Queue), Ordering::Relaxed);
                self.queues
                    .iter()
                    .map(|name| row(name, &attributes))
                    .collect()
            }
            Query::Invoke(_, operation, _) => {
                assert_eq!(&*operation, "countFindings", "a scrape only reads");
                return Box::pin(std::future::ready(Ok(Answer::Value(
                    r#"{"paused":2}"#.into(),
                ))));
            }
        };
        Box::pin(std::future::ready(Ok(Answer::Rows { rows, next: None })))
    }
}

impl Monitor for Scripted {
    fn status(&self) -> Status {
        Status {
            name: "b".into(),
            role: Role::Active,
            uptime: Duration::from_secs(self.seconds.load(Ordering::Relaxed)),
            turn_busy: self.turn_busy,
            ..Status::default()
        }
    }
}

impl Scripted {
    pub fn with(queues: impl IntoIterator<Item = impl ToString>) -> Self {
        Self {
            queues: queues.into_iter().map(|it| it.to_string()).collect(),
            ..Self::default()
        }
    }

    fn scrape(&self, metrics: &Metrics, accept: &str) -> Response {
        let caller = Caller {
            identity: Identity::default(),
            remote: ([127, 0, 0, 1], 1).into(),
            needs_permission: false,
        };
        let management = Management {
            broker: self,
            caller: &caller,
        };
        let request = http::Request::builder().header("accept", accept);
        let request = request.body(bytes::Bytes::new()).expect("a request");
        let scrape = pin!(metrics.handle(
            management,
            self.monitor.as_deref().unwrap_or(self),
            &request
        ));
        match scrape.poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(response) => response,
            Poll::Pending => panic!("the scripted broker answers at once"),
        }
    }

    pub fn text(&self, accept: &str) -> String {
        let (mut head, body) = self.scrape(&Metrics::default(), accept).into_parts();
        let rest = head.extensions.remove::<Remainder>().into_iter().flatten();
        let pieces: Vec<_> = std::iter::once(body).chain(rest).collect();
        String::from_utf8(pieces.concat()).expect("UTF-8")
    }
}

#[test]
fn samples_have_artemiss_labels_with_their_values_escaped() {
    let text = Scripted::with(["q", "a\"b\\c\nd", "hidden"]).text("*/*");
    for expected in [
        r#"artemis_message_count{address="q",broker="b",queue="q"} 1500"#,
        r#"artemis_oldest_message_age_seconds{address="q",broker="b",queue="q"} 1.5"#,
        r#"artemis_address_size{address="a\"b\\c\nd",broker="b"} 1500"#,
        r#"artemis_authentication_count{broker="b",result="failure"} 1500"#,
        r#"artemis_role{broker="b",role="active"} 1"#,
        "# TYPE artemis_messages_added gauge",
        "# TYPE artemis_dropped_messages_total counter",
    ] {
        assert!(text.lines().any(|line| line == expected), "{expected}");
    }
    assert!(!text.contains("hidden") && !text.contains("artemis_replaced_messages_total{"));
}

#[test]
fn a_long_text_has_every_line_once_and_one_end() {
    let text = Scripted::with(0..500).text("application/openmetrics-text");
    let lines: BTreeSet<&str> = text.lines().collect();
    assert_eq!(lines.len(), text.lines().count());
    assert_eq!(
        text.matches(",queue=").count(),
        500 * (families::QUEUE.len() - 1)
    );
    assert!(lines.contains("# TYPE artemis_dropped_messages counter"));
    assert!(text.ends_with("\n# EOF\n"));
}

#[test]
fn openmetrics_is_sent_only_to_a_client_that_prefers_it() {
    let is_open = |accept| Scripted::default().text(accept).ends_with("# EOF\n");
    assert!(is_open(
        "application/openmetrics-text;version=1.0.0;q=0.5,text/plain;q=0.4,*/*;q=0.1"
    ));
    assert!(!is_open("application/openmetrics-text;q=0.2, text/plain"));
    assert!(!is_open("application/openmetrics-text; q=0"));
    assert!(!is_open("application/openmetrics-text;q=NaN"));
}

#[test]
fn overlapping_scrapes_share_a_table_and_slow_readers_keep_only_a_few() {
    let (broker, metrics) = (Scripted::with(0..500), Metrics::default());
    let mut unread = Vec::new();
    for _ in 0..TABLES_MAX {
        unread.extend((0..3).map(|_| broker.scrape(&metrics, "")));
        broker.seconds.fetch_add(1, Ordering::Relaxed);
    }
    assert!(unread.iter().all(|it| it.status() == StatusCode::OK));
    assert_eq!(
        broker.scrape(&metrics, "").status(),
        StatusCode::SERVICE_UNAVAILABLE
    );
    assert_eq!(
        broker.collections.load(Ordering::Relaxed),
        TABLES_MAX as u64
    );
    unread.clear();
    unread.extend((0..100).map(|_| broker.scrape(&metrics, "")));
    let answered = unread.iter().filter(|it| it.status() == StatusCode::OK);
    assert_eq!(answered.count(), READERS_MAX);
}

#[test]
fn a_scrape_reports_a_stuck_turn_without_waiting_for_it() {
    let mut broker = Scripted::with(["q"]);
    broker.turn_busy = Some(Duration::from_secs(2));
    let text = broker.text("");
    assert!(text.contains("artemis_fault{broker=\"b\",cause=\"turn-stuck\"} 1\n"));
    assert_eq!(broker.collections.load(Ordering::Relaxed), 0);
}
