// SPDX-License-Identifier: Apache-2.0
//! The simulated arbiter: one voter, three, or the voters of a cluster. Voters restart, requests are late, and replies
//! are lost.

use hind_engine::journal::Branch;
use hind_ha::arbiter::{Answer, Asked, Question, Register};
use hind_ha::identity::{BrokerId, Mark, NodeId, VoterSet};
use hind_ha::pair::{Order, Pair};
use hind_ha::policy::MergePolicy;
use hind_ha::quorum::proposer::{Next, Proposer};
use hind_ha::quorum::voter::{Ask, Asker, Reply, Vote, Voter};
use hind_model::random::Random;
use hind_model::time::Instant;

use super::broker::Broker;
use super::flaw::Flaw;

/// Whoever asks gives up by then, in milliseconds.
const TIMEOUT: u64 = 400;
/// The one that the pair serves.
const NODE: NodeId = NodeId([9; 16]);

/// A voter, and how it is reached.
#[derive(Debug, Default)]
struct VoterHost {
    voter: Voter,
    /// What was written down before the last change: what it comes up with if it does not write first.
    before: Vote,
    /// Nothing passes between it and this side.
    cut: [bool; 2],
}

/// One side's question.
#[derive(Debug)]
struct Pending {
    until: u64,
    asked: Asked,
}

/// On its way to a voter, or back: when it arrives, which voter, which side, the number of the step.
#[derive(Debug)]
struct InFlight<T>(u64, usize, usize, u64, T);

#[derive(Debug)]
pub struct Arbiter {
    hosts: Vec<VoterHost>,
    /// By which list each side asks, and which hosts that names.
    lists: [(u64, Vec<usize>); 2],
    voters: [Proposer; 2],
    pending: [Option<Pending>; 2],
    /// The number of each side's latest step.
    steps: [u64; 2],
    questions: Vec<InFlight<(Asker, Ask)>>,
    answers: Vec<InFlight<Reply>>,
    random: Random,
}

fn clock(now: u64) -> Instant {
    Instant::from_nanos(now * 1_000_000)
}

impl Arbiter {
    pub fn new(seats: usize, random: Random) -> Self {
        let hosts = std::iter::repeat_with(VoterHost::default);
        let all = (0, (0..seats).collect::<Vec<_>>());
        Self {
            lists: [all.clone(), all],
            hosts: hosts.take(seats).collect(),
            voters: [Proposer::new(seats), Proposer::new(seats)],
            pending: [None, None],
            steps: [0; 2],
            questions: Vec::new(),
            answers: Vec::new(),
            random,
        }
    }

    /// Something goes wrong between a side and one of them, or with one of them; what.
    pub fn trouble(&mut self, now: u64, side: usize, flaw: Option<Flaw>) -> Option<String> {
        let mut one_in = |n: u64| self.random.number().is_multiple_of(n);
        let (cuts, restarts) = (one_in(4_000), one_in(5_000));
        let voter = self.random.number() as usize % self.hosts.len();
        if cuts {
            self.hosts[voter].cut[side] = true;
            return Some(format!("{side} does not reach voter {voter}"));
        }
        if restarts {
            self.restart(voter, now, flaw);
            return Some(format!("voter {voter} restarts"));
        }
        None
    }

    /// Every voter is within reach.
    pub fn heal(&mut self) {
        self.hosts.iter_mut().for_each(|host| host.cut = [false; 2]);
    }

    /// The process on that side is a new one: nobody waits for what was asked before.
    pub fn forget(&mut self, side: usize) {
        self.voters[side] = Proposer::new(self.lists[side].1.len());
        self.pending[side] = None;
        self.steps[side] += 1;
    }

    pub fn ask(
        &mut self,
        now: u64,
        side: usize,
        who: (BrokerId, &VoterSet),
        asked: (Instant, Question),
        flaw: Option<Flaw>,
    ) {
        let (at, question) = asked;
        let (who, electorate) = who;
        if self.lists[side].0 != electorate.version {
            let seats = electorate.seats.iter().map(|voter| voter.parse());
            let seats = seats.collect::<Result<_, _>>().expect("seats have numbers");
            self.lists[side] = (electorate.version, seats);
            self.forget(side);
        }
        let asked = Asked {
            at,
            node: NODE,
            broker: who,
            electorate: electorate.clone(),
            question: mutate_request(question, who, flaw),
        };
        let ask = self.voters[side].begin(asked.clone());
        let until = now + TIMEOUT;
        self.pending[side] = Some(Pending { until, asked });
        self.put(now, side, &ask);
    }

