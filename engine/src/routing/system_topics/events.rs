// SPDX-License-Identifier: Apache-2.0
//! The events about MQTT clients, with the topics and members of EMQX.

use hind_model::id::{ClientSessionId, ConnectionId};
use hind_model::json::Json;

use super::{News, SystemTopics};
use crate::clients::Clients;
use crate::store::Store;
use crate::turn::Turn;

impl SystemTopics {
    /// Publishes that a connection has got its session, or for what `reason` it leaves it.
    #[inline]
    pub fn note_client(
        &self,
        store: &mut Store,
        clients: &Clients,
        of: (ConnectionId, ClientSessionId),
        reason: Option<&str>,
        turn: &mut Turn<'_>,
    ) {
        if !self.subscriptions.is_empty() {
            self.publish_event(store, clients, of, reason, turn);
        }
    }

    #[cold]
    fn publish_event(
        &self,
        store: &mut Store,
        clients: &Clients,
        of: (ConnectionId, ClientSessionId),
        reason: Option<&str>,
        turn: &mut Turn<'_>,
    ) {
        let Some((client, session)) = clients.get(of.0).zip(store.client_sessions().get(of.1))
        else {
            return;
        };
        let (now, facts) = (turn.wall().stamp(), &client.facts);
        let user = client.sessions.values().next().map(|it| &it.identity.user);
        let mut members = vec![
            ("clientid", (&session.client_id).into()),
            ("username", user.filter(|it| !it.is_empty()).into()),
            (
                "ipaddress",
                facts.remote.map(|it| it.ip().to_string()).into(),
            ),
            (
                "sockport",
                facts.local.map(|it| u64::from(it.port())).into(),
            ),
            ("proto_name", "MQTT".into()),
            ("expiry_interval", u64::from(session.expiry.0).into()),
            ("connected_at", session.connected_at.into()),
            ("ts", now.into()),
        ];
        members.extend(
            reason
                .into_iter()
                .flat_map(|it| [("reason", it.into()), ("disconnected_at", now.into())]),
        );
        let event = if reason.is_some() {
            "disconnected"
        } else {
            "connected"
        };
        let topic = format!(
            "$SYS/brokers/{}/clients/{}/{event}",
            store.node_id(),
            level(&session.client_id)
        );
        let payload = Json::object(members).to_string();
        self.publish(
            store,
            clients,
            &News {
                topic: &topic,
                payload: &payload,
                is_first: false,
            },
            |_| true,
            turn,
        );
    }
}

/// A client id as one level of a topic, so that no id poses as another's topic.
fn level(client_id: &str) -> String {
    /// A topic has at most 65,535 bytes.
    const CHARACTERS_MAX: usize = 1_024;
    let mut level = String::new();
    for character in hind_model::text::shortened(client_id, CHARACTERS_MAX).chars() {
        match character {
            '/' | '+' | '#' | '%' | '\0'..='\x1f' | '\x7f' => {
                level += &format!("%{:02X}", character as u32)
            }
            _ => level.push(character),
        }
    }
    level
}
