// SPDX-License-Identifier: Apache-2.0
//! Notes a producer whose clock is so far behind that its messages expire early. A client computes an expiration by its own clock.

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::AddressId;
use hind_model::message::Message;
use hind_model::time::Now;

use super::Router;
use super::origin::Custody;
use super::sender::Sender;
use crate::incident::LateProducer;
use crate::wall_time::WallTime;

/// The network and the client's buffers explain a smaller lag, in ms.
const LAG_MIN: u64 = 1_000;
/// The least time between two notes for one address. Each allocates.
const PAUSE: Duration = Duration::from_secs(1);

impl Router<'_> {
    /// Notes the producer of a message that arrives with at most half of its time to live.
    #[inline]
    pub(super) fn check_producer_clock(
        &mut self,
        sender: &Sender<'_>,
        address: AddressId,
        message: &Message,
        now: Now,
    ) {
        // A STOMP message has the broker's timestamp, so only its expiration shows the producer's clock.
        let sent_at = message.timestamp.min(message.expiration);
        if sent_at == 0 || sender.custody != Custody::Producer {
            return;
        }
        let lag = WallTime::of(now).age_of(sent_at);
        if lag >= LAG_MIN.max(message.expiration.saturating_sub(WallTime::of(now).stamp())) {
            self.note_late_producer(sender, address, lag, now);
        }
    }

    #[cold]
    fn note_late_producer(
        &mut self,
        sender: &Sender<'_>,
        address: AddressId,
        lag_ms: u64,
        now: Now,
    ) {
        if let Some(address) = self.store.address_mut(address)
            && (address.incidents.late_producer())
                .is_none_or(|it| now.monotonic.since(it.at) >= PAUSE)
            && let Some(client) = self.clients.get(sender.from)
            && let Some(session) = client.sessions.get(&sender.session)
        {
            address.incidents.set_late_producer(LateProducer {
                user: Arc::clone(&session.identity.user),
                client_id: session.client_id.clone(),
                remote: client.facts.remote(),
                lag_ms,
                at: now.monotonic,
            });
        }
    }
}