    /// A step of one side goes to every voter.
    fn put(&mut self, now: u64, side: usize, ask: &Ask) {
        self.steps[side] += 1;
        let Some(Pending { asked, .. }) = &self.pending[side] else {
            return;
        };
        let asker = Asker {
            node: NODE,
            broker: asked.broker,
            electorate: asked.electorate.version,
        };
        for voter in &self.lists[side].1 {
            let mut at = now + 1 + self.random.number() % 5;
            if self.random.number().is_multiple_of(60) {
                // It takes its time, maybe longer than anybody waits for it.
                at += self.random.number() % 3_000;
            }
            let question = (asker, ask.clone());
            self.questions
                .push(InFlight(at, *voter, side, self.steps[side], question));
        }
    }

    /// It is killed, and comes up again at once.
    fn restart(&mut self, voter: usize, now: u64, flaw: Option<Flaw>) {
        let host = &mut self.hosts[voter];
        let kept = match flaw {
            Some(Flaw::PromiseVolatile) => std::mem::take(&mut host.before),
            _ => host.vote(),
        };
        let granted = match flaw {
            // As if it had come up long ago.
            Some(Flaw::WitnessNoGrace) => 0,
            _ => now,
        };
        host.voter = Voter::recovered([(NODE, kept)], clock(granted));
    }

    /// What reaches each side by now.
    pub fn step(&mut self, now: u64, flaw: Option<Flaw>) -> Vec<(usize, Instant, Answer)> {
        let due = self.questions.extract_if(.., |way| way.0 <= now);
        for InFlight(at, voter, side, step, (who, ask)) in due.collect::<Vec<_>>() {
            let host = &mut self.hosts[voter];
            if host.cut[side] {
                // What is held up on the way arrives when it can, or not at all.
                if at.is_multiple_of(3) {
                    self.questions
                        .push(InFlight(now + 200, voter, side, step, (who, ask)));
                }
                continue;
            }
            let reply = host.answer(now, who, ask, flaw);
            let back = reply.map(|reply| InFlight(now + 1 + at % 4, voter, side, step, reply));
            self.answers.extend(back);
        }
        let mut heard = Vec::new();
        let due = self.answers.extract_if(.., |way| way.0 <= now);
        for InFlight(_, voter, side, step, reply) in due.collect::<Vec<_>>() {
            if step == self.steps[side] && !self.hosts[voter].cut[side] {
                heard.extend(self.on_reply(now, side, voter, &reply, flaw));
            }
        }
        for side in 0..2 {
            if let Some(tired) = self.pending[side].take_if(|it| it.until <= now) {
                self.steps[side] += 1;
                heard.push((side, tired.asked.at, Answer::Unknown));
            }
        }
        heard
    }

    fn on_reply(
        &mut self,
        now: u64,
        side: usize,
        voter: usize,
        reply: &Reply,
        flaw: Option<Flaw>,
    ) -> Option<(usize, Instant, Answer)> {
        let voters = &mut self.voters[side];
        let list = &self.lists[side].1;
        let number = list.iter().position(|host| *host == voter)?;
        let mut next = voters.on_reply(number, Some(reply.clone()));
        for other in 0..list.len() {
            if flaw == Some(Flaw::OneVoteEnough) && next == Next::Wait {
                next = voters.on_reply(other, Some(reply.clone()));
            }
        }
        match next {
            Next::Wait => {}
            Next::Ask(ask) => self.put(now, side, &ask),
            Next::Answer(answer) => {
                let pending = self.pending[side].take()?;
                self.steps[side] += 1;
                if let Some(asked) = blind_retry(&pending.asked, &answer, flaw) {
                    let ask = self.voters[side].begin(asked.clone());
                    self.pending[side] = Some(Pending { asked, ..pending });
                    self.put(now, side, &ask);
                    return None;
                }
                let who = pending.asked.broker;
                return Some((side, pending.asked.at, mutate_answer(answer, who, flaw)));
            }
        }
        None
    }
}

