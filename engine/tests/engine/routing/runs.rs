// SPDX-License-Identifier: Apache-2.0
//! The commands of one read may be carried out as runs. The result must be that of the same commands one by one.

use std::time::Duration;

use hind_engine::flow_control::DiskSpace;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Qos;
use hind_model::message::properties::{DUPLICATE_ID, GROUP_ID, SCHEDULED_DELIVERY, Value};
use hind_model::random::Random;

use super::diverts::divert;
use crate::harness::broker::*;
use crate::harness::client::*;
use crate::harness::seed_count;

const PRODUCER: u64 = 1;
const CONSUMER: u64 = 2;

fn below(random: &mut Random, bound: u64) -> u64 {
    random.number() % bound
}

fn drawn_settings(random: &mut Random) -> Settings {
    use AddressFullPolicy::{Block, Drop, Fail, Page};
    let mut settings = Settings::default();
    let overrides = AddressSettingsOverrides {
        max_size_messages: Some((below(random, 2) == 0).then_some(7)),
        address_full_policy: Some([Page, Block, Fail, Drop][below(random, 4) as usize]),
        expiry_delay: Some((below(random, 4) == 0).then_some(Duration::from_secs(9))),
        enable_ingress_timestamp: Some(below(random, 8) == 0),
        ..AddressSettingsOverrides::default()
    };
    settings
        .engine
        .address_settings
        .insert("#", overrides)
        .expect("a match");
    settings.engine.populate_validated_user = below(random, 8) == 0;
    if below(random, 8) == 0 {
        let mut to_other = divert("d", "t.a", &["other"]);
        to_other.filter = "colour = 1".to_owned();
        settings.engine.diverts = vec![to_other];
    }
    settings
}

/// A broker whose address `t.a` has queues of a drawn kind, and the routing type for sends to it.
fn drawn_broker(seed: u64) -> (Broker, RoutingType) {
    let random = &mut Random::new(seed);
    let mut broker = Broker::start(drawn_settings(random));
    broker.connect(PRODUCER, "a");
    let kind = below(random, 5);
    let routing = if kind < 2 { Anycast } else { Multicast };
    let address = if kind >= 2 && below(random, 2) == 0 {
        "t.#"
    } else {
        "t.a"
    };
    if kind == 4 {
        let mut session = attach("c");
        if below(random, 2) == 0 {
            (session.clean, session.expiry) = (true, hind_model::client_session::SessionExpiry(0));
        }
        broker.attach(CONSUMER, session);
        broker.subscribe(CONSUMER, 1, "c", address, Qos::AtLeastOnce);
    } else {
        broker.connect(CONSUMER, "a");
        for consumer in 0..=u64::from(kind == 3) {
            broker.consume_with(CONSUMER, consumer + 1, address, Some(routing), |open| {
                if below(random, 4) == 0 {
                    open.selector = "colour = 1".to_owned();
                }
                if kind == 1 {
                    (open.settling, open.credit) = (Settling::BySending, Credit::messages(20));
                }
            });
        }
    }
    if below(random, 4) == 0 {
        broker.input(Input::DiskSpace(DiskSpace {
            until_blocked: 4_000,
            until_refused: 6_000,
        }));
    }
    if below(random, 4) == 0 {
        broker.limit_work();
    }
    (broker, routing)
}

/// Mostly plain messages that are alike.
fn drawn_sends(random: &mut Random, routing: RoutingType) -> Vec<Command> {
    let is_durable = below(random, 2) == 0;
    let send = |number: u64| {
        let address = if below(random, 30) == 0 { "t.b" } else { "t.a" };
        let qos = if is_durable == (below(random, 30) > 0) {
            Qos::AtLeastOnce
        } else {
            Qos::AtMostOnce
        };
        let message = published(address, &number.to_string(), qos);
        let message = match below(random, 40) {
            0 | 1 => with_property(message, DUPLICATE_ID, Value::Text("same")),
            2 => with_property(message, GROUP_ID, Value::Text("group")),
            3 => with_property(message, SCHEDULED_DELIVERY, Value::Long(9_000_000)),
            other => with_property(message, "colour", Value::Long(other as i64 % 2)),
        };
        let send = Send {
            message: message.into(),
            routing: Some(routing),
            retain: below(random, 40) == 0,
            packet: None,
            transaction: None,
            upload: None,
            ticket: (below(random, 4) > 0).then_some(Ticket(number)),
        };
        Command::Send(SESSION, send)
    };
    (0..25).map(send).collect()
}

