// SPDX-License-Identifier: Apache-2.0
//! Carries out the commands of one read together, where consecutive ones are alike: sends to one address, and acknowledgements in order.

use std::vec::Drain;

use hind_model::command::{
    ClientSessionCommand, Command, ConsumerCommand, Deliveries, Outcome, Settle,
};
use hind_model::id::{ConnectionId, ConsumerId};

use super::Engine;
use crate::garbage::Garbage;
use crate::keys::SessionKey;
use crate::mqtt::acknowledge::acknowledge_packet;
use crate::routing::run::Run;
use crate::turn::Turn;

/// The commands that are still to be handled.
type Rest<'a> = Drain<'a, Command>;

impl Engine {
    /// [`Engine::command`] for each of a client's commands, in order.
    #[doc(hidden)]
    pub fn commands(
        &mut self,
        from: ConnectionId,
        mut commands: Vec<Command>,
        turn: &mut Turn<'_>,
    ) {
        let mut rest = commands.drain(..);
        // An attempt costs a plan. The first may fail only because the address is new to the connection.
        let mut attempts = 2;
        loop {
            match rest.as_slice() {
                [Command::Send(_, first), Command::Send(_, second), ..]
                    if attempts > 0 && Run::may_join(first, second) && self.may_execute(from) =>
                {
                    let count = self.send_run(from, &mut rest, turn);
                    attempts -= u8::from(count < 2);
                    if count > 0 {
                        continue;
                    }
                }
                [
                    Command::ClientSession(_, ClientSessionCommand::Acknowledge(..)),
                    _,
                    ..,
                ] if self.may_execute(from) => {
                    self.acknowledge_packets(from, &mut rest, turn);
                }
                _ => {}
            }
            let Some(mut command) = rest.next() else {
                break;
            };
            if let Command::Consumer(id, ConsumerCommand::Settle(settle)) = &mut command
                && matches!(rest.as_slice(), [Command::Consumer(..), ..])
                && self.may_execute(from)
            {
                self.join_acknowledgements(from, *id, settle, &mut rest);
            }
            self.command(from, command, turn);
        }
        drop(rest);
        self.store.garbage_mut().add_list(commands);
    }

    /// Exchanges the garbage of the last turns for an empty one.
    #[doc(hidden)]
    #[inline]
    pub fn swap_garbage(&mut self, empty: &mut Garbage) {
        std::mem::swap(self.store.garbage_mut(), empty);
    }

    /// Whether the client's next command would be carried out now, with nothing before it.
    #[inline]
    fn may_execute(&self, from: ConnectionId) -> bool {
        let audit = self.store.settings().audit;
        !(self.failed || audit.base || audit.resource)
            && self.clients.contains(from)
            && !self.deferred.must_wait(&self.store, &self.clients, from)
            && self.may_continue()
    }

    /// [`Engine::may_execute`] after a command of a run.
    #[inline]
    fn may_continue(&self) -> bool {
        !self.store.is_exhausted() && !self.store.has_facts()
    }

    /// Carries out the sends at the front that form a [run](crate::routing::run), and returns their number.
    fn send_run(&mut self, from: ConnectionId, rest: &mut Rest<'_>, turn: &mut Turn<'_>) -> usize {
        let [Command::Send(session, first), ..] = rest.as_slice() else {
            return 0;
        };
        let Some(run) = router!(self).begin_run(SessionKey::new(from, *session), first, turn)
        else {
            return 0;
        };
        let before = rest.len();
        while let [Command::Send(session, send), ..] = rest.as_slice()
            && run.includes(*session, send)
            && !self.scale_downs.ignores(send)
            && self.may_continue()
            && router!(self).has_capacity_for(&run, send, turn)
            && let Some(Command::Send(_, send)) = rest.next()
        {
            self.store.spend(1);
            router!(self).send_in_run(&run, send.message, turn);
            self.clients
                .answer(&mut self.store, from, send.ticket, Ok(()), turn);
        }
        self.publish_facts(turn);
        before - rest.len()
    }

    /// Carries out the PUBACKs at the front.
    fn acknowledge_packets(
        &mut self,
        from: ConnectionId,
        rest: &mut Rest<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Some(session) = self.clients.get(from).and_then(|it| it.client_session) else {
            return;
        };
        while let [
            Command::ClientSession(_, ClientSessionCommand::Acknowledge(packet, ticket)),
            ..,
        ] = *rest.as_slice()
            && self.may_continue()
        {
            rest.next();
            let before = self.begin_command();
            let (store, confirmed) = (&mut self.store, ticket.is_some());
            let result =
                acknowledge_packet(store, &self.clients, from, session, packet, confirmed, turn);
            self.clients.answer(store, from, ticket, result, turn);
            self.end_command(from, before, turn);
        }
    }

    /// If `settle` and the commands at the front accept a consumer's oldest deliveries one by one, makes it one cumulative acknowledgement
    /// of them, and drops those commands.
    fn join_acknowledgements(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        settle: &mut Settle,
        rest: &mut Rest<'_>,
    ) {
        let accepted = |settle: &Settle| {
            let (Deliveries::One(last) | Deliveries::UpTo(last)) = settle.deliveries;
            (settle.outcome == Outcome::Accepted && settle.transaction.is_none()).then_some(last)
        };
        let most = self.store.portion();
        let Some(consumer) = self.clients.consumer_mut(&mut self.store, (from, id)) else {
            return;
        };
        let mut oldest = consumer.unsettled.deliveries().take(most);
        if accepted(settle).is_none_or(|it| oldest.next() != Some(it)) {
            return;
        }
        // Only the last one may ask for a reply.
        while settle.ticket.is_none()
            && let [Command::Consumer(of, ConsumerCommand::Settle(next)), ..] = *rest.as_slice()
            && let Some(delivery) =
                accepted(&next).filter(|it| of == id && oldest.next() == Some(*it))
        {
            (settle.deliveries, settle.ticket) = (Deliveries::UpTo(delivery), next.ticket);
            rest.next();
        }
    }
}
