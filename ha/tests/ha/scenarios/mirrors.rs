// SPDX-License-Identifier: Apache-2.0
//! Mirrors between nodes. The test takes the place of the two ends of each link.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::notice::Notice;
use hind_engine::notice::site::{MirrorNotice, SiteEvent};
use hind_engine::storage::JournalSettings;
use hind_engine::storage::request::Segment;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_ha::pair::PairOptions;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressSettingsOverrides, Factor};
use hind_model::command::*;
use hind_model::event::{Delivery, Event};
use hind_model::ha::cluster::Peers;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::site::mirror::{Action, MirrorEvent, queue_name};
use hind_model::site::{BrokerConnection, Mirror, SiteCommand, SiteSettings, Wire};

use crate::scenarios::broker::*;
use crate::scenarios::paging::small;
use crate::scenarios::pairs::{self, Pair};

/// The connections of a link: at its source, and at its target.
const OUT: u64 = 80;
const IN: u64 = 90;
/// The client that reads queues; client 1 sends, and asks management.
const READER: u64 = 2;

fn mirror() -> Mirror {
    Mirror {
        acknowledgements: true,
        queue_creation: true,
        queue_removal: true,
        durable: true,
        sync: false,
        address_filter: "!replies".into(),
        properties: Vec::new(),
    }
}

fn sites(mirror: Mirror) -> Arc<SiteSettings> {
    let second = Duration::from_secs(1);
    let connection = BrokerConnection {
        name: "dr".into(),
        uri: "tcp://dr:5672".into(),
        wire: Wire::Amqp,
        peers: Peers::Static {
            connectors: Vec::new(),
            allow_direct_connections_only: true,
        },
        credentials: Default::default(),
        auto_start: false,
        lock_coordinator: None,
        timeouts: Timeouts {
            check_period: second,
            connection_ttl: None,
            call_timeout: second,
        },
        retry: Retry {
            interval: second,
            multiplier: Factor::ONE,
            max_interval: second,
            initial_attempts: None,
            reconnect_attempts: None,
        },
        policies: Vec::new(),
        federations: Vec::new(),
        mirror: Some(mirror),
    };
    let mut sites = SiteSettings::default();
    sites.connections.push(connection.into());
    sites.into()
}

fn settings(of_all: &AddressSettingsOverrides) -> Settings {
    let mut settings = Settings::default();
    let _ = settings.engine.address_settings.insert("#", of_all.clone());
    settings
}

/// A broker with a node id of its own.
fn site(number: u8, of_all: &AddressSettingsOverrides, mirror: Option<Mirror>) -> Broker {
    let mut broker = Broker::come_up_as(number, settings(of_all), PairOptions::default());
    broker.sites = mirror.map(sites).unwrap_or_default();
    broker.restart();
    broker
}

fn one_way(of_all: &AddressSettingsOverrides) -> (Broker, Broker) {
    (site(1, of_all, Some(mirror())), site(2, of_all, None))
}

fn numbered(numbers: impl IntoIterator<Item = u32>) -> Vec<String> {
    numbers.into_iter().map(|it| format!("m{it}")).collect()
}

/// An event as the target's machine passes it on.
fn arriving(event: &Message, source: &str) -> Message {
    let (read, mut message) = (
        MirrorEvent::of(event).expect("an event"),
        MirrorEvent::unwrap(event),
    );
    message.address = queue_name("dr");
    let origin = if read.origin.is_empty() {
        source
    } else {
        read.origin
    };
    MirrorEvent {
        origin,
        via: source,
        address: &event.address,
        ..read
    }
    .wrap(&message)
}

impl Broker {
    fn restart(&mut self) {
        self.crash_and_restart();
        self.open_clients();
    }

    fn open_clients(&mut self) {
        self.connect(1, "admin");
        self.consume(1, 1, "replies", Some(Anycast));
        self.rest();
        self.told(1);
    }

    /// Runs turns until no work is due.
    fn rest(&mut self) {
        while self
            .node
            .engine()
            .deadline(self.now)
            .is_some_and(|it| it <= self.now.monotonic)
        {
            self.input(Input::Time);
        }
    }

    fn node_id(&mut self) -> String {
        let kept = std::mem::take(&mut self.events);
        let node = self.result("broker", "getNodeID", "");
        self.events = kept;
        node.trim_matches('"').to_owned()
    }

