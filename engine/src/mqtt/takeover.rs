// SPDX-License-Identifier: Apache-2.0
//! A new connection with the client id of a connected client. The old connection is notified and keeps the session until it has
//! closed, so that the packets it has already read still count, above all a DISCONNECT.

use std::time::Duration;

use hind_model::command::Attach;
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, SessionId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::MqttSessions;
use crate::clients::Clients;
use crate::keys::SessionKey;
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// How long a connection that is taken over has to close. Its peer may have stopped reading long ago.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a CONNECT that may not take over waits for a DISCONNECT of the old connection to be read.
const DISCONNECT_TIMEOUT: Duration = Duration::from_millis(100);

/// A CONNECT that waits until another connection releases its session, or until that session has ended or has come from
/// another node.
#[derive(Debug)]
pub(crate) struct WaitingConnect {
    pub from: ConnectionId,
    pub session: SessionId,
    pub attach: Attach,
}

impl WaitingConnect {
    pub fn caller(&self) -> SessionKey {
        SessionKey::new(self.from, self.session)
    }
}

/// The waiting CONNECTs, by the connection that holds their session.
///
/// *Invariant*: `deadlines` has one time for each connection in `by_holder`, that of its first waiting CONNECT.
#[derive(Debug, Default)]
pub(crate) struct Takeovers {
    by_holder: OrderedMap<ConnectionId, (Instant, Vec<WaitingConnect>)>,
    deadlines: OrderedSet<(Instant, ConnectionId)>,
}

impl Takeovers {
    /// When the next wait times out.
    pub fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// Adds a CONNECT. Returns whether the holder must be notified: this is the first one that takes its session over.
    fn add(&mut self, holder: ConnectionId, until: Instant, connect: WaitingConnect) -> bool {
        let (_, waiting) = self.by_holder.entry(holder).or_insert_with(|| {
            self.deadlines.insert((until, holder));
            (until, Vec::new())
        });
        let is_notified = waiting.iter().any(|connect| connect.attach.take_over);
        let takes_over = connect.attach.take_over;
        waiting.push(connect);
        takes_over && !is_notified
    }

    fn take(&mut self, holder: ConnectionId) -> Vec<WaitingConnect> {
        let Some((until, waiting)) = self.by_holder.remove(&holder) else {
            return Vec::new();
        };
        self.deadlines.remove(&(until, holder));
        waiting
    }
}

impl MqttSessions {
    /// Defers a CONNECT until `holder` has released the session.
    pub(super) fn wait_for_session(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        holder: ConnectionId,
        caller: SessionKey,
        attach: Attach,
        turn: &mut Turn<'_>,
    ) {
        let timeout = match attach.take_over {
            true => CLOSE_TIMEOUT,
            false => DISCONNECT_TIMEOUT,
        };
        let connect = WaitingConnect {
            from: caller.connection,
            session: caller.session,
            attach,
        };
        let until = turn.now.monotonic.after(timeout);
        if self.waiting.add(holder, until, connect) {
            // Ordered after the reply that gave the holder its session.
            clients.send_event(store, holder, Event::TakenOver, turn);
        }
    }

    /// Retries the CONNECTs that waited for `holder`. The first gets the session, and the others then wait for that
    /// one.
    pub(super) fn retry_waiting_connects(
        &mut self,
        router: &mut Router<'_>,
        holder: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        for connect in self.waiting.take(holder) {
            self.attach(router, connect.from, connect.session, connect.attach, turn);
        }
    }

    /// Handles timeouts. The holder loses its session if a CONNECT may take it over; otherwise the CONNECTs are
    /// refused. A holder for which `is_leaving` holds has closed in time, and keeps the session until its deferred commands
    /// are done.
    pub(crate) fn expire_takeovers(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        is_leaving: impl Fn(ConnectionId) -> bool,
        turn: &mut Turn<'_>,
    ) {
        while let Some((at, holder)) = self.waiting.deadlines.first().copied()
            && at <= turn.now.monotonic
        {
            let waiting = self.waiting.take(holder);
            if is_leaving(holder) {
                let until = turn.now.monotonic.after(DISCONNECT_TIMEOUT);
                for connect in waiting {
                    self.waiting.add(holder, until, connect);
                }
                continue;
            }
            if waiting.iter().any(|connect| connect.attach.take_over) {
                self.disconnect_session(router, purges, holder, "takenover", turn);
            }
            for connect in waiting {
                let WaitingConnect { from, attach, .. } = &connect;
                if has_client_session(router.clients, holder) {
                    let refusal = Refusal::ClientIdInUse(attach.client_id.clone());
                    let ticket = Some(attach.ticket);
                    router
                        .clients
                        .answer(router.store, *from, ticket, Err(refusal), turn);
                } else {
                    self.attach(router, connect.from, connect.session, connect.attach, turn);
                }
            }
        }
    }
}

fn has_client_session(clients: &Clients, connection: ConnectionId) -> bool {
    clients.client_session_of(connection).is_some()
}
