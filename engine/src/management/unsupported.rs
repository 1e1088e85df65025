// SPDX-License-Identifier: Apache-2.0
//! Artemis operations that Hind does not support. The error gives the reason or an alternative.

use crate::failure::Failure;

const CLUSTER: &str = "broker connections are not supported";
const REPLICATION: &str = "to fail over, stop the active broker or call forceFailover";
const RETENTION: &str = "journal retention is not supported";

const UNSUPPORTED: &[(&str, &str)] = &[
    ("freezeReplication", REPLICATION),
    ("startBrokerConnection", CLUSTER),
    ("stopBrokerConnection", CLUSTER),
    ("replay", RETENTION),
    (
        "createConnectorService",
        "connector services are Java classes, which this broker cannot load",
    ),
    (
        "destroyConnectorService",
        "connector services are Java classes, which this broker cannot load",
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