    fn take_deliveries(&mut self, client: u64) -> Vec<Delivery> {
        self.rest();
        let mine = |(to, event): &mut (ConnectionId, Event)| {
            to.0 == client && matches!(event, Event::Deliver(_))
        };
        let delivery = |(_, event)| match event {
            Event::Deliver(delivery) => delivery,
            _ => unreachable!("only deliveries are taken"),
        };
        self.events.extract_if(.., mine).map(delivery).collect()
    }

    fn accept_all(&mut self, client: u64, deliveries: &[Delivery]) {
        let accept = |it: &Delivery| {
            let (deliveries, outcome) = (Deliveries::One(it.delivery), Outcome::Accepted);
            Command::Consumer(
                it.consumer,
                ConsumerCommand::Settle(Settle {
                    deliveries,
                    outcome,
                    transaction: None,
                    ticket: None,
                }),
            )
        };
        self.ask_all(client, deliveries.iter().map(accept).collect());
    }

    fn open_reader(&mut self, client: u64, queue: &str) {
        self.connect(client, "a");
        self.consume_with(client, 1, queue, None, |it| {
            it.subscription = Subscription::Existing
        });
    }

    /// Consumes the messages of a queue that `is_taken` accepts, and returns them. The others return to the queue.
    fn take(&mut self, queue: &str, is_taken: impl Fn(&Message) -> bool) -> Vec<Arc<Message>> {
        self.open_reader(READER, queue);
        let mut taken = Vec::new();
        while let deliveries @ [_, ..] = &mut self.take_deliveries(READER)[..] {
            let deliveries = Vec::from_iter(
                deliveries
                    .iter()
                    .filter(|it| is_taken(&it.message))
                    .cloned(),
            );
            self.accept_all(READER, &deliveries);
            taken.extend(deliveries.into_iter().map(|it| it.message));
        }
        self.ask(
            READER,
            Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
        );
        self.lose(READER);
        taken
    }

    fn consume_all(&mut self, queue: &str) -> Vec<String> {
        self.take(queue, |_| true)
            .iter()
            .map(|it| body(it))
            .collect()
    }

    /// Takes all events off the mirror's queue.
    fn mirror_events(&mut self) -> Vec<Message> {
        let node = self.node_id();
        self.take(&queue_name("dr"), |_| true)
            .iter()
            .map(|it| arriving(it, &node))
            .collect()
    }

    /// Applies events over a new link, and returns the number of those that it has confirmed.
    fn apply_events(&mut self, events: &[Message]) -> usize {
        self.connect(IN, "mirror");
        self.ask(
            IN,
            Command::Site(SiteCommand::MaySend(SESSION, queue_name("dr"), Ticket(1))),
        );
        assert_eq!(self.told(IN), ["done 1"]);
        let send = |it: &Message| {
            let (message, ticket) = (Arc::new(it.clone()), Some(Ticket(2)));
            Command::Send(
                SESSION,
                Send {
                    message,
                    retain: false,
                    packet: None,
                    routing: None,
                    transaction: None,
                    upload: None,
                    ticket,
                },
            )
        };
        self.ask_all(IN, events.iter().map(send).collect());
        self.rest();
        let confirmed = self.told(IN).iter().filter(|it| *it == "done 2").count();
        self.lose(IN);
        confirmed
    }

    /// Empties the mirror's queue into `target`, and returns the number of events that were not its own.
    fn mirror_to(&mut self, target: &mut Self) -> usize {
        let (node, theirs) = (self.node_id(), target.node_id());
        let events = self.take(&queue_name("dr"), |_| true);
        let events = events
            .iter()
            .filter(|it| MirrorEvent::of(it).is_some_and(|it| it.via != theirs));
        let events = Vec::from_iter(events.map(|it| arriving(it, &node)));
        assert_eq!(target.apply_events(&events), events.len());
        events.len()
    }

    fn mirror_notices(&mut self) -> Vec<MirrorNotice> {
        let notice = |it: &Notice| match it {
            Notice::Site(event) if let SiteEvent::Mirror(_, notice) = &**event => {
                Some(notice.clone())
            }
            _ => None,
        };
        self.noticed().iter().filter_map(notice).collect()
    }

    fn create_queue_on(&mut self, queue: &str, address: &str, routing: &str) {
        let json = format!(
            r#"["{{\"name\":\"{queue}\",\"address\":\"{address}\",\"routing-type\":\"{routing}\"}}"]"#
        );
        assert!(self.result("broker", "createQueue", &json).contains(queue));
    }
}

