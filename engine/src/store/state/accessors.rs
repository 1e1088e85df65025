// SPDX-License-Identifier: Apache-2.0
//! What other modules read of the parts that only [`State`] changes.

use hind_model::id::{MessageId, QueueId};

use super::cluster_entries::ClusterEntries;
use super::drained::DrainedQueues;
use super::duplicate_id_cache::DuplicateIdCaches;
use super::prepared::PreparedBranches;
use super::remote_bindings::StoredBindings;
use super::{Queues, State};
use crate::address::histories::Histories;
use crate::address::ledger::Ledger;
use crate::address::pages::Pages;
use crate::address::registry::Addresses;
use crate::journal::record::MergedRecord;
use crate::mqtt_state::retained::Retained;
use crate::mqtt_state::sessions::ClientSessions;
use crate::queue::consumer::Consumer;
use crate::settings::ClusteredSettings;
use crate::settings::runtime::RuntimeSettings;
use crate::work::Work;

impl State {
    #[inline]
    pub(crate) fn addresses(&self) -> &Addresses {
        &self.addresses
    }

    #[inline]
    pub(crate) fn queues(&self) -> &Queues {
        &self.queues
    }

    #[inline]
    pub(crate) fn pages(&self) -> &Pages {
        &self.pages
    }

    #[inline]
    pub(crate) fn histories(&self) -> &Histories {
        &self.histories
    }

    #[inline]
    pub(crate) fn client_sessions(&self) -> &ClientSessions {
        &self.client_sessions
    }

    pub(crate) fn work(&self) -> &Work {
        &self.work
    }

    /// The messages of a queue that one of its consumers has not settled. Those of an MQTT client are in its session.
    pub(crate) fn unsettled_of(
        &self,
        queue: QueueId,
        consumer: &Consumer,
    ) -> impl Iterator<Item = MessageId> {
        let session = consumer
            .client_session
            .and_then(|id| self.client_sessions.get(id));
        let packets = session
            .into_iter()
            .flat_map(|it| it.packets.unacknowledged());
        let packets = packets.filter(move |it| it.queue == queue);
        consumer
            .unsettled
            .iter()
            .chain(packets.map(|it| it.message))
    }

    /// The configuration, without the run-time settings.
    pub(crate) fn configured(&self) -> &ClusteredSettings {
        &self.configured
    }

    /// The settings that operators have created through management.
    pub(crate) fn made(&self) -> &RuntimeSettings {
        &self.made
    }

    /// The duplicate ids.
    pub(crate) fn duplicates(&self) -> &DuplicateIdCaches {
        &self.duplicates
    }

    /// The first id that is not reserved.
    pub(crate) fn id_counter(&self) -> u64 {
        self.id_counter
    }

    /// The retained messages.
    pub(crate) fn retained(&self) -> &Retained {
        &self.retained
    }

    /// The prepared branches, and the parts of large commits.
    pub(crate) fn prepared(&self) -> &PreparedBranches {
        &self.prepared
    }

    /// The stored bindings of other nodes.
    pub(crate) fn remote_bindings(&self) -> &StoredBindings {
        &self.remote_bindings
    }

    /// The deleted queues of shared subscriptions that have continued on other nodes.
    pub(crate) fn drained(&self) -> &DrainedQueues {
        &self.drained
    }

    /// The cluster's stored entries.
    pub(crate) fn cluster_entries(&self) -> &ClusterEntries {
        &self.cluster_entries
    }

    /// The progress of the last merge.
    pub(crate) fn merged(&self) -> Option<&MergedRecord> {
        self.merged.as_ref()
    }

    /// The memory of the depaged messages.
    pub(crate) fn depaged_memory(&self) -> Ledger {
        self.from_pages
    }
}
