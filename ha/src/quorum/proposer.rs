// SPDX-License-Identifier: Apache-2.0
//! The proposer: reads and changes one register over several [voters](super::voter) by two-phase ballots, as in Paxos.
//! The register's value is what a majority accepted. `ha/PROTOCOL.md`, §7.
//!
//! ```text
//! read     Look: a majority accepted one value in one ballot ─────────────────────▶ report it
//!          otherwise write the found value back, as below
//! change   Promise ─▶ the highest accepted value is the expected one ─▶ Accept ─▶ done
//!                     it is another one ─▶ Accept that, without a lease ────────▶ report it
//! renew    Accept in the standing ballot; after a higher promise, as for a change
//! ```
//! A witness is a set of one voter. Any two majorities share a voter, so a value that one accepted is found by the next,
//! and a lease that a majority granted excludes every other broker.

use std::time::Duration;

use super::majority;
use super::voter::{Ask, Ballot, Reply};
use crate::arbiter::{Answer, Asked, Question, Register};
use crate::lease::HELD;

/// The number of ballots after which a request is given up.
const ATTEMPTS: u32 = 4;
/// The invariant behind each `expect` on `Proposer::poll`.
const POLLING: &str = "a step belongs to a request that is still open";

/// What the host does after a voter's reply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Next {
    /// Wait for more replies.
    Wait,
    /// Send this to every voter, and drop the replies to earlier steps.
    Ask(Ask),
    /// The request is decided.
    Answer(Answer),
}

/// Runs the ballots of one broker for one node id.
///
/// *Invariants*: one request is open at a time; a ballot never proposes two values.
#[derive(Debug)]
pub struct Proposer {
    /// The highest ballot number seen.
    number: u64,
    /// The ballot and value that a majority last accepted from this proposer.
    standing: Option<(Ballot, Register)>,
    /// The last ballot in which an `Accept` was sent whose outcome is unknown.
    open: Option<Ballot>,
    poll: Option<Poll>,
    replies: Vec<Option<MaybeReply>>,
}

/// `None` for a voter that is unreachable.
type MaybeReply = Option<Reply>;

/// An open request, and its current step.
#[derive(Debug)]
struct Poll {
    asked: Asked,
    step: Phase,
    attempts: u32,
    /// The new value has been sent, so a voter may have accepted it.
    is_tried: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Phase {
    Looking,
    /// Waits for promises.
    Preparing(Ballot),
    /// Waits for the new value to be accepted.
    Changing(Ballot),
    /// Waits for the found value to be accepted again.
    Restoring(Ballot, Register),
}

impl Proposer {
    /// For a set of so many voters.
    pub fn new(voters: usize) -> Self {
        Self {
            number: 0,
            standing: None,
            open: None,
            poll: None,
            replies: vec![None; voters],
        }
    }

    /// Opens a request, and gives up any earlier one. Returns what to send to every voter.
    pub fn begin(&mut self, asked: Asked) -> Ask {
        let step = match (&asked.question, &self.standing) {
            (Question::Read | Question::Identity(_), _) => Phase::Looking,
            (Question::Set { expected, value }, Some((ballot, standing)))
                if expected.as_ref() == Some(value) && value == standing =>
            {
                Phase::Changing(*ballot)
            }
            (Question::Set { .. }, _) => Phase::Preparing(self.next_ballot(&asked)),
        };
        self.poll = Some(Poll {
            asked,
            step,
            attempts: 1,
            is_tried: false,
        });
        self.ask()
    }

