// SPDX-License-Identifier: Apache-2.0
//! The stamps of an address, on every way that a message takes.

use std::fs;
use std::path::PathBuf;

use bytes::Bytes;
use hind_engine::journal::request::Segment;
use hind_engine::management::facts::ConnectionFacts;
use hind_ha::input::Input;
use hind_ha::{ClusteredSettings, Settings};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::address::stamps::Stamp::{self, *};
use hind_model::address::stamps::Stamps;
use hind_model::command::*;
use hind_model::id::{ConnectionId, TransactionId};
use hind_model::json::Json;
use hind_model::message::properties::{BRIDGE_DUPLICATE_ID, MQTT_USER_PROPERTY};
use hind_model::message::{Message, PropertiesBuilder, Qos, Value};
use hind_model::security::user::Identity;

use crate::clients::access::secured;
use crate::cluster::nodes::{CLIENT, Nodes, durable_queue};
use crate::harness::broker::*;
use crate::harness::client::{attach, published, will};
use crate::harness::levels::at_level_2;
use crate::harness::management::{Ask, request};
use crate::harness::paging::small;
use crate::harness::pairs::Pair;
use crate::large_message::bodies::{delivered, send_large};
use crate::routing::diverts::divert;

const PRODUCER: u64 = 1;
const CONSUMER: u64 = 9;
const START: &str = "1000000";
const NONE: &str = "-";

fn turn_on(settings: &mut Settings, pattern: &str, on: &[Stamp]) {
    let mut stamps = Stamps::default();
    on.iter().for_each(|it| stamps.set(*it, true));
    settings.engine.address_settings.put_stamps(pattern, stamps);
}

/// The settings of a broker that announces its node id.
fn announced() -> Settings {
    Settings {
        address: Some("here:1".into()),
        ..Settings::default()
    }
}

/// A broker with these stamps, and a producer with the client id `till` at 192.0.2.7.
fn stamping(stamps: &[(&str, &[Stamp])], change: impl FnOnce(&mut Settings)) -> Broker {
    let mut settings = announced();
    change(&mut settings);
    for (pattern, on) in stamps {
        turn_on(&mut settings, pattern, on);
    }
    let mut broker = Broker::start(settings);
    broker.connect_from(PRODUCER, Some("till"), "[::ffff:192.0.2.7]:50000");
    broker.connect(CONSUMER, "a");
    broker
}

impl Broker {
    fn introduce(&mut self, client: u64, source: &str) {
        let facts = ConnectionFacts {
            remote: Some(source.parse().expect("an address")),
            ..ConnectionFacts::default()
        };
        self.input(Input::Introduced(ConnectionId(client), facts.into()));
    }

    fn connect_from(&mut self, client: u64, client_id: Option<&str>, source: &str) {
        self.input(Input::Connected(ConnectionId(client)));
        self.introduce(client, source);
        let open = SessionCommand::Open {
            identity: Identity::default(),
            client_id: client_id.map(Into::into),
        };
        self.ask(client, Command::Session(SESSION, open));
    }

    /// The stamps of the only message of a queue.
    fn stamps_on(&self, queue: &str) -> [String; 4] {
        let queue = self.node.engine().state().queues.named(queue);
        let entries = Vec::from_iter(queue.expect("the queue").entries());
        assert_eq!(entries.len(), 1);
        stamps_of(&entries[0].1.message)
    }

    /// All stamps of a message that the producer has sent at the start.
    fn all_stamps(&self) -> [String; 4] {
        [START, &self.cluster_node_id(), "till", "192.0.2.7"].map(str::to_owned)
    }

    /// Connects the client that [`Broker::result`] asks with.
    fn connect_manager(&mut self) {
        self.connect(1, "admin");
        self.consume(1, 1, "replies", Some(Anycast));
    }

    fn set_by_management(&mut self, pattern: &str, settings: &str) -> String {
        let parameters = Json::from(vec![pattern, settings]).to_string();
        self.result("broker", "addAddressSettings", &parameters)
    }

    /// The stamps that a message for this address gets.
    fn stamps_for(&mut self, address: &str) -> Vec<Stamp> {
        const PROBE: u64 = 77;
        self.connect_from(PROBE, Some("probe"), "192.0.2.1:1");
        self.send(PROBE, message(address, "x"), Some(Anycast));
        self.lose(PROBE);
        let queue = self.node.engine().state().queues.named(address);
        let (_, last) = queue.and_then(|it| it.entries().last()).expect("the probe");
        let has = |it: &Stamp| last.message.properties.get(it.property()).is_some();
        Vec::from_iter(Stamp::ALL.into_iter().filter(has))
    }
}

