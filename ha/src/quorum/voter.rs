// SPDX-License-Identifier: Apache-2.0
//! One voter: the state that a witness or a voting broker keeps for each node id. `docs/ha-protocol.md`, §7.
//!
//! A seat compares ballots and counts time. That there is one register behind all seats is what the
//! [`voters`](super::proposer) make of it.

use std::collections::BTreeMap;
use std::time::Duration;

use hind_model::time::Instant;

use crate::arbiter::Register;
use crate::identity::{BrokerId, NodeId};
use crate::lease::GRANTED;

#[doc(hidden)]
pub use crate::compat::voter::*;

/// More node ids get no answer: whoever made them up is not to fill the memory.
pub const NODES_MAX: usize = 10_000;

/// An attempt to change a register: the higher one wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ballot {
    /// Counts up whenever somebody has to begin anew.
    pub number: u64,
    /// Whose it is; decides between equal numbers.
    pub broker: BrokerId,
}

/// Who asks, and for whom.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Asker {
    /// About whom.
    pub node: NodeId,
    /// Who.
    pub broker: BrokerId,
    /// The version of the [list of seats](crate::identity::VoterSet) by which it does so.
    pub electorate: u64,
}

/// What a seat has written down about a node id.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Vote {
    /// By which list of seats. What was said by an older one is of no use by this one, and nobody else is asked by it.
    pub electorate: u64,
    /// Nothing below this is accepted any more.
    pub promised: Option<Ballot>,
    /// What was accepted last, and in which ballot.
    pub accepted: Option<(Ballot, Register)>,
}

/// What a seat is asked to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ask {
    /// Nothing but to say what it knows.
    Look,
    /// To accept nothing below this ballot any more.
    Promise(Ballot),
    /// To accept this.
    Accept {
        /// In this ballot.
        ballot: Ballot,
        /// This value.
        register: Register,
        /// The asker wants it so, and the lease with it if it is the holder. Otherwise it only passes on what was found.
        wanted: bool,
    },
}

/// What a seat says, whatever it was asked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// It has done so.
    pub done: bool,
    /// What it has written down by now.
    pub vote: Vote,
    /// Somebody else's lease runs for so long.
    pub leased: Option<Duration>,
}

#[derive(Clone, Debug, Default)]
struct NodeVote {
    vote: Vote,
    /// Whose lease runs, and until when.
    lease: Option<(BrokerId, Instant)>,
}

/// What one seat knows of all node ids.
///
/// *Invariants*: what was promised and accepted never falls; a lease is granted to one broker at a time, and outlives what its
/// holder makes of it, whatever their clocks do; one that was granted before the process came up counts as granted at that
/// moment.
#[derive(Clone, Debug, Default)]
pub struct Voter {
    nodes: BTreeMap<NodeId, NodeVote>,
}

impl Voter {
    /// One that comes up with what was written down.
    pub fn recovered(votes: impl IntoIterator<Item = (NodeId, Vote)>, now: Instant) -> Self {
        let nodes = votes.into_iter().map(|(node, vote)| {
            let holder = vote.accepted.as_ref().map(|(_, register)| register.holder);
            let lease = holder.map(|holder| (holder, now.after(GRANTED)));
            (node, NodeVote { vote, lease })
        });
        Self {
            nodes: nodes.collect(),
        }
    }

    /// What has to be written down.
    pub fn votes(&self) -> impl Iterator<Item = (&NodeId, &Vote)> {
        self.nodes.iter().map(|(node, entry)| (node, &entry.vote))
    }

