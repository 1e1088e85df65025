// SPDX-License-Identifier: Apache-2.0
//! Deprecated paths of what has moved to [`hind_model`] or was renamed, so that programs written for version 0.1.0 still compile.
//!
//! Each `pub(crate)` module here is re-exported by the engine's module of the same name.
//! The workspace itself uses the new paths.

pub(crate) mod root {
    #[deprecated(note = "use the same path in hind_model")]
    pub use hind_model::{
        command, event, id, message, protocol, random, security, selector, time, topology, words,
    };

    #[deprecated(note = "use hind_engine::journal::index_set")]
    pub use crate::journal::index_set;

    #[deprecated(note = "use hind_engine::journal")]
    pub use crate::journal as storage;

    #[deprecated(note = "use hind_engine::mqtt_state")]
    pub use crate::mqtt_state::{self as client_session, retained};
}

mod engine_methods {
    use std::sync::Arc;

    use hind_model::id::ConnectionId;
    use hind_model::topology::Topology;

    use crate::clients::session::facts::ConnectionFacts;
    use crate::engine::{Engine, Turn};
    use crate::journal::file::File;
    use crate::journal::request::{LargeCompletion, PageCompletion};
    use crate::management::facts::{Backup, LockState, NodeRequest};

    impl Engine {
        /// The former name of [`Engine::take_node_requests`].
        #[deprecated(note = "use take_node_requests")]
        pub fn errands(&mut self) -> Vec<NodeRequest> {
            self.take_node_requests()
        }

        /// The former name of [`Engine::set_lock_state`].
        #[deprecated(note = "use set_lock_state")]
        pub fn hear_of_lock(&mut self, name: Arc<str>, state: LockState) {
            self.set_lock_state(name, state);
        }

        /// The former name of [`Engine::set_topology`].
        #[deprecated(note = "use set_topology")]
        pub fn learn(&mut self, topology: &Topology) {
            self.set_topology(topology);
        }

        /// The former name of [`Engine::set_backup_state`].
        #[deprecated(note = "use set_backup_state")]
        pub fn see(&mut self, backup: Backup) {
            self.set_backup_state(backup);
        }

        /// The former name of [`Engine::set_connection_facts`].
        #[deprecated(note = "use set_connection_facts")]
        pub fn introduced(
            &mut self,
            client: ConnectionId,
            facts: Arc<ConnectionFacts>,
            turn: &mut Turn<'_>,
        ) {
            self.set_connection_facts(client, facts, turn);
        }

        /// The former name of [`Engine::take_unneeded_files`].
        #[deprecated(note = "use take_unneeded_files")]
        pub fn files_let_go(&mut self) -> Vec<File> {
            self.take_unneeded_files()
        }

        /// The former name of [`Engine::upload_buffer_bytes`].
        #[deprecated(note = "use upload_buffer_bytes")]
        pub fn collecting(&self) -> u64 {
            self.upload_buffer_bytes()
        }

        /// The former name of [`Engine::schedule_timer_count`].
        #[deprecated(note = "use schedule_timer_count")]
        pub fn alarms(&self) -> usize {
            self.schedule_timer_count()
        }

        /// The former name of [`Engine::depage_checks`].
        #[deprecated(note = "use depage_checks")]
        pub fn page_looks(&self) -> u64 {
            self.depage_checks()
        }

        /// The former name of [`Engine::set_node_id`].
        #[deprecated(note = "use set_node_id")]
        pub fn identify(&mut self, node_id: String) {
            self.set_node_id(node_id);
        }

        /// The former name of [`Engine::login_failed`].
        #[deprecated(note = "use login_failed")]
        pub fn rejected(&mut self, client: ConnectionId, user: Option<&str>, turn: &mut Turn<'_>) {
            self.login_failed(client, user, turn);
        }

        /// The former name of [`Engine::page_completed`].
        #[deprecated(note = "use page_completed")]
        pub fn page_answered(&mut self, completion: PageCompletion, turn: &mut Turn<'_>) {
            self.page_completed(completion, turn);
        }

        /// The former name of [`Engine::large_completed`].
        #[deprecated(note = "use large_completed")]
        pub fn large_answered(&mut self, completion: LargeCompletion, turn: &mut Turn<'_>) {
            self.large_completed(completion, turn);
        }