/// All values that consumers see under the name of each stamp.
fn stamps_of(message: &Message) -> [String; 4] {
    Stamp::ALL.map(|stamp| {
        let all = message.all_properties();
        let values = all.filter(|(name, _)| *name == stamp.property());
        let values = Vec::from_iter(values.map(|(_, value)| value.to_text().into_owned()));
        match values.is_empty() {
            true => NONE.to_owned(),
            false => values.join(" and "),
        }
    })
}

/// The message with a false value for each stamp, set as its protocol would.
fn forged(mut message: Message) -> Message {
    let mut properties = PropertiesBuilder::default();
    for (index, stamp) in Stamp::ALL.into_iter().enumerate() {
        let name = match message.published {
            Some(_) => format!("{MQTT_USER_PROPERTY}{index}.{}", stamp.property()),
            None => stamp.property().to_owned(),
        };
        properties.push(&name, Value::Text("forged"));
    }
    message.properties = properties.finish();
    message
}

#[test]
fn a_stamp_replaces_the_producers_value_and_one_that_is_off_or_unknown_is_removed() {
    let mut broker = stamping(&[("all.#", &Stamp::ALL), ("time", &[ArrivalTime])], |_| {});
    broker.connect_from(2, None, "[2001:db8::1]:1");
    for (client, queue) in [(1, "all.a"), (2, "all.b"), (1, "time"), (1, "plain")] {
        broker.send(client, forged(message(queue, "x")), Some(Anycast));
    }
    broker.send(1, forged(message("all.c::c", "x")), Some(Anycast));
    let node = broker.cluster_node_id();
    assert_eq!(broker.stamps_on("all.a"), broker.all_stamps());
    assert_eq!(broker.stamps_on("c"), broker.all_stamps());
    assert_eq!(
        broker.stamps_on("all.b"),
        [START, &node, NONE, "2001:db8::1"]
    );
    assert_eq!(broker.stamps_on("time"), [START, NONE, NONE, NONE]);
    assert_eq!(broker.stamps_on("plain"), ["forged"; 4]);
}

#[test]
fn large_transacted_and_paged_messages_keep_their_stamps_across_a_restart() {
    let mut broker = stamping(&[("q", &Stamp::ALL)], |it| {
        let _ = it.engine.address_settings.insert("#", small());
    });
    send_large(&mut broker, forged(message("q", "")), Some(Anycast));
    for _ in 0..20 {
        broker.send(PRODUCER, forged(message("q", "x")), Some(Anycast));
    }
    broker.transaction(PRODUCER, 5, TransactionCommand::Begin(SESSION));
    let transaction = Some(TransactionId(5));
    broker.send_in(1, forged(message("q", "x")), Some(Anycast), transaction);
    broker.pass(500);
    broker.transaction(PRODUCER, 5, TransactionCommand::Commit(None));
    assert!(broker.pages_left() > 0);
    broker.crash_and_restart();
    broker.connect(CONSUMER, "a");
    broker.consume_with(CONSUMER, 1, "q", Some(Anycast), |open| {
        open.selector = "_HIND_CLIENT_ID = 'till' AND _HIND_ARRIVAL_TIME = 1000000".to_owned();
    });
    let mut count = 0;
    while let deliveries = broker.deliveries_to(CONSUMER)
        && !deliveries.is_empty()
    {
        for delivery in deliveries {
            assert_eq!(stamps_of(&delivery.message), broker.all_stamps());
            broker.settle(CONSUMER, 1, delivery.delivery.0, Outcome::Accepted);
            count += 1;
        }
    }
    assert_eq!(count, 22);
}

#[test]
fn a_retained_message_has_the_stamps_of_its_publication() {
    let mut broker = stamping(&[("t", &Stamp::ALL)], |_| {});
    broker.retain(PRODUCER, forged(published("t", "x", Qos::AtLeastOnce)));
    broker.pass(500);
    broker.crash_and_restart();
    broker.connect(CONSUMER, "a");
    broker.consume_with(CONSUMER, 1, "t", Some(Multicast), |it| it.retained = true);
    let copy = delivered(&mut broker, CONSUMER).message;
    assert_eq!(stamps_of(&copy), broker.all_stamps());
}

