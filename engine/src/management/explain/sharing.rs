// SPDX-License-Identifier: Apache-2.0
//! Notes on a queue that delivers, but not to every consumer or not at once.

use std::cmp::Reverse;

use hind_model::finding::Cause;

use super::Subject;
use super::report::Report;
use super::wording::{counted, excerpt};

pub(super) fn note(of: Subject<'_>, report: &mut Report) {
    if !report.has(Cause::ExclusivePinned) {
        report.notes.extend(exclusive(of).or_else(|| preferred(of)));
    }
    if report.findings.is_empty() {
        report.notes.extend(backlog(of));
    }
}

fn exclusive(of: Subject<'_>) -> Option<String> {
    let all = of.queue.consumers().len();
    let (connection, _) = of.queue.exclusive_consumer().filter(|_| all > 1)?;
    Some(format!(
        "The consumer on {} is exclusive, so it alone of the queue's {all} consumers gets messages.",
        of.connection(connection)
    ))
}

/// The consumer of the highest priority that has had a message since one of a lower priority last did.
fn preferred(of: Subject<'_>) -> Option<String> {
    let served = of.consumers().filter(|(_, it)| it.delivered_at().is_some());
    let (key, first) = served.max_by_key(|(_, it)| (it.priority, it.delivered_at()))?;
    let passed_over = of
        .consumers()
        .filter(|(_, it)| it.priority < first.priority && it.delivered_at() < first.delivered_at());
    let (other_key, other) =
        passed_over.min_by_key(|(_, it)| (it.delivered_at(), Reverse(it.priority)))?;
    let selector = first
        .selector
        .as_ref()
        .map(|it| format!(" and that matches {}", excerpt(it.text())));
    Some(format!(
        "The consumer on {} has priority {}, so it gets every message for which it has credit{}. The consumer on {} has priority {}, and gets only the rest.",
        of.connection(key.0),
        first.priority,
        selector.unwrap_or_default(),
        of.connection(other_key.0),
        other.priority
    ))
}

/// The checks examine only the first messages in memory, so a queue without a finding may still have some that do not move.
fn backlog(of: Subject<'_>) -> Option<String> {
    let paged = of.messages.saturating_sub(of.queue.len() as u64);
    let waiting = of.queue.ready_len() as u64 + paged;
    if waiting == 0 || of.queue.consumers().is_empty() || of.holds_by_design() {
        return None;
    }
    let state = match of.is_flowing() {
        true => "and its consumers are working",
        false => {
            "and its consumers have taken none lately. Check their selectors against the paged messages"
        }
    };
    Some(format!(
        "The queue has a backlog of {}, {state}.",
        counted(waiting, "message")
    ))
}
