// SPDX-License-Identifier: Apache-2.0
//! The log lines about mirrors.

use hind_engine::notice::site::MirrorNotice;
use hind_model::site::mirror::queue_name;

use super::catalogue::mirrors;
use super::line::Line;

/// The line for an event. `name` is the mirror's connection at its source, and the source's node id at its target.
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
