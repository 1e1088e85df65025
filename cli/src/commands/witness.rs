// SPDX-License-Identifier: Apache-2.0
//! `witness`: remembers for pairs of brokers which of the two may serve.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hind_acceptors::arbiter::witness::{self, Greeting, WitnessOptions};
use hind_acceptors::logging::lines::Line;
use hind_acceptors::logging::log::{self, LogOptions};

use hind_tls::{Options, Server};

use crate::failure::{Failure, Outcome};

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// Where brokers reach it.
    #[arg(long, value_name = "host:port")]
    listen: String,
    /// The folder in which it remembers; created if it is missing.
    #[arg(long, value_name = "folder")]
    data: PathBuf,
    /// The cluster-user of the brokers that may ask; anybody may if it is not given.
    #[arg(long, value_name = "user", requires = "cluster_password")]
    cluster_user: Option<String>,
    /// Their cluster-password.
    #[arg(long, value_name = "password", requires = "cluster_user")]
    cluster_password: Option<String>,
    /// Speak TLS with the key in this store (PKCS #12, JKS or PEM).
    #[arg(long, value_name = "file")]
    ssl_key: Option<String>,
    /// The password of that store.
    #[arg(long, value_name = "password", requires = "ssl_key")]
    ssl_key_password: Option<String>,
    /// Let only those in whose certificates this store trusts.
    #[arg(long, value_name = "file", requires = "ssl_key")]
    ssl_trust: Option<String>,
    /// The password of that store.
    #[arg(long, value_name = "password", requires = "ssl_trust")]
    ssl_trust_password: Option<String>,
}

pub fn witness(arguments: &Arguments) -> Outcome {
    log::install(LogOptions::default()).map_err(|error| Failure::new(error.to_string()))?;
    let options = WitnessOptions {
        tls: tls(arguments)?,
        listen: arguments.listen.clone(),
        data: arguments.data.clone(),
        member: arguments
            .cluster_user
            .clone()
            .zip(arguments.cluster_password.clone())
            .map(|(user, password)| Greeting { user, password }),
    };
    witness::run(options).map_err(|error| Failure::new(error.to_string()))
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
    let options = options.map_err(|bad| Failure::new(format!("{}: {}", bad.key, bad.expected)))?;
    let opened = Server::open(options, Path::new("."));
    let (server, warnings) = opened.map_err(|error| Failure::new(error.to_string()))?;
    let warnings = warnings.into_iter().map(Line::server_warn);
    warnings.for_each(|line| line.say());
    Ok(Some(Arc::new(server)))
}
