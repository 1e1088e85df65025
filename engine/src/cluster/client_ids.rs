// SPDX-License-Identifier: Apache-2.0
//! Keeps MQTT client ids unique in the cluster [MQTT-3.1.4-3].
//!
//! An Artemis member closes its connection on a `SESSION_CREATED` notification with the same client id, and this node does the
//! same for Artemis's. Hind members exchange *claims* instead: a client id with the time of its connection. The later claim wins
//! on both nodes, so exactly one of two simultaneous connections stays, also when a link was down while they were made.

use bytes::{Buf, BufMut, Bytes};
use hind_model::client_session::SessionExpiry;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::message::{Kind, Message, Properties, PropertiesBuilder, Value};
use hind_model::security::rights::OwnershipPolicy;

use super::Cluster;
use super::member::MemberId;
use super::mqtt::{ADDRESS, SessionClaim};
use super::notification::{self, DISTANCE, LATEST_CLAIM};
use crate::clients::Clients;
use crate::clients::claimant::{decode_identity, encode_identity};
use crate::clients::session::Client;
use crate::journal::layout::Reader;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

pub(crate) const SESSION_CREATED: &str = "SESSION_CREATED";
const PROTOCOL: &str = "_AMQ_Protocol_Name";
const CLIENT_ID: &str = "_AMQ_Client_ID";
/// Marks a message whose body is a list of claims, and holds the sender's node id. A claim is a time (u64), the length of a
/// client id (u16) and that id.
pub(super) const CLAIMS_OF: &str = "_HIND_ClaimsOf";
/// Holds one byte for each claim: [`CLEAN`], [`PERSISTENT`] or 0. Release 0.2.0 neither sends nor reads it.
const SESSIONS: &str = "_HIND_Sessions";
const CLEAN: u8 = 1;
const PERSISTENT: u8 = 2;
/// Holds the user of each claim, if the sender's sessions have owners. Releases before 0.5.0 neither send nor read it.
const USERS: &str = "_HIND_Users";
/// A message takes no further claim from this size, in bytes.
const BODY_MAX: usize = 32 * 1024;

impl Cluster {
    /// Notes that a connection has got its MQTT session.
    pub(crate) fn claim_client_id(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: ConnectionId,
        is_clean: bool,
        turn: &mut Turn<'_>,
    ) {
        let mqtt = &mut self.mqtt;
        if let Some(client) = clients.get_mut(id) {
            client.attached_at = mqtt.time_after_claims(turn.wall());
            mqtt.latest_own_claim = mqtt.latest_own_claim.max(client.attached_at);
            if let Some(session) = client
                .client_session
                .and_then(|it| store.client_sessions_mut().get_mut(it))
            {
                (session.claimed_at, session.is_clean) = (client.attached_at, is_clean);
            }
        }
        if !mqtt.peers.is_empty() {
            mqtt.attached.push(id);
        }
        if self.members.values().any(|it| !it.is_hind) {
            self.notify_artemis(store, clients, id, turn);
        }
    }

    fn notify_artemis(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        id: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        let session = clients
            .client_session_of(id)
            .and_then(|it| store.client_sessions().get(it));
        let Some(session) = session else {
            return;
        };
        let mut properties = PropertiesBuilder::default();
        let address = &store.settings().management.notification_address;
        properties.push(notification::ADDRESS, Value::Text(address));
        properties.push(DISTANCE, Value::Int(0));
        properties.push("_AMQ_ConnectionName", Value::Text(&id.to_string()));
        properties.push(PROTOCOL, Value::Text("MQTT"));
        properties.push(CLIENT_ID, Value::Text(&session.client_id));
        self.notify_members(store, SESSION_CREATED, properties, turn);
    }

    /// Whether [`Cluster::send_claims`] has work.
    pub(super) fn has_claims(&self) -> bool {
        let mqtt = &self.mqtt;
        !mqtt.attached.is_empty() || mqtt.peers.values().any(|it| it.clients_after.is_some())
    }

