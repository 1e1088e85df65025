// SPDX-License-Identifier: Apache-2.0
//! Colocated backups: a broker runs the backups of other nodes in its own process, and asks another one to run its own.
//!
//! The *host* records each assignment on its disk, and runs that backup whenever its process runs. The *requester* stores nothing:
//! while it is active, it asks the members what they host for it. Which broker of a node is active is decided by the pair alone.

mod assignment;
mod host;
mod hosted;
mod protocol;
mod requester;

use std::fmt;
use std::sync::Arc;

use hind_config::Settings;
use hind_startup::options::BrokerOptions;

use crate::broker::BrokerHandle;
use host::Host;

/// Gives the settings of the process's own broker, as they are after its last reload.
pub type SettingsSource = Arc<dyn Fn() -> Settings + Send + Sync>;

/// The backups that this process hosts. It outlives the restarts of the process's own broker; dropping it stops them in order.
pub struct Colocation(Arc<Host>);

impl Colocation {
    /// Starts the backups that were assigned earlier. `None` unless the policy is `<colocated>` and the broker is in a cluster.
    /// `options` are those of the process's own broker.
    pub fn start(settings: SettingsSource, options: &BrokerOptions) -> Option<Self> {
        Host::start(settings, options).map(|host| Self(Arc::new(host)))
    }

    /// Answers the requests that reach this run of the broker, and requests its backup. Both end with the run.
    pub fn attach(&self, broker: &BrokerHandle) {
        let context = broker.context();
        broker.spawn(Arc::clone(&self.0).serve(Arc::clone(context)));
        if self.0.colocated.request_backup {
            broker.spawn(requester::run(Arc::clone(&self.0), Arc::clone(context)));
        }
    }

    /// Leaves the backups running, in a process that is about to exit as if it were killed.
    pub fn abandon(self) {
        std::mem::forget(self);
    }
}

impl Drop for Colocation {
    fn drop(&mut self) {
        self.0.stop();
    }
}

impl fmt::Debug for Colocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Colocation").finish_non_exhaustive()
    }
}
