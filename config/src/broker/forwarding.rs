// SPDX-License-Identifier: Apache-2.0
//! The engine's cluster settings: bridges, `<grouping-handler>`, `<scale-down>` and `internal-naming-prefix`.

use std::time::Duration;

use hind_model::settings::{ClusterSettings, GroupingHandler, ScaleDown, ScaleDownTrigger};

use crate::broker::bridges::{self, BridgeContext};
use crate::error::Findings;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// Reads all but what [`Settings::cluster`](crate::Settings::cluster) holds.
pub(crate) fn read(
    core: &Element,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> ClusterSettings {
    let default = ClusterSettings::default();
    let mut reader = Reader::new(Some(core), "", findings);
    let prefix = reader.text("internal-naming-prefix", &default.internal_prefix);
    ClusterSettings {
        bridges: bridges::read(core, context, findings),
        grouping: grouping_handler(core, findings),
        scale_down: scale_down(core, context, findings),
        connectors: context.connectors.usable().to_vec(),
        discovery_groups: context.groups.usable(),
        internal_prefix: match prefix.is_empty() {
            true => default.internal_prefix.clone(),
            false => prefix.into(),
        },
        ..default
    }
}

fn grouping_handler(core: &Element, findings: &mut Findings) -> Option<GroupingHandler> {
    let element = core.child("grouping-handler")?;
    let mut reader = Reader::new(Some(element), "grouping-handler/", findings);
    Some(GroupingHandler {
        name: reader.text("name", "").into(),
        is_local: reader.text("type", "") == "LOCAL",
        address: reader.text("address", "").into(),
        timeout: reader.millis("timeout", Duration::from_secs(5)),
        group_timeout: reader.optional_millis("group-timeout", None),
        reaper_period: reader.millis("reaper-period", Duration::from_secs(30)),
    })
}

fn scale_down(
    core: &Element,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> Option<ScaleDown> {
    let kind = core.child("ha-policy")?.children.first()?;
    let (element, trigger) = match kind.child("scale-down") {
        Some(element) => (element, ScaleDownTrigger::Stop),
        None => {
            let backup = kind.children.first()?;
            (backup.child("scale-down")?, ScaleDownTrigger::Activation)
        }
    };
    let prefix = "ha-policy/scale-down/";
    let earlier = findings.errors.len();
    let peers =
        (context.groups).or_listed(element, prefix, "connectors", context.connectors, findings);
    findings.tolerate_since(earlier, "scale-down does not use it");
    let mut reader = Reader::new(Some(element), prefix, findings);
    Some(ScaleDown {
        trigger: match reader.bool("enabled", true) {
            true => trigger,
            false => ScaleDownTrigger::Never,
        },
        group_name: reader.optional_text("group-name").map(Into::into),
        peers,
    })
}
