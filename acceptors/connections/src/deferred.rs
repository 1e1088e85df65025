// SPDX-License-Identifier: Apache-2.0
//! Effects that one task carries out after a turn, in order: opening and closing acceptors, and logging.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::management::facts::LockState;
use hind_engine::management::host::HostAnswer;
use hind_engine::notice::Notice;
use hind_ha::arbiter::Asked;
use hind_ha::effect::{Effects, HostCommand};
use hind_ha::pair::HaEvent;
use hind_ha::shared_store::StoreRequest;
use hind_model::id::Ticket;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::acceptor::options::AcceptorOptions;
use crate::runtime::deferred::DeferredQueue;

#[doc(hidden)]
pub use crate::compat::deferred::*;

/// An effect of a turn that the supervisor carries out after it.
#[derive(Debug)]
pub enum DeferredEffect {
    /// A command to the host.
    Door(HostCommand),
    /// A notice of the engine, for the log.
    Notice(Notice),
    /// An event of the pair, for the log.
    Turning(HaEvent),
    /// A request to the arbiter.
    Arbiter(Asked),
    /// The new state of a coordinator's lock. The sender is answered when its acceptors have opened or closed.
    Lock(Arc<str>, LockState, oneshot::Sender<()>),
    /// The configuration was reloaded: the names of the acceptors to remove, and the acceptors to add.
    Rebuild(Vec<String>, Vec<AcceptorOptions>),
    /// The answer to a management operation that has run in the background.
    Managed(Ticket, HostAnswer),
    /// A request about the lock of a shared store.
    Store(StoreRequest),
    /// The number of notices that were dropped because the queue was full.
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
    /// How many of them are [frequent](Notice::is_frequent) notices.
    frequent: usize,
    lost: u64,
}

impl DeferredEffects {
    /// Frequent notices that may wait to be logged. The others are never dropped, because scripts and the supervisor act on them.
    const NOTICES_MAX: usize = 10_000;

    /// Takes the host commands and notices of a turn. Acceptors open before the log says that the broker is active, because
    /// scripts connect as soon as they see that line.
    pub fn add(&self, effects: &mut Effects) {
        let (commands, notices) = (&mut effects.doors, &mut effects.notices);
        let mut list = self.list.lock();
        // A backup, too, is announced only after its acceptors have opened. A successor listens before it opens the store.
        if matches!(
            commands.first(),
            Some(HostCommand::Ajar | HostCommand::Listen(true))
        ) {
            list.deferred
                .push_back(DeferredEffect::Door(commands.remove(0)));
        }
        list.deferred
            .extend(effects.turnings.drain(..).map(DeferredEffect::Turning));
        list.deferred
            .extend(effects.arbiter.drain(..).map(DeferredEffect::Arbiter));
        // A stopping broker writes its final state to the store before it releases the lock.
        list.deferred
            .extend(effects.store.drain(..).map(DeferredEffect::Store));
        for notice in notices.drain(..) {
            if matches!(notice, Notice::Active) {
                list.deferred
                    .extend(commands.drain(..).map(DeferredEffect::Door));
            }
            if !notice.is_frequent() || list.frequent < Self::NOTICES_MAX {
                list.frequent += usize::from(notice.is_frequent());
                list.deferred.push_back(DeferredEffect::Notice(notice));
            } else {
                list.lost += 1;
            }
        }
        if list.lost > 0
            && matches!(
                commands.last(),
                Some(HostCommand::Exit(_) | HostCommand::Again)
            )
        {
            // Nothing is taken from the queue after that command.
            let lost = std::mem::take(&mut list.lost);
            list.deferred.push_back(DeferredEffect::Lost(lost));
        }
        list.deferred
            .extend(commands.drain(..).map(DeferredEffect::Door));
        drop(list);
        self.added.notify_one();
    }

    /// Adds an effect that does not come from a turn.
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
        if let Some(DeferredEffect::Notice(notice)) = &next {
            // Only `add` counts them.
            list.frequent = list.frequent.saturating_sub(notice.is_frequent().into());
        }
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

#[cfg(test)]
mod tests {
    use hind_engine::notice::DiskLimit;

    use super::*;

    #[test]
    fn a_flood_of_notices_is_counted_and_displaces_no_change_of_state() {
        let (queue, mut effects) = (DeferredEffects::default(), Effects::default());
        let flood = vec![Notice::Plugin(String::new()); DeferredEffects::NOTICES_MAX + 3];
        let changes = [Notice::Active, Notice::DiskFull(DiskLimit::Reserve)];
        effects.notices.extend(flood.into_iter().chain(changes));
        queue.add(&mut effects);
        let last = std::iter::from_fn(|| queue.pop()).skip(DeferredEffects::NOTICES_MAX);
        assert_eq!(
            format!("{:?}", Vec::from_iter(last)),
            "[Notice(Active), Notice(DiskFull(Reserve)), Lost(3)]"
        );
    }
}
