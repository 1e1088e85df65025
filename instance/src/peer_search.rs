// SPDX-License-Identifier: Apache-2.0
//! Whether a broker of a replicated pair has a way to find its peer. Without one it starts, but never replicates.

use hind_config::Settings;
use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{HaPolicy, ReplicationRole};

use crate::configuration::Remark;

/// The error for `check config`. A primary may name no other broker, because its backup connects to it.
pub fn fault(settings: &Settings) -> Option<Remark> {
    let HaPolicy::Replication(pair) = &settings.ha_policy else {
        return None;
    };
    let connection = settings.cluster.connection(pair.cluster_name.as_deref())?;
    let Peers::Static { connectors, .. } = &connection.peers else {
        return None;
    };
    let (name, own) = (&connection.name, &connection.connector);
    let prefix = format!("cluster-connections[{name}]/");
    // A reference to an unusable group leaves the connection with an empty list of connectors.
    let reference = format!("{prefix}discovery-group-name");
    let group = settings.effective().iter().find(|it| it.name == reference);
    let is_own = |it: &Connector| it.host == own.host && it.port == own.port;
    let is_backup = matches!(pair.role, ReplicationRole::Backup(_));
    let cause = match group {
        Some(group) => format!(
            "uses the discovery group {}, which finds no broker",
            group.value
        ),
        None if is_backup && connectors.iter().all(is_own) => "names no other broker".to_owned(),
        None => return None,
    };
    let text = format!(
        "this broker cannot find its peer, so the pair would neither replicate nor fail over: the cluster connection {name} \
         {cause}. Name the peer in <static-connectors>, or use a discovery group with a <dns-name>"
    );
    Some(Remark {
        element: "cluster-connection".to_owned(),
        ..Remark::on_setting(settings, &prefix, text)
    })
}
