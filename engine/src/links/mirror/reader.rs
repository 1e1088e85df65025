// SPDX-License-Identifier: Apache-2.0
//! Runs a [`Cursor`] for a mirror: a portion at a time, within the work budget.

use std::sync::Arc;

use hind_model::message::Message;

use crate::journal::record::PagePlace;
use crate::paging::{Depager, Reader};
pub(crate) use crate::queue::cursor::PageRead as Read;
use crate::queue::cursor::{Cursor, Found, Next};
use crate::store::Store;
use crate::turn::Turn;

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 256 * 1024;
/// The most messages that one portion takes from memory. A smaller budget lowers the number.
const PORTION: usize = 256;

/// The result of [`next_portion`].
pub(super) enum Portion<T> {
    /// Each message is on its queue now. There may be none.
    Messages(Vec<T>),
    /// The disk is reading.
    Waiting,
    /// There is no further message at present.
    End,
}

/// A message in a page.
#[derive(Clone, Debug)]
pub(super) struct Paged {
    pub place: PagePlace,
    /// The file offset of the message, or of an earlier one.
    pub offset: u64,
    pub message: Arc<Message>,
}

impl Paged {
    pub fn of(found: Found) -> Option<Self> {
        Some(Self {
            place: found.place?,
            offset: found.offset,
            message: found.message,
        })
    }
}

/// The next messages, as `convert` returns them. A portion includes all of a page read, so an idle cursor holds no buffer.
pub(super) fn next_portion<T>(
    cursor: &mut Cursor,
    store: &mut Store,
    depager: &mut Depager,
    convert: impl Fn(Found) -> Option<T>,
    turn: &mut Turn<'_>,
) -> Portion<T> {
    let queue = cursor.queue().and_then(|id| store.queue(id));
    let (mut messages, mut examined) = (Vec::new(), 0);
    while examined < PORTION.min(store.portion()) || cursor.has_buffer() {
        match cursor.next(queue, store.pages(), None) {
            Next::Message(found) => messages.extend(convert(found)),
            Next::Skipped => {}
            _ if examined > 0 => break,
            Next::Read(place, at_least) => {
                depager.request_read(
                    store.state(),
                    Reader::Mirror,
                    place,
                    at_least.max(CHUNK),
                    turn,
                );
                cursor.begin_read();
                return Portion::Waiting;
            }
            Next::Waiting => return Portion::Waiting,
            Next::End => return Portion::End,
        }
        examined += 1;
    }
    store.spend_each(1 + examined);
    Portion::Messages(messages)
}
