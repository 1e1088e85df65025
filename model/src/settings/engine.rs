// SPDX-License-Identifier: Apache-2.0
//! The settings of the engine, and its limits for clients.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{AddressDeployment, Audit, BrokerFacts, DivertDeployment, Matches};
use crate::address::name::WildcardSyntax;
use crate::address::settings::AddressSettingsOverrides;
use crate::security::permissions::Permissions;

/// All settings of the engine.
#[derive(Clone, Debug)]
pub struct EngineSettings {
    /// Addresses and queues that must exist.
    pub addresses: Vec<AddressDeployment>,
    /// The configured diverts.
    pub diverts: Vec<DivertDeployment>,
    /// The address settings of each match.
    pub address_settings: Matches<AddressSettingsOverrides>,
    /// Whether permissions are checked at all.
    pub security_enabled: bool,
    /// Permissions per match; only the most specific counts.
    pub security: Matches<Permissions>,
    /// Whether the broker adds the sender's user name to each message.
    pub populate_validated_user: bool,
    /// Whether a message is refused if neither this broker nor an earlier one added a validated user.
    pub reject_empty_validated_user: bool,
    /// How many existing queues each user may have created; no limit for users that are not listed.
    pub max_queues: BTreeMap<Arc<str>, u32>,
    /// How wildcard addresses are written.
    pub wildcard: WildcardSyntax,
    /// Settings and permissions of addresses whose name is a UUID are looked up under this prefix (`uuid-namespace`).
    pub uuid_namespace: Option<Arc<str>>,
    /// Duplicate ids remembered per address.
    pub id_cache_size: u32,
    /// Whether they survive a restart.
    pub persist_id_cache: bool,
    /// How many delivery-count records one message may cause; `None`: any number.
    pub max_redelivery_records: Option<u32>,
    /// How often queues are searched for expired messages; `None`: only at delivery.
    pub expiry_scan_period: Option<Duration>,
    /// How often unused auto-created addresses and queues are looked for; `None`: never.
    pub address_queue_scan_period: Option<Duration>,
    /// How long a transaction may stay open.
    pub transaction_timeout: Duration,
    /// Whether a commit waits for the disk.
    pub sync_transactional: bool,
    /// Whether a durable send or an acknowledgement outside a transaction waits for the disk.
    pub sync_non_transactional: bool,
    /// Whether the body of a large durable message is synced before the message is routed.
    pub sync_large_messages: bool,
    /// The disk usage in percent from which `disk-full-policy` applies.
    pub max_disk_usage: Option<u8>,
    /// The free disk space in bytes at or below which `disk-full-policy` applies.
    pub min_disk_free: Option<u64>,
    /// The bytes of messages in memory, over all addresses, from which every address follows its `address-full-policy`;
    /// `None`: no limit.
    pub global_max_bytes: Option<u64>,
    /// The same as a number of messages.
    pub global_max_messages: Option<u64>,
    /// Bounds that no client may pass.
    pub limits: Limits,
    /// The enabled audit loggers.
    pub audit: Audit,
    /// The configuration that management needs or reports.
    pub management: BrokerFacts,
}

impl Default for EngineSettings {
    /// The defaults of Artemis's code, no addresses, no security.
    fn default() -> Self {
        Self {
            addresses: Vec::new(),
            diverts: Vec::new(),
            address_settings: Matches::new(WildcardSyntax::default(), None),
            security_enabled: false,
            security: Matches::new(WildcardSyntax::default(), None),
            populate_validated_user: false,
            reject_empty_validated_user: false,
            max_queues: BTreeMap::new(),
            wildcard: WildcardSyntax::default(),
            uuid_namespace: None,
            id_cache_size: 20_000,
            persist_id_cache: true,
            max_redelivery_records: Some(10),
            expiry_scan_period: Some(Duration::from_secs(30)),
            address_queue_scan_period: Some(Duration::from_secs(30)),
            transaction_timeout: Duration::from_secs(300),
            sync_transactional: true,
            sync_non_transactional: true,
            sync_large_messages: true,
            max_disk_usage: Some(90),
            min_disk_free: None,
            global_max_bytes: None,
            global_max_messages: None,
            limits: Limits::default(),
            audit: Audit::default(),
            management: BrokerFacts::default(),
        }
    }
}

/// Bounds on what one client can make the engine remember.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// Operations in one open transaction.
    pub transaction_operations: usize,
    /// Bytes of messages in one open transaction.
    pub transaction_bytes: u64,
    /// Open transactions of one connection.
    pub transactions: usize,
    /// Branches of distributed transactions, open or prepared, of all clients together.
    pub branches: usize,
    /// Bytes of the messages of all prepared branches.
    pub prepared_bytes: u64,
    /// Bodies that one connection uploads at the same time.
    pub uploads: usize,
    /// Bodies that one connection downloads at the same time; further downloads wait. Each can hold 256 KiB in memory.
    pub downloads: usize,
    /// Approximate bytes of all addresses and queues, without their messages; further ones are refused.
    pub binding_bytes: u64,
    /// Consumers of one connection.
    pub consumers: usize,
    /// Pending requests of one connection for capacity on an address.
    pub rooms: usize,
    /// Deliveries one consumer may leave unsettled, whatever its credit.
    pub unsettled: usize,
    /// Bytes of all retained messages.
    pub retained_bytes: u64,
    /// Approximate bytes of all MQTT sessions that outlive their connections, with their subscriptions.
    pub client_session_bytes: u64,
    /// Approximate bytes of all termini that outlive their links, without their messages.
    pub terminus_bytes: u64,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            transaction_operations: 1_000_000,
            transaction_bytes: 1 << 30,
            transactions: 1_000,
            branches: 10_000,
            prepared_bytes: 1 << 30,
            uploads: 1_000,
            downloads: 1_000,
            binding_bytes: 4 << 30,
            consumers: 100_000,
            rooms: 10_000,
            unsettled: 1_000_000,
            retained_bytes: 1 << 30,
            client_session_bytes: 4 << 30,
            terminus_bytes: 256 << 20,
        }
    }
}
