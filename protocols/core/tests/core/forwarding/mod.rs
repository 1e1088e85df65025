// SPDX-License-Identifier: Apache-2.0
//! The machine of a bridge's connection, between a scripted target and a scripted engine.

mod federation;
mod opening;
mod recorded;
mod sending;
mod target;

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::connection::{Exception, NullResponse};
use hind_core::codec::packet::producer::ProducerCredits;
use hind_core::codec::packet::session::{AddMetadata, CreateSessionResponse};
use hind_core::codec::packet::topology::{ClusterTopology, Member};
use hind_core::codec::{Dialect, Form, Frame, Packet, TransportConfiguration, Version, channel};
use hind_core::outgoing::{self, Options};
use hind_model::command::{Command, ConsumerCommand, Deliveries, Outcome};
use hind_model::event::Event;
use hind_model::ha::NodeId;
use hind_model::id::{ConsumerId, MessageId};
use hind_model::message::{Body, Kind, Message};
use hind_model::outgoing::{ClusterLink, Dial, Forward, Order, OutgoingId, Report, Task, Timeouts};
use hind_model::protocol::{Close, Connection, Outbound, PeerViolation};
use hind_model::security::user::Credentials;
use hind_model::settings::DivertRouting;
use hind_model::time::{Instant, Now};
use hind_test_driver::{Driver, START};

use crate::recordings::encode;

/// The channels of the messages and of the notifications.
const SENDS: i64 = 10;
const NOTIFICATIONS: i64 = 11;
const TARGET_PORT: u16 = 61617;
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_secs(30),
    connection_ttl: Some(Duration::from_secs(60)),
    call_timeout: CALL_TIMEOUT,
};

/// A machine, and its first output until the driver's first call.
#[derive(Debug)]
struct Dialled(Box<dyn Connection>, Option<Outbound>);

impl Connection for Dialled {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        if let Some(first) = self.1.take() {
            *out = first;
        }
        self.0.receive(now, input, out)
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        self.0.event(now, event, out);
    }

    fn deadline(&self) -> Option<Instant> {
        self.0.deadline()
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        self.0.expire(now, out);
    }

    fn paused(&self) -> bool {
        self.0.paused()
    }

    fn disconnected(&mut self, now: Now, out: &mut Outbound) -> bool {
        self.0.disconnected(now, out)
    }
}

fn core_bridge() -> Forward {
    Forward {
        name: "bridge".into(),
        node_id: NodeId([7; 16]),
        client_id: None,
        queue: "source".into(),
        filter: String::new(),
        forwarding_address: None,
        routing: DivertRouting::Pass,
        headers: Vec::new(),
        duplicate_detection: true,
        in_flight_max: 8,
        confirmation_window: 10 << 20,
        producer_window: None,
        min_large_message_size: 100 << 10,
        cluster: None,
    }
}

fn cluster_bridge(target: &str, address: &str) -> Forward {
    let link = ClusterLink {
        target: target.into(),
        address: address.into(),
        max_hops: 1,
        management_address: "activemq.management".into(),
        notification_address: "activemq.notifications".into(),
        internal_prefix: "$.artemis.internal.".into(),
    };
    Forward {
        cluster: Some(link),
        ..core_bridge()
    }
}

/// One connection of a bridge.
#[derive(Debug)]
struct Bridge(Driver<Dialled>);