    /// A voter has replied to the current step, or is unreachable (`None`).
    pub fn on_reply(&mut self, voter: usize, reply: MaybeReply) -> Next {
        if self.poll.is_none() {
            // A majority has already decided the request.
            return Next::Wait;
        }
        if let Some(Reply { vote, .. }) = &reply {
            let promised = vote.promised.map_or(0, |ballot| ballot.number);
            self.number = self.number.max(promised);
        }
        self.replies[voter] = Some(reply);
        let majority = majority(self.replies.len());
        let done = self.replies().filter(|reply| reply.done).count();
        let to_come = self.replies.iter().filter(|reply| reply.is_none()).count();
        if done >= majority {
            self.succeeded()
        } else if done + to_come < majority && (to_come == 0 || self.replies().count() >= majority)
        {
            self.failed()
        } else {
            Next::Wait
        }
    }

    fn replies(&self) -> impl Iterator<Item = &Reply> {
        self.replies.iter().flatten().flatten()
    }

    fn next_ballot(&mut self, asked: &Asked) -> Ballot {
        self.number = self.number.saturating_add(1);
        Ballot {
            number: self.number,
            broker: asked.broker,
        }
    }

    /// What to send to every voter in the current step.
    fn ask(&mut self) -> Ask {
        self.replies.fill(None);
        let poll = self.poll.as_mut().expect(POLLING);
        let (ballot, register, wanted) = match (&poll.step, &poll.asked.question) {
            (Phase::Preparing(ballot), _) => return Ask::Promise(*ballot),
            (Phase::Changing(ballot), Question::Set { value, .. }) => {
                poll.is_tried = true;
                (*ballot, value.clone(), true)
            }
            (Phase::Restoring(ballot, register), _) => (*ballot, register.clone(), false),
            (Phase::Looking, _) => return Ask::Look,
            (Phase::Changing(_), _) => {
                unreachable!("§7: a read proposes no new value")
            }
        };
        debug_assert!(
            self.standing
                .as_ref()
                .is_none_or(|it| it.0 != ballot || it.1 == register),
            "§7: a ballot never proposes two values"
        );
        self.open = self.open.max(Some(ballot));
        Ask::Accept {
            ballot,
            register,
            wanted,
        }
    }

    fn enter_step(&mut self, step: Phase) -> Next {
        self.poll.as_mut().expect(POLLING).step = step;
        Next::Ask(self.ask())
    }

    /// Starts a higher ballot, unless the attempts are used up.
    fn retry(&mut self) -> Next {
        let mut poll = self.poll.take().expect(POLLING);
        poll.attempts += 1;
        if poll.attempts > ATTEMPTS {
            return Next::Answer(Answer::Unknown);
        }
        let ballot = self.next_ballot(&poll.asked);
        self.poll = Some(poll);
        self.enter_step(Phase::Preparing(ballot))
    }

    fn answer(&mut self, answer: Answer) -> Next {
        self.poll = None;
        Next::Answer(answer)
    }

    fn stands(&mut self, register: Option<Register>) -> Next {
        let leased = self.leased();
        self.answer(Answer::Stands { register, leased })
    }

    /// A majority has done what the step asked.
    fn succeeded(&mut self) -> Next {
        let poll = self.poll.as_ref().expect(POLLING);
        match (poll.step.clone(), &poll.asked.question) {
            (Phase::Looking, _) => self.on_read_majority(),
            (Phase::Preparing(ballot), question) => {
                let found = self.highest().map(|(_, register)| register.clone());
                match question {
                    Question::Set { expected, value }
                        if *expected == found || poll.is_tried && found.as_ref() == Some(value) =>
                    {
                        self.enter_step(Phase::Changing(ballot))
                    }
                    _ => match found {
                        Some(found) => self.enter_step(Phase::Restoring(ballot, found)),
                        // There is no value to write back.
                        None => self.stands(None),
                    },
                }
            }
            (Phase::Changing(ballot), Question::Set { value, .. }) => {
                self.standing = Some((ballot, value.clone()));
                self.open = None;
                self.answer(Answer::Done { trusted: HELD })
            }
            (Phase::Restoring(_, register), _) => {
                self.open = None;
                self.stands(Some(register))
            }
            (Phase::Changing(_), _) => {
                unreachable!("§7: a read proposes no new value")
            }
        }
    }

