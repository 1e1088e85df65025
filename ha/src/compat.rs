// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of modules and types that were renamed, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new names.

use hind_model::time::Instant;
use hind_model::topology::{Member, Topology};

use crate::identity::{NodeState, VoterSet};
use crate::members::Members;
use crate::pair::Pair;
use crate::quorum::proposer::{Next, Proposer};
use crate::quorum::voter::Reply;

pub(crate) mod effect {
    #[deprecated(note = "use HostCommand")]
    pub use crate::effect::HostCommand as Door;
}

pub(crate) mod pair {
    #[deprecated(note = "use lease::GRANTED and lease::HELD")]
    pub use crate::lease::{GRANTED, HELD};
    #[deprecated(note = "use AfterHandOver")]
    pub use crate::pair::AfterHandOver as Farewell;
    #[deprecated(note = "use HaEvent")]
    pub use crate::pair::HaEvent as Turning;
}

pub(crate) mod identity {
    #[deprecated(note = "use VoterSet")]
    pub use crate::identity::VoterSet as Electorate;
}

pub(crate) mod arbiter {
    #[deprecated(note = "use quorum::voter")]
    pub use crate::quorum::voter as seat;

    /// The former path of [`crate::quorum::proposer`].
    pub mod voters {
        #[deprecated(note = "use quorum::proposer::Next")]
        pub use crate::quorum::proposer::Next;
        #[deprecated(note = "use quorum::proposer::Proposer")]
        pub use crate::quorum::proposer::Proposer as Voters;
    }
}

pub(crate) mod arbiter_codec {
    use crate::identity::NodeId;
    use crate::peer::codec::Malformed;
    #[deprecated(note = "use quorum::codec")]
    pub use crate::quorum::codec::{
        MAGIC, decode_question, decode_reply, encode_file, encode_question, encode_reply, greeting,
        take_frame, take_greeting,
    };
    use crate::quorum::voter::Vote;

    /// [`crate::quorum::codec::decode_file`] without the cause of an error.
    #[deprecated(note = "use quorum::codec::decode_file")]
    pub fn decode_file(bytes: &[u8]) -> Result<Vec<(NodeId, Vote)>, Malformed> {
        crate::quorum::codec::decode_file(bytes).or(Err(Malformed))
    }
}

pub(crate) mod shared_store {
    #[deprecated(note = "use FailoverIntent")]
    pub use crate::shared_store::FailoverIntent as Legacy;
    #[deprecated(note = "use PeerStatus")]
    pub use crate::shared_store::PeerStatus as Other;
}

pub(crate) mod replication {
    #[deprecated(note = "use TailCut")]
    pub use crate::replication::TailCut as Tail;
}

pub(crate) mod peer {
    #[deprecated(note = "use PeerRole")]
    pub use crate::peer::PeerRole as Said;
}

pub(crate) mod voter {
    #[deprecated(note = "use Voter")]
    pub use crate::quorum::voter::Voter as Seat;
}

impl Pair {
    /// The former name of [`Self::voter_set`].
    #[deprecated(note = "use voter_set")]
    pub fn electorate(&self) -> &VoterSet {
        self.voter_set()
    }

    /// The former name of [`Self::is_suspended`].
    #[deprecated(note = "use is_suspended")]
    pub fn is_mute(&self) -> bool {
        self.is_suspended()
    }

    /// The former name of [`Self::is_lease_expired`].
    #[deprecated(note = "use is_lease_expired")]
    pub fn is_over(&self, now: Instant) -> bool {
        self.is_lease_expired(now)
    }

    /// The former name of [`Self::topology_update`].
    #[deprecated(note = "use topology_update")]
    pub fn news(&mut self, state: &NodeState) -> Option<Topology> {
        self.topology_update(state)
    }
}

impl Members {
    /// The former name of [`Self::update`].
    #[deprecated(note = "use update")]
    pub fn hear(&mut self, member: Member) -> bool {
        self.update(member)
    }
}

impl Proposer {
    /// The former name of [`Self::on_reply`].
    #[deprecated(note = "use on_reply")]
    pub fn heard(&mut self, voter: usize, reply: Option<Reply>) -> Next {
        self.on_reply(voter, reply)
    }
}
