// SPDX-License-Identifier: Apache-2.0
//! `listIncomingSites`: the connections of other sites that `SiteStates` lacks, such as that of a mirror's source.

use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::site::{BROKER_CONNECTION, FEDERATION_NAME};

use crate::links::federation::Peer;
use crate::management::explain::wording::excerpt;
use crate::management::operation::Look;
use crate::management::view::ListJob;

const LISTED_MAX: usize = 1_000;

/// A pass over the connections, a portion per turn.
#[derive(Debug, Default)]
pub(super) struct IncomingSites {
    next: u64,
    found: Vec<Json>,
}

impl ListJob for IncomingSites {
    fn step(&mut self, look: Look<'_, ()>) -> (u64, Option<Json>) {
        let mut units = 0;
        for (id, client) in look.clients.accepted(ConnectionId(self.next)) {
            let declared = [
                (FEDERATION_NAME, "federation"),
                (BROKER_CONNECTION, "broker connection"),
            ]
            .into_iter()
            .find_map(|(key, kind)| {
                let mut sessions = client.sessions.values().filter(|it| it.role.is_some());
                Some((sessions.find_map(|it| it.metadata.get(key))?, kind))
            });
            if let Some((name, kind)) = declared
                && self.found.len() < LISTED_MAX
                && !look.sites.peer_on(id).is_some_and(Peer::has_policies)
            {
                self.found.push(Json::object([
                    ("name", excerpt(name).into()),
                    ("kind", kind.into()),
                    ("remoteAddress", client.facts.remote().into()),
                ]));
            }
            self.next = id.0 + 1;
            units += 1 + client.sessions.len() as u64;
            if units >= look.store.work().budget() {
                return (units, None);
            }
        }
        let found = Json::List(std::mem::take(&mut self.found));
        (units, Some(found.to_string().into()))
    }
}
