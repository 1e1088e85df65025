// SPDX-License-Identifier: Apache-2.0
//! Effects that one task carries out after a turn, in order: opening and closing acceptors, and logging.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::management::facts::LockState;
use hind_engine::notice::Notice;
use hind_ha::arbiter::Asked;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::pair::HaEvent;
use hind_ha::shared_store::StoreRequest;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::options::AcceptorOptions;
use crate::runtime::deferred::DeferredQueue;

#[doc(hidden)]
pub use crate::compat::deferred::*;

/// An effect of a turn that the supervisor carries out after it.
#[derive(Debug)]
pub enum DeferredEffect {
    /// A command to the host.
    Door(HostCommand),
    /// Something to log.
    Notice(Notice),
    /// Something to log about the pair.
    Turning(HaEvent),
    /// Something to ask the arbiter.
    Arbiter(Asked),
    /// How it stands with the lock of a coordinator; to be answered when its acceptors are open or closed.
    Lock(Arc<str>, LockState, oneshot::Sender<()>),
    /// Acceptors that are to close for good, and those that are to open.
    Rebuild(Vec<String>, Vec<AcceptorOptions>),
    /// Something about the lock of a shared store.
    Store(StoreRequest),
    /// So many notices came faster than they could be logged, and are lost.
    Lost(u64),
    /// The node panicked.
    NodeBroke,
}

/// The queue of deferred effects.
#[derive(Debug, Default)]
pub struct DeferredEffects {
    list: Mutex<List>,
    added: Notify,
}

#[derive(Debug, Default)]
struct List {
    deferred: VecDeque<DeferredEffect>,
    lost: u64,
}

impl DeferredEffects {
    /// Notices that may wait to be logged.
    const NOTICES_MAX: usize = 10_000;

    /// Adds the doors and notices of a turn. Doors open before the log says that the broker is active: whoever waits
    /// for that line connects at once.
    pub fn add(&self, effects: &mut Effects) {
        let (doors, notices) = (&mut effects.doors, &mut effects.notices);
        let mut list = self.list.lock();
        // A backup, too, is announced only after its acceptors have opened.
        if matches!(doors.first(), Some(HostCommand::Ajar)) {
            list.deferred
                .push_back(DeferredEffect::Door(doors.remove(0)));
        }
        list.deferred
            .extend(effects.turnings.drain(..).map(DeferredEffect::Turning));
        list.deferred
            .extend(effects.arbiter.drain(..).map(DeferredEffect::Arbiter));
        // A broker that ends has written what it leaves before it lets go.
        list.deferred
            .extend(effects.store.drain(..).map(DeferredEffect::Store));
        for notice in notices.drain(..) {
            if matches!(notice, Notice::Active) {
                list.deferred
                    .extend(doors.drain(..).map(DeferredEffect::Door));
            }
            if list.deferred.len() < Self::NOTICES_MAX {
                list.deferred.push_back(DeferredEffect::Notice(notice));
            } else {
                list.lost += 1;
            }
        }
        list.deferred
            .extend(doors.drain(..).map(DeferredEffect::Door));
        drop(list);
        self.added.notify_one();
    }

    /// Adds one that no turn has left.
    pub fn put(&self, effect: DeferredEffect) {
        self.list.lock().deferred.push_back(effect);
        self.added.notify_one();
    }

    /// The next effect, waiting for one. For one task only.
    pub async fn next(&self) -> DeferredEffect {
        loop {
            if let Some(effect) = self.pop() {
                return effect;
            }
            self.added.notified().await;
        }
    }

    fn pop(&self) -> Option<DeferredEffect> {
        let mut list = self.list.lock();
        let next = list.deferred.pop_front();
        if next.is_none() && list.lost > 0 {
            return Some(DeferredEffect::Lost(std::mem::take(&mut list.lost)));
        }
        next
    }
}

impl DeferredQueue for DeferredEffects {
    fn add(&self, effects: &mut Effects) {
        Self::add(self, effects);
    }

    fn node_panicked(&self) {
        self.put(DeferredEffect::NodeBroke);
    }

    fn lock_changed(&self, coordinator: Arc<str>, state: LockState, done: oneshot::Sender<()>) {
        self.put(DeferredEffect::Lock(coordinator, state, done));
    }
}
