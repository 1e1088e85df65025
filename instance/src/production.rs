// SPDX-License-Identifier: Apache-2.0
//! The rules of `check config --production`: valid settings that expose a broker or its messages.

mod anonymous;
mod certificates;
mod endpoints;
mod owners;
mod passwords;

use std::collections::BTreeSet;

use hind_config::Settings;
use hind_config::broker::safeguards::PasswordRecipients;
use hind_config::broker::{lone_pair, relayed_sync};
use hind_config::security::login_chain::{Chain, Link, Module};
use hind_model::address::settings::AddressSettings;
use hind_model::ha::cluster::Peers;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::settings::losses::{DROPS_MESSAGES, NO_DEAD_LETTER, losses};

use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;
use crate::late_files;
use crate::realms::Realms;

/// Finds the violations of one rule.
type Rule = fn(&Instance, &Configuration) -> Vec<Remark>;

/// The rules, by the names that `--except` takes.
pub const RULES: [(&str, Rule); 11] = [
    ("default-password", passwords::guessable),
    ("anonymous-admin", anonymous::administrators),
    ("no-tls", endpoints::unencrypted),
    ("invalid-certificate", certificates::invalid),
    ("no-arbiter", |_, it| missing_arbiter(&it.loaded.settings)),
    (NO_DEAD_LETTER, |_, it| {
        discarded_messages(&it.loaded.settings, NO_DEAD_LETTER)
    }),
    (DROPS_MESSAGES, |_, it| {
        discarded_messages(&it.loaded.settings, DROPS_MESSAGES)
    }),
    ("safeguard-off", |instance, it| {
        [
            disabled_safeguards(&it.loaded.settings),
            endpoints::unverified(instance, it),
            unsigned_tokens(instance, it),
        ]
        .concat()
    }),
    (owners::RULE, |_, it| {
        owners::violations(&it.loaded.settings)
    }),
    ("not-durable", |_, it| {
        [
            unsynced_journal(&it.loaded.settings),
            relayed_sync_mirror(&it.loaded.settings),
        ]
        .concat()
    }),
    ("unusable-file", late_files::faults),
];

/// The violations of all rules but the excepted ones. The `element` of each is the name of its rule.
pub fn violations(
    instance: &Instance,
    configuration: &Configuration,
    excepted: &[String],
) -> Vec<Remark> {
    let mut all = Vec::new();
    for (name, rule) in RULES
        .into_iter()
        .filter(|(name, _)| excepted.iter().all(|it| it != name))
    {
        for it in rule(instance, configuration) {
            let remark = Remark {
                element: name.to_owned(),
                text: format!("{name}: {}", it.text),
                ..it
            };
            // Several domains can have the same module.
            if !all.contains(&remark) {
                all.push(remark);
            }
        }
    }
    all
}

/// Stricter settings that do not suit every broker. They do not fail the check.
pub fn recommendations(settings: &Settings, excepted: &[String]) -> Vec<Remark> {
    let mut all = owners::recommendations(settings);
    all.retain(|it| !excepted.contains(&it.element));
    all
}

/// The security domains of clients and of the console.
fn chains(configuration: &Configuration) -> impl Iterator<Item = &Chain> {
    let console = configuration.web.iter().flat_map(|it| &it.realms);
    configuration
        .realms
        .iter()
        .chain(console)
        .flat_map(Realms::chains)
}

fn on_module(instance: &Instance, link: &Link, text: &str) -> Remark {
    Remark {
        line: link.line,
        column: 1,
        ..Remark::about(&instance.login_config(), text)
    }
}

fn unsigned_tokens(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let text = "with allowPlainJWT=true any client can log in as any user; remove the option";
    chains(configuration)
        .flat_map(Chain::links)
        .filter(|it| matches!(&it.module, Module::Oidc(oidc) if oidc.allows_unsigned))
        .map(|it| on_module(instance, it, text))
        .collect()
}

fn missing_arbiter(settings: &Settings) -> Vec<Remark> {
    let text = "the pair has no arbiter, so it cannot fail over safely when a host dies or is cut off; add a <witness> or a lock manager, or name three voting brokers in its cluster connection";
    let is_lacking = lone_pair::lacks_arbiter(&settings.ha_policy, &settings.cluster);
    Vec::from_iter(is_lacking.then(|| Remark::on_setting(settings, "ha-policy", text.to_owned())))
}

