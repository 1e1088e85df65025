// SPDX-License-Identifier: Apache-2.0
//! The connection of an MQTT bridge, with a scripted server and engine.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::address::name::WildcardSyntax;
use hind_model::address::settings::Factor;
use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome};
use hind_model::event::{Delivery, Event, Refusal};
use hind_model::ha::cluster::Peers;
use hind_model::id::{ConsumerId, DeliveryId, Ticket};
use hind_model::outgoing::{Dial, OutgoingId, Retry, Task, Timeouts};
use hind_model::protocol::{Connection as _, Outbound};
use hind_model::security::user::Credentials;
use hind_model::settings::{BridgeDeployment, DivertRouting};
use hind_model::site::{BridgedTopic, MqttBridge, MqttTask};
use hind_model::time::Now;
use hind_mqtt::outgoing::Bridge;
use hind_test_driver::fuzz::{Random, for_each_seed};

use crate::driver::{packet, published};
use crate::fuzz::MUTATION;

const CONNACK: (u8, &str) = (0x20, "00 00 03 21 0004");
const SUBACK: (u8, &str) = (0x90, "0001 00 01");

struct Line {
    bridge: Bridge,
    out: Outbound,
}

impl Line {
    /// It bridges `a/#` in both directions.
    fn new(is_v5: bool) -> Self {
        let second = Duration::from_secs(1);
        let timeouts = Timeouts {
            check_period: second,
            connection_ttl: None,
            call_timeout: second,
        };
        let link = BridgeDeployment {
            name: "b".into(),
            queue: "q".into(),
            forwarding_address: None,
            filter: String::new(),
            routing: DivertRouting::Pass,
            headers: None,
            ha: false,
            credentials: Credentials::default(),
            client_id: None,
            concurrency: 1,
            duplicate_detection: false,
            confirmation_window: 0,
            producer_window: None,
            min_large_message_size: 0,
            timeouts,
            peers: Peers::NONE,
            retry: Retry {
                interval: second,
                multiplier: Factor::ONE,
                max_interval: second,
                initial_attempts: None,
                reconnect_attempts: None,
            },
            reconnect_attempts_same_node: None,
            pending_ack_timeout: second,
        };
        let topic = BridgedTopic {
            filter: "a/#".into(),
            is_acknowledged: true,
            local_prefix: String::new(),
            remote_prefix: String::new(),
        };
        let bridge = MqttBridge {
            link,
            is_v5,
            has_bridge_flag: true,
            session_expiry: 60,
            in_flight_max: 100,
            packet_max: None,
            alpn: None,
            web_socket_path: None,
            outgoing: vec![(topic.clone(), "q".into())],
            incoming: vec![topic],
        };
        let task = MqttTask {
            bridge: Arc::new(bridge),
            client_id: "c".into(),
            wildcard: WildcardSyntax::default(),
            own_addresses: Vec::new(),
        };
        let (id, credentials) = (OutgoingId::Engine(1), Credentials::default());
        let dial = Dial {
            id,
            address: "h:1".into(),
            parameters: [].into(),
            credentials,
            timeouts,
            task: Task::Membership,
        };
        let mut out = Outbound::default();
        Self {
            bridge: Bridge::new(&dial, &task, Now::default(), &mut out),
            out,
        }
    }

    fn running() -> Self {
        let mut line = Self::new(true);
        line.receive(CONNACK);
        line.receive(SUBACK);
        line.written();
        line.out.commands.clear();
        line
    }

    fn receive(&mut self, (first, body): (u8, &str)) {
        let mut input = BytesMut::from(&packet(first, body)[..]);
        self.bridge
            .receive(Now::default(), &mut input, &mut self.out)
            .expect("a valid packet");
    }

    fn event(&mut self, event: Event) {
        self.bridge.event(Now::default(), event, &mut self.out);
    }

    fn deliver(&mut self, number: u64) {
        let message = published("x").into();
        self.event(Event::Deliver(Delivery {
            consumer: ConsumerId(0),
            delivery: DeliveryId(number),
            packet: None,
            message,
            attempts: 0,
        }));
    }