    /// A majority has reported its state.
    fn on_read_majority(&mut self) -> Next {
        let majority = majority(self.replies.len());
        let highest = self.highest().cloned();
        let ballot = highest.as_ref().map(|(ballot, _)| *ballot);
        let same = self.replies().filter(|reply| accepted_in(reply) == ballot);
        let is_accepted = same.count() >= majority;
        if is_accepted && ballot >= self.open || self.leased().is_some() && self.is_settled() {
            return self.stands(highest.map(|(_, register)| register));
        }
        if self.leased().is_some() {
            return self.answer(Answer::Unknown);
        }
        self.retry()
    }

    /// No majority can do what the step asked.
    fn failed(&mut self) -> Next {
        let majority = majority(self.replies.len());
        let answered = self.replies().count();
        let is_looking = self.poll.as_ref().expect(POLLING).step == Phase::Looking;
        if answered < majority {
            return self.answer(Answer::Unknown);
        }
        if self.leased().is_some() {
            // The lease's holder continues. An earlier `Accept` of this broker may still take effect unless it is
            // superseded.
            if !self.is_settled() {
                return self.answer(Answer::Unknown);
            }
            let highest = self.highest().map(|(_, register)| register.clone());
            return self.stands(highest);
        }
        match is_looking {
            true => self.answer(Answer::Unknown),
            false => self.retry(),
        }
    }

    /// What was accepted in the highest ballot.
    fn highest(&self) -> Option<&(Ballot, Register)> {
        let accepted = self
            .replies()
            .filter_map(|reply| reply.vote.accepted.as_ref());
        accepted.max_by_key(|(ballot, _)| *ballot)
    }

    /// Whether no earlier `Accept` of this proposer can still take effect: a majority has accepted a later ballot.
    fn is_settled(&self) -> bool {
        let majority = majority(self.replies.len());
        let later = self
            .replies()
            .filter(|reply| accepted_in(reply) > self.open);
        self.open.is_none() || later.count() >= majority
    }

    /// How long it takes until a majority of the voters has no foreign lease.
    fn leased(&self) -> Option<Duration> {
        let leases = self.replies().map(|reply| reply.leased.unwrap_or_default());
        let mut leases: Vec<_> = leases.collect();
        leases.sort_unstable();
        let free = leases.get(majority(self.replies.len()) - 1).copied();
        free.filter(|time| !time.is_zero())
    }
}

fn accepted_in(reply: &Reply) -> Option<Ballot> {
    reply.vote.accepted.as_ref().map(|(ballot, _)| *ballot)
}

#[cfg(test)]
mod tests {
    use super::super::sample::{A, B, NODE, asker, at, held_by};
    use super::*;
    use crate::identity::{BrokerId, VoterSet};
    use crate::quorum::voter::Voter;

    fn set(expected: Option<Register>, value: Register) -> Question {
        Question::Set { expected, value }
    }

    fn stands(register: Register, leased: Option<u64>) -> Answer {
        Answer::Stands {
            register: Some(register),
            leased: leased.map(Duration::from_millis),
        }
    }

    const DONE: Answer = Answer::Done { trusted: HELD };

    /// Runs a request against the reachable voters.
    fn ask(
        voters: &mut [Voter; 3],
        reach: [bool; 3],
        now: u64,
        proposer: &mut Proposer,
        question: Question,
        broker: BrokerId,
    ) -> Answer {
        let mut ask = proposer.begin(Asked {
            at: at(now),
            node: NODE,
            broker,
            electorate: VoterSet::default(),
            question,
        });
        let asker = asker(broker, 0);
        'step: loop {
            for (number, voter) in voters.iter_mut().enumerate() {
                let reply = reach[number].then(|| voter.ask(at(now), asker, ask.clone()));
                match proposer.on_reply(number, reply.flatten().map(|(reply, _)| reply)) {
                    Next::Wait => {}
                    Next::Ask(next) => {
                        ask = next;
                        continue 'step;
                    }
                    Next::Answer(answer) => return answer,
                }
            }
            panic!("every voter has answered {ask:?}");
        }
    }

