// SPDX-License-Identifier: Apache-2.0
//! Commands whose work exceeds the budget of a turn: they take several turns, and other clients are served in between.

use hind_engine::notice::Notice;
use hind_ha::input::Input;
use hind_ha::{Node, Seed, Settings};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::properties::{DUPLICATE_ID, Value};

use crate::harness::broker::*;
use crate::harness::management::{Ask, request};
use crate::harness::xa;

const BUDGET: u64 = 32;
/// Many times what one turn may handle.
pub(crate) const MANY: u64 = 300;
pub(crate) const OPEN: Option<TransactionId> = Some(TransactionId(5));
pub(crate) const ANSWER: Ticket = Ticket(999_999);

impl Broker {
    pub(crate) fn limit_work(&mut self) {
        let placeholder = Node::new(Settings::default(), Seed(0));
        self.node = std::mem::replace(&mut self.node, placeholder).with_work_budget(BUDGET);
        self.events.clear();
    }

    /// Runs one turn, and checks its work.
    pub(crate) fn bounded(&mut self, input: Input) {
        let before = self.node.engine().work_done();
        let mut effects = Default::default();
        self.node.handle(self.now, input, &mut effects);
        let work = self.node.engine().work_done() - before;
        assert!(work <= 5 * BUDGET, "{work} units in one turn");
        self.carry_out(effects);
    }

    pub(crate) fn is_busy(&self) -> bool {
        let deadline = self.node.engine().deadline(self.now);
        deadline.is_some_and(|at| at <= self.now.monotonic)
    }

    /// Runs turns until no work is left, and returns their number.
    pub(crate) fn finish_work(&mut self) -> usize {
        let mut turns = 0;
        while self.is_busy() {
            self.bounded(Input::Time);
            turns += 1;
            assert!(turns < 10_000, "the work does not end");
        }
        turns
    }

    /// Submits a command, and keeps the disk from driving further turns.
    pub(crate) fn submit(&mut self, client: u64, command: Command) {
        self.hold_disk = true;
        self.bounded(Input::Client(ConnectionId(client), vec![command]));
    }

    pub(crate) fn bodies(&self, queue: &str) -> Vec<u64> {
        let queue = self.node.engine().state().queues.named(queue);
        let entries = queue.into_iter().flat_map(|queue| queue.entries());
        let bodies = entries.map(|(_, entry)| entry.message.body.inline().expect("short"));
        let numbers = bodies.map(|body| String::from_utf8_lossy(body).parse());
        numbers.collect::<Result<_, _>>().expect("numbers")
    }
}

pub(crate) fn numbered(queue: &str, n: u64) -> Message {
    message(queue, &n.to_string())
}

pub(crate) fn all() -> Vec<u64> {
    (0..MANY).collect()
}

/// A broker whose client 1 has received `MANY` messages from `in`.
fn delivering() -> Broker {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    for n in 0..MANY {
        broker.send(1, numbered("in", n), Some(Anycast));
    }
    broker.consume_with(1, 1, "in", None, |it| {
        it.credit = Credit::messages(MANY.cast_signed())
    });
    broker
}

pub(crate) fn settle_all(outcome: Outcome, transaction: Option<TransactionId>) -> Command {
    let settle = Settle {
        deliveries: Deliveries::UpTo(DeliveryId(MANY)),
        outcome,
        transaction,
        ticket: Some(ANSWER),
    };
    Command::Consumer(ConsumerId(1), ConsumerCommand::Settle(settle))
}

/// A broker with an open transaction that moves all messages from `in` to `out`.
fn moving() -> Broker {
    let mut broker = delivering();
    broker.transaction(1, 5, TransactionCommand::Begin(SESSION));
    broker.ask(1, settle_all(Outcome::Accepted, OPEN));
    for n in 0..MANY {
        broker.send_in(1, numbered("out", n), Some(Anycast), OPEN);
    }
    broker
}

pub(crate) fn commit() -> Command {
    Command::Transaction(TransactionId(5), TransactionCommand::Commit(Some(ANSWER)))
}

#[test]
fn a_large_commit_is_all_or_nothing_after_a_crash_at_any_step() {
    let (mut committed, mut rolled_back) = (0, 0);
    for steps in (0..).step_by(7) {
        let mut broker = moving();
        broker.is_checked = false;
        broker.limit_work();
        broker.submit(1, commit());
        for _ in 0..steps {
            broker.complete_disk();
        }
        let is_answered = !broker.told(1).is_empty();
        broker.crash_and_restart();
        broker.is_checked = true;
        broker.input(Input::Time);
        assert!(broker.node.engine().state().prepared.is_empty());
        if broker.bodies("in").is_empty() {
            assert_eq!(broker.bodies("out"), all(), "after {steps} steps");
            committed += 1;
        } else {
            assert!(!is_answered);
            assert_eq!((broker.bodies("in"), broker.bodies("out")), (all(), vec![]));
            let queue = broker.node.engine().state().queues.named("in");
            assert_eq!(queue.map(|it| it.ready_len() as u64), Some(MANY));
            rolled_back += 1;
        }
        if is_answered {
            break;
        }
    }
    assert!(
        committed > 3 && rolled_back > 3,
        "{committed}, {rolled_back}"
    );
}

