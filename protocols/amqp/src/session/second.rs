// SPDX-License-Identifier: Apache-2.0
//! Messages of the client that the broker settles second: they are remembered until the client has, over another link too
//! [AMQP 2.6.12, 2.6.13].

use super::{Arrival, Link, Session};
use crate::attach::Place;
use crate::codec::Transfer;
use crate::context::Context;
use crate::fault::Fault;
use crate::partial::Partial;

impl Session {
    /// A delivery of an earlier link. Its payload is for nobody: the message is there already, or (if the tag is not known) the
    /// client has been told to send it anew.
    pub(super) fn resume(
        &mut self,
        handle: u32,
        number: u32,
        transfer: &Transfer<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let place = self.place(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let goes_on = transfer.more && !transfer.aborted;
        receiver.partial = goes_on.then(|| Partial::unwanted(transfer));
        if receiver.resume(number, transfer.delivery_tag.unwrap_or_default()) {
            if transfer.settled || transfer.aborted {
                receiver.forget(number, place, cx);
                receiver.answered();
            } else {
                self.expect(handle, number, false, None);
                self.taken(number, cx);
            }
        }
        self.more_credit(handle, cx)
    }

    /// Messages that the client has settled are forgotten, and make room for others; it need not wait for their outcome.
    pub(super) fn settled_by_sender(&mut self, first: u32, last: u32, cx: &mut Context<'_>) {
        let (place, links) = (self.place(0), &mut self.links);
        let is_over = |number, arrival: &mut Arrival| {
            if let Some(handle) = arrival.handle
                && let Some(Some(Link::Receiver(receiver))) = links.get_mut(handle as usize)
                && receiver.is_second
                && !arrival.is_settled
                && (arrival.is_answered
                    || receiver
                        .partial
                        .as_ref()
                        .is_none_or(|it| it.number != number))
            {
                arrival.handle = None;
                receiver.forget(number, Place { handle, ..place }, cx);
                receiver.answered();
                receiver.ask_for_room(place.channel, handle, place.session, cx);
            }
            arrival.is_answered
        };
        self.arrivals.take(first, last, is_over, |_, _| {});
    }
}
