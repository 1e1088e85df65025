// SPDX-License-Identifier: Apache-2.0
//! Incoming deliveries with `rcv-settle-mode` `second`. They are remembered until the client settles them, even across
//! a resumption of the link [AMQP 2.6.12, 2.6.13].

use super::{IncomingDelivery, Link, Session};
use crate::codec::Transfer;
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::fault::Fault;
use crate::partial::Partial;

impl Session {
    /// Handles a resumed delivery. Its payload is discarded: either the engine already has the message, or the tag is
    /// unknown and the broker's unsettled map has told the client to send it as a new delivery.
    pub(super) fn resume(
        &mut self,
        handle: u32,
        number: u32,
        transfer: &Transfer<'_>,
        cx: &mut Context<'_>,
    ) -> Result<(), Fault> {
        let endpoint = self.endpoint(handle);
        let Some(Link::Receiver(receiver)) = self.link(handle) else {
            return Ok(());
        };
        let has_more = transfer.more && !transfer.aborted;
        receiver.partial = has_more.then(|| Partial::discarded(transfer));
        if receiver.resume(number, transfer.delivery_tag.unwrap_or_default()) {
            if transfer.settled || transfer.aborted {
                receiver.forget(number, endpoint, cx);
                receiver.answered();
            } else {
                self.track_incoming(handle, number, false, None);
                self.message_accepted(number, cx);
            }
        }
        self.renew_credit(handle, cx)
    }

    /// Releases the deliveries that the client has settled, and their credit. The client need not have waited for the
    /// outcome.
    pub(super) fn settled_by_sender(&mut self, first: u32, last: u32, cx: &mut Context<'_>) {
        let (endpoint, links) = (self.endpoint(0), &mut self.links);
        let is_over = |number, delivery: &mut IncomingDelivery| {
            if let Some(handle) = delivery.handle
                && let Some(Some(Link::Receiver(receiver))) = links.get_mut(handle as usize)
                && receiver.settles_second
                && !delivery.is_settled
                && (delivery.is_answered
                    || receiver
                        .partial
                        .as_ref()
                        .is_none_or(|it| it.number != number))
            {
                delivery.handle = None;
                receiver.forget(number, Endpoint { handle, ..endpoint }, cx);
                receiver.answered();
                receiver.renew_if_low(endpoint.channel, handle, endpoint.session, cx);
            }
            delivery.is_answered
        };
        self.incoming.take(first, last, is_over, |_, _| {});
    }
}