fn body(message: &Message) -> String {
    String::from_utf8_lossy(message.body.inline().expect("a small body")).into_owned()
}

fn is_even(message: &Message) -> bool {
    body(message)[1..].parse::<u32>().expect("a number") % 2 == 0
}

fn split(events: Vec<Message>) -> (Vec<Message>, Vec<Message>) {
    events
        .into_iter()
        .partition(|it| !MirrorEvent::of(it).expect("an event").action.is_removal())
}

#[test]
fn a_target_has_what_is_left_at_its_source_whichever_side_restarts_and_whether_or_not_they_page() {
    for of_all in [AddressSettingsOverrides::default(), small()] {
        let of_all = AddressSettingsOverrides {
            max_read_page_messages: Some(None),
            ..of_all
        };
        let (mut source, mut target) = one_way(&of_all);
        source.send_many(1, "orders", 0..60);
        source.restart();
        source.mirror_to(&mut target);
        target.restart();
        source.take("orders", is_even);
        source.restart();
        source.mirror_to(&mut target);
        target.restart();
        assert_eq!(target.consume_all("orders"), numbered((1..60).step_by(2)));
    }
}

#[test]
fn a_mirrored_message_keeps_its_priority_and_expiration_and_shows_no_further_property() {
    let (mut source, mut target) = one_way(&Default::default());
    let urgent = Message {
        priority: 9,
        expiration: 9_000_000,
        ..message("orders", "m1")
    };
    source.send_many(1, "orders", 0..1);
    source.send(1, urgent, Some(Anycast));
    source.mirror_to(&mut target);
    let read = target.take("orders", |_| true);
    let read = read.iter().map(|it| {
        (
            it.priority,
            it.expiration,
            &*it.address,
            it.all_properties().count(),
        )
    });
    assert_eq!(
        Vec::from_iter(read),
        [(9, 9_000_000, "orders", 0), (4, 0, "orders", 0)]
    );
}

#[test]
fn events_that_are_sent_again_after_a_restart_of_the_target_change_nothing() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.result("broker", "destroyQueue", r#"["orders"]"#);
    source.send_many(1, "orders", 1..4);
    source.take("orders", is_even);
    let events = source.mirror_events();
    for _ in 0..2 {
        assert_eq!(target.apply_events(&events), events.len());
        target.restart();
    }
    assert_eq!(target.consume_all("orders"), numbered([1, 3]));
}

#[test]
fn a_target_confirms_nothing_before_it_is_on_the_disk_and_nothing_behind_a_refused_event() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..2);
    let events = source.mirror_events();
    let malformed = MirrorEvent::new(Action::CreateQueue, 0)
        .command(&queue_name("dr"), Bytes::from_static(b"{"));
    assert_eq!(
        target.apply_events(&[&[malformed], &events[..]].concat()),
        0
    );
    assert_eq!(target.queue_len("orders"), None);
    target.hold_disk = true;
    assert_eq!(target.apply_events(&events), 0);
    target.restart();
    assert_eq!(target.apply_events(&events), events.len());
    assert_eq!(target.consume_all("orders"), numbered(0..2));
}

#[test]
fn a_crash_leaves_a_message_and_its_event_both_or_neither() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.hold_disk = true;
    source.send_many(1, "orders", 1..2);
    let batch = source.waiting.pop().expect("the send");
    let (write, files) = (&batch.writes[0], source.files.clone());
    let bytes = write.pieces.concat();
    let mut outcomes = Vec::new();
    for length in (0..bytes.len()).step_by(7).chain([bytes.len()]) {
        let mut torn = site(1, &Default::default(), Some(mirror()));
        (torn.files, torn.state, torn.manifest) =
            (files.clone(), source.state.clone(), source.manifest.clone());
        let file = torn
            .files
            .get_mut(&write.segment)
            .expect("the open segment");
        file[write.offset as usize..][..length].copy_from_slice(&bytes[..length]);
        torn.restart();
        target = site(2, &Default::default(), None);
        torn.mirror_to(&mut target);
        outcomes.push((torn.count("orders"), target.count("orders")));
    }
    outcomes.dedup();
    assert_eq!(outcomes, [(1, 1), (2, 2)]);
    assert_eq!(target.consume_all("orders"), numbered(0..2));
}

