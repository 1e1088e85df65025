// SPDX-License-Identifier: Apache-2.0
//! Attaches a link to its terminus, stealing it from a link whose connection is not yet known to be dead [AMQP 2.6.1].

use hind_model::event::{Answer, Event, Refusal};
use hind_model::ordered::OrderedSet;
use hind_model::terminus::{End, Resumed, TerminusAttach};

use super::Termini;
use super::source::{open_source, source_on};
use super::termini::{Name, Stage, Terminus};
use crate::clients::Clients;
use crate::delivery::Consumers;
use crate::keys::ConsumerKey;
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::turn::Turn;

impl Termini {
    /// Attaches a link to a new or resumed terminus, and replies with its unsettled deliveries.
    pub(crate) fn attach_terminus(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        consumers: &mut Consumers,
        link: ConsumerKey,
        attach: &TerminusAttach,
        turn: &mut Turn<'_>,
    ) {
        let event = match self.try_attach_terminus(router, purges, consumers, link, attach, turn) {
            Ok(resumed) => Event::Answer(attach.ticket, Box::new(Answer::Terminus(resumed))),
            Err(refusal) => Event::Refused(Some(attach.ticket), refusal),
        };
        // The reply confirms sends and settlements of another connection, which may not be durable yet.
        router.store.wait_for_everything(link.0, turn);
        router.clients.send_event(router.store, link.0, event, turn);
    }

    fn try_attach_terminus(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        consumers: &mut Consumers,
        link: ConsumerKey,
        attach: &TerminusAttach,
        turn: &mut Turn<'_>,
    ) -> Result<Resumed, Refusal> {
        let mut terminus = self.new_terminus(router.clients, link, attach)?;
        self.steal(router, purges, &terminus.name, turn);
        let place = self.named(&terminus.name);
        let mut before = place.and_then(|place| self.take(place));
        if let Some(other) = before.take_if(|before| before.node != terminus.node) {
            other.end(router, purges, turn);
        }
        if before.is_none() {
            self.check_memory(router.store.settings())?;
        }
        let resumed = match &attach.end {
            End::Target(_) => {
                terminus.accepted = before.map(|it| it.accepted).unwrap_or_default();
                terminus.resume_target(attach)
            }
            End::Source(open) => {
                let source = before.as_ref().and_then(|it| it.source.as_ref());
                let queue = match open_source(router, consumers, link, open, source, turn) {
                    Ok(queue) => queue,
                    Err(refusal) => {
                        before.into_iter().for_each(|it| self.put(it));
                        return Err(refusal);
                    }
                };
                let mut source =
                    source_on(router, purges, queue, before.and_then(|it| it.source), turn);
                let resumed = source.resume(router, link, attach, turn);
                terminus.source = Some(source);
                resumed
            }
        };
        self.put(terminus);
        Ok(resumed)
    }

    fn new_terminus(
        &self,
        clients: &Clients,
        link: ConsumerKey,
        attach: &TerminusAttach,
    ) -> Result<Box<Terminus>, Refusal> {
        let client = clients.get(link.0);
        let session = client.and_then(|client| client.sessions.get(&attach.session));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        if self.of(link).is_some() {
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
            accepted: OrderedSet::new(),
        }))
    }

    fn steal(
        &mut self,
        router: &mut Router<'_>,
        purges: &mut Purges,
        name: &Name,
        turn: &mut Turn<'_>,
    ) {
        if let Some((Stage::Attached(link), _)) = self.named(name) {
            self.suspend(router, purges, link, true, turn);
            let event = Event::Detached(link.1, Refusal::LinkStolen);
            router.clients.send_event(router.store, link.0, event, turn);
        }
    }

    pub(super) fn check_memory(&self, settings: &ClusteredSettings) -> Result<(), Refusal> {
        match self.weight() < settings.limits.terminus_bytes {
            true => Ok(()),
            false => Err(Refusal::LimitReached("termini that outlive their links")),
        }
    }
}
