// SPDX-License-Identifier: Apache-2.0
//! Compares and refills histories, and mirrors their stored offsets. One *pass* does that for one history.
//!
//! ```text
//! source                                    target
//! Open                               ─▶     ◀─ Opened: how far earlier passes have got
//! List of the messages since, Match  ─▶     ◀─ Matched: it has found these, and lacks those
//! the missing messages, List, Match  ─▶     ◀─ Matched
//! Complete, Offsets, Close           ─▶
//! ```
//!
//! The target stores the result as an [`Alignment`](crate::journal::record::Alignment). So each message is compared once, what
//! retention deletes afterwards does not return, and an offset of the source can be translated.
//!
//! A history can only be appended to. To keep its order, a target that lacks older messages leaves new ones out too, and gets all
//! from the next pass. That does not apply to a message whose client waits for the target.

mod alignment;
mod index;
mod matched;
mod matching;
mod message;
mod offsets;
mod pass;
mod source;
mod target;

use hind_model::message::Message;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId, Traits, queue_name};

use super::Parts;
use super::summary::{Key, origin_hash};
use crate::address::histories::History;
use crate::history::cursor::{CHUNK, Cursor, HistoryRead, Wanted};
use crate::links::mirror::reader::Read;
use crate::links::mirror::source::Jobs;
use crate::paging::Reader;
use crate::routing::plan::is_read_as_stream;
use crate::store::Store;
use crate::store::commit::mirror_command::send_command;
use crate::store::own_address::is_announced;
use crate::turn::Turn;
use message::Request;

pub(in crate::links::mirror) use source::Passes;
pub(in crate::links::mirror) use target::{Intake, Receiver};

/// Whether mirrors compare a history. One that is only for the replays of `journal-retention-directory` belongs to its site.
pub(crate) fn is_compared(store: &Store, history: &History) -> bool {
    let address = &history.bounds().address;
    is_announced(store.settings(), address)
        && (history.consumer_count() > 0 || is_read_as_stream(store, address))
}

/// Tells the mirrors of changed offsets and refilled histories.
pub(in crate::links::mirror) fn announce_changes(
    store: &mut Store,
    jobs: &mut [Jobs],
    turn: &mut Turn<'_>,
) {
    while let Some(history) = store.mirrors_mut().refilled.pop_first() {
        for it in &mut *jobs {
            it.schedule.histories.schedule(history, turn.now.monotonic);
        }
    }
    while !store.is_exhausted()
        && let Some(offset) = offsets::next_offset_change(store, turn)
    {
        for (index, it) in jobs.iter_mut().enumerate() {
            it.schedule
                .histories
                .offset_changed(store, index, &offset, turn);
        }
    }
}

/// `own` is the hash of this node's id.
fn key_of(message: &Message, own: u64) -> Key {
    MirrorId::of(message).map_or((own, message.id.0), |it| (origin_hash(it.origin), it.id))
}

/// Reads the next messages before `end`.
fn read(cursor: &mut Cursor, end: u64, to: &mut Parts<'_>, turn: &mut Turn<'_>) -> HistoryRead {
    let wanted = Wanted {
        reader: Reader::Mirror,
        end,
        bytes: CHUNK,
        filter: None,
    };
    cursor.advance(to.store, to.depager, &wanted, turn)
}

fn end_read(cursor: &mut Cursor, read: Read<'_>) {
    cursor.page_read(
        (read.page, read.offset),
        Ok((read.bytes, read.is_cut_short)),
    );
}

/// Puts a request on a mirror's queue. It is durable only if it belongs to no pass, and so has the serial number 0.
fn send(store: &mut Store, index: usize, serial: u64, request: &Request, turn: &mut Turn<'_>) {
    let source = &store.mirrors().sources[index];
    let event = MirrorEvent {
        extension: source.extension(Traits::default()),
        ..MirrorEvent::new(Action::Stream, turn.wall().stamp())
    };
    let mut command = event.command(&queue_name(&source.name), request.encode(serial));
    command.durable = serial == 0;
    send_command(store, index, command, turn);
    store.spend(4);
}
