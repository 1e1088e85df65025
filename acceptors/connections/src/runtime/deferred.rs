// SPDX-License-Identifier: Apache-2.0
//! The write end of the supervisor's queue.

use std::fmt;
use std::sync::Arc;

use hind_engine::management::facts::LockState;
use hind_ha::effect::Effects;
use tokio::sync::oneshot;

/// A queue of effects that may block or log, and so are carried out after the turn, in order.
///
/// This is a trait because the supervisor's queue also carries types of the modules above the runtime. A turn that only
/// moves messages does not call it.
pub trait DeferredQueue: Send + Sync + fmt::Debug + 'static {
    /// Takes the host commands, notices, HA events, arbiter requests and store requests of a turn.
    fn add(&self, effects: &mut Effects);

    /// Reports that the node panicked: the process has to end.
    fn node_panicked(&self);

    /// Reports the new state of a lock coordinator. `done` is signalled when its acceptors have opened or closed.
    fn lock_changed(&self, coordinator: Arc<str>, state: LockState, done: oneshot::Sender<()>);
}
