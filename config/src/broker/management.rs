// SPDX-License-Identifier: Apache-2.0
//! The configuration as management reports it, under the names of Artemis's getters.

use std::collections::BTreeMap;
use std::time::Duration;

use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{Arbiter, HaPolicy, ReplicationRole, SharedStoreRole};
use hind_model::json::Json;
use hind_model::settings::{AcceptorFacts, BrokerFacts, LockFacts};

use crate::broker::acceptors::Acceptor;
use crate::broker::connectors::Connectors;
use crate::broker::lock_coordinators::LockCoordinator;
use crate::error::Findings;
use crate::settings::Settings;
use crate::value;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// The JVM's settings, which have no effect and which management still reports: getter, element and default.
const OF_THE_JVM: [(&str, &str, i64); 3] = [
    ("getThreadPoolMaxSize", "thread-pool-max-size", 30),
    (
        "getScheduledThreadPoolMaxSize",
        "scheduled-thread-pool-max-size",
        5,
    ),
    (
        "getMessageExpiryThreadPriority",
        "message-expiry-thread-priority",
        3,
    ),
];

/// The settings that only management needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Reported {
    counters_enabled: bool,
    sample_period: Duration,
    max_day_history: u32,
    /// The values of [`OF_THE_JVM`].
    of_the_jvm: [i64; 3],
    async_connection_execution: bool,
    connectors: Vec<Connector>,
}

impl Reported {
    pub fn read(core: &Element, connectors: &Connectors, findings: &mut Findings) -> Self {
        let mut reader = Reader::new(Some(core), "", findings);
        let written = |name| core.child(name).map(|it| it.text.as_str());
        Self {
            counters_enabled: reader.bool("message-counter-enabled", false),
            sample_period: reader.millis("message-counter-sample-period", Duration::from_secs(10)),
            max_day_history: reader.number("message-counter-max-day-history", 10),
            of_the_jvm: OF_THE_JVM.map(|(_, name, default)| {
                written(name).and_then(value::integer).unwrap_or(default)
            }),
            async_connection_execution: written("async-connection-execution-enabled")
                .and_then(|text| value::boolean(text, false))
                .unwrap_or(true),
            connectors: connectors.usable().to_vec(),
        }
    }

    fn attributes(&self) -> impl Iterator<Item = (&'static str, Json)> {
        let connectors = self.connectors.iter().map(Connector::to_json);
        let of_the_jvm = OF_THE_JVM.into_iter().zip(self.of_the_jvm);
        [
            ("isMessageCounterEnabled", self.counters_enabled.into()),
            ("getMessageCounterSamplePeriod", millis(self.sample_period)),
            ("getMessageCounterMaxDayCount", self.max_day_history.into()),
            (
                "isAsyncConnectionExecutionEnabled",
                self.async_connection_execution.into(),
            ),
            ("getConnectors", Json::List(connectors.collect())),
        ]
        .into_iter()
        .chain(of_the_jvm.map(|((getter, ..), value)| (getter, Json::Number(value))))
    }
}

impl Settings {
    /// The configuration for management. The host fills in the version.
    pub(crate) fn facts(&self) -> BrokerFacts {
        let mut facts = BrokerFacts {
            address: self.management.requests.as_str().into(),
            notification_address: self.management.notifications.as_str().into(),
            name: self.name.as_str().into(),
            version: "".into(),
            message_rbac: self.message_rbac.clone(),
            rbac: self.rbac.clone(),
            acceptors: self.acceptors.iter().map(acceptor).collect(),
            locks: self.lock_coordinators.iter().map(lock).collect(),
            configuration: self.shown(),
        };
        facts.set_plugins(self.plugins.options);
        facts.set_role_properties(self.plugins.role_properties.clone());
        facts
    }

