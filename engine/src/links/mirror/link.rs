// SPDX-License-Identifier: Apache-2.0
//! The links on which other brokers mirror to this one, and the dispatch of their events.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::message::{Body, Message};
use hind_model::site::mirror::{Action, MirrorEvent, Traits};
use hind_model::time::Instant;

use super::compare::history::{Intake, Receiver};
use super::compare::{Parts, Responder, ask_for_comparison};
use super::deletion::Deletion;
use super::duplicates::{remember_event, remember_origin};
use super::held::BACKGROUND;
use super::permissions::Grant;
use super::reader::Read;
use super::site::standby;
use super::target::Copies;
use super::{Applied, Mirrors, log};
use crate::clients::Clients;
use crate::journal::Level;
use crate::journal::record::{Row, RowKey};
use crate::keys::SessionKey;
use crate::notice::site::MirrorNotice;
use crate::paging::Depager;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// One such link.
#[derive(Debug, Default)]
pub(super) struct Link {
    session: SessionId,
    grant: Grant,
    /// What has ended it. Events that were sent behind a refused one must not overtake it.
    refusal: Option<Refusal>,
    /// The store knows its source.
    is_noted: bool,
    histories: Receiver,
    comparison: Option<Responder>,
    deletion: Deletion,
}

impl Link {
    pub fn complete(&mut self, read: Read<'_>) {
        self.histories.complete(read);
        self.comparison.iter_mut().for_each(|it| it.complete(read));
        self.deletion.complete(read);
    }

    pub fn may_exchange(
        &self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
    ) -> bool {
        self.grant
            .may_exchange(store, clients, SessionKey::new(from, self.session))
    }

    /// Whether [`Link::advance`] would make progress.
    pub fn is_ready(&self, store: &Store) -> bool {
        self.comparison
            .as_ref()
            .is_some_and(|it| it.is_ready(store))
            || self.histories.is_ready()
    }

    pub fn advance(
        &mut self,
        to: &mut Parts<'_>,
        clients: &mut Clients,
        from: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        self.histories.advance(to, clients, turn);
        if let Some(comparison) = &mut self.comparison {
            comparison.advance(
                to,
                clients,
                |store, clients, queue| {
                    self.grant.may_remove(
                        store,
                        clients,
                        SessionKey::new(from, self.session),
                        queue,
                    )
                },
                turn,
            );
        }
    }
}

impl Mirrors {
    /// Admits the link of another broker's mirror.
    ///
    /// # Errors
    /// The user may not send to its address, or the store must stay readable for an older backup.
    pub(crate) fn attach(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        address: &Arc<str>,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let grant = Grant::check(store, clients, caller, address)?;
        if !turn.storage.allows(Level::THIRD) {
            return Err(Refusal::LimitReached(
                "format level: a mirror's target needs a backup of this release that is in sync",
            ));
        }
        // The entry raises the store to the level of its marks.
        if store.cluster_entries().row(RowKey::MirrorTarget).is_none() {
            let record = store.row_record(Row::MirrorTarget, turn.wall().stamp(), turn);
            store.write(Some(caller.connection), &[record], true, turn);
        }
        self.links.insert(
            caller.connection,
            Link {
                session: caller.session,
                grant,
                refusal: None,
                is_noted: false,
                histories: Receiver::new(caller.connection),
                comparison: None,
                deletion: Deletion::default(),
            },
        );
        Ok(())
    }

    /// When held events need a turn without their link.
    pub(crate) fn background_deadline(&self, now: Instant) -> Option<Instant> {
        self.held
            .deadline(now)
            .filter(|_| !self.reading.contains(&BACKGROUND))
    }

    /// Gives a link the [held events](super::held::HeldEvents::assign) that must precede an event.
    pub(crate) fn assign_held(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) {
        if self.held.assign(store, from, event, turn) {
            // It may be in the middle of a deletion.
            self.links.remove(&BACKGROUND);
        }
    }

    /// Provides the link of [`BACKGROUND`].
    pub(crate) fn attach_background(&mut self, turn: &mut Turn<'_>) {
        self.held.expire(turn);
        // Its events do not show that their source has returned.
        self.links.entry(BACKGROUND).or_default().is_noted = true;
    }

    /// Checks that a connection may send an event.
    ///
    /// # Errors
    /// It has no link, has lost the permission, or an earlier event was refused.
    pub(crate) fn admit(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        caller: SessionKey,
        message: &Message,
    ) -> Result<(), Refusal> {
        match self.links.get_mut(&caller.connection) {
            None => Err(Refusal::Unknown("mirror link")),
            Some(Link {
                refusal: Some(refusal),
                ..
            }) => Err(refusal.clone()),
            Some(link) => link.grant.authorize(store, clients, caller, message),
        }
    }

    /// Refuses the further events of a connection until it attaches again.
    pub(crate) fn refuse(&mut self, from: ConnectionId, refusal: &Refusal) {
        if let Some(link) = self.links.get_mut(&from) {
            link.refusal.get_or_insert_with(|| refusal.clone());
        }
    }

