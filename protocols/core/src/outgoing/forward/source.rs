// SPDX-License-Identifier: Apache-2.0
//! The local side of a bridge: its consumer, that consumer's credit, and the settlement of confirmed messages.

use std::collections::VecDeque;

use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, Credit, Deliveries, Outcome, SessionCommand, Settle,
    Settling, Subscription,
};
use hind_model::event::Delivery;
use hind_model::id::{ConsumerId, DeliveryId, SessionId, Ticket};
use hind_model::outgoing::Forward;
use hind_model::security::user::Identity;

use super::in_flight::Sent;

const SESSION: SessionId = SessionId(1);
const OPENED: Ticket = Ticket(1);
const CLOSED: Ticket = Ticket(2);
/// The ticket of a settlement is this plus the number of messages whose credit its reply returns.
const SETTLED: u64 = 1 << 32;

/// The bounds of the bytes in flight. In Artemis `confirmation-window-size` does not limit them, so a small one must not slow
/// the bridge down.
const WINDOW_MIN: u64 = 4 * 1024 * 1024;
const WINDOW_MAX: u64 = 64 * 1024 * 1024;

/// What the consumer waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum State {
    /// [`Source::open`].
    #[default]
    Closed,
    /// Deliveries, until [`Source::close`].
    Open,
    /// The reply that all its settlements are durable.
    Closing,
}

/// The consumer of a bridge.
///
/// *Invariants*: at most `in_flight_max` messages are delivered and not durably acknowledged. The deliveries that the target
/// has not confirmed exceed the window by less than one message.
#[derive(Debug, Default)]
pub(super) struct Source {
    state: State,
    /// Counts up with each opening, so that late deliveries to a closed consumer are recognised.
    consumer: ConsumerId,
    /// The deliveries that have not been sent, oldest first.
    pub waiting: VecDeque<Delivery>,
    /// The last confirmed delivery, until it is settled.
    confirmed: Option<DeliveryId>,
    /// The credit of confirmed messages that is neither returned nor tied to a ticket.
    owed_messages: u64,
    owed_bytes: u64,
    /// From this much, the owed credit is returned.
    batch_messages: u64,
    batch_bytes: u64,
}

impl Source {
    pub fn is_open(&self) -> bool {
        self.state == State::Open
    }

    pub fn is_closed(&self) -> bool {
        self.state == State::Closed
    }

    /// Opens the consumer, and the first time its session.
    pub fn open(&mut self, forward: &Forward, commands: &mut Vec<Command>) {
        debug_assert!(self.is_closed());
        if self.consumer.0 == 0 {
            let identity = Identity {
                user: forward.name.clone(),
                is_member: true,
                ..Identity::default()
            };
            let client_id = None;
            let open = SessionCommand::Open {
                identity,
                client_id,
            };
            commands.push(Command::Session(SESSION, open));
        }
        let messages = forward.in_flight_max.max(1);
        let bytes = forward.confirmation_window.clamp(WINDOW_MIN, WINDOW_MAX);
        // Without duplicate ids, each acknowledgement that a crash loses is a duplicate at the target.
        let batch_messages = match forward.duplicate_detection {
            true => u64::from(messages.div_ceil(4)),
            false => 1,
        };
        *self = Self {
            state: State::Open,
            consumer: ConsumerId(self.consumer.0 + 1),
            batch_messages,
            batch_bytes: bytes / 4,
            ..Self::default()
        };
        let open = ConsumerOpen {
            session: SESSION,
            address: forward.queue.clone(),
            routing: None,
            subscription: Subscription::Existing,
            selector: forward.filter.clone(),
            browse: false,
            no_local: false,
            priority: 0,
            credit: Credit {
                messages: messages.into(),
                bytes: bytes.cast_signed(),
            },
            settling: Settling::ByDelivery,
            retained: false,
            kept: None,
            ticket: OPENED,
        };
        self.submit(ConsumerCommand::Open(Box::new(open)), commands);
    }

    /// Closes the consumer in order: its unsettled messages return to their places, and no attempt is counted.
    pub fn close(&mut self, commands: &mut Vec<Command>) {
        self.state = State::Closing;
        self.waiting.clear();
        self.submit(ConsumerCommand::Close(Some(CLOSED)), commands);
    }

    pub fn deliver(&mut self, delivery: Delivery) {
        if self.is_open() && delivery.consumer == self.consumer {
            self.waiting.push_back(delivery);
        }
    }

    /// Handles the reply to one of its commands.
    pub fn done(&mut self, ticket: Ticket, commands: &mut Vec<Command>) {
        if ticket == CLOSED {
            self.state = State::Closed;
        } else if self.is_open() && ticket.0 > SETTLED {
            self.return_credit(ticket.0 - SETTLED, commands);
        }
    }

    /// The target has confirmed this delivery and all before it. [`Source::settle`] must follow.
    pub const fn confirm(&mut self, sent: Sent) {
        self.confirmed = Some(sent.delivery);
        self.owed_messages += 1;
        self.owed_bytes += sent.size;
    }

    /// Acknowledges the confirmed deliveries with one command.
    ///
    /// A ticket makes the journal sync, which delays the producers. So only a settlement that completes a batch has one, or
    /// one that `is_last`; its reply covers the earlier settlements, too.
    pub fn settle(&mut self, is_last: bool, commands: &mut Vec<Command>) {
        let Some(last) = self.confirmed.take() else {
            return;
        };
        let ticket = (is_last || self.owed_messages >= self.batch_messages)
            .then(|| Ticket(SETTLED + std::mem::take(&mut self.owed_messages)));
        self.accept(Deliveries::UpTo(last), ticket, commands);
        if self.owed_bytes >= self.batch_bytes {
            self.return_credit(0, commands);
        }
    }

    /// Acknowledges one delivery, just before the consumer closes.
    pub fn settle_one(&self, delivery: DeliveryId, commands: &mut Vec<Command>) {
        self.accept(Deliveries::One(delivery), None, commands);
    }

    fn accept(&self, deliveries: Deliveries, ticket: Option<Ticket>, commands: &mut Vec<Command>) {
        let settle = Settle {
            deliveries,
            outcome: Outcome::Accepted,
            transaction: None,
            ticket,
        };
        self.submit(ConsumerCommand::Settle(settle), commands);
    }

    fn return_credit(&mut self, messages: u64, commands: &mut Vec<Command>) {
        let credit = Credit {
            messages: messages.cast_signed(),
            bytes: std::mem::take(&mut self.owed_bytes).cast_signed(),
        };
        self.submit(ConsumerCommand::Credit(credit), commands);
    }

    fn submit(&self, command: ConsumerCommand, commands: &mut Vec<Command>) {
        commands.push(Command::Consumer(self.consumer, command));
    }
}
