// SPDX-License-Identifier: Apache-2.0
//! Starts an instance's web server.

use crate::failure::Failure;
use crate::instance::Instance;
use hind_acceptors::auth::login::{Applicant, Authenticator, LoginOptions, Rejected};
use hind_acceptors::http::{WebOptions, WebServer};
use hind_acceptors::options::BrokerOptions;
use hind_instance::options::all_modules;
use hind_instance::web::WebConfiguration;
use hind_model::security::user::Identity;
use std::sync::Arc;

/// Stands in for a realm that cannot be loaded.
struct Closed;

impl Authenticator for Closed {
    fn check(&self, _: &Applicant) -> Result<Identity, Rejected> {
        Err(Rejected)
    }
}

/// `broker` supplies the size and lifetime of the login cache.
pub fn start(
    instance: &Instance,
    web: &WebConfiguration,
    broker: &BrokerOptions,
) -> Result<WebServer, Failure> {
    let authenticator = match &web.realms {
        Some(realms) => all_modules(instance, realms)?,
        None => Arc::new(Closed),
    };
    let login = LoginOptions {
        authenticator,
        ..broker.login.clone()
    };
    let mut options = WebOptions::new(
        web.web.clone(),
        web.site.clone(),
        login,
        instance.etc.clone(),
    );
    options.may_be_passive = broker.peers.is_some() || broker.store.is_some();
    WebServer::start(options)
        .map_err(|error| Failure::new(format!("Cannot start the web server's thread: {error}")))
}
