// SPDX-License-Identifier: Apache-2.0
//! Artemis operations that Hind does not support. The error gives the reason or an alternative.

use crate::failure::Failure;

const USERS: &str = "users are changed in the files of the instance, which `artemis user` does there, and not by management";
const COUNTERS: &str =
    "there are no message counters; each queue counts for itself, as in MessagesAdded";
const CLUSTER: &str = "this broker does not exchange messages with other brokers";
const REPLICATION: &str =
    "a pair hands over in order when the active broker is stopped, or by forceFailover";
const WEB: &str = "there is no embedded web server";
const RETENTION: &str = "nothing is retained that could be replayed";

const ABSENT: &[(&str, &str)] = &[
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
    ("addConnector", CLUSTER),
    ("removeConnector", CLUSTER),
    ("freezeReplication", REPLICATION),
    ("scaleDown", CLUSTER),
    ("listBrokerConnections", CLUSTER),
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
        "connector services are Java classes",
    ),
    (
        "destroyConnectorService",
        "connector services are Java classes",
    ),
    (
        "listPreparedTransactionDetailsAsHTML",
        "use listPreparedTransactionDetailsAsJSON",
    ),
    ("listProducersInfoAsJSON", "use listProducers"),
    (
        "rebuildPageCounters",
        "the counts of paged messages are always exact",
    ),
    // An operation of `AcceptorControl`.
    (
        "reload",
        "the broker reloads key stores and trust stores when broker.xml changes, or when they change if sslAutoReload is true",
    ),
];

/// The failure for an operation that does not exist with this name and number of parameters.
pub(super) fn why(name: &str, parameters: usize) -> Failure {
    let known = ABSENT.iter().find(|(absent, _)| *absent == name);
    let known = known.map_or_else(String::new, |(_, why)| format!(": {why}"));
    Failure::new(format!(
        "AMQ229069: no operation {name}/{parameters}{known}"
    ))
}
