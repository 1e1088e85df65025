// SPDX-License-Identifier: Apache-2.0
//! The machine of a Core federation's upstream. It shares the scripted peer of the bridge's tests.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_core::codec::packet::connection::{DisconnectConsumer, NullResponse};
use hind_core::codec::packet::consumer::{Receive, ReceiveContinuation, ReceiveLarge};
use hind_core::codec::packet::queue::QueueQueryResponse;
use hind_core::codec::{self, Form, Head, HeadBuilder, Packet, Value, message_kind};
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::Factor;
use hind_model::command::{Command, Send, SessionCommand, UploadCommand};
use hind_model::event::Refusal;
use hind_model::ha::cluster::Peers;
use hind_model::outgoing::{Order, Report, Retry, Task};
use hind_model::protocol::{Close, Connection};
use hind_model::site::{
    BrokerConnection, CoreStream, Link, LinkId, Policy, Resource, Scope, SiteCommand, SiteOrder,
    SiteTask, Wire,
};

use super::{Bridge, SENDS, TARGET_PORT, TIMEOUTS};

const LINK: LinkId = LinkId(7);

fn task() -> Task {
    let stream = CoreStream {
        federation: "f".into(),
        name: "u".into(),
        ha: false,
        downstream: None,
    };
    let connection = BrokerConnection {
        name: stream.connection_name(),
        uri: "".into(),
        wire: Wire::Core(Arc::new(stream)),
        peers: Peers::NONE,
        credentials: Default::default(),
        auto_start: true,
        lock_coordinator: None,
        timeouts: TIMEOUTS,
        retry: Retry {
            interval: Duration::ZERO,
            multiplier: Factor::ONE,
            max_interval: Duration::ZERO,
            initial_attempts: None,
            reconnect_attempts: None,
        },
        policies: Vec::new(),
        federations: Vec::new(),
        mirror: None,
    };
    Task::Site(Box::new(SiteTask {
        connection: Arc::new(connection),
        node_id: "here".into(),
        wildcard: WildcardSyntax::default(),
    }))
}

fn link(address: &str, queue: Option<&str>, max_hops: u32) -> Arc<Link> {
    let (scope, routing) = match queue {
        Some(_) => (Scope::Queue, RoutingType::Anycast),
        None => (Scope::Address, RoutingType::Multicast),
    };
    let mut policy = Policy::of_core(("f".into(), "p".into()), scope, Default::default());
    policy.max_hops = Some(max_hops);
    Arc::new(Link {
        is_transient: false,
        grouping: None,
        id: LINK,
        policy: Arc::new(policy),
        local: Resource {
            address: address.into(),
            queue: queue.map(Into::into),
        },
        routing,
        selector: "".into(),
        priority: Some(-1),
        wildcard: (address == "#").then(WildcardSyntax::default),
    })
}

