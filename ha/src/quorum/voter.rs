// SPDX-License-Identifier: Apache-2.0
//! One voter: the state that a witness or a voting broker keeps for each node id. `ha/PROTOCOL.md`, §7.
//!
//! A voter only compares ballots and times leases. The [proposer](super::proposer) makes one register of several voters.

use std::time::Duration;

use hind_model::ordered::OrderedMap;
use hind_model::time::Instant;

use crate::arbiter::Register;
use crate::identity::{BrokerId, NodeId};
use crate::lease::GRANTED;

#[doc(hidden)]
pub use crate::compat::voter::*;

/// The limit on node ids, which bounds a voter's memory. Requests about further ones are not answered.
pub const NODES_MAX: usize = 10_000;

/// One attempt to change a register. A higher ballot supersedes a lower one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ballot {
    /// Rises with every attempt.
    pub number: u64,
    /// The proposing broker, which breaks ties.
    pub broker: BrokerId,
}

/// The sender and subject of a request to a voter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Asker {
    /// The node id of the register.
    pub node: NodeId,
    /// The sender.
    pub broker: BrokerId,
    /// The version of the sender's [voter set](crate::identity::VoterSet).
    pub electorate: u64,
}

impl Asker {
    /// With [`Ask::Look`], asks whether the voter can store votes: `done` is false if it cannot. No pair has these ids, so a
    /// voter of an earlier release answers that it can.
    #[doc(hidden)]
    pub const STORAGE_CHECK: Self = Self {
        node: NodeId([0; 16]),
        broker: BrokerId([0; 16]),
        electorate: u64::MAX,
    };
}

/// A voter's durable state for one node id.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Vote {
    /// The version of the voter set. A newer version discards this state, and an older one is not answered.
    pub electorate: u64,
    /// No lower ballot is accepted any more.
    pub promised: Option<Ballot>,
    /// What was accepted last, and in which ballot.
    pub accepted: Option<(Ballot, Register)>,
}

/// A request to one voter.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Ask {
    /// Report the current state.
    Look,
    /// Promise to accept no lower ballot.
    Promise(Ballot),
    /// Accept a value.
    Accept {
        /// The ballot.
        ballot: Ballot,
        /// The value.
        register: Register,
        /// The value is the sender's own, and carries a lease if the sender is its holder. Otherwise the sender only
        /// writes back a value that it found.
        wanted: bool,
    },
}

/// A voter's reply to any [`Ask`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// The voter has done what was asked.
    pub done: bool,
    /// Its state afterwards.
    pub vote: Vote,
    /// The remaining time of another broker's lease.
    pub leased: Option<Duration>,
}

#[derive(Clone, Debug, Default)]
struct NodeVote {
    vote: Vote,
    /// The holder and end of the last lease.
    lease: Option<(BrokerId, Instant)>,
}

/// One voter's state for all node ids.
///
/// *Invariants*: the promised and accepted ballots never fall within a version of the voter set. A lease is granted to
/// one broker at a time, and lasts longer here than its holder trusts it. After a restart, every lease counts as just
/// granted.
#[derive(Clone, Debug, Default)]
pub struct Voter {
    nodes: OrderedMap<NodeId, NodeVote>,
}

impl Voter {
    /// A voter that starts with the content of its file.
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

    /// The state that has to be durable.
    pub fn votes(&self) -> impl Iterator<Item = (&NodeId, &Vote)> {
        self.nodes.iter().map(|(node, entry)| (node, &entry.vote))
    }

    /// A copy that knows only this node id.
    #[doc(hidden)]
    #[must_use]
    pub fn only(&self, node: NodeId) -> Self {
        let entry = self.nodes.get(&node).map(|entry| (node, entry.clone()));
        Self {
            nodes: entry.into_iter().collect(),
        }
    }

    /// The reply to a request, and whether [`votes`](Self::votes) changed; if so, they must be durable before the reply
    /// is sent. `None` if [`NODES_MAX`] is reached, or the request has an outdated voter set.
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
                // A new voter set must not end the lease of the broker that serves.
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
    /// The remaining time of a lease that another broker holds.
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
        // A ballot is promised only once, or two values could be accepted in it.
        assert_eq!(ask(&mut voter, 0, B, Ask::Promise(high)), (false, false));
    }

    #[test]
    fn the_holder_renews_without_a_write_and_no_other_broker_gets_a_promise() {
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
    fn a_hand_over_frees_the_lease() {
        let mut voter = Voter::default();
        ask(&mut voter, 0, A, accept(ballot(1, A), held_by(A, 1), true));
        ask(&mut voter, 1, A, accept(ballot(2, A), held_by(B, 1), true));
        assert_eq!(
            ask(&mut voter, 2, B, Ask::Promise(ballot(3, B))),
            (true, true)
        );
    }

    #[test]
    fn writing_back_a_found_value_neither_takes_nor_ends_a_lease() {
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
    fn a_restarted_voter_counts_every_lease_as_just_granted() {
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
    fn a_newer_voter_set_voids_the_votes_but_not_the_lease() {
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
