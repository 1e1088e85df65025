// SPDX-License-Identifier: Apache-2.0
//! The rule `default-password`: the passwords of users, of the cluster, of links and of key stores.

use std::path::Path;

use hind_config::Settings;
use hind_config::security::bootstrap::BootstrapUsers;
use hind_config::security::login_chain::{Chain, Module};
use hind_config::security::login_config::{LoginModule, PropertiesLogin};
use hind_config::security::scram::{Challenge, Hash, ScramClient, ScramUsers};
use hind_config::security::users::{UserTable, Verdict};
use hind_model::ha::policy::LockService;
use hind_model::security::exchange::ClientExchange;
use hind_model::security::user::Credentials;
use hind_tls::{Options, Pem, Secret};

use super::{chains, endpoints, on_module};
use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;
use crate::{late_files, other_ends, realms};

/// Artemis's cluster password, which is also that of a bridge without one.
const CLUSTER_DEFAULT: &str = "CHANGE ME!!";
/// The cluster password of the README and the first cluster.
const CLUSTER_EXAMPLE: &str = "7fq2-Lx9w-Tz4m";

/// What `create`, the images, the examples, this manual and Artemis's use. It is a list, because most passwords are stored as hashes.
const KNOWN: [&str; 15] = [
    "",
    "admin",
    "artemis",
    "guest",
    "password",
    "password-admin",
    "secret",
    "changeme",
    "PASSWORD",
    "CHANGE-ME",
    "CHANGE-ME-1",
    "CHANGE-ME-2",
    "CHANGE-ME-3",
    "YOUR-SECRET",
    CLUSTER_DEFAULT,
];

pub(super) fn guessable(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let settings = &configuration.loaded.settings;
    let mut found = of_users(instance, configuration);
    found.extend(of_cluster(settings));
    found.extend(of_links(settings));
    found.extend(of_services(instance, configuration));
    found.extend(of_key_stores(instance, configuration));
    found
}

fn is_guessable(user: &str, password: &str) -> bool {
    password == user || KNOWN.contains(&password)
}

fn text(user: &str, remedy: &str) -> String {
    format!(
        "the password of {user} is a default, an example or the user's name, so anyone can log in; {remedy}"
    )
}

fn of_users(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let mut found = Vec::new();
    for module in user_files(instance, configuration) {
        let Ok(files) = realms::read_user_files(instance, &module, &mut Vec::new()) else {
            continue;
        };
        let (table, scram) = (UserTable::new(&files), ScramUsers::new(&files));
        let (path, _) = realms::user_files(instance, &module);
        for name in table.names() {
            let (user, hash) = match name.rsplit_once('|') {
                Some((user, "SHA256")) => (user, Some(Hash::Sha256)),
                Some((user, "SHA512")) => (user, Some(Hash::Sha512)),
                _ => (name, None),
            };
            let is_right = |password: &str| match hash {
                Some(hash) => scram_login(&scram, hash, user, password).is_some(),
                None => matches!(table.verify(user, password), Verdict::Right { .. }),
            };
            if KNOWN.into_iter().chain([user]).any(is_right) {
                let remedy = hash.map_or(
                    "change it with `user reset`",
                    |_| "make new keys with `mask --scram`",
                );
                found.push(Remark::about(&path, &text(user, remedy)));
            }
        }
    }
    if let Some(BootstrapUsers::One { name, password, .. }) = &configuration.bootstrap_users
        && is_guessable(name, password)
    {
        found.push(Remark::about(
            &instance.bootstrap_path(None),
            &text(name, "change bootstrapPassword"),
        ));
    }
    found
}

/// Runs both sides of a login; `None` if it fails.
fn scram_login(users: &ScramUsers, hash: Hash, user: &str, password: &str) -> Option<String> {
    let mut client = ScramClient::new(hash, user, password, "client");
    let (server, challenge) =
        Challenge::begin(hash, &client.respond(None).ok()?, users, &[], "server")?;
    server.prove(&client.respond(Some(challenge.as_bytes())).ok()?)
}

