// SPDX-License-Identifier: Apache-2.0
//! Branches of distributed transactions (X/Open XA): every state, over connections that are lost and brokers that are
//! killed.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::*;
use hind_model::event::{Answer, Event, Prepared, Refusal};
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use crate::harness::broker::*;
use crate::harness::large_messages::append;
use crate::harness::paging;
use crate::harness::xa::*;
use crate::large_message::bodies::{body, end};
use crate::paging::basics;

/// Asks, and returns the answer in the words of XA.
fn xa(broker: &mut Broker, client: u64, command: XaCommand) -> String {
    let ticket = broker.ticket();
    broker.ask(client, Command::Xa(SESSION, command, ticket));
    let answer = broker.events.iter().position(|(to, event)| {
        let is_answer = match event {
            Event::Done(of) | Event::Answer(of, _) | Event::Refused(Some(of), _) => *of == ticket,
            _ => false,
        };
        to.0 == client && is_answer
    });
    match broker.events.remove(answer.expect("an answer")).1 {
        Event::Done(_) => "ok".to_owned(),
        Event::Refused(_, Refusal::Xa(error)) => format!("{}", error.code()),
        Event::Refused(_, refusal) => refusal.to_string(),
        Event::Answer(_, answer) => match *answer {
            Answer::Xa(Prepared::Ready) => "ready".to_owned(),
            Answer::Xa(Prepared::ReadOnly) => "read only".to_owned(),
            Answer::Branches(branches) => {
                let names = branches.iter().map(|xid| &xid.global[..]);
                let names: Vec<_> = names.map(String::from_utf8_lossy).collect();
                names.join(" ")
            }
            other => panic!("{other:?}"),
        },
        other => panic!("{other:?}"),
    }
}

fn start(broker: &mut Broker, client: u64, name: &'static str) {
    assert_eq!(
        xa(broker, client, XaCommand::Start(xid(name), WORK)),
        "ok",
        "{name}"
    );
}

fn end_work(broker: &mut Broker, client: u64, name: &'static str) {
    let failed = false;
    let end = XaCommand::End {
        xid: xid(name),
        failed,
    };
    assert_eq!(xa(broker, client, end), "ok", "{name}");
}

fn prepare(broker: &mut Broker, client: u64, name: &'static str) -> String {
    xa(broker, client, XaCommand::Prepare(xid(name)))
}

fn commit(broker: &mut Broker, client: u64, name: &'static str, one_phase: bool) -> String {
    let xid = xid(name);
    xa(broker, client, XaCommand::Commit { xid, one_phase })
}

fn rollback(broker: &mut Broker, client: u64, name: &'static str) -> String {
    xa(broker, client, XaCommand::Rollback(xid(name)))
}

fn recover(broker: &mut Broker, client: u64) -> String {
    xa(broker, client, XaCommand::Recover)
}

/// A branch that takes "work" from `in` and sends "result" to `out`, up to its preparation.
pub(crate) fn prepared(broker: &mut Broker, name: &'static str) {
    broker.connect(1, "a");
    broker.send(1, message("in", "work"), Some(Anycast));
    broker.consume(1, 1, "in", None);
    start(broker, 1, name);
    broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
    broker.send_in(1, message("out", "result"), Some(Anycast), IN);
    end_work(broker, 1, name);
    assert_eq!(prepare(broker, 1, name), "ready");
}

fn digest(broker: &Broker) -> u64 {
    broker.node.engine().state().durable_digest()
}

fn disconnect(broker: &mut Broker, client: u64) {
    broker.input(Input::Disconnected(ConnectionId(client)));
    broker.told(client);
}

/// Whoever consumes from a queue now is given this.
fn on(broker: &mut Broker, queue: &str) -> Vec<String> {
    broker.connect(9, "a");
    broker.consume(9, 1, queue, None);
    let mut told = broker.told(9);
    let close = SessionCommand::Close(None);
    broker.ask(9, Command::Session(SESSION, close));
    disconnect(broker, 9);
    told.remove(0);
    told
}

