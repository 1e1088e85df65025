// SPDX-License-Identifier: Apache-2.0
//! The start of a node: it obtains its store, recovers, takes an epoch and begins to serve.

use std::sync::Arc;

use hind_engine::journal::record::BranchStart;
use hind_engine::journal::request::Request;
use hind_engine::journal::{Branch, Level, Position};
use hind_engine::notice::Notice;
use hind_model::time::Now;
use hind_model::topology::Topology;

use super::{Node, Writer};
use crate::activation::recovery::{Recovery, Refused};
use crate::activation::scale_down;
use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::identity::IDENTIFIED;
use crate::replication::Replication;
use crate::shared_store::AfterLockEvent;
use crate::store_lock::StoreEvent;

impl Node {
    pub(super) fn start(&mut self, now: Now, effects: &mut Effects) {
        // A stop can precede the start.
        assert!(
            matches!(self.activation, Stage::Idle | Stage::Ended),
            "`Input::Start` comes once"
        );
        self.started_at = now.wall;
        self.update_searches(effects);
        if self.store.is_some() {
            // Nothing is read before the lock is obtained.
            self.activation = Stage::AwaitingLock;
            effects.doors.push(HostCommand::Ajar);
        } else if self.settings.journal.persistence {
            self.read_state(effects);
        } else {
            self.recovery().set_identity(None, effects);
            self.claim(now, effects);
        }
    }

    fn read_state(&mut self, effects: &mut Effects) {
        self.activation = Stage::ReadingState;
        effects.disk.push(Request::ReadState);
    }

    /// Handles an event at the lock of the shared store.
    pub(super) fn on_store_event(&mut self, now: Now, event: StoreEvent, effects: &mut Effects) {
        let store = self.store.as_mut();
        let store = store.expect("only a node with a shared store gets the events of its lock");
        let next = store.on_event(
            now.monotonic,
            event,
            &self.activation,
            &mut self.engine,
            &mut self.storage,
            effects,
        );
        self.after_lock_event(now, next, effects);
    }

    /// Runs the timer of the shared store.
    pub(super) fn tick_store(&mut self, now: Now, effects: &mut Effects) {
        let store = self.store.as_mut();
        let next = store.and_then(|it| it.on_time(now.monotonic, &self.activation, effects));
        self.after_lock_event(now, next, effects);
    }

    fn after_lock_event(&mut self, now: Now, next: Option<AfterLockEvent>, effects: &mut Effects) {
        match next {
            Some(AfterLockEvent::Recover) => self.read_state(effects),
            Some(AfterLockEvent::Stop) => self.stop_alone(now, effects),
            Some(AfterLockEvent::Fail(why)) => self.fail_storage(now, why, effects),
            None => {}
        }
    }

    /// Runs a step of recovery, and ends the node if that refuses the data.
    pub(super) fn recover(
        &mut self,
        effects: &mut Effects,
        step: impl FnOnce(&mut Recovery<'_>, &mut Effects) -> Result<(), Refused>,
    ) {
        if let Err(why) = step(&mut self.recovery(), effects) {
            effects.notices.push(Notice::Damaged(why));
            self.end(false, effects);
        }
    }

    pub(super) fn recovery(&mut self) -> Recovery<'_> {
        Recovery {
            settings: &self.settings,
            seed: self.seed,
            stage: &mut self.activation,
            identity: &mut self.identity,
            storage: &mut self.storage,
            engine: &mut self.engine,
            startup: &mut self.startup,
            checkpoint: &mut self.checkpoint,
            late_tails: &mut self.late_tails,
            pair: self.replication.as_mut().map(Replication::pair_mut),
        }
    }

    pub(super) fn recovered_is_synced(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Syncing => {}
            Stage::Ended => return,
            _ => unreachable!("A6: a broker takes part only after its recovered journal is synced"),
        }
        if self.replication.is_some() {
            self.stand_by(now, effects);
        } else {
            self.claim(now, effects);
        }
    }

    /// Takes the next epoch; durable before anything is written in it.
    fn claim(&mut self, now: Now, effects: &mut Effects) {
        let recovered = self.storage.branch().map_or(0, |branch| branch.epoch);
        let first = self.storage.appended().next();
        let identity = self.identity.as_mut().expect(IDENTIFIED);
        let highest_id = self.engine.state().highest_id();
        let branch = identity.enter_alone(first, highest_id, recovered);
        self.activation = Stage::Claiming { branch };
        if self.settings.journal.persistence {
            self.write_state(Writer::Claim, effects);
        } else {
            self.claimed(now, effects);
        }
    }

    pub(super) fn claimed(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Claiming { branch } => self.begin(now, branch, effects),
            Stage::Ended => {}
            _ => unreachable!("only the end of the node interrupts a claim"),
        }
    }

    /// Begins to serve in this epoch. The whole journal is stored.
    pub(super) fn begin(&mut self, now: Now, branch: Branch, effects: &mut Effects) {
        let identity = self.identity.as_ref().expect(IDENTIFIED);
        let durable: Position = self.storage.appended();
        assert_eq!(
            self.storage.stored(),
            durable,
            "A6: a broker stores its whole journal before it serves"
        );
        assert!(
            branch.epoch <= identity.epoch,
            "§2: an epoch is in node.state before its first record"
        );
        assert!(
            !self.startup.is_salvaged(),
            "D3: a broker never serves from a damaged journal"
        );
        if self.replication.is_none() && self.store.is_none() {
            self.storage.allow_level(Level::HIGHEST);
        }
        let entry = identity.history.last();
        self.storage.start(BranchStart {
            branch,
            in_sync: vec![identity.broker_id.0],
            forced: entry.is_some_and(|entry| entry.forced),
        });
        self.activation = Stage::Serving;
        self.engine.set_node_id(identity.node_id.to_string());
        self.engine
            .start(durable, &mut effects.turn(now, &mut self.storage));
        if self.settings.journal.persistence {
            self.unavailable.begin_serving(self.engine.state(), effects);
        }
        if let Some(store) = &mut self.store {
            store.sign(now.monotonic, identity, self.storage.level(), effects);
        }
        self.announce_standalone(branch.epoch, effects);
        let (storage, engine) = (&mut self.storage, &mut self.engine);
        scale_down::begin_or_open(&self.settings, now, storage, engine, effects);
    }

    /// Announces a node without a peer to the cluster when it begins to serve.
    fn announce_standalone(&self, epoch: u64, effects: &mut Effects) {
        let is_alone = self.replication.is_none() && self.store.is_none();
        let address = self.settings.address.as_ref().filter(|_| is_alone);
        if let (Some(address), Some(identity)) = (address, &self.identity) {
            effects.topology = Some(Topology {
                node_id: identity.node_id.to_string().into(),
                event: Topology::event(epoch, true, 0),
                active: Some(Arc::clone(address)),
                is_here: true,
                ..Topology::default()
            });
        }
    }
}
