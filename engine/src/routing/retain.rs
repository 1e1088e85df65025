// SPDX-License-Identifier: Apache-2.0
//! Stores, replaces and expires retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::MessageId;
use hind_model::message::Message;

use super::Router;
use super::plan::Plan;
use super::undelivered::{Undeliverable, copy_of};
use crate::cluster::Cluster;
use crate::cluster::retained::{date_will, remember_expiry, supersede};
use crate::journal::record::{MessageRecord, Record};
use crate::store::Store;
use crate::store::commit::Change;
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

/// Moves one portion of expired retained messages to their expiry addresses, or drops them. Returns whether there may be more.
pub(crate) fn expire_retained(router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
    let expired = router
        .store
        .retained()
        .expired(turn.now.wall, EXPIRY_PORTION);
    for id in &expired {
        let (copy, mut unit) = (expired_copy(router, *id, turn), Unit::new());

        unit.push(Record::RetainedRemoved(*id));
        if !router.cluster.members.is_empty() {
            remember_expiry(router.store, *id, &mut unit, turn);
        }
        let mut change = Change::new(None, copy.is_some());
        change.write_last(unit);
        if let Some(plan) = copy {
            router.place(plan, &mut change, turn);
        }
        router.store.commit(change, turn);
    }
    expired.len() == EXPIRY_PORTION
}

/// Plans the copy for the expiry address. Other nodes and a mirror's standby leave that to the broker of the publisher.
fn expired_copy(router: &mut Router<'_>, id: MessageId, turn: &mut Turn<'_>) -> Option<Plan> {
    let message = Arc::clone(router.store.retained().get(id)?);
    if message.published.as_ref().is_some_and(|it| it.stored)
        || router.store.mirrors().standby.is_some()
    {
        return None;
    }
    let address = split_fqqn(&message.address).0;
    let settings = router.store.settings_for(address);
    let (target, name) =
        router.undelivered_target(&settings, &message, address, Undeliverable::Expired, turn)?;
    // Artemis keeps the message on this queue.
    let queue = format!("$sys.mqtt.retain.{address}");
    let copy = copy_of(&message, Some(&queue), Some(turn.now.wall));
    Some(router.plan_undelivered(copy, target, name, turn))
}
