// SPDX-License-Identifier: Apache-2.0
//! Bodies that cannot be read at present. No message is removed for that: its download waits, or the message is postponed.

use hind_model::event::Event;
use hind_model::id::{ConnectionId, DownloadId, LargeId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::LargeMessages;
use super::download::Read;
use crate::clients::Clients;
use crate::journal::retry::{self, PASSED_OVER_DELAY};
use crate::store::Store;
use crate::turn::Turn;

/// The reads that wait for a retry, by body. Each later read of such a body joins them, so that windows stay in order.
#[derive(Debug, Default)]
pub(super) struct Stalls {
    reads: OrderedMap<LargeId, Vec<Read>>,
    /// A retry is scheduled whenever the last read of a stalled body has come back.
    due: OrderedSet<(Instant, LargeId)>,
}

impl LargeMessages {
    /// Lets queues go on without a body whose read at `offset` keeps failing; `None` ends that.
    pub(crate) fn set_passed_over(&mut self, body: LargeId, offset: Option<u64>) {
        match offset {
            Some(offset) => self.passed_over.insert(body, offset),
            None => self.passed_over.remove(&body),
        };
    }

    /// When failed reads are to be repeated.
    pub(crate) fn retry_deadline(&self) -> Option<Instant> {
        self.stalls.due.first().map(|(at, _)| *at)
    }

    pub(super) fn is_stalled(&self, body: LargeId) -> bool {
        self.stalls.reads.contains_key(&body)
    }

    /// Keeps a completed read for the next retry of its body.
    pub(super) fn stall(&mut self, read: Read) {
        let reads = self.stalls.reads.entry(read.body.id).or_default();
        reads.push(read);
    }

    /// A read of the body has come back. Schedules the retry if the body is stalled and that read was the last.
    pub(super) fn schedule_retry(&mut self, body: LargeId, now: Instant) {
        if let Some(first) = self.stalls.reads.get(&body).and_then(|it| it.first())
            && !self.is_reading(body)
        {
            let at = now.after(retry::delay(first.retries));
            self.stalls.due.insert((at, body));
        }
    }

    /// Repeats the reads that are due, for the downloads that are still open.
    pub(crate) fn retry_reads(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        turn: &mut Turn<'_>,
    ) {
        while !store.is_exhausted()
            && let Some(&(at, body)) = self.stalls.due.first()
            && at <= turn.now.monotonic
        {
            self.stalls.due.remove(&(at, body));
            store.spend(1);
            if self.is_reading(body) {
                continue;
            }
            for read in self.stalls.reads.remove(&body).unwrap_or_default() {
                if read.is_awaited(clients) {
                    let retries = read.retries + 1;
                    self.request(Read { retries, ..read }, turn);
                }
            }
        }
    }

    /// Ends a download if its queue goes on without the body, and schedules the message for another attempt. Returns whether it
    /// has done so.
    pub(super) fn postpone(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        (from, id): (ConnectionId, DownloadId),
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(client) = clients.get_mut(from) else {
            return false;
        };
        let download = client.downloads.get(&id).copied();
        let Some(download) = download.filter(|it| self.passed_over.contains_key(&it.body.id))
        else {
            return false;
        };
        let queue = client.consumers.get(&download.consumer);
        let queue = queue.and_then(|it| store.queue(*it));
        let is_browser =
            queue.is_some_and(|it| it.browsers().contains_key(&(from, download.consumer)));
        if !is_browser && !queue.is_some_and(|it| it.may_pass_over()) {
            return false;
        }
        // Without its delivery, the download holds the only reference to the message.
        let taken = download.take_delivery(store, clients, from);
        if taken.is_none() && !is_browser {
            return false;
        }
        self.close_download(store, clients, from, id, turn);
        turn.events.push((from, Event::DownloadFailed(id)));
        if let Some((id, message)) = taken
            && let Some(queue) = store.queue_mut(id)
        {
            queue.hold(message);
            queue.set_delivery_time(message, turn.wall().stamp_after(PASSED_OVER_DELAY));
            queue.limit_delay(message, turn.now.monotonic.after(PASSED_OVER_DELAY));
            store.make_ready(id, message, turn.now);
            store.mark_dirty(id);
        }
        true
    }
}