    /// Reports the new connections to all Hind members, and a portion of the older ones to those with a new link.
    pub(super) fn send_claims(&mut self, store: &mut Store, clients: &Clients) {
        let attached = std::mem::take(&mut self.mqtt.attached);
        let new = attached.iter().filter_map(|id| clients.get(*id));
        let new = claim_messages(store, new);
        let latest = self.mqtt.latest_claim.max(self.mqtt.latest_own_claim);
        for (id, peer) in &mut self.mqtt.peers {
            let mut older = Vec::new();
            if let Some(after) = peer.clients_after.filter(|_| !store.is_exhausted()) {
                let portion = Vec::from_iter(
                    clients
                        .from(ConnectionId(after.0.saturating_add(1)))
                        .take(store.portion()),
                );
                peer.clients_after = portion.last().map(|(id, _)| *id);
                older = claim_messages(store, portion.iter().map(|(_, it)| *it));
                if after == ConnectionId(0) && latest > 0 {
                    older.push(latest_claim_message(store, latest));
                }
                let examined = portion.len();
                store.spend_each(examined);
            }
            if let Some(member) = self.members.get(id) {
                let messages = older.into_iter().chain(new.iter().cloned());
                self.outbox
                    .extend(messages.map(|it| (member.node_id.clone(), it.into())));
            }
        }
    }

    /// Closes the connections whose client id the node `node_id` has claimed later, for a user who may have their sessions.
    pub(super) fn apply_claims(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        node_id: &str,
        mut body: &[u8],
        properties: &Properties,
        turn: &mut Turn<'_>,
    ) {
        if let Some(Value::Long(time @ 1..)) = properties.get(LATEST_CLAIM) {
            self.mqtt.note_claim(time.cast_unsigned());
        }
        let mut kinds = match properties.get(SESSIONS) {
            Some(Value::Bytes(kinds)) => kinds.iter(),
            _ => [].iter(),
        };
        let mut users = match properties.get(USERS) {
            Some(Value::Bytes(users)) => Reader(users),
            _ => Reader(&[]),
        };
        while let Some((time, client_id)) = next_claim(&mut body) {
            let user = decode_identity(&mut users);
            let kind = kinds.next().copied();
            store.spend(1);
            self.mqtt.note_claim(time);
            let client = holder_of(store.state(), client_id).and_then(|it| clients.get(it));
            if client.is_none_or(|it| (it.attached_at, &**store.node_id()) < (time, node_id))
                && clients.admits_remote(store, user.as_ref(), client_id, turn.now.monotonic)
            {
                self.give_way(store, clients, client_id, turn);
                let session = store.client_sessions().of_client(client_id);
                let session =
                    session.filter(|it| it.kept && matches!(kind, Some(CLEAN | PERSISTENT)));
                self.mqtt.superseded.extend(session.map(|it| SessionClaim {
                    client_id: it.client_id.clone(),
                    node: (kind == Some(PERSISTENT)).then(|| node_id.into()),
                    time,
                    user: user.map(|it| it.user),
                }));
            }
        }
    }

    /// Handles a member's `SESSION_CREATED`.
    pub(crate) fn handle_session(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        member: MemberId,
        properties: &Properties,
        turn: &mut Turn<'_>,
    ) {
        let is_artemis = self.members.get(&member).is_some_and(|it| !it.is_hind);
        let protocol = properties.text(PROTOCOL).unwrap_or_default();
        // One that has travelled further may be about this node's own connection.
        let is_direct = properties.get(DISTANCE).and_then(|it| it.as_integer()) == Some(0);
        if is_artemis
            && is_direct
            && protocol.starts_with("MQTT")
            && let Some(client_id) = properties.text(CLIENT_ID)
        {
            self.give_way(store, clients, client_id, turn);
        }
    }

