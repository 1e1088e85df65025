// SPDX-License-Identifier: Apache-2.0
//! What an operator decides for the engine: typed once at the edge, never a string that means a number.

pub mod made;
pub mod reload;
mod unnamed;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::security::permissions::Permissions;

use crate::address::divert::DivertDeployment;
use crate::address::matches::Matches;
use crate::audit::Audit;
use crate::management::facts::BrokerFacts;

/// Everything the engine is told at start.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Addresses and queues that must exist.
    pub addresses: Vec<AddressDeployment>,
    /// Where messages go beside the address they are sent to, or instead.
    pub diverts: Vec<DivertDeployment>,
    /// What was written per match.
    pub address_settings: Matches<AddressSettingsOverrides>,
    /// Whether permissions are checked at all.
    pub security_enabled: bool,
    /// Permissions per match; only the most specific counts.
    pub security: Matches<Permissions>,
    /// Whether messages say which user sent them.
    pub populate_validated_user: bool,
    /// Whether a message is refused that says of no user, be it by this broker or by another that it came through.
    pub reject_empty_validated_user: bool,
    /// How many queues a user may have made that are there; who is missing may make any number.
    pub max_queues: BTreeMap<Arc<str>, u32>,
    /// How wildcard addresses are written.
    pub wildcard: WildcardSyntax,
    /// Settings and permissions of addresses that nobody has named are looked up under this name (`uuid-namespace`).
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
    /// Whether the body of a large durable message is put on the disk for good before the message is sent.
    pub sync_large_messages: bool,
    /// `disk-full-policy` acts when so much of the disk is used, in percent, or more.
    pub max_disk_usage: Option<u8>,
    /// `disk-full-policy` acts when so little of the disk is free, in bytes, or less.
    pub min_disk_free: Option<u64>,
    /// Bytes of messages in memory, on all addresses together, from which on each follows its `address-full-policy`;
    /// `None`: any number.
    pub global_max_bytes: Option<u64>,
    /// The same as a number of messages.
    pub global_max_messages: Option<u64>,
    /// Bounds that no client may pass.
    pub limits: Limits,
    /// What the audit log is told.
    pub audit: Audit,
    /// What management shows and the engine cannot know.
    pub management: BrokerFacts,
}

impl Default for Settings {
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
    /// Bodies that one connection reads at the same time; further ones wait until one of these is over. Of each a quarter of
    /// a mebibyte may be in memory.
    pub downloads: usize,
    /// About so many bytes may all addresses and queues take, without what is on them: further ones are refused.
    pub binding_bytes: u64,
    /// Consumers of one connection.
    pub consumers: usize,
    /// Answers that one connection may wait for about room on addresses.
    pub rooms: usize,
    /// Deliveries one consumer may leave unsettled, whatever its credit.
    pub unsettled: usize,
    /// Bytes of all retained messages.
    pub retained_bytes: u64,
    /// About so many bytes may all client sessions take that outlive their connections, with their subscriptions.
    pub client_session_bytes: u64,
    /// About so many bytes may all termini take that outlive their links, without their messages.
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
            client_session_bytes: 2 << 30,
            terminus_bytes: 256 << 20,
        }
    }
}

/// An address of the configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AddressDeployment {
    /// Its name.
    pub name: Arc<str>,
    /// Its routing types; those of its queues are added.
    pub routing: Vec<RoutingType>,
    /// Its queues.
    pub queues: Vec<QueueDeployment>,
}

/// A queue of the configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueueDeployment {
    /// Its name.
    pub name: Arc<str>,
    /// Its routing type.
    pub routing: RoutingType,
    /// Selects what enters; empty = everything.
    pub filter: String,
    /// Survives a restart, with its durable messages.
    pub durable: bool,
    /// Who it is said to belong to.
    pub user: String,
    /// The rest.
    pub options: QueueOptions,
}