#[test]
fn a_will_has_the_address_of_its_client_and_the_time_of_its_publication_also_after_a_restart() {
    let mut broker = stamping(&[("wills", &Stamp::ALL)], |_| {});
    let mut with_will = attach("p");
    with_will.will = will("wills", 10).map(|mut will| {
        will.message = forged(will.message);
        will
    });
    broker.session(PRODUCER, ClientSessionCommand::Attach(Box::new(with_will)));
    broker.lose(PRODUCER);
    broker.crash_and_restart();
    broker.connect(CONSUMER, "a");
    broker.consume(CONSUMER, 1, "wills", Some(Multicast));
    broker.pass(10_000);
    let node = broker.cluster_node_id();
    assert_eq!(
        stamps_of(&delivered(&mut broker, CONSUMER).message),
        ["1010000", &node, "p", "192.0.2.7"]
    );
}

#[test]
fn a_divert_filters_by_stamps_and_its_copy_gets_those_that_it_lacks() {
    let stamps: [(&str, &[Stamp]); 2] = [("in", &[ClientId]), ("out.#", &[SourceAddress])];
    let mut broker = stamping(&stamps, |settings| {
        let mut filtered = divert("one", "in", &["out.one", "plain"]);
        filtered.filter = "_HIND_CLIENT_ID = 'till'".to_owned();
        settings.engine.diverts = vec![filtered, divert("two", "open", &["out.two"])];
    });
    for queue in ["out.one", "out.two", "plain"] {
        broker.add_queue(CONSUMER, durable_queue(queue, queue, Anycast));
    }
    for address in ["in", "open"] {
        broker.send(PRODUCER, forged(message(address, "x")), Some(Anycast));
    }
    assert_eq!(
        broker.stamps_on("out.one"),
        [NONE, NONE, "till", "192.0.2.7"]
    );
    assert_eq!(broker.stamps_on("plain"), [NONE, NONE, "till", NONE]);
    assert_eq!(broker.stamps_on("out.two"), [NONE, NONE, NONE, "192.0.2.7"]);
}

#[test]
fn a_dead_letter_keeps_its_stamps_and_loses_forged_ones() {
    let stamps: [(&str, &[Stamp]); 2] = [("q", &Stamp::ALL), ("dead", &[ArrivalTime, ClientId])];
    let mut broker = stamping(&stamps, |settings| {
        let dead = AddressSettingsOverrides {
            dead_letter_address: Some(Some("dead".to_owned())),
            ..AddressSettingsOverrides::default()
        };
        let _ = settings.engine.address_settings.insert("#", dead);
    });
    broker.connect(8, "a");
    broker.consume(8, 1, "dead", Some(Anycast));
    let mut dead_letter_of = |consumer, queue| {
        broker.send(PRODUCER, forged(message(queue, "x")), Some(Anycast));
        broker.consume(CONSUMER, consumer, queue, Some(Anycast));
        broker.pass(500);
        broker.settle(CONSUMER, consumer, 1, Outcome::Rejected);
        stamps_of(&delivered(&mut broker, 8).message)
    };
    let (stamped, plain) = (dead_letter_of(1, "q"), dead_letter_of(2, "plain"));
    assert_eq!(stamped, broker.all_stamps());
    assert_eq!(plain, ["1001000", NONE, NONE, NONE]);
}

#[test]
fn a_cluster_hop_keeps_the_stamps_of_the_first_node() {
    let all = |_, it: &mut ClusteredSettings| turn_on(it, "#", &Stamp::ALL);
    let mut nodes = Nodes::with(2, all);
    nodes[1].consume(CLIENT, 1, "t", Some(Multicast));
    nodes.exchange();
    nodes[0].connect_from(2, None, "192.0.2.7:1");
    nodes[0].retain(2, forged(published("t", "x", Qos::AtLeastOnce)));
    nodes[1].pass(500);
    nodes.exchange();
    let first = nodes[0].cluster_node_id();
    let expected = [START, &first, NONE, "192.0.2.7"];
    let forwarded = delivered(&mut nodes[1], CLIENT).message;
    assert_eq!(stamps_of(&forwarded), expected);
    nodes[1].consume_with(CLIENT, 2, "t", Some(Multicast), |it| it.retained = true);
    let retained = delivered(&mut nodes[1], CLIENT).message;
    assert_eq!(stamps_of(&retained), expected);
}

#[test]
fn a_client_that_poses_as_a_bridge_is_stamped() {
    let mut broker = secured(&[]);
    turn_on(&mut broker.settings, "q", &[ArrivalTime]);
    broker.reload();
    let mut sent = forged(message("q", "x"));
    let mut properties = sent.properties.without(&[]);
    properties.push(BRIDGE_DUPLICATE_ID, Value::Bytes(&[1; 24]));
    sent.properties = properties.finish();
    broker.send(1, sent, Some(Anycast));
    assert_eq!(broker.stamps_on("q"), [START, NONE, NONE, NONE]);
}

