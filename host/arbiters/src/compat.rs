// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

pub(crate) mod arbiter {
    #[deprecated(note = "use ArbiterClient")]
    pub use crate::ArbiterClient as Desk;
    #[deprecated(note = "use VoterSearch")]
    pub use crate::VoterSearch as Electors;
    #[deprecated(note = "use read_register")]
    pub use crate::read_register as look;
}