    /// The first step of an admitted event, which may be repeated. `None`: its connection waits for a page.
    pub(crate) fn prepare<'e>(
        &mut self,
        mut to: Applied<'_>,
        from: ConnectionId,
        mut event: MirrorEvent<'e>,
        message: &Message,
        turn: &mut Turn<'_>,
    ) -> Option<Prepared<'e>> {
        let found = match event.action {
            Action::Send => to.find_copies(&mut self.removals.locator, &event, message, turn),
            _ => Some(Copies::default()),
        };
        if found.is_none() {
            self.await_page(to.router.clients, from);
        }
        let (copies, histories) = (found?, &mut self.links.get_mut(&from)?.histories);
        let intake = match from {
            BACKGROUND => Some(Intake::without_link(&event)),
            _ => histories.prepare(&mut to, &mut event, turn),
        };
        if intake.is_none() && histories.is_waiting() {
            self.await_page(to.router.clients, from);
        }
        intake.map(|intake| Prepared {
            event,
            copies,
            intake,
        })
    }

    /// Applies a prepared event, whose large body is `upload`. Returns false if it must be repeated.
    ///
    /// # Errors
    /// The event is malformed, or what it brings cannot be stored.
    pub(crate) fn receive(
        &mut self,
        mut to: Applied<'_>,
        from: ConnectionId,
        message: &Message,
        upload: Option<Body>,
        Prepared {
            event,
            mut copies,
            intake,
        }: Prepared<'_>,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let link = self
            .links
            .get_mut(&from)
            .ok_or(Refusal::Unknown("mirror link"))?;
        if !link.is_noted && event.extension.is_some() && turn.storage.allows(Level::FOURTH) {
            link.is_noted = true;
            to.router
                .store
                .mirrors_mut()
                .incoming
                .insert(from, event.via.into());
            standby::note_source(
                &mut to.router,
                event.via,
                event.has(Traits::ACKNOWLEDGED),
                turn,
            );
        }

        let body = message.body.inline().map_or(&[][..], |it| it);
        match event.action {
            Action::Send => {
                let mut message = MirrorEvent::unwrap(message);
                message.body = upload.unwrap_or(message.body);
                if intake != Intake::Usual {
                    link.histories.take(&mut to, intake, &event, message, turn);
                    return Ok(true);
                }
                let has_created = to.store(from, &event, message, &mut copies, turn);
                for (at, id) in copies.conceded {
                    self.removals.concede(&mut to.router, at, id, turn);
                }
                if has_created == Ok(true) && from != BACKGROUND {
                    ask_for_comparison(to.router.store, to.router.clients, from, turn);
                }
                has_created.map(|_| true)
            }
            Action::Acknowledge | Action::Kill | Action::Expire => {
                Ok(self.acknowledge(&mut to.router, to.depager, from, &event, turn))
            }
            // A comparison ends with its link, and the next one brings the offsets.
            Action::Compare | Action::Stream if from == BACKGROUND => Ok(true),
            Action::Stream => {
                let caller = SessionKey::new(from, link.session);
                let allows = |router: &mut Router<'_>, permission, address: &Arc<str>| {
                    link.grant.allows(router, caller, permission, address)
                };
                link.histories
                    .receive(&mut to.router, event.via, body, allows, turn)
                    .map(|()| true)
            }
            Action::Transaction => {
                to.router.store.wait_for_everything(from, turn);
                Ok(true)
            }

            Action::Compare => Responder::receive(
                &mut link.comparison,
                to.router.store,
                from,
                &event,
                body,
                &mut self.verified,
            )
            .map(|()| true),
            _ => self.command(&mut to, from, &event, message, turn),
        }
    }

    /// Applies a command about an address, a queue or a session.
    fn command(
        &mut self,
        to: &mut Applied<'_>,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        message: &Message,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        // A deletion that is applied again would take the messages with it that have followed it.
        let unit = match event.id {
            0 => Some(remember_origin(to.router.store, event, turn)),
            _ => remember_event(to.router.store, event, turn),
        };
        if let Some((unit, link)) = unit.zip(self.links.get_mut(&from)) {
            let body = message.body.inline().map_or(&[][..], |it| it);
            let text = str::from_utf8(body).unwrap_or_default();
            match event.action {
                Action::CreateQueue => to.create_queue(event, text, turn)?,
                Action::DeleteQueue if to.delete_queue(from, event, &mut link.deletion, turn) => {}
                Action::Session
                    if to.apply_session(event, message, &mut link.deletion, turn)? => {}
                Action::DeleteQueue | Action::Session => {
                    if link.deletion.is_waiting() {
                        self.await_page(to.router.clients, from);
                    }
                    return Ok(false);
                }
                _ => to.change_address(from, event, text, turn)?,
            }
            link.deletion = Deletion::default();
            to.router.store.write(Some(from), &unit, true, turn);
        }
        to.router.store.wait_for_everything(from, turn);
        Ok(true)
    }

    fn acknowledge(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        from: ConnectionId,
        event: &MirrorEvent<'_>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let name = event.queues.first().copied().unwrap_or_default();
        let Some(queue) = router.store.queues().named(name) else {
            // A Hind's next comparison brings the queue.
            if event.extension.is_none() && !std::mem::replace(&mut self.has_unknown_queue, true) {
                log(
                    &event.via.into(),
                    MirrorNotice::UnknownQueue(name.into()),
                    turn,
                );
            }
            return true;
        };
        let is_done = !router.store.is_mirrored(queue)
            || self
                .removals
                .apply(router, depager, from, queue.id(), event, turn);
        if !is_done {
            self.await_page(router.clients, from);
        }
        is_done
    }

    fn await_page(&mut self, clients: &mut Clients, connection: ConnectionId) {
        clients.begin_job(Some(connection));
        self.reading.push(connection);
    }
}

/// The result of [`Mirrors::prepare`].
pub(crate) struct Prepared<'e> {
    event: MirrorEvent<'e>,
    copies: Copies,
    intake: Intake,
}
