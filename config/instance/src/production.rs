// SPDX-License-Identifier: Apache-2.0
//! The rules of `check config --production`: valid settings that expose a broker or its messages.

use std::collections::BTreeSet;
use std::net::IpAddr;

use hind_config::Settings;
use hind_config::broker::lone_pair;
use hind_config::broker::safeguards::PasswordRecipients;
use hind_config::security::bootstrap::BootstrapUsers;
use hind_config::security::login_chain::Module;
use hind_config::security::login_config::{LoginModule, PropertiesLogin};
use hind_config::security::users::Verdict;
use hind_model::address::settings::AddressSettings;
use hind_model::ha::cluster::Peers;
use hind_model::security::permissions::Permission;

use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;
use crate::late_files;
use crate::realms::{self, Realms};

/// Finds the violations of one rule.
type Rule = fn(&Instance, &Configuration) -> Vec<Remark>;

/// The rules, by the names that `--except` takes.
pub const RULES: [(&str, Rule); 8] = [
    ("default-password", default_passwords),
    ("anonymous-admin", anonymous_administrators),
    ("no-tls", open_ports),
    ("no-arbiter", |_, it| missing_arbiter(&it.loaded.settings)),
    ("no-dead-letter", |_, it| {
        discarded_dead_letters(&it.loaded.settings)
    }),
    ("safeguard-off", |_, it| {
        disabled_safeguards(&it.loaded.settings)
    }),
    ("not-durable", |_, it| unsynced_journal(&it.loaded.settings)),
    ("unusable-file", late_files::faults),
];

/// What `create`, the container images and Artemis's manual use.
const KNOWN_PASSWORDS: [&str; 5] = [
    "admin",
    "artemis",
    "password",
    "password-admin",
    "CHANGE ME!!",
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
            if all.last() != Some(&remark) {
                all.push(remark);
            }
        }
    }
    all
}

fn default_passwords(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let (settings, mut found) = (&configuration.loaded.settings, Vec::new());
    let is_guessable =
        |user: &str, password: &str| password == user || KNOWN_PASSWORDS.contains(&password);
    let text = |user: &str, remedy: &str| {
        format!(
            "the password of {user} is a default or the user's name, so anyone can log in; {remedy}"
        )
    };
    for files in user_files(instance, configuration) {
        let (Ok(table), (path, _)) = (
            realms::user_table(instance, &files, &mut Vec::new()),
            realms::user_files(instance, &files),
        ) else {
            continue;
        };
        let guessed = table.names().filter(|user| {
            KNOWN_PASSWORDS
                .iter()
                .chain([user])
                .any(|it| matches!(table.verify(user, it), Verdict::Right { .. }))
        });
        found.extend(
            guessed.map(|user| Remark::about(&path, &text(user, "change it with `user reset`"))),
        );
    }
    if let Some(BootstrapUsers::One { name, password, .. }) = &configuration.bootstrap_users
        && is_guessable(name, password)
    {
        found.push(Remark::about(
            &instance.bootstrap_path(None),
            &text(name, "change bootstrapPassword"),
        ));
    }
    let remedy = "set <cluster-user> and <cluster-password> on all brokers";
    let of_cluster = match &settings.cluster.user {
        Some(user) => (settings.security.enabled && is_guessable(&user.name, &user.password)).then(|| text("the cluster user", remedy)),
        None => (!settings.cluster.connections.is_empty()).then(|| format!("the cluster credentials are the defaults, so the broker joins no cluster or pair; {remedy}")),
    };
    found.extend(of_cluster.map(|text| Remark::on_setting(settings, "cluster-", text)));
    found
}

/// The files with the passwords of clients, console users and bootstrap users, each once.
fn user_files(instance: &Instance, configuration: &Configuration) -> Vec<PropertiesLogin> {
    let console = configuration.web.iter().flat_map(|it| &it.realms);
    let chains = configuration
        .realms
        .iter()
        .chain(console)
        .flat_map(Realms::chains);
    let mut all = Vec::from_iter(
        chains
            .flat_map(|it| it.properties_logins().chain(it.scram_logins()))
            .cloned(),
    );
    if let Some(BootstrapUsers::InFiles { users, roles }) = &configuration.bootstrap_users {
        all.extend(
            realms::basic(instance)
                .properties_logins()
                .map(|it| PropertiesLogin {
                    users_file: users.clone(),
                    roles_file: roles.clone(),
                    ..it.clone()
                }),
        );
    }
    all.sort_by_key(|it| realms::user_files(instance, it).0);
    all.dedup_by_key(|it| realms::user_files(instance, it).0);
    all
}

