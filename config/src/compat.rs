// SPDX-License-Identifier: Apache-2.0
//! Deprecated paths of modules and types that have moved, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new paths.

pub(crate) mod root {
    #[deprecated(note = "use broker::acceptors")]
    pub use crate::broker::acceptors;
    #[deprecated(note = "use broker::addresses")]
    pub use crate::broker::addresses;
    #[deprecated(note = "use broker::core")]
    pub use crate::broker::core;
    #[deprecated(note = "use broker::journal")]
    pub use crate::broker::journal;
    #[deprecated(note = "use broker::lock_coordinators")]
    pub use crate::broker::lock_coordinators;
    #[deprecated(note = "use broker::lone_pair")]
    pub use crate::broker::lone_pair;
    #[deprecated(note = "use broker::network_check")]
    pub use crate::broker::network_check;
    #[deprecated(note = "use broker::paging")]
    pub use crate::broker::paging;
    #[deprecated(note = "use broker::reload")]
    pub use crate::broker::reload;
    #[deprecated(note = "use broker::resource_limits")]
    pub use crate::broker::resource_limits;
    #[deprecated(note = "use broker::security_settings")]
    pub use crate::broker::security_settings;
    #[deprecated(note = "use logging::log4j2")]
    pub use crate::logging::log4j2;
    #[deprecated(note = "use security::authentication")]
    pub use crate::security::authentication;
    #[deprecated(note = "use security::bootstrap")]
    pub use crate::security::bootstrap;
    #[deprecated(note = "use security::login_config")]
    pub use crate::security::login_config;
    #[deprecated(note = "use security::masked")]
    pub use crate::security::masked;
    #[deprecated(note = "use security::scram")]
    pub use crate::security::scram;
    #[deprecated(note = "use security::users")]
    pub use crate::security::users;
}
