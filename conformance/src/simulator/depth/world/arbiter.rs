// SPDX-License-Identifier: Apache-2.0
//! The simulated arbiter of a pair: one witness or a set of voters, with their restarts and their slow or cut links.

use hind_ha::arbiter::{Answer, Asked};
use hind_ha::identity::VoterSet;
use hind_ha::input::Input;
use hind_ha::quorum::proposer::{Next, Proposer};
use hind_ha::quorum::voter::{Ask, Asker, Reply, Voter};
use hind_model::time::Instant;

use super::layout::{MACHINES_MAX, has_cluster};
use super::{Phase, World, WorldEvent, clocks};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;

/// The timeout of a request to the arbiter.
const REQUEST_TIMEOUT: u64 = 500 * MILLISECOND;

/// The voters of a pair, and each machine's request in progress.
#[derive(Debug, Default)]
pub(super) struct Arbiter {
    hosts: Vec<VoterHost>,
    /// The voters are brokers of the pair's cluster, which the pair must discover first.
    pub is_cluster: bool,
    /// Each machine's request in progress.
    polls: [Option<Poll>; MACHINES_MAX],
    /// The first step number of the latest poll, so that replies to earlier polls are not mistaken for its own.
    steps: u64,
}

/// The indices of the voters in this set.
fn numbers(voter_set: &VoterSet) -> Vec<usize> {
    let voters = voter_set.seats.iter().map(|index| index.parse());
    voters.collect::<Result<_, _>>().expect("seats are numbers")
}

/// A voter, and the state of its links to the machines.
#[derive(Debug, Default)]
struct VoterHost {
    voter: Voter,
    /// Nothing passes between it and a machine before then.
    cut_until: [u64; MACHINES_MAX],
}

/// The requests of one process to one voter set.
#[derive(Debug)]
struct Poll {
    incarnation: u64,
    voters: Proposer,
    /// The indices of the voters that it asks.
    hosts: Vec<usize>,
    /// The number of its latest step.
    step: u64,
    at: Instant,
    asker: Asker,
}

/// A request or a reply in flight between a machine and one voter.
#[derive(Clone, Debug)]
pub(super) struct Step<T> {
    machine: usize,
    incarnation: u64,
    host: usize,
    number: u64,
    asker: Asker,
    payload: T,
}

impl Arbiter {
    /// One witness or three; or five brokers of a cluster that can vote.
    pub fn of(seed: u64) -> Self {
        let is_cluster = has_cluster(seed);
        let voters = if is_cluster {
            5
        } else {
            [1, 3][seed as usize % 2]
        };
        Self {
            hosts: std::iter::repeat_with(VoterHost::default)
                .take(voters)
                .collect(),
            is_cluster,
            ..Self::default()
        }
    }

    /// Heals all links.
    pub fn stop_faults(&mut self) {
        self.hosts
            .iter_mut()
            .for_each(|host| host.cut_until = [0; MACHINES_MAX]);
    }
}

impl World {
    /// Starts a request of the current process. A request that times out may still take effect.
    pub(super) fn ask_arbiter(&mut self, asked: Asked) {
        let (number, incarnation) = (self.machine.number, self.machine.incarnation);
        let at = asked.at;
        let asker = Asker {
            node: asked.node,
            broker: asked.broker,
            electorate: asked.electorate.version,
        };
        let known = self.arbiter.polls[number].take();
        let is_same = |poll: &Poll| {
            (poll.incarnation, poll.asker.electorate) == (incarnation, asker.electorate)
        };
        let mut poll = known.filter(is_same).unwrap_or_else(|| {
            let hosts = match self.arbiter.is_cluster {
                true => numbers(&asked.electorate),
                false => (0..self.arbiter.hosts.len()).collect(),
            };
            self.arbiter.steps += 1_000_000;
            Poll {
                incarnation,
                voters: Proposer::new(hosts.len()),
                hosts,
                step: self.arbiter.steps,
                at,
                asker,
            }
        });
        (poll.at, poll.asker) = (at, asker);
        let ask = poll.voters.begin(asked);
        self.arbiter.polls[number] = Some(poll);
        self.poll(number, &ask);
        let never = WorldEvent::Answer(incarnation, at, Box::new(Answer::Unknown));
        self.later(REQUEST_TIMEOUT, never);
    }

