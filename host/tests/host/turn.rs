// SPDX-License-Identifier: Apache-2.0
//! The turn on its own: many submitters, one node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc;
use std::time::Duration;

use hind_acceptors::auth::login::{Applicant, Authenticator, Rejected};
use hind_acceptors::broker::{Broker, Ending};
use hind_acceptors::options::BrokerOptions;
use hind_acceptors::runtime::backlog::Backlog;
use hind_acceptors::runtime::turn::{DiskPort, NodeInterface, Turn};
use hind_acceptors::supervisor::deferred::DeferredEffects;
use hind_acceptors::supervisor::watchdog::Watchdog;
use hind_acceptors::system::clock::Clock;
use hind_engine::journal::Position;
use hind_engine::journal::request::{Batch, Completion, Request};
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::input::Input;
use hind_model::command::{Command, TransactionCommand};
use hind_model::id::{ConnectionId, Ticket, TransactionId};
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use parking_lot::Mutex;

/// A node that calls a closure for every turn.
struct Scripted<F>(F);

impl<F: FnMut(Now, Vec<Input>, &mut Effects) + Send> NodeInterface for Scripted<F> {
    fn handle(&mut self, now: Now, inputs: &mut dyn Iterator<Item = Input>, effects: &mut Effects) {
        (self.0)(now, inputs.collect(), effects);
    }

    fn deadline(&self, _: Now) -> Option<Instant> {
        None
    }

    fn backlog(&self) -> u64 {
        0
    }
}

fn turn(node: impl FnMut(Now, Vec<Input>, &mut Effects) + Send + 'static) -> Turn {
    Turn::with_queues(
        Box::new(Scripted(node)),
        Clock::start(),
        DiskPort::Volatile(Mutex::default()),
        Arc::new(DeferredEffects::default()),
        Arc::new(Backlog::new(u64::MAX)),
        Arc::default(),
    )
}

/// A command that carries a number.
fn numbered(number: u64) -> Command {
    Command::Transaction(
        TransactionId(1),
        TransactionCommand::Commit(Some(Ticket(number))),
    )
}

fn number(command: &Command) -> u64 {
    match command {
        Command::Transaction(_, TransactionCommand::Commit(Some(Ticket(number)))) => *number,
        other => panic!("{other:?}"),
    }
}

