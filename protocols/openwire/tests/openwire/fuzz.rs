// SPDX-License-Identifier: Apache-2.0
//! Seeded sequences of well-formed commands in any order, against an engine that answers at random.
//!
//! A failure prints its seed; `HIND_OPENWIRE_SEED=n` runs that case alone.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use hind_model::command::{self as engine, ConsumerCommand};
use hind_model::event::{Block, Concluded, Conclusion, Event, Refusal};
use hind_model::id::{self, DeliveryId, Ticket};
use hind_model::random::Random;
use hind_openwire::codec::*;
use hind_test_driver::fuzz::for_each_seed;

use crate::driver::*;

struct Fuzz {
    client: Client,
    random: Random,
    tickets: VecDeque<Ticket>,
    consumers: Vec<id::ConsumerId>,
    dispatched: Vec<MessageId>,
    /// How often each command that requires a response was answered.
    responses: BTreeMap<i32, u32>,
    commands: i32,
}

impl Fuzz {
    fn below(&mut self, limit: usize) -> usize {
        self.random.number() as usize % limit
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    fn message_id(&mut self) -> MessageId {
        let recent = self.dispatched.len().saturating_sub(1 + self.below(4));
        self.dispatched.get(recent).cloned().unwrap_or_default()
    }

    fn acknowledgement(&mut self, transaction_id: Option<TransactionId>, number: i32) -> Command {
        use AckType::*;
        let types = [
            Standard,
            Standard,
            Individual,
            Delivered,
            Redelivered,
            Poison,
            Expired,
            AckType::Unknown(9),
        ];
        let ack = ack(
            self.pick(&types),
            &self.message_id(),
            &self.message_id(),
            number,
        );
        MessageAck {
            transaction_id,
            ..ack
        }
        .into()
    }

    fn transaction(&mut self, transaction_id: Option<TransactionId>) -> Command {
        use TransactionOperation::*;
        let operations = [
            Begin,
            Begin,
            End,
            Prepare,
            CommitOnePhase,
            CommitTwoPhase,
            Rollback,
            Recover,
            Forget,
        ];
        transaction(self.pick(&operations), transaction_id).into()
    }

    fn destination(&mut self) -> Option<Destination> {
        let name = self.pick(&[
            "q",
            "q",
            "a,b",
            "topic://t,q",
            "a.>",
            "",
            "a::b",
            "ActiveMQ.Advisory.TempQueue",
        ]);
        let kind = self.pick(&[
            DestinationKind::Queue,
            DestinationKind::Topic,
            DestinationKind::TempQueue,
        ]);
        (self.below(20) > 0).then(|| Destination {
            kind,
            name: name.into(),
        })
    }

    fn command(&mut self) -> Command {
        let transaction_id = self.pick(&[None, None, local(1), local(2), branch(1), branch(2)]);
        let destination = self.destination();
        let number = self.pick(&[i32::MIN, -1, 0, 0, 1, 2, 3, i32::MAX]);
        let (consumer_id, producer_id) = (consumer_id(), producer_id(self.pick(&[1, 1, 2])));
        match self.below(16) {
            0..=2 => Message {
                destination,
                transaction_id,
                producer_id: Some(producer_id),
                ..message("q")
            }
            .into(),
            3..=6 => self.acknowledgement(transaction_id, number),
            7..=9 => self.transaction(transaction_id),
            10 => {
                let (browser, subscription_name) =
                    (self.below(4) == 0, self.pick(&[None, Some("s".into())]));
                ConsumerInfo {
                    destination,
                    browser,
                    subscription_name,
                    ..consumer_info(number)
                }
                .into()
            }
            11 => MessagePull {
                consumer_id,
                timeout: number.into(),
                ..MessagePull::default()
            }
            .into(),
            12 => self.pick(&[
                ConsumerControl {
                    consumer_id,
                    prefetch: number,
                    ..ConsumerControl::default()
                }
                .into(),
                ProducerInfo {
                    producer_id,
                    destination,
                    window_size: number,
                    ..ProducerInfo::default()
                }
                .into(),
            ]),
            13 => {
                let ids = [
                    Id::Consumer(consumer_id),
                    Id::Producer(producer_id),
                    Id::Session(session_id(1)),
                    Id::Broker(BrokerId::default()),
                ];
                remove(self.pick(&ids), number.into()).into()
            }
            14 => {
                let operation =
                    self.pick(&[DestinationOperation::Add, DestinationOperation::Remove]);
                DestinationInfo {
                    destination,
                    operation,
                    ..DestinationInfo::default()
                }
                .into()
            }
            _ => self.pick(&[
                SessionInfo {
                    header: ASKS,
                    session_id: session_id(1),
                }
                .into(),
                SessionInfo {
                    header: ASKS,
                    session_id: session_id(1),
                }
                .into(),
                RemoveSubscriptionInfo::default().into(),
                BrokerInfo::default().into(),
                FlushCommand::default().into(),
                Response::default().into(),
            ]),
        }
    }

    fn send(&mut self, mut command: Command) {
        self.commands += 1;
        let header = Header {
            command_id: self.commands,
            response_required: self.below(2) == 0,
        };
        *command.header_mut().expect("a header") = header;
        if header.response_required {
            self.responses.insert(header.command_id, 0);
        }
        self.client.sends(command);
    }

    fn collect(&mut self) {
        for command in self.client.asked() {
            self.tickets.extend(ticket(&command));
            if let engine::Command::Consumer(id, ConsumerCommand::Open(_)) = command {
                self.consumers.push(id);
            }
        }
        for command in self.client.received() {
            let answered = match command {
                Command::Response(it) => it.correlation_id,
                Command::ExceptionResponse(it) => it.correlation_id,
                Command::MessageDispatch(it) => {
                    self.dispatched
                        .extend(it.message.and_then(|it| it.message_id));
                    continue;
                }
                _ => continue,
            };
            self.responses
                .entry(answered)
                .and_modify(|count| *count += 1);
        }
    }

    fn answer(&mut self) -> bool {
        let Some(ticket) = self.tickets.pop_front() else {
            return false;
        };
        match self.below(8) {
            0 => self.client.refuse(Some(ticket), Refusal::Incomplete),
            _ => self.client.done(Some(ticket)),
        }
        true
    }

    fn step(&mut self) {
        let recent = self.consumers.len().saturating_sub(1 + self.below(2));
        match (self.below(20), self.consumers.get(recent).copied()) {
            (0..=5, _) => _ = self.answer(),
            (6..=8, Some(consumer)) => self.client.deliver(consumer),
            (9, Some(consumer)) => {
                let deliveries = vec![DeliveryId(self.client.next_delivery().0.saturating_sub(2))];
                let conclusion =
                    self.pick(&[Conclusion::Kept, Conclusion::Settled, Conclusion::Requeued]);
                self.client.notify(Event::Concluded(Box::new(Concluded {
                    consumer,
                    deliveries,
                    conclusion,
                })));
            }
            (10, _) => {
                let event = self.pick(&[Event::Blocked(Block::DiskFull), Event::Unblocked]);
                self.client.notify(event);
                self.client.passes(Duration::from_millis(2));
            }
            _ => {
                let command = self.command();
                self.send(command);
            }
        }
        self.collect();
    }
}

#[test]
fn every_command_that_requires_a_response_gets_exactly_one() {
    let mut dispatches = 0;
    let ran_all = for_each_seed("HIND_OPENWIRE_SEED", std::env::var, 200, |seed| {
        let mut fuzz = Fuzz {
            client: if seed % 2 == 0 {
                Client::connected()
            } else {
                Client::reconnected()
            },
            random: Random::new(seed),
            tickets: VecDeque::new(),
            consumers: Vec::new(),
            dispatched: Vec::new(),
            responses: BTreeMap::new(),
            commands: 0,
        };
        for _ in 0..400 {
            fuzz.step();
            if let Some(close) = &fuzz.client.close {
                // An old copy in a transaction closes a reconnected client, whose pending commands stay unanswered.
                let is_expected = seed % 2 == 1 && format!("{close:?}").contains("copy");
                assert!(is_expected, "seed {seed}: {close:?}");
                assert!(fuzz.responses.values().all(|it| *it <= 1), "seed {seed}");
                return;
            }
        }
        fuzz.send(ShutdownInfo::default().into());
        fuzz.collect();
        while fuzz.answer() {
            fuzz.collect();
        }
        let wrong = Vec::from_iter(fuzz.responses.iter().filter(|(_, count)| **count != 1));
        assert_eq!(wrong, [], "seed {seed}");
        assert_eq!(
            fuzz.client.close,
            Some(hind_model::protocol::Close::Orderly),
            "seed {seed}"
        );
        dispatches += fuzz.dispatched.len();
    });
    assert!(
        !ran_all || dispatches > 1_000,
        "only {dispatches} dispatches"
    );
}
