// SPDX-License-Identifier: Apache-2.0
//! Deprecated names of modules and types that were renamed, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new names.

pub(crate) mod protocol {
    #[deprecated(note = "use Reattachment")]
    pub use crate::protocol::Reattachment as Succession;
}

pub(crate) mod time {
    #[deprecated(note = "use format_uptime")]
    pub use crate::time::format_uptime as spoken;
}

pub(crate) mod user {
    #[deprecated(note = "use SessionPermit")]
    pub use crate::security::user::SessionPermit as Seat;
}

impl crate::settings::Audit {
    /// The former name of [`Self::is_enabled`].
    #[deprecated(note = "use is_enabled")]
    pub const fn hears(self, logger: crate::settings::AuditLogger) -> bool {
        self.is_enabled(logger)
    }
}

impl crate::topology::Topology {
    /// The former name of [`Self::redirect_target`].
    #[deprecated(note = "use redirect_target")]
    pub fn elsewhere(&self) -> Option<&std::sync::Arc<str>> {
        self.redirect_target()
    }

    /// The former name of [`Self::failover_candidate`].
    #[deprecated(note = "use failover_candidate")]
    pub fn worth_a_try(&self) -> Option<&std::sync::Arc<str>> {
        self.failover_candidate()
    }
}

impl crate::message::Original {
    #[deprecated(note = "use with_properties_in_place")]
    #[must_use]
    pub fn lending(self, lends_properties: bool) -> Self {
        self.with_properties_in_place(lends_properties)
    }

    #[deprecated(note = "use has_properties_in_place")]
    pub const fn lends_properties(&self) -> bool {
        self.has_properties_in_place()
    }

    #[deprecated(note = "use section_boundaries")]
    pub fn seams(&self) -> &[u8] {
        self.section_boundaries()
    }
}
