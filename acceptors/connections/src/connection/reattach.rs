// SPDX-License-Identifier: Apache-2.0
//! Session reattach: a client's new socket is connected to the state machine behind its old one.
//!
//! The engine does not notice the break, so it cannot lose or duplicate anything.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use aws_lc_rs::digest::{SHA256, digest};
use bytes::BytesMut;
use hind_model::id::ConnectionId;
use hind_model::protocol::Reattachment;
use hind_model::time::Now;
use tokio::sync::mpsc;

use super::wire::Wire;
use super::{Connection, End};
use crate::socket::outbox::Outbox;

#[doc(hidden)]
pub use crate::compat::reattach::*;

/// A socket that is being handed to the machine that its client reattaches to.
#[derive(Debug)]
pub struct Arrival {
    /// The socket.
    pub wire: Wire,
    /// Input that has been read and belongs to that machine.
    pub input: BytesMut,
    /// Output that has not been written yet.
    pub outbox: Outbox,
}

type Route = (ConnectionId, mpsc::UnboundedSender<Arrival>);

/// The registry of protocol machines that clients can reattach to, by name.
#[derive(Debug, Default)]
pub struct Names(Mutex<BTreeMap<Arc<str>, Route>>);

impl Names {
    fn change<R>(&self, change: impl FnOnce(&mut BTreeMap<Arc<str>, Route>) -> R) -> R {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Sends a socket to the machine of that name.
    ///
    /// # Errors
    /// Returns the socket if no machine has that name, or the machine has just ended.
    pub fn send(&self, name: &str, arrival: Arrival) -> Result<(), Box<Arrival>> {
        match self.change(|names| names.get(name).map(|(_, sender)| sender.clone())) {
            Some(sender) => sender.send(arrival).map_err(|error| Box::new(error.0)),
            None => Err(Box::new(arrival)),
        }
    }
}

/// The names under which a client can reattach to one state machine, and the sockets that arrive for it.
#[derive(Debug)]
pub struct Reattachable {
    id: ConnectionId,
    names: Vec<Arc<str>>,
    sender: mpsc::UnboundedSender<Arrival>,
    arrivals: mpsc::UnboundedReceiver<Arrival>,
}

impl Reattachable {
    /// Without a name yet.
    pub fn new(id: ConnectionId) -> Self {
        let (sender, arrivals) = mpsc::unbounded_channel();
        Self {
            id,
            names: Vec::new(),
            sender,
            arrivals,
        }
    }

    /// Registers the machine under `name`, replacing any other.
    pub fn take(&mut self, name: Arc<str>, all: &Names) {
        let route = (self.id, self.sender.clone());
        all.change(|names| names.insert(Arc::clone(&name), route));
        self.names.push(name);
    }

    /// Unregisters one name.
    pub fn give_up(&mut self, name: &str, all: &Names) {
        self.names.retain(|own| **own != *name);
        all.change(|names| remove(names, name, self.id));
    }

    /// Unregisters all names.
    pub fn end(&mut self, all: &Names) {
        let own = std::mem::take(&mut self.names);
        all.change(|names| own.iter().for_each(|name| remove(names, name, self.id)));
    }

    /// Polls for the socket of a client that reattaches.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Arrival> {
        // The channel never closes, because this value holds a sender.
        self.arrivals
            .poll_recv(cx)
            .map(|arrival| arrival.expect("a sender is held"))
    }
}

fn remove(names: &mut BTreeMap<Arc<str>, Route>, name: &str, id: ConnectionId) {
    if names.get(name).is_some_and(|(owner, _)| *owner == id) {
        names.remove(name);
    }
}

impl Connection {
    /// Drops a broken socket. Returns whether the machine waits for its client to reattach.
    pub(super) fn awaits_reattach(&mut self) -> bool {
        if matches!(self.wire, Wire::Lost) {
            return false;
        }
        let now = self.now();
        self.wire = Wire::Lost;
        self.input = BytesMut::new();
        self.outbox = Outbox::default();
        let kept = self.drive(|machine, out| machine.disconnected(now, out));
        matches!(kept, Ok(true))
    }

    /// Adopts the socket of a client that reattaches, if there is one.
    pub(super) fn poll_reattach(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        let Some(Poll::Ready(arrival)) = self
            .reattachable
            .as_mut()
            .map(|reattachable| reattachable.poll(cx))
        else {
            return Ok(false);
        };
        self.adopt(arrival);
        // The socket continues a session that has logged in.
        self.wire.exempt();
        self.drive(|machine, out| machine.reconnected(now, out))?;
        self.feed(now)?;
        Ok(true)
    }

    fn adopt(&mut self, arrival: Arrival) {
        self.read_order.disarm();
        self.wire = arrival.wire;
        self.input = arrival.input;
        self.outbox = arrival.outbox;
    }

    /// Gives the socket to the machine that its client had, if that is still there.
    pub(super) fn hand_over_socket(&mut self, now: Now) -> Result<(), End> {
        while let Some(name) = self.wanted.take() {
            let arrival = Arrival {
                wire: std::mem::replace(&mut self.wire, Wire::Lost),
                input: std::mem::take(&mut self.input),
                outbox: std::mem::take(&mut self.outbox),
            };
            let name = self.qualified(&name);
            match self.registration.context.names.send(&name, arrival) {
                Ok(()) => return Err(End::Moved),
                Err(back) => self.adopt(*back),
            }
            self.drive(|machine, out| machine.unknown(now, out))?;
            self.feed(now)?;
        }
        Ok(())
    }

    /// A machine's name together with what the machine does not know of an identity: the realm and the client's certificate.
    fn qualified(&self, name: &str) -> Arc<str> {
        if !self.registration.context.is_secured {
            return name.into();
        }
        let certificate = self.entrance.certificate.as_deref();
        let certificate = certificate.map_or(&[][..], |it| it.der());
        let digest = digest(&SHA256, certificate);
        format!("{:p} {digest:?} {name}", self.entrance.desk).into()
    }

    pub(super) fn apply_reattachments(&mut self, requests: &mut Vec<Reattachment>) {
        for request in requests.drain(..) {
            let names = &self.registration.context.names;
            match request {
                Reattachment::Known(name) => {
                    let (id, name) = (self.registration.id, self.qualified(&name));
                    let reattachable = self
                        .reattachable
                        .get_or_insert_with(|| Box::new(Reattachable::new(id)));
                    reattachable.take(name, names);
                }
                Reattachment::Forgotten(name) => {
                    let name = self.qualified(&name);
                    if let Some(reattachable) = &mut self.reattachable {
                        reattachable.give_up(&name, names);
                    }
                }
                Reattachment::Wanted(name) => self.wanted = Some(name),
            }
        }
    }
}
