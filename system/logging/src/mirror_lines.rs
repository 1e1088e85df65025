// SPDX-License-Identifier: Apache-2.0
//! The log lines about mirrors.

use hind_engine::notice::site::MirrorNotice;
use hind_model::site::mirror::queue_name;

use super::catalogue::mirrors;
use super::line::Line;

/// The line for an event. `name` is the mirror's connection at its source, and otherwise the node id of the other site.
pub(super) fn line(name: &str, notice: MirrorNotice) -> Line {
    match notice {
        MirrorNotice::Postponed => mirrors::POSTPONED.line(format!(
            "Mirror {name} waits until a backup of this release is in sync, and then sends all messages. Start or upgrade the backup."
        )),
        MirrorNotice::BacklogQueued => mirrors::BACKLOG_QUEUED.line(format!("Mirror {name} has queued its backlog")),
        MirrorNotice::SyncTimedOut(limit) => mirrors::SYNC_TIMED_OUT.line(format!(
            "The target of mirror {name} has not confirmed within {} ms. The mirror is asynchronous until the target has caught \
             up; check the target and the connection.",
            limit.as_millis()
        )),
        MirrorNotice::SyncSuspended => mirrors::SYNC_SUSPENDED.line(format!(
            "A forced switch has suspended sync for mirror {name}. Confirmed messages are only at this site until the target has caught up."
        )),
        MirrorNotice::Returning => mirrors::RETURNING.line(format!(
            "The other site, node {name}, may have taken over. This broker serves clients, but does not bridge or expire its old messages \
             until it has caught up with that site. If that site is lost, run `hind site switch --force`."
        )),
        MirrorNotice::Behind => mirrors::BEHIND.line(format!(
            "Node {name} knows a later state of this broker, so this broker has lost data. Its deletions since its start do not count at \
             that site. Follow the recovery with `hind site status`."
        )),
        MirrorNotice::CaughtUp => mirrors::CAUGHT_UP.line(format!("This broker has caught up with node {name}, and bridges and expires its old messages again")),
        MirrorNotice::Adopted(former) => mirrors::ADOPTED.line(format!(
            "This broker has taken the place of node {former}, and adopts its messages from node {name}"
        )),
        MirrorNotice::Switched { term, is_active, is_exclusive } => mirrors::SWITCHED.line(format!(
            "Site switch with node {name}, term {term}: {}{}",
            match is_active {
                Some(true) => "this site is active",
                Some(false) => "the other site is active",
                None => "each site bridges and expires its own messages",
            },
            if is_exclusive { ", and only the active site delivers" } else { "" }
        )),
        MirrorNotice::NotMet => mirrors::NOT_MET.line(format!(
            "The user of the mirror from node {name} may not exchange the sites' status, so a restore of that node goes unnoticed. Grant the \
             user `send` in a security setting that names the mirror's address."
        )),
        MirrorNotice::SyncResumed => mirrors::SYNC_RESUMED.line(format!("Mirror {name} has caught up, and is synchronous again")),
        MirrorNotice::Removed { events } => mirrors::REMOVED.line(format!(
            "Mirror {name} is no longer configured, and its target misses all further changes. Delete its queue {}, which has \
             {events} events.",
            queue_name(name)
        )),
        MirrorNotice::TooManyEarly(limit) => mirrors::TOO_MANY_EARLY.line(format!(
            "The mirror from node {name} has acknowledged more than {limit} messages that have not arrived. The oldest \
             acknowledgements are forgotten; if their messages still arrive, they stay."
        )),
        MirrorNotice::EventsLost => mirrors::EVENTS_LOST.line(format!(
            "Events were removed from the queue of mirror {name}, so its target differs. The next comparison repairs a Hind target; \
             for any other, run `hind check mirror`."
        )),
        MirrorNotice::TransactionSplit => mirrors::TRANSACTION_SPLIT.line(format!(
            "A transaction from the mirror of node {name} exceeds what this broker can hold, and is applied in parts. A takeover \
             before its end can repeat work; use smaller transactions."
        )),
        MirrorNotice::TransactionAbandoned(events) => mirrors::TRANSACTION_ABANDONED.line(format!(
            "The mirror from node {name} has not returned to finish a transaction, so its {events} events are discarded. If the \
             node still returns, run `hind check mirror`."
        )),
        MirrorNotice::Repaired { sent, removed } => mirrors::REPAIRED.line(format!(
            "Mirror {name} has repaired its target: it has sent {sent} messages, and removed {removed}"
        )),
        MirrorNotice::Differs { withheld, unknown, queue } => mirrors::DIFFERS.line(format!(
            "The target of mirror {name} differs{}. It lacks {withheld} messages that its own consumers may have had, and keeps \
             {unknown} that this broker may have lost. Run `hind why`.",
            queue.map_or_else(String::new, |it| format!(", first on queue {it}"))
        )),
        MirrorNotice::UnknownQueue(queue) => mirrors::UNKNOWN_QUEUE.line(format!(
            "The mirror from node {name} has acknowledged a message on queue {queue}, which does not exist here. Such \
             acknowledgements are ignored; create the queue, or set queue-creation."
        )),
    }
}
