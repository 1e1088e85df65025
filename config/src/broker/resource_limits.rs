// SPDX-License-Identifier: Apache-2.0
//! `<resource-limit-settings>`: how much a single user may have (manual, chapter Resource Limits).

use std::collections::BTreeMap;

use crate::error::Findings;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// The limits of one user; `None`: unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResourceLimits {
    /// Sessions, on all connections together.
    pub max_sessions: Option<u32>,
    /// Existing queues that the user has created.
    pub max_queues: Option<u32>,
}

/// The limits by user: a match is a name, not a pattern. Of two for the same user the last one counts, as in Artemis.
pub(crate) fn read(core: &Element, findings: &mut Findings) -> BTreeMap<String, ResourceLimits> {
    let settings = core.all("resource-limit-settings");
    let settings = settings.flat_map(|it| it.all("resource-limit-setting"));
    let mut limits = BTreeMap::new();
    for setting in settings {
        let Some(user) = setting.attribute("match") else {
            continue;
        };
        let name = format!("resource-limit-settings[{}]/", user.value);
        let mut reader = Reader::new(Some(setting), &name, findings);
        // As files from before 2.0 call it.
        let old = reader.limit("max-connections", None);
        let of_user = ResourceLimits {
            max_sessions: reader.limit("max-sessions", old),
            max_queues: reader.limit("max-queues", None),
        };
        limits.insert(user.value.clone(), of_user);
    }
    limits
}
