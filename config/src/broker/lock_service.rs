// SPDX-License-Identifier: Apache-2.0
//! The lock manager of `<manager>` and `<lock-coordinator>`: file locks, ZooKeeper, etcd or a Kubernetes Lease.

use std::time::Duration;

use hind_model::ha::kubernetes::{ApiServer, KubernetesLease, OBJECT_NAME, is_object_name};
use hind_model::ha::policy::{Etcd, LockService, TlsParameters, ZooKeeper};
use hind_model::settings::SEE_PLUGINS;

use crate::error::{ConfigError, Effective, Findings, Level, Origin};
use crate::nearest::nearest;
use crate::security::secrets::Codec;
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;

/// The class of the Java broker that locks files, and what it was called before 2.33.
const FILE: [&str; 2] = [
    "org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager",
    "org.apache.activemq.artemis.quorum.file.FileBasedPrimitiveManager",
];

/// The class that locks in ZooKeeper, which is meant where none is named, and what it was called before 2.33.
const ZOOKEEPER: [&str; 2] = [
    "org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager",
    "org.apache.activemq.artemis.quorum.zookeeper.CuratorDistributedPrimitiveManager",
];

/// The class that locks a Kubernetes Lease (ARTEMIS-6046).
const KUBERNETES: &str = "org.apache.artemis.lock.kube.KubeLockManager";

/// Artemis has no class for etcd: this name is ours.
const ETCD: &str = "etcd";

/// The TLS parameters of connectors, each with the equivalent system property of ZooKeeper's Java client.
const TLS: [(&str, &str); 7] = [
    ("sslEnabled", "zookeeper.client.secure"),
    ("keyStorePath", "zookeeper.ssl.keyStore.location"),
    ("keyStorePassword", "zookeeper.ssl.keyStore.password"),
    ("keyStoreType", "zookeeper.ssl.keyStore.type"),
    ("trustStorePath", "zookeeper.ssl.trustStore.location"),
    ("trustStorePassword", "zookeeper.ssl.trustStore.password"),
    ("trustStoreType", "zookeeper.ssl.trustStore.type"),
];

/// What reading a lock manager needs besides its element.
#[derive(Clone, Copy)]
pub(crate) struct LockContext<'a> {
    pub codec: &'a Codec,
    /// System properties.
    pub variables: &'a dyn Fn(&str) -> Option<String>,
}

/// Reads `<class-name>` and `<properties>`, listing effective values under `prefix`. `None` after reporting an error.
pub(crate) fn read(
    manager: &Element,
    prefix: &str,
    context: LockContext<'_>,
    findings: &mut Findings,
) -> Option<LockService> {
    let class = manager.child("class-name");
    let name = class.map_or(ZOOKEEPER[0], |class| class.text.as_str());
    let mut properties = Properties {
        manager,
        prefix,
        context,
        known: &[],
        findings,
    };
    if FILE.contains(&name) {
        properties.known = &["locks-folder"];
        properties.reject_unknown();
        let locks_folder = properties.required("locks-folder")?;
        return Some(LockService::File { locks_folder });
    }
    if ZOOKEEPER.contains(&name) {
        return zookeeper(&mut properties).map(LockService::ZooKeeper);
    }
    if name == ETCD {
        return etcd(&mut properties).map(LockService::Etcd);
    }
    if name == KUBERNETES {
        return Some(LockService::Kubernetes(kubernetes(&mut properties)));
    }
    let position = class.map_or(&manager.position, |class| &class.text_position);
    let problem = format!(
        "{} is a Java class, which Hind cannot load {SEE_PLUGINS}",
        shown(name)
    );
    let error = ConfigError::new(position, "class-name", problem);
    let expected = format!("{}, {}, {KUBERNETES} or {ETCD}", ZOOKEEPER[0], FILE[0]);
    findings.error(error.expected(expected));
    None
}

