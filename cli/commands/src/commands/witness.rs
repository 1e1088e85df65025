// SPDX-License-Identifier: Apache-2.0
//! `witness`: runs an arbiter that decides which broker of a replicated pair may be active.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_acceptors::arbiter::witness::{self, Greeting, WitnessOptions};
use hind_acceptors::logging::catalogue::security;
use hind_acceptors::logging::log::{self, LogOptions};

use hind_tls::{Options, Server};

use crate::failure::{Failure, Outcome};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The address to listen on for brokers.
    #[arg(long, value_name = "host:port")]
    listen: String,
    /// The directory for the witness's state; created if it is missing.
    #[arg(long, value_name = "folder")]
    data: PathBuf,
    /// The cluster-user that brokers must present. Without it any client is accepted.
    #[arg(long, value_name = "user")]
    cluster_user: Option<String>,
    /// The cluster-password that brokers must present. Default: the variable `HIND_CLUSTER_PASSWORD`, which other users cannot read.
    #[arg(long, value_name = "password", requires = "cluster_user")]
    cluster_password: Option<String>,
    /// Use TLS with the key in this key store (PKCS #12, JKS or PEM).
    #[arg(long, value_name = "file")]
    ssl_key: Option<String>,
    /// The key store's password.
    #[arg(long, value_name = "password", requires = "ssl_key")]
    ssl_key_password: Option<String>,
    /// Require client certificates, and verify them against this trust store.
    #[arg(long, value_name = "file", requires = "ssl_key")]
    ssl_trust: Option<String>,
    /// The trust store's password.
    #[arg(long, value_name = "password", requires = "ssl_trust")]
    ssl_trust_password: Option<String>,
}

pub fn witness(arguments: &Arguments) -> Outcome {
    crate::terminal::detach();
    log::install(LogOptions::default()).map_err(|error| Failure::new(error.to_string()))?;
    let options = WitnessOptions {
        tls: tls(arguments)?,
        listen: arguments.listen.clone(),
        data: arguments.data.clone(),
        member: member(arguments)?,
    };
    witness::run(options).map_err(|error| Failure::new(error.to_string()))
}

/// The credentials that brokers must present.
fn member(arguments: &Arguments) -> Result<Option<Greeting>, Failure> {
    let Some(user) = arguments.cluster_user.clone() else {
        return Ok(None);
    };
    let variable = std::env::var("HIND_CLUSTER_PASSWORD")
        .ok()
        .filter(|it| !it.is_empty());
    let password = arguments
        .cluster_password
        .clone()
        .or(variable)
        .ok_or_else(|| {
            Failure::new(
                "--cluster-user needs --cluster-password, or the variable HIND_CLUSTER_PASSWORD",
            )
        })?;
    Ok(Some(Greeting { user, password }))
}

/// How it speaks TLS, if there is a key.
fn tls(arguments: &Arguments) -> Result<Option<Arc<Server>>, Failure> {
    let Some(key) = &arguments.ssl_key else {
        return Ok(None);
    };
    let stores = [
        ("keyStorePath", Some(key)),
        ("keyStorePassword", arguments.ssl_key_password.as_ref()),
        ("trustStorePath", arguments.ssl_trust.as_ref()),
        ("trustStorePassword", arguments.ssl_trust_password.as_ref()),
    ];
    let stores = stores
        .iter()
        .filter_map(|(name, value)| Some((*name, value.as_ref()?.as_str())));
    let needs_certificate = arguments.ssl_trust.is_some().to_string();
    let all = stores.chain([("needClientAuth", needs_certificate.as_str())]);
    let options = Options::acceptor().parse(all);
    let options = options.map_err(|bad| {
        Failure::new(format!(
            "Invalid value for {}: expected {}",
            bad.key, bad.expected
        ))
    })?;
    let opened = Server::open(options, Path::new("."));
    let (server, warnings) = opened.map_err(|error| Failure::new(error.to_string()))?;
    for warning in warnings {
        security::CERTIFICATE_NOT_VALID.log(warning);
    }
    Ok(Some(Arc::new(server)))
}