    /// The answer to `broker`, and whether [`votes`](Self::votes) have changed: then they have to be durable before it is
    /// given. `None`: there is no room for another node id, or others vote on this one by now.
    pub fn ask(&mut self, now: Instant, asker: Asker, ask: Ask) -> Option<(Reply, bool)> {
        let Asker {
            node,
            broker,
            electorate,
        } = asker;
        let known = self.nodes.get(&node);
        let before = known.map(|entry| entry.vote.clone()).unwrap_or_default();
        if before.electorate > electorate {
            return None;
        }
        if before.electorate < electorate || known.is_none() {
            if ask == Ask::Look {
                let leased = known.and_then(|entry| entry.leased(broker, now));
                return Some((NodeVote::default().reply(true, leased), false));
            }
            if known.is_none() && self.nodes.len() >= NODES_MAX {
                return None;
            }
        }
        let entry = self.nodes.entry(node).or_default();
        let leased = entry.leased(broker, now);
        if entry.vote.electorate < electorate {
            if leased.is_some() {
                // Whoever serves has to hear of a new list first, or it would lose its lease to somebody's word.
                return Some((NodeVote::default().reply(false, leased), false));
            }
            entry.vote = Vote {
                electorate,
                ..Vote::default()
            };
        }
        let done = match ask {
            Ask::Look => true,
            Ask::Promise(ballot) => {
                let may = leased.is_none() && Some(ballot) > entry.vote.promised;
                if may {
                    entry.vote.promised = Some(ballot);
                }
                may
            }
            Ask::Accept {
                ballot,
                register,
                wanted,
            } => {
                let may = !(wanted && leased.is_some()) && Some(ballot) >= entry.vote.promised;
                if may {
                    entry.accept(ballot, register, wanted.then_some((broker, now)));
                }
                may
            }
        };
        assert!(
            (entry.vote.electorate, entry.vote.promised) >= (before.electorate, before.promised),
            "§10 seat_monotone: a voter's promise never falls within one voter set"
        );
        let changed = entry.vote != before;
        Some((entry.reply(done, leased), changed))
    }
}

impl NodeVote {
    /// For how long somebody else's lease runs.
    fn leased(&self, broker: BrokerId, now: Instant) -> Option<Duration> {
        let others = self.lease.filter(|(holder, _)| *holder != broker);
        let running = others.filter(|(_, until)| *until > now);
        running.map(|(_, until)| until.since(now))
    }

    fn accept(
        &mut self,
        ballot: Ballot,
        register: Register,
        wanted_by: Option<(BrokerId, Instant)>,
    ) {
        assert!(
            Some(ballot) >= self.vote.promised,
            "§7: a voter accepts nothing below its promise"
        );
        if let Some((broker, now)) = wanted_by {
            assert_eq!(
                self.leased(broker, now),
                None,
                "§7: a voter grants one lease at a time"
            );
            let lease = (broker, now.after(GRANTED));
            self.lease = (register.holder == broker).then_some(lease);
        }
        self.vote.promised = Some(ballot);
        self.vote.accepted = Some((ballot, register));
    }

