// SPDX-License-Identifier: Apache-2.0
//! Session reattach in the simulated host: a client's new link is routed to the protocol machine of its old one.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_ha::input::Input;
use hind_model::id::ConnectionId;
use hind_model::protocol::Reattachment;
use hind_model::time::Now;

use super::{Process, Socket};
use crate::simulator::hosts::planted;
use crate::simulator::planted::Planted;

/// The session names of each protocol machine, and the links that were reattached to another machine.
#[derive(Debug, Default)]
pub(super) struct Names {
    owners: BTreeMap<Arc<str>, ConnectionId>,
    moved: BTreeMap<ConnectionId, ConnectionId>,
}

impl Names {
    /// Whether a machine has a named session.
    pub fn has_any(&self, id: ConnectionId) -> bool {
        self.owners.values().any(|owner| *owner == id)
    }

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
    /// The socket behind a link, and its id.
    pub(super) fn socket_of(&mut self, link: ConnectionId) -> Option<(ConnectionId, &mut Socket)> {
        let id = self.names.moved.get(&link).copied().unwrap_or(link);
        let socket = self.sockets.get_mut(&id)?;
        (socket.link == link && !socket.is_away).then_some((id, socket))
    }

    /// Moves the link of machine `id` to the machine that owns the session `name`, if there is one.
    pub(super) fn reattach(&mut self, now: Now, id: ConnectionId, name: &str) {
        let owner_id = self.names.owners.get(name).copied();
        let owner_id =
            owner_id.filter(|owner_id| *owner_id != id && self.sockets.contains_key(owner_id));

        let Some(owner_id) = owner_id else {
            self.drive(now, id, |socket, out| socket.machine.unknown(now, out));
            return self.read(now, id);
        };
        let Some(mut arrival) = self.sockets.remove(&id) else {
            return;
        };
        self.inputs.push_back(Input::Disconnected(id));
        if self.setup.planted == Some(Planted::RepeatsPackets) {
            planted::ask_for_one_more(&mut arrival.input);
        }
        self.names.moved.insert(arrival.link, owner_id);
        self.drive(now, owner_id, |socket, out| {
            socket.link = arrival.link;
            socket.input = arrival.input;
            socket.is_away = false;
            socket.machine.reconnected(now, out);
        });
        self.read(now, owner_id);
    }
}
