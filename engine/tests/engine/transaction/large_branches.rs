// SPDX-License-Identifier: Apache-2.0
//! XA branches that are too large for one turn: they are prepared and ended in parts, and stay atomic.

use hind_engine::journal::Level;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::command::*;
use hind_model::event::{Answer, Event, Prepared};
use hind_model::id::*;
use hind_model::message::properties::{DUPLICATE_ID, Value};

use crate::harness::broker::*;
use crate::harness::levels::at_level_2;
use crate::harness::management::{Ask, request};
use crate::harness::merge;
use crate::harness::merge::heal;
use crate::harness::pairs::{Pair, settings};
use crate::harness::xa;
use crate::work_budget;
use crate::work_budget::{ANSWER, MANY, OPEN, all, numbered, settle_all};

/// The connection that does the work of the branch.
const WORKER: u64 = 3;
const OTHER: u64 = 4;

fn command(command: XaCommand) -> Command {
    Command::Xa(SESSION, command, ANSWER)
}

fn prepare() -> Command {
    command(XaCommand::Prepare(xa::xid("large")))
}

fn commit() -> Command {
    let (xid, one_phase) = (xa::xid("large"), false);
    command(XaCommand::Commit { xid, one_phase })
}

fn rollback() -> Command {
    command(XaCommand::Rollback(xa::xid("large")))
}

fn answer(answer: Answer) -> String {
    describe(Event::Answer(ANSWER, Box::new(answer)))
}

fn done() -> String {
    describe(Event::Done(ANSWER))
}

impl Broker {
    /// Fills `in`, and gives the worker a consumer of it.
    fn fill(&mut self) {
        self.is_checked = false;
        self.connect(WORKER, "a");
        self.connect(OTHER, "a");
        for n in 0..MANY {
            self.send(WORKER, numbered("in", n), Some(Anycast));
        }
        self.consume_with(WORKER, 1, "in", None, |it| {
            it.credit = Credit::messages(MANY.cast_signed())
        });
    }

    /// Moves all messages from `in` to `out` in a transaction.
    fn move_all(&mut self, transaction: Option<TransactionId>) {
        self.ask(WORKER, settle_all(Outcome::Accepted, transaction));
        for n in 0..MANY {
            self.send_in(WORKER, numbered("out", n), Some(Anycast), transaction);
        }
    }

    fn start_branch(&mut self) {
        self.ask(
            WORKER,
            command(XaCommand::Start(xa::xid("large"), xa::WORK)),
        );
        self.move_all(xa::IN);
    }

    fn end_branch(&mut self) {
        let (xid, failed) = (xa::xid("large"), false);
        self.ask(WORKER, command(XaCommand::End { xid, failed }));
        self.limit_work();
    }

    /// Runs a command to its end, in turns of bounded work.
    fn run(&mut self, client: u64, command: Command) {
        self.submit(client, command);
        self.work_off();
    }

    fn work_off(&mut self) {
        while self.finish_work() > 0 || !self.waiting.is_empty() {
            self.complete_disk();
        }
        self.release_disk();
        self.node.engine().state().check();
    }

    /// The number of prepared branches, parts included.
    fn stored(&self) -> usize {
        self.node.engine().state().prepared.len()
    }

    fn is_in_doubt(&mut self) -> bool {
        self.connect(9, "a");
        self.ask(9, command(XaCommand::Recover));
        let told = self.told(9);
        self.input(Input::Disconnected(ConnectionId(9)));
        let listed = told == [answer(Answer::Branches(vec![xa::xid("large")]))];
        assert!(
            listed || told == [answer(Answer::Branches(Vec::new()))],
            "{told:?}"
        );
        listed
    }

    fn deliverable(&self) -> u64 {
        let queue = self.node.engine().state().queues.named("in");
        queue.map_or(0, |it| it.ready_len() as u64)
    }

    fn assert_committed(&self) {
        assert_eq!((self.bodies("in"), self.bodies("out")), (vec![], all()));
        assert_eq!(self.stored(), 0);
    }

    fn assert_rolled_back(&self) {
        assert_eq!((self.bodies("in"), self.bodies("out")), (all(), vec![]));
        assert_eq!((self.stored(), self.deliverable()), (0, MANY));
    }

    /// Checks that the whole branch is in doubt, by committing it.
    fn assert_prepared(&mut self) {
        assert_eq!((self.deliverable(), self.bodies("out")), (0, vec![]));
        self.connect(8, "a");
        self.ask(8, commit());
        assert_eq!(self.told(8), [done()]);
        self.assert_committed();
    }
}

/// A broker with an idle branch that moves all messages from `in` to `out`.
fn idle() -> Broker {
    let mut broker = Broker::managed(Settings::default());
    broker.fill();
    broker.start_branch();
    broker.end_branch();
    broker
}

fn prepared() -> Broker {
    let mut broker = idle();
    broker.run(WORKER, prepare());
    assert_eq!(broker.told(WORKER), [answer(Answer::Xa(Prepared::Ready))]);
    assert!(broker.stored() > 10);
    broker
}

