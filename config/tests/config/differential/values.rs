// SPDX-License-Identifier: Apache-2.0
//! Hind's settings in the form in which Artemis's are recorded.

use std::collections::BTreeMap;

use hind_config::Settings;
use hind_config::policy::{HaPolicy, ReplicationRole, SharedStoreRole};
use hind_model::security::permissions::Permission;
use hind_model::settings::{DivertRouting, QueueDeployment};

/// Setting → value. "None", "unlimited" and −1 are the empty text.
type Group = BTreeMap<String, String>;

/// Group, such as `queue orders` → its settings.
pub type Values = BTreeMap<String, Group>;

/// Takes from `recorded` only which of the values in force to list.
pub fn of(settings: &Settings, recorded: &Values) -> Values {
    let in_force = |group: &str, prefix: &str| {
        let names = recorded.get(group).into_iter().flat_map(Group::keys);
        let value = |name: &String| {
            let mut all = settings.effective().iter();
            let found = all.rfind(|it| {
                it.name.ends_with(name.as_str())
                    && it.name.starts_with(prefix)
                    && it.name.rsplit('/').next() == Some(name)
                    && (!prefix.is_empty() || it.name == *name)
            });
            Some((name.clone(), found?.value.replace("-1", "")))
        };
        (group.to_owned(), names.filter_map(value).collect::<Group>())
    };
    let mut values = Values::from([
        in_force("core", ""),
        in_force("wildcard-addresses", "wildcard-addresses/"),
        in_force("ha-policy", "ha-policy/"),
    ]);
    for connection in &settings.cluster.connections {
        let name = &connection.name;
        let (group, mut found) = in_force(
            &format!("cluster-connection {name}"),
            &format!("cluster-connections[{name}]/"),
        );
        found.insert(
            "connector-ref".to_owned(),
            connection.connector.name.clone(),
        );
        found
            .entry("allow-direct-connections-only".to_owned())
            .or_insert("false".to_owned());
        values.insert(group, found);
    }
    let mut ports: Vec<String> = settings
        .acceptors
        .iter()
        .map(|it| it.port.to_string())
        .collect();
    ports.sort();
    let derived = [
        (
            "core",
            "uuid-namespace",
            settings.uuid_namespace.clone().unwrap_or_default(),
        ),
        (
            "core",
            "critical-analyzer-check-period",
            settings
                .critical_analyzer
                .check_period
                .as_millis()
                .to_string(),
        ),
        ("ha-policy", "type", policy(&settings.ha_policy).to_owned()),
        ("acceptors", "ports", ports.join(",")),
    ];
    for (group, name, value) in derived {
        values
            .entry(group.to_owned())
            .or_default()
            .insert(name.to_owned(), value);
    }
    matches(settings, &mut values);
    deployed(settings, &mut values);
    values
}

fn policy(policy: &HaPolicy) -> &'static str {
    match policy {
        HaPolicy::PrimaryOnly => "PRIMARY_ONLY",
        HaPolicy::Replication(it) => match it.role {
            ReplicationRole::Primary { .. } => "REPLICATION_PRIMARY_QUORUM_VOTING",
            ReplicationRole::Backup(_) => "REPLICATION_BACKUP_QUORUM_VOTING",
        },
        HaPolicy::SharedStore(it) => match it.role {
            SharedStoreRole::Primary { .. } => "SHARED_STORE_PRIMARY",
            SharedStoreRole::Backup(_) => "SHARED_STORE_BACKUP",
        },
    }
}

fn matches(settings: &Settings, values: &mut Values) {
    for (pattern, overrides) in &settings.address_settings {
        let written = overrides.written().into_iter().map(|(name, debug)| {
            let unit_ms = if name == "slow_consumer_check_period" {
                1000
            } else {
                1
            };
            (name.replace('_', "-"), plain(&debug, unit_ms))
        });
        values.insert(format!("address-setting {pattern}"), written.collect());
    }
    for (pattern, permissions) in &settings.security.matches {
        let granted = Permission::ALL
            .iter()
            .filter(|it| !permissions.roles(**it).is_empty());
        let granted = granted.map(|it| {
            (
                it.xml().to_owned(),
                Vec::from_iter(permissions.roles(*it).clone()).join(","),
            )
        });
        values.insert(format!("security-setting {pattern}"), granted.collect());
    }
    for (user, limits) in &settings.security.limits {
        let limits = [
            ("max-sessions", shown(&limits.max_sessions)),
            ("max-queues", shown(&limits.max_queues)),
        ];
        values.insert(format!("resource-limit-setting {user}"), group(limits));
    }
}

