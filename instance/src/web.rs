// SPDX-License-Identifier: Apache-2.0
//! The web server's configuration: `<web>` of bootstrap.xml, and Hawtio's properties in the instance's profile.

use crate::access;
use crate::configuration::Remark;
use crate::instance::Instance;
use crate::realms::{self, Realms};
use hind_acceptors::http::{LoginRules, SiteOptions};
use hind_acceptors::system::memory::Memory;
use hind_config::security::bootstrap::Security;
use hind_config::security::bootstrap::web::{AppKind, Web};
use hind_config::{BrokerProperties, Level, Settings};
use std::sync::Arc;
use std::time::Duration;

const SESSION_TIMEOUT_SECONDS: u64 = 1800;

/// The settings of an instance's web server.
#[derive(Debug)]
pub struct WebConfiguration {
    pub web: Web,
    pub site: SiteOptions,
    /// The console's realm, without guests; `None` if no login can succeed.
    pub realms: Option<Realms>,
}

impl WebConfiguration {
    /// Adds what `web` needs from other files. Their faults are warnings, because the broker can serve its clients anyway.
    pub fn load(
        instance: &Instance,
        properties: &[BrokerProperties],
        security: &Security,
        settings: &Settings,
        web: Web,
        notes: &mut Vec<Remark>,
    ) -> Self {
        let login = login_rules(instance);
        let mut apps = web.bindings.iter().flat_map(|binding| &binding.apps);
        let has_logins = login.enabled && apps.any(|app| app.kind != AppKind::Metrics);
        if has_logins && login.roles.as_ref().is_some_and(Vec::is_empty) {
            let text = "HAWTIO_ROLES is not set, so no user can log in to the console or Jolokia; set it to a role";
            notes.push(Remark::about(&instance.profile(), text));
        }
        let realms = has_logins.then(|| console_realm(instance, properties, security, notes));
        let site = SiteOptions {
            login,
            access: Arc::new(access::load(instance, settings, notes)),
            memory_max: Memory::granted().map(|memory| memory.bytes),
            root_redirect: web.root_redirect.clone(),
            strict_transport: hawtio(instance, "http.strictTransportSecurity").map(str::to_owned),
        };
        let realms = realms.flatten();
        Self { web, site, realms }
    }

    /// Opens the key stores as a start does, and returns a warning for each binding that would stay closed.
    pub fn try_key_stores(&self, instance: &Instance) -> Vec<Remark> {
        let stores = self.web.bindings.iter().filter_map(|it| it.tls.clone());
        let errors = stores.filter_map(|tls| hind_tls::Server::open(tls, &instance.etc).err());
        let texts =
            errors.map(|error| format!("{error}; the web server does not open this binding"));
        texts
            .map(|text| Remark::about(&instance.bootstrap_path(None), &text))
            .collect()
    }

    /// The address of the first console.
    pub fn console_url(&self) -> Option<String> {
        self.web.bindings.iter().find_map(|binding| {
            let app = binding
                .apps
                .iter()
                .find(|app| app.kind == AppKind::Console)?;
            let scheme = if binding.tls.is_some() {
                "https"
            } else {
                "http"
            };
            Some(format!(
                "{scheme}://{}:{}{}",
                binding.host, binding.port, app.path
            ))
        })
    }
}

/// `hawtio.realm`, or else the realm of the broker's clients. As in Artemis, it applies even if security is disabled.
fn console_realm(
    instance: &Instance,
    properties: &[BrokerProperties],
    security: &Security,
    notes: &mut Vec<Remark>,
) -> Option<Realms> {
    let named = hawtio(instance, "realms").or_else(|| hawtio(instance, "realm"));
    let named = named.and_then(|names| list(names).into_iter().next());
    let named = named.map(|domain| Security::Domains {
        domain,
        certificate_domain: None,
    });
    let security = named.as_ref().unwrap_or(security);
    match realms::load(instance, properties, security, std::iter::empty(), notes) {
        Ok(mut realms) => {
            // A guest module would admit a wrong password, usually with the administrator's role.
            for realm in std::iter::once(&mut realms.first).chain(&mut realms.certificates) {
                realm.remove_guests();
            }
            Some(realms)
        }
        Err(problems) => {
            notes.extend(problems.into_iter().map(|problem| Remark {
                text: format!(
                    "{}; no user can log in to the console or Jolokia",
                    problem.text
                ),
                level: Level::Warn,
                ..problem
            }));
            None
        }
    }
}

fn login_rules(instance: &Instance) -> LoginRules {
    let defined = hawtio(instance, "roles").or_else(|| hawtio(instance, "role"));
    let assigned = |name| instance.definitions.variable(name);
    let assigned = assigned("HAWTIO_ROLES").or(assigned("HAWTIO_ROLE"));
    let roles = match defined.or(assigned).map(list) {
        Some(roles) if roles.is_empty() || roles.iter().any(|role| role == "*") => None,
        roles => Some(roles.unwrap_or_default()),
    };
    let seconds = hawtio(instance, "sessionTimeout").and_then(|it| it.parse().ok());
    let seconds = seconds.filter(|seconds| *seconds > 0);
    LoginRules {
        enabled: !hawtio(instance, "authenticationEnabled")
            .is_some_and(|it| it.eq_ignore_ascii_case("false")),
        roles,
        idle_timeout: Duration::from_secs(seconds.unwrap_or(SESSION_TIMEOUT_SECONDS)),
    }
}

fn hawtio<'a>(instance: &'a Instance, name: &str) -> Option<&'a str> {
    instance.definitions.get(&format!("hawtio.{name}"))
}

fn list(text: &str) -> Vec<String> {
    let words = text
        .split(',')
        .map(str::trim)
        .filter(|word| !word.is_empty());
    words.map(str::to_owned).collect()
}
