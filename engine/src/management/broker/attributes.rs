// SPDX-License-Identifier: Apache-2.0
//! The attributes of the broker. Those that only repeat the configuration come from the host, in `BrokerFacts::configuration`.

use std::time::Duration;

use hind_model::id::ConnectionId;
use hind_model::json::Json;
use hind_model::time::format_uptime;

use super::connectors;
use crate::journal::record::Table;
use crate::management::facts::Backup;
use crate::management::operation::{Attribute, Look};
use crate::management::{acceptor, metrics};
use crate::queue::Queue;
use crate::wall_time::WallTime;

pub(in crate::management) const ATTRIBUTES: &[Attribute<()>] = &[
    get("getAcceptors", |of| {
        let parts = acceptors(of).map(|(name, factory, params)| vec![name, factory, params]);
        Json::List(parts.map(Json::List).collect())
    }),
    get("getAcceptorsAsJSON", |of| {
        let objects = acceptors(of).map(|(name, factory, params)| {
            Json::object([
                ("name", name),
                ("factoryClassName", factory),
                ("params", params),
            ])
        });
        Json::List(objects.collect()).to_string().into()
    }),
    get("getActivationSequence", |of| {
        of.management.epoch.map_or(Json::Number(-1), Into::into)
    }),
    get("isActive", |_| true.into()),
    get("getAddressCount", |of| of.store.addresses().len().into()),
    get("getAddressMemoryUsage", |of| {
        of.store.state().memory().bytes.into()
    }),
    get("getAddressMemoryUsagePercentage", |of| {
        let max = of.store.settings().global_max_bytes.filter(|max| *max > 0);
        let used = of.store.state().memory().bytes.saturating_mul(100);
        max.map_or(0, |max| used / max).into()
    }),
    get("getAddressNames", |of| {
        let addresses = of.store.addresses().iter();
        let names = addresses.map(|address| &address.record.name);
        names.collect::<Vec<_>>().into()
    }),
    get("getAuthenticationCacheSize", |of| {
        of.management.host.state.cached_logins.into()
    }),
    get("getAuthenticationFailureCount", |of| {
        of.clients.authentications().failed.into()
    }),
    get("getAuthenticationSuccessCount", |of| {
        of.clients.authentications().succeeded.into()
    }),
    get("getAuthorizationCacheSize", |of| {
        of.clients.cached_grants().into()
    }),
    get("getAuthorizationFailureCount", |of| {
        of.clients.authorizations().failed.into()
    }),
    get("getAuthorizationSuccessCount", |of| {
        of.clients.authorizations().succeeded.into()
    }),
    get("isBackup", |_| false.into()),
    get("getBridgeNames", |of| {
        let names = of.bridges.configured().map(|(_, it, _)| &it.name);
        Vec::from_iter(names).into()
    }),
    // Hind has no Java extensions.
    get("getConnectorServices", |_| Json::List(Vec::new())),
    get("getIncomingInterceptorClassNames", |_| {
        Json::List(Vec::new())
    }),
    get("getOutgoingInterceptorClassNames", |_| {
        Json::List(Vec::new())
    }),
    get("isEmbeddedWebServerStarted", |of| {
        of.management.host.state.is_web_server_started.into()
    }),
    get("getPendingMirrorAcks", |of| {
        let stored = of.store.cluster_entries().of(Table::MirrorAcknowledgements);
        stored.len().into()
    }),
    get("getClientTotals", metrics::client_totals),
    get("getConnectionCount", |of| of.clients.client_count().into()),
    get("getConnectors", |of| Json::List(connectors::all(of.store))),
    get("getConnectorsAsJSON", |of| connectors::as_json(of.store)),
    get("getCurrentTimeMillis", |of| {
        WallTime::of(of.now).stamp().into()
    }),
    get("getDiskStoreUsage", |of| {
        let (total, free) = of.management.disk;
        if total == 0 {
            return 0.0.into();
        }
        // For display only, so floating point cannot affect determinism.
        (1.0 - free as f64 / total as f64).into()
    }),
    get("getDivertNames", |of| {
        let diverts = of.router.own.diverts.iter();
        let names = diverts.map(|divert| &divert.deployment.name);
        names.collect::<Vec<_>>().into()
    }),
    get("isFailoverOnServerShutdown", |of| {
        let configuration = &of.store.settings().management.configuration;
        let configured = configuration.get("isFailoverOnServerShutdown");
        let set = of.management.failover_on_shutdown;
        set.unwrap_or(configured == Some(&Json::Flag(true))).into()
    }),
    get("getGlobalMaxSize", |of| {
        let max = of.store.settings().global_max_bytes;
        max.map_or(Json::Number(-1), Into::into)
    }),
    get("getIDCacheSize", |of| {
        of.store.settings().id_cache_size.into()
    }),
    get("getManagementAddress", |of| {
        (&of.store.settings().management.address).into()
    }),
    get("getManagementNotificationAddress", |of| {
        (&of.store.settings().management.notification_address).into()
    }),
    get("getMaxDiskUsage", |of| {
        let max = of.store.settings().max_disk_usage;
        max.map_or(Json::Number(-1), Into::into)
    }),
    get("isMessageCounterEnabled", |of| {
        of.management.sampler.is_enabled().into()
    }),
    get("getMessageCounterMaxDayCount", |of| {
        of.management.sampler.max_day_count.into()
    }),
    get("getMessageCounterSamplePeriod", |of| {
        of.management.sampler.period_ms.into()
    }),
    get("getMessageExpiryScanPeriod", |of| {
        let period = of.store.settings().expiry_scan_period;
        period.map_or(Json::Number(-1), millis)
    }),
    get("getName", |of| {
        (&of.store.settings().management.name).into()
    }),
    get("getNodeID", |of| (of.store.node_id()).into()),
    get("isPersistIDCache", |of| {
        of.store.settings().persist_id_cache.into()
    }),
    get("getQueueCount", |of| of.store.queues().count().into()),
    get("getQueueNames", |of| {
        let queues = of.store.queues().iter();
        queues.map(Queue::name).collect::<Vec<_>>().into()
    }),
    get("isReplicaSync", |of| {
        (of.management.backup == Backup::InSync).into()
    }),
    get("isSecurityEnabled", |of| {
        of.store.settings().security_enabled.into()
    }),
    get("getSessionCount", |of| {
        let clients = of.clients.accepted(ConnectionId(0));
        clients
            .map(|(_, client)| client.sessions.len())
            .sum::<usize>()
            .into()
    }),
    get("isStarted", |_| true.into()),
    get("getStatus", status),
    get("getTotalConnectionCount", |of| {
        of.management.connections.into()
    }),
    get("getTotalConsumerCount", |of| {
        sum(of, |queue| queue.consumers().len() as u64)
    }),
    get("getTotalMessageCount", |of| {
        let queues = of.store.queues().by_id();
        let counts = queues.map(|queue| of.store.message_count(queue.id()));
        counts.sum::<u64>().into()
    }),
    get("getTotalMessagesAcknowledged", |of| {
        sum(of, |queue| queue.counters().acknowledged)
    }),
    get("getTotalMessagesAdded", |of| {
        sum(of, |queue| queue.counters().added)
    }),
    get("getTotalSessionCount", |of| of.management.sessions.into()),
    get("getTransactionTimeout", |of| {
        millis(of.store.settings().transaction_timeout)
    }),
    get("getUptime", |of| format_uptime(uptime(of)).into()),
    get("getUptimeMillis", |of| millis(uptime(of))),
    get("getVersion", |of| {
        (&of.store.settings().management.version).into()
    }),
    get("isWildcardRoutingEnabled", |of| {
        of.store.settings().wildcard.routing_enabled.into()
    }),
];