fn zookeeper(properties: &mut Properties<'_>) -> Option<ZooKeeper> {
    properties.known = &[
        "connect-string",
        "namespace",
        "session-ms",
        "session-percent",
        "connection-ms",
        "retries",
        "retries-ms",
        "sslEnabled",
        "keyStorePath",
        "keyStorePassword",
        "keyStoreType",
        "trustStorePath",
        "trustStorePassword",
        "trustStoreType",
    ];
    properties.reject_unknown();
    let default = ZooKeeper::new(properties.required("connect-string")?);
    let tls = properties.tls(properties.context.variables);
    let is_secure = tls.0.first().filter(|(name, _)| name == "sslEnabled");
    let is_secure = is_secure.is_some_and(|(_, value)| value.eq_ignore_ascii_case("true"));
    for key in ["retries", "retries-ms"] {
        if let Some(written) = properties.written(key) {
            let text = format!(
                "the property {key} has no effect: a failed request is repeated until ZooKeeper answers"
            );
            properties
                .findings
                .note(Level::Info, &written.position, "property", text);
        }
    }
    let retries = default.retries.map_or(-1, i64::from);
    Some(ZooKeeper {
        namespace: properties.text("namespace").map(str::to_owned),
        session: properties.millis("session-ms", default.session),
        session_percent: u32::try_from(properties.number(
            "session-percent",
            i64::from(default.session_percent),
            0..=100,
        ))
        .unwrap_or(default.session_percent),
        connection: properties.millis("connection-ms", default.connection),
        retries: u32::try_from(properties.number("retries", retries, -1..=i64::from(i32::MAX)))
            .ok(),
        retry_wait: properties.millis("retries-ms", default.retry_wait),
        tls: is_secure.then_some(tls),
        ..default
    })
}

fn etcd(properties: &mut Properties<'_>) -> Option<Etcd> {
    properties.known = &[
        "endpoints",
        "prefix",
        "lease-ttl",
        "user",
        "password",
        "keyStorePath",
        "keyStorePassword",
        "keyStoreType",
        "trustStorePath",
        "trustStorePassword",
        "trustStoreType",
    ];
    properties.reject_unknown();
    let endpoints = properties.required("endpoints")?;
    let endpoints = endpoints.split(',').map(|endpoint| {
        let endpoint = endpoint.trim().trim_end_matches('/');
        match endpoint.contains("://") {
            true => endpoint.to_owned(),
            false => format!("http://{endpoint}"),
        }
    });
    let seconds = properties.number("lease-ttl", 18, 2..=3600);
    let (user, password) = (properties.text("user"), properties.secret("password"));
    Some(Etcd {
        endpoints: endpoints.collect(),
        prefix: properties.text("prefix").unwrap_or("/hind").to_owned(),
        lease_ttl: Duration::from_secs(seconds.unsigned_abs()),
        user: user.map(|user| (user.to_owned(), password.unwrap_or_default())),
        tls: properties.tls(&|_| None),
    })
}

fn kubernetes(properties: &mut Properties<'_>) -> KubernetesLease {
    const TIMEOUT_DEFAULT: i64 = 30;
    properties.known = &["hostname", "namespace", "lease-timeout", "lease-name"];
    properties.reject_unknown();
    // Artemis takes 0 and less for the default.
    let seconds = properties.number("lease-timeout", 0, i64::from(i32::MIN)..=86_400);
    let seconds = if seconds > 0 {
        seconds
    } else {
        TIMEOUT_DEFAULT
    };
    KubernetesLease {
        hostname: properties.text("hostname").map(str::to_owned),
        namespace: properties.object_name("namespace"),
        name: properties.object_name("lease-name"),
        timeout: Duration::from_secs(seconds.unsigned_abs()),
        server: ApiServer::from_variables(properties.context.variables),
    }
}

/// The `<property key="…" value="…"/>` of a manager.
struct Properties<'a> {
    manager: &'a Element,
    prefix: &'a str,
    context: LockContext<'a>,
    known: &'static [&'static str],
    findings: &'a mut Findings,
}

