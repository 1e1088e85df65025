// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of modules and types that were renamed, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new names.

pub(crate) mod effect {
    #[deprecated(note = "use HostCommand")]
    pub use crate::effect::HostCommand as Door;
}

pub(crate) mod pair {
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
    #[deprecated(note = "use voter")]
    pub use crate::arbiter::voter as seat;
}

pub(crate) mod peer {
    #[deprecated(note = "use PeerRole")]
    pub use crate::peer::PeerRole as Said;
}

pub(crate) mod voter {
    #[deprecated(note = "use Voter")]
    pub use crate::arbiter::voter::Voter as Seat;
}
