// SPDX-License-Identifier: Apache-2.0
//! Session reattach: a client's new socket is connected to the state machine behind its old one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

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

/// A socket on its way to another machine.
#[derive(Debug)]
pub struct Arrival {
    /// The socket.
    pub wire: Wire,
    /// What has been read and is for that machine.
    pub input: BytesMut,
    /// What has been said on it and not written yet.
    pub outbox: Outbox,
}

type Way = (ConnectionId, mpsc::UnboundedSender<Arrival>);

/// Which machine has which name.
#[derive(Debug, Default)]
pub struct Names(Mutex<BTreeMap<Arc<str>, Way>>);

impl Names {
    fn change<R>(&self, change: impl FnOnce(&mut BTreeMap<Arc<str>, Way>) -> R) -> R {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Sends a socket to the machine of that name.
    ///
    /// # Errors
    /// Nobody has the name, or only just had it: the socket again.
    pub fn send(&self, name: &str, arrival: Arrival) -> Result<(), Box<Arrival>> {
        match self.change(|names| names.get(name).map(|(_, way)| way.clone())) {
            Some(way) => way.send(arrival).map_err(|error| Box::new(error.0)),
            None => Err(Box::new(arrival)),
        }
    }
}

/// The names under which a client can reattach to one state machine, and the sockets that arrive for it.
#[derive(Debug)]
pub struct Reattachable {
    id: ConnectionId,
    names: Vec<Arc<str>>,
    way: mpsc::UnboundedSender<Arrival>,
    arrivals: mpsc::UnboundedReceiver<Arrival>,
}

impl Reattachable {
    /// Without a name yet.
    pub fn new(id: ConnectionId) -> Self {
        let (way, arrivals) = mpsc::unbounded_channel();
        Self {
            id,
            names: Vec::new(),
            way,
            arrivals,
        }
    }

    /// It has this name from now on; a machine that had it has lost its client.
    pub fn take(&mut self, name: Arc<str>, all: &Names) {
        let way = (self.id, self.way.clone());
        all.change(|names| names.insert(Arc::clone(&name), way));
        self.names.push(name);
    }

    /// It has it no more.
    pub fn give_up(&mut self, name: &str, all: &Names) {
        self.names.retain(|own| **own != *name);
        all.change(|names| remove(names, name, self.id));
    }

    /// It has no name any more.
    pub fn end(&mut self, all: &Names) {
        let own = std::mem::take(&mut self.names);
        all.change(|names| own.iter().for_each(|name| remove(names, name, self.id)));
    }

    /// A socket that has come for it.
    pub fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Arrival> {
        // It holds a way to itself, so there is no end of them.
        self.arrivals
            .poll_recv(cx)
            .map(|arrival| arrival.expect("a way is open"))
    }
}

fn remove(names: &mut BTreeMap<Arc<str>, Way>, name: &str, id: ConnectionId) {
    if names.get(name).is_some_and(|(owner, _)| *owner == id) {
        names.remove(name);
    }
}

impl Connection {
    /// The socket has broken: whether the machine waits for another.
    pub(super) fn survives(&mut self) -> bool {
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

    /// Another socket has come for the machine.
    pub(super) fn arrive(&mut self, cx: &mut Context<'_>, now: Now) -> Result<bool, End> {
        let Some(Poll::Ready(arrival)) = self
            .reattachable
            .as_mut()
            .map(|reattachable| reattachable.poll(cx))
        else {
            return Ok(false);
        };
        self.settle_in(arrival);
        // The socket continues a session that has logged in.
        self.wire.exempt();
        self.drive(|machine, out| machine.reconnected(now, out))?;
        self.feed(now)?;
        Ok(true)
    }

    fn settle_in(&mut self, arrival: Arrival) {
        self.wire = arrival.wire;
        self.input = arrival.input;
        self.outbox = arrival.outbox;
    }

    /// Gives the socket to the machine that its client had, if that is still there.
    pub(super) fn pass_on(&mut self, now: Now) -> Result<(), End> {
        while let Some(name) = self.wanted.take() {
            let arrival = Arrival {
                wire: std::mem::replace(&mut self.wire, Wire::Lost),
                input: std::mem::take(&mut self.input),
                outbox: std::mem::take(&mut self.outbox),
            };
            match self.member.context.names.send(&name, arrival) {
                Ok(()) => return Err(End::Moved),
                Err(back) => self.settle_in(*back),
            }
            self.drive(|machine, out| machine.unknown(now, out))?;
            self.feed(now)?;
        }
        Ok(())
    }

    pub(super) fn succeed(&mut self, said: &mut Vec<Reattachment>) {
        let names = &self.member.context.names;
        for succession in said.drain(..) {
            match succession {
                Reattachment::Known(name) => {
                    let id = self.member.id;
                    let reattachable = self
                        .reattachable
                        .get_or_insert_with(|| Box::new(Reattachable::new(id)));
                    reattachable.take(name, names);
                }
                Reattachment::Forgotten(name) => {
                    if let Some(reattachable) = &mut self.reattachable {
                        reattachable.give_up(&name, names);
                    }
                }
                Reattachment::Wanted(name) => self.wanted = Some(name),
            }
        }
    }
}
