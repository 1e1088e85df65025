// SPDX-License-Identifier: Apache-2.0
//! Notes the MQTT sessions and retained messages that have changed, until the mirrors have been told.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;

use super::Store;
use crate::storage::record::Record;

/// A part of MQTT's state, which is mirrored as a whole.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum MqttItem {
    /// The persistent session of this client id.
    Session(Arc<str>),
    /// The retained message of this address.
    Retained(Arc<str>),
}

impl MqttItem {
    /// The retained message of a message's address.
    pub fn retained(address: &str) -> Self {
        Self::Retained(split_fqqn(address).0.into())
    }
}

/// The latest change of an [`MqttItem`].
#[derive(Debug, Default)]
pub(crate) struct MqttChange {
    /// The node from whose mirror it has come.
    pub via: Option<Arc<str>>,
    /// See [`ClientSession::connected_at`](crate::client_session::ClientSession::connected_at). It outlasts the session.
    pub connected_at: u64,
}

impl Store {
    /// Notes what a record is about to change.
    pub(super) fn note_mqtt_change(&mut self, record: &Record, wall: u64) {
        let sessions = self.state.client_sessions();
        let of_session = |id| {
            let session = sessions.get(id).filter(|it| it.kept)?;
            Some((
                MqttItem::Session(Arc::clone(&session.client_id)),
                session.connected_at,
            ))
        };
        let retained = |address: &str| (MqttItem::retained(address), 0);
        let changed = match record {
            Record::ClientSession(it) if sessions.get(it.id).is_none() => {
                Some((MqttItem::Session(Arc::clone(&it.client_id)), 0))
            }
            Record::ClientSession(it) => of_session(it.id),
            Record::ClientSessionRemoved(session) | Record::ClientSessionLeft { session, .. } => {
                of_session(*session)
            }
            Record::Subscription(it) => of_session(it.session),
            Record::SubscriptionRemoved(id) => sessions
                .subscription_record(*id)
                .and_then(|it| of_session(it.session)),
            Record::Retained(it) => Some(retained(&it.message.address)),
            // Each site expires its own.
            Record::RetainedRemoved(id) => self
                .state
                .retained()
                .get(*id)
                .filter(|it| !it.is_expired(wall))
                .map(|it| retained(&it.address)),
            _ => None,
        };
        if let Some((item, connected_at)) = changed {
            let change = self.mirrors.mqtt.entry(item).or_default();
            change.via.clone_from(&self.mirrors.via);
            change.connected_at = change.connected_at.max(connected_at);
        }
    }
}