const fn get(getter: &'static str, read: fn(Look<'_, ()>) -> Json) -> Attribute<()> {
    Attribute { getter, read }
}

fn sum(of: Look<'_, ()>, count: fn(&Queue) -> u64) -> Json {
    of.store.queues().by_id().map(count).sum::<u64>().into()
}

fn millis(duration: Duration) -> Json {
    u64::try_from(duration.as_millis())
        .unwrap_or(u64::MAX)
        .into()
}

fn uptime(of: Look<'_, ()>) -> Duration {
    match of.store.started() {
        Some(started) => of.now.monotonic.since(started.monotonic),
        None => Duration::from_millis(WallTime::of(of.now).age_of(of.management.started)),
    }
}

fn acceptors(of: Look<'_, ()>) -> impl Iterator<Item = (Json, Json, Json)> {
    let acceptors = of.store.settings().management.acceptors.iter();
    let factory = || Json::from(crate::routing::notification::FACTORY);
    acceptors.map(move |it| ((&it.name).into(), factory(), acceptor::parameters(it)))
}

/// `getStatus`, which Kubernetes operators poll.
fn status(of: Look<'_, ()>) -> Json {
    let facts = &of.store.settings().management;
    let host = &of.management.host.state;
    let files =
        |files: &[(String, Json)]| Json::object([("properties", Json::Object(files.to_vec()))]);
    let server = Json::object([
        ("jaas", files(&host.user_files)),
        ("state", "STARTED".into()),
        ("version", (&facts.version).into()),
        ("nodeId", (of.store.node_id()).into()),
        ("identity", Json::Null),
        ("uptime", format_uptime(uptime(of)).into()),
    ]);
    let configuration = files(&host.properties_files);
    Json::object([("configuration", configuration), ("server", server)])
        .to_string()
        .into()
}