#[test]
fn during_a_large_commit_others_are_served_and_see_no_xa_branch() {
    let mut broker = moving();
    broker.limit_work();
    broker.submit(1, commit());
    let later = broker.send(1, numbered("out", MANY), Some(Anycast));
    assert!(!broker.node.engine().state().prepared.is_empty());
    broker.ask(2, Command::Xa(SESSION, XaCommand::Recover, ANSWER));
    broker.complete_disk();
    let none = hind_model::event::Answer::Branches(Vec::new());
    let answer = hind_model::event::Event::Answer(ANSWER, Box::new(none));
    assert_eq!(broker.told(2), [describe(answer)]);
    assert!(broker.told(1).is_empty());
    broker.release_disk();
    broker.finish_work();
    let done = |ticket| describe(hind_model::event::Event::Done(ticket));
    assert_eq!(broker.told(1), [done(ANSWER), done(later)]);
    assert_eq!(broker.bodies("out"), Vec::from_iter(0..=MANY));
}

#[test]
fn a_duplicate_id_in_the_last_part_rolls_back_a_large_commit() {
    let mut broker = moving();
    let twice = || with_property(numbered("out", 0), DUPLICATE_ID, Value::Text("same"));
    broker.send_in(1, twice(), Some(Anycast), OPEN);
    broker.send_in(1, twice(), Some(Anycast), OPEN);
    broker.limit_work();
    broker.ask(1, commit());
    broker.finish_work();
    let told = broker.told(1);
    assert!(told.len() == 1 && told[0].contains("uplicate"), "{told:?}");
    assert_eq!((broker.bodies("in"), broker.bodies("out")), (all(), vec![]));
    assert!(broker.node.engine().state().prepared.is_empty());
}

#[test]
fn a_large_branch_commits_in_one_phase_over_several_turns() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    let xid = xa::xid("large");
    let ask = |command| Command::Xa(SESSION, command, ANSWER);
    broker.ask(1, ask(XaCommand::Start(xid.clone(), xa::WORK)));
    for n in 0..MANY {
        broker.send_in(1, numbered("out", n), Some(Anycast), xa::IN);
    }
    let (ended, failed, one_phase) = (xid.clone(), false, true);
    broker.ask(1, ask(XaCommand::End { xid: ended, failed }));
    broker.limit_work();
    broker.submit(1, ask(XaCommand::Commit { xid, one_phase }));
    broker.release_disk();
    broker.finish_work();
    assert_eq!((broker.told(1).len(), broker.bodies("out")), (1, all()));
}

#[test]
fn a_cumulative_acknowledgement_is_confirmed_after_its_last_portion() {
    let mut broker = delivering();
    broker.limit_work();
    broker.submit(1, settle_all(Outcome::Accepted, None));
    assert!(broker.finish_work() > 3);
    assert!(broker.told(1).is_empty());
    broker.release_disk();
    assert_eq!(broker.told(1).len(), 1);
    broker.crash_and_restart();
    assert_eq!(broker.queue_len("in"), Some(0));
}

#[test]
fn newer_messages_do_not_overtake_those_of_a_long_rollback() {
    let mut broker = moving();
    broker.send(2, numbered("in", MANY), Some(Anycast));
    broker.consume_with(2, 1, "in", None, |it| it.credit = Credit::messages(0));
    broker.limit_work();
    let rollback = TransactionCommand::Rollback(None);
    broker.submit(1, Command::Transaction(TransactionId(5), rollback));
    let credit = ConsumerCommand::Credit(Credit::messages(MANY.cast_signed() + 1));
    broker.submit(2, Command::Consumer(ConsumerId(1), credit));
    assert!(broker.finish_work() > 3);
    let told = broker.told(2);
    let bodies = told
        .iter()
        .filter_map(|it| it.split(' ').nth(1)?.parse().ok());
    assert_eq!(bodies.collect::<Vec<u64>>(), Vec::from_iter(0..=MANY));
}

#[test]
fn a_connection_with_many_temporary_queues_closes_over_several_turns() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for n in 0..MANY {
        broker.consume(1, n, "topic", Some(Multicast));
    }
    assert_eq!(broker.node.engine().state().queues.ids().len() as u64, MANY);
    broker.limit_work();
    broker.bounded(Input::Disconnected(ConnectionId(1)));
    assert_eq!(broker.node.engine().connected_count(), 0);
    assert!(broker.finish_work() > 10);
    assert_eq!(broker.node.engine().state().queues.ids(), []);
    assert_eq!(broker.node.engine().client_count(), 0);
}

