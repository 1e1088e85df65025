// SPDX-License-Identifier: Apache-2.0
//! Mirrors between nodes. The test takes the place of the two ends of each link.

mod auto_delete;
pub(crate) mod causes;
mod clocks;
mod clusters;
mod conflicts;
mod consumed;
mod disasters;
mod dual;
mod events;
mod histories;
mod ranks;
mod repair;
mod sessions;
mod standby;
mod storage;
mod transactions;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_engine::journal::JournalSettings;
use hind_engine::journal::request::Segment;
use hind_engine::notice::Notice;
use hind_engine::notice::site::{MirrorNotice, SiteEvent};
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
use hind_model::outgoing::{Order, Report, Retry, Timeouts};
use hind_model::site::mirror::{Action, Dialect, MirrorEvent, queue_name};
use hind_model::site::{BrokerConnection, Mirror, SiteCommand, SiteOrder, SiteSettings, Wire};

use crate::cluster::nodes::connector;
use crate::harness::broker::*;
use crate::harness::paging::small;
use crate::harness::pairs::{self, Pair};

/// The connections of a link: at its source, and at its target.
const OUT: u64 = 80;
const IN: u64 = 90;
/// The connection that the source has made.
const LINK: u64 = 81;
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
            connectors: vec![connector(9)],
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
    settings.journal.file_size = 256 * 1024;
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
        self.rest();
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
        self.accept_link();
        self.send_events(events);
        let confirmed = self.told(IN).iter().filter(|it| *it == "done 2").count();
        self.lose(IN);
        self.rest();
        confirmed
    }

    fn accept_link(&mut self) {
        self.connect(IN, "mirror");
        self.ask(
            IN,
            Command::Site(SiteCommand::MaySend(SESSION, queue_name("dr"), Ticket(1))),
        );
        assert_eq!(self.told(IN), ["done 1"]);
    }

    fn send_events(&mut self, events: &[Message]) {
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
    }

    /// Makes the mirror's connection, and attaches its link to a Hind.
    fn attach_mirror(&mut self, target: &str) {
        self.attach_in(target, Dialect::Level4);
    }

    fn attach_in(&mut self, target: &str, dialect: Dialect) {
        self.result("broker", "startBrokerConnection", r#"["dr"]"#);
        let dial = self.bridge_dial(0);
        self.open_bridge(LINK, &dial);
        let (node_id, is_hind) = (Some(target.into()), true);
        self.report_to_bridge(LINK, &dial, Report::Established { node_id, is_hind });
        self.ask(
            LINK,
            Command::Site(SiteCommand::MirrorTarget(target.into(), dialect)),
        );
    }

    /// Lets the sites agree on format level 5, and carries the events so far.
    fn meet(&mut self, target: &mut Self) {
        self.greet(target);
        self.exchange_with(target);
        target.lose(IN);
    }

    /// Attaches the link, and carries events and replies until there are none.
    fn link_to(&mut self, target: &mut Self) {
        self.attach_mirror(&target.node_id());
        target.accept_link();
        self.exchange_with(target);
    }

    /// Returns the bytes in the bodies of the events.
    fn exchange_with(&mut self, target: &mut Self) -> usize {
        let mut bytes = 0;
        loop {
            let orders = self.pass_orders(LINK, target, IN);
            let events = self.mirror_events();
            if !events.is_empty() {
                target.send_events(&events);
            }
            bytes += events
                .iter()
                .filter_map(|it| it.body.inline())
                .map(Bytes::len)
                .sum::<usize>();
            if orders + events.len() + target.pass_orders(IN, self, LINK) == 0 {
                return bytes;
            }
        }
    }

    /// Runs a comparison over the attached link.
    fn compare_with(&mut self, target: &mut Self) {
        self.result("broker", "compareMirror", r#"["dr"]"#);
        self.exchange_with(target);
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

/// The other events, and the acknowledgements as a third site of a mesh passes them on. Only those can overtake their messages.
fn split(events: Vec<Message>) -> (Vec<Message>, Vec<Message>) {
    let (others, removals): (Vec<_>, Vec<_>) = events
        .into_iter()
        .partition(|it| !MirrorEvent::of(it).expect("an event").action.is_removal());
    let passed_on = |it: &Message| {
        MirrorEvent {
            via: "third",
            ..MirrorEvent::of(it).expect("an event")
        }
        .wrap(&MirrorEvent::unwrap(it))
    };
    (others, removals.iter().map(passed_on).collect())
}
