// SPDX-License-Identifier: Apache-2.0
//! The advisories that connections have left with the engine about themselves and their consumers.

use std::sync::Arc;

use hind_model::advisory::Presence;
use hind_model::id::{ConnectionId, ConsumerId};
use hind_model::ordered::OrderedMap;

/// A connection, or one of its consumers.
pub(super) type Subject = (ConnectionId, Option<ConsumerId>);

/// The announced connections and consumers, by advisory topic.
///
/// *Invariants*: `topics` and `by_topic` hold the same subjects; no map in `by_topic` is empty.
#[derive(Debug, Default)]
pub(super) struct Presences {
    /// The id under which each connection was announced.
    connection_ids: OrderedMap<ConnectionId, Arc<str>>,
    topics: OrderedMap<Subject, Arc<str>>,
    by_topic: OrderedMap<Arc<str>, OrderedMap<Subject, Box<Presence>>>,
}

impl Presences {
    /// Whether no connection or consumer is announced.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// The id under which a connection was announced.
    pub fn connection_id(&self, client: ConnectionId) -> Option<&str> {
        self.connection_ids.get(&client).map(|id| &**id)
    }

    /// Records the id of an announced connection.
    pub fn name_connection(&mut self, client: ConnectionId, id: Arc<str>) {
        self.connection_ids.insert(client, id);
    }

    /// Adds a subject that is not announced yet.
    pub fn insert(&mut self, subject: Subject, presence: Box<Presence>) {
        let topic = presence.opened.address.clone();
        let before = self.topics.insert(subject, topic.clone());
        debug_assert!(before.is_none());
        let of_topic = self.by_topic.entry(topic).or_default();
        of_topic.insert(subject, presence);
    }

    /// Removes a subject.
    pub fn remove(&mut self, subject: Subject) -> Option<Box<Presence>> {
        let topic = self.topics.remove(&subject)?;
        if subject.1.is_none() {
            self.connection_ids.remove(&subject.0);
        }
        let of_topic = self.by_topic.get_mut(&topic)?;
        let presence = of_topic.remove(&subject);
        if of_topic.is_empty() {
            self.by_topic.remove(&topic);
        }
        presence
    }

    /// The advisories about a subject.
    pub fn get(&self, subject: Subject) -> Option<&Presence> {
        let of_topic = self.by_topic.get(self.topics.get(&subject)?)?;
        of_topic.get(&subject).map(|presence| &**presence)
    }

    /// The number of subjects on a topic.
    pub fn count(&self, topic: &str) -> usize {
        self.by_topic.get(topic).map_or(0, OrderedMap::len)
    }

    /// The subjects on the topics that `matches` accepts.
    pub fn on(&self, matches: impl Fn(&str) -> bool) -> impl Iterator<Item = (Subject, &Presence)> {
        let topics = self
            .by_topic
            .iter()
            .filter(move |(topic, _)| matches(topic));
        let all = topics.flat_map(|(_, of_topic)| of_topic);
        all.map(|(subject, presence)| (*subject, &**presence))
    }
}