    #[test]
    fn a_value_that_one_majority_accepted_is_found_by_another_majority() {
        let mut voters = <[Voter; 3]>::default();
        let (mut a, mut b) = (Proposer::new(3), Proposer::new(3));
        let first = held_by(A, 1);
        let begin = set(None, first.clone());
        assert_eq!(
            ask(&mut voters, [true, true, false], 0, &mut a, begin, A),
            DONE
        );
        let found = ask(
            &mut voters,
            [false, true, true],
            1,
            &mut b,
            Question::Read,
            B,
        );
        assert_eq!(found, stands(first.clone(), Some(1_580)));
        let claim = set(Some(first.clone()), held_by(B, 2));
        let reach = [false, true, true];
        assert_eq!(
            ask(&mut voters, reach, 2, &mut b, claim.clone(), B),
            stands(first.clone(), Some(1_579))
        );
        assert_eq!(ask(&mut voters, reach, 1_581, &mut b, claim, B), DONE);
        let renewal = set(Some(first.clone()), first);
        assert_eq!(
            ask(&mut voters, [true; 3], 1_582, &mut a, renewal, A),
            stands(held_by(B, 2), Some(1_580))
        );
    }

    #[test]
    fn without_a_majority_nothing_is_known() {
        let mut voters = <[Voter; 3]>::default();
        let mut a = Proposer::new(3);
        let begin = set(None, held_by(A, 1));
        assert_eq!(
            ask(&mut voters, [true, false, false], 0, &mut a, begin, A),
            Answer::Unknown
        );
        assert_eq!(
            ask(
                &mut voters,
                [true, false, false],
                0,
                &mut a,
                Question::Read,
                A
            ),
            Answer::Unknown
        );
    }

    #[test]
    fn a_value_that_only_one_voter_accepted_never_returns_once_superseded() {
        let mut voters = <[Voter; 3]>::default();
        let (mut a, mut b) = (Proposer::new(3), Proposer::new(3));
        let first = held_by(A, 1);
        ask(
            &mut voters,
            [true; 3],
            0,
            &mut a,
            set(None, first.clone()),
            A,
        );
        // The claim reaches one voter only: a majority has promised, and then fallen silent.
        let question = set(Some(first.clone()), held_by(B, 2));
        let asked = Asked {
            at: at(2_000),
            node: NODE,
            broker: B,
            electorate: VoterSet::default(),
            question,
        };
        let promise = b.begin(asked);
        for (number, voter) in voters.iter_mut().enumerate() {
            let reply = voter.ask(at(2_000), asker(B, 0), promise.clone());
            if let Next::Ask(accept) = b.on_reply(number, reply.map(|(reply, _)| reply)) {
                assert!(
                    voters[2]
                        .ask(at(2_000), asker(B, 0), accept)
                        .is_some_and(|(reply, _)| reply.done)
                );
                break;
            }
        }
        // No later ballot has superseded the claim yet, so it may still take effect.
        let renewal = set(Some(first.clone()), first.clone());
        let before = ask(
            &mut voters,
            [true, true, false],
            2_001,
            &mut a,
            renewal.clone(),
            A,
        );
        assert_eq!(before, DONE);
        let read = ask(
            &mut voters,
            [false, true, true],
            2_002,
            &mut b,
            Question::Read,
            B,
        );
        assert_eq!(read, Answer::Unknown, "only one voter has superseded it");
        let read = ask(&mut voters, [true; 3], 2_003, &mut b, Question::Read, B);
        assert_eq!(read, stands(first.clone(), Some(1_579)));
        assert_eq!(
            ask(&mut voters, [false, true, true], 3_582, &mut a, renewal, A),
            DONE
        );
    }
}