/// The files with the passwords of clients, console users and bootstrap users, each once.
fn user_files(instance: &Instance, configuration: &Configuration) -> Vec<PropertiesLogin> {
    let mut all = Vec::from_iter(
        chains(configuration)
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

fn of_cluster(settings: &Settings) -> Option<Remark> {
    let remedy = "set <cluster-user> and <cluster-password> on all brokers";
    let text = match &settings.cluster.user {
        Some(user) => {
            let is_known =
                is_guessable(&user.name, &user.password) || user.password == CLUSTER_EXAMPLE;
            (settings.security.enabled && is_known).then(|| text("the cluster user", remedy))?
        }
        None if settings.cluster.connections.is_empty() => return None,
        None => format!(
            "the cluster credentials are the defaults, so the broker joins no cluster or pair; {remedy}"
        ),
    };
    Some(Remark::on_setting(settings, "cluster-", text))
}

fn of_links(settings: &Settings) -> Vec<Remark> {
    let mut found = Vec::new();
    let mut check = |prefix: String, subject: String, credentials: &Credentials| {
        // A link without a password may log in by its certificate.
        if let (Some(user), Some(password)) = (&credentials.user, &credentials.password)
            && !["", CLUSTER_DEFAULT].contains(&password.as_str())
            && is_guessable(user, password)
        {
            let text = text(
                &format!("{user} in {subject}"),
                "change it here and at the other broker",
            );
            found.push(Remark::on_setting(settings, &prefix, text));
        }
    };
    for it in &settings.sites.connections {
        let (prefix, subject) = other_ends::names_of(it);
        check(prefix, subject, &it.credentials);
    }
    for it in &settings.sites.mqtt_bridges {
        let (prefix, subject) = other_ends::names_of_mqtt(it);
        check(prefix, subject, &it.link.credentials);
    }
    for it in settings.cluster_settings().bridges {
        check(
            format!("bridges[{}]", it.name),
            format!("bridge {}", it.name),
            &it.credentials,
        );
    }
    for it in &settings.connection_routers {
        if let Some(pool) = &it.pool {
            check(
                format!("connection-routers[{}]", it.name),
                format!("connection router {}", it.name),
                &pool.credentials,
            );
        }
    }
    found
}

fn of_services(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let (settings, mut found) = (&configuration.loaded.settings, Vec::new());
    for (prefix, lock) in late_files::locks(settings) {
        if let LockService::Etcd(etcd) = lock
            && let Some((user, password)) = &etcd.user
            && is_guessable(user, password)
        {
            found.push(Remark::on_setting(
                settings,
                &prefix,
                text(user, "change it here and in etcd"),
            ));
        }
    }
    for link in chains(configuration).flat_map(Chain::links) {
        if let Module::Basic(LoginModule::Ldap(ldap)) = &link.module
            && let Some(user) = &ldap.user
            && is_guessable(user, &ldap.password)
        {
            found.push(on_module(
                instance,
                link,
                &text(user, "change it here and in the directory"),
            ));
        }
    }
    found
}

/// The password of a trust store protects no secret.
fn of_key_stores(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let is_known = |password: &Secret| {
        KNOWN
            .iter()
            .any(|it| !it.is_empty() && Secret::new(*it) == *password)
    };
    let mut found = Vec::new();
    for it in endpoints::all(instance, configuration) {
        if let Some(tls) = &it.tls
            && let Some(path) = &tls.keys.path
            && tls
                .key_password
                .as_ref()
                .or(tls.keys.password.as_ref())
                .is_some_and(is_known)
            && needs_password(
                tls.clone(),
                it.folder.as_deref().unwrap_or(configuration.folder()),
            )
        {
            found.push(it.remark(&format!("the password of {path} is a default or an example, so it does not protect the key; change it")));
        }
    }
    found
}

/// A web binding has a default password even if its key is not encrypted.
fn needs_password(mut tls: Options, folder: &Path) -> bool {
    let opens = Pem::open(&tls, folder).is_ok();
    (tls.keys.password, tls.key_password) = (None, None);
    opens && Pem::open(&tls, folder).is_err()
}
