// SPDX-License-Identifier: Apache-2.0
//! The supervisor's calls on a shared store. They run in order outside its loop, because the file server may hang.

use std::sync::Arc;
use std::time::Duration;

use hind_disk::store_lock::StoreLock;
use hind_ha::input::{Input, Operation};
use hind_ha::shared_store::{FailoverIntent, Signature, StoreEvent, StoreRequest};
use hind_logging::catalogue::journal;
use hind_logging::line::Line;
use hind_startup::disks::Disks;
use hind_system::blocking::DEADLINE;
use tokio::sync::mpsc;

use super::{Ending, Supervisor};

/// How long a killed broker waits for the store.
const KILL_WAIT: Duration = Duration::from_secs(1);

/// The result of a call: an event for the node, or why the store cannot be used.
type Outcome = Result<Option<StoreEvent>, String>;

/// The calls whose outcome the supervisor has yet to handle. The node asks for a few at each change of its role.
#[derive(Debug, Default)]
pub(super) struct StoreCalls {
    pending: usize,
    sender: Option<mpsc::UnboundedSender<Outcome>>,
}

impl StoreCalls {
    /// Begins to collect the outcomes.
    pub fn outcomes(&mut self) -> mpsc::UnboundedReceiver<Outcome> {
        let (sender, outcomes) = mpsc::unbounded_channel();
        self.sender = Some(sender);
        outcomes
    }

    /// Clients are admitted only then, so that the lock file has this broker's signature first.
    pub fn is_idle(&self) -> bool {
        self.pending == 0
    }
}

impl Supervisor {
    /// Starts a request of the node about the shared store and its lock.
    pub(super) fn handle_store_request(&mut self, request: StoreRequest) {
        match request {
            StoreRequest::Open => {
                let (options, turn) = (self.options.clone(), Arc::clone(&self.context.turn));
                let disks = Arc::clone(&self.disks);
                self.call_store(move |store| {
                    store.keep();
                    let opened = disks.open_shared(&options, &turn, store);
                    opened.map(|()| None).map_err(|error| error.to_string())
                });
            }
            StoreRequest::LetGo => self.call_store(|store| {
                store.release();
                Ok(None)
            }),
            StoreRequest::Sign(signature) => {
                self.call_store(move |store| Ok(Some(sign(store, &signature))));
            }
        }
    }

    /// Shows the active broker whether this one listens for a takeover.
    pub(super) fn show_listening(&mut self, listens: bool) {
        self.call_store(move |store| {
            store.set_listening(listens);
            Ok(None)
        });
    }

    fn call_store(&mut self, call: impl FnOnce(&Arc<StoreLock>) -> Outcome + Send + 'static) {
        let (Some(store), Some(sender)) = (&self.store, self.store_calls.sender.clone()) else {
            return;
        };
        let own = Arc::clone(store);
        // The send fails only if the broker has ended.
        let posted = store.calls().post(move || drop(sender.send(call(&own))));
        self.store_calls.pending += 1;
        if let Err(error) = posted {
            self.handle_store_outcome(Err(error.to_string()));
        }
    }

    pub(super) fn handle_store_outcome(&mut self, outcome: Outcome) {
        self.store_calls.pending -= 1;
        match outcome {
            Ok(None) => {}
            Ok(Some(event)) => self.context.turn.submit(Input::Store(event)),
            Err(error) => {
                journal::SHARED_STORE_FAILED.log(format!(
                    "Cannot open the shared store: {error}. The broker stops."
                ));
                self.failed = true;
                self.context.turn.submit(Input::Operator(Operation::Stop));
            }
        }
    }
}

/// Waits for the calls that the node has asked for, such as its last signature. Returns `false` if they hang: the store is then
/// left when it answers or the process ends.
pub(super) fn finish_calls(store: &Arc<StoreLock>, disks: &Arc<Disks>, ending: Ending) -> bool {
    let (own, disks) = (Arc::clone(store), Arc::clone(disks));
    let leave = move || {
        disks.close(ending != Ending::Killed);
        own.leave();
    };
    let calls = store.calls();
    if ending == Ending::Killed {
        // Leaving can hang too, and a killed broker waits for nothing that does.
        return calls.post(leave).is_ok() && calls.call_blocking(KILL_WAIT, || ()).is_ok();
    }
    let is_finished = calls.call_blocking(DEADLINE, || ()).is_ok();
    if !is_finished {
        // The queue has its thread, which hangs.
        let _ = calls.post(leave);
    }
    is_finished
}

fn sign(store: &StoreLock, signature: &Signature) -> StoreEvent {
    if let Err(error) = store.sign(signature) {
        return StoreEvent::Lost(format!(
            "the lock file of the shared store cannot be written: {error}"
        ));
    }
    // B7: the node sends its clients away only when the successor listens.
    if signature.legacy == FailoverIntent::Leaving && !store.await_successor() {
        let text = "Handing over although the waiting broker has not opened its acceptors yet. Clients may have to retry.";
        Line::server_info(text.to_owned()).log();
    }
    StoreEvent::Signed(signature.legacy)
}
