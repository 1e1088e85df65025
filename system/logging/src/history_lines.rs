// SPDX-License-Identifier: Apache-2.0
//! The log lines about histories and their readers.

use hind_engine::journal::file::File;
use hind_engine::notice::history::{HistoryEvent, ReplayEnd, ReplayReport};

use super::catalogue::histories;
use super::line::Line;

/// The line for an event.
pub(super) fn line(event: HistoryEvent) -> Line {
    match event {
        HistoryEvent::Damaged { address, page, offsets, why } => histories::DAMAGED.line(format!(
            "Offsets {} to {} of the history of address {address} cannot be read from {}: {why}. Stream consumers and \
             replays skip them; check the disk.",
            offsets.start,
            offsets.end - 1,
            File::Page(page).name()
        )),
        HistoryEvent::Missing { files, first } => histories::MISSING.line(format!(
            "{} is missing from the paging directory (missing files of histories: {files}). Stream consumers wait for \
             them, and replays skip their messages. Put the files back, or run `artemis data give-up`.",
            File::Page(first).name()
        )),
        HistoryEvent::Missed { address, consumer, offsets } => histories::MISSED.line(format!(
            "Offsets {} to {} of the history of address {address} are deleted, so {} goes on at offset {}. Raise the limits \
             of the history if it needs such messages.",
            offsets.start,
            offsets.end - 1,
            consumer.map_or_else(|| "a stream consumer".into(), |it| format!("stream consumer {it}")),
            offsets.end
        )),
        HistoryEvent::DiskShort => histories::DISK_SHORT.line(
            "The disk is nearly full, so the oldest history is deleted before its limits are reached. Free space, or lower \
             the limits.",
        ),
        HistoryEvent::Suspended => histories::SUSPENDED.line(
            "The other broker of the pair is of an older release, which cannot read histories. No history is kept until you \
             upgrade it.",
        ),
        HistoryEvent::TooMany(address) => histories::TOO_MANY.line(format!(
            "The histories have reached their limit of memory, so address {address} and further ones get none. Set \
             history-enabled to false for short-lived addresses."
        )),
        HistoryEvent::Purged { address, messages } => {
            histories::PURGED.line(format!("The history of address {address} is purged; deleted messages: {messages}."))
        }
        HistoryEvent::ReplayStarted(it) => histories::REPLAY_STARTED.line(format!(
            "{} starts at offset {} for user {}.",
            subject(&it),
            it.offset,
            if it.user.is_empty() { "anonymous" } else { &it.user }
        )),
        HistoryEvent::ReplayWaits(it, why) => histories::REPLAY_WAITS.line(format!(
            "{} waits at offset {}, because {why}. Make room, or cancel the replay.",
            subject(&it),
            it.offset
        )),
        HistoryEvent::ReplayEnded(report, end) => end_line(&report, end),
    }
}

fn subject(replay: &ReplayReport) -> String {
    let (id, address, target) = (replay.id, &replay.address, &replay.target);
    format!("Replay {id} of the history of address {address} to {target}")
}

fn end_line(replay: &ReplayReport, end: ReplayEnd) -> Line {
    let ReplayReport {
        offset,
        messages,
        unrouted,
        deleted,
        damaged,
        ..
    } = *replay;
    let subject = subject(replay);
    let how = match end {
        ReplayEnd::Done if unrouted + deleted + damaged == 0 => {
            return histories::REPLAY_DONE
                .line(format!("{subject} is done; sent messages: {messages}."));
        }
        ReplayEnd::Done => "is done, but some messages are missing".to_owned(),
        ReplayEnd::Cancelled => format!("is cancelled at offset {offset}"),
        ReplayEnd::Failed(why) => format!("has failed at offset {offset}: {why}"),
    };
    histories::REPLAY_INCOMPLETE.line(format!(
        "{subject} {how}. Sent messages: {messages}, of which no queue took {unrouted}; skipped as deleted: {deleted}, as \
         damaged: {damaged}."
    ))
}
