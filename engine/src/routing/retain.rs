// SPDX-License-Identifier: Apache-2.0
//! Stores and replaces retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::message::Message;

use crate::cluster::Cluster;
use crate::cluster::retained::{date_will, supersede};
use crate::journal::record::{MessageRecord, Record};
use crate::store::Store;
use crate::turn::Unit;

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
        supersede(store.state(), &mut message, unit);
    } else if store.mirrors().is_on()
        && let Some(before) = store.retained().of(split_fqqn(&message.address).0)
        && before.timestamp > message.timestamp
    {
        // A mirror's target keeps the value with the later timestamp.
        Arc::make_mut(&mut message).timestamp = before.timestamp.saturating_add(1);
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

/// [`retain`] for the will of a client that connected at `made_at`.
pub(super) fn retain_will(
    store: &Store,
    cluster: &Cluster,
    mut will: Arc<Message>,
    made_at: u64,
    unit: &mut Unit,
) {
    if cluster.members.is_empty() || date_will(store.state(), &mut will, made_at) {
        retain(store, cluster, will, unit);
    }
}
