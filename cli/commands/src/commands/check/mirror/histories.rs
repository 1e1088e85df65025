// SPDX-License-Identifier: Apache-2.0
//! Compares the lengths of the histories at a mirror's two sites.

use std::collections::BTreeMap;
use std::fmt;

use hind_model::site::mirror::filter_selects;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Failure, Management, PAGE, Page};

/// A row of `listHistories`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct History {
    address: String,
    enabled: bool,
    first_offset: u64,
    message_count: u64,
    max_age: i64,
    #[serde(default)]
    compared_by_mirrors: bool,
}

/// By address; `None` for a broker that does not list histories, such as Artemis.
pub(super) type Histories = Option<BTreeMap<String, History>>;

/// The messages that each site has in a history.
#[derive(Serialize)]
pub(super) struct Difference<'a> {
    address: &'a str,
    source: u64,
    target: Option<u64>,
}

pub(super) fn list(management: &mut Management<'_>, filter: &str) -> Result<Histories, Failure> {
    let mut all = BTreeMap::new();
    let mut after = None;
    for skipped in (0_usize..).step_by(PAGE) {
        let parameters = match after {
            Some(after) => vec![json!(0), json!(PAGE), after],
            None => vec![json!(skipped), json!(PAGE)],
        };
        let text: String = match management.call("broker", "listHistories", &parameters) {
            // Artemis and older releases lack the operation.
            Err(error) if error.to_string().contains("AMQ229069") => return Ok(None),
            result => result?,
        };
        let page: Page<History> = serde_json::from_str(&text).map_err(|error| {
            Failure::new(format!(
                "Cannot read the broker's list of histories: {error}"
            ))
        })?;
        after = page.next;
        let is_last = page.data.len() < PAGE;
        let selected = page
            .data
            .into_iter()
            .filter(|it| filter_selects(filter, &it.address));
        all.extend(selected.map(|it| (it.address.clone(), it)));
        if is_last {
            break;
        }
    }
    Ok(Some(all))
}

/// The differences that retention does not explain. Only the brokers' own comparison finds the others.
pub(super) fn differences<'a>(source: &'a Histories, target: &Histories) -> Vec<Difference<'a>> {
    let (Some(source), Some(target)) = (source, target) else {
        return Vec::new();
    };
    let is_whole = |it: &History| it.first_offset == 0 && it.max_age < 0;
    let difference = |here: &'a History| {
        let there = target.get(&here.address).filter(|it| it.enabled);
        let differs = there.map_or(here.message_count > 0, |there| {
            is_whole(there) && there.message_count < here.message_count
                || is_whole(here) && here.message_count < there.message_count
        });
        differs.then(|| Difference {
            address: &here.address,
            source: here.message_count,
            target: there.map(|it| it.message_count),
        })
    };
    source
        .values()
        .filter(|it| it.enabled && it.compared_by_mirrors)
        .filter_map(difference)
        .collect()
}

impl fmt::Display for Difference<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "History of {}: {} messages at the source, ",
            self.address, self.source
        )?;
        match self.target {
            Some(count) => write!(f, "{count} at the target"),
            None => write!(f, "missing or not enabled at the target"),
        }
    }
}