/// Runs a command, and calls `check` with a broker that restarts from the disk after each write, and with whether the
/// command was answered by then.
fn crash_at_every_step(mut broker: Broker, command: Command, mut check: impl FnMut(Broker, bool)) {
    broker.submit(WORKER, command);
    loop {
        let is_answered = !broker.told(WORKER).is_empty();
        let mut copy = Broker::start(Settings::default());
        copy.files.clone_from(&broker.files);
        copy.state.clone_from(&broker.state);
        copy.manifest.clone_from(&broker.manifest);
        copy.is_checked = false;
        copy.crash_and_restart();
        copy.work_off();
        check(copy, is_answered);
        if is_answered {
            return;
        }
        broker.finish_work();
        assert!(!broker.waiting.is_empty(), "the command is never answered");
        broker.complete_disk();
    }
}

#[test]
fn after_a_crash_during_a_large_prepare_the_branch_is_whole_or_rolled_back() {
    let mut rolled_back = 0;
    crash_at_every_step(idle(), prepare(), |mut broker, is_answered| {
        if broker.is_in_doubt() {
            return broker.assert_prepared();
        }
        assert!(!is_answered);
        broker.assert_rolled_back();
        rolled_back += 1;
    });
    assert!(rolled_back > 10);
}

#[test]
fn an_interrupted_commit_or_rollback_of_a_large_branch_completes() {
    for commits in [true, false] {
        let mut completed = 0;
        let command = if commits { commit() } else { rollback() };
        crash_at_every_step(prepared(), command, |mut broker, is_answered| {
            if broker.is_in_doubt() {
                assert!(!is_answered && completed == 0);
                return broker.assert_prepared();
            }
            match commits {
                true => broker.assert_committed(),
                false => broker.assert_rolled_back(),
            }
            completed += 1;
        });
        assert!(completed > 10);
    }
}

#[test]
fn a_rollback_from_another_connection_waits_for_a_large_prepare() {
    let mut broker = idle();
    broker.submit(WORKER, prepare());
    broker.run(OTHER, rollback());
    assert_eq!(broker.told(WORKER), [answer(Answer::Xa(Prepared::Ready))]);
    assert_eq!(broker.told(OTHER), [done()]);
    broker.assert_rolled_back();
}

#[test]
fn a_duplicate_id_in_the_last_part_rolls_back_a_large_prepare() {
    let mut broker = Broker::with(&[]);
    broker.fill();
    broker.start_branch();
    let twice = || with_property(numbered("out", 0), DUPLICATE_ID, Value::Text("same"));
    broker.send_in(WORKER, twice(), Some(Anycast), xa::IN);
    broker.send_in(WORKER, twice(), Some(Anycast), xa::IN);
    broker.end_branch();
    broker.run(WORKER, prepare());
    let told = broker.told(WORKER);
    assert!(
        told.len() == 1 && told[0].starts_with("refused"),
        "{told:?}"
    );
    broker.assert_rolled_back();
}

#[test]
fn newer_messages_do_not_overtake_those_of_a_large_branch_that_is_rolled_back() {
    let mut broker = prepared();
    broker.send(OTHER, numbered("in", MANY), Some(Anycast));
    broker.consume_with(OTHER, 1, "in", None, |it| it.credit = Credit::messages(0));
    broker.told(OTHER);
    broker.submit(WORKER, rollback());
    let credit = ConsumerCommand::Credit(Credit::messages(MANY.cast_signed() + 1));
    broker.run(OTHER, Command::Consumer(ConsumerId(1), credit));
    let told = broker.told(OTHER);
    let bodies = told
        .iter()
        .filter_map(|it| it.split(' ').nth(1)?.parse().ok());
    assert_eq!(bodies.collect::<Vec<u64>>(), Vec::from_iter(0..=MANY));
}

#[test]
fn an_operator_sees_a_large_branch_as_one_and_ends_it() {
    for (operation, list) in [
        (
            "commitPreparedTransaction",
            "listHeuristicCommittedTransactions",
        ),
        (
            "rollbackPreparedTransaction",
            "listHeuristicRolledBackTransactions",
        ),
    ] {
        let mut broker = prepared();
        let count = broker.attribute("queue.in", "preparedTransactionMessageCount");
        assert_eq!(count, format!("[{MANY}]"));
        let details = broker.result("broker", "listPreparedTransactionDetailsAsJSON", "");
        let counts = ["xid_as_base64", "(-) receive", "(+) send"]
            .map(|it| details.matches(it).count() as u64);
        assert_eq!(counts, [1, MANY, MANY]);
        let listed = broker.result("broker", "listPreparedTransactions", "");
        let name = listed.split(' ').skip_while(|it| *it != "base64:").nth(1);
        let name = name.expect("a name");
        let with = format!("[\"{name}\"]");
        broker.hold_disk = true;
        broker.send(
            1,
            request("broker", &Ask::Operation(operation, &with)),
            None,
        );
        broker.complete_disk();
        assert!(broker.reply().is_none());
        broker.work_off();
        let reply = broker.reply().expect("an answer");
        assert_eq!(reply.body.inline().expect("short"), &b"[true]"[..]);
        assert!(broker.result("broker", list, "").contains(name));
        broker.run(OTHER, command(XaCommand::Forget(xa::xid("large"))));
        match operation {
            "commitPreparedTransaction" => broker.assert_committed(),
            _ => broker.assert_rolled_back(),
        }
    }
}