impl<'a> Properties<'a> {
    fn all(&self) -> impl Iterator<Item = &'a Element> + use<'a> {
        let groups = self.manager.children.iter();
        groups
            .filter(|group| group.name == "properties")
            .flat_map(|group| &group.children)
    }

    /// Lists what is written as in force. The Java broker, too, refuses to start with a property it does not know.
    fn reject_unknown(&mut self) {
        let pair = |it: &'a Element| Some((it.attribute("key")?, it.attribute("value")?));
        for (key, value) in self.all().filter_map(pair) {
            self.findings.effective.push(Effective {
                name: format!("{}{}", self.prefix, key.value),
                value: match key.value.to_lowercase().contains("password") {
                    true => "****".to_owned(),
                    false => value.value.clone(),
                },
                origin: Origin::Written(value.position.clone()),
            });
            if !self.known.contains(&key.value.as_str()) {
                let problem = format!("unknown property {}", shown(&key.value));
                let near = nearest(&key.value, self.known.iter().copied()).map(str::to_owned);
                let error = ConfigError::new(&key.position, "property", problem);
                let expected = format!("one of {}", self.known.join(", "));
                self.findings.error(error.expected(expected).nearest(near));
            }
        }
    }

    fn written(&self, key: &str) -> Option<&'a crate::xml::Attribute> {
        let same = |it: &&Element| it.attribute("key").is_some_and(|it| it.value == key);
        self.all().find(same)?.attribute("value")
    }

    fn text(&self, key: &str) -> Option<&'a str> {
        let written = self.written(key).map(|value| value.value.as_str());
        written.filter(|text| !text.is_empty())
    }

    fn object_name(&mut self, key: &str) -> Option<String> {
        let (name, written) = (self.text(key)?, self.written(key)?);
        if !is_object_name(name) {
            let problem = format!("{} is not a valid value for {key}", shown(name));
            let error = ConfigError::new(&written.position, "property", problem);
            self.findings.error(error.expected(OBJECT_NAME));
        }
        Some(name.to_owned())
    }

    /// A password in the clear; one that cannot be unmasked is an error.
    fn secret(&mut self, key: &str) -> Option<String> {
        let written = self.written(key)?;
        let codec = self.context.codec;
        codec.check(&written.value, &written.position, key, self.findings);
        codec.plain(&written.value)
    }

    /// What is written of TLS, and what `variables` say where nothing is.
    fn tls(&mut self, variables: &dyn Fn(&str) -> Option<String>) -> TlsParameters {
        let mut found = Vec::new();
        for (name, property) in TLS {
            let written = match name.ends_with("Password") {
                true => self.secret(name),
                false => self.text(name).map(str::to_owned),
            };
            if let Some(value) = written.or_else(|| variables(property)) {
                found.push((name.to_owned(), value));
            }
        }
        TlsParameters(found)
    }

    fn required(&mut self, key: &str) -> Option<String> {
        let text = self.text(key);
        if text.is_none() {
            let problem = format!("<manager> has no property {key}");
            let error = ConfigError::new(&self.manager.position, "manager", problem);
            let expected = format!("<property key=\"{key}\" value=\"…\"/> in <properties>");
            self.findings.error(error.expected(expected));
        }
        text.map(str::to_owned)
    }

    fn number(&mut self, key: &str, default: i64, range: std::ops::RangeInclusive<i64>) -> i64 {
        let Some(written) = self.written(key) else {
            return default;
        };
        let number = value::integer(&written.value).filter(|number| range.contains(number));
        number.unwrap_or_else(|| {
            let problem = format!("{} is not a valid value for {key}", shown(&written.value));
            let expected = format!("a whole number from {} to {}", range.start(), range.end());
            let error = ConfigError::new(&written.position, "property", problem);
            self.findings.error(error.expected(expected));
            default
        })
    }

    fn millis(&mut self, key: &str, default: Duration) -> Duration {
        let longest = i64::from(i32::MAX);
        // The default stands for itself: it is not written.
        let millis = u64::try_from(self.number(key, -1, 0..=longest));
        millis.map_or(default, Duration::from_millis)
    }
}
