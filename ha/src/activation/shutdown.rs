// SPDX-License-Identifier: Apache-2.0
//! Shutdown: an orderly stop, or the end after a storage failure.

use hind_engine::storage::request::Request;
use hind_model::time::Now;

use super::scale_down;
use super::stage::Stage;
use crate::effect::{Effects, HostCommand};
use crate::identity::StopMark;
use crate::node::{Node, Writer, turn};
use crate::pair::Pair;
use crate::shared_store::Store;

impl Node {
    /// Nothing is acknowledged any more.
    pub(crate) fn fail_storage(&mut self, now: Now, effects: &mut Effects) {
        self.engine
            .storage_failed(&mut turn(now, &mut self.storage, effects));
        self.end(false, effects);
    }

    pub(crate) fn stop(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Serving if scale_down::must_precede_stop(self) => {
                scale_down::begin(self, None, now, effects)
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

    /// Stops without regard to a peer.
    pub(crate) fn stop_alone(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Stopping | Stage::Marking | Stage::Ended => {}
            Stage::Serving => {
                if !self.redirect_to_peer(effects) {
                    self.activation = Stage::Stopping;
                    effects.doors.push(HostCommand::Close);
                    self.notify_clients_of_stop(now, effects);
                }
            }
            // The data of a damaged broker stays as it is.
            Stage::Standing if self.startup.salvaged.is_none() => self.mark_clean(effects),
            _ => self.end(true, effects),
        }
    }

    /// Tells the clients that this broker stops serving.
    pub(crate) fn notify_clients_of_stop(&mut self, now: Now, effects: &mut Effects) {
        self.engine.stop(&mut turn(now, &mut self.storage, effects));
    }

    /// Stopping ends when no client is left and everything is stored and marked as synced.
    pub(crate) fn end_if_stopped(&mut self, effects: &mut Effects) {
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

    /// Notes that this run ended in order.
    pub(crate) fn mark_clean(&mut self, effects: &mut Effects) {
        match &mut self.identity {
            Some(identity) if self.settings.journal.persistence => {
                identity.stop = StopMark::Clean;
                self.activation = Stage::Marking;
                self.write_state(Writer::Mark, effects);
            }
            _ => self.end(true, effects),
        }
    }

    pub(crate) fn end(&mut self, success: bool, effects: &mut Effects) {
        if !matches!(self.activation, Stage::Ended) {
            if matches!(self.activation, Stage::Serving) {
                effects.doors.push(HostCommand::Close);
            }
            if matches!(self.activation, Stage::Marking) && success {
                self.leave_store(effects);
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
