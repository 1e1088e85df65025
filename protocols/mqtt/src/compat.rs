// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of items that were renamed, so that programs written for version 0.1.0 still compile.

use crate::codec::{Limits, Reason};

impl Limits {
    #[deprecated(note = "use BEFORE_LOGIN")]
    pub const STRANGER: Self = Self::BEFORE_LOGIN;
}

impl Reason {
    #[deprecated(note = "use is_valid_in_puback")]
    pub const fn is_of_publish(self) -> bool {
        self.is_valid_in_puback()
    }

    #[deprecated(note = "use is_valid_in_pubrel")]
    pub const fn is_of_release(self) -> bool {
        self.is_valid_in_pubrel()
    }

    #[deprecated(note = "use is_valid_in_disconnect")]
    pub const fn is_of_leaving(self) -> bool {
        self.is_valid_in_disconnect()
    }
}
