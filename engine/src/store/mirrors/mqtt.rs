// SPDX-License-Identifier: Apache-2.0
//! Notes the MQTT sessions and retained messages that have changed, until the mirrors have been told.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::ClientSessionId;

use crate::journal::record::Record;
use crate::store::Store;
use crate::wall_time::WallTime;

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
    /// See [`ClientSession::connected_at`](crate::mqtt_state::ClientSession::connected_at). It outlasts the session.
    pub connected_at: u64,
    /// The timestamp of the retained message that was deleted. The deletion must not be dated earlier.
    pub deleted_timestamp: u64,
    /// The session has been persistent.
    pub was_kept: bool,
    /// The session has lost a subscription.
    pub has_unsubscribed: bool,
    /// Nothing has changed: a comparison offers the item to the target.
    pub is_offer: bool,
    /// The session's first known owner since the mirrors were last told.
    pub former_owner: Option<Arc<str>>,
    /// The addresses of the queues that the session has left behind when it moved to another node. A quick move has deleted them already.
    pub retired: Vec<Arc<str>>,
}

impl Store {
    /// Notes what a record is about to change.
    pub(in crate::store) fn note_mqtt_change(
        &mut self,
        record: &Record,
        via: Option<&str>,
        wall: WallTime,
    ) {
        let sessions = self.state.client_sessions();
        match record {
            Record::ClientSession(it) if sessions.get(it.id).is_none() => {
                self.change_of(MqttItem::Session(Arc::clone(&it.client_id)), via);
            }
            Record::ClientSession(it) => self.note_session_change(it.id, via),
            Record::ClientSessionRemoved(session) | Record::ClientSessionLeft { session, .. } => {
                self.note_session_change(*session, via)
            }
            Record::Subscription(it) => self.note_session_change(it.session, via),
            Record::SubscriptionRemoved(id) if let Some(it) = sessions.subscription_record(*id) => {
                let item = sessions
                    .get(it.session)
                    .map(|it| MqttItem::Session(Arc::clone(&it.client_id)));
                self.note_session_change(it.session, via);
                if let Some(change) = item.and_then(|it| self.mirrors.mqtt.get_mut(&it)) {
                    change.has_unsubscribed = true;
                }
            }
            Record::Retained(it) => {
                self.change_of(MqttItem::retained(&it.message.address), via);
            }
            Record::RetainedRemoved(id) => {
                // Each site expires its own.
                if let Some(it) = self
                    .state
                    .retained()
                    .get(*id)
                    .filter(|it| !it.is_expired(wall.stamp()))
                {
                    let (item, timestamp) = (MqttItem::retained(&it.address), it.timestamp);
                    self.change_of(item, via).deleted_timestamp = timestamp;
                }
            }
            _ => {}
        }
    }

    /// Notes that a session is about to change, if it is persistent.
    pub(in crate::store) fn note_session_change(&mut self, id: ClientSessionId, via: Option<&str>) {
        let Some(session) = self.state.client_sessions().get(id).filter(|it| it.kept) else {
            return;
        };
        let (connected_at, owner) = (session.connected_at, self.owner(id.0).cloned());
        let change = self.change_of(MqttItem::Session(Arc::clone(&session.client_id)), via);
        change.connected_at = change.connected_at.max(connected_at);
        change.was_kept = true;
        change.former_owner = change.former_owner.take().or(owner);
        let last = self.last_id().0;
        if let Some(session) = self
            .state
            .client_sessions
            .get_mut(id)
            .filter(|_| via.is_none())
        {
            session.changed_at = last;
        }
    }

    /// Notes that a session is about to leave one of its queues behind.
    pub(crate) fn note_retired(&mut self, client_id: &Arc<str>, queue: &Arc<str>) {
        if self.mirrors.is_on()
            && let Some(queue) = self.queues().named(queue)
        {
            let address = Arc::clone(queue.address_name());
            let item = MqttItem::Session(Arc::clone(client_id));
            let change = self.mirrors.mqtt.entry(item).or_default();
            change.retired.push(address);
        }
    }

    /// Notes that the mirrors are about to be told of an item.
    pub(crate) fn note_announced(&mut self, item: &MqttItem) {
        let last = self.last_id().0;
        if let MqttItem::Session(client_id) = item
            && let Some(id) = self.client_sessions().of_client(client_id).map(|it| it.id)
            && let Some(session) = self.state.client_sessions.get_mut(id)
        {
            session.announced_at = last;
        }
    }

    fn change_of(&mut self, item: MqttItem, via: Option<&str>) -> &mut MqttChange {
        let change = self.mirrors.mqtt.entry(item).or_default();
        change.via = via.map(Arc::from);
        change
    }
}
