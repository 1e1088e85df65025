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
        Self {
            matches: matches(core),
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
