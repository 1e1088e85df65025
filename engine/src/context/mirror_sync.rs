// SPDX-License-Identifier: Apache-2.0
//! The replies that wait for the target of a synchronous mirror.

use std::collections::VecDeque;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, MessageId};
use hind_model::ordered::OrderedMap;
use hind_model::time::Instant;

use super::Context;
use super::mirrors::Source;
use crate::state::State;
use crate::turn::Turn;

/// The clients that have caused events which a synchronous mirror has not confirmed. Their commands go on, so that many
/// messages share a round trip.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    /// The latest such event, until the commit of its cause names the client.
    pub unclaimed: Option<MessageId>,
    by_client: OrderedMap<ConnectionId, Hold>,
}

#[derive(Debug, Default)]
struct Hold {
    /// The client's latest event, and its time.
    latest: (MessageId, Instant),
    /// Each with the value that `latest` had.
    replies: VecDeque<((MessageId, Instant), Event)>,
    /// The client's next command waits, too.
    is_blocked: bool,
}

impl Holds {
    pub fn is_empty(&self) -> bool {
        self.by_client.is_empty()
    }

    /// Makes the client's next replies wait for the unclaimed event.
    pub(super) fn claim(&mut self, client: ConnectionId, now: Instant) {
        if let Some(event) = self.unclaimed.take() {
            self.by_client.entry(client).or_default().latest = (event, now);
        }
    }

    /// Returns the reply unless it has to wait.
    pub(super) fn pass(&mut self, to: ConnectionId, reply: Event) -> Option<Event> {
        let Some(hold) = self.by_client.get_mut(&to) else {
            return Some(reply);
        };
        hold.replies.push_back((hold.latest, reply));
        None
    }

    /// The event that has been awaited longest, and since when.
    pub fn oldest(&self) -> Option<(MessageId, Instant)> {
        let holds = self.by_client.values();
        holds
            .map(|it| {
                it.replies
                    .front()
                    .map_or(it.latest, |(awaited, _)| *awaited)
            })
            .min()
    }
}

impl Source {
    /// Whether a client that has caused this event, of this mirror or another, must wait for this mirror.
    pub fn delays(&self, state: &State, event: MessageId) -> bool {
        let Some(queue) = state.queues.get(self.queue).filter(|_| self.is_sync) else {
            return false;
        };
        let has_older = queue.entries().next().is_some_and(|(id, _)| id <= event);
        has_older || self.confirmed < event && state.message_count(self.queue) > queue.len() as u64
    }
}

/// Makes a client's commands wait if it has replies that do. Returns whether it has.
pub(crate) fn block_behind_mirror(cx: &mut Context, client: ConnectionId) -> bool {
    let Some(hold) = cx.mirrors.holds.by_client.get_mut(&client) else {
        return false;
    };
    if !std::mem::replace(&mut hold.is_blocked, true) {
        cx.begin_job(Some(client));
    }
    true
}

/// Discards the replies of a client that is gone.
pub(crate) fn forget_hold(cx: &mut Context, client: ConnectionId, turn: &mut Turn<'_>) {
    let hold = cx.mirrors.holds.by_client.remove(&client);
    if hold.is_some_and(|it| it.is_blocked) {
        cx.end_job(Some(client), turn);
    }
}

/// Sends the replies whose events are confirmed.
pub(crate) fn release_holds(cx: &mut Context, turn: &mut Turn<'_>) {
    let is_due = |cx: &Context, (event, _): (MessageId, Instant)| {
        !cx.mirrors
            .sources
            .iter()
            .any(|it| it.delays(&cx.state, event))
    };
    let mut holds = std::mem::take(&mut cx.mirrors.holds.by_client);
    holds.retain(|client, hold| {
        while let Some((_, reply)) = hold.replies.pop_front_if(|it| is_due(cx, it.0)) {
            cx.send_through_gate(*client, reply, turn);
        }
        let is_over = is_due(cx, hold.latest) && hold.replies.is_empty();
        if is_over && hold.is_blocked {
            cx.end_job(Some(*client), turn);
        }
        !is_over
    });
    cx.mirrors.holds.by_client = holds;
}