    fn written(&mut self) -> Vec<u8> {
        std::iter::from_fn(|| self.out.bytes.pop())
            .flatten()
            .collect()
    }

    fn tickets(&mut self) -> Vec<Ticket> {
        let ticket = |it| {
            if let Command::Send(_, send) = it {
                send.ticket
            } else {
                None
            }
        };
        self.out.commands.drain(..).filter_map(ticket).collect()
    }

    fn accepted(&mut self) -> Vec<Deliveries> {
        let accepted = |it| match it {
            Command::Consumer(_, ConsumerCommand::Settle(it))
                if it.outcome == Outcome::Accepted =>
            {
                Some(it.deliveries)
            }
            _ => None,
        };
        self.out.commands.drain(..).filter_map(accepted).collect()
    }
}

#[test]
fn a_publication_is_acknowledged_when_it_and_all_before_it_are_stored() {
    let mut line = Line::running();
    for body in [
        "<a/b> 0007 00 'x'",
        "<a/b> 0008 00 'y'",
        "<a/b> 0009 00 'z'",
    ] {
        line.receive((0x32, body));
    }
    let tickets = line.tickets();
    line.event(Event::Done(tickets[1]));
    assert_eq!(line.written(), b"");
    line.event(Event::Done(tickets[0]));
    assert_eq!(
        line.written(),
        [packet(0x40, "0007"), packet(0x40, "0008")].concat()
    );
    line.event(Event::Refused(
        Some(tickets[2]),
        Refusal::AddressFull("a.b".into()),
    ));
    assert_eq!(line.written(), packet(0xe0, ""));
}

#[test]
fn a_message_leaves_its_queue_when_it_and_all_before_it_are_acknowledged() {
    let mut line = Line::running();
    (1..=3).for_each(|it| line.deliver(it));
    assert_eq!(line.accepted(), []);
    line.receive((0x40, "0001"));
    assert_eq!(line.accepted(), [Deliveries::UpTo(DeliveryId(1))]);
    line.receive((0x40, "0003"));
    assert_eq!(line.accepted(), []);
    // Quota exceeded: the message stays for the next connection.
    line.receive((0x40, "0002 97"));
    assert_eq!((line.accepted(), line.out.close.is_some()), (vec![], true));
}

#[test]
fn mutated_packets_of_a_server_do_no_harm() {
    const PACKETS: [(u8, &str); 9] = [
        (0x30, "<a/b> 00 'hello'"),
        (0x33, "<a> 0001 10 02 0000003c 03 <t> 26 <k> <v> 'x'"),
        (0x32, "<other> 0002 00 'x'"),
        (0x40, "0001"),
        (0x40, "0002 87 04 1f <r>"),
        (0xd0, ""),
        (0xe0, "95 04 1f <r>"),
        (0x20, "00 00 0c 13 0005 24 00 25 00 27 00000020"),
        SUBACK,
    ];
    let (mut refused, mut sent) = (0, 0);
    let has_run_all = for_each_seed("HIND_MQTT_SEED", std::env::var, 20_000, |seed| {
        let mut random = Random::new(seed);
        let mut line = Line::new(random.below(4) != 0);
        let packets = [random.one(&[CONNACK, PACKETS[7]]), SUBACK]
            .into_iter()
            .chain((0..6).map(|_| random.one(&PACKETS)));
        let mut octets = Vec::from_iter(packets.flat_map(|(first, body)| packet(first, body)));
        for _ in 0..random.below(3) {
            MUTATION.apply(&mut octets, &mut random);
        }
        let mut input = BytesMut::new();
        for (number, part) in (1..).zip(octets.chunks(1 + random.below(30))) {
            input.extend_from_slice(part);
            if line
                .bridge
                .receive(Now::default(), &mut input, &mut line.out)
                .is_err()
            {
                refused += 1;
                break;
            }
            line.deliver(number);
            for ticket in line.tickets() {
                sent += 1;
                line.event(Event::Done(ticket));
            }
        }
    });
    assert!(
        !has_run_all || refused > 1_000 && sent > 5_000,
        "{refused} refused, {sent} sent"
    );
}
