// SPDX-License-Identifier: Apache-2.0
//! A `sync` mirror in a cluster whose nodes pass messages on. It has only the guarantees of a mirror without `sync`.

use hind_model::ha::cluster::Cluster;
use hind_model::site::SiteSettings;

use crate::error::{Findings, Level};
use crate::xml::Element;

/// The element that has the cause.
pub const ELEMENT: &str = "cluster-connections";

/// What is wrong and what to do, if a node can confirm a message that no mirror's target has.
pub fn fault(cluster: &Cluster, sites: &SiteSettings) -> Option<String> {
    let relaying = cluster.connections.iter().find(|it| it.max_hops > 1)?;
    let mut connections = sites.connections.iter();
    let sync = connections.find(|it| it.mirror.as_ref().is_some_and(|it| it.sync))?;
    Some(format!(
        "the mirror {} has sync, but the cluster connection {} has max-hops {}. A node that passes a message on confirms it before \
         any target has it, so the loss of this site can lose confirmed messages. Link all nodes directly, and set max-hops to 1",
        sync.name, relaying.name, relaying.max_hops
    ))
}

pub(crate) fn note(
    core: &Element,
    cluster: &Cluster,
    sites: &SiteSettings,
    findings: &mut Findings,
) {
    if let Some((text, element)) = fault(cluster, sites).zip(core.child(ELEMENT)) {
        findings.note(Level::Warn, &element.position, "max-hops", text);
    }
}
