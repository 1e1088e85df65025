// SPDX-License-Identifier: Apache-2.0
//! Shutdown: an orderly stop, a restart, or the end after a storage failure.

use hind_engine::journal::request::Request;
use hind_engine::notice::Notice;
use hind_model::ha::connector::Connector;
use hind_model::time::Now;

use super::{Node, Writer};
use crate::activation::scale_down;
use crate::activation::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::identity::StopMark;
use crate::pair::Pair;
use crate::shared_store::Store;

impl Node {
    /// Nothing is acknowledged any more.
    pub(super) fn fail_storage(&mut self, now: Now, why: String, effects: &mut Effects) {
        effects.notices.push(Notice::StorageFailed(why));
        self.engine
            .storage_failed(&mut effects.turn(now, &mut self.storage));
        self.end(false, effects);
    }

    pub(super) fn stop(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Serving if scale_down::must_precede_stop(&self.settings, &self.engine) => {
                self.scale_down(None, now, effects)
            }
            Stage::Serving | Stage::Standing | Stage::Arriving { .. } | Stage::Ceased
                if self.replication.is_some() =>
            {
                self.decide(now, effects, Pair::stop);
            }
            Stage::Parting { .. } => self.activation = Stage::Parting { again: false },
            _ => self.stop_alone(now, effects),
        }
    }

    /// Scales down, and then stops. `first` is tried before the configured targets.
    pub(super) fn scale_down(
        &mut self,
        first: Option<&Connector>,
        now: Now,
        effects: &mut Effects,
    ) {
        if matches!(self.activation, Stage::Serving) {
            let turn = &mut effects.turn(now, &mut self.storage);
            self.engine.scale_down(first, true, turn);
        }
    }

    /// Stops without regard to a peer.
    pub(super) fn stop_alone(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Stopping | Stage::Marking | Stage::Ended => {}
            Stage::Serving => {
                let store = self.store.as_mut();
                if !store.is_some_and(|store| store.redirect_to_peer(effects)) {
                    self.activation = Stage::Stopping;
                    effects.doors.push(HostCommand::Close);
                    self.notify_clients_of_stop(now, effects);
                }
            }
            // The data of a damaged broker stays as it is.
            Stage::Standing if !self.startup.is_salvaged() => self.mark_clean(effects),
            _ => self.end(true, effects),
        }
    }

    /// Tells the clients that this broker stops serving.
    fn notify_clients_of_stop(&mut self, now: Now, effects: &mut Effects) {
        self.engine.stop(&mut effects.turn(now, &mut self.storage));
    }

    /// Stopping ends when no client is left and everything is stored and marked as synced.
    pub(super) fn end_if_stopped(&mut self, effects: &mut Effects) {
        if !matches!(self.activation, Stage::Stopping) || self.engine.client_count() > 0 {
            return;
        }
        if self.storage.stored() < self.storage.appended() {
            return;
        }
        match self.storage.seal() {
            Some(batch) => effects.disk.push(Request::Batch(batch)),
            None if self.storage.backlog() == 0 => self.mark_clean(effects),
            None => {}
        }
    }

    /// The peer may be active: notifies the clients, and restarts or stops when they have left.
    pub(super) fn close_clients(&mut self, now: Now, again: bool, effects: &mut Effects) {
        self.activation = Stage::Parting { again };
        effects.doors.push(HostCommand::Close);
        self.notify_clients_of_stop(now, effects);
        self.end_if_left(effects);
    }

    /// Restarts or stops once the last client has left. What their leaving causes is not written.
    pub(super) fn end_if_left(&mut self, effects: &mut Effects) {
        let Stage::Parting { again } = self.activation else {
            return;
        };
        if self.engine.connected_count() > 0 || self.probation.is_some() {
            return;
        }
        if again {
            self.restart(effects);
        } else {
            self.mark_clean(effects);
        }
    }

    /// Ends this node, so that the host starts a new one.
    pub(super) fn restart(&mut self, effects: &mut Effects) {
        self.activation = Stage::Ended;
        effects.doors.push(HostCommand::Again);
    }

    /// Notes that this run ended in order.
    fn mark_clean(&mut self, effects: &mut Effects) {
        match &mut self.identity {
            Some(identity) if self.settings.journal.persistence => {
                identity.stop = StopMark::Clean;
                self.activation = Stage::Marking;
                self.write_state(Writer::Mark, effects);
            }
            _ => self.end(true, effects),
        }
    }

    pub(super) fn end(&mut self, success: bool, effects: &mut Effects) {
        if !matches!(self.activation, Stage::Ended) {
            if matches!(self.activation, Stage::Serving) {
                effects.doors.push(HostCommand::Close);
            }
            if matches!(self.activation, Stage::Marking)
                && success
                && let Some(store) = &mut self.store
            {
                store.leave(effects);
            }
            self.activation = Stage::Ended;
            let restarts = success && self.store.as_ref().is_some_and(Store::restarts);
            effects.doors.push(match restarts {
                true => HostCommand::Again,
                false => HostCommand::Exit(success),
            });
        }
    }
}
