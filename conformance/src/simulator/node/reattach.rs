// SPDX-License-Identifier: Apache-2.0
//! Session reattach in the simulated host: a client's new link is routed to the protocol machine of its old one.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::protocol::{Outbound, Reattachment};
use hind_model::time::Now;

use super::Process;
use crate::simulator::planted::{self, Planted};

/// The session names of each protocol machine, and the links that were reattached to another machine.
#[derive(Debug, Default)]
pub(super) struct Names {
    owners: BTreeMap<Arc<str>, ConnectionId>,
    moved: BTreeMap<ConnectionId, ConnectionId>,
}

impl Names {
    /// Applies a machine's changes to its session names, and returns the name that it wants to reattach to, if any.
    pub fn update(&mut self, id: ConnectionId, changes: Vec<Reattachment>) -> Option<Arc<str>> {
        let mut wanted = None;
        for change in changes {
            match change {
                Reattachment::Known(name) => {
                    self.owners.insert(name, id);
                }
                Reattachment::Forgotten(name) => {
                    self.owners
                        .retain(|own, owner| *own != name || *owner != id);
                }
                Reattachment::Wanted(name) => wanted = Some(name),
            }
        }
        wanted
    }
}

impl Process {
    /// The machine behind a link, which has the connection's number.
    pub(super) fn machine_of(&self, link: ConnectionId) -> Option<ConnectionId> {
        let machine = self.names.moved.get(&link).copied().unwrap_or(link);
        let socket = self.sockets.get(&machine)?;
        (socket.link.0 == link.0 && !socket.is_away).then_some(machine)
    }

    /// Handles the end of a client's link, and returns whether its machine waits for a reattach. `None` if the link had
    /// no machine, or only one that was still looking for its sessions.
    pub fn lost(&mut self, now: Now, link: ConnectionId) -> Option<bool> {
        let id = self.machine_of(link)?;
        let was_known = self.names.owners.values().any(|owner| *owner == id);
        let socket = self.sockets.get_mut(&id)?;
        socket.input.clear();
        let mut out = Outbound::default();
        let reattaches = socket.machine.disconnected(now, &mut out);
        socket.is_away = true;
        self.handle_output(now, id, out, false);
        self.settle(now);
        if !reattaches {
            self.leave(now, id);
        }
        (reattaches || was_known).then_some(reattaches)
    }

    /// Moves the link of machine `id` to the machine that owns the session `name`, if there is one.
    pub(super) fn reattach(&mut self, now: Now, id: ConnectionId, name: &str) {
        let owner_id = self.names.owners.get(name).copied();
        let owner_id =
            owner_id.filter(|owner_id| *owner_id != id && self.sockets.contains_key(owner_id));
        let mut out = Outbound::default();
        let Some(owner_id) = owner_id else {
            if let Some(socket) = self.sockets.get_mut(&id) {
                socket.machine.unknown(now, &mut out);
            }
            self.handle_output(now, id, out, false);
            return self.read(now, id);
        };
        let Some(mut arrival) = self.sockets.remove(&id) else {
            return;
        };
        self.commands.push_back((id, Vec::new()));
        if self.planted == Some(Planted::RepeatsPackets) {
            planted::ask_for_one_more(&mut arrival.input);
        }
        self.names
            .moved
            .insert(ConnectionId(arrival.link.0), owner_id);
        if let Some(socket) = self.sockets.get_mut(&owner_id) {
            socket.link = arrival.link;
            socket.input = arrival.input;
            socket.is_away = false;
            socket.machine.reconnected(now, &mut out);
        }
        self.handle_output(now, owner_id, out, false);
        self.read(now, owner_id);
    }
}
