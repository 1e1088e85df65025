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
    pub fn hear(&mut self, id: ConnectionId, said: Vec<Reattachment>) -> Option<Arc<str>> {
        let mut wanted = None;
        for succession in said {
            match succession {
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
    pub(super) fn behind(&self, link: ConnectionId) -> Option<ConnectionId> {
        let machine = self.names.moved.get(&link).copied().unwrap_or(link);
        let socket = self.sockets.get(&machine)?;
        (socket.link.0 == link.0 && !socket.is_away).then_some(machine)
    }

    /// Handles the end of a client's link, and returns whether its machine waits for a reattach. `None` if the link had
    /// no machine, or only one that was still looking for its sessions.
    pub fn lost(&mut self, now: Now, link: ConnectionId) -> Option<bool> {
        let id = self.behind(link)?;
        let was_known = self.names.owners.values().any(|owner| *owner == id);
        let socket = self.sockets.get_mut(&id)?;
        socket.input.clear();
        let mut out = Outbound::default();
        let goes_on = socket.machine.disconnected(now, &mut out);
        socket.is_away = true;
        self.carry_out(now, id, out, false);
        self.settle(now);
        if !goes_on {
            self.leave(now, id);
        }
        (goes_on || was_known).then_some(goes_on)
    }

    /// Moves the link of machine `id` to the machine that owns the session `name`, if there is one.
    pub(super) fn pass_on(&mut self, now: Now, id: ConnectionId, name: &str) {
        let heir = self.names.owners.get(name).copied();
        let heir = heir.filter(|heir| *heir != id && self.sockets.contains_key(heir));
        let mut out = Outbound::default();
        let Some(heir) = heir else {
            if let Some(socket) = self.sockets.get_mut(&id) {
                socket.machine.unknown(now, &mut out);
            }
            self.carry_out(now, id, out, false);
            return self.read(now, id);
        };
        let Some(mut arrival) = self.sockets.remove(&id) else {
            return;
        };
        self.commands.push_back((id, Vec::new()));
        if self.planted == Some(Planted::RepeatsPackets) {
            planted::ask_for_one_more(&mut arrival.input);
        }
        self.names.moved.insert(ConnectionId(arrival.link.0), heir);
        if let Some(socket) = self.sockets.get_mut(&heir) {
            socket.link = arrival.link;
            socket.input = arrival.input;
            socket.is_away = false;
            socket.machine.reconnected(now, &mut out);
        }
        self.carry_out(now, heir, out, false);
        self.read(now, heir);
    }
}
