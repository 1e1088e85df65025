// SPDX-License-Identifier: Apache-2.0
//! The Core client's queue browsers.

use std::collections::BTreeSet;

use hind_core::codec::packet::consumer::CreateConsumer;
use hind_core::codec::{Packet, Since};

use super::broken;
use super::client::Client;
use super::session::{Expected, SessionKind};
use crate::simulator::depth::check::{self, Violation};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{Ack, PlaceId, QUEUES, Shade, Uid};

/// A browse-only consumer, with what it may and may not receive.
#[derive(Debug)]
pub(super) struct Browser {
    queue: PlaceId,
    selector: Option<Shade>,
    /// Messages whose acknowledgement was confirmed before it was created.
    gone: BTreeSet<Uid>,
    /// Messages that it has received.
    seen: BTreeSet<Uid>,
}

impl Client {
    /// Creates a browser on a queue.
    pub(super) fn browse(
        &mut self,
        session_kind: SessionKind,
        queue: PlaceId,
        selector: Option<Shade>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("core_out.browse");
        let is_gone = |uid: &Uid| {
            let copy = cx.model.copy(*uid, queue);
            copy.is_some_and(|copy| copy.ack == Ack::Durable)
        };
        let gone = (0..cx.model.messages.len()).map(Uid);
        let browser = Browser {
            queue,
            selector,
            gone: gone.filter(is_gone).collect(),
            seen: BTreeSet::new(),
        };
        let session = self.session_mut(session_kind);
        session.last_consumer += 1;
        let number = session.last_consumer;
        session.browsers.insert(number, browser);
        let expected = Expected::Consumes(number);
        session.expected.push_back((None, expected));
        let mut bytes = self.create_queue(session_kind, queue, cx);
        let create = Packet::CreateConsumer(CreateConsumer {
            id: number,
            queue: QUEUES[queue.0].into(),
            filter: selector.map(|shade| format!("shade = '{shade}'").as_str().into()),
            browse_only: true,
            requires_response: true,
            priority: Since(Some(0)),
        });
        bytes.extend(self.packet(session_kind, &create));
        bytes.extend(self.credits(session_kind, number, -1));
        // The forced-delivery marker follows the last message.
        bytes.extend(self.force(session_kind, number, cx));
        bytes
    }

    /// Checks a message that a browser receives. `None` if the consumer is not a browser.
    pub(super) fn on_browsed(
        &mut self,
        session_kind: SessionKind,
        consumer: i64,
        uid: Uid,
        cx: &mut Context<'_>,
    ) -> Option<Result<(), Violation>> {
        let browser = self.session_mut(session_kind).browsers.get_mut(&consumer)?;
        cx.counters.hit("core_in.browsed");
        let sending = &cx.model.messages[uid.0].sending;
        let fits = sending.place == Some(browser.queue)
            && browser.selector.is_none_or(|shade| shade == sending.shade);
        let is_new = browser.seen.insert(uid) || cx.model.messages[uid.0].doubled;
        if !fits || !is_new || browser.gone.contains(&uid) {
            let (queue, shade) = (browser.queue, browser.selector);
            let gone = browser.gone.contains(&uid);
            let what = format!(
                "{uid} shown of {queue:?} {shade:?}: fits {fits}, new {is_new}, gone {gone}"
            );
            return Some(broken(what));
        }
        Some(check::transactions::on_delivery(cx.model, uid))
    }
}