#[test]
fn concurrent_submitters_have_all_their_inputs_handled_in_order() {
    const THREADS: u64 = 8;
    const EACH: u64 = 20_000;
    let seen: Arc<Mutex<BTreeMap<ConnectionId, u64>>> = Arc::default();
    let kept = Arc::clone(&seen);
    let turn = turn(move |_, inputs, _| {
        let last = &mut *kept.lock();
        for input in inputs {
            let Input::Client(from, commands) = input else {
                continue;
            };
            for command in commands {
                let last = last.entry(from).or_default();
                assert_eq!(
                    number(&command),
                    *last + 1,
                    "{from}'s commands are in order"
                );
                *last += 1;
            }
        }
    });
    let turn = Arc::new(turn);
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_time()
        .build()
        .expect("a runtime");
    let keeper = Arc::clone(&turn);
    runtime.spawn(async move { keeper.keep_time().await });
    std::thread::scope(|scope| {
        for thread in 0..THREADS {
            let turn = &turn;
            scope.spawn(move || {
                for n in (1..=EACH).step_by(2) {
                    let commands = vec![numbered(n), numbered(n + 1)];
                    turn.submit(Input::Client(ConnectionId(thread), commands));
                }
            });
        }
    });
    // Nothing is submitted any more: what is not there yet must come without a push.
    let all_there = || {
        let last = seen.lock();
        last.len() as u64 == THREADS && last.values().all(|last| *last == EACH)
    };
    while !all_there() {
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn inputs_submitted_during_a_turn_form_the_next_one_without_blocking() {
    let (release, held) = mpsc::channel::<()>();
    let held = Mutex::new(held);
    let turns: Arc<Mutex<Vec<usize>>> = Arc::default();
    let kept = Arc::clone(&turns);
    let turn = turn(move |_, inputs, _| {
        kept.lock().push(inputs.len());
        if inputs.contains(&Input::Start) {
            // Ends when the test lets go, or has failed.
            let _ = held.lock().recv();
        }
    });
    std::thread::scope(|scope| {
        let holder = scope.spawn(|| turn.submit(Input::Start));
        while turn.running_for().is_none() {
            std::thread::yield_now();
        }
        for client in 0..10 {
            // Returns though the node is busy.
            turn.submit(Input::Client(ConnectionId(client), vec![numbered(1)]));
        }
        release.send(()).expect("the node waits");
        holder.join().expect("ends");
    });
    // After a slow first turn the holder leaves the rest to the timer's task, which does not run here.
    turn.submit_all([]);
    assert_eq!(*turns.lock(), [1, 10]);
}

#[test]
fn a_turn_takes_about_a_thousand_commands_at_most() {
    let most: Arc<Mutex<usize>> = Arc::default();
    let kept = Arc::clone(&most);
    let turn = turn(move |_, inputs, _| {
        let commands = inputs.iter().map(|input| match input {
            Input::Client(_, commands) => commands.len(),
            _ => 0,
        });
        let mut most = kept.lock();
        *most = (*most).max(commands.sum());
    });
    let hundred = || Input::Client(ConnectionId(1), (0..100).map(numbered).collect());
    turn.submit_all((0..50).map(|_| hundred()));
    assert_eq!(*most.lock(), 1_000);
}

#[test]
fn without_persistence_completions_precede_later_inputs() {
    let order: Arc<Mutex<Vec<&'static str>>> = Arc::default();
    let kept = Arc::clone(&order);
    let turn = turn(move |_, inputs, effects| {
        for input in inputs {
            kept.lock().push(match input {
                Input::Start => {
                    let batch = |end| {
                        Request::Batch(Batch {
                            writes: Vec::new(),
                            sync: true,
                            end: Position(end),
                        })
                    };
                    effects.disk.extend([batch(1), batch(2)]);
                    "start"
                }
                Input::Disk(Completion::Stored(Position(1))) => "stored 1",
                Input::Disk(Completion::Stored(Position(2))) => "stored 2",
                _ => "other",
            });
        }
    });
    turn.submit(Input::Start);
    turn.submit(Input::Time);
    assert_eq!(*order.lock(), ["start", "stored 1", "stored 2", "other"]);
}

#[test]
fn a_turn_that_takes_too_long_is_logged_once() {
    let (release, held) = mpsc::channel::<()>();
    let held = Mutex::new(held);
    let turn = turn(move |_, inputs, _| {
        if inputs.contains(&Input::Start) {
            // Ends when the test lets go, or has failed.
            let _ = held.lock().recv();
        }
    });
    let mut watchdog = Watchdog::default();
    assert_eq!(watchdog.check(&turn), None);
    std::thread::scope(|scope| {
        scope.spawn(|| turn.submit(Input::Start));
        let line = loop {
            match watchdog.check(&turn) {
                Some(line) => break line,
                None => std::thread::sleep(Duration::from_millis(20)),
            }
        };
        assert!(line.text.contains("busy with one batch"), "{}", line.text);
        assert_eq!(watchdog.check(&turn), None, "once is enough");
        release.send(()).expect("the node waits");
    });
    assert_eq!(turn.running_for(), None);
}

#[test]
fn a_node_that_panics_ends_the_broker_and_is_not_asked_again() {
    struct RejectAll;
    impl Authenticator for RejectAll {
        fn check(&self, _: &Applicant) -> Result<Identity, Rejected> {
            Err(Rejected)
        }
    }
    let asked: Arc<Mutex<u32>> = Arc::default();
    let kept = Arc::clone(&asked);
    let node = Scripted(move |_, _: Vec<Input>, effects: &mut Effects| {
        *kept.lock() += 1;
        effects.doors.push(HostCommand::Open);
        panic!("the node was told to");
    });
    let broker = Broker::start(
        BrokerOptions::new("broken", Arc::new(RejectAll)),
        Box::new(node),
    )
    .expect("starts");
    broker.turn().submit(Input::Time);
    assert_eq!(broker.wait(), Ending::Failed);
    assert_eq!(*asked.lock(), 1);
}
