// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

pub(crate) mod allocator {
    #[deprecated(note = "use LOW_MEMORY_BYTES")]
    pub use crate::allocator::LOW_MEMORY_BYTES as LITTLE;
    #[deprecated(note = "use minimize_retention")]
    pub use crate::allocator::minimize_retention as be_frugal;
    #[deprecated(note = "use trim")]
    pub use crate::allocator::trim as give_back;
}

pub(crate) mod markers {
    #[deprecated(note = "use take")]
    pub use crate::markers::take as look;
}