impl Pair {
    fn fill(&mut self, side: usize) {
        self.brokers[side].fill();
        self.brokers[1 - side].is_checked = false;
        self.pass(500);
    }

    fn prepare_large(&mut self, side: usize) {
        self.brokers[side].start_branch();
        self.exchange();
        self.brokers[side].end_branch();
        self.brokers[side].ask(WORKER, prepare());
        self.pass(500);
        self.brokers[side].lose(WORKER);
        self.brokers[side].lose(OTHER);
    }

    fn restart_backup_at_level_1(&mut self) {
        self.kill(1);
        self.level = Level::FIRST;
        self.restart(1);
        self.pass(500);
    }
}

#[test]
fn a_backup_takes_over_a_large_branch() {
    for (mut pair, level) in [(Pair::start(), 3), (at_level_2(Pair::start()), 2)] {
        pair.fill(0);
        pair.prepare_large(0);
        assert!(pair.brokers[1].stored() > 10);
        pair.kill(0);
        assert!(pair.brokers[1].is_in_doubt());
        pair.brokers[1].assert_prepared();
        pair.brokers[1].assert_level(level);
    }
}

#[test]
fn a_branch_whose_parts_have_the_forms_of_level_2_is_decided_at_level_3() {
    let mut pair = at_level_2(Pair::start());
    pair.fill(0);
    pair.prepare_large(0);
    pair.kill(1);
    pair.level = Level::HIGHEST;
    pair.restart(1);
    pair.brokers[0].connect(8, "a");
    pair.brokers[0].ask(8, commit());
    pair.pass(5_000);
    pair.kill(0);
    pair.brokers[1].assert_level(3);
    pair.brokers[1].assert_committed();
}

#[test]
fn a_large_commit_is_one_step_only_while_the_backup_is_at_level_1() {
    for is_old in [true, false] {
        let mut pair = Pair::start();
        if is_old {
            pair.restart_backup_at_level_1();
        }
        pair.fill(0);
        let active = &mut pair.brokers[0];
        active.transaction(WORKER, 5, TransactionCommand::Begin(SESSION));
        active.move_all(OPEN);
        active.limit_work();
        active.ask(WORKER, work_budget::commit());
        assert_eq!(
            (active.stored() == 0, active.bodies("out") == all()),
            (is_old, is_old)
        );
        pair.pass(5_000);
        assert_eq!(pair.brokers[0].told(WORKER).last(), Some(&done()));
        pair.brokers[1].assert_committed();
    }
}

#[test]
fn a_backup_at_level_1_gets_a_large_branch_in_one_piece() {
    for joins_later in [false, true] {
        let mut pair = Pair::start();
        match joins_later {
            true => pair = at_level_2(pair),
            false => pair.restart_backup_at_level_1(),
        }
        pair.fill(0);
        pair.prepare_large(0);
        assert_eq!(pair.brokers[1].stored() > 1, joins_later);
        pair.restart_backup_at_level_1();
        assert_eq!(pair.brokers[1].stored(), 1);
        pair.brokers[0].node.engine().state().check();
        pair.kill(0);
        pair.brokers[1].assert_prepared();
    }
}

/// A pair whose brokers both serve after a split, and page nothing.
fn available() -> Pair {
    Pair::with(|primary| Settings {
        pair: merge::available(primary).pair,
        ..settings(primary)
    })
}

fn split(pair: &mut Pair) {
    pair.cut();
    pair.pass(5_000);
}

#[test]
fn a_large_branch_that_was_prepared_during_a_split_is_merged_whole() {
    for side in 0..2 {
        let mut pair = available();
        pair.pass(500);
        split(&mut pair);
        pair.fill(side);
        pair.prepare_large(side);
        let active = heal(&mut pair);
        pair.brokers[active].connect(8, "a");
        assert_eq!(pair.brokers[active].deliverable(), 0);
        pair.brokers[active].ask(8, commit());
        pair.pass(500);
        pair.brokers[active].assert_committed();
    }
}

#[test]
fn a_large_branch_that_one_side_of_a_split_has_ended_is_ended_after_the_merge() {
    for (side, commits) in [(0, true), (0, false), (1, true), (1, false)] {
        let mut pair = available();
        pair.fill(0);
        pair.prepare_large(0);
        split(&mut pair);
        pair.brokers[side].connect(8, "a");
        pair.brokers[side].ask(8, if commits { commit() } else { rollback() });
        pair.pass(500);
        pair.brokers[side].lose(8);
        let active = heal(&mut pair);
        pair.pass(500);
        match commits {
            true => pair.brokers[active].assert_committed(),
            false => pair.brokers[active].assert_rolled_back(),
        }
    }
}