#[test]
fn an_acknowledgement_that_precedes_its_message_waits_for_it_across_a_restart() {
    let (mut source, mut target) = one_way(&Default::default());
    source.create_queue_on("orders", "orders", "ANYCAST");
    source.mirror_to(&mut target);
    source.send_many(1, "orders", 0..4);
    source.take("orders", is_even);
    let (messages, acknowledgements) = split(source.mirror_events());
    assert_eq!(target.apply_events(&acknowledgements), 2);
    target.restart();
    target.apply_events(&messages);
    assert_eq!(target.consume_all("orders"), numbered([1, 3]));
}

#[test]
fn a_message_that_a_consumer_of_the_target_holds_is_removed_when_it_returns() {
    for is_restarted in [false, true] {
        let (mut source, mut target) = one_way(&small());
        source.send_many(1, "orders", 0..6);
        source.mirror_to(&mut target);
        target.open_reader(3, "orders");
        assert_eq!(target.take_deliveries(3).len(), 6);
        source.take("orders", is_even);
        source.mirror_to(&mut target);
        assert_eq!(target.count("orders"), 6);
        match is_restarted {
            true => target.restart(),
            false => target.lose(3),
        }
        assert_eq!(target.consume_all("orders"), numbered([1, 3, 5]));
    }
}

#[test]
fn acknowledgements_of_paged_messages_read_only_their_pages_and_each_once() {
    let (mut source, mut target) = (
        site(1, &Default::default(), Some(mirror())),
        site(2, &small(), None),
    );
    (source.is_checked, target.is_checked) = (false, false);
    source.send_many(1, "orders", 0..3_000);
    source.mirror_to(&mut target);
    target.restart();
    let pages = target.pages_left();
    assert!(pages > 100, "{pages}");
    source.take("orders", |it| body(it) == "m3");
    source.mirror_to(&mut target);
    assert_eq!((target.count("orders"), target.reads.len()), (2_999, 1));
    source.consume_all("orders");
    let mut backwards = source.mirror_events();
    backwards.reverse();
    assert_eq!(target.apply_events(&backwards), 2_999);
    assert_eq!((target.count("orders"), target.pages_left()), (0, 0));
    assert!(
        target.reads.len() <= pages,
        "{} reads of {pages} pages",
        target.reads.len()
    );
}

#[test]
fn a_new_mirror_sends_the_backlog_in_order_and_once_despite_traffic_and_restarts() {
    let of_all = AddressSettingsOverrides {
        max_size_messages: Some(Some(100)),
        page_size_bytes: Some(50_000),
        ..Default::default()
    };
    let (mut source, mut target) = (site(1, &of_all, None), site(2, &of_all, None));
    (source.is_checked, target.is_checked) = (false, false);
    for queue in ["daily", "weekly"] {
        source.create_queue_on(queue, "news", "MULTICAST");
    }
    source.send_many(1, "orders", 0..5_000);
    source.send_many(1, "news", 0..150);
    source.take("news::daily", is_even);
    source.sites = sites(mirror());
    source.restart();
    assert!(source.count(&queue_name("dr")) <= 4_096 && source.mirror_notices().is_empty());
    source.send_many(1, "orders", 5_000..5_010);
    source.take("orders", |it| ["m7", "m4999"].contains(&&*body(it)));
    source.restart();
    source.mirror_to(&mut target);
    assert_eq!(source.mirror_notices(), [MirrorNotice::BacklogQueued]);
    source.restart();
    source.send_many(1, "orders", 5_010..5_020);
    source.mirror_to(&mut target);
    assert_eq!(
        target.consume_all("orders"),
        numbered((0..5_020).filter(|it| ![7, 4_999].contains(it)))
    );
    assert_eq!(
        target.consume_all("news::daily"),
        numbered((1..150).step_by(2))
    );
    assert_eq!(target.consume_all("news::weekly"), numbered(0..150));
}

