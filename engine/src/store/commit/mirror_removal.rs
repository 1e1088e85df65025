// SPDX-License-Identifier: Apache-2.0
//! The events that tell mirrors of removed messages.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId, Traits};
use smallvec::SmallVec;

use super::mirror_command::stage_event;
use super::placement::Placement;
use super::removal::Remover;
use crate::fate::{Counter, Fate};
use crate::keys::QueuedMessage;
use crate::mqtt_state::STAGING;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::mirrors::identity_of;
use crate::store::mirrors::moves::{DeferredRemoval, MoveId};
use crate::store::mirrors::transactions::transaction_of;
use crate::turn::{Turn, Unit};

/// The move whose copies on store-and-forward queues a synchronous mirror awaits, before it is told of a change's removals; see
/// [`moves`](crate::store::mirrors::moves).
pub(super) fn awaited_move(
    store: &mut Store,
    placements: &[Placement],
    has_removals: bool,
    is_transaction: bool,
    cause: &Cause<'_>,
) -> Option<MoveId> {
    let (sources, is_part) = (
        &store.mirrors.sources,
        is_transaction && store.mirrors.transactions.long > 0,
    );
    // Only a Hind target is compared, which makes up for a removal that a restart has lost.
    let waits = (has_removals || is_part)
        && cause.via.is_none()
        && sources.iter().any(|it| it.is_sync)
        && sources.iter().all(|it| it.is_extended);
    if !waits {
        return None;
    }
    // A scheduled result can stay for days.
    let copies = placements
        .iter()
        .filter(|it| !is_transaction || it.scheduled == 0)
        .filter_map(|copy| forwarded_copy(store, copy));
    let copies = SmallVec::<[_; 2]>::from_iter(copies);
    store.mirrors.moves.begin(&copies, is_part)
}

/// The placed message, if it goes to a store-and-forward queue.
pub(super) fn forwarded_copy(store: &Store, copy: &Placement) -> Option<QueuedMessage> {
    let queue = store.queue(*copy.queues.logged.first()?)?;
    is_store_and_forward(store.settings(), queue.name())
        .then(|| QueuedMessage::new(queue.id(), copy.message.id))
}

/// The targets have the messages of a staging queue on the queue of the arriving MQTT session.
fn as_mirrored(store: &Store, queued: QueuedMessage) -> QueuedMessage {
    let name = store.queue(queued.queue).map(|it| it.name());
    let own = name.and_then(|it| it.strip_prefix(STAGING)?.parse().ok());
    own.map_or(queued, |it| QueuedMessage::new(QueueId(it), queued.message))
}

impl Store {
    /// Tells the mirrors of the removals whose copies have reached their nodes.
    pub(crate) fn release_moves(&mut self, turn: &mut Turn<'_>) {
        while !self.is_exhausted()
            && let Some(it) = self.mirrors.moves.next_due()
        {
            let (cause, mut unit) = (Cause::default(), Unit::new());
            let mut remover = Remover {
                overtaken: Vec::new(),
                store: self,
                cause: &cause,
                awaited_move: None,
                unit: &mut unit,
            };
            remover.mirror_departure(
                it.of,
                MirrorId {
                    origin: &it.origin,
                    id: it.id,
                },
                it.is_durable,
                it.fate,
                turn,
            );
            self.append(&cause, &unit, false, turn);
            self.spend(2);
        }
    }
}

impl Remover<'_> {
    /// Adds the events for a message that is about to leave a queue.
    pub(super) fn mirror_removal(
        &mut self,
        queue: QueueId,
        message: &Message,
        fate: Fate,

        turn: &mut Turn<'_>,
    ) {
        let store = &mut *self.store;
        if let Some(source) = store
            .mirrors
            .sources
            .iter_mut()
            .find(|it| it.queue == queue)
        {
            let event = MirrorEvent::of(message);
            if message.id > source.confirmed {
                let inner = event.as_ref().filter(|it| it.action != Action::Transaction);
                (source.confirmed, source.held_from) = (message.id, inner.and_then(transaction_of));
            }
            let time = event.map(|it| it.time);
            source.confirmed_time = time.unwrap_or(turn.wall().stamp());
            match fate {
                Fate::Acknowledged => {
                    (source.heard_at, source.is_loss_logged) = (turn.now.monotonic, false)
                }
                _ => source.has_lost_events = true,
            }
            return;
        }
        store.mirrors.in_transit.depart((queue, message.id));
        let queued = QueuedMessage::new(queue, message.id);
        store.mirrors.moves.depart(queued);
        let identity = identity_of(message);
        self.mirror_departure(queued, identity, message.durable, fate, turn);
    }

    /// Likewise for a message of which only the identity is known, and whether it is durable.
    pub(super) fn mirror_departure(
        &mut self,
        queued: QueuedMessage,
        identity: MirrorId<'_>,
        is_durable: bool,
        fate: Fate,

        turn: &mut Turn<'_>,
    ) {
        let store = &mut *self.store;
        let queued = match fate {
            Fate::Expired => as_mirrored(store, queued),
            _ => queued,
        };
        let Some(of) = store
            .state
            .queues
            .get(queued.queue)
            .filter(|it| store.is_mirrored(it))
        else {
            return;
        };
        let (name, address) = (Arc::clone(of.name()), Arc::clone(of.address_name()));
        let is_durable = is_durable && of.is_durable();
        if let Some(id) = self.awaited_move {
            let removal = DeferredRemoval {
                of: queued,
                origin: identity.origin.into(),
                id: identity.id,
                is_durable,
                fate,
            };
            return store.mirrors.moves.defer(id, removal);
        }
        let via = self.cause.via;
        for index in 0..store.mirrors.sources.len() {
            let source = &store.mirrors.sources[index];
            let action = match fate.counter() {
                // The target keeps its copy, which may be the only one.
                _ if fate == Fate::Damaged && source.is_extended => continue,
                Counter::Acknowledged => Action::Acknowledge,
                // Otherwise the backlog of the expiry address could bring a second copy.
                Counter::Expired
                    if source.backlog.is_none()
                        && store.expires_at_each_site(identity.origin, self.cause) =>
                {
                    Action::Expire
                }
                Counter::Expired | Counter::Killed => Action::Kill,
                Counter::Replaced if fate == Fate::Replaced && source.is_extended => Action::Kill,
                // Any other target replaces its own messages.
                Counter::Replaced => continue,
            };
            if source.settings.acknowledgements
                && store
                    .queue(queued.queue)
                    .is_some_and(|it| source.has_passed(it, queued.message))
                && source.takes(&store.state, &address, via)
            {
                let event = MirrorEvent {
                    origin: identity.origin,
                    id: identity.id,
                    via: via.unwrap_or_default(),
                    queues: [&*name].into(),
                    extension: source
                        .extension(Traits::default().with(Traits::CHANGED, fate == Fate::Replaced)),
                    ..MirrorEvent::new(action, turn.wall().stamp())
                };
                let mut command = event.command(&address, Bytes::new());
                command.durable = is_durable;
                if let Some(id) = stage_event(store, index, command, self.unit, turn) {
                    store.await_event(self.cause, index, id, turn.now.monotonic);
                }
            }
        }
    }
}