#[test]
fn nothing_of_a_branch_is_seen_before_its_commit_and_all_of_it_after() {
    let mut broker = Broker::with(&[]);
    prepared(&mut broker, "x");
    disconnect(&mut broker, 1);
    assert_eq!(on(&mut broker, "in"), [""; 0], "it is with the branch");
    assert_eq!(on(&mut broker, "out"), [""; 0]);
    broker.connect(2, "b");
    assert_eq!(commit(&mut broker, 2, "x", false), "ok");
    assert_eq!(on(&mut broker, "out"), ["1 result #1"]);
    assert_eq!(broker.queue_len("in"), Some(0));
    assert_eq!(recover(&mut broker, 2), "");
    assert_eq!(commit(&mut broker, 2, "x", false), "-4");
}

#[test]
fn a_prepared_branch_survives_kill_9_and_ends_either_way() {
    for commits in [true, false] {
        let mut broker = Broker::with(&[]);
        prepared(&mut broker, "x");
        let before = digest(&broker);
        for _ in 0..2 {
            broker.crash_and_restart();
            assert_eq!(digest(&broker), before);
            broker.connect(2, "b");
            assert_eq!(recover(&mut broker, 2), "x");
            assert_eq!(on(&mut broker, "in"), [""; 0]);
            assert_eq!(broker.queue_len("in"), Some(1), "it is still there");
            assert_eq!(on(&mut broker, "out"), [""; 0]);
        }
        let end = match commits {
            true => commit(&mut broker, 2, "x", false),
            false => rollback(&mut broker, 2, "x"),
        };
        assert_eq!(end, "ok");
        let ended = digest(&broker);
        broker.crash_and_restart();
        assert_eq!(digest(&broker), ended);
        let (left, sent) = (on(&mut broker, "in"), on(&mut broker, "out"));
        match commits {
            true => assert_eq!((left.len(), sent.join("")), (0, "1 result #1".into())),
            false => assert_eq!((left.join(""), sent.len()), ("1 work #1 again 1".into(), 0)),
        }
        broker.connect(2, "b");
        assert_eq!(recover(&mut broker, 2), "");
    }
}

#[test]
fn a_prepare_or_commit_that_is_not_durable_at_a_crash_has_no_effect() {
    let mut broker = Broker::with(&[]);
    prepared(&mut broker, "x");
    broker.hold_disk = true;
    let commit = XaCommand::Commit {
        xid: xid("x"),
        one_phase: false,
    };
    broker.told(1);
    broker.ask(1, Command::Xa(SESSION, commit, Ticket(900)));
    assert_eq!(broker.told(1), [""; 0], "not before it is durable");
    broker.crash_and_restart();
    broker.connect(1, "a");
    assert_eq!(recover(&mut broker, 1), "x");
    broker.consume(1, 1, "out", Some(Anycast));
    start(&mut broker, 1, "y");
    broker.send_in(1, message("out", "more"), Some(Anycast), IN);
    end_work(&mut broker, 1, "y");
    broker.hold_disk = true;
    broker.told(1);
    let prepare = XaCommand::Prepare(xid("y"));
    broker.ask(1, Command::Xa(SESSION, prepare, Ticket(901)));
    assert_eq!(broker.told(1), [""; 0], "not before it is durable");
    broker.crash_and_restart();
    broker.connect(1, "a");
    assert_eq!(recover(&mut broker, 1), "x");
}

#[test]
fn sessions_of_several_connections_join_in_one_branch() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    start(&mut broker, 1, "x");
    broker.send_in(1, message("q", "one"), Some(Anycast), IN);
    assert_eq!(xa(&mut broker, 2, XaCommand::Join(xid("x"), WORK)), "ok");
    broker.send_in(2, message("q", "two"), Some(Anycast), IN);
    broker.send_in(1, message("q", "three"), Some(Anycast), IN);
    end_work(&mut broker, 1, "x");
    end_work(&mut broker, 2, "x");
    assert_eq!(commit(&mut broker, 2, "x", true), "ok");
    assert_eq!(on(&mut broker, "q"), ["1 one #1", "1 two #2", "1 three #3"]);
}

