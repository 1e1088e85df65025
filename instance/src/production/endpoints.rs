// SPDX-License-Identifier: Apache-2.0
//! Every address that the broker listens on or connects to, with its TLS settings. The rules about TLS all read this list.

use std::path::PathBuf;

use hind_config::security::login_chain::{Chain, Link, Module};
use hind_config::security::login_config::LoginModule;
use hind_config::traces::TraceExport;
use hind_model::ha::kubernetes::ApiServer;
use hind_model::ha::policy::LockService;
use hind_model::topology::{address, host_and_port};
use hind_tls::Options;

use super::{chains, on_module};
use crate::configuration::{Configuration, Remark};
use crate::guests::is_loopback;
use crate::instance::Instance;
use crate::variables::variable;
use crate::{directory_tls, late_files};

/// One address of a listener or of an outgoing connection.
pub(super) struct Endpoint {
    /// Where it is configured. The text names what has the address.
    subject: Remark,
    /// `host` or `host:port`.
    address: String,
    is_listener: bool,
    /// How to turn TLS on.
    remedy: &'static str,
    pub tls: Option<Options>,
    /// Where relative stores are looked for, if not beside broker.xml.
    pub folder: Option<PathBuf>,
    /// Certificates in PEM or DER that take the place of the key store's.
    pub own_file: Option<PathBuf>,
    /// Likewise for the trust store.
    pub trusted_file: Option<PathBuf>,
}

impl Endpoint {
    fn new(subject: Remark, address: String, tls: Option<Options>) -> Self {
        Self {
            subject,
            address,
            is_listener: false,
            remedy: "set sslEnabled=true",
            tls,
            folder: None,
            own_file: None,
            trusted_file: None,
        }
    }

    /// Keeps only the URL's host and port, because the rest may hold a secret. `stores` apply if its scheme has TLS.
    fn of_url(subject: Remark, url: &str, stores: Options) -> Self {
        let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
        let authority = rest.split(['/', '?', '#']).next().unwrap_or(rest);
        let address = authority.rsplit('@').next().unwrap_or(authority);
        let has_tls = ["https", "ldaps"]
            .iter()
            .any(|it| scheme.eq_ignore_ascii_case(it));
        let remedy = if scheme == "ldap" {
            "use an ldaps:// URL"
        } else {
            "use an https:// URL"
        };
        Self {
            remedy,
            ..Self::new(subject, address.to_owned(), has_tls.then_some(stores))
        }
    }

    pub fn remark(&self, text: &str) -> Remark {
        Remark {
            text: format!("{}: {text}", self.subject.text),
            ..self.subject.clone()
        }
    }
}

/// The rule `no-tls`.
pub(super) fn unencrypted(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let is_exposed = |it: &Endpoint| {
        let host = host_and_port(&it.address).map_or(&*it.address, |it| it.0);
        it.tls.is_none() && !is_loopback(host)
    };
    let exposed = all(instance, configuration).into_iter().filter(is_exposed);
    exposed
        .map(|it| {
            let verb = if it.is_listener {
                "listens on"
            } else {
                "connects to"
            };
            let text = format!(
                "{} {verb} {} without TLS, so its traffic can be read and changed in transit; {}",
                it.subject.text, it.address, it.remedy
            );
            Remark { text, ..it.subject }
        })
        .collect()
}

/// The outgoing connections that accept a certificate which anyone can get.
pub(super) fn unverified(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let fault = |it: &Endpoint| {
        let tls = it.tls.as_ref().filter(|_| !it.is_listener)?;
        if tls.trust_all {
            return Some(it.remark(
                "with trustAll=true any certificate is accepted; name a trust store instead",
            ));
        }
        let text = "with verifyHost=false and no trust store, the certificate of any public host is accepted; remove the parameter, or name a trust store";
        (!tls.verify_host && tls.trust.path.is_none()).then(|| it.remark(text))
    };
    all(instance, configuration)
        .iter()
        .filter_map(fault)
        .collect()
}

pub(super) fn all(instance: &Instance, configuration: &Configuration) -> Vec<Endpoint> {
    let (settings, mut all) = (
        &configuration.loaded.settings,
        listeners(instance, configuration),
    );
    // Clusters, pairs, witnesses, bridges, Core federations and connection routers refer to these.
    all.extend(settings.connectors.iter().map(|it| {
        let subject = Remark::at(&it.position, "the connector".to_owned());
        Endpoint::new(subject, it.address.clone(), it.tls.clone())
    }));
    all.extend(
        late_files::uri_connectors(settings).map(|((prefix, name), it)| {
            let subject = Remark::on_setting(settings, &prefix, name);
            let tls = (it.parameter("sslEnabled") == Some("true")).then(|| options(&it.parameters));
            Endpoint::new(subject, address(&it.host, it.port), tls)
        }),
    );
    for (prefix, lock) in late_files::locks(settings) {
        all.extend(of_lock(
            &Remark::on_setting(settings, &prefix, "the lock manager".to_owned()),
            lock,
        ));
    }
    all.extend(
        chains(configuration)
            .flat_map(Chain::links)
            .flat_map(|it| of_module(instance, it)),
    );
    all.extend(
        settings
            .trace_export
            .iter()
            .map(|it| of_traces(instance, it)),
    );
    all
}