impl VoterHost {
    fn vote(&self) -> Vote {
        let vote = self.voter.votes().next();
        vote.map(|(_, vote)| vote.clone()).unwrap_or_default()
    }

    fn answer(&mut self, now: u64, mut who: Asker, ask: Ask, flaw: Option<Flaw>) -> Option<Reply> {
        let before = self.vote();
        if flaw == Some(Flaw::SeatIgnoresGrant) {
            self.voter = Voter::recovered([(NODE, before.clone())], clock(0));
        }
        if flaw == Some(Flaw::OldListsCount) {
            who.electorate = 0;
        }
        let (reply, changed) = self.voter.ask(clock(now), who, ask)?;
        if changed {
            self.before = before;
        }
        Some(reply)
    }
}

/// What somebody without a rule asks.
fn mutate_request(question: Question, who: BrokerId, flaw: Option<Flaw>) -> Question {
    match question {
        Question::Set {
            expected: Some(before),
            value,
        } if flaw == Some(Flaw::ShrinkLocalOnly)
            && value.holder == who
            && before.in_sync.len() > value.in_sync.len() =>
        {
            // It is done, it says, and nothing stands there but what was.
            Question::Set {
                value: before.clone(),
                expected: Some(before),
            }
        }
        question => question,
    }
}

/// What somebody without a rule asks again when something else stands there than was expected.
fn blind_retry(asked: &Asked, answer: &Answer, flaw: Option<Flaw>) -> Option<Asked> {
    let (
        Question::Set { expected, value },
        Answer::Stands {
            register,
            leased: None,
        },
    ) = (&asked.question, answer)
    else {
        return None;
    };
    let epoch = |register: &Option<Register>| register.as_ref().map(|it| it.epoch);
    let is_blind = match flaw {
        Some(Flaw::BlindCas) => true,
        // They expect what they believe.
        Some(Flaw::StaleCandidate) => epoch(expected) == epoch(register),
        _ => false,
    };
    (is_blind && register != expected).then(|| Asked {
        question: Question::Set {
            expected: register.clone(),
            value: value.clone(),
        },
        ..asked.clone()
    })
}

/// What somebody without a rule makes of an answer.
fn mutate_answer(answer: Answer, who: BrokerId, flaw: Option<Flaw>) -> Answer {
    let Answer::Stands {
        register: Some(mut register),
        leased,
    } = answer
    else {
        return answer;
    };
    if flaw == Some(Flaw::StaleCandidate) {
        register.in_sync = vec![who];
    }
    Answer::Stands {
        register: Some(register),
        leased,
    }
}

/// What a broker of this mark does when it comes up and the arbiter knows nothing of its node id.
fn asked_of_an_empty_arbiter(mark: Mark) -> Vec<Order> {
    let mut broker = Broker::new(0, 0, None, MergePolicy::Auto);
    broker.begin(Branch::default());
    broker.disk.mark = mark;
    broker.start();
    let orders = broker.turn(1, Pair::recovered);
    let asked = orders.iter().find_map(|order| match order {
        Order::Arbiter(at, Question::Read) => Some(*at),
        _ => None,
    });
    let nothing = Answer::Stands {
        register: None,
        leased: None,
    };
    let at = asked.expect("it asks what stands there");
    broker.turn(2_000, |pair, view| pair.arbitrated(at, nothing, view))
}

#[test]
fn only_a_sole_broker_claims_an_empty_register_without_its_peer() {
    let claims = |orders: &[Order]| {
        let mut orders = orders.iter();
        orders.any(|order| matches!(order, Order::Arbiter(_, Question::Set { .. })))
    };
    assert!(claims(&asked_of_an_empty_arbiter(Mark::Sole)));
    assert!(!claims(&asked_of_an_empty_arbiter(Mark::In)));
    assert!(!claims(&asked_of_an_empty_arbiter(Mark::Out)));
}
