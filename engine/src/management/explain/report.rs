// SPDX-License-Identifier: Apache-2.0
//! The findings of an explanation, and their JSON form, which also passes between nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::finding::{Cause, Class};
use hind_model::json::Json;
use hind_model::ordered::OrderedSet;

use crate::settings::store_and_forward::INFIX;

/// The result of `explainQueue`, `explainBroker` or `explainClient`.
#[derive(Debug, Default)]
pub(super) struct Report {
    /// The name that was asked for; `None` for the broker.
    pub asked: Option<String>,
    /// The messages and consumers of that queue, if it exists.
    pub counts: Option<(u64, usize)>,
    pub findings: Vec<Finding>,
    /// The findings about the broker that are left out.
    pub omitted: u64,
    /// Those of them that this node has left out, by cause.
    pub omitted_causes: BTreeMap<Cause, u64>,
    /// The warnings in the log that are no findings.
    pub warnings: Vec<Finding>,
    /// Remarks that are no fault.
    pub notes: Vec<String>,
    /// The refusals and disconnections; only `explainClient` has them.
    pub events: Option<Vec<Json>>,
}

#[derive(Debug, Default)]
pub(super) struct Finding {
    pub cause: Cause,
    /// The name of a cause that only a newer node knows.
    pub unknown_cause: Option<String>,
    pub text: String,
    /// One whole command if it begins with `hind `; otherwise a sentence.
    pub remedy: String,
    /// What a finding about the broker concerns.
    pub queue: Option<String>,
    pub address: Option<String>,
    /// The messages on that queue.
    pub messages: Option<u64>,
    /// The node id, in a cluster.
    pub node: Option<String>,
    /// The broker connection or bridge that is at fault. Several checks may come upon it, and it is listed once.
    pub culprit: Option<Culprit>,
    /// The id of a warning in the log, and its latest lines.
    pub log: Option<(String, Vec<String>)>,
}

/// What several findings can have in common, by its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Culprit {
    Connection(Arc<str>),
    /// By the name of its queue.
    Bridge(Arc<str>),
    SynchronousMirror(Arc<str>),
    /// The temporary queues that are gone. Each request may have had its own.
    FormerReplyQueues,
}

/// The place of a finding about the broker; the lowest is the most severe.
pub(super) type Severity = (Class, bool, Cause, Reverse<u64>);

impl Finding {
    /// Within a class, an empty queue comes last. The faults of bridges and links are ordered by the messages that they hold up.
    pub fn severity(&self) -> Severity {
        let place = match self.cause {
            cause if (Cause::BridgeStopped..=Cause::LinkRefused).contains(&cause) => {
                Cause::BridgeStopped
            }
            cause => cause,
        };
        let is_idle = self.class() == Class::Stuck && self.messages == Some(0);
        (
            self.class(),
            is_idle,
            place,
            Reverse(self.messages.unwrap_or(0)),
        )
    }

    pub fn class(&self) -> Class {
        self.cause.class()
    }

    fn to_json(&self, names_subject: bool) -> Json {
        let text = |it: &str| Json::from(it);
        let mut members = vec![
            (
                "cause",
                text(self.unknown_cause.as_deref().unwrap_or(self.cause.name())),
            ),
            ("text", text(&self.text)),
            ("remedy", text(&self.remedy)),
        ];
        if names_subject || self.queue.is_some() {
            members.push(("queue", self.queue.as_deref().into()));
            members.push(("address", self.address.as_deref().into()));
            members.extend(self.messages.map(|it| ("messageCount", it.into())));
        }
        if let Some((id, lines)) = &self.log {
            members.extend([("logID", text(id)), ("logged", lines.clone().into())]);
        }
        members.extend(self.node.as_deref().map(|it| ("node", text(it))));
        Json::object(members)
    }

    fn read(json: &Json) -> Option<Self> {
        let text = |name| Some(json.get(name)?.as_text()?.to_owned());
        let name = text("cause")?;
        let cause = Cause::named(&name);
        Some(Self {
            cause,
            unknown_cause: (cause == Cause::Unknown).then_some(name),
            text: text("text")?,
            remedy: text("remedy")?,
            queue: text("queue"),
            address: text("address"),
            messages: json
                .get("messageCount")
                .and_then(|it| it.as_number()?.try_into().ok()),
            node: None,
            culprit: None,
            log: match (text("logID"), json.get("logged")) {
                (Some(id), Some(Json::List(lines))) => {
                    Some((id, lines.iter().map(Json::to_word).collect()))
                }
                _ => None,
            },
        })
    }
}

impl Report {
    pub fn about(asked: &str) -> Self {
        Self {
            asked: Some(asked.to_owned()),
            ..Self::default()
        }
    }

