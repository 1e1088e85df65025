// SPDX-License-Identifier: Apache-2.0
//! The target's side of the passes on one link.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::event::Refusal;
use hind_model::id::ConnectionId;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::security::permissions::Permission;
use hind_model::site::mirror::{Action, MirrorEvent, MirrorId, Traits};

use super::matching::Matching;
use super::message::{ROUND, Reply, Request};
use super::source::PASSES_MAX;
use super::{Parts, Read, alignment, offsets, origin_hash};
use crate::bindings::check_name;
use crate::clients::Clients;
use crate::journal::Level;
use crate::journal::record::{Alignment, CopyRow, HistoryId};
use crate::links::mirror::Applied;
use crate::links::mirror::compare::target::{accepts, ask_for_comparison, send_reply};
use crate::links::mirror::duplicates::remember_event;
use crate::paging::history::history_settings;
use crate::routing::Router;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::mirrors::history::{Listed, Recording};
use crate::store::own_address::is_announced;
use crate::turn::Turn;

const MALFORMED: Refusal = Refusal::Unknown("request about a mirror's history");

/// What becomes of an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::links::mirror) enum Intake {
    /// It is applied like any other.
    Usual,
    /// Its message is only for a history, which gets it from a pass.
    Deferred,
    /// A pass has sent a message that the history does not need.
    Needless,
    /// The pass with this serial number has sent a missing message.
    Missing(u64, Listed),
}

impl Intake {
    /// For an event that is applied after its link has ended, and so outside any pass.
    pub fn without_link(event: &MirrorEvent<'_>) -> Self {
        match Recording::of(event) {
            Some(Recording::Refill(..)) => Self::Needless,
            _ => Self::Usual,
        }
    }
}

/// A history that the source has named on this link.
#[derive(Debug, Default)]
struct HistoryCopy {
    /// Ahead of its row during a pass.
    alignment: Alignment,
    /// The source's offset after the last new message that was left out.
    deferred: u64,
}

#[derive(Debug, Default)]
pub(in crate::links::mirror) struct Receiver {
    connection: ConnectionId,
    /// The hash of the source's node id, once it has named a history.
    source: u64,
    copies: OrderedMap<HistoryId, HistoryCopy>,
    /// By their serial numbers. The history of each is in `copies`.
    passes: OrderedMap<u64, Matching>,
}

impl Receiver {
    pub fn new(connection: ConnectionId) -> Self {
        Self {
            connection,
            source: 0,
            copies: OrderedMap::new(),
            passes: OrderedMap::new(),
        }
    }

    pub fn complete(&mut self, read: Read<'_>) {
        self.passes.values_mut().for_each(|it| it.end_read(read));
    }

    /// Whether [`Receiver::advance`] would make progress.
    pub fn is_ready(&self) -> bool {
        self.passes.values().any(Matching::is_ready)
    }

    /// Whether a read of a page is in progress.
    pub fn is_waiting(&self) -> bool {
        self.passes.values().any(Matching::is_waiting)
    }

    pub fn advance(&mut self, to: &mut Parts<'_>, clients: &mut Clients, turn: &mut Turn<'_>) {
        for (serial, pass) in &mut self.passes {
            let alignment = &mut self.copies.entry(pass.history).or_default().alignment;
            while pass.is_ready() && !to.store.is_exhausted() {
                if let Some(reply) = pass.advance(alignment, to, turn) {
                    save(to.store, pass.history, self.source, alignment, turn);
                    send_reply(
                        to.store,
                        clients,
                        self.connection,
                        reply.encode(*serial),
                        turn,
                    );
                }
            }
        }
    }

    /// The history of an address, which is created if necessary; `None` if the source may not fill one.
    fn copy_of(
        &mut self,
        router: &mut Router<'_>,
        source: &str,
        address: &str,
        turn: &mut Turn<'_>,
    ) -> Option<(HistoryId, &mut HistoryCopy)> {
        let store = &mut *router.store;
        // The first event of a new source is prepared before the source is noted.
        let is_known = store
            .mirrors_record()
            .is_some_and(|it| it.standing(source).is_some());
        if !turn.storage.allows(Level::FIFTH) || is_known && !accepts(store, source) {
            return None;
        }
        let id = match store.histories().named(address) {
            Some(history) if history.settings.enabled => history.bounds().id,
            _ if history_settings(store.settings(), address).enabled
                && is_announced(store.settings(), address)
                && check_name(address).is_ok() =>
            {
                router.pages.ensure_history(store, &address.into(), turn)?
            }
            _ => return None,
        };
        if self.copies.len() > 2 * store.histories().len() {
            self.copies
                .retain(|id, _| store.histories().get(*id).is_some());
        }
        let copy = self.copies.entry(id).or_insert_with(|| {
            self.source = origin_hash(source);
            HistoryCopy {
                alignment: alignment::stored(store, id, self.source),
                deferred: 0,
            }
        });
        Some((id, copy))
    }