#[test]
fn a_flood_of_commands_is_throttled_and_loses_nothing_when_its_connection_ends() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.send(2, numbered("other", 0), Some(Anycast));
    broker.limit_work();
    let send = |n| {
        let padding = "x".repeat(2_000);
        let message = with_property(numbered("q", n), "padding", Value::Text(&padding));
        let send = Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: Some(Anycast),
            transaction: None,
            upload: None,
            ticket: None,
        };
        Command::Send(SESSION, send)
    };
    let flooder = ConnectionId(1);
    broker.hold_disk = true;
    broker.bounded(Input::Client(flooder, (0..MANY).map(send).collect()));
    broker.bounded(Input::Disconnected(flooder));
    assert!(broker.node.take_throttles().eq([(flooder, true)]));
    broker.consume(2, 1, "other", None);
    assert_eq!(broker.told(2).len(), 2, "the reply and the message");
    assert!(broker.finish_work() > 10);
    assert!(broker.node.take_throttles().eq([(flooder, false)]));
    assert_eq!(broker.bodies("q"), all());
}

#[test]
fn a_consumer_that_meets_many_expired_messages_gets_the_first_live_one() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for n in 0..=MANY {
        let mut message = numbered("q", n);
        message.expiration = if n < MANY { broker.now.wall + 1 } else { 0 };
        broker.send(1, message, Some(Anycast));
    }
    broker.now.wall += 2;
    broker.limit_work();
    broker.hold_disk = true;
    broker.consume(1, 1, "q", None);
    assert!(broker.finish_work() > 10);
    assert_eq!(broker.bodies("q"), [MANY]);
    assert_eq!(broker.counters("q").expired, MANY);
}

/// A broker that takes management requests and has `MANY` queues.
fn with_queues() -> Broker {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "a");
    for n in 0..MANY {
        broker.send(2, numbered(&format!("q.{n}"), n), Some(Anycast));
    }
    broker
}

#[test]
fn a_list_over_several_turns_equals_one_made_at_once() {
    let mut broker = with_queues();
    let options = r#"{\"field\":\"name\",\"operation\":\"CONTAINS\",\"value\":\"q.1\",\"sortField\":\"name\",\"sortOrder\":\"desc\"}"#;
    let with = format!("[\"{options}\",2,5]");
    let list = Ask::Operation("listQueues", &with);
    let at_once = broker.manage("broker", &list);
    assert!(
        at_once.contains("q.194") && at_once.contains(":111}"),
        "{at_once}"
    );
    broker.limit_work();
    broker.send(1, request("broker", &list), None);
    assert!(broker.finish_work() > 10);
    let reply = broker.reply().expect("an answer");
    assert_eq!(reply.body.inline().expect("short"), at_once.as_bytes());
}

#[test]
fn a_list_of_all_connections_sessions_or_consumers_takes_several_turns() {
    for operation in [
        "listConnectionsAsJSON",
        "listAllSessionsAsJSON",
        "listAllConsumersAsJSON",
    ] {
        let mut broker = Broker::managed(Settings::default());
        for client in 2..50 {
            broker.connect(client, "a");
            broker.consume(client, 1, "q", Some(Anycast));
        }
        // The first reply changes the counters of its consumer, which is the first row.
        let later_rows = |text: &str| text.split_once("},{").map(|(_, rest)| rest.to_owned());
        let list = Ask::Operation(operation, "");
        let at_once = broker.manage("broker", &list);
        assert_eq!(at_once.matches("creationTime").count(), 49, "{at_once}");
        broker.limit_work();
        broker.send(1, request("broker", &list), None);
        assert!(broker.finish_work() > 10);
        let reply = broker.reply().expect("an answer");
        let text = String::from_utf8_lossy(reply.body.inline().expect("short"));
        assert_eq!(later_rows(&text), Some(later_rows(&at_once).expect("rows")));
    }
}

#[test]
fn a_reload_is_logged_once_it_has_reached_every_address() {
    let mut broker = with_queues();
    let overrides = AddressSettingsOverrides {
        max_delivery_attempts: Some(Some(3)),
        ..Default::default()
    };
    let settings = &mut broker.settings.engine;
    settings.address_settings.put("q.#", Some(overrides));
    let reloaded = Input::Configuration(Box::new(settings.clone().into()));
    broker.limit_work();
    broker.bounded(reloaded);
    assert!(!broker.noticed().contains(&Notice::Reconfigured));
    assert!(broker.finish_work() > 10);
    assert!(broker.noticed().contains(&Notice::Reconfigured));
    let addresses = broker.node.engine().state().addresses.iter();
    let changed = addresses.filter(|it| it.settings.max_delivery_attempts == Some(3));
    assert_eq!(changed.count() as u64, MANY);
}

#[test]
fn the_deletion_of_an_address_is_answered_after_its_last_queue_is_gone() {
    let mut broker = Broker::managed(Settings::default());
    broker.connect(2, "a");
    for n in 0..MANY {
        broker.consume(2, n, "topic", Some(Multicast));
    }
    broker.limit_work();
    let delete = Ask::Operation("deleteAddress", r#"["topic",true]"#);
    broker.send(1, request("broker", &delete), None);
    assert!(broker.reply().is_none());
    assert!(broker.finish_work() > 10);
    assert!(broker.reply().is_some());
    assert!(
        broker
            .node
            .engine()
            .state()
            .addresses
            .named("topic")
            .is_none()
    );
}