/// Gives the first broker the commands as one read, and the second as one read each, in one turn.
fn submit([together, singly]: &mut [Broker; 2], client: u64, commands: Vec<Command>) {
    let client = ConnectionId(client);
    singly.turn(
        commands
            .iter()
            .map(|it| Input::Client(client, vec![it.clone()]))
            .collect(),
    );
    together.input(Input::Client(client, commands));
    for broker in [together, singly] {
        while broker.node.engine().deferred_bytes() > 0 {
            broker.input(Input::Time);
        }
    }
}

/// What clients, the log and management have seen since the last call.
fn seen(broker: &mut Broker) -> String {
    let (events, notices) = (std::mem::take(&mut broker.events), broker.noticed());
    let state = broker.node.engine().state();
    let queues = Vec::from_iter(
        state
            .queues
            .iter()
            .map(|it| (it.name(), it.len(), it.counters)),
    );
    let routed = state.addresses.named("t.a").map(|it| it.routed);
    format!("{events:#?} {notices:#?} {queues:#?} {routed:?}")
}

#[test]
fn sends_and_pubacks_of_one_read_have_the_events_and_records_of_single_ones_for_all_seeds() {
    for seed in 0..seed_count(300, 10_000) {
        let [(first, routing), (second, _)] = [seed; 2].map(drawn_broker);
        let (mut brokers, mut random) = ([first, second], Random::new(!seed));
        for round in 0..4 {
            submit(&mut brokers, PRODUCER, drawn_sends(&mut random, routing));
            let puback = |it| {
                Command::ClientSession(
                    SESSION,
                    ClientSessionCommand::Acknowledge(PacketId(it), None),
                )
            };
            submit(
                &mut brokers,
                CONSUMER,
                (8 * round + 1..8 * round + 10).map(puback).collect(),
            );
            let [together, singly] = &mut brokers;
            assert_eq!(seen(together), seen(singly), "seed {seed}");
            assert!(
                together.files == singly.files && together.pages == singly.pages,
                "seed {seed}"
            );
            assert_eq!(
                together.node.engine().work_done(),
                singly.node.engine().work_done(),
                "seed {seed}"
            );
        }
    }
}

#[test]
fn acknowledgements_of_one_read_settle_only_the_deliveries_that_they_name_for_all_seeds() {
    for seed in 0..seed_count(200, 5_000) {
        let mut brokers = [(); 2].map(|()| {
            let mut broker = Broker::with(&[]);
            broker.connect(CONSUMER, "a");
            broker.consume(CONSUMER, 1, "q", Some(Anycast));
            for number in 0..30 {
                let mut message = message("q", &number.to_string());
                message.durable = true;
                broker.send(CONSUMER, message, Some(Anycast));
            }
            broker
        });
        let (random, mut delivery) = (&mut Random::new(seed), 0);
        let mut settle = |number| {
            // Now and then a delivery is left out, or named twice.
            delivery += [0, 2].get(below(random, 16) as usize).unwrap_or(&1);
            let settle = Settle {
                deliveries: match below(random, 4) {
                    0 => Deliveries::UpTo(DeliveryId(delivery)),
                    _ => Deliveries::One(DeliveryId(delivery)),
                },
                outcome: if below(random, 12) == 0 {
                    Outcome::Released
                } else {
                    Outcome::Accepted
                },
                transaction: None,
                ticket: (below(random, 8) == 0).then_some(Ticket(number)),
            };
            Command::Consumer(ConsumerId(1), ConsumerCommand::Settle(settle))
        };
        submit(&mut brokers, CONSUMER, (0..20).map(&mut settle).collect());
        let [together, singly] = brokers.map(|mut broker| {
            let before = seen(&mut broker);
            broker.crash_and_restart();
            broker.connect(CONSUMER, "a");
            broker.consume(CONSUMER, 1, "q", Some(Anycast));
            (before, broker.told(CONSUMER))
        });
        assert_eq!(together, singly, "seed {seed}");
    }
}