#[test]
fn dual_mirrors_exchange_messages_and_acknowledgements_without_reflecting_them() {
    let of_all = AddressSettingsOverrides {
        max_read_page_messages: Some(None),
        ..small()
    };
    let (mut one, mut other) = (
        site(1, &of_all, Some(mirror())),
        site(2, &of_all, Some(mirror())),
    );
    one.send_many(1, "orders", 0..30);
    other.send_many(1, "orders", 30..60);
    let exchange = |one: &mut Broker, other: &mut Broker| {
        assert!(one.mirror_to(other) + other.mirror_to(one) > 0);
        assert_eq!(one.mirror_to(other) + other.mirror_to(one), 0);
    };
    exchange(&mut one, &mut other);
    one.restart();
    assert_eq!(other.take("orders", is_even).len(), 30);
    exchange(&mut one, &mut other);
    assert_eq!(one.consume_all("orders"), numbered((1..60).step_by(2)));
    exchange(&mut one, &mut other);
    assert_eq!(other.count("orders"), 0);
}

#[test]
fn a_chain_passes_on_queues_messages_and_the_acknowledgements_of_paged_messages() {
    let mut first = site(1, &Default::default(), Some(mirror()));
    let (mut second, mut third) = (site(2, &small(), Some(mirror())), site(3, &small(), None));
    first.send_many(1, "orders", 0..40);
    first.send_many(1, "gone", 0..1);
    first.take("orders", is_even);
    first.result("broker", "destroyQueue", r#"["gone"]"#);
    first.mirror_to(&mut second);
    second.mirror_to(&mut third);
    assert_eq!(
        (third.consume_all("orders"), third.queue_len("gone")),
        (numbered((1..40).step_by(2)), None)
    );
}

#[test]
fn only_a_committed_transaction_is_mirrored() {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "orders", 0..1);
    source.open_reader(3, "orders");
    for (id, end) in [
        (1, TransactionCommand::Rollback(None)),
        (2, TransactionCommand::Commit(None)),
    ] {
        source.transaction(3, id, TransactionCommand::Begin(SESSION));
        source.settle_in(3, 1, id, Outcome::Accepted, Some(TransactionId(id)));
        source.send_in(
            3,
            message("done", &format!("m{id}")),
            Some(Anycast),
            Some(TransactionId(id)),
        );
        source.transaction(3, id, end);
    }
    source.mirror_to(&mut target);
    assert_eq!(
        (target.count("orders"), target.consume_all("done")),
        (0, numbered([2]))
    );
}

#[test]
fn dead_and_expired_messages_are_on_the_same_queues_at_both_sites_until_they_are_consumed() {
    let of_all = AddressSettingsOverrides {
        dead_letter_address: Some(Some("dead".into())),
        expiry_address: Some(Some("expired".into())),
        ..small()
    };
    let (mut source, mut target) = one_way(&of_all);
    for queue in ["dead", "expired"] {
        source.create_queue_on(queue, queue, "ANYCAST");
    }
    source.send_many(1, "orders", 0..30);
    source.mirror_to(&mut target);
    target.restart();
    source.open_reader(3, "orders");
    for delivery in 1..=30 {
        source.settle(
            3,
            1,
            delivery,
            if delivery <= 10 {
                Outcome::Rejected
            } else {
                Outcome::Expired
            },
        );
    }
    source.mirror_to(&mut target);
    let counts = |it: &Broker| ["orders", "dead", "expired"].map(|queue| it.count(queue));
    assert_eq!(counts(&target), [0, 10, 20]);
    assert_eq!(
        (
            source.consume_all("dead").len(),
            source.consume_all("expired").len()
        ),
        (10, 20)
    );
    source.mirror_to(&mut target);
    assert_eq!(counts(&target), [0, 0, 0]);
}

#[test]
fn a_purge_of_paged_messages_empties_the_target_too() {
    let (mut source, mut target) = one_way(&small());
    source.send_many(1, "orders", 0..50);
    assert_eq!(source.result("queue.orders", "removeAllMessages", ""), "50");
    source.send_many(1, "orders", 50..51);
    source.mirror_to(&mut target);
    assert_eq!(
        (source.consume_all("orders"), target.consume_all("orders")),
        (numbered([50]), numbered([50]))
    );
}

#[test]
fn each_of_several_anycast_queues_gets_the_same_messages_at_both_sites() {
    let (mut source, mut target) = one_way(&Default::default());
    for queue in ["one", "two"] {
        source.create_queue_on(queue, "orders", "ANYCAST");
    }
    source.open_reader(3, "orders::two");
    source.send_many(1, "orders", 0..4);
    source.mirror_to(&mut target);
    assert_eq!((target.count("one"), target.count("two")), (0, 4));
}

