// SPDX-License-Identifier: Apache-2.0
//! Stores, replaces and expires retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::message::Message;

use crate::cluster::Cluster;
use crate::cluster::retained::{date_will, remember_expiry, supersede};
use crate::storage::record::{MessageRecord, Record};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The maximum number of retained messages that one scan expires.
const EXPIRY_PORTION: usize = 256;

/// Adds to `unit` the record that makes a message the retained message of its address or, if its body is empty, removes
/// the current one. `message` is the original, with the id and expiration that routing gave it.
pub(crate) fn retain(store: &Store, cluster: &Cluster, mut message: Arc<Message>, unit: &mut Unit) {
    if store
        .settings()
        .wildcard
        .is_wildcard(split_fqqn(&message.address).0)
    {
        return;
    }
    if !cluster.members.is_empty() {
        if let Some(made_at) = cluster.mqtt.will_made_at
            && !date_will(store.state(), &mut message, made_at)
        {
            return;
        }
        supersede(store.state(), &mut message, unit);
    }
    if message.body.is_empty() {
        let before = store.retained().of(split_fqqn(&message.address).0);
        unit.extend(before.map(|before| Record::RetainedRemoved(before.id)));
        return;
    }
    unit.push(Record::Retained(MessageRecord {
        message,
        routes: Default::default(),
    }));
}

/// Removes one portion of expired retained messages. Returns whether there may be more.
pub(crate) fn expire_retained(store: &mut Store, cluster: &Cluster, turn: &mut Turn<'_>) -> bool {
    let retained = store.retained();
    let expired = retained.expired(turn.now.wall, EXPIRY_PORTION);
    for id in &expired {
        let mut unit = Unit::from_iter([Record::RetainedRemoved(*id)]);
        if !cluster.members.is_empty() {
            remember_expiry(store, *id, &mut unit, turn);
        }
        store.commit(None, &unit, false, turn);
    }
    expired.len() == EXPIRY_PORTION
}
