// SPDX-License-Identifier: Apache-2.0
//! Artemis operations that Hind does not support. The error gives the reason or an alternative.

use crate::failure::Failure;

const USERS: &str = "users are stored in the instance's files; change them with `artemis user` on the broker's machine";
const COUNTERS: &str =
    "message counters are not supported; read queue attributes such as MessagesAdded instead";
const CLUSTER: &str = "bridges, broker connections and scale-down are not supported";
const REPLICATION: &str = "to fail over, stop the active broker or call forceFailover";
const WEB: &str = "there is no embedded web server";
const RETENTION: &str = "journal retention is not supported";

const UNSUPPORTED: &[(&str, &str)] = &[
    ("addUser", USERS),
    ("listUser", USERS),
    ("removeUser", USERS),
    ("resetUser", USERS),
    ("enableMessageCounters", COUNTERS),
    ("disableMessageCounters", COUNTERS),
    ("resetAllMessageCounters", COUNTERS),
    ("resetAllMessageCounterHistories", COUNTERS),
    ("setMessageCounterSamplePeriod", COUNTERS),
    ("setMessageCounterMaxDayCount", COUNTERS),
    ("listMessageCounter", COUNTERS),
    ("listMessageCounterAsHTML", COUNTERS),
    ("listMessageCounterHistory", COUNTERS),
    ("listMessageCounterHistoryAsHTML", COUNTERS),
    ("resetMessageCounter", COUNTERS),
    ("createBridge", CLUSTER),
    ("destroyBridge", CLUSTER),
    ("freezeReplication", REPLICATION),
    ("scaleDown", CLUSTER),
    ("startBrokerConnection", CLUSTER),
    ("stopBrokerConnection", CLUSTER),
    ("startEmbeddedWebServer", WEB),
    ("stopEmbeddedWebServer", WEB),
    ("restartEmbeddedWebServer", WEB),
    ("replay", RETENTION),
    (
        "reloadConfigurationFile",
        "the broker reloads broker.xml by itself when the file changes, checking every configuration-file-refresh-period",
    ),
    (
        "exportConfigAsProperties",
        "`artemis check config --print-effective` prints the configured values",
    ),
    (
        "setFailoverOnServerShutdown",
        "change the ha-policy in broker.xml and restart the broker",
    ),
    (
        "createConnectorService",
        "connector services are Java classes, which this broker cannot load",
    ),
    (
        "destroyConnectorService",
        "connector services are Java classes, which this broker cannot load",
    ),
    (
        "listPreparedTransactionDetailsAsHTML",
        "use listPreparedTransactionDetailsAsJSON",
    ),
    // An operation of `AcceptorControl`.
    (
        "reload",
        "the broker reloads key stores and trust stores when broker.xml changes, or when they change if sslAutoReload is true",
    ),
];

/// The start of the text of a [`failure`].
pub(super) const NO_OPERATION: &str = "AMQ229069: no operation";

/// The failure for an operation that does not exist with this name and number of parameters.
pub(super) fn failure(name: &str, parameters: usize) -> Failure {
    let known = UNSUPPORTED
        .iter()
        .find(|(unsupported, _)| *unsupported == name);
    let known = known.map_or_else(String::new, |(_, why)| format!(": {why}"));
    Failure::new(format!("{NO_OPERATION} {name}/{parameters}{known}"))
}
