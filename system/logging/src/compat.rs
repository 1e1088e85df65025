// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

use crate::line::Line;

pub(crate) mod lines {
    #[deprecated(note = "use logging::line")]
    pub use crate::line::{Level, Logger};
}

pub(crate) mod pattern {
    #[deprecated(note = "use LogEvent")]
    pub use crate::log::pattern::LogEvent as Said;
}

#[doc(hidden)]
impl Line {
    #[deprecated(note = "use log")]
    pub fn say(&self) {
        self.log();
    }
}