    /// The client is connected to another node: closes its connection here, and cancels a will that has a delay [MQTT-3.1.3-9].
    pub(crate) fn give_way(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        client_id: &str,
        turn: &mut Turn<'_>,
    ) {
        let id = store.client_sessions().of_client(client_id).map(|it| it.id);
        let Some(session) = id.and_then(|id| store.client_sessions_mut().get_mut(id)) else {
            return;
        };
        let (id, holder, ends_at) = (session.id, session.connection, session.ends_at);
        // The end of the session publishes the will whatever its delay.
        let outlasts = session.expiry != SessionExpiry::AT_ONCE;
        let cancelled = session.will.take_if(|it| outlasts && it.will.delay_s > 0);
        if let Some(holder) = holder {
            clients.send_event(store, holder, Event::TakenOver, turn);
        } else if cancelled.is_some() {
            let left = session.logged.then(|| session.left_record());
            store.client_sessions_mut().set_times(id, None, ends_at);
            store.write(None, left.as_slice(), false, turn);
        }
    }
}

fn claim_messages<'a>(store: &Store, clients: impl Iterator<Item = &'a Client>) -> Vec<Message> {
    let mut bodies: Vec<[Vec<u8>; 3]> = Vec::new();
    for client in clients {
        let session = client
            .client_session
            .and_then(|id| store.client_sessions().get(id));
        let name = session.map(|it| it.client_id.as_bytes());
        let Some((name, length)) = name.and_then(|it| Some((it, u16::try_from(it.len()).ok()?)))
        else {
            continue;
        };
        let [mut body, mut kinds, mut users] = bodies
            .pop_if(|[body, _, users]| body.len() + users.len() < BODY_MAX)
            .unwrap_or_default();
        kinds.push(match session {
            Some(it) if it.is_clean => CLEAN,
            Some(it) if it.kept => PERSISTENT,
            _ => 0,
        });
        body.put_u64(client.attached_at);
        body.put_u16(length);
        body.put_slice(name);
        if store.ownership() != OwnershipPolicy::None {
            let user = client
                .sessions
                .values()
                .next()
                .map(|it| it.identity.clone());
            encode_identity(&user.unwrap_or_default(), &mut users);
        }
        bodies.push([body, kinds, users]);
    }
    let message = |[body, kinds, users]: [Vec<u8>; 3]| {
        let mut properties = PropertiesBuilder::default();
        properties.push(CLAIMS_OF, Value::Text(store.node_id()));
        properties.push(SESSIONS, Value::Bytes(&kinds));
        if !users.is_empty() {
            properties.push(USERS, Value::Bytes(&users));
        }
        list_of_claims(body.into(), properties)
    };
    bodies.into_iter().map(message).collect()
}

/// For a member with a new link. It may have missed the claims of clients that have left since, and its own claims must be later.
fn latest_claim_message(store: &Store, time: u64) -> Message {
    let mut properties = PropertiesBuilder::default();
    properties.push(CLAIMS_OF, Value::Text(store.node_id()));
    properties.push(LATEST_CLAIM, Value::Long(time.cast_signed()));
    list_of_claims(Bytes::new(), properties)
}

fn list_of_claims(body: Bytes, properties: PropertiesBuilder) -> Message {
    let mut message = Message::new(ADDRESS.into(), Kind::Bytes, body);
    message.durable = false;
    message.properties = properties.finish();
    message
}

fn next_claim<'a>(body: &mut &'a [u8]) -> Option<(u64, &'a str)> {
    let (time, length) = (body.try_get_u64().ok()?, body.try_get_u16().ok()?);
    let name = body.split_off(..usize::from(length))?;
    Some((time, str::from_utf8(name).ok()?))
}

fn holder_of(state: &State, client_id: &str) -> Option<ConnectionId> {
    state.client_sessions().of_client(client_id)?.connection
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_claims_that_is_cut_short_gives_the_complete_ones() {
        let whole = b"\0\0\0\0\0\0\0\x07\0\x02ab\0\0\0\0\0\0\0\x08\0\x01c";
        for length in 0..=whole.len() {
            let mut body = &whole[..length];
            let claims = Vec::from_iter(std::iter::from_fn(|| next_claim(&mut body)));
            let complete = usize::from(length >= 12) + usize::from(length == whole.len());
            assert_eq!(claims, [(7, "ab"), (8, "c")][..complete]);
        }
    }
}
