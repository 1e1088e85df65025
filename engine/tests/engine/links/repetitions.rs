// SPDX-License-Identifier: Apache-2.0
//! Named transfers between two brokers, for which the test is the link. The clock stands still.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_ha::input::Input;
use hind_ha::{ClusteredSettings, Node, Seed};
use hind_model::command::{Command, Send};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::message::properties::BRIDGE_DUPLICATE_ID;
use hind_model::message::{Message, Value};
use hind_model::outgoing::Order;
use hind_model::random::Random;
use hind_model::security::rights::PeerRole;
use hind_model::site::{
    Direction, LinkStamp, Policy, PolicyKind, Scope, SiteCommand, SiteOrder, TransferName,
};

use crate::harness::broker::*;
use crate::harness::resources::queue;

const CLIENT: u64 = 1;
const LINK: u64 = 2;
const NEXT_LINK: u64 = 3;
const PEER: &str = "00000000-0000-1000-8000-000000000001";

fn site() -> Broker {
    let mut broker = Broker::start(ClusteredSettings::default());
    connect(&mut broker);
    broker.create(CLIENT, queue("q"));
    broker
}

fn connect(broker: &mut Broker) {
    broker.connect(CLIENT, "client");
    link(broker, LINK, "site");
}

fn restart(broker: &mut Broker) {
    broker.crash_and_restart();
    connect(broker);
}

/// Connects a federation in both directions.
fn link(broker: &mut Broker, id: u64, user: &str) {
    let policy = Policy::new(
        ("f".into(), "p".into()),
        PolicyKind::Federation,
        Direction::From,
        Scope::Queue,
    );
    broker.connect(id, user);
    broker.ask(id, Command::Peer(SESSION, PeerRole::Federation));
    broker.ask(id, Command::Site(SiteCommand::NamesTransfers(PEER.into())));
    broker.ask(
        id,
        Command::Site(SiteCommand::Adopt(policy.into(), PEER.into())),
    );
}

fn delivered(broker: &mut Broker) -> Vec<Arc<Message>> {
    broker
        .events
        .drain(..)
        .filter_map(|(_, it)| match it {
            Event::Deliver(it) => Some(it.message),
            _ => None,
        })
        .collect()
}

fn bodies(broker: &mut Broker) -> Vec<Bytes> {
    delivered(broker)
        .iter()
        .filter_map(|it| it.body.inline().cloned())
        .collect()
}

/// Sends messages, and returns the names of all that the link then takes.
fn take(source: &mut Broker, bodies: &[&str]) -> Vec<TransferName> {
    for body in bodies {
        source.send(CLIENT, message("q", body), None);
    }
    source.consume(LINK, 1, "q", None);
    delivered(source)
        .iter()
        .map(|it| TransferName::of(it).expect("a name"))
        .collect()
}

/// A message of a Core bridge. Hind 0.4.0 sends it without its name.
fn bridged(name: TransferName, is_named: bool) -> Message {
    let (mut message, name) = (message("q", "x"), name.to_bytes());
    let mut headers = message.properties.without(&[]);
    headers.push(
        BRIDGE_DUPLICATE_ID,
        Value::Bytes(&[&name[..24], &[7; 8]].concat()),
    );
    if is_named {
        headers.push(TransferName::HEADER, Value::Bytes(&name));
    }
    message.properties = headers.finish();
    message
}

fn federated(name: TransferName, is_named: bool) -> Message {
    let (mut message, node, id) = (
        message("q::q", "x"),
        &name.node.to_string(),
        &name.number.to_be_bytes(),
    );
    LinkStamp {
        node,
        source: "q",
        id,
        attempts: 0,
        name: is_named.then_some(name),
    }
    .put(&mut message, &mut BytesMut::new());
    message
}

const LINKS: [fn(TransferName, bool) -> Message; 2] = [bridged, federated];

#[test]
fn a_repetition_is_recognised_after_both_ends_have_crashed_or_the_source_was_upgraded() {
    for (over, was_named) in LINKS.into_iter().flat_map(|it| [(it, true), (it, false)]) {
        let (mut source, mut target) = (site(), site());
        target.send(LINK, over(take(&mut source, &["a"])[0], was_named), None);
        restart(&mut source);
        restart(&mut target);
        for name in take(&mut source, &["b"]) {
            target.send(LINK, over(name, true), None);
        }
        assert_eq!(target.queue_len("q"), Some(2));
    }
}

#[test]
fn a_repetition_is_recognised_after_an_older_node_has_relayed_it_without_its_name() {
    let (name, mut target) = (take(&mut site(), &["a"])[0], site());
    for is_named in [true, false] {
        target.send(LINK, bridged(name, is_named), None);
    }
    assert_eq!(target.queue_len("q"), Some(1));
}

