// SPDX-License-Identifier: Apache-2.0
//! How many findings each cause has. The routes without a login show no more of the list, because its texts name users and queues.

use std::collections::BTreeMap;

use hind_model::finding::{Cause, HostFindings};
use hind_model::json::Json;
use hind_model::management::Resource;

use crate::broker::Management;

#[derive(Clone, Debug, Default)]
pub(crate) struct FindingCounts(BTreeMap<Cause, u64>);

impl FindingCounts {
    /// Asks the node. One that does not serve has none.
    pub async fn ask(management: Management<'_>) -> Self {
        let result = management
            .invoke(&Resource::broker(), "countFindings", Vec::new())
            .await;
        let Some(Json::Object(members)) =
            result.ok().and_then(|it| Json::parse(it.as_text()?).ok())
        else {
            return Self::default();
        };
        let count = |(name, count): (String, Json)| {
            Some((Cause::named(&name), count.as_number()?.unsigned_abs()))
        };
        Self(members.into_iter().filter_map(count).collect())
    }

    /// With those of the host, which are also known while the node is passive or stuck.
    pub fn with(&self, host: &HostFindings) -> impl Iterator<Item = (&'static str, u64)> + use<> {
        let mut counts = BTreeMap::<_, u64>::new();
        for cause in host.causes() {
            *counts.entry(cause).or_default() += 1;
        }
        for (cause, count) in &self.0 {
            let known = counts.entry(*cause).or_default();
            *known = (*count).max(*known);
        }
        counts
            .into_iter()
            .map(|(cause, count)| (cause.name(), count))
    }
}