fn head(id: i64, address: &str, property: Option<(&str, Value<'_, &str>)>) -> Head {
    let mut head = HeadBuilder {
        id,
        address: Some(address.into()),
        kind: message_kind::BYTES,
        durable: true,
        ..HeadBuilder::default()
    };
    if let Some((name, value)) = property {
        head.properties.push(name, &value);
    }
    head.finish()
}

impl Bridge {
    /// An established upstream with this `consumerWindowSize`.
    fn upstream(window: i32) -> Self {
        let parameters = [("consumerWindowSize".to_owned(), window.to_string())];
        let mut upstream = Self::dial_task("target:61617", &parameters, task());
        upstream.announce("there", TARGET_PORT, 1, true);
        upstream.accept_session();
        (0..2).for_each(|_| upstream.succeeds());
        let last = upstream.reports().pop();
        assert!(matches!(last, Some(Report::Established { .. })), "{last:?}");
        upstream.packets();
        upstream
    }

    /// The same with an attached link, whose queue exists.
    fn federating(window: i32, link: Arc<Link>) -> Self {
        let mut upstream = Self::upstream(window);
        upstream.order(Order::Site(SiteOrder::Attach(link)));
        (0..2).for_each(|_| upstream.answers_query(true));
        upstream.packets();
        upstream
    }

    /// The same for a queue, with its first credit granted.
    fn consuming(window: i32) -> Self {
        let mut upstream = Self::federating(window, link("a", Some("q"), 0));
        assert_eq!(upstream.has_capacity(), [window]);
        upstream
    }

    fn succeeds(&mut self) {
        self.target_sends(SENDS, &Packet::NullResponse(NullResponse::to(None)));
    }

    fn answers_query(&mut self, exists: bool) {
        let found = QueueQueryResponse {
            exists,
            durable: true,
            temporary: false,
            consumer_count: 0,
            message_count: 0,
            filter: None,
            address: None,
            name: None,
            auto_create_queues: Form(None),
            details: Form(None),
        };
        self.target_sends(SENDS, &Packet::QueueQueryResponse(Box::new(found)));
    }

    /// Answers the request for capacity, and returns the credit that follows.
    fn has_capacity(&mut self) -> Vec<i32> {
        assert_eq!(self.credits(), [0; 0]);
        let asked = self.asked().pop();
        let Some(Command::Session(_, SessionCommand::Room { ticket, .. })) = asked else {
            panic!("expected a request for capacity: {asked:?}");
        };
        self.done(Some(ticket));
        self.credits()
    }

    fn credits(&mut self) -> Vec<i32> {
        let credit = |packet| match packet {
            Packet::ConsumerCredits(it) => Some(it.credits),
            _ => None,
        };
        self.packets().into_iter().filter_map(credit).collect()
    }

    fn arrives(&mut self, head: Head, size: usize) {
        let body = Bytes::from(vec![0; size]);
        let receive = Receive {
            message: codec::Message { body, head },
            consumer_id: 1,
            delivery_count: 1,
        };
        self.target_sends(SENDS, &Packet::Receive(receive));
    }

    fn receives(&mut self, id: i64, size: usize) -> Send {
        self.arrives(head(id, "a", None), size);
        self.asked_send()
    }

    /// Takes the packets, and returns the acknowledgements: whether each is cumulative, and its message.
    fn acknowledged(&mut self) -> Vec<(bool, i64)> {
        let ack = |packet| match packet {
            Packet::Acknowledge(it) => Some((true, it.message_id)),
            Packet::AcknowledgeOne(it) => Some((false, it.message_id)),
            _ => None,
        };
        self.packets().into_iter().filter_map(ack).collect()
    }

    fn last_report(&mut self) -> SiteCommand {
        match self.asked().pop() {
            Some(Command::Site(report)) => report,
            other => panic!("expected a report about a link: {other:?}"),
        }
    }
}

#[test]
fn a_message_is_acknowledged_only_when_it_is_stored() {
    let mut upstream = Bridge::consuming(100_000);
    let sends = [11, 12].map(|id| upstream.receives(id, 10));
    assert_eq!(&*sends[0].message.address, "a::q");
    assert_eq!(upstream.acknowledged(), []);
    sends.iter().for_each(|it| upstream.done(it.ticket));
    assert_eq!(upstream.acknowledged(), [(true, 12)]);
}

#[test]
fn a_refused_message_stays_unacknowledged_and_fails_the_link() {
    let mut upstream = Bridge::consuming(100_000);
    let [first, refused, last] = [1, 2, 3].map(|id| upstream.receives(id, 10).ticket);
    upstream.done(first);
    upstream.refuse(refused, Refusal::AddressFull("a".into()));
    upstream.asked();
    upstream.arrives(head(4, "a", None), 10);
    assert_eq!(upstream.asked(), []);
    upstream.done(last);
    assert_eq!(upstream.acknowledged(), [(false, 3), (true, 1)]);
    upstream.succeeds();
    assert!(
        matches!(upstream.last_report(), SiteCommand::Failed(LINK, why) if why.contains("full"))
    );
    assert!(upstream.is_open());
}

#[test]
fn credit_returns_when_the_messages_are_stored_and_their_address_has_capacity() {
    let mut upstream = Bridge::consuming(2_000);
    let send = upstream.receives(1, 5_000);
    assert_eq!(upstream.credits(), [0; 0]);
    upstream.done(send.ticket);
    assert!(matches!(upstream.has_capacity()[..], [5_000..5_200]));
}

#[test]
fn a_window_of_0_takes_a_batch_only_when_the_engine_asks_for_it() {
    let mut upstream = Bridge::federating(0, link("a", Some("q"), 0));
    assert_eq!(upstream.last_report(), SiteCommand::Starved(LINK));
    upstream.order(Order::Site(SiteOrder::Pull(LINK)));
    assert_eq!(upstream.has_capacity(), [1 << 20]);
    let send = upstream.receives(1, 1 << 20);
    upstream.done(send.ticket);
    assert_eq!(upstream.credits(), [0]);
    assert_eq!(upstream.last_report(), SiteCommand::Starved(LINK));
}

#[test]
fn a_large_message_is_on_the_disk_before_the_next_one_is_read() {
    let mut upstream = Bridge::consuming(1_000);
    let large = ReceiveLarge {
        consumer_id: 1,
        delivery_count: 1,
        size: 4_000,
        head: head(1, "a", None),
    };
    upstream.target_sends(SENDS, &Packet::ReceiveLarge(large));
    for continues in [true, false] {
        assert_eq!(upstream.credits().len(), 1, "each part gets credit");
        let part = ReceiveContinuation {
            body: vec![1; 2_000].into(),
            continues,
            consumer_id: 1,
        };
        upstream.target_sends(SENDS, &Packet::ReceiveContinuation(part));
    }
    upstream.arrives(head(2, "a", None), 1);
    assert!(upstream.machine.paused());
    let Some(Command::Upload(
        id,
        UploadCommand::End {
            durable: true,
            ticket,
        },
    )) = upstream.asked().pop()
    else {
        panic!("expected the end of the upload");
    };
    upstream.done(Some(ticket));
    let upload = |command| match command {
        Command::Send(_, send) => Some(send.upload),
        _ => None,
    };
    let uploads = Vec::from_iter(upstream.asked().into_iter().filter_map(upload));
    assert_eq!(uploads, [Some(id), None]);
    assert_eq!(upstream.acknowledged(), []);
}

#[test]
fn an_address_gets_a_subscription_that_limits_the_hops() {
    let beyond_one = "(_AMQ_Hops IS NULL OR _AMQ_Hops<3) AND (_AMQ_FederatedFrom IS NULL OR _AMQ_FederatedFrom NOT LIKE '%here%')";
    for (max_hops, filter) in [(0, "_AMQ_Hops IS NULL OR _AMQ_Hops<0"), (3, beyond_one)] {
        let mut upstream = Bridge::upstream(1_000);
        upstream.order(Order::Site(SiteOrder::Attach(link("news", None, max_hops))));
        upstream.answers_query(false);
        let Some(Packet::CreateQueue(create)) = upstream.packets().pop() else {
            panic!("expected a queue");
        };
        assert_eq!(create.name.0, "federated.f.u.news.multicast");
        assert_eq!(create.filter, Some(filter.into()));
    }
}

#[test]
fn a_message_of_an_address_counts_the_hop_and_cannot_choose_a_privileged_address() {
    let mut upstream = Bridge::federating(1_000, link("#", None, 3));
    upstream.has_capacity();
    let hops = ("_AMQ_Hops", Value::Bytes(&[0, 0, 0, 1]));
    upstream.arrives(head(1, "news", Some(hops)), 1);
    let message = upstream.asked_send().message;
    assert_eq!((&*message.address, message.hops()), ("news", Some(2)));
    assert_eq!(message.properties.text("_AMQ_FederatedFrom"), Some("there"));
    let request = ("_AMQ_ResourceName", Value::Text("broker"));
    upstream.arrives(head(2, "activemq.management", Some(request)), 1);
    assert_eq!(&*upstream.asked_send().message.address, "#");
}

#[test]
fn a_missing_or_deleted_queue_fails_only_its_link() {
    let mut missing = Bridge::upstream(1_000);
    missing.order(Order::Site(SiteOrder::Attach(link("a", Some("q"), 0))));
    missing.answers_query(false);
    let mut deleted = Bridge::consuming(1_000);
    let gone = DisconnectConsumer { consumer_id: 1 };
    deleted.target_sends(SENDS, &Packet::DisconnectConsumer(gone));
    deleted.succeeds();
    for mut upstream in [missing, deleted] {
        assert!(matches!(
            upstream.last_report(),
            SiteCommand::Failed(LINK, _)
        ));
        assert!(upstream.is_open());
    }
}

#[test]
fn finishing_waits_for_the_messages_that_are_being_stored() {
    let mut upstream = Bridge::consuming(1_000);
    let send = upstream.receives(1, 1);
    upstream.order(Order::Finish);
    assert_eq!(upstream.packets(), []);
    upstream.done(send.ticket);
    assert_eq!(upstream.acknowledged(), [(true, 1)]);
    upstream.succeeds();
    assert_eq!(upstream.close, Some(Close::Orderly));
}
