// SPDX-License-Identifier: Apache-2.0
//! Stores, replaces and expires retained messages.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::MessageId;
use hind_model::message::Message;

use super::Router;
use super::undelivered::{Undeliverable, copy_of};
use crate::cluster::Cluster;
use crate::cluster::retained::{date_will, remember_expiry, supersede};
use crate::journal::record::{MessageRecord, Record};
use crate::routed::Routed;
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

/// Moves one portion of expired retained messages to their expiry addresses, or drops them. Returns whether there may be more.
pub(crate) fn expire_retained(router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
    let expired = router
        .store
        .retained()
        .expired(turn.now.wall, EXPIRY_PORTION);
    for id in &expired {
        let (copy, mut unit) = (expired_copy(router, *id, turn), Unit::new());
        if let Some(copy) = &copy {
            copy.records(&mut unit);
        }
        unit.push(Record::RetainedRemoved(*id));
        if !router.cluster.members.is_empty() {
            remember_expiry(router.store, *id, &mut unit, turn);
        }
        router.store.write(None, &unit, copy.is_some(), turn);
        if let Some(copy) = copy {
            copy.enqueue(router.store, router.pages, None, turn);
        }
    }
    expired.len() == EXPIRY_PORTION
}

/// Routes the copy for the expiry address. Other nodes and a mirror's standby leave that to the broker of the publisher.
fn expired_copy(router: &mut Router<'_>, id: MessageId, turn: &mut Turn<'_>) -> Option<Routed> {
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
    let plan = router.plan_undelivered(copy, target, name, turn);
    Some(router.place(plan, turn))
}