    /// Adds a finding. If it quotes a message's property, [`hind_model::management::reading`] must list its cause.
    pub fn add(&mut self, cause: Cause, text: impl Into<String>, remedy: impl Into<String>) {
        self.findings.push(Finding {
            cause,
            text: text.into(),
            remedy: remedy.into(),
            ..Finding::default()
        });
    }

    /// Counts a finding that is left out.
    pub fn omit(&mut self, cause: Cause) {
        self.omitted += 1;
        *self.omitted_causes.entry(cause).or_default() += 1;
    }

    /// Names the culprit of the last finding.
    pub fn blame(&mut self, culprit: Culprit) {
        if let Some(last) = self.findings.last_mut() {
            last.culprit = Some(culprit);
        }
    }

    /// Adds a finding, or only its text as a note.
    pub fn add_if(
        &mut self,
        is_fault: bool,
        cause: Cause,
        text: String,
        remedy: impl Into<String>,
    ) {
        match is_fault {
            true => self.add(cause, text, remedy),
            false => self.notes.push(text),
        }
    }

    pub fn has(&self, cause: Cause) -> bool {
        self.findings.iter().any(|it| it.cause == cause)
    }

    /// How many findings each cause has, including those that are left out.
    pub fn counts_by_cause(&self) -> BTreeMap<Cause, u64> {
        let mut counts = self.omitted_causes.clone();
        for finding in &self.findings {
            *counts.entry(finding.cause).or_default() += 1;
        }
        counts
    }

    pub fn has_class(&self, class: Class) -> bool {
        self.findings.iter().any(|it| it.class() == class)
    }

    /// Puts the root causes of a queue first, or the most severe findings about the broker. Keeps the first finding of each culprit.
    pub fn sort(&mut self) {
        match self.asked {
            Some(_) => self.findings.sort_by_key(|it| it.cause),
            // Those of a client have the latest first.
            None if self.events.is_some() => {}
            None => self.findings.sort_by_cached_key(Finding::severity),
        }
        let mut seen = OrderedSet::new();
        self.findings
            .retain(|it| it.culprit.clone().is_none_or(|it| seen.insert(it)));
    }

    /// Every node has a store-and-forward queue of the same name for a node that is down. Of the empty ones, keeps only the
    /// first, and that only if no other holds messages. The findings are sorted.
    pub fn merge_lost_nodes(&mut self) {
        let mut seen = OrderedSet::new();
        self.findings.retain(|it| match &it.queue {
            Some(queue) if it.cause.name().starts_with("bridge-") && queue.contains(INFIX) => {
                seen.insert(queue.clone()) || it.messages != Some(0)
            }
            _ => true,
        });
    }

    pub fn to_json(&self) -> Json {
        let findings = self.findings.iter();
        let findings = findings.map(|it| it.to_json(self.asked.is_none()));
        let mut members = match &self.asked {
            Some(asked) => vec![
                ("queue", asked.as_str().into()),
                ("messageCount", self.counts.map(|it| it.0).into()),
                ("consumerCount", self.counts.map(|it| it.1).into()),
            ],
            None => vec![("count", (self.omitted + self.findings.len() as u64).into())],
        };
        members.push(("findings", Json::List(findings.collect())));
        members.push(("notes", self.notes.clone().into()));
        if !self.warnings.is_empty() {
            let warnings = self.warnings.iter().map(|it| it.to_json(false));
            members.push(("warnings", Json::List(warnings.collect())));
        }
        members.extend(self.events.clone().map(|it| ("events", Json::List(it))));
        Json::object(members)
    }

    /// Reads what [`Report::to_json`] of another node has written.
    pub fn read(json: &Json) -> Option<Self> {
        let list = |name| match json.get(name) {
            Some(Json::List(items)) => Some(items.iter()),
            _ => None,
        };
        let count = |name| u64::try_from(json.get(name)?.as_number()?).ok();
        let consumers = count("consumerCount").and_then(|it| usize::try_from(it).ok());
        let findings = Vec::from_iter(list("findings")?.filter_map(Finding::read));
        Some(Self {
            asked: json.get("queue").and_then(Json::as_text).map(str::to_owned),
            counts: count("messageCount").zip(consumers),
            omitted: count("count").map_or(0, |it| it.saturating_sub(findings.len() as u64)),
            findings,
            omitted_causes: BTreeMap::new(),
            warnings: list("warnings")
                .into_iter()
                .flatten()
                .filter_map(Finding::read)
                .collect(),
            events: list("events").map(|it| it.cloned().collect()),
            notes: list("notes")?.map(Json::to_word).collect(),
        })
    }
}