#[test]
fn a_client_or_session_that_is_lost_inside_a_branch_takes_it_with_it_and_leaves_nothing() {
    is_lost_inside_a_branch(|broker| disconnect(broker, 1));
    is_lost_inside_a_branch(|broker| {
        broker.ask(1, Command::Session(SESSION, SessionCommand::Lose));
    });
}

fn is_lost_inside_a_branch(lose: impl Fn(&mut Broker)) {
    let broker = &mut Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    broker.send(1, message("in", "work"), Some(Anycast));
    broker.consume(1, 1, "in", None);
    start(broker, 1, "x");
    broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
    assert_eq!(xa(broker, 2, XaCommand::Join(xid("x"), WORK)), "ok");
    broker.send_in(2, message("out", "result"), Some(Anycast), IN);
    lose(broker);
    assert_eq!(on(broker, "in"), ["1 work #1 again 1"]);
    let late = broker.send_in(2, message("out", "late"), Some(Anycast), IN);
    let told = broker.told(2).join(", ");
    assert!(
        told.contains("refused the state of the XA transaction branch"),
        "{late}: {told}"
    );
    let failed = false;
    let xid = xid("x");
    let end = XaCommand::End { xid, failed };
    assert_eq!(xa(broker, 2, end), "-6");
    assert_eq!(prepare(broker, 2, "x"), "-4");
    assert_eq!(broker.queue_len("out"), Some(0));
    start(broker, 2, "x");
}

#[test]
fn a_session_closed_in_order_leaves_its_branch_to_others_until_its_time_is_over() {
    let mut broker = Broker::with(&[]);
    let close = |broker: &mut Broker| {
        broker.ask(1, Command::Session(SESSION, SessionCommand::Close(None)));
        disconnect(broker, 1);
    };
    for name in ["x", "y"] {
        broker.connect(1, "a");
        start(&mut broker, 1, name);
        broker.send_in(1, message("q", name), Some(Anycast), IN);
        end_work(&mut broker, 1, name);
        close(&mut broker);
    }
    broker.connect(2, "b");
    assert_eq!(commit(&mut broker, 2, "x", true), "ok");
    assert_eq!(on(&mut broker, "q"), ["1 x #1"]);
    broker.noticed();
    broker.pass(300_000);
    let timed_out = Notice::BranchTimedOut { xid: xid("y") };
    assert!(broker.noticed().contains(&timed_out));
    assert_eq!(commit(&mut broker, 2, "y", true), "-4");
}

#[test]
fn a_branch_ends_with_the_time_of_its_session_and_what_is_prepared_waits_for_ever() {
    let mut broker = Broker::with(&[]);
    prepared(&mut broker, "kept");
    let timeout = XaCommand::SetTimeout(Some(Duration::from_secs(33)));
    assert_eq!(xa(&mut broker, 1, timeout), "ok");
    broker.send(1, message("in", "more"), Some(Anycast));
    start(&mut broker, 1, "x");
    broker.settle_in(1, 1, 2, Outcome::Accepted, IN);
    broker.told(1);
    broker.pass(32_999);
    assert_eq!(broker.told(1), [""; 0]);
    broker.pass(1);
    assert_eq!(broker.told(1), ["1 more #3 again 1"]);
    broker.settle_in(1, 1, 3, Outcome::Accepted, IN);
    assert_eq!(
        broker.told(1),
        [
            "refused the XA transaction branch timed out",
            "1 more #4 again 2"
        ],
        "what is settled too late has not been settled"
    );
    let (end, failed) = (xid("x"), false);
    let end = XaCommand::End { xid: end, failed };
    assert_eq!(xa(&mut broker, 1, end), "106");
    assert_eq!(rollback(&mut broker, 1, "x"), "-4");
    assert_eq!(xa(&mut broker, 1, XaCommand::SetTimeout(None)), "ok");
    start(&mut broker, 1, "y");
    broker.pass(299_999);
    end_work(&mut broker, 1, "y");
    broker.pass(1);
    assert_eq!(prepare(&mut broker, 1, "y"), "-4");
    broker.pass(1 << 40);
    assert_eq!(recover(&mut broker, 1), "kept");
}

