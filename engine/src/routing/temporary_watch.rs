// SPDX-License-Identifier: Apache-2.0
//! Notifies connections of temporary destinations. An OpenWire client refuses to send to one that it has not heard of.

use std::sync::Arc;

use hind_model::advisory::{AdvisoryCommand, TemporaryChanges};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::message::reply_to::ReplyKind;
use hind_model::ordered::{OrderedMap, OrderedSet};

type Events = Vec<(ConnectionId, Event)>;

/// The most existing destinations in one event, so that the host can wait for the socket between them.
const PORTION: usize = 256;
/// How many events a watcher may leave unconfirmed, beyond one for each destination that existed at the same time.
const BACKLOG_MAX: usize = 65_536;

/// The temporary destinations, and the connections that watch them.
///
/// Events bypass the gate: a temporary destination is not durable, and its creation must precede any delivery.
///
/// *Invariants*: a watcher is in `of_all`, or in `of_name` for each of its names; no set in `of_name` is empty.
#[derive(Debug, Default)]
pub(super) struct TemporaryWatch {
    destinations: OrderedMap<Arc<str>, ReplyKind>,
    /// The most destinations that have existed at once. A connection that closes may delete them all in one turn.
    peak: usize,
    watchers: OrderedMap<ConnectionId, Watcher>,
    of_all: OrderedSet<ConnectionId>,
    of_name: OrderedMap<Arc<str>, OrderedSet<ConnectionId>>,
}

#[derive(Debug, Default)]
struct Watcher {
    names: OrderedSet<Arc<str>>,
    unconfirmed: usize,
}

impl TemporaryWatch {
    /// All temporary destinations.
    pub fn destinations(&self) -> impl Iterator<Item = (ReplyKind, &Arc<str>)> {
        self.destinations.iter().map(|(name, kind)| (*kind, name))
    }

    /// Records a temporary destination. Returns whether it is new.
    pub fn add(&mut self, kind: ReplyKind, name: &Arc<str>, events: &mut Events) -> bool {
        if self.destinations.insert(name.clone(), kind).is_some() {
            return false;
        }
        self.peak = self.peak.max(self.destinations.len());
        self.broadcast(name, TemporaryChanges::Created(kind, name.clone()), events);
        true
    }

    /// Records the deletion of a queue. Returns the kind of destination, if it was a temporary one.
    pub fn remove(&mut self, name: &Arc<str>, events: &mut Events) -> Option<ReplyKind> {
        let kind = self.destinations.remove(name)?;
        self.broadcast(name, TemporaryChanges::Deleted(kind, name.clone()), events);
        Some(kind)
    }

    /// See [`AdvisoryCommand::Watch`].
    pub fn watch(&mut self, client: ConnectionId, name: Arc<str>, events: &mut Events) {
        let watcher = self.watchers.entry(client).or_default();
        if !self.of_all.contains(&client) && watcher.names.len() < AdvisoryCommand::WATCHED_MAX {
            watcher.names.insert(name.clone());
            self.of_name.entry(name.clone()).or_default().insert(client);
        }
        if !self.destinations.contains_key(&name) {
            self.send(client, Arc::new(TemporaryChanges::Missing(name)), events);
        }
    }

    /// See [`AdvisoryCommand::Unwatch`].
    pub fn unwatch(&mut self, client: ConnectionId, name: &str) {
        if let Some(watcher) = self.watchers.get_mut(&client) {
            watcher.names.remove(name);
        }
        if let Some(clients) = self.of_name.get_mut(name) {
            clients.remove(&client);
            if clients.is_empty() {
                self.of_name.remove(name);
            }
        }
    }

    /// See [`AdvisoryCommand::WatchAll`].
    pub fn watch_all(&mut self, client: ConnectionId, events: &mut Events) {
        self.of_all.insert(client);
        for name in std::mem::take(&mut self.watchers.entry(client).or_default().names) {
            self.unwatch(client, &name);
        }
        let all = self.destinations().map(|(kind, name)| (kind, name.clone()));
        let mut all = Vec::from_iter(all).into_iter();
        let mut is_last = false;
        while !is_last {
            let destinations = all.by_ref().take(PORTION).collect();
            is_last = all.len() == 0;
            let existing = TemporaryChanges::Existing {
                destinations,
                is_last,
            };
            self.send(client, Arc::new(existing), events);
        }
    }

    /// See [`AdvisoryCommand::Confirm`].
    pub fn confirm(&mut self, client: ConnectionId, count: u32) {
        if let Some(watcher) = self.watchers.get_mut(&client) {
            watcher.unconfirmed = watcher.unconfirmed.saturating_sub(count as usize);
        }
    }

    /// Ends all watches of a connection.
    pub fn forget(&mut self, client: ConnectionId) {
        let Some(watcher) = self.watchers.remove(&client) else {
            return;
        };
        self.of_all.remove(&client);
        for name in watcher.names {
            self.unwatch(client, &name);
        }
    }

    fn broadcast(&mut self, name: &str, change: TemporaryChanges, events: &mut Events) {
        if self.watchers.is_empty() {
            return;
        }
        let change = Arc::new(change);
        let of_name = self.of_name.get(name).into_iter().flatten();
        for client in Vec::from_iter(of_name.chain(&self.of_all).copied()) {
            self.send(client, change.clone(), events);
        }
    }

    /// Closes a watcher that has fallen too far behind: its events would pile up in the host without limit.
    fn send(&mut self, to: ConnectionId, change: Arc<TemporaryChanges>, events: &mut Events) {
        let Some(watcher) = self.watchers.get_mut(&to) else {
            return;
        };
        watcher.unconfirmed += 1;
        if watcher.unconfirmed > BACKLOG_MAX + self.peak {
            self.forget(to);
            events.push((to, Event::Stopping));
        } else {
            events.push((to, Event::Temporary(change)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WATCHER: ConnectionId = ConnectionId(1);

    /// Creates and deletes a destination this often, and returns whether the watcher was closed.
    fn churn(watch: &mut TemporaryWatch, times: usize) -> bool {
        let (name, mut events) = (Arc::from("reply"), Events::new());
        for _ in 0..times {
            watch.add(ReplyKind::TemporaryQueue, &name, &mut events);
            watch.remove(&name, &mut events);
        }
        events.iter().any(|(_, it)| matches!(it, Event::Stopping))
    }

    #[test]
    fn a_watcher_that_confirms_nothing_is_closed_and_forgotten() {
        let mut watch = TemporaryWatch::default();
        watch.watch_all(WATCHER, &mut Events::new());
        assert!(!churn(&mut watch, BACKLOG_MAX / 2));
        watch.confirm(WATCHER, u32::MAX);
        assert!(!churn(&mut watch, BACKLOG_MAX / 2));
        assert!(churn(&mut watch, 1));
        assert!(watch.watchers.is_empty() && watch.of_all.is_empty());
    }

    #[test]
    fn watches_by_name_are_limited_and_end_with_their_connection() {
        let mut watch = TemporaryWatch::default();
        for number in 0..2 * AdvisoryCommand::WATCHED_MAX {
            watch.watch(WATCHER, number.to_string().into(), &mut Events::new());
        }
        assert_eq!(watch.of_name.len(), AdvisoryCommand::WATCHED_MAX);
        watch.forget(WATCHER);
        assert!(watch.watchers.is_empty() && watch.of_name.is_empty());
    }
}
