// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

pub(crate) mod assembly {
    #[deprecated(note = "use set_domain_authenticator")]
    pub use crate::assembly::set_domain_authenticator as judge;
}

pub(crate) mod pairing {
    #[deprecated(note = "use pair_settings")]
    pub use crate::pairing::pair_settings as half;
}