impl Deref for Bridge {
    type Target = Driver<Dialled>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Bridge {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

/// The target's side.
impl Bridge {
    /// A connection whose handshake has been read.
    fn dial(forward: Forward) -> Self {
        Self::dial_address(&format!("target:{TARGET_PORT}"), forward)
    }

    fn dial_address(address: &str, forward: Forward) -> Self {
        Self::dial_task(address, &[], Task::Forward(Box::new(forward)))
    }

    fn dial_task(address: &str, parameters: &[(String, String)], task: Task) -> Self {
        let dial = Dial {
            id: OutgoingId::Engine(1),
            address: address.into(),
            parameters: parameters.into(),
            credentials: Credentials::default(),
            timeouts: TIMEOUTS,
            task,
        };
        let mut first = Outbound::default();
        let machine = outgoing::connection(&dial, &Options::default(), START, &mut first);
        let mut bridge = Self(Driver::new(Dialled(machine, Some(first))));
        bridge.writes(&[]);
        assert!(
            bridge
                .output_bytes()
                .starts_with(Dialect::Artemis.handshake())
        );
        assert_eq!(bridge.reports(), [Report::Opened]);
        bridge
    }

    /// A Core bridge whose consumer is open, without any output left.
    fn established(forward: Forward, is_hind: bool) -> Self {
        let mut bridge = Self::dial(forward);
        if is_hind {
            bridge.greet("b");
        }
        bridge.announce("b", TARGET_PORT, 1, true);
        bridge.accept_session();
        assert!(
            bridge
                .consumer_commands()
                .iter()
                .any(|it| matches!(it, ConsumerCommand::Open(_)))
        );
        bridge.packets();
        bridge
    }

    fn target_sends(&mut self, channel: i64, packet: &Packet) {
        self.writes(&encode(packet, channel, Version::NEWEST));
    }

    fn greet(&mut self, node_id: &str) {
        let (key, data) = ("hind-node-id".to_owned(), node_id.to_owned());
        self.target_sends(
            channel::CONTROL,
            &Packet::AddMetadata(AddMetadata { key, data }),
        );
    }

    fn announce(&mut self, node_id: &str, port: u16, event: i64, last: bool) {
        self.target_sends(
            channel::CONTROL,
            &Packet::ClusterTopology(Box::new(topology(node_id, port, event, last))),
        );
    }

    fn accept_session(&mut self) {
        let version = Version::NEWEST.number();
        self.target_sends(
            channel::SESSION,
            &Packet::CreateSessionResponse(CreateSessionResponse { version }),
        );
    }

    /// Confirms sends in one read.
    fn confirm(&mut self, sequences: &[i64]) {
        let response = |sequence: &i64| {
            let packet = Packet::NullResponse(NullResponse::to(Some(*sequence)));
            encode(&packet, SENDS, Version::NEWEST)
        };
        self.writes(&sequences.iter().flat_map(response).collect::<Vec<_>>());
    }

    fn refuse_send(&mut self, sequence: i64, code: i32, text: &str) {
        self.target_sends(
            SENDS,
            &Packet::Exception(Exception::to(Some(sequence), code, text)),
        );
    }

    fn grant(&mut self, request: ProducerCredits) {
        self.target_sends(SENDS, &Packet::ProducerCredits(request));
    }

    /// Takes the packets that the bridge has sent.
    fn packets(&mut self) -> Vec<Packet> {
        let mut bytes = self.output_bytes();
        let frames = std::iter::from_fn(|| Frame::take(&mut bytes, usize::MAX).expect("a frame"));
        frames
            .map(|frame| Packet::decode(&frame, Version::NEWEST).expect("a packet"))
            .collect()
    }

    /// Takes the packets, and returns the ids of the whole messages among them.
    fn sent(&mut self) -> Vec<i64> {
        ids(&self.packets())
    }
}

/// The engine's side.
impl Bridge {
    /// Delivers a message to the first consumer. The message's id is that of its delivery.
    fn deliver(&mut self, address: &str, body: impl Into<Body>) {
        self.deliver_to(ConsumerId(1), address, body);
    }

    fn deliver_to(&mut self, consumer: ConsumerId, address: &str, body: impl Into<Body>) {
        let mut message = Message::new(address.into(), Kind::Bytes, Bytes::new());
        (message.id, message.body) = (MessageId(self.next_delivery().0), body.into());
        self.deliver_again(consumer, message, 0);
    }

    fn deliver_small(&mut self, count: usize) {
        (0..count).for_each(|_| self.deliver("q", Bytes::from_static(b"body")));
    }

    fn order(&mut self, order: Order) {
        self.notify(Event::Outgoing(Box::new(order)));
    }

    /// Takes the commands, and returns the reports among them.
    fn reports(&mut self) -> Vec<Report> {
        reports(&self.asked())
    }

    /// Takes the commands, and returns those for a consumer.
    fn consumer_commands(&mut self) -> Vec<ConsumerCommand> {
        let commands = self.asked().into_iter();
        commands
            .filter_map(|command| match command {
                Command::Consumer(_, command) => Some(command),
                _ => None,
            })
            .collect()
    }

    /// Why the bridge has closed the connection.
    #[track_caller]
    fn reason(&self) -> &str {
        match &self.close {
            Some(Close::Refused(reason)) => reason,
            other => panic!("expected a failure: {other:?}"),
        }
    }
}

fn topology(node_id: &str, port: u16, event: i64, last: bool) -> ClusterTopology {
    ClusterTopology {
        node_id: node_id.to_owned(),
        unique_event_id: Form(Some(event)),
        member: Some(Member {
            primary: Some(TransportConfiguration::tcp("netty", "target", port)),
            backup: None,
            last,
        }),
        backup_group_name: Form(Some(None)),
        scale_down_group_name: Form(Some(None)),
        server_version: Form(Some(Version::NEWEST.number())),
    }
}

fn ids(packets: &[Packet]) -> Vec<i64> {
    let id = |packet: &Packet| match packet {
        Packet::Send(send) => Some(send.message.head.id),
        _ => None,
    };
    packets.iter().filter_map(id).collect()
}

fn reports(commands: &[Command]) -> Vec<Report> {
    let report = |command: &Command| match command {
        Command::Outgoing(_, report) => Some(Report::clone(report)),
        _ => None,
    };
    commands.iter().filter_map(report).collect()
}

/// The deliveries that these commands acknowledge.
fn accepted(commands: &[ConsumerCommand]) -> Vec<Deliveries> {
    let deliveries = |command: &ConsumerCommand| match command {
        ConsumerCommand::Settle(settle) => {
            assert_eq!(settle.outcome, Outcome::Accepted);
            Some(settle.deliveries)
        }
        _ => None,
    };
    commands.iter().filter_map(deliveries).collect()
}