/// Examines the addresses without a setting of their own, each match, and each declared address.
fn discarded_messages(settings: &Settings, rule: &str) -> Vec<Remark> {
    let engine = settings.node().engine;
    let declared = settings
        .addresses
        .iter()
        .filter(|it| !it.queues.is_empty())
        .map(|it| &*it.name);
    let diverted = settings.diverts.iter().map(|it| &*it.address);
    let kept = BTreeSet::from_iter(declared.clone().chain(diverted));
    let any = settings.wildcards.any_words.to_string();
    let matches = settings.address_settings.iter().map(|it| &*it.0);
    let (mut found, mut reported) = (Vec::new(), BTreeSet::new());
    for name in [&*any].into_iter().chain(matches).chain(declared) {
        let merged = AddressSettings::merged(engine.address_settings.all(name));
        for loss in losses(&merged, &|it| kept.contains(it)) {
            // One setting usually mends all addresses that have the same loss.
            if loss.rule == rule && reported.insert(loss.text.clone()) {
                let text = format!("{name} {}", loss.text);
                found.push(Remark::on_setting(
                    settings,
                    &format!("address-settings[{name}]"),
                    text,
                ));
            }
        }
    }
    found
}

fn disabled_safeguards(settings: &Settings) -> Vec<Remark> {
    const PARAMETERS: [(&str, &str, &str); 2] = [
        (
            "coreReattachWithoutLogin",
            "true",
            "hands a session to any client that names it",
        ),
        (
            "coreConnectionSecurityEnabled",
            "false",
            "sends the topology and its passwords to any client",
        ),
    ];
    let mut found = Vec::new();
    for it in settings.acceptors.iter().flat_map(|it| &it.parameters) {
        let known = PARAMETERS
            .iter()
            .find(|(name, value, _)| it.name == *name && it.value.eq_ignore_ascii_case(value));
        found.extend(known.map(|(name, value, effect)| {
            Remark::at(
                &it.position,
                format!("with {name}={value} the acceptor {effect}; remove the parameter"),
            )
        }));
    }
    let discovers = settings
        .cluster
        .connections
        .iter()
        .any(|it| matches!(it.peers, Peers::Discovered(_)));
    found.extend(switches(settings, [
        (!settings.access.rechecks, "security-recheck-enabled", "is false, so open connections keep withdrawn rights; remove it"),
        (settings.access.ownership == OwnershipPolicy::None, "ownership-policy", "is none, so any user can end another's MQTT session or take a queue's name; remove it"),
        (!settings.access.checks_mirrors, "mirror-permissions-enabled", "is false, so any producer can delete queues through a mirror link; remove it"),
        (discovers && settings.password_recipients == PasswordRecipients::Any, "cluster-password-sent-to", "is any, so every host that can broadcast gets the cluster password; set it to configured"),
    ]));
    found
}

fn relayed_sync_mirror(settings: &Settings) -> Vec<Remark> {
    let fault = relayed_sync::fault(&settings.cluster, &settings.sites);
    Vec::from_iter(fault.map(|text| Remark::on_setting(settings, relayed_sync::ELEMENT, text)))
}

fn unsynced_journal(settings: &Settings) -> Vec<Remark> {
    switches(
        settings,
        [
            (
                !settings.persistence_enabled,
                "persistence-enabled",
                "is false, so a restart loses all messages; remove it",
            ),
            (
                !settings.journal.datasync,
                "journal-datasync",
                "is false, so a power failure loses acknowledged messages; remove it",
            ),
            (
                !settings.journal.sync_non_transactional,
                "journal-sync-non-transactional",
                "is false, so a send is confirmed before it is on disk, and a crash can lose it; remove it",
            ),
            (
                !settings.journal.sync_transactional,
                "journal-sync-transactional",
                "is false, so a commit is confirmed before it is on disk, and a crash can lose it; remove it",
            ),
            (
                !settings.journal.large_message_sync,
                "large-message-sync",
                "is false, so a power failure can lose the body of a confirmed large message; remove it",
            ),
        ],
    )
}

/// A remark for each element whose condition holds.
fn switches<const N: usize>(settings: &Settings, all: [(bool, &str, &str); N]) -> Vec<Remark> {
    let violated = all.into_iter().filter(|it| it.0);
    violated
        .map(|(_, name, text)| Remark::on_setting(settings, name, format!("<{name}> {text}")))
        .collect()
}
