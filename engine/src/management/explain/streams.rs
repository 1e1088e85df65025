// SPDX-License-Identifier: Apache-2.0
//! The named consumers of the history of an address.

use hind_model::finding::Cause;

use super::Scene;
use super::report::Report;
use super::wording::{counted, duration, excerpt};
use crate::history::lag::{Lag, NEAR};
use crate::paging::history::history_settings;
use crate::routing::plan::is_read_as_stream;

/// The most consumers that are named.
const LISTED_MAX: usize = 5;

pub(super) fn check(of: Scene<'_>, address: &str, report: &mut Report) {
    let histories = of.store.histories();
    let Some(history) = histories.named(address) else {
        return;
    };
    let (settings, count) = (
        history_settings(of.store.settings(), address),
        history.end() - history.bounds().first,
    );
    let lags = histories
        .offsets(history)
        .take(of.examined_max())
        .map(|it| {
            (
                Lag::of(of.store, (history, settings), it, of.wall),
                &it.name,
            )
        });
    let mut lags = Vec::from_iter(lags.filter(|it| it.0.messages + it.0.missed > 0));
    lags.sort_by_key(|it| std::cmp::Reverse((it.0.percent, it.0.messages)));
    for (place, (lag, name)) in lags.into_iter().take(LISTED_MAX).enumerate() {
        let state = if lag.is_connected {
            "is connected"
        } else {
            "is not connected"
        };
        let outlook = match (lag.missed, lag.percent) {
            (1.., _) => format!(
                " Retention has deleted {} that it had not read.",
                counted(lag.missed, "message")
            ),
            (0, 0) => String::new(),
            (0, percent) => format!(" That is {percent}% of what the history's limits allow."),
        };
        let text = format!(
            "The stream consumer {} of {} {state}, and is behind by {} and {}.{outlook}",
            excerpt(name),
            excerpt(address),
            counted(lag.messages, "message"),
            duration(lag.millis.max(1))
        );
        let remedy = "Start the consumer or make it faster, raise the history's limits, or set history-keep-unread. If the name is no longer used, remove its offset.";
        report.add_if(
            place == 0 && lag.percent >= NEAR,
            Cause::StreamLag,
            text,
            remedy,
        );
    }
    if count > 0 && !of.router.cluster.members.is_empty() && is_read_as_stream(of.store, address) {
        report.notes.push(format!("This node has its own part of the history of {}, with {}. A stream consumer on another node does not get them.", excerpt(address), counted(count, "message")));
    }
}