fn anonymous_administrators(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let (settings, mut found) = (&configuration.loaded.settings, Vec::new());
    if !settings.security.enabled {
        let text = "security is disabled, so anonymous clients can read and delete every queue; remove <security-enabled>";
        found.push(Remark::on_setting(
            settings,
            "security-enabled",
            text.to_owned(),
        ));
    }
    for link in configuration
        .realms
        .iter()
        .flat_map(Realms::chains)
        .flat_map(|it| it.links())
    {
        let Module::Basic(LoginModule::Guest(guest)) = &link.module else {
            continue;
        };
        let roles = guest.roles.iter().cloned().collect();
        let granted = settings
            .security
            .matches
            .iter()
            .find_map(|(pattern, granted)| {
                let mut powers = [
                    Permission::Manage,
                    Permission::Edit,
                    Permission::DeleteAddress,
                ]
                .into_iter();
                Some((
                    powers.find(|it| granted.allows(*it, &roles))?.xml(),
                    pattern,
                ))
            });
        if let Some((permission, pattern)) = granted {
            let text = format!(
                "GuestLoginModule gives anonymous clients the permission {permission} on {pattern}; remove the module, or give it a role of its own"
            );
            found.push(Remark {
                line: link.line,
                column: 1,
                ..Remark::about(&instance.login_config(), &text)
            });
        }
    }
    if configuration
        .web
        .as_ref()
        .is_some_and(|it| !it.site.login.enabled)
    {
        found.push(Remark::about(&instance.profile(), "the console and Jolokia admit anonymous users; remove -Dhawtio.authenticationEnabled=false"));
    }
    found
}

fn open_ports(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let is_open = |host: &str| {
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
        !(host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|it| it.is_loopback()))
    };
    let plain = configuration
        .loaded
        .settings
        .acceptors
        .iter()
        .filter(|it| it.tls.is_none());
    let acceptors = plain.filter_map(|it| {
        let host = it.hosts.iter().find(|it| is_open(it))?;
        let text = format!("acceptor {} listens on {host}:{} without TLS, so passwords and messages can be read in transit; set sslEnabled=true, or remove it", it.name, it.port);
        Some(Remark::at(&it.position, text))
    });
    let bindings = configuration.web.iter().flat_map(|it| &it.web.bindings);
    let bindings = bindings.filter(|it| it.tls.is_none() && is_open(&it.host)).map(|it| {
        let text = format!("the web server listens on {}:{} without TLS, so its traffic can be read in transit; use an https binding", it.host, it.port);
        Remark::about(&instance.bootstrap_path(None), &text)
    });
    acceptors.chain(bindings).collect()
}

fn missing_arbiter(settings: &Settings) -> Vec<Remark> {
    let text = "the pair has no arbiter, so it cannot fail over safely when a host dies or is cut off; add a <witness> or a lock manager, or name three voting brokers in its cluster connection";
    let is_lacking = lone_pair::lacks_arbiter(&settings.ha_policy, &settings.cluster);
    Vec::from_iter(is_lacking.then(|| Remark::on_setting(settings, "ha-policy", text.to_owned())))
}

/// Examines the addresses without a setting of their own, each match, and each declared address.
fn discarded_dead_letters(settings: &Settings) -> Vec<Remark> {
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
    let mut faults = [&*any]
        .into_iter()
        .chain(matches)
        .chain(declared)
        .filter_map(|name| {
            let it = AddressSettings::merged(engine.address_settings.all(name));
            it.max_delivery_attempts.filter(|max| *max > 0)?;
            match it.dead_letter_address.as_deref() {
                None | Some("") => Some((name, "has no dead-letter-address".to_owned(), "set one")),
                Some(to) if it.auto_create_dead_letter_resources || kept.contains(to) => None,
                Some(to) => Some((
                    name,
                    format!("has the dead-letter address {to}, for which no queue is declared"),
                    "declare one, or set auto-create-dead-letter-resources",
                )),
            }
        });
    // One setting usually mends them all.
    Vec::from_iter(faults.next().map(|(name, fault, remedy)| {
        let text = format!(
            "{name} {fault}, so a message is discarded after max-delivery-attempts; {remedy}"
        );
        Remark::on_setting(settings, &format!("address-settings[{name}]"), text)
    }))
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
    let trusts_all = "with trustAll=true the link accepts any certificate; give it a trust store";
    let connectors = settings
        .connectors
        .iter()
        .filter(|it| it.tls.as_ref().is_some_and(|it| it.trust_all));
    found.extend(connectors.map(|it| Remark::at(&it.position, trusts_all.to_owned())));
    let connections = late_files::amqp_connectors(settings)
        .filter(|(_, it)| it.parameter("trustAll") == Some("true"));
    found.extend(connections.map(|(name, _)| {
        Remark::on_setting(
            settings,
            &format!("broker-connections[{name}]"),
            trusts_all.to_owned(),
        )
    }));
    let discovers = settings
        .cluster
        .connections
        .iter()
        .any(|it| matches!(it.peers, Peers::Discovered(_)));
    found.extend(switches(settings, [
        (!settings.access.rechecks, "security-recheck-enabled", "is false, so open connections keep withdrawn rights; remove it"),
        (!settings.access.checks_mirrors, "mirror-permissions-enabled", "is false, so any producer can delete queues through a mirror link; remove it"),
        (discovers && settings.password_recipients == PasswordRecipients::Any, "cluster-password-sent-to", "is any, so every host that can broadcast gets the cluster password; set it to configured"),
    ]));
    found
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
