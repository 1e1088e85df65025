// SPDX-License-Identifier: Apache-2.0
//! The simulated arbiter of a pair: one witness or a set of voters, with their restarts and their slow or cut links.

use std::collections::BTreeMap;

use hind_ha::arbiter::identity::{Identity, IdentityQuestion};
use hind_ha::arbiter::{Answer, Asked, Question};
use hind_ha::identity::VoterSet;
use hind_ha::input::Input;
use hind_ha::quorum::pair_records::Records;
use hind_ha::quorum::proposer::{Next, Proposer};
use hind_ha::quorum::voter::{Ask, Asker, Reply, Voter};
use hind_model::time::Instant;

use super::{Deployment, HostEvent, Hosts, Incarnation};
use crate::simulator::clock::MILLISECOND;
use crate::simulator::planted::Planted;

/// The timeout of a request to the arbiter.
const REQUEST_TIMEOUT: u64 = 500 * MILLISECOND;
/// The nodes of a cluster that can vote.
const CLUSTER_VOTERS: usize = 5;

/// The voters of a pair.
#[derive(Debug, Default)]
pub(super) struct Arbiter {
    voters: Vec<Voter>,
    /// By voter, the node id of each pair.
    records: BTreeMap<usize, Records>,
    /// By voter and machine, the time before which nothing passes between them.
    cut_until: BTreeMap<(usize, usize), u64>,
    /// Each machine's request in progress.
    polls: BTreeMap<usize, Poll>,
}

/// The requests of one process to one voter set.
#[derive(Debug)]
struct Poll {
    of: Incarnation,
    proposer: Proposer,
    /// The indices of the voters that it asks.
    voters: Vec<usize>,
    /// The number of its latest step; unique within the run.
    step: u64,
    at: Instant,
    asker: Asker,
}

/// The envelope of a request to one voter, and of its reply.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    machine: usize,
    voter: usize,
    number: u64,
    asker: Asker,
}

/// The indices of the voters in this set.
fn numbers(voter_set: &VoterSet) -> Vec<usize> {
    let voters = voter_set.seats.iter().map(|index| index.parse());
    voters.collect::<Result<_, _>>().expect("seats are numbers")
}

impl<D: Deployment> Hosts<D> {
    /// Gives the node of a starting broker its voters, if it needs any: one witness or three, or the nodes of a cluster.
    pub(super) fn provide_arbiter(&mut self, at: usize) {
        let machine = &self.machines[at];
        let count = match machine.settings.as_ref().and_then(|it| it.pair.as_ref()) {
            Some(_) if self.layout.has_voters() => CLUSTER_VOTERS,
            Some(pair) if pair.isolation.is_none() => self.random.pick(&[1, 3]),
            _ => return,
        };
        let voters = &mut self.arbiters.entry(machine.broker.node).or_default().voters;
        if voters.is_empty() {
            voters.resize_with(count, Voter::default);
        }
    }

    fn arbiter(&mut self, at: usize) -> &mut Arbiter {
        let arbiter = self.arbiters.get_mut(&self.machines[at].broker.node);
        arbiter.expect("only a broker with an arbiter asks one")
    }

    fn cut_until(&mut self, step: Step) -> u64 {
        let cuts = &self.arbiter(step.machine).cut_until;
        cuts.get(&(step.voter, step.machine)).copied().unwrap_or(0)
    }

    /// Starts a request of a process. A request that times out may still take effect.
    pub(super) fn ask_arbiter(&mut self, of: Incarnation, asked: Asked) {
        if let Question::Identity(question) = asked.question {
            return self.ask_for_record(of, asked.at, question);
        }
        let (at, is_cluster) = (asked.at, self.layout.has_voters());
        let asker = Asker {
            node: asked.node,
            broker: asked.broker,
            electorate: asked.electorate.version,
        };
        let arbiter = self.arbiter(of.machine);
        let known = arbiter.polls.remove(&of.machine);
        let is_same = |poll: &Poll| (poll.of, poll.asker.electorate) == (of, asker.electorate);
        let mut poll = known.filter(is_same).unwrap_or_else(|| {
            let voters = match is_cluster {
                true => numbers(&asked.electorate),
                false => (0..arbiter.voters.len()).collect(),
            };
            Poll {
                of,
                proposer: Proposer::new(voters.len()),
                voters,
                step: 0,
                at,
                asker,
            }
        });
        (poll.at, poll.asker) = (at, asker);
        let ask = poll.proposer.begin(asked);
        arbiter.polls.insert(of.machine, poll);
        self.poll(of.machine, &ask);
        let timeout = Input::Arbiter(at, Answer::Unknown);
        self.input_at(self.now + REQUEST_TIMEOUT, of, timeout);
    }

    /// Reads or stores the record of a pair at the witnesses that the process reaches now.
    fn ask_for_record(&mut self, of: Incarnation, at: Instant, question: IdentityQuestion) {
        let (now, forgets) = (self.now, self.planted == Some(Planted::ForgetsPairs));
        let arbiter = self.arbiter(of.machine);
        let answers = (0..arbiter.voters.len()).map(|voter| {
            if arbiter.cut_until.get(&(voter, of.machine)) > Some(&now) {
                return Identity::Unknown;
            }
            let records = arbiter.records.entry(voter).or_default();
            records.extend(question.store.map(|node| (question.key, node)));
            let known = records
                .get(&question.key)
                .filter(|_| !forgets || question.store.is_some());
            known.copied().map_or(Identity::New, Identity::Node)
        });
        let answer = Identity::of_voters(question, &answers.collect::<Vec<_>>());
        self.input_at(
            now + MILLISECOND,
            of,
            Input::Arbiter(at, Answer::Identity(answer)),
        );
    }