#[test]
fn stamps_from_management_replace_those_of_the_match_and_survive_a_restart_and_a_reload() {
    let mut settings = Settings::default();
    let _ = (settings.engine.address_settings).insert("q", AddressSettingsOverrides::default());
    turn_on(&mut settings, "q", &[ClientId]);
    let mut broker = Broker::managed(settings);
    let shown = broker.set_by_management("q", r#"{"stampNodeId":true,"stampClientId":false}"#);
    assert!(
        shown.ends_with(r#"\"stampNodeId\":true,\"stampClientId\":false}""#),
        "{shown}"
    );
    broker.crash_and_restart();
    broker.reload();
    broker.connect_manager();
    assert_eq!(broker.stamps_for("q"), [NodeId]);
    let listed = broker.result("broker", "listAddressSettings", r#"["q"]"#);
    for part in [
        r#"\"values\":{\"stamp-node-id\":true,\"stamp-client-id\":false}"#,
        r#"\"stamp-arrival-time\":false,\"stamp-node-id\":true,"#,
    ] {
        assert!(listed.contains(part), "{listed}");
    }
    let refused = broker.set_by_management("q", r#"{"stampNodeId":7}"#);
    assert!(refused.contains("stampNodeId cannot be 7"), "{refused}");
    broker.set_by_management("q", "{}");
    assert_eq!(broker.stamps_for("q"), []);
    broker.set_by_management("q", r#"{"stampArrivalTime":true}"#);
    broker.result("broker", "removeAddressSettings", r#"["q"]"#);
    broker.crash_and_restart();
    assert_eq!(broker.stamps_for("q"), [ClientId]);
}

#[test]
fn management_stores_stamps_only_if_the_backup_can_read_them() {
    for (mut pair, is_stored) in [(Pair::start(), true), (at_level_2(Pair::start()), false)] {
        pair.brokers[0].connect_manager();
        pair.exchange();
        let with = r#"["q","{\"stampNodeId\":true}"]"#;
        let ask = Ask::Operation("addAddressSettings", with);
        let request = request("broker", &ask);
        pair.brokers[0].send(1, request, None);
        pair.exchange();
        let reply = pair.brokers[0].reply().expect("an answer");
        let text = String::from_utf8_lossy(reply.body.inline().expect("short")).into_owned();
        assert_eq!(text.contains("format level"), !is_stored, "{text}");
        pair.kill(0);
        assert_eq!(pair.brokers[1].stamps_for("q") == [NodeId], is_stored);
    }
}

/// `conformance/golden/README.md` describes the data.
fn golden(name: &str) -> Broker {
    let folder = format!("../conformance/golden/{name}/journal");
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(folder);
    let read = |name: &str| fs::read(folder.join(name)).ok();
    let mut broker = Broker::start(announced());
    let segment = |it: Segment| Some((it, read(&it.file_name())?));
    broker.files = (1..).map(Segment).map_while(segment).collect();
    broker.state = read("node.state").map(Bytes::from);
    broker.manifest = read("journal.manifest");
    broker.crash_and_restart();
    broker
}

#[test]
fn the_golden_data_of_preserved_counts_keeps_its_meaning() {
    for name in ["level-5/counts", "release-0.5.0/counts"] {
        let mut broker = golden(name);
        broker.connect(1, "a");
        broker.consume(1, 1, "replies", Some(Anycast));
        broker.told(1);
        let found = ["kept.a", "kept.not", "unset", "removed"].map(|it| {
            let settings =
                broker.result("broker", "getAddressSettingsAsJSON", &format!("[{it:?}]"));
            let (_, value) = settings.split_once(r#"OnRedistribution\":"#)?;
            Some(value.starts_with("true"))
        });
        assert_eq!(found, [Some(true), Some(false), None, None]);
    }
}

#[test]
fn the_golden_data_of_stamps_keeps_its_meaning() {
    let mut broker = golden("level-3/stamps");
    assert_eq!(broker.stamps_for("stamped.new"), Stamp::ALL);
    assert_eq!(
        broker.stamps_for("stamped.anonymous"),
        [ArrivalTime, NodeId]
    );
    assert_eq!(broker.stamps_for("removed"), []);
    let [_, node, _, source] = broker.stamps_on("stamped.all");
    assert_eq!(
        (&*node, &*source),
        (&*broker.cluster_node_id(), "127.0.0.1")
    );
}
