// SPDX-License-Identifier: Apache-2.0
//! Deprecated paths of what has moved to [`hind_model`] or was renamed, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the engine's module of the same name. The workspace itself uses the new paths.

pub(crate) mod root {
    #[deprecated(note = "use the same path in hind_model")]
    pub use hind_model::{
        command, event, id, message, protocol, random, security, selector, time, topology, words,
    };

    #[deprecated(note = "use hind_engine::storage::index_set")]
    pub use crate::storage::index_set;
}

pub(crate) mod address {
    #[deprecated(note = "use hind_model::address")]
    pub use hind_model::address::{name, routing_type, settings};
    #[deprecated(note = "use hind_model::settings::matches")]
    pub use hind_model::settings::matches;

    #[deprecated(note = "use hind_engine::flow_control")]
    pub mod disk_budget {
        pub use crate::flow_control::DiskSpace;
    }

    #[deprecated(note = "it has no public items")]
    pub mod lifecycle {}

    #[deprecated(note = "it has no public items")]
    pub mod resource {}
}

pub(crate) mod client_session {
    #[deprecated(note = "use hind_model::client_session")]
    pub use hind_model::client_session::{ClientSubscription, SessionExpiry, Will};
}

pub(crate) mod queue {
    #[deprecated(note = "use hind_model::address::queue_options")]
    pub use hind_model::address::queue_options::{
        self as options, QueueOptions, QueueOptionsOverrides,
    };
}

pub(crate) mod terminus {
    #[deprecated(note = "use hind_model::terminus")]
    pub use hind_model::terminus::{
        End, Expiry, ExpiryPolicy, Resumed, Tag, Tags, TerminusAttach, TerminusCommand,
    };
}

pub(crate) mod xa {
    #[deprecated(note = "use hind_model::id::Xid and hind_model::xa::XaError")]
    pub use hind_model::{id::Xid, xa::XaError};
}

pub(crate) mod facts {
    #[deprecated(note = "use NodeRequest")]
    pub use crate::management::facts::NodeRequest as Errand;
}

pub(crate) mod routing {
    #[deprecated(note = "use hind_engine::address::wildcard")]
    pub use crate::address::wildcard;
    #[deprecated(note = "use hind_engine::state::duplicate_id_cache")]
    pub use crate::state::duplicate_id_cache;
}

pub(crate) mod transaction {
    #[deprecated(note = "use hind_engine::state::prepared")]
    pub use crate::state::prepared;
}