        /// The former name of [`Engine::page_backlog`].
        #[deprecated(note = "use page_backlog")]
        pub fn pages_under_way(&self) -> u64 {
            self.page_backlog()
        }
    }
}

mod consumer_methods {
    use crate::queue::consumer::Consumer;

    impl Consumer {
        /// The former name of [`Consumer::can_receive`].
        #[deprecated(note = "use can_receive")]
        pub fn is_hungry(&self) -> bool {
            self.can_receive()
        }
    }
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

pub(crate) mod merge {
    #[deprecated(note = "use MergeAction")]
    pub use crate::merge::MergeAction as Step;
    #[deprecated(note = "use MergeCounts")]
    pub use crate::merge::MergeCounts as Taken;
    #[deprecated(note = "use MergeSource")]
    pub use crate::merge::MergeSource as Giving;
    #[deprecated(note = "use MergeTarget")]
    pub use crate::merge::MergeTarget as Taking;

    #[doc(hidden)]
    impl Taking {
        #[deprecated(note = "use counts")]
        pub fn taken(&self) -> Taken {
            self.counts()
        }

        #[deprecated(note = "use skip_missing_body")]
        pub fn pass_over(&mut self) {
            self.skip_missing_body()
        }
    }
}

pub(crate) mod settings {
    #[deprecated(note = "use hind_engine::settings::runtime::RuntimeSettings")]
    pub mod made {
        pub use crate::settings::runtime::RuntimeSettings as MadeSettings;
    }
}

pub(crate) mod journal {
    use crate::journal::record::Key;
    use crate::journal::request::{Request, Segment};
    use crate::journal::{Liveness, Storage};

    #[deprecated(note = "use ReceivedUnits")]
    pub use crate::journal::ReceivedUnits as Stretch;
    #[deprecated(note = "use StreamError")]
    pub use crate::journal::StreamError as Foreign;

    #[doc(hidden)]
    impl Storage {
        #[deprecated(note = "use keys_to_compact")]
        pub fn cleaning(&mut self, budget: u64) -> Vec<Key> {
            self.keys_to_compact(budget)
        }

        #[deprecated(note = "use clear_request")]
        pub fn clearing(&self) -> Option<Request> {
            self.clear_request()
        }
    }

    #[doc(hidden)]
    impl Liveness {
        #[deprecated(note = "use location")]
        pub fn home(&self, key: Key) -> Option<Segment> {
            self.location(key)
        }
    }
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

/// Methods whose successors also take the settings of the cluster.
mod unclustered {
    use std::sync::Arc;

    use hind_model::address::settings::AddressSettings;
    use hind_model::event::Refusal;
    use hind_model::security::permissions::Permission;

    use crate::clients::session::Session;
    use crate::settings::Settings;
    use crate::state::State;

    impl Session {
        /// [`Session::authorize`] outside a cluster.
        ///
        /// # Errors
        /// No role of the user has the permission there.
        #[deprecated(note = "use authorize")]
        pub fn check(
            &mut self,
            settings: &Settings,
            permission: Permission,
            name: &Arc<str>,
        ) -> Result<(), Refusal> {
            self.authorize_unless(settings, permission, name, || false)
        }
    }

    impl State {
        /// [`State::merged_settings_of`] outside a cluster.
        #[deprecated(note = "use merged_settings_of")]
        pub fn settings_of(settings: &Settings, address: &str) -> Arc<AddressSettings> {
            let name = settings.lookup_name(address);
            Arc::new(AddressSettings::merged(
                settings.address_settings.all(&name),
            ))
        }
    }
}

/// Declares a struct whose `released` fields are public, as in 0.2.0, and yet are changed only by its own module.
///
/// They are private in the build of the unit tests, so that build fails if another module of the engine touches one.
macro_rules! with_released_fields {
    (
        $(#[$attribute:meta])*
        pub struct $name:ident {
            released { $($(#[$doc:meta])* $visibility:vis $field:ident: $type:ty,)* }
            $($others:tt)*
        }
    ) => {
        $(#[$attribute])*
        #[cfg(not(test))]
        pub struct $name { $($(#[$doc])* pub $field: $type,)* $($others)* }

        $(#[$attribute])*
        #[cfg(test)]
        pub struct $name { $($visibility $field: $type,)* $($others)* }
    };
}
pub(crate) use with_released_fields;
