// SPDX-License-Identifier: Apache-2.0
//! The configuration of a broker in a depth run. Sizes and timeouts are small, so that a short run reaches every limit.

use std::sync::Arc;
use std::time::Duration;

use hind_engine::journal::JournalSettings;
use hind_engine::settings::{AddressDeployment, QueueDeployment};
use hind_model::address::name::WildcardSyntax;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::{AddressSettingsOverrides, Factor};
use hind_model::settings::Matches;

use super::amqp;
use super::limits::Limits;
use super::model::{ATTEMPTS_MAX, DEAD_LETTERS, EXPIRED, ID_CACHE_SIZE, QUEUES, RETRIED};
use crate::simulator::hosts::acceptors::{self, Acceptors};
use crate::simulator::settings::{SEGMENT, security};

/// The queue with a redelivery delay, whose address is not auto-deleted. Deleting an address drops its duplicate ids,
/// so producers can rely on them only here.
const LASTING: &str = QUEUES[RETRIED.0];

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

/// The acceptors of a broker that is replicated, or is not.
pub fn acceptors(is_replicated: bool) -> Acceptors {
    Acceptors {
        // Little credit, so that it runs out.
        amqp: Arc::new(hind_amqp::Options {
            credits: 12,
            low_credits: 4,
            idle_time_out: Some(Duration::from_millis(amqp::idle::TIME_OUT)),
            frame_size_max: 4_096,
            ..acceptors::amqp()
        }),
        // Not every client sends heart-beats, so it must outlast a run's pauses.
        stomp_ttl: Some(Duration::from_secs(2)),
        // A broker that has just lost its replica cannot answer until it is sure of the loss.
        handshake_timeout: Some(Duration::from_secs(if is_replicated { 10 } else { 1 })),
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
