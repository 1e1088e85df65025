// SPDX-License-Identifier: Apache-2.0
//! Finds the acceptors that admit clients of other hosts without a login.

use std::collections::BTreeSet;
use std::net::IpAddr;

use hind_acceptors::logging::catalogue::configuration::GUESTS_ADMITTED;
use hind_acceptors::logging::line::Line;
use hind_config::Settings;
use hind_config::broker::acceptors::Acceptor;
use hind_config::security::authentication::{
    self, Answer, Asked, Credentials, Outcome, Reason, Tables,
};
use hind_config::security::login_chain::{Chain, Module};
use hind_model::topology::address;
use hind_tls::ClientAuth;

use crate::realms::Realms;

/// The warning for each start of a broker that has such acceptors. Without `realms`, security is disabled.
pub fn warning(settings: &Settings, realms: Option<&Realms>) -> Option<Line> {
    let open = settings
        .acceptors
        .iter()
        .filter(|it| admits_guests(it, realms));
    let open = Vec::from_iter(open.filter_map(|it| {
        let host = it.hosts.iter().find(|it| !is_loopback(it))?;
        Some(format!("{} ({})", it.name, address(host, it.port)))
    }));
    let (rights, remedy) = match realms {
        Some(_) => (
            "the guest's permissions",
            "remove GuestLoginModule from login.config",
        ),
        None => ("all permissions", "set security-enabled to true"),
    };
    (!open.is_empty()).then(|| GUESTS_ADMITTED.line(format!(
        "These acceptors admit clients without a login: {}. Any host that reaches them has {rights}. To require a login, {remedy}.",
        open.join(", ")
    )))
}

fn admits_guests(acceptor: &Acceptor, realms: Option<&Realms>) -> bool {
    let needs_certificate = acceptor
        .tls
        .as_ref()
        .is_some_and(|it| it.client_auth == ClientAuth::Needed);
    !needs_certificate
        && realms.is_none_or(|realms| {
            let own = realms
                .acceptors
                .iter()
                .find(|it| Some(&*it.name) == acceptor.security_domain());
            roles(own.unwrap_or(&realms.first), &Tables::default()).is_some()
        })
}

/// The roles of a client without credentials; `None` if the domain refuses it. No directory or provider is asked.
pub(crate) fn roles(chain: &Chain, tables: &Tables) -> Option<BTreeSet<String>> {
    let ask = |index: usize, asked: Asked<'_>| match (&chain.links()[index].module, asked) {
        (Module::Basic(module), Asked::Who) => {
            authentication::ask(module, tables, &Credentials::default())
        }
        (Module::Basic(module), Asked::Roles(user)) => authentication::roles(module, tables, user),
        (Module::Kubernetes(_), Asked::Who) => Answer::No(Reason::WrongPassword),
        _ => Answer::Ignored,
    };
    match authentication::authenticate_chain(chain, false, ask) {
        Outcome::Accepted(identity) => Some(identity.roles),
        Outcome::Refused(_) => None,
    }
}

/// Names are not resolved, so each but `localhost` counts as another host.
pub(crate) fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost")
        || address.is_ok_and(|it| it.to_canonical().is_loopback())
}