    fn shown(&self) -> BTreeMap<String, Json> {
        let (paths, journal) = (&self.paths, &self.journal);
        let connections = self.cluster.connections.iter();
        let connections: Vec<&str> = connections.map(|it| it.name.as_str()).collect();
        let shown: [(&str, Json); 29] = [
            ("getBindingsDirectory", paths.bindings.as_str().into()),
            ("getJournalDirectory", paths.journal.as_str().into()),
            (
                "getLargeMessagesDirectory",
                paths.large_messages.as_str().into(),
            ),
            ("getPagingDirectory", paths.paging.as_str().into()),
            ("isCreateBindingsDir", paths.create_bindings.into()),
            ("isCreateJournalDir", paths.create_journal.into()),
            ("isPersistenceEnabled", self.persistence_enabled.into()),
            ("getJournalType", journal.kind.word().into()),
            ("getJournalFileSize", journal.file_size.into()),
            ("getJournalMinFiles", journal.min_files.into()),
            (
                "getJournalPoolFiles",
                or_none(journal.pool_files.map(u64::from)),
            ),
            ("getJournalBufferSize", journal.buffer_size.into()),
            ("getJournalBufferTimeout", nanos(journal.buffer_timeout)),
            ("getJournalMaxIO", journal.max_io.into()),
            (
                "getJournalCompactMinFiles",
                journal.compact_min_files.into(),
            ),
            (
                "getJournalCompactPercentage",
                journal.compact_percentage.into(),
            ),
            (
                "isJournalSyncTransactional",
                journal.sync_transactional.into(),
            ),
            (
                "isJournalSyncNonTransactional",
                journal.sync_non_transactional.into(),
            ),
            (
                "isPersistDeliveryCountBeforeDelivery",
                self.ids.persist_delivery_count_before_delivery.into(),
            ),
            (
                "getDiskScanPeriod",
                self.limits
                    .disk_scan_period
                    .map_or(Json::Number(-1), millis),
            ),
            (
                "getSecurityInvalidationInterval",
                millis(self.security.invalidation_interval),
            ),
            (
                "getTransactionTimeoutScanPeriod",
                millis(self.periods.transaction_timeout_scan),
            ),
            (
                "getConnectionTTLOverride",
                self.periods
                    .connection_ttl_override
                    .map_or(Json::Number(-1), millis),
            ),
            ("getHAPolicy", self.colocated().map_or(words(&self.ha_policy), |_| "Colocated").into()),
            (
                "isSharedStore",
                matches!(self.ha_policy, HaPolicy::SharedStore(_)).into(),
            ),
            (
                "isFailoverOnServerShutdown",
                matches!(&self.ha_policy, HaPolicy::SharedStore(store) if store.failover_on_shutdown)
                    .into(),
            ),
            ("isClustered", (!connections.is_empty()).into()),
            ("getClusterConnectionNames", connections.into()),
            ("getBrokerPluginClassNames", self.plugins.classes.clone().into()),
        ];
        let shown = shown.into_iter().chain(self.reported.attributes());
        shown
            .map(|(getter, value)| (getter.to_owned(), value))
            .collect()
    }
}

/// As Artemis calls the policy.
fn words(policy: &HaPolicy) -> &'static str {
    match policy {
        HaPolicy::PrimaryOnly => "Primary Only",
        HaPolicy::Replication(it) => {
            let voting = matches!(it.arbiter, Arbiter::Members(_));
            match (&it.role, voting) {
                (ReplicationRole::Primary { .. }, true) => "Replication Primary w/quorum voting",
                (ReplicationRole::Primary { .. }, false) => "Replication Primary w/lock manager",
                (ReplicationRole::Backup(_), true) => "Replication Backup w/quorum voting",
                (ReplicationRole::Backup(_), false) => "Replication Backup w/lock manager",
            }
        }
        HaPolicy::SharedStore(it) => match it.role {
            SharedStoreRole::Primary { .. } => "Shared Store Primary",
            SharedStoreRole::Backup(_) => "Shared Store Backup",
        },
    }
}

fn lock(lock: &LockCoordinator) -> LockFacts {
    LockFacts {
        name: lock.name.as_str().into(),
        id: lock.lock_id.as_str().into(),
    }
}

fn acceptor(acceptor: &Acceptor) -> AcceptorFacts {
    let written = acceptor.parameters.iter();
    let written = written.map(|it| {
        let secret = it.name.to_lowercase().contains("password");
        let value = if secret { "****" } else { &it.value };
        (it.name.clone(), value.to_owned())
    });
    let mut parameters: BTreeMap<String, String> = written.collect();
    parameters.insert("scheme".to_owned(), "tcp".to_owned());
    parameters.insert("host".to_owned(), acceptor.hosts.join(","));
    parameters.insert("port".to_owned(), acceptor.port.to_string());
    AcceptorFacts {
        name: acceptor.name.as_str().into(),
        parameters,
        lock: acceptor
            .lock_coordinator
            .as_ref()
            .map(|(name, _)| name.as_str().into()),
    }
}

fn or_none(number: Option<u64>) -> Json {
    number.map_or(Json::Number(-1), Into::into)
}

fn millis(duration: Duration) -> Json {
    u64::try_from(duration.as_millis())
        .unwrap_or(u64::MAX)
        .into()
}

fn nanos(duration: Duration) -> Json {
    u64::try_from(duration.as_nanos())
        .unwrap_or(u64::MAX)
        .into()
}
