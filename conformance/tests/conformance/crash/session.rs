// SPDX-License-Identifier: Apache-2.0
//! Records a session of three clients: every disk request, with the disk and the model at that moment.

use std::collections::VecDeque;

use hind_conformance::simulator::check::turn_work;
use hind_conformance::simulator::clock;
use hind_conformance::simulator::counters::Counters;
use hind_conformance::simulator::depth::check::time;
use hind_conformance::simulator::depth::context::Context;
use hind_conformance::simulator::depth::model::Model;
use hind_conformance::simulator::depth::settings;
use hind_conformance::simulator::depth::stomp::workload;
use hind_conformance::simulator::depth::stomp::{Client, Stage};
use hind_conformance::simulator::disk::Disk;
use hind_conformance::simulator::hosts::acceptors::Protocol;
use hind_conformance::simulator::hosts::{Action, Call, Closure, Configuration, Process, Setup};
use hind_conformance::simulator::network::LinkId;
use hind_conformance::simulator::random::Random;
use hind_conformance::simulator::settings::SEGMENT;
use hind_conformance::simulator::trace::Trace;
use hind_engine::journal::request::Request;
use hind_engine::notice::Notice;
use hind_ha::Seed;
use hind_ha::effect::HostCommand;
use hind_ha::input::Input;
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
        let disk = Disk::new(SEGMENT, random.fork());
        let mut session = Session {
            now: 0,
            process: start(seed.into()),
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
        self.process.handle(clock::at(self.now), Call::Expire);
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
        let link = ConnectionId(self.links);
        let connection = self.model.connected();

        self.process
            .handle(clock::at(self.now), Call::Accept(link, Protocol::Stomp));
        let bytes = self.with(number, |client, cx| client.connect(link, connection, cx));
        self.process
            .handle(clock::at(self.now), Call::Bytes(link, bytes.into()));
    }

    fn send_frame(&mut self, number: usize) {
        let bytes = self.with(number, workload::step);
        let link = self.clients[number].link.expect("it is connected");
        self.process
            .handle(clock::at(self.now), Call::Bytes(link, bytes.into()));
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
                Action::Disk(request) => self.waiting.push_back(request),
                Action::Bytes(link, bytes) => {
                    let number = self.owner(link);
                    let received = self.with(number, |client, cx| client.receive(&bytes, cx));
                    received.unwrap_or_else(|violation| panic!("{violation}"));
                }
                Action::Breach(violation) => panic!("{violation}"),
                Action::Close(link, closure) => self.close(link, closure == Closure::Orderly),
                Action::Deliver(protocol, expires) => {
                    let checked = time::on_dispatch(protocol, expires, clock::at(self.now));
                    checked.unwrap_or_else(|violation| panic!("{violation}"));
                }
                Action::Host(HostCommand::Exit(_) | HostCommand::Again) => {
                    panic!("nothing makes it end")
                }
                _ => {}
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
                self.process
                    .input(clock::at(self.now), Input::Disk(completion));
                self.execute_actions();
            }
        }
    }
}

/// A process that has just started.
fn start(seed: u128) -> Process {
    let configuration = Configuration {
        node: settings::node(None).into(),
        sites: Default::default(),
    };
    let setup = Setup {
        work_budget: turn_work::budget(seed),
        pair: Default::default(),
        acceptors: settings::acceptors(false),
        is_observed: true,
        planted: None,
    };
    let mut process = Process::new(configuration, Seed(seed), setup);
    process.input(clock::at(0), Input::Start);
    process
}

/// A broker that has recovered from this disk.
pub fn recover(disk: &mut Disk) -> Result<Process, String> {
    let now = clock::at(0);
    let mut process = start(7);
    while let Some(action) = process.actions.pop_front() {
        match action {
            Action::Disk(request) => {
                for completion in disk.serve(request) {
                    process.input(now, Input::Disk(completion));
                }
            }
            Action::Host(HostCommand::Open) => return Ok(process),
            Action::Notice(Notice::Damaged(why)) => return Err(why),
            Action::Host(HostCommand::Exit(_) | HostCommand::Again) => {
                return Err("it ended".to_owned());
            }
            _ => {}
        }
    }
    Err("it did not come to serve".to_owned())
}