#[test]
fn filtered_addresses_and_temporary_queues_cause_no_events() {
    let filtered = Mirror {
        address_filter: "orders,news,!orders.local".into(),
        ..mirror()
    };
    let mut source = site(1, &Default::default(), Some(filtered));
    source.send_many(1, "orders.local", 0..2);
    source.send_many(1, "other", 0..2);
    source.consume_all("other");
    assert_eq!(source.count(&queue_name("dr")), 0);
    source.connect(3, "a");
    source.consume(3, 1, "news", Some(Multicast));
    source.lose(3);
    let actions = source.mirror_events();
    let actions = actions
        .iter()
        .filter_map(|it| Some(MirrorEvent::of(it)?.action));
    assert_eq!(Vec::from_iter(actions), [Action::AddAddress]);
}

#[test]
fn a_synchronous_mirror_delays_the_reply_until_the_target_confirms_or_the_wait_ends() {
    let properties = vec![("sync-timeout".to_owned(), "500".to_owned())];
    let mut source = site(
        1,
        &Default::default(),
        Some(Mirror {
            sync: true,
            properties,
            ..mirror()
        }),
    );
    source.connect(3, "a");
    source.open_reader(OUT, &queue_name("dr"));
    let send = |source: &mut Broker| {
        format!(
            "done {}",
            source.send(3, message("orders", "m"), Some(Anycast))
        )
    };
    let confirm = |source: &mut Broker| {
        let events = source.take_deliveries(OUT);
        source.accept_all(OUT, &events);
    };
    let both = [send(&mut source), send(&mut source)];
    assert_eq!((source.told(3), source.count("orders")), (vec![], 2));
    confirm(&mut source);
    assert_eq!(source.told(3), both);
    source.mirror_notices();
    let late = send(&mut source);
    source.pass(499);
    assert!(source.told(3).is_empty());
    source.pass(1);
    let unconfirmed = send(&mut source);
    assert_eq!(source.told(3), [late, unconfirmed]);
    confirm(&mut source);
    let timed_out = MirrorNotice::SyncTimedOut(Duration::from_millis(500));
    assert_eq!(
        source.mirror_notices(),
        [timed_out, MirrorNotice::SyncResumed]
    );
    send(&mut source);
    assert!(source.told(3).is_empty());
}

#[test]
fn the_backups_of_both_sites_go_on_where_their_primaries_have_stopped() {
    let pair = |of_sites: Arc<SiteSettings>, number| {
        let mut pair = Pair::of([true, false].map(|is_primary| {
            let settings = Settings {
                pair: pairs::settings(is_primary).pair,
                ..settings(&small())
            };
            let mut broker = Broker::come_up_as(number, settings, PairOptions::default());
            broker.sites = Arc::clone(&of_sites);
            broker.crash_and_come_up();
            broker
        }));
        pair.pass(200);
        pair
    };
    let (mut alone, mut target) = (
        site(3, &Default::default(), Some(mirror())),
        pair(Arc::default(), 2),
    );
    let fail_over = |mut pair: Pair| {
        pair.exchange();
        pair.kill(0);
        pair.pass(10_000);
        let [_, mut backup] = pair.brokers;
        backup.open_clients();
        backup
    };
    alone.send_many(1, "orders", 0..30);
    target.brokers[0].connect(IN, "mirror");
    target.brokers[0].ask(
        IN,
        Command::Site(SiteCommand::MaySend(SESSION, queue_name("dr"), Ticket(1))),
    );
    let events = alone.mirror_events();
    for event in &events {
        target.brokers[0].send(IN, event.clone(), None);
    }
    assert!(
        target.brokers[0].told(IN).is_empty(),
        "the backup has nothing yet"
    );
    let mut target = fail_over(target);
    target.apply_events(&events);
    alone.take("orders", is_even);
    alone.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered((1..30).step_by(2)));

    let mut source = pair(sites(mirror()), 1);
    source.brokers[0].connect(1, "a");
    source.brokers[0].send_many(1, "failed", 0..30);
    fail_over(source).mirror_to(&mut target);
    assert_eq!(target.consume_all("failed"), numbered(0..30));
}

