// SPDX-License-Identifier: Apache-2.0
//! A link takes up its terminus: from nobody, or from a link whose connection is not known to be dead yet [AMQP 2.6.1].

use std::collections::BTreeSet;

use hind_model::event::{Answer, Event, Refusal};
use hind_model::terminus::{End, Resumed, TerminusAttach};

use super::termini::{Name, Stage, Terminus};
use crate::engine::{Engine, Turn};
use crate::queue::consumer::ConsumerKey;

impl Engine {
    pub(super) fn attach_terminus(
        &mut self,
        link: ConsumerKey,
        attach: &TerminusAttach,
        turn: &mut Turn<'_>,
    ) {
        let event = match self.try_attach_terminus(link, attach, turn) {
            Ok(resumed) => Event::Answer(attach.ticket, Box::new(Answer::Terminus(resumed))),
            Err(refusal) => Event::Refused(Some(attach.ticket), refusal),
        };
        // The answer confirms what another connection has sent or settled, and that may be on its way to the disk.
        self.wait_for_everything(link.0, turn);
        self.tell(link.0, event, turn);
    }

    fn try_attach_terminus(
        &mut self,
        link: ConsumerKey,
        attach: &TerminusAttach,
        turn: &mut Turn<'_>,
    ) -> Result<Resumed, Refusal> {
        let mut terminus = self.new_terminus(link, attach)?;
        self.steal(&terminus.name, turn);
        let place = self.termini.named(&terminus.name);
        let mut before = place.and_then(|place| self.termini.take(place));
        if let Some(other) = before.take_if(|before| before.node != terminus.node) {
            self.end_terminus(*other, turn);
        }
        if before.is_none() {
            self.room_for_termini()?;
        }
        let resumed = match &attach.end {
            End::Target(_) => {
                terminus.accepted = before.map(|it| it.accepted).unwrap_or_default();
                terminus.resume_target(attach)
            }
            End::Source(open) => {
                let source = before.as_ref().and_then(|it| it.source.as_ref());
                let queue = match self.open_source(link, open, source, turn) {
                    Ok(queue) => queue,
                    Err(refusal) => {
                        before.into_iter().for_each(|it| self.termini.put(it));
                        return Err(refusal);
                    }
                };
                let mut source = self.source_on(queue, before.and_then(|it| it.source), turn);
                let resumed = self.resume_source(link, &mut source, attach, turn);
                terminus.source = Some(source);
                resumed
            }
        };
        self.termini.put(terminus);
        Ok(resumed)
    }

    fn new_terminus(
        &self,
        link: ConsumerKey,
        attach: &TerminusAttach,
    ) -> Result<Box<Terminus>, Refusal> {
        let client = self.clients.get(link.0);
        let session = client.and_then(|client| client.sessions.get(&attach.session));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        if self.termini.of(link).is_some() {
            return Err(Refusal::Unknown("free link id"));
        }
        Ok(Box::new(Terminus {
            name: Name {
                user: session.identity.user.clone(),
                container: session.client_id.clone(),
                link: attach.link.clone(),
                is_source: matches!(attach.end, End::Source(_)),
            },
            node: match &attach.end {
                End::Source(open) => (open.address.clone(), open.selector.clone()),
                End::Target(address) => (address.clone(), String::new()),
            },
            expiry: attach.expiry,
            session: attach.session,
            stage: Stage::Attached(link),
            source: None,
            accepted: BTreeSet::new(),
        }))
    }

    fn steal(&mut self, name: &Name, turn: &mut Turn<'_>) {
        if let Some((Stage::Attached(link), _)) = self.termini.named(name) {
            self.suspend(link, true, turn);
            self.tell(link.0, Event::Detached(link.1, Refusal::LinkStolen), turn);
        }
    }

    pub(super) fn room_for_termini(&self) -> Result<(), Refusal> {
        match self.termini.weight() < self.settings.limits.terminus_bytes {
            true => Ok(()),
            false => Err(Refusal::LimitReached("termini that outlive their links")),
        }
    }
}
