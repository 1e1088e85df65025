// SPDX-License-Identifier: Apache-2.0
//! Records a session of three clients: every disk request, with the disk and the model at that moment.

use std::collections::VecDeque;

use hind_conformance::simulator::clock;
use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::depth::context::Context;
use hind_conformance::simulator::depth::model::Model;
use hind_conformance::simulator::depth::stomp::workload;
use hind_conformance::simulator::depth::stomp::{Client, Stage};
use hind_conformance::simulator::disk::Disk;
use hind_conformance::simulator::network::LinkId;
use hind_conformance::simulator::node::{HostAction, Process, Protocol};
use hind_conformance::simulator::random::Random;
use hind_conformance::simulator::settings;
use hind_conformance::simulator::trace::Trace;
use hind_engine::notice::Notice;
use hind_engine::storage::request::Request;
use hind_model::id::ConnectionId;

const CLIENTS: usize = 3;

/// One request to the disk, before it is carried out.
#[derive(Debug)]
pub struct Moment {
    /// Its index in the recording.
    pub number: usize,
    /// What was asked.
    pub request: Request,
    /// The disk before.
    pub disk: Disk,
    /// What the clients knew.
    pub model: Model,
}

/// A recorded session.
#[derive(Debug)]
pub struct Recording {
    /// Every request, in order.
    pub moments: Vec<Moment>,
    /// The disk after the last.
    pub disk: Disk,
    /// What was durable then, in one number.
    pub digest: u64,
    /// What the clients did.
    pub counters: Counters,
}

struct Session {
    now: u64,
    random: Random,
    process: Process,
    clients: Vec<Client>,
    model: Model,
    counters: Counters,
    trace: Trace,
    disk: Disk,
    waiting: VecDeque<Request>,
    moments: Vec<Moment>,
    links: u64,
}

impl Recording {
    /// The session of a seed.
    pub fn new(seed: u64, operations: usize) -> Self {
        let mut random = Random::new(seed);
        let disk = Disk::new(settings::SEGMENT, random.fork());
        let mut session = Session {
            now: 0,
            process: Process::new(u128::from(seed), false, None, None),
            clients: (0..CLIENTS).map(Client::new).collect(),
            model: Model::new(None, false),
            counters: Counters::default(),
            trace: Trace::new(false, false),
            disk,
            waiting: VecDeque::new(),
            moments: Vec::new(),
            links: 0,
            random,
        };
        session.process.start(clock::at(0));
        session.settle();
        for _ in 0..operations {
            session.step();
        }
        session.settle();
        Self {
            moments: session.moments,
            disk: session.disk,
            digest: session.process.node().engine().state().durable_digest(),
            counters: session.counters,
        }
    }
}

impl Session {
    /// A client does something; the disk answers now, or lets a few more things pile up.
    fn step(&mut self) {
        self.now += self.random.between(20_000, 2_000_000);
        self.process.expire(clock::at(self.now));
        let number = self.random.index(CLIENTS);
        match self.clients[number].stage {
            Stage::Away => self.connect(number),
            Stage::Connected => self.send_frame(number),
            Stage::Connecting | Stage::Leaving | Stage::Refused => {}
        }
        self.execute_actions();
        if self.random.chance(40) {
            self.settle();
        }
    }

    fn connect(&mut self, number: usize) {
        self.links += 1;
        let link = LinkId(self.links);
        let connection = self.model.connected();
        let id = ConnectionId(link.0);
        self.process
            .accept(clock::at(self.now), id, link, Protocol::Stomp);
        let bytes = self.with(number, |client, cx| client.connect(link, connection, cx));
        self.process
            .bytes(clock::at(self.now), ConnectionId(link.0), &bytes);
    }

    fn send_frame(&mut self, number: usize) {
        let bytes = self.with(number, workload::step);
        let link = self.clients[number].link.expect("it is connected");
        self.process
            .bytes(clock::at(self.now), ConnectionId(link.0), &bytes);
    }

    fn with<T>(
        &mut self,
        number: usize,
        act: impl FnOnce(&mut Client, &mut Context<'_>) -> T,
    ) -> T {
        let mut cx = Context {
            now: self.now,
            model: &mut self.model,
            random: &mut self.random,
            counters: &mut self.counters,
            ending: false,
            trace: &mut self.trace,
        };
        act(&mut self.clients[number], &mut cx)
    }

    /// Executes the actions of the process, except that disk requests wait for [`Session::settle`].
    fn execute_actions(&mut self) {
        while let Some(action) = self.process.actions.pop_front() {
            match action {
                HostAction::Disk(request) => self.waiting.push_back(request),
                HostAction::Bytes(link, bytes) => {
                    let number = self.owner(link);
                    let received = self.with(number, |client, cx| client.receive(&bytes, cx));
                    received.unwrap_or_else(|violation| panic!("{violation}"));
                }
                HostAction::Breach(violation) => panic!("{violation}"),
                HostAction::Close(link, orderly) => self.close(link, orderly),
                HostAction::Exit(_) | HostAction::Again => panic!("nothing makes it end"),
                HostAction::Open
                | HostAction::Notice(_)
                | HostAction::Deliver
                | HostAction::Peer(_)
                | HostAction::Arbiter(_)
                | HostAction::HaEvent(_) => {}
            }
        }
    }

    fn owner(&self, link: LinkId) -> usize {
        let owner = self
            .clients
            .iter()
            .position(|client| client.link == Some(link));
        owner.expect("a link belongs to a client until it is closed")
    }

    fn close(&mut self, link: LinkId, orderly: bool) {
        let number = self.owner(link);
        let connection = self.clients[number].connection.expect("it has a link");
        self.model.ended(connection, orderly);
        self.model.noticed(connection);
        self.clients[number].disconnected();
    }

    /// The disk carries out everything that waits, one request after the other, each of them a moment to crash in.
    fn settle(&mut self) {
        self.execute_actions();
        while let Some(request) = self.waiting.pop_front() {
            self.moments.push(Moment {
                number: self.moments.len(),
                request: request.clone(),
                disk: self.disk.clone(),
                model: self.model.clone(),
            });
            for completion in self.disk.serve(request) {
                self.process.disk(clock::at(self.now), completion);
                self.execute_actions();
            }
        }
    }
}

/// A broker that has recovered from this disk.
pub fn recover(disk: &mut Disk) -> Result<Process, String> {
    let now = clock::at(0);
    let mut process = Process::new(7, false, None, None);
    process.start(now);
    while let Some(action) = process.actions.pop_front() {
        match action {
            HostAction::Disk(request) => {
                for completion in disk.serve(request) {
                    process.disk(now, completion);
                }
            }
            HostAction::Open => return Ok(process),
            HostAction::Notice(Notice::Damaged(why)) => return Err(why),
            HostAction::Exit(_) | HostAction::Again => return Err("it ended".to_owned()),
            HostAction::Notice(_)
            | HostAction::Bytes(..)
            | HostAction::Close(..)
            | HostAction::Deliver
            | HostAction::Breach(_)
            | HostAction::Peer(_)
            | HostAction::Arbiter(_)
            | HostAction::HaEvent(_) => {}
        }
    }
    Err("it did not come to serve".to_owned())
}