#[test]
fn two_runs_from_one_copy_give_one_id_to_two_messages_and_both_arrive() {
    let mut original = site();
    take(&mut original, &["common"]);
    let [one, other] = [100, 200].map(|seed| {
        let mut copy = Broker::start(ClusteredSettings::default());
        (copy.files, copy.state, copy.manifest) = (
            original.files.clone(),
            original.state.clone(),
            original.manifest.clone(),
        );
        copy.node = Node::clustered(copy.settings.clone(), Seed(seed));
        copy.input(Input::Start);
        connect(&mut copy);
        take(&mut copy, &["new"])
    });
    assert_eq!((one[0], one[1].number), (other[0], other[1].number));
    for over in LINKS {
        let mut target = site();
        for name in one.iter().chain(&other) {
            target.send(LINK, over(*name, true), None);
        }
        assert_eq!(target.queue_len("q"), Some(3));
    }
}

#[test]
fn only_messages_of_its_own_priority_displace_a_receipt_and_that_causes_a_duplicate() {
    let (name, mut target) = (take(&mut site(), &["a"])[0], site());
    target.is_checked = false;
    target.send(LINK, bridged(name, true), None);
    for (priority, expected) in [(9, 1 + 8_192), (4, 2 + 2 * 8_192)] {
        let later = (1..=8_192).map(|it| {
            let number = u64::from(priority) << 32 | it;
            let message = Arc::new(Message {
                priority,
                ..bridged(TransferName { number, ..name }, true)
            });
            Command::Send(
                SESSION,
                Send {
                    message,
                    retain: false,
                    packet: None,
                    routing: None,
                    transaction: None,
                    upload: None,
                    ticket: None,
                },
            )
        });
        target.ask_all(LINK, later.collect());
        target.send(LINK, bridged(name, true), None);
        assert_eq!(target.queue_len("q"), Some(expected));
    }
}

/// A source with a consumer of its own, whose link was lost with three messages.
fn in_doubt() -> (Broker, Vec<TransferName>) {
    let mut source = site();
    let names = take(&mut source, &["a", "b", "c"]);
    source.consume(CLIENT, 1, "q", None);
    source.input(Input::Disconnected(ConnectionId(LINK)));
    assert!(delivered(&mut source).is_empty());
    (source, names)
}

fn receipts(broker: &mut Broker) -> Option<Bytes> {
    broker.events.drain(..).find_map(|(_, it)| match it {
        Event::Outgoing(it) => match *it {
            Order::Site(SiteOrder::Receipts(it)) => Some(it),
            _ => None,
        },
        _ => None,
    })
}

fn pass_on(to: &mut Broker, link: u64, bytes: impl Into<Bytes>) {
    to.ask(link, Command::Site(SiteCommand::Receipts(bytes.into())));
}

fn question(source: &mut Broker) -> Bytes {
    link(source, NEXT_LINK, "site");
    source.pass(250);
    receipts(source).expect("a question")
}

#[test]
fn after_a_lost_link_a_local_consumer_gets_only_what_the_other_site_has_not_stored() {
    let ((mut source, names), mut target) = (in_doubt(), site());
    target.create(CLIENT, queue("other"));
    target.send(
        LINK,
        Message {
            address: "other::other".into(),
            ..federated(names[1], true)
        },
        None,
    );
    target.hold_disk = true;
    target.send(LINK, federated(names[0], true), None);
    pass_on(&mut target, LINK, question(&mut source));
    assert_eq!(receipts(&mut target), None, "the message is not durable");
    target.complete_disk();
    let answer = receipts(&mut target).expect("an answer");
    link(&mut source, 4, "stranger");
    pass_on(&mut source, 4, answer.clone());
    assert_eq!(source.queue_len("q"), Some(3));
    pass_on(&mut source, NEXT_LINK, answer);
    assert_eq!(bodies(&mut source), ["b", "c"]);
    assert_eq!(source.queue_len("q"), Some(2));
}

#[test]
fn messages_in_doubt_hold_up_no_others_and_return_after_a_minute() {
    let (mut source, _) = in_doubt();
    source.send(CLIENT, message("q", "d"), None);
    source.pass(59_000);
    assert_eq!(bodies(&mut source), ["d"]);
    source.pass(1_000);
    assert_eq!(bodies(&mut source), ["a", "b", "c"]);
}

#[test]
fn a_question_keeps_the_bytes_of_level_5_and_a_damaged_one_removes_nothing() {
    let (mut source, names) = in_doubt();
    let (question, mut random) = (question(&mut source), Random::new(1));
    let queue = source
        .node
        .engine()
        .state()
        .queues
        .named("q")
        .expect("a queue")
        .id();
    let mut golden = [
        &[0][..],
        &queue.0.to_be_bytes(),
        &crc32c::crc32c(b"q::q").to_be_bytes(),
    ]
    .concat();
    for it in names {
        golden.extend(
            [
                &it.node.0[..],
                &it.number.to_be_bytes(),
                &it.incarnation.to_be_bytes(),
                &[0],
            ]
            .concat(),
        );
    }
    assert_eq!(question, golden);
    for at in 0..golden.len() {
        let mut damaged = golden.clone();
        damaged[at] = random.number().to_be_bytes()[0];
        pass_on(&mut source, NEXT_LINK, damaged);
        pass_on(&mut source, NEXT_LINK, question.slice(..at));
    }
    assert_eq!(source.queue_len("q"), Some(3));
}