    /// The operator deletes the record of a pair whose disks are all gone.
    pub(super) fn forget_pair(&mut self, node: usize) {
        if let Some(arbiter) = self.arbiters.get_mut(&node) {
            arbiter.records.clear();
        }
    }

    /// Sends the next step of a request to every voter.
    fn poll(&mut self, machine: usize, ask: &Ask) {
        let number = self.next_number();
        let Some(poll) = self.arbiter(machine).polls.get_mut(&machine) else {
            return;
        };
        poll.step = number;
        let asker = poll.asker;
        for voter in poll.voters.clone() {
            let step = Step {
                machine,
                voter,
                number,
                asker,
            };
            let mut after = self.random.between(20_000, 2 * MILLISECOND);
            if self.has_unsteady_voters && self.random.chance(2) {
                after += self.random.between(1, 3_000) * MILLISECOND;
            }
            let held = self.cut_until(step);
            let is_lost = held > self.now && self.random.chance(70);
            if !is_lost {
                let question = HostEvent::Question(Box::new((step, ask.clone())));
                self.at((self.now + after).max(held), question);
            }
        }
    }

    /// Whether a voter has a broker in the node's in-sync set that is none of its running ones.
    pub fn has_unknown_broker_in_sync(&self, node: usize) -> bool {
        let running =
            (self.brokers_of(node)).filter_map(|it| it.process.as_ref()?.node().identity());
        let voters = self
            .arbiters
            .get(&node)
            .into_iter()
            .flat_map(|it| &it.voters);
        let votes = voters.flat_map(Voter::votes);
        let registers = votes.filter_map(|(_, vote)| Some(&vote.accepted.as_ref()?.1));
        registers
            .flat_map(|it| &it.in_sync)
            .any(|id| running.clone().all(|it| it.broker_id != *id))
    }

    /// Delivers a request to a voter.
    pub(super) fn arbitrate(&mut self, step: Step, ask: Ask) {
        let now = Instant::from_nanos(self.now);
        let voter = &mut self.arbiter(step.machine).voters[step.voter];
        let Some((reply, changed)) = voter.ask(now, step.asker, ask) else {
            return;
        };
        self.counters.hit(match (reply.done, changed) {
            (true, true) => "arbiter.changed",
            (true, false) => "arbiter.renewed",
            (false, _) => "arbiter.refused",
        });
        if changed {
            let what = format_args!("makes voter {} store {:?}", step.voter, reply.vote);
            self.note(step.machine, what);
        }
        if self.cut_until(step) <= self.now {
            let after = self.random.between(20_000, 2 * MILLISECOND);
            self.later(after, HostEvent::Reply(Box::new((step, reply))));
        }
    }

    /// Delivers a voter's reply to the process that waits for it.
    pub(super) fn voted(&mut self, step: Step, reply: Reply) {
        let (of, machine) = (self.incarnation(step.machine), &self.machines[step.machine]);
        if machine.suspended.is_some() && machine.resumes_at > self.now {
            return self.at(
                machine.resumes_at,
                HostEvent::Reply(Box::new((step, reply))),
            );
        }
        if machine.process.is_some()
            && let Some(poll) = self.arbiter(step.machine).polls.get_mut(&step.machine)
            && (poll.of, poll.step) == (of, step.number)
            && let Some(index) = poll.voters.iter().position(|it| *it == step.voter)
        {
            let at = poll.at;
            match poll.proposer.on_reply(index, Some(reply)) {
                Next::Wait => {}
                Next::Ask(ask) => self.poll(step.machine, &ask),
                Next::Answer(answer) => self.input(of, Input::Arbiter(at, answer)),
            }
        }
    }

    /// Occasionally offers a node another voter set, or none.
    pub(super) fn propose_voters(&mut self, node: usize) {
        if !self.layout.has_voters() || !self.has_unsteady_voters || !self.random.chance(2) {
            return;
        }
        let mut voters = Vec::from_iter((0..CLUSTER_VOTERS).map(|it| it.to_string()));
        while voters.len() > 3 && self.random.chance(60) {
            voters.remove(self.random.index(voters.len()));
        }
        let voters = self.random.chance(85).then_some((voters, 3));
        let all = self.machines_of(node);
        let at = self.active(node).unwrap_or_else(|| self.random.pick(&all));
        self.counters.hit("arbiter.proposed");
        self.input(self.incarnation(at), Input::Voters(voters));
    }

    /// Restarts a voter of a node, if it has any, or cuts its links to some machines until this time.
    pub(super) fn disturb_voter(&mut self, node: usize, until: u64) {
        let machines = self.machines_of(node);
        let Some(arbiter) = self.arbiters.get_mut(&node) else {
            return;
        };
        self.has_unsteady_voters = true;
        let index = self.random.index(arbiter.voters.len());
        if self.random.chance(30) {
            let voter = &mut arbiter.voters[index];
            let votes = Vec::from_iter(voter.votes().map(|(node, vote)| (*node, vote.clone())));
            *voter = Voter::recovered(votes, Instant::from_nanos(self.now));
            return self.counters.hit("arbiter.restart");
        }
        let chosen = self.random.between(1, (1 << machines.len()) - 1);
        for (rank, machine) in machines.into_iter().enumerate() {
            if chosen >> rank & 1 == 1 {
                arbiter.cut_until.insert((index, machine), until);
            }
        }
        self.counters.hit("arbiter.cut");
    }

    /// Heals all links to voters.
    pub(super) fn steady_voters(&mut self) {
        self.has_unsteady_voters = false;
        for arbiter in self.arbiters.values_mut() {
            arbiter.cut_until.clear();
        }
    }
}
