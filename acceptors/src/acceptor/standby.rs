// SPDX-License-Identifier: Apache-2.0
//! Clients that come to a broker that stands by for another one.

use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::event::Event;
use hind_model::protocol::Outbound;
use hind_model::topology::Topology;
use tokio_util::sync::CancellationToken;

use super::{Acceptor, Speaker};
use crate::connection::SharedContext;
use crate::connection::farewell;
use crate::connection::wire::Wire;
use crate::socket::outbox::Outbox;

/// Where a client is served.
pub(super) enum Served {
    Here,
    /// Not here; the topology says where, if anybody knows.
    Elsewhere(Arc<Topology>),
}

impl Acceptor {
    /// Whether the node serves, or is about to. A client that comes while nobody can say who serves is held for a moment:
    /// sent away, it would go to a broker that has just died, and wait there longer.
    pub(super) async fn served(&self, closing: &CancellationToken) -> Served {
        /// How long a client waits for a node that may serve in a moment, and for one that waits for its peer itself.
        const HOLD: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(1)];
        /// How often it is asked whether another one does.
        const LOOK: Duration = Duration::from_millis(50);
        let mut serves = self.context.serves.subscribe();
        let arrived = self.context.clock.monotonic();
        while !*serves.borrow_and_update() {
            let elsewhere = self.context.turn.served_elsewhere();
            let topology = self.context.turn.topology().unwrap_or_default();
            if elsewhere.is_some_and(|asked| asked > arrived) && !topology.is_here {
                return Served::Elsewhere(topology);
            }
            let hold = HOLD[usize::from(!self.context.turn.may_serve_soon())];
            if closing.is_cancelled() || self.context.clock.monotonic().since(arrived) > hold {
                return Served::Elsewhere(Arc::new(topology.without_active()));
            }
            // Whichever comes first; the loop looks at all of them.
            tokio::select! {
                _ = serves.changed() => {}
                () = closing.cancelled() => {}
                () = tokio::time::sleep(LOOK) => {}
            }
        }
        Served::Here
    }
}

/// Tells a client in its protocol's way where it is served, and lets it go. The node does not hear of it.
pub(super) async fn send_on(
    context: &SharedContext,
    wire: Wire,
    machine: Speaker,
    topology: Arc<Topology>,
    read: BytesMut,
) {
    /// How long a client may take to say who it is and to hear the answer.
    const PATIENCE: Duration = Duration::from_secs(10);
    let answered = answer(context, wire, machine, topology, read);
    // Whoever has not heard it by then tries again, or does not care.
    let _ = tokio::time::timeout(PATIENCE, answered).await;
}

async fn answer(
    context: &SharedContext,
    mut wire: Wire,
    mut machine: Speaker,
    topology: Arc<Topology>,
    mut read: BytesMut,
) -> io::Result<()> {
    let (mut out, mut outbox) = (Outbound::default(), Outbox::default());
    machine.event(context.clock.now(), Event::Topology(topology), &mut out);
    loop {
        let heard = machine.receive(context.clock.now(), &mut read, &mut out);
        outbox.take(&mut out.bytes);
        if heard.is_err() || out.close.is_some() {
            return farewell(wire, outbox).await;
        }
        poll_fn(|cx| wire.poll_write(cx, &mut outbox)).await?;
        read.reserve(4096);
        if poll_fn(|cx| wire.poll_read(cx, &mut read)).await? == 0 {
            return Ok(());
        }
    }
}
