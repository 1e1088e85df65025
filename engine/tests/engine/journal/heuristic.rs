// SPDX-License-Identifier: Apache-2.0
//! Heuristically ended XA branches stay in the journal until the transaction manager forgets them.

use std::time::Duration;

use bytes::Bytes;
use hind_engine::engine::{Engine, Turn};
use hind_engine::journal::Storage;
use hind_engine::journal::record::Heuristic;
use hind_engine::settings::Settings;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::*;
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::*;
use hind_model::message::{Kind, Message};
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};
use hind_model::xa::XaError;

use crate::journal::disk::{Disk, branch, settings};

const CLIENT: ConnectionId = ConnectionId(1);
const SESSION: SessionId = SessionId(1);

/// An engine on a disk that answers at once.
struct Broker {
    engine: Engine,
    storage: Storage,
    disk: Disk,
    events: Vec<(ConnectionId, Event)>,
    runs: u64,
}

impl Broker {
    /// Reads the disk and serves.
    fn start(disk: Disk, runs: u64) -> Self {
        let mut engine = Engine::new(Settings::default(), runs);
        let visit = &mut |live: &mut _, _, record| engine.replay(&record, live);
        let recovered = disk.recover(settings(1 << 20), visit);
        let (mut storage, _) = recovered.expect("a sound disk");
        let durable = storage.appended();
        storage.begin(branch(runs), vec![]);
        let mut broker = Self {
            engine,
            storage,
            disk,
            events: vec![],
            runs,
        };
        broker.turn(|engine, turn| engine.start(durable, turn));
        broker.turn(|engine, turn| {
            engine.connected(CLIENT);
            let open = SessionCommand::Open {
                identity: Identity::default(),
                client_id: None,
            };
            engine.command(CLIENT, Command::Session(SESSION, open), turn);
        });
        broker
    }

    fn restart(self) -> Self {
        Self::start(self.disk, self.runs + 1)
    }

    fn turn<T>(&mut self, act: impl FnOnce(&mut Engine, &mut Turn<'_>) -> T) -> T {
        let now = Now {
            monotonic: Instant::from_nanos(0).after(Duration::from_secs(self.runs)),
            wall: 1_000 * self.runs,
        };
        let mut notices = vec![];
        let mut turn = Turn {
            now,
            storage: &mut self.storage,
            events: &mut self.events,
            notices: &mut notices,
        };
        let done = act(&mut self.engine, &mut turn);
        self.engine.finish(&mut turn);
        self.disk.turn(turn.storage);
        let stored = turn.storage.stored();
        self.engine.durable(stored, &mut turn);
        self.engine.finish(&mut turn);
        done
    }

    /// Sends a command about a branch and returns the last reply.
    fn ask(&mut self, command: XaCommand) -> Event {
        self.turn(|engine, turn| {
            engine.command(CLIENT, Command::Xa(SESSION, command, Ticket(1)), turn);
        });
        self.events.pop().expect("an answer").1
    }

    fn refusal(&mut self, command: XaCommand) -> XaError {
        match self.ask(command) {
            Event::Refused(_, Refusal::Xa(error)) => error,
            other => panic!("{other:?}"),
        }
    }

    /// A branch that sends a message to the queue of its name.
    fn prepare(&mut self, name: &'static str) {
        let work = TransactionId(5);
        self.ask(XaCommand::Start(xid(name), work));
        let mut message = Message::new(name.into(), Kind::Text, Bytes::from_static(b"body"));
        message.durable = true;
        let send = Send {
            message: message.into(),
            retain: false,
            packet: None,
            routing: Some(RoutingType::Anycast),
            transaction: Some(work),
            upload: None,
            ticket: None,
        };
        self.turn(|engine, turn| engine.command(CLIENT, Command::Send(SESSION, send), turn));
        let (end, failed) = (xid(name), false);
        self.ask(XaCommand::End { xid: end, failed });
        let prepared = self.ask(XaCommand::Prepare(xid(name)));
        assert!(matches!(prepared, Event::Answer(..)), "{prepared:?}");
    }

    fn recover(&mut self) -> Vec<Xid> {
        match self.ask(XaCommand::Recover) {
            Event::Answer(_, answer) => match *answer {
                Answer::Branches(branches) => branches,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        }
    }

    fn messages(&self, queue: &str) -> Option<usize> {
        let queues = &self.engine.state().queues;
        queues.named(queue).map(|queue| queue.len())
    }
}

fn xid(name: &'static str) -> Xid {
    Xid {
        format: 0x2_0005,
        global: Bytes::from_static(name.as_bytes()),
        branch: Bytes::from_static(b"1"),
    }
}

#[test]
fn a_branch_that_an_operator_has_ended_is_remembered_until_it_is_forgotten() {
    let mut broker = Broker::start(Disk::recycling(1 << 20), 1);
    for name in ["committed", "undone", "left"] {
        broker.prepare(name);
    }
    let ends = [
        ("committed", Heuristic::Committed),
        ("undone", Heuristic::RolledBack),
    ];
    for (name, how) in ends {
        let end = broker.turn(|engine, turn| {
            engine.end_branch_heuristically(&xid(name), how, turn)?;
            engine.state().check();
            engine.end_branch_heuristically(&xid(name), how, turn)
        });
        assert!(end.is_err(), "it is over");
    }
    for _ in 0..2 {
        assert_eq!(broker.messages("committed"), Some(1));
        assert_eq!(broker.messages("undone"), Some(0));
        assert_eq!(broker.messages("left"), Some(0));
        let (committed, undone) = (xid("committed"), xid("undone"));
        assert_eq!(
            broker.recover(),
            [committed.clone(), undone.clone(), xid("left")]
        );
        let commit = |xid| XaCommand::Commit {
            xid,
            one_phase: false,
        };
        assert_eq!(
            broker.refusal(commit(committed.clone())),
            XaError::HeuristicallyCommitted
        );
        assert_eq!(
            broker.refusal(XaCommand::Rollback(committed)),
            XaError::HeuristicallyCommitted
        );
        assert_eq!(
            broker.refusal(commit(undone)),
            XaError::HeuristicallyRolledBack
        );
        let before = broker.engine.state().durable_digest();
        broker = broker.restart();
        assert_eq!(broker.engine.state().durable_digest(), before);
    }
    for name in ["committed", "undone"] {
        let forgotten = broker.ask(XaCommand::Forget(xid(name)));
        assert!(matches!(forgotten, Event::Done(_)), "{forgotten:?}");
    }
    assert_eq!(
        broker.refusal(XaCommand::Forget(xid("left"))),
        XaError::Unknown
    );
    broker = broker.restart();
    assert_eq!(broker.recover(), [xid("left")]);
    assert_eq!(broker.messages("committed"), Some(1));
}