#[test]
fn compaction_keeps_identities_early_acknowledgements_and_the_spans_of_pages() {
    let journal = JournalSettings {
        file_size: 16 * 1024,
        ..JournalSettings::default()
    };
    let mut target = Broker::come_up_as(
        2,
        Settings {
            journal,
            ..settings(&small())
        },
        PairOptions::default(),
    );
    target.open_clients();
    let mut source = site(1, &Default::default(), Some(mirror()));
    source.send_many(1, "orders", 0..30);
    source.mirror_to(&mut target);
    source.send_many(1, "orders", 30..32);
    source.take("orders", |it| body(it) == "m30");
    let (late, early) = split(source.mirror_events());
    target.apply_events(&early);
    let oldest = *target.files.keys().next_back().expect("a segment");
    while target.files.keys().next().is_some_and(|it| *it <= oldest) {
        target.send_many(1, "churn", 0..50);
        target.consume_all("churn");
    }
    target.restart();
    target.apply_events(&late);
    source.take("orders", is_even);
    source.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered((1..32).step_by(2)));
}

/// `conformance/golden/README.md` describes the data.
#[test]
fn the_golden_data_of_a_mirror_keeps_its_meaning() {
    let folder =
        PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../conformance/golden/level-3/mirror");
    let read = |name: &str| fs::read(folder.join(name)).ok();
    let mut broker = Broker::start(Settings::default());
    let segment = |it: Segment| Some((it, read(&format!("journal/{}", it.file_name()))?));
    broker.files = (1..).map(Segment).map_while(segment).collect();
    (broker.state, broker.manifest) = (
        read("journal/node.state").map(Bytes::from),
        read("journal/journal.manifest"),
    );
    for file in fs::read_dir(folder.join("paging")).expect("pages") {
        let name = file
            .expect("a page")
            .file_name()
            .to_string_lossy()
            .into_owned();
        let id = name
            .trim_start_matches("hind-page-")
            .trim_end_matches(".hpg")
            .parse()
            .map(PageId);
        broker
            .pages
            .extend(id.ok().zip(read(&format!("paging/{name}"))));
    }
    broker.sites = sites(mirror());
    broker.restart();
    let events = broker.mirror_events();
    let events = Vec::from_iter(events.iter().filter_map(MirrorEvent::of));
    let count = |action, origin: &str| {
        events
            .iter()
            .filter(|it| it.action == action && it.origin.starts_with(origin))
            .count()
    };
    assert_eq!(
        (count(Action::Send, "elsewhere"), count(Action::Send, "")),
        (20, 21)
    );
    assert_eq!(
        (
            count(Action::Acknowledge, ""),
            count(Action::DeleteQueue, "")
        ),
        (1, 1)
    );
    let event = |action, id: u64| {
        let queues = ["paged.mirrored"]
            .into_iter()
            .filter(|_| action != Action::Send)
            .collect();
        let event = MirrorEvent {
            origin: "elsewhere",
            via: "elsewhere",
            id,
            address: "paged.mirrored",
            queues,
            ..MirrorEvent::new(action, 0)
        };
        event.wrap(&message(&queue_name("dr"), &format!("m{id}")))
    };
    // A repetition, the message of the early acknowledgement, and acknowledgements in memory and in a sealed page.
    let further = [
        event(Action::Send, 5),
        event(Action::Send, 21),
        event(Action::Acknowledge, 1),
        event(Action::Acknowledge, 4),
    ];
    assert_eq!(broker.apply_events(&further), 4);
    assert_eq!(
        broker.consume_all("paged.mirrored"),
        numbered((2..=20).filter(|it| *it != 4))
    );
}

#[test]
fn a_queue_that_a_consumer_of_the_target_has_emptied_stays_for_the_next_messages() {
    let of_all = AddressSettingsOverrides {
        auto_delete_queues: Some(true),
        ..Default::default()
    };
    let (mut source, mut target) = one_way(&of_all);
    for number in 0..2 {
        source.send_many(1, "orders", number..number + 1);
        source.mirror_to(&mut target);
        assert_eq!(target.consume_all("orders"), numbered([number]));
        target.pass(60_000);
    }
}

#[test]
fn a_mirror_whose_queue_is_deleted_sends_everything_to_its_new_target() {
    let (mut source, mut lost) = one_way(&small());
    source.send_many(1, "orders", 0..20);
    source.mirror_to(&mut lost);
    source.result(
        "broker",
        "destroyQueue",
        &format!(r#"["{}"]"#, queue_name("dr")),
    );
    source.send_many(1, "orders", 20..25);
    let mut target = site(3, &small(), None);
    source.mirror_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered(0..25));
}