    /// Sends the next step of a request to every voter.
    fn poll(&mut self, machine: usize, ask: &Ask) {
        let Some(poll) = &mut self.arbiter.polls[machine] else {
            return;
        };
        poll.step += 1;
        let step = Step {
            machine,
            incarnation: poll.incarnation,
            host: 0,
            number: poll.step,
            asker: poll.asker,
            payload: ask.clone(),
        };
        for host in poll.hosts.clone() {
            let mut after = self.random.between(20_000, 2 * MILLISECOND);
            if self.random.chance(2) {
                after += self.random.between(1, 3_000) * MILLISECOND;
            }
            let held = self.arbiter.hosts[host].cut_until[machine];
            let is_lost = held > self.now && self.random.chance(70);
            if !is_lost {
                let there = (self.now + after).max(held);
                let step = Step {
                    host,
                    ..step.clone()
                };
                self.at(there, WorldEvent::Question(Box::new(step)));
            }
        }
    }

    /// Delivers a request to a voter.
    pub(super) fn arbitrate(&mut self, step: Step<Ask>) {
        let now = clocks(self).monotonic;
        let host = &mut self.arbiter.hosts[step.host];
        let answer = host.voter.ask(now, step.asker, step.payload);
        let Some((reply, changed)) = answer else {
            return;
        };
        self.counters.hit(match (reply.done, changed) {
            (true, true) => "arbiter.changed",
            (true, false) => "arbiter.renewed",
            (false, _) => "arbiter.refused",
        });
        if changed {
            self.trace.line(
                self.now,
                format_args!("arbiter {}", step.host),
                format_args!("{:?}", reply.vote),
            );
        }
        if host.cut_until[step.machine] <= self.now {
            let after = self.random.between(20_000, 2 * MILLISECOND);
            let reply = Step {
                machine: step.machine,
                incarnation: step.incarnation,
                host: step.host,
                number: step.number,
                asker: step.asker,
                payload: reply,
            };
            self.later(after, WorldEvent::Reply(step.incarnation, Box::new(reply)));
        }
    }

    /// Delivers a voter's reply to the current process.
    pub(super) fn voted(&mut self, step: Step<Reply>) -> Result<(), Violation> {
        let poll = self.arbiter.polls[step.machine].as_mut();
        let Some(poll) =
            poll.filter(|poll| (poll.incarnation, poll.step) == (step.incarnation, step.number))
        else {
            return Ok(());
        };
        let at = poll.at;
        let Some(index) = poll.hosts.iter().position(|host| *host == step.host) else {
            return Ok(());
        };
        match poll.voters.on_reply(index, Some(step.payload)) {
            Next::Wait => Ok(()),
            Next::Ask(ask) => {
                self.poll(step.machine, &ask);
                Ok(())
            }
            Next::Answer(answer) => self.arbitrated(at, answer),
        }
    }

    /// Delivers the arbiter's answer, or a timeout, to the current process.
    pub(super) fn arbitrated(&mut self, at: Instant, answer: Answer) -> Result<(), Violation> {
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) => {
                process.input(now, Input::Arbiter(at, answer));
                self.execute_actions()
            }
            None => Ok(()),
        }
    }

    /// Occasionally offers the current broker another voter set, or none.
    pub(super) fn propose(&mut self) -> Result<(), Violation> {
        if !self.arbiter.is_cluster || self.phase != Phase::Work || !self.random.chance(2) {
            return Ok(());
        }
        let mut voters: Vec<_> = (0..self.arbiter.hosts.len())
            .map(|host| host.to_string())
            .collect();
        while voters.len() > 3 && self.random.chance(60) {
            let left = self.random.between(0, voters.len() as u64 - 1) as usize;
            voters.remove(left);
        }
        let voters = self.random.chance(85).then_some(voters);
        let now = clocks(self);
        match &mut self.machine.process {
            Some(process) if self.machine.suspended.is_none() => {
                process.input(now, Input::Voters(voters.map(|voters| (voters, 3))));
                self.counters.hit("arbiter.proposed");
                self.execute_actions()
            }
            _ => Ok(()),
        }
    }

    /// Restarts a voter, or cuts its link to some machines for a while.
    pub(super) fn inject_arbiter_fault(&mut self) {
        let now = clocks(self).monotonic;
        let host = self.random.between(0, self.arbiter.hosts.len() as u64 - 1) as usize;
        if self.random.chance(30) {
            let host = &mut self.arbiter.hosts[host];
            let votes = host.voter.votes().map(|(node, vote)| (*node, vote.clone()));
            host.voter = Voter::recovered(votes.collect::<Vec<_>>(), now);
            return self.counters.hit("arbiter.restart");
        }
        let until = self.now + self.random.between(5, 6_000) * MILLISECOND;
        for machine in self.layout.some_machines(&mut self.random) {
            self.arbiter.hosts[host].cut_until[machine] = until;
        }
        self.counters.hit("arbiter.cut");
    }
}