    /// Takes a request. `allows` tells whether the link's user has a permission on an address.
    ///
    /// # Errors
    /// The request is malformed.
    pub fn receive(
        &mut self,
        router: &mut Router<'_>,
        source: &str,
        body: &[u8],
        allows: impl Fn(&mut Router<'_>, Permission, &Arc<str>) -> bool,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let (serial, request) = Request::decode(body).ok_or(MALFORMED)?;
        router.store.spend_each(body.len() / 256);
        let reply = match request {
            Request::Open(address) if allows(router, Permission::Send, &address) => {
                Some(self.open(router, source, serial, &address, turn))
            }
            Request::Open(_) => Some(Reply::Declined),
            Request::Offsets(address, states) => {
                // Only an open pass shows that the source's offsets are those of the alignment.
                let aligned = self.passes.get(&serial).map(|it| it.history);
                if allows(router, Permission::Consume, &address)
                    && let Some((id, copy)) = self.copy_of(router, source, &address, turn)
                {
                    let alignment = (aligned == Some(id)).then_some(&copy.alignment);
                    for state in states {
                        offsets::apply(router.store, source, id, state, alignment, turn)?;
                    }
                    router.store.wait_for_everything(self.connection, turn);
                }
                None
            }
            request => self.step(router, serial, request, turn)?,
        };
        if let Some(reply) = reply {
            send_reply(
                router.store,
                router.clients,
                self.connection,
                reply.encode(serial),
                turn,
            );
        }
        Ok(())
    }

    fn open(
        &mut self,
        router: &mut Router<'_>,
        source: &str,
        serial: u64,
        address: &str,
        turn: &mut Turn<'_>,
    ) -> Reply {
        let Some((id, copy)) = self.copy_of(router, source, address, turn) else {
            return Reply::Declined;
        };
        let Alignment { next, last_id, .. } = copy.alignment;
        let mut pass = Matching::new(router.store, id, source, &copy.alignment);
        let earlier = self
            .passes
            .iter()
            .find(|it| it.1.history == id)
            .map(|it| *it.0);
        if let Some(earlier) = earlier.and_then(|it| self.passes.remove(&it)) {
            pass.succeed(earlier);
        } else if self.passes.len() >= PASSES_MAX {
            // The source has given it up.
            self.passes.pop_first();
        }
        self.passes.insert(serial, pass);
        Reply::Opened {
            next,
            last_id,
            wall: turn.wall().stamp(),
        }
    }

    /// Takes a request within a pass.
    fn step(
        &mut self,
        router: &mut Router<'_>,
        serial: u64,
        request: Request,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Reply>, Refusal> {
        let Some(pass) = self.passes.get_mut(&serial) else {
            return Ok((request == Request::Match).then_some(Reply::Declined));
        };
        let copy = self.copies.entry(pass.history).or_default();
        match request {
            Request::Reset => *copy = HistoryCopy::default(),
            Request::List(listed) if pass.listed.len() + listed.len() <= 2 * ROUND => {
                pass.listed.extend(listed)
            }
            Request::Match => pass.is_asked = true,
            Request::Complete => {
                pass.complete(&mut copy.alignment);
                save(
                    router.store,
                    pass.history,
                    self.source,
                    &mut copy.alignment,
                    turn,
                );
            }
            Request::Close => {
                self.passes.remove(&serial);
                if std::mem::take(&mut copy.deferred) > copy.alignment.next {
                    ask_for_comparison(router.store, router.clients, self.connection, turn);
                }
            }
            Request::List(_) | Request::Open(_) | Request::Offsets(..) => return Err(MALFORMED),
        }
        Ok(None)
    }

    /// Decides what becomes of an event, and marks one whose message is not to enter its history yet. `None`: ask again.
    pub fn prepare(
        &mut self,
        to: &mut Applied<'_>,
        event: &mut MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<Intake> {
        match Recording::of(event).filter(|_| event.action == Action::Send) {
            Some(Recording::Refill(serial, listed)) => {
                let Some(pass) = self.passes.get_mut(&serial) else {
                    return Some(Intake::Needless);
                };
                let alignment = &mut self.copies.entry(pass.history).or_default().alignment;
                let to = &mut Parts {
                    store: to.router.store,
                    cluster: to.router.cluster,
                    depager: to.depager,
                };
                Some(
                    match listed.after == alignment.next
                        && pass.lacks(&listed, alignment, to, turn)?
                    {
                        true => Intake::Missing(serial, listed),
                        false => Intake::Needless,
                    },
                )
            }
            Some(recording) if self.defers(&mut to.router, event, recording, turn) => {
                if let Some(extension) = &mut event.extension {
                    extension.traits = extension.traits.with(Traits::UNRECORDED, true);
                }
                Some(match event.is_only_for_history() {
                    true => Intake::Deferred,
                    false => Intake::Usual,
                })
            }
            _ => Some(Intake::Usual),
        }
    }

    /// Whether a message must wait for older ones.
    fn defers(
        &mut self,
        router: &mut Router<'_>,
        event: &MirrorEvent<'_>,
        recording: Recording,
        turn: &mut Turn<'_>,
    ) -> bool {
        // No pass would bring the message to an older broker further down a chain.
        let mut mirrors = router.store.mirrors().sources.iter();
        if mirrors
            .any(|it| !it.has_addenda && it.target.as_deref().is_some_and(|it| it != event.via))
        {
            return false;
        }
        let Some((id, copy)) = self.copy_of(router, event.via, split_fqqn(event.address).0, turn)
        else {
            return false;
        };
        let (Recording::New { first, offset }, Some(history)) =
            (recording, router.store.histories().get(id))
        else {
            return true;
        };
        // If the source has more unmatched messages than this history, one of them is missing.
        let theirs = offset.saturating_sub(first.max(copy.alignment.next));
        let has_gap = theirs
            > copy
                .alignment
                .unmatched(history.bounds().first..history.bounds().next);
        if has_gap && std::mem::replace(&mut copy.deferred, offset.saturating_add(1)) == 0 {
            ask_for_comparison(router.store, router.clients, self.connection, turn);
        }
        has_gap
    }

    /// Applies the event of a message whose intake is not the usual one.
    pub fn take(
        &mut self,
        to: &mut Applied<'_>,
        intake: Intake,
        event: &MirrorEvent<'_>,
        mut message: Message,
        turn: &mut Turn<'_>,
    ) {
        let store = &mut *to.router.store;
        if let Intake::Missing(serial, listed) = intake
            && let Some(pass) = self.passes.get_mut(&serial)
            && let Some(place) = to.router.pages.place_in(
                store,
                pass.history,
                listed.time.min(turn.wall().stamp()),
                turn,
            )
        {
            let identity = MirrorId {
                origin: event.origin,
                id: event.id,
            };
            message.address = event.address.into();
            message.properties = identity.on(&message.properties);
            pass.align(
                &listed,
                Some(place.offset),
                &mut self.copies.entry(pass.history).or_default().alignment,
            );
            pass.added += 1;
            // Further mirrors get no event: their targets may have the message, and their own passes find that out.
            let mut placement = Placement::onto(store, message, &[], turn);
            placement.history = Some(place);
            let mut change = Change::new(to.cause, true);
            change.place(placement);
            store.commit(&mut change, turn);
            store.mirrors_mut().refilled.insert(pass.history);
        } else if intake == Intake::Deferred
            && let Some(unit) = remember_event(store, event, turn)
        {
            store.write(None, &unit, false, turn);
        }
        store.wait_for_everything(self.connection, turn);
    }
}

/// Stores an alignment, if it has changed.
fn save(
    store: &mut Store,
    history: HistoryId,
    source: u64,
    alignment: &mut Alignment,
    turn: &mut Turn<'_>,
) {
    alignment.forget_before(
        store
            .histories()
            .get(history)
            .map_or(0, |it| it.bounds().first),
    );
    if *alignment != alignment::stored(store, history, source) {
        store.write_copy_row(CopyRow::Alignment(history, source, alignment.clone()), turn);
    }
}
