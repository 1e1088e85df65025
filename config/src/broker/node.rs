// SPDX-License-Identifier: Apache-2.0
//! Conversion of [`Settings`] to the settings of the node, its engine and its journal.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::queue_options::{QueueOptions, QueueOptionsOverrides};
use hind_model::address::settings::{AddressSettings, AddressSettingsOverrides};
use hind_model::ha::NodeSettings;
use hind_model::settings::{
    AddressDeployment, ClusterSettings, EngineSettings, JournalSettings, Limits, Matches,
    QueueDeployment,
};

use crate::broker::addresses::{Address, Queue};
use crate::broker::paging::GlobalMaxSize;
use crate::settings::Settings;

impl Settings {
    /// The settings of the node. The engine's `Limits` are not configurable and keep their defaults. A
    /// `global-max-size` that is a percentage is left unlimited here: the host knows the memory and sets it.
    #[must_use]
    pub fn node(&self) -> NodeSettings {
        NodeSettings {
            engine: self.engine(),
            journal: self.storage(),
            pair: None,
            fails_over_by_network_check: crate::broker::lone_pair::uses_network_check(
                &self.ha_policy,
                self.network_check.as_ref(),
            ),
            store: None,
            address: None,
            policy: self.ha_policy.clone(),
        }
    }

    /// The node's settings for bridges and cluster connections.
    #[must_use]
    pub fn cluster_settings(&self) -> ClusterSettings {
        ClusterSettings {
            user: self.cluster.user.clone(),
            connections: self.cluster.connections.clone(),
            broadcast_groups: self.cluster.broadcast_groups.clone(),
            ..self.forwarding.clone()
        }
    }

    fn max_queues(&self) -> BTreeMap<Arc<str>, u32> {
        let limits = self.security.limits.iter();
        let limits =
            limits.filter_map(|(user, limits)| Some((user.as_str().into(), limits.max_queues?)));
        limits.collect()
    }

    fn address_matches(&self) -> Matches<AddressSettingsOverrides> {
        let mut address_settings = self.matches(&self.address_settings);
        for (pattern, stamps) in &self.stamps {
            address_settings.put_stamps(pattern, *stamps);
        }
        for (pattern, history) in &self.histories.matches {
            address_settings.put_history(pattern, *history);
        }
        address_settings.set_retention(self.histories.retention);
        for (pattern, value) in &self.preserved_counts {
            address_settings.put_preserves_count(pattern, *value);
        }
        for (pattern, timeout) in &self.acknowledgement_timeouts {
            if let Some(timeout) = timeout {
                address_settings.put_acknowledgement_timeout(pattern, *timeout);
            }
        }
        let departures = self.cluster.connections.iter().map(|connection| {
            let found = self.departures.iter().find(|it| it.0 == connection.name);
            found.map(|it| it.1).unwrap_or_default()
        });
        address_settings.set_departures(departures.collect());
        address_settings
    }

    fn engine(&self) -> EngineSettings {
        let address_settings = self.address_matches();
        let mut security = self.matches(&self.security.matches);
        security.set_access(self.access.clone());
        EngineSettings {
            addresses: self
                .addresses
                .iter()
                .map(|address| deployment(address, &address_settings))
                .collect(),
            diverts: self.diverts.clone(),
            address_settings,
            security_enabled: self.security.enabled,
            security,
            populate_validated_user: self.security.populate_validated_user,
            reject_empty_validated_user: self.security.reject_empty_validated_user,
            max_queues: self.max_queues(),
            audit: self.audit,
            wildcard: self.wildcards,
            uuid_namespace: self.uuid_namespace.as_deref().map(Into::into),
            id_cache_size: self.ids.id_cache_size,
            persist_id_cache: self.ids.persist_id_cache,
            max_redelivery_records: self.ids.max_redelivery_records,
            expiry_scan_period: self.periods.message_expiry_scan,
            address_queue_scan_period: self.periods.address_queue_scan,
            transaction_timeout: self.periods.transaction_timeout,
            sync_transactional: self.journal.sync_transactional,
            sync_non_transactional: self.journal.sync_non_transactional,
            sync_large_messages: self.journal.large_message_sync,
            // Where `min-disk-free` is given it rules alone.
            max_disk_usage: self
                .limits
                .max_disk_usage
                .filter(|_| self.limits.min_disk_free.is_none()),
            min_disk_free: self.limits.min_disk_free,
            global_max_bytes: match self.limits.global_max_size {
                GlobalMaxSize::Bytes(bytes) => Some(bytes),
                GlobalMaxSize::PercentOfMemory(_) => None,
            },
            global_max_messages: self.limits.global_max_messages,
            limits: Limits::default(),
            management: self.facts(),
        }
    }

    fn storage(&self) -> JournalSettings {
        JournalSettings {
            file_size: self.journal.file_size,
            compact_min_files: self.journal.compact_min_files,
            compact_percentage: self.journal.compact_percentage,
            pool_files: self
                .journal
                .pool_files
                .map_or(-1, |count| i32::try_from(count).unwrap_or(i32::MAX)),
            datasync: self.journal.datasync,
            persistence: self.persistence_enabled,
        }
    }

    fn matches<T: Clone>(&self, written: &[(String, T)]) -> Matches<T> {
        let mut matches = Matches::new(self.wildcards, self.literal_match_markers);
        for (pattern, value) in written {
            matches
                .insert(pattern, value.clone())
                .expect("every match was tried when it was read");
        }
        matches
    }
}

fn deployment(
    address: &Address,
    settings: &Matches<AddressSettingsOverrides>,
) -> AddressDeployment {
    let merged = AddressSettings::merged(settings.all(&address.name));
    AddressDeployment {
        name: address.name.as_str().into(),
        routing: address.routing_types.iter().copied().collect(),
        queues: address
            .queues
            .iter()
            .map(|queue| queue_deployment(queue, &merged))
            .collect(),
    }
}

/// What is written of a queue, and where nothing is, what its address settings say.
fn options(queue: &Queue, merged: &AddressSettings) -> QueueOptions {
    let text = |text: &Option<String>| text.as_deref().map(|text| Some(text.into()));
    let overrides = QueueOptionsOverrides {
        max_consumers: queue.max_consumers,
        purge_on_no_consumers: Some(queue.purge_on_no_consumers),
        enabled: queue.enabled,
        exclusive: queue.exclusive,
        last_value: queue.last_value,
        last_value_key: text(&queue.last_value_key),
        non_destructive: queue.non_destructive,
        consumers_before_dispatch: queue.consumers_before_dispatch,
        delay_before_dispatch: queue.delay_before_dispatch,
        group_rebalance: queue.group_rebalance,
        group_rebalance_pause_dispatch: queue.group_rebalance_pause_dispatch,
        group_buckets: queue.group_buckets,
        group_first_key: text(&queue.group_first_key),
        ring_size: Some(queue.ring_size),
        ..QueueOptionsOverrides::default()
    };
    overrides.resolve(merged)
}

fn queue_deployment(queue: &Queue, merged: &AddressSettings) -> QueueDeployment {
    QueueDeployment {
        name: queue.name.as_str().into(),
        routing: queue.routing_type,
        filter: queue.filter.clone().unwrap_or_default(),
        durable: queue.durable,
        user: queue.user.clone().unwrap_or_default(),
        options: options(queue, merged),
    }
}
