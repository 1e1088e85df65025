// SPDX-License-Identifier: Apache-2.0
//! `/metrics` for Prometheus, with the names and labels of Artemis's Micrometer gauges. `docs/reference/metrics.md` lists them.
//!
//! The text of 50,000 queues exceeds 100 MB. So a scrape copies the values into a compact `Table`, a portion per turn, and
//! the text is written while it is sent.

mod broker;
mod families;
#[cfg(test)]
mod reference_page;
mod table;
#[cfg(test)]
mod tests;
mod text;

use std::sync::{Arc, Weak};
use std::time::Duration;

use hind_model::management::{Cause, Fault};
use http::header::{CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, StatusCode};
use tokio::sync::Mutex;

use crate::broker::Management;
use crate::status::{Monitor, Role};
use crate::{Request, Response, reply};
use table::Table;
use text::{Format, Text};

pub use table::Remainder;

/// A table that is still being sent is shared with later scrapes for this long.
const FRESH_FOR: Duration = Duration::from_secs(1);
/// The tables that may be in memory at a time. Only clients that read slowly keep one for long.
const TABLES_MAX: usize = 4;
/// The long responses that may be in progress at a time. Each has buffers, and perhaps a compressor.
const READERS_MAX: usize = 16;

/// Answers scrapes.
///
/// *Invariants*: one table is collected at a time, however many scrapes there are; none is kept after it has been sent.
#[derive(Debug, Default)]
pub struct Metrics {
    /// The tables that may still be in use, oldest first, each with the uptime at which it was complete.
    tables: Mutex<Vec<(Weak<Table>, Duration)>>,
}

impl Metrics {
    /// Answers a scrape; `management` must be allowed to read everything. A long text continues in the [`Remainder`] among
    /// the response's extensions, which the server must send after the body.
    pub async fn handle(
        &self,
        management: Management<'_>,
        monitor: &dyn Monitor,
        request: &Request,
    ) -> Response {
        let table = match self.table(management, monitor).await {
            Ok(Some(table)) => table,
            Ok(None) => return busy(),
            Err(fault) => return reply::text(StatusCode::INTERNAL_SERVER_ERROR, &fault.message),
        };
        let (status, format) = (monitor.status(), Format::accepted_by(request));
        let mut text = Text::new(format, &status.name);
        broker::write(&mut text, &status, monitor);
        text.by_label(
            ("artemis_findings", "cause"),
            "Findings of this broker that hind why lists; a cause without any has no sample",
            table.findings.with(&status.findings(monitor)),
        );
        let (body, remainder) = table::begin(table, text);
        let mut response = Response::new(body);
        let content_type = HeaderValue::from_static(format.content_type());
        response.headers_mut().insert(CONTENT_TYPE, content_type);
        if let Some(remainder) = remainder {
            response.extensions_mut().insert(remainder);
        }
        response
    }

    /// The values that only the node knows; `None` while too many scrapes are in progress.
    async fn table(
        &self,
        management: Management<'_>,
        monitor: &dyn Monitor,
    ) -> Result<Option<Arc<Table>>, Fault> {
        let status = monitor.status();
        // A query would wait, and the rest of the metrics says why.
        if status.is_turn_stuck() || status.role == Role::Starting {
            return Ok(Some(Arc::default()));
        }
        let mut tables = self.tables.lock().await;
        tables.retain(|(table, _)| table.strong_count() > 0);
        let readers = tables.iter().map(|(table, _)| table.strong_count());
        if readers.sum::<usize>() >= READERS_MAX {
            return Ok(None);
        }
        let fresh = tables
            .last()
            .filter(|(_, at)| *at + FRESH_FOR > status.uptime);
        if let Some(table) = fresh.and_then(|(table, _)| table.upgrade()) {
            return Ok(Some(table));
        }
        if tables.len() >= TABLES_MAX {
            return Ok(None);
        }
        let table = Arc::new(match Table::collect(management, &status.name).await {
            Err(fault) if fault.cause == Cause::Passive => Table::default(),
            collected => collected?,
        });
        tables.push((Arc::downgrade(&table), monitor.status().uptime));
        Ok(Some(table))
    }
}

fn busy() -> Response {
    let why = "Too many earlier scrapes are still being read";
    let mut response = reply::text(StatusCode::SERVICE_UNAVAILABLE, why);
    let seconds = HeaderValue::from_static("5");
    response.headers_mut().insert(RETRY_AFTER, seconds);
    response
}