#[test]
fn every_command_in_every_state_is_answered_as_xa_says() {
    /// What may be asked, by a session that is at work on no branch of that name unless the state says so.
    fn commands(name: &'static str) -> Vec<XaCommand> {
        let xid = || xid(name);
        vec![
            XaCommand::Start(xid(), TransactionId(71)),
            XaCommand::Join(xid(), TransactionId(72)),
            XaCommand::Resume(xid(), TransactionId(73)),
            XaCommand::End {
                xid: xid(),
                failed: false,
            },
            XaCommand::Prepare(xid()),
            XaCommand::Commit {
                xid: xid(),
                one_phase: true,
            },
            XaCommand::Commit {
                xid: xid(),
                one_phase: false,
            },
            XaCommand::Rollback(xid()),
            XaCommand::Forget(xid()),
        ]
    }
    type Reach = fn(&mut Broker);
    let missing: Reach = |_| {};
    let at_work: Reach = |broker| start(broker, 1, "x");
    let elsewhere: Reach = |broker| start(broker, 2, "x");
    let suspended: Reach = |broker| {
        start(broker, 2, "x");
        assert_eq!(xa(broker, 2, XaCommand::Suspend(WORK)), "ok");
    };
    let idle: Reach = |broker| {
        start(broker, 1, "x");
        broker.send_in(1, message("q", "x"), Some(Anycast), IN);
        end_work(broker, 1, "x");
    };
    let failed: Reach = |broker| {
        start(broker, 1, "x");
        let (xid, failed) = (xid("x"), true);
        assert_eq!(xa(broker, 1, XaCommand::End { xid, failed }), "ok");
    };
    let prepared: Reach = |broker| {
        start(broker, 1, "x");
        broker.send_in(1, message("q", "x"), Some(Anycast), IN);
        end_work(broker, 1, "x");
        assert_eq!(prepare(broker, 1, "x"), "ready");
    };
    let table = [
        // start join resume end prepare one-phase two-phase rollback forget
        (missing, "ok -4 -4 -4 -4 -4 -4 -4 -4"),
        (at_work, "ok -6 -6 ok -6 -6 -6 -6 -4"),
        (elsewhere, "-8 ok -6 ok ready ok -6 ok -4"),
        (suspended, "-8 -6 ok ok -6 -6 -6 -6 -4"),
        (idle, "-8 ok -6 ok ready ok -6 ok -4"),
        (failed, "-8 ok -6 ok 100 100 -6 ok -4"),
        (prepared, "-8 -6 -6 -6 ready -6 ok ok -4"),
    ];
    for (reach, answers) in table {
        for (command, answer) in commands("x").into_iter().zip(answers.split(' ')) {
            let mut broker = Broker::with(&[]);
            broker.connect(1, "a");
            broker.connect(2, "b");
            reach(&mut broker);
            let told = xa(&mut broker, 1, command.clone());
            assert_eq!(told, answer, "{command:?}, {answers}");
        }
    }
}

#[test]
fn a_session_that_starts_another_branch_has_given_up_the_one_before() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    start(&mut broker, 1, "x");
    broker.send_in(1, message("q", "x"), Some(Anycast), IN);
    start(&mut broker, 1, "y");
    broker.send_in(1, message("q", "y"), Some(Anycast), IN);
    end_work(&mut broker, 1, "y");
    assert_eq!(commit(&mut broker, 1, "y", true), "ok");
    assert_eq!(rollback(&mut broker, 1, "x"), "-4");
    assert_eq!(on(&mut broker, "q"), ["1 y #1"]);
}

#[test]
fn a_local_rollback_inside_a_branch_returns_its_messages_at_once_and_leaves_it_rollback_only() {
    for is_rolled_back in [true, false] {
        let mut broker = Broker::start(Settings::default());
        broker.connect(1, "a");
        broker.send(1, message("in", "work"), Some(Anycast));
        broker.consume(1, 1, "in", None);
        start(&mut broker, 1, "b");
        broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
        broker.send_in(1, message("out", "result"), Some(Anycast), IN);
        broker.told(1);
        broker.transaction(1, WORK.0, TransactionCommand::Rollback(None));
        let told = broker.told(1);
        assert!(matches!(&told[..], [it] if it.contains("work")), "{told:?}");
        match is_rolled_back {
            true => assert_eq!(rollback(&mut broker, 1, "b"), "ok"),
            false => assert_eq!(commit(&mut broker, 1, "b", true), "100"),
        }
        assert_eq!(broker.queue_len("out").unwrap_or(0), 0);
    }
}

