// SPDX-License-Identifier: Apache-2.0
//! `<journal-retention-directory>` and the `history-*` address settings.

use std::collections::BTreeMap;
use std::time::Duration;

use hind_model::history::settings::{HistoryOverrides, JournalRetention};

use crate::error::{Findings, Level};
use crate::value;
use crate::xml::Element;

/// Which addresses keep a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Histories {
    pub matches: Vec<(String, HistoryOverrides)>,
    pub retention: Option<JournalRetention>,
}

impl Histories {
    pub fn read(core: &Element, findings: &mut Findings) -> Self {
        let matches = matches(core);
        if matches.iter().any(|it| it.1.enabled == Some(true)) {
            warn_of_cluster(core, findings);
        }
        Self {
            matches,
            retention: retention(core, findings),
        }
    }
}

/// The history settings of every match that sets one. Of two equal matches the first applies.
fn matches(core: &Element) -> Vec<(String, HistoryOverrides)> {
    let mut all: BTreeMap<&str, HistoryOverrides> = BTreeMap::new();
    for setting in core
        .all("address-settings")
        .flat_map(|all| all.all("address-setting"))
    {
        let text = |name| setting.child(name).map(|it| it.text.as_str());
        let age = text("history-max-age").and_then(value::integer);
        let bytes = text("history-max-bytes").and_then(value::bytes);
        let history = HistoryOverrides {
            enabled: text("history-enabled").and_then(|it| value::boolean(it, true)),
            max_age: age.map(|it| limit(it).map(Duration::from_millis)),
            max_bytes: bytes.map(limit),
            keeps_unread: text("history-keep-unread").and_then(|it| value::boolean(it, true)),
            offset_max_idle: text("history-offset-max-idle")
                .and_then(value::integer)
                .map(|it| limit(it).map(Duration::from_millis)),
        };
        if let Some(pattern) = setting.attribute("match") {
            all.entry(&pattern.value).or_insert(history);
        }
    }
    all.retain(|_, it| *it != HistoryOverrides::default());
    Vec::from_iter(
        all.into_iter()
            .map(|(pattern, it)| (pattern.to_owned(), it)),
    )
}

/// The retention of the whole broker, if it is on.
fn retention(core: &Element, findings: &mut Findings) -> Option<JournalRetention> {
    let element = core.child("journal-retention-directory")?;
    if element.text.is_empty() {
        let note = "<journal-retention-directory> names no directory, so retention is off; name one to turn it on";
        findings.note(
            Level::Warn,
            &element.position,
            &element.name,
            note.to_owned(),
        );
        return None;
    }
    let note = "the directory of <journal-retention-directory> is not used; histories are kept in the paging directory";
    findings.note(
        Level::Info,
        &element.position,
        &element.name,
        note.to_owned(),
    );
    let text = |name| element.attribute(name).map(|it| it.value.as_str());
    let unit: u64 = match text("unit") {
        Some("SECONDS") => 1,
        Some("MINUTES") => 60,
        Some("HOURS") => 3_600,
        _ => 86_400,
    };
    let period = text("period").and_then(value::integer).and_then(limit);
    Some(JournalRetention {
        period: period.map(|it| Duration::from_secs(it.saturating_mul(unit))),
        storage_limit: text("storage-limit").and_then(value::bytes).and_then(limit),
    })
}

/// `None` for a number that turns a limit off.
fn limit(number: i64) -> Option<u64> {
    u64::try_from(number).ok().filter(|it| *it > 0)
}

/// Warns if producers may reach several nodes, each with a history of its own. A pair has a cluster connection too.
fn warn_of_cluster(core: &Element, findings: &mut Findings) {
    let is_paired = core.child("ha-policy").is_some_and(|it| {
        ["replication", "shared-store"]
            .iter()
            .any(|kind| it.child(kind).is_some())
    });
    let has_other_nodes = |connection: &&Element| {
        let listed = connection
            .all("static-connectors")
            .flat_map(|it| it.all("connector-ref"));
        !is_paired || listed.count() > 2
    };
    let mut connections = core
        .all("cluster-connections")
        .flat_map(|it| it.all("cluster-connection"));
    if let Some(connection) = connections
        .find(has_other_nodes)
        .filter(|_| core.child("connection-routers").is_none())
    {
        let note = "each node of a cluster has its own history, so a stream consumer gets only the messages that were sent to its node; \
            send the producers and consumers of a stream to one node with a <connection-router>";
        findings.note(
            Level::Warn,
            &connection.position,
            "history-enabled",
            note.to_owned(),
        );
    }
}
