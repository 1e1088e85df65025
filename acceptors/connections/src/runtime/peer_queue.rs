// SPDX-License-Identifier: Apache-2.0
//! The queues from the turn to the replication links.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_ha::peer::transport::{Feedback, Sender};
use hind_ha::peer::{LinkId, Message, PeerRequest};
use hind_model::time::Instant;
use parking_lot::Mutex;
use tokio::sync::{Notify, mpsc};
use tokio_util::sync::CancellationToken;

use crate::socket::outbox::Outbox;

/// Sorts the node's [`PeerRequest`]s into one send queue for each open link and one queue of checks.
#[derive(Debug, Default)]
pub struct PeerQueue {
    links: Mutex<BTreeMap<LinkId, Arc<SendQueue>>>,
    /// Bounded by the node, which asks for a check only after it has lost a link.
    checks: Mutex<Option<mpsc::UnboundedSender<Check>>>,
}

/// A check that the node asks for after it has lost a link.
#[derive(Debug)]
pub(crate) enum Check {
    /// Whether this broker still reaches the network.
    Network(LinkId),
    /// Whether the peer's address refuses connections.
    Probe(LinkId, Arc<str>),
}

impl PeerQueue {
    /// Takes the requests, in order. Those for a link that has closed are dropped.
    pub fn push(&self, requests: &mut Vec<PeerRequest>) {
        for request in requests.drain(..) {
            match request {
                PeerRequest::Say(link, message) => {
                    if let Some(queue) = self.links.lock().get(&link) {
                        queue.send(&message);
                    }
                }
                PeerRequest::HangUp(link) => {
                    if let Some(queue) = self.links.lock().remove(&link) {
                        queue.close();
                    }
                }
                PeerRequest::CheckNetwork(link) => self.check(Check::Network(link)),
                PeerRequest::Probe(link, address) => self.check(Check::Probe(link, address)),
            }
        }
    }

    fn check(&self, check: Check) {
        if let Some(checks) = &*self.checks.lock() {
            // The receiver ends only with the broker.
            let _ = checks.send(check);
        }
    }

    /// The checks that the node asks for from now on.
    pub(crate) fn checks(&self) -> mpsc::UnboundedReceiver<Check> {
        let (sender, receiver) = mpsc::unbounded_channel();
        *self.checks.lock() = Some(sender);
        receiver
    }

    /// Registers a link and returns its send queue.
    pub(crate) fn open(&self, link: LinkId) -> Arc<SendQueue> {
        let queue = Arc::new(SendQueue::default());
        self.links.lock().insert(link, Arc::clone(&queue));
        queue
    }

    /// Removes a link that has ended; `false` if the node had closed it already.
    pub(crate) fn remove(&self, link: LinkId) -> bool {
        self.links.lock().remove(&link).is_some()
    }
}

/// The encoded messages that wait for the socket of one link.
#[derive(Debug, Default)]
pub(crate) struct SendQueue {
    outgoing: Mutex<Sender>,
    changed: Notify,
    closed: CancellationToken,
}

impl SendQueue {
    fn send(&self, message: &Message) {
        self.outgoing.lock().push(message);
        self.changed.notify_one();
    }

    fn close(&self) {
        self.outgoing.lock().close();
        self.changed.notify_one();
        self.closed.cancel();
    }

    /// Takes what the link has learnt from a read.
    pub fn on_feedback(&self, now: Instant, feedback: Feedback) {
        if self.outgoing.lock().on_feedback(now, feedback) {
            self.changed.notify_one();
        }
    }

    /// Moves what may be sent to `outbox`, until that is full. Returns whether the node has closed the link.
    pub fn take(&self, now: Instant, outbox: &mut Outbox) -> bool {
        let outgoing = &mut *self.outgoing.lock();
        while !outbox.is_full() && outgoing.pop(now, &mut |piece| outbox.push(piece)) {}
        outgoing.is_closed()
    }

    /// Waits until there may be more to send, or the link is closed.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Waits until the node closes the link.
    pub async fn closed(&self) {
        self.closed.cancelled().await;
    }
}
