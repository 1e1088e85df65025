// SPDX-License-Identifier: Apache-2.0
//! Quorum voting: an [arbiter](crate::arbiter) that consists of witnesses or of the cluster's brokers.
//! `ha/PROTOCOL.md`, §7.
//!
//! A backup needs the votes of a [`majority`] of its pair's voter set to become active: 1 of 1, 2 of 3, 3 of 4 or 5. The
//! active broker needs as many to continue without its backup. The voter set is the list of `<witness>` elements, or
//! else the brokers of the cluster, the pair's own two included. `quorum-size` does not change the majority: it is the
//! number of brokers, at least three, that must answer before a cluster votes at all.
//!
//! | module | content |
//! |---|---|
//! | [`voter`] | one voter's promises, accepted values and leases |
//! | [`proposer`] | the ballots with which a broker reads or changes the register |
//! | `voter_set` | which brokers of the cluster vote, and when that changes |
//! | [`codec`] | the vote protocol and the voter's file |
//! | `offer` | the part of the vote protocol for voters with closed ports |

pub mod codec;
#[doc(hidden)]
pub mod offer;
#[doc(hidden)]
pub mod pair_records;
pub mod proposer;
#[cfg(test)]
mod sample;
pub mod voter;
mod voter_set;

pub(crate) use voter_set::Candidates;

/// The number of votes that decide among so many voters. Any two majorities have a voter in common.
pub const fn majority(voters: usize) -> usize {
    voters / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_more_than_half_of_the_voters() {
        assert_eq!([1, 2, 3, 4, 5].map(majority), [1, 2, 2, 3, 3]);
    }
}