/// An invalid parameter is reported when the stores are opened.
fn options(parameters: &[(String, String)]) -> Options {
    let pairs = parameters.iter().map(|(name, value)| (&**name, &**value));
    Options::connector()
        .parse(pairs)
        .unwrap_or_else(|_| Options::connector())
}

fn listeners(instance: &Instance, configuration: &Configuration) -> Vec<Endpoint> {
    let mut all = Vec::new();
    for it in &configuration.loaded.settings.acceptors {
        let subject = Remark::at(&it.position, format!("acceptor {}", it.name));
        all.extend(it.hosts.iter().map(|host| Endpoint {
            is_listener: true,
            remedy: "set sslEnabled=true, or remove it",
            ..Endpoint::new(subject.clone(), address(host, it.port), it.tls.clone())
        }));
    }
    for it in configuration.web.iter().flat_map(|it| &it.web.bindings) {
        let subject = Remark::about(&instance.bootstrap_path(None), "the web server");
        all.push(Endpoint {
            is_listener: true,
            remedy: "use an https binding",
            folder: Some(instance.etc.clone()),
            ..Endpoint::new(subject, address(&it.host, it.port), it.tls.clone())
        });
    }
    all
}

fn of_lock(subject: &Remark, lock: &LockService) -> Vec<Endpoint> {
    match lock {
        LockService::File { .. } => Vec::new(),
        LockService::ZooKeeper(it) => {
            let servers = it.connect_string.split('/').next().unwrap_or_default();
            let tls = it.tls.as_ref().map(|it| options(&it.0));
            Vec::from_iter(
                servers
                    .split(',')
                    .map(|it| Endpoint::new(subject.clone(), it.trim().to_owned(), tls.clone())),
            )
        }
        LockService::Etcd(it) => {
            let endpoint =
                |url: &String| Endpoint::of_url(subject.clone(), url, options(&it.tls.0));
            it.endpoints.iter().map(endpoint).collect()
        }
        LockService::Kubernetes(it) => of_kubernetes(subject, &it.server),
    }
}

fn of_kubernetes(subject: &Remark, server: &ApiServer) -> Vec<Endpoint> {
    Vec::from_iter(server.url.iter().map(|url| Endpoint {
        trusted_file: Some(PathBuf::from(&server.ca_path)),
        ..Endpoint::of_url(subject.clone(), url, Options::connector())
    }))
}

fn of_module(instance: &Instance, link: &Link) -> Vec<Endpoint> {
    let subject = on_module(instance, link, "the login module");
    let urls = match &link.module {
        Module::Basic(LoginModule::Ldap(it)) => {
            Vec::from_iter(it.servers().into_iter().map(|it| it.url))
        }
        // With `jwksUri` the broker never connects to the provider's own URL.
        Module::Oidc(it) => vec![it.keys_url.as_ref().unwrap_or(&it.provider.url).clone()],
        Module::Http(it) => vec![it.provider.url.clone()],
        Module::Kubernetes(_) => {
            return of_kubernetes(
                &subject,
                &ApiServer::from_variables(&|name| variable(instance, name)),
            );
        }
        Module::Basic(_) | Module::Kerberos => Vec::new(),
    };
    let trusted = link
        .module
        .provider()
        .and_then(|it| it.ca_certificate.as_ref());
    let stores = trusted.map_or_else(|| directory_tls::stores(instance), |_| Options::connector());
    Vec::from_iter(urls.iter().map(|url| Endpoint {
        folder: Some(instance.etc.clone()),
        trusted_file: trusted.map(|it| instance.login_folder().join(it)),
        ..Endpoint::of_url(subject.clone(), url, stores.clone())
    }))
}

fn of_traces(instance: &Instance, export: &TraceExport) -> Endpoint {
    let subject = Remark::about(&instance.profile(), "the trace export");
    Endpoint {
        own_file: export.identity.as_ref().map(|it| PathBuf::from(&it.0)),
        trusted_file: export.certificate.as_ref().map(PathBuf::from),
        ..Endpoint::of_url(subject, &export.url, Options::connector())
    }
}
