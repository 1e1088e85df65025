// SPDX-License-Identifier: Apache-2.0
//! The configuration of a simulated broker. Sizes and timeouts are small, so that a short run reaches every limit.

use std::time::Duration;

use hind_engine::settings::{AddressDeployment, QueueDeployment};
use hind_engine::storage::JournalSettings;
use hind_model::address::name::WildcardSyntax;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::{AddressSettingsOverrides, Factor};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::Matches;

use super::depth::amqp;
use super::depth::limits::Limits;
use super::depth::model::{ATTEMPTS_MAX, DEAD_LETTERS, EXPIRED, ID_CACHE_SIZE, QUEUES, RETRIED};
use super::depth::stomp::FORBIDDEN;

/// The role of every simulated client.
pub const ROLE: &str = "everything";
/// The queue with a redelivery delay, whose address is not auto-deleted. Deleting an address drops its duplicate ids,
/// so producers can rely on them only here.
const LASTING: &str = QUEUES[RETRIED.0];
/// From this size on the body of a message goes to a file of its own.
pub const LARGE_FROM: u64 = 5_000;
/// The `max-size-messages` of an address that is to become full.
pub const FULL_FROM: u64 = 6;
/// Bytes of a journal segment.
pub const SEGMENT: usize = 64 * 1024;

/// The node's settings.
pub fn node(limits: Option<&Limits>) -> hind_ha::Settings {
    hind_ha::Settings {
        engine: hind_engine::settings::Settings {
            addresses: [DEAD_LETTERS, EXPIRED].map(given_up_to).to_vec(),
            address_settings: address_settings(limits),
            security_enabled: true,
            security: security(),
            id_cache_size: ID_CACHE_SIZE as u32,
            expiry_scan_period: Some(Duration::from_millis(20)),
            address_queue_scan_period: Some(Duration::from_millis(30)),
            transaction_timeout: Duration::from_secs(3_600),
            max_redelivery_records: None,
            global_max_bytes: limits.and_then(|limits| limits.global_bytes),
            ..hind_engine::settings::Settings::default()
        },
        journal: JournalSettings {
            file_size: SEGMENT as u64,
            ..JournalSettings::default()
        },
        ..hind_ha::Settings::default()
    }
}

/// The STOMP options. Not every client sends heart-beats, so the connection TTL must outlast a run's pauses. About one
/// body in twenty is large.
pub fn stomp() -> hind_stomp::Options {
    hind_stomp::Options {
        large_message_bytes_min: Some(LARGE_FROM),
        connection_ttl: Some(Duration::from_secs(2)),
        ..hind_stomp::Options::default()
    }
}

/// How AMQP is served: little credit and short frames, so that both run out.
pub fn amqp() -> hind_amqp::Options {
    hind_amqp::Options {
        credits: 12,
        low_credits: 4,
        large_message_bytes_min: Some(LARGE_FROM),
        idle_time_out: Some(Duration::from_millis(amqp::idle::TIME_OUT)),
        frame_size_max: 4_096,
        ..hind_amqp::Options::default()
    }
}

fn given_up_to(name: &str) -> AddressDeployment {
    AddressDeployment {
        name: name.into(),
        routing: vec![RoutingType::Anycast],
        queues: vec![QueueDeployment {
            name: name.into(),
            routing: RoutingType::Anycast,
            filter: String::new(),
            durable: true,
            user: String::new(),
            options: QueueOptions::default(),
        }],
    }
}

fn address_settings(limits: Option<&Limits>) -> Matches<AddressSettingsOverrides> {
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    let mut of_all = AddressSettingsOverrides {
        dead_letter_address: Some(Some(DEAD_LETTERS.to_owned())),
        expiry_address: Some(Some(EXPIRED.to_owned())),
        max_delivery_attempts: Some(Some(ATTEMPTS_MAX)),
        ..AddressSettingsOverrides::default()
    };
    for (name, mut overrides) in limits.into_iter().flat_map(Limits::settings) {
        if name == "#" {
            of_all.merge(&overrides);
        } else {
            overrides.merge(&of_all);
            settings.insert(name, overrides).expect("a right pattern");
        }
    }
    settings.insert("#", of_all).expect("a right pattern");
    let overrides = AddressSettingsOverrides {
        redelivery_delay: Some(Duration::from_millis(2)),
        redelivery_delay_multiplier: Some(Factor::from_millionths(1_500_000)),
        auto_delete_addresses: Some(false),
        default_ring_size: limits.and_then(Limits::ring).map(Some),
        ..AddressSettingsOverrides::default()
    };
    settings
        .insert(LASTING, overrides)
        .expect("a right pattern");
    settings
}

pub(super) fn security() -> Matches<Permissions> {
    let mut everything = Permissions::default();
    for permission in Permission::ALL {
        everything.grant(*permission, ROLE);
    }
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    settings.insert("#", everything).expect("a right pattern");
    settings
        .insert(FORBIDDEN, Permissions::default())
        .expect("a right pattern");
    settings
}
