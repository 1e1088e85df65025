// SPDX-License-Identifier: Apache-2.0
//! Opens the files that the broker starts without: those of broker connections, locks, the trace export and the web server.

use std::fs;
use std::path::Path;

use hind_acceptors::Exporter;
use hind_acceptors::connector::dialer::Dialer;
use hind_config::Settings;
use hind_config::security::bootstrap::BootstrapUsers;
use hind_config::security::login_chain::Module;
use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::ha::kubernetes::ApiServer;
use hind_model::ha::policy::{Arbiter, HaPolicy, LockService};
use hind_model::site::Wire;

use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;
use crate::other_ends;
use crate::realms::Realms;
use crate::variables::variable;

/// A warning for each such file that cannot be used.
pub(crate) fn faults(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let settings = &configuration.loaded.settings;
    let mut faults = Vec::from_iter(
        configuration
            .web
            .iter()
            .flat_map(|web| web.try_key_stores(instance)),
    );
    for ((prefix, name), connector) in uri_connectors(settings) {
        if let Err(error) = Dialer::check_stores(&connector.parameters, configuration.folder()) {
            let text = format!(
                "{name}: {error}; it cannot connect to {}:{} until that is corrected",
                connector.host, connector.port
            );
            faults.push(Remark::on_setting(settings, &prefix, text));
        }
    }
    if let Some(Err(error)) = settings.trace_export.as_ref().map(Exporter::check) {
        faults.push(Remark::about(
            &instance.profile(),
            &format!(
                "{error}; the broker exports no traces until the OTEL_* variables are corrected"
            ),
        ));
    }
    for (_, lock) in locks(settings) {
        let consequence = "the broker cannot take its lock";
        match lock {
            LockService::File { locks_folder } => {
                let path = instance.directory.join(locks_folder);
                faults.extend(
                    fs::read_dir(&path)
                        .err()
                        .map(|it| unreadable(&path, &it, consequence)),
                );
            }
            LockService::Kubernetes(lease) => {
                faults.extend(service_account(&lease.server, consequence))
            }
            // The start opens their stores.
            LockService::ZooKeeper(_) | LockService::Etcd(_) => {}
        }
    }
    let mut modules = configuration
        .realms
        .iter()
        .flat_map(Realms::chains)
        .flat_map(|it| it.links());
    if modules.any(|it| matches!(it.module, Module::Kubernetes(_))) {
        let server = ApiServer::from_variables(&|name| variable(instance, name));
        faults.extend(service_account(
            &server,
            "KubernetesLoginModule can review no token",
        ));
    }
    if let Some(BootstrapUsers::InFiles { users, roles }) = &configuration.bootstrap_users {
        faults.extend([users, roles].iter().filter_map(|it| {
            try_read(
                &instance.etc.join(it),
                "it adds no bootstrap users or roles",
            )
        }));
    }
    faults
}

/// The targets of all `<amqp-connection>`s and `<mqtt-bridge>`s, each with the start of its link's effective values, and its name.
pub(crate) fn uri_connectors(
    settings: &Settings,
) -> impl Iterator<Item = ((String, String), &Connector)> {
    let amqp = settings
        .sites
        .connections
        .iter()
        .filter(|it| matches!(it.wire, Wire::Amqp));
    let amqp = amqp.map(|it| (other_ends::names_of(it), &it.peers));
    let mqtt = settings
        .sites
        .mqtt_bridges
        .iter()
        .map(|it| (other_ends::names_of_mqtt(it), &it.link.peers));
    amqp.chain(mqtt).flat_map(|(names, peers)| {
        let connectors = match peers {
            Peers::Static { connectors, .. } => &connectors[..],
            _ => &[],
        };
        connectors.iter().map(move |it| (names.clone(), it))
    })
}

/// All lock managers, each with the start of its effective values.
pub(crate) fn locks(settings: &Settings) -> impl Iterator<Item = (String, &LockService)> {
    let of_pair = match &settings.ha_policy {
        HaPolicy::Replication(pair) if let Arbiter::Lock(service) = &pair.arbiter => Some(service),
        _ => None,
    };
    settings
        .lock_coordinators
        .iter()
        .map(|it| (format!("lock-coordinators/{}/", it.name), &it.service))
        .chain(of_pair.map(|it| ("ha-policy/replication/manager/".to_owned(), it)))
}

/// Without a server the check runs outside a pod, where the files are not expected.
fn service_account(server: &ApiServer, consequence: &str) -> Option<Remark> {
    let has_tls = !server.url.as_ref()?.starts_with("http:");
    let mut paths = std::iter::once(&server.token_path).chain(has_tls.then_some(&server.ca_path));
    paths.find_map(|it| try_read(Path::new(it), consequence))
}

fn try_read(path: &Path, consequence: &str) -> Option<Remark> {
    fs::read(path)
        .err()
        .map(|it| unreadable(path, &it, consequence))
}

fn unreadable(path: &Path, error: &std::io::Error, consequence: &str) -> Remark {
    Remark::about(path, &format!("cannot be read: {error}; {consequence}"))
}