fn deployed(settings: &Settings, values: &mut Values) {
    let engine = settings.node().engine;
    for address in &engine.addresses {
        let routing: Vec<String> = address.routing.iter().map(ToString::to_string).collect();
        values.insert(
            format!("address {}", address.name),
            group([("routing-types", routing.join(","))]),
        );
        for it in &address.queues {
            values.insert(format!("queue {}", it.name), queue(&address.name, it));
        }
    }
    for divert in &engine.diverts {
        let routing = match divert.routing {
            DivertRouting::Set(routing) => shown(&routing),
            other => shown(&other),
        };
        let settings = [
            ("address", divert.address.to_string()),
            ("forwarding-address", divert.forwarding.join(",")),
            ("filter", divert.filter.clone()),
            ("exclusive", shown(&divert.exclusive)),
            ("routing-type", routing),
        ];
        values.insert(format!("divert {}", divert.name), group(settings));
    }
}

fn queue(address: &str, queue: &QueueDeployment) -> Group {
    let options = &queue.options;
    group([
        ("address", address.to_owned()),
        ("routing-type", shown(&queue.routing)),
        ("filter", queue.filter.clone()),
        ("durable", shown(&queue.durable)),
        ("user", queue.user.clone()),
        ("max-consumers", shown(&options.max_consumers)),
        (
            "purge-on-no-consumers",
            shown(&options.purge_on_no_consumers),
        ),
        ("enabled", shown(&options.enabled)),
        ("exclusive", shown(&options.exclusive)),
        ("last-value", shown(&options.last_value)),
        ("last-value-key", shown(&options.last_value_key)),
        ("non-destructive", shown(&options.non_destructive)),
        ("group-rebalance", shown(&options.group_rebalance)),
        ("group-buckets", shown(&options.group_buckets)),
        ("group-first-key", shown(&options.group_first_key)),
        (
            "consumers-before-dispatch",
            shown(&options.consumers_before_dispatch),
        ),
        (
            "delay-before-dispatch",
            shown(&options.delay_before_dispatch),
        ),
        ("ring-size", shown(&options.ring_size)),
    ])
}

fn group<const N: usize>(settings: [(&str, String); N]) -> Group {
    settings
        .into_iter()
        .map(|(name, value)| (name.to_owned(), value))
        .collect()
}

fn shown(value: &dyn std::fmt::Debug) -> String {
    plain(&format!("{value:?}"), 1)
}

/// A typed value's `Debug` form as Java prints the value; durations in units of `unit_ms`.
fn plain(debug: &str, unit_ms: u32) -> String {
    let between = |start, end| debug.strip_prefix(start)?.strip_suffix(end);
    let number = |text: &str| text.parse::<f64>().ok();
    let millis = between("", "ms")
        .and_then(number)
        .or_else(|| Some(between("", "s").and_then(number)? * 1000.0));
    if let Some(inner) = between("Some(", ")") {
        plain(inner, unit_ms)
    } else if let Some(text) = between("\"", "\"") {
        text.to_owned()
    } else if let Some(millionths) = between("Factor { millionths: ", " }").and_then(number) {
        format!("{:?}", millionths / 1e6)
    } else if let Some(millis) = millis.or_else(|| between("", "ns").and_then(number)) {
        format!("{:.0}", millis / f64::from(unit_ms))
    } else if debug == "None" {
        String::new()
    } else if debug.starts_with(char::is_uppercase) {
        let words = debug.replace("Per", "_Per_");
        words.to_uppercase()
    } else {
        debug.to_owned()
    }
}