    fn reply(&self, done: bool, leased: Option<Duration>) -> Reply {
        Reply {
            done,
            vote: self.vote.clone(),
            leased,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::sample::{A, B, asker, at, held_by};
    use super::*;

    fn ballot(number: u64, broker: BrokerId) -> Ballot {
        Ballot { number, broker }
    }

    fn accept(ballot: Ballot, register: Register, wanted: bool) -> Ask {
        Ask::Accept {
            ballot,
            register,
            wanted,
        }
    }

    /// Whether it is done, and whether that has to be written down.
    fn ask(voter: &mut Voter, now: u64, broker: BrokerId, ask: Ask) -> (bool, bool) {
        let (reply, changed) = voter
            .ask(at(now), asker(broker, 0), ask)
            .expect("there is room");
        (reply.done, changed)
    }

    #[test]
    fn nothing_below_a_promise_is_accepted() {
        let mut voter = Voter::default();
        let (low, high) = (ballot(1, A), ballot(1, B));
        assert_eq!(ask(&mut voter, 0, A, Ask::Promise(low)), (true, true));
        assert_eq!(ask(&mut voter, 0, B, Ask::Promise(high)), (true, true));
        assert_eq!(ask(&mut voter, 0, A, Ask::Promise(low)), (false, false));
        assert_eq!(
            ask(&mut voter, 0, A, accept(low, held_by(A, 1), true)),
            (false, false)
        );
        assert_eq!(
            ask(&mut voter, 0, B, accept(high, held_by(B, 1), true)),
            (true, true)
        );
        // Nobody is promised the same ballot twice: two values in one would both count.
        assert_eq!(ask(&mut voter, 0, B, Ask::Promise(high)), (false, false));
    }

    #[test]
    fn whoever_holds_the_lease_renews_it_without_a_write_and_nobody_else_is_promised_anything() {
        let mut voter = Voter::default();
        let first = accept(ballot(1, A), held_by(A, 1), true);
        assert_eq!(ask(&mut voter, 0, A, first.clone()), (true, true));
        assert_eq!(ask(&mut voter, 1_000, A, first), (true, false));
        let claim = ballot(2, B);
        assert_eq!(
            ask(&mut voter, 2_580, B, Ask::Promise(claim)),
            (false, false)
        );
        assert_eq!(
            ask(&mut voter, 2_580, B, accept(claim, held_by(B, 1), true)),
            (false, false)
        );
        assert_eq!(ask(&mut voter, 2_581, B, Ask::Promise(claim)), (true, true));
    }

    #[test]
    fn whoever_lets_another_one_serve_holds_no_lease() {
        let mut voter = Voter::default();
        ask(&mut voter, 0, A, accept(ballot(1, A), held_by(A, 1), true));
        ask(&mut voter, 1, A, accept(ballot(2, A), held_by(B, 1), true));
        assert_eq!(
            ask(&mut voter, 2, B, Ask::Promise(ballot(3, B))),
            (true, true)
        );
    }

    #[test]
    fn who_passes_on_what_was_found_takes_no_lease_and_ends_none() {
        let mut voter = Voter::default();
        ask(&mut voter, 0, A, accept(ballot(1, A), held_by(A, 1), true));
        assert_eq!(
            ask(&mut voter, 1, B, accept(ballot(2, B), held_by(A, 1), false)),
            (true, true)
        );
        assert_eq!(
            ask(&mut voter, 2, B, Ask::Promise(ballot(3, B))),
            (false, false)
        );
    }

    #[test]
    fn a_seat_that_comes_up_counts_every_lease_as_just_granted() {
        let mut voter = Voter::default();
        ask(&mut voter, 0, A, accept(ballot(1, A), held_by(A, 1), true));
        let votes: Vec<_> = voter
            .votes()
            .map(|(node, vote)| (*node, vote.clone()))
            .collect();
        let mut voter = Voter::recovered(votes, at(5_000));
        assert_eq!(
            ask(&mut voter, 6_580, B, Ask::Promise(ballot(2, B))),
            (false, false)
        );
        assert_eq!(
            ask(&mut voter, 6_581, B, Ask::Promise(ballot(2, B))),
            (true, true)
        );
    }

    #[test]
    fn what_was_said_by_an_older_list_of_seats_is_void_but_for_its_lease() {
        let mut voter = Voter::default();
        let first = accept(ballot(5, A), held_by(A, 1), true);
        ask(&mut voter, 0, A, first.clone());
        let look = voter.ask(at(1), asker(A, 1), Ask::Look).expect("room");
        assert_eq!((look.0.vote, look.1), (Vote::default(), false));
        let claim = |now, broker| (at(now), asker(broker, 1), Ask::Promise(ballot(1, broker)));
        let mut done = |(now, who, ask)| voter.ask(now, who, ask).map(|(reply, _)| reply.done);
        assert_eq!(done(claim(2, B)), Some(false), "the lease of A runs");
        assert_eq!(done((at(2), asker(A, 0), first.clone())), Some(true));
        assert_eq!(done(claim(2, A)), Some(true));
        assert_eq!(done((at(3), asker(A, 0), first)), None);
    }
}
