// SPDX-License-Identifier: Apache-2.0
//! The one rule for management's access to bodies and properties: it follows the access to a queue's `browse`.
//!
//! The engine and the web server each give the [`Verdict`]s of their own access rules, and [`Reading::allows`] decides. See
//! "Reading messages" in `docs/reference/jolokia.md`.

use super::declaration::{Shown, counterpart, notes_on};
use crate::address::name::split_fqqn;
use crate::json::Json;

/// The operation of a queue whose access rules decide.
pub const BROWSE: &str = "browse";

/// The findings that quote a property: the cause, and a text and a remedy without it.
const QUOTING_FINDINGS: [(&str, &str, &str); 3] = [
    (
        "dead-letters",
        "The queue holds dead letters. Only a user who may browse the queue sees where they came from.",
        "Examine them, and retry them when their cause is mended.",
    ),
    (
        "group-pinned",
        "A group is pinned to a consumer that takes no messages. Only a user who may browse the queue sees which group.",
        "Close that consumer's connection, or reset the group.",
    ),
    (
        "missing-role",
        "BrokerMessageAuthorizationPlugin holds back a message that requires a role. Only a user who may browse the queue \
         sees which role.",
        "Add a consumer whose user has that role.",
    ),
];

/// What one set of access rules says about a user's call of one method.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Verdict {
    /// The user may call it.
    pub is_granted: bool,
    /// The deciding rule names the method, instead of covering it with others.
    pub is_by_name: bool,
}

impl Verdict {
    /// Whether a rule names the method and grants it. The rules of other methods then do not apply.
    pub fn grants_by_name(self) -> bool {
        self.is_granted && self.is_by_name
    }

    /// Whether a rule names the method and denies it.
    pub fn denies_by_name(self) -> bool {
        !self.is_granted && self.is_by_name
    }
}

/// The queues whose messages a call shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Queues<'a> {
    /// The one on which it is made.
    Own,
    /// Those of this address, and the one of the same name even if it is gone: a history outlasts an auto-deleted queue.
    OfAddress(&'a str),
    /// Any.
    All,
    /// Those that its findings concern. The call is not refused; its result passes [`conceal_findings`].
    OfFindings,
}

/// A call whose result shows bodies or properties.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Reading<'a> {
    /// Where the caller needs [`BROWSE`].
    pub queues: Queues<'a>,
    /// Rules such as `list*` grant the method in Artemis, and hold unless a rule denies `browse` by name.
    has_own_grant: bool,
}

impl<'a> Reading<'a> {
    /// What the call of an operation or getter reads; `None` if it shows nothing of a message.
    pub fn of(method: &str, arguments: &'a [Json]) -> Option<Self> {
        let mut texts = arguments.iter().filter_map(Json::as_text);
        let queues = match notes_on(method).find_map(|notes| notes.shown)? {
            Shown::Nothing => return None,
            Shown::Findings => Queues::OfFindings,
            Shown::Matches if texts.all(|it| it.trim().is_empty()) => return None,
            Shown::Messages | Shown::Matches => Queues::Own,
            Shown::History => Queues::OfAddress(texts.next().unwrap_or_default()),
            Shown::Transactions => Queues::All,
        };
        Some(Self {
            queues,
            has_own_grant: counterpart(method).unwrap_or(method) != BROWSE,
        })
    }

    /// Whether a user who may call the method may see a queue's messages by it. `own` is the verdict on that method, and
    /// `browse` the one on the queue's [`BROWSE`].
    pub fn allows(self, own: Verdict, browse: Verdict) -> bool {
        browse.is_granted || own.grants_by_name() || self.has_own_grant && !browse.is_by_name
    }
}

/// Rewords the findings that quote a property of a queue whose [`BROWSE`] `is_denied`. `result` is that of `explainQueue` or
/// `explainBroker`, so the findings of other nodes are covered, whatever their release.
pub fn conceal_findings(result: &mut Json, mut is_denied: impl FnMut(&str) -> bool) {
    let Some(Ok(mut report)) = result.as_text().map(Json::parse) else {
        return;
    };
    let asked = report.get("queue").cloned();
    let Some(Json::List(findings)) = member(&mut report, "findings") else {
        return;
    };
    for finding in findings {
        let cause = finding.get("cause").and_then(Json::as_text);
        let Some((_, text, remedy)) = QUOTING_FINDINGS.into_iter().find(|it| Some(it.0) == cause)
        else {
            continue;
        };
        let queue = finding.get("queue").or(asked.as_ref());
        let queue = queue.and_then(Json::as_text).unwrap_or_default();
        if is_denied(queue) || split_fqqn(queue).1.is_some_and(&mut is_denied) {
            for (name, words) in [("text", text), ("remedy", remedy)] {
                if let Some(value) = member(finding, name) {
                    *value = words.into();
                }
            }
        }
    }
    *result = report.to_string().into();
}

/// Takes the quoted lines of the log out of a result of `explainBroker`, for a user who may not read the log.
pub fn conceal_log(result: &mut Json) {
    let Some(Ok(mut report)) = result.as_text().map(Json::parse) else {
        return;
    };
    for list in ["findings", "warnings"] {
        if let Some(Json::List(items)) = member(&mut report, list) {
            for lines in items.iter_mut().filter_map(|it| member(it, "logged")) {
                *lines = Json::List(Vec::new());
            }
        }
    }
    *result = report.to_string().into();
}

fn member<'a>(object: &'a mut Json, name: &str) -> Option<&'a mut Json> {
    let Json::Object(members) = object else {
        return None;
    };
    let found = members.iter_mut().find(|(own, _)| own == name);
    found.map(|(_, value)| value)
}
