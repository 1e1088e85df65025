// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of items that were renamed, so that programs written for version 0.1.0 still compile.

use crate::codec::Limits;

impl Limits {
    #[deprecated(note = "use BEFORE_LOGIN")]
    pub const STRANGER: Self = Self::BEFORE_LOGIN;

    #[deprecated(note = "use after_login")]
    pub const fn guest(body: usize) -> Self {
        Self::after_login(body)
    }
}