#[test]
fn a_suspended_branch_is_resumed_by_another_session() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    start(&mut broker, 1, "x");
    broker.send_in(1, message("q", "one"), Some(Anycast), IN);
    assert_eq!(xa(&mut broker, 1, XaCommand::Suspend(WORK)), "ok");
    assert_eq!(xa(&mut broker, 1, XaCommand::Suspend(WORK)), "-6");
    assert_eq!(xa(&mut broker, 2, XaCommand::Resume(xid("x"), WORK)), "ok");
    broker.send_in(2, message("q", "two"), Some(Anycast), IN);
    end_work(&mut broker, 2, "x");
    assert_eq!(prepare(&mut broker, 1, "x"), "ready");
    assert_eq!(commit(&mut broker, 1, "x", false), "ok");
    assert_eq!(on(&mut broker, "q"), ["1 one #1", "1 two #2"]);
}

#[test]
fn large_messages_of_a_prepared_branch_keep_their_bodies_over_a_restart_and_go_with_a_rollback() {
    for commits in [true, false] {
        let mut broker = Broker::with(&[]);
        broker.connect(1, "a");
        start(&mut broker, 1, "x");
        crate::harness::large_messages::begin(&mut broker, 1, 1, "q");
        append(&mut broker, 1, 1, &body(400_000));
        end(&mut broker, 1, 1);
        let send = Send {
            message: message("q", "").into(),
            routing: Some(Anycast),
            transaction: IN,
            retain: false,
            packet: None,
            upload: Some(UploadId(1)),
            ticket: None,
        };
        broker.ask(1, Command::Send(SESSION, send));
        end_work(&mut broker, 1, "x");
        assert_eq!(prepare(&mut broker, 1, "x"), "ready");
        broker.crash_and_restart();
        assert_eq!(broker.large.files.len(), 1);
        broker.connect(1, "a");
        match commits {
            true => assert_eq!(commit(&mut broker, 1, "x", false), "ok"),
            false => assert_eq!(rollback(&mut broker, 1, "x"), "ok"),
        }
        assert_eq!(broker.large.files.len(), usize::from(commits));
        if commits {
            assert_eq!(on(&mut broker, "q"), ["1 large 400000 #1"]);
        }
    }
}

#[test]
fn messages_from_pages_are_acknowledged_in_a_branch_and_what_it_sends_goes_to_pages() {
    for commits in [true, false] {
        let mut broker = basics::paging();
        broker.connect(1, "a");
        broker.send_many(1, "q", 0..20);
        broker.consume(1, 1, "q", None);
        broker.told(1);
        start(&mut broker, 1, "x");
        for delivery in 1..=6 {
            broker.settle_in(1, 1, delivery, Outcome::Accepted, IN);
        }
        broker.send_in(1, message("q", "m20"), Some(Anycast), IN);
        end_work(&mut broker, 1, "x");
        assert_eq!(prepare(&mut broker, 1, "x"), "ready");
        let before = digest(&broker);
        broker.crash_and_restart();
        assert_eq!(digest(&broker), before);
        broker.connect(1, "a");
        broker.consume(1, 1, "q", None);
        broker.told(1);
        let told = match commits {
            true => commit(&mut broker, 1, "x", false),
            false => rollback(&mut broker, 1, "x"),
        };
        assert_eq!(told, "ok");
        disconnect(&mut broker, 1);
        broker.connect(1, "a");
        broker.consume(1, 1, "q", None);
        let left = broker.drain(1, 1);
        let expected = match commits {
            true => paging::bodies(6..21),
            false => paging::bodies(0..20),
        };
        let mut sorted = left.clone();
        sorted.sort_by_key(|body| body[1..].parse::<u32>().expect("a number"));
        assert_eq!(sorted, expected, "{left:?}");
        assert_eq!(broker.pages_left(), 0);
    }
}

#[test]
fn a_duplicate_id_is_refused_by_prepare_and_sent_once_whoever_sends_it_meanwhile() {
    fn once(id: &'static str) -> Message {
        with_property(message("q", id), properties::DUPLICATE_ID, Value::Text(id))
    }
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.send(1, once("one"), Some(Anycast));
    start(&mut broker, 1, "x");
    broker.send_in(1, once("one"), Some(Anycast), IN);
    end_work(&mut broker, 1, "x");
    assert_eq!(prepare(&mut broker, 1, "x"), "100");
    assert_eq!(rollback(&mut broker, 1, "x"), "-4", "it has been already");
    start(&mut broker, 1, "y");
    broker.send_in(1, once("two"), Some(Anycast), IN);
    end_work(&mut broker, 1, "y");
    assert_eq!(prepare(&mut broker, 1, "y"), "ready");
    broker.send(1, once("two"), Some(Anycast));
    assert_eq!(commit(&mut broker, 1, "y", false), "ok");
    assert_eq!(on(&mut broker, "q"), ["1 one #1", "1 two #2"]);
}

#[test]
fn a_prepared_branch_is_carried_out_though_its_queue_was_deleted() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    start(&mut broker, 1, "x");
    broker.send_in(1, message("q", "x"), Some(Anycast), IN);
    end_work(&mut broker, 1, "x");
    assert_eq!(prepare(&mut broker, 1, "x"), "ready");
    assert_eq!(on(&mut broker, "q"), [""; 0]);
    for _ in 0..3 {
        broker.pass(60_000);
    }
    assert_eq!(broker.queue_len("q"), Some(0), "auto-deletion spares it");
    broker.drop_queue("q");
    assert_eq!(broker.queue_len("q"), None);
    assert_eq!(commit(&mut broker, 1, "x", false), "ok");
    assert_eq!(on(&mut broker, "q"), ["1 x #1"]);
}

#[test]
fn a_branch_settles_non_durable_messages_as_long_as_the_broker_runs() {
    let fleeting = |body| {
        let mut message = message("in", body);
        message.durable = false;
        message
    };
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.send(1, fleeting("one"), Some(Anycast));
    broker.consume(1, 1, "in", None);
    broker.consume(1, 2, "news", Some(Multicast));
    broker.send(1, message("news", "read"), Some(Multicast));
    start(&mut broker, 1, "x");
    broker.settle_in(1, 1, 1, Outcome::Accepted, IN);
    broker.settle_in(1, 2, 1, Outcome::Rejected, IN);
    end_work(&mut broker, 1, "x");
    assert_eq!(prepare(&mut broker, 1, "x"), "ready");
    assert_eq!(broker.queue_len("in"), Some(1));
    assert_eq!(commit(&mut broker, 1, "x", false), "ok");
    assert_eq!(broker.queue_len("in"), Some(0));
}

#[test]
fn branches_and_what_they_hold_are_bounded_and_counted() {
    let mut settings = Settings::default();
    settings.engine.limits.branches = 2;
    settings.engine.limits.prepared_bytes = 1_000;
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    let empty = broker.node.engine().state().memory();
    for name in ["x", "y"] {
        start(&mut broker, 1, name);
        let large = "l".repeat(600);
        broker.send_in(1, message("q", &large), Some(Anycast), IN);
        end_work(&mut broker, 1, name);
    }
    let third = xa(&mut broker, 1, XaCommand::Start(xid("z"), WORK));
    assert!(third.starts_with("limit reached"), "{third}");
    assert_eq!(prepare(&mut broker, 1, "x"), "ready");
    let memory = broker.node.engine().state().memory();
    assert!(memory.bytes > empty.bytes + 600);
    assert_eq!(prepare(&mut broker, 1, "y"), "100", "there is no room");
    assert_eq!(rollback(&mut broker, 1, "x"), "ok");
    assert_eq!(broker.node.engine().state().memory(), empty);
    let long = Xid {
        global: Bytes::from(vec![0; 65]),
        ..xid("")
    };
    assert_eq!(xa(&mut broker, 1, XaCommand::Start(long, WORK)), "-3");
}
