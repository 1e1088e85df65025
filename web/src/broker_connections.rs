// SPDX-License-Identifier: Apache-2.0
//! The state of the connections to other sites, for `/metrics`, the health report and the console.

use hind_model::json::Json;
use hind_model::management::{Fault, Resource};

use crate::broker::Management;

/// The lag of a mirror from which it raises an alarm.
const LAG_MILLIS_MAX: u64 = 60_000;

/// A connection that this broker makes, or an accepted one on which it carries out policies.
#[derive(Clone, Debug)]
pub(crate) struct SiteState(Json);

impl SiteState {
    /// All of them, the accepted ones last.
    pub async fn all(management: Management<'_>) -> Result<Vec<Self>, Fault> {
        let mut values = management
            .read(&Resource::broker(), &["SiteStates"])
            .await?;
        Ok(match values.pop() {
            Some(Json::List(all)) => all.into_iter().map(Self).collect(),
            _ => Vec::new(),
        })
    }

    /// `name`, `protocol`, `uri`, `state`, `connectedTo` or `lastError`; empty if it has none.
    pub fn text(&self, name: &str) -> &str {
        text(&self.0, name)
    }

    /// Whether the other site has made it. Its name is that site's node id then.
    pub fn is_accepted(&self) -> bool {
        self.0.get("accepted") == Some(&Json::Flag(true))
    }

    /// Each has the texts `kind`, `group`, `policy` and `direction`, its links in each stage, `refused` and `messages`.
    pub fn policies(&self) -> &[Json] {
        match self.0.get("policies") {
            Some(Json::List(policies)) => policies,
            _ => &[],
        }
    }

    /// Its mirror, with the numbers of its lag and of its comparisons.
    pub fn mirror(&self) -> Option<&Json> {
        self.0.get("mirror").filter(|it| **it != Json::Null)
    }

    /// The sum of these numbers over its policies.
    pub fn sum(&self, names: &[&str]) -> u64 {
        let of = |policy| names.iter().map(move |name| count(policy, name));
        self.policies().iter().flat_map(of).sum()
    }

    /// The links that have failed, or whose target refuses messages.
    pub fn faulty_links(&self) -> u64 {
        self.sum(&["failed", "given up", "refused"])
    }

    /// The cause of its alarm, unless it works, or an operator or its lock has stopped it.
    pub fn alarm(&self) -> Option<&'static str> {
        match self.text("state") {
            "connecting" | "given up" => Some("site-disconnected"),
            _ if self.sum(&["failed", "given up"]) > 0 => Some("link-failed"),
            _ if self.sum(&["refused"]) > 0 => Some("link-refused"),
            _ if count(self.mirror()?, "lagMillis") >= LAG_MILLIS_MAX => Some("mirror-lagging"),
            _ if count(self.mirror()?, "unrepaired") > 0 => Some("mirror-differs"),
            _ => None,
        }
    }
}

/// A text of a policy or link; empty if it has none.
pub(crate) fn text<'a>(of: &'a Json, name: &str) -> &'a str {
    of.get(name).and_then(Json::as_text).unwrap_or_default()
}

/// A number of a policy or link.
pub(crate) fn count(of: &Json, name: &str) -> u64 {
    let number = of.get(name).and_then(Json::as_number);
    number.and_then(|it| it.try_into().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_raises_an_alarm_unless_it_works_or_was_stopped() {
        for (state, links, expected) in [
            ("connected", r#""attached":2,"idle":1"#, None),
            (
                "connected",
                r#""attached":2,"given up":1"#,
                Some("link-failed"),
            ),
            (
                "connected",
                r#""attached":2,"refused":1"#,
                Some("link-refused"),
            ),
            ("connecting", "", Some("site-disconnected")),
            ("given up", "", Some("site-disconnected")),
            ("waiting for lock", "", None),
            ("stopped", "", None),
        ] {
            let members = format!(r#"{{"state":"{state}","policies":[{{}},{{{links}}}]}}"#);
            let site = SiteState(Json::parse(&members).expect("JSON"));
            assert_eq!(site.alarm(), expected, "{members}");
        }
    }

    #[test]
    fn a_mirror_that_is_a_minute_behind_or_differs_raises_an_alarm_even_if_it_was_stopped() {
        for (numbers, expected) in [
            (r#""lagMillis":59999,"differences":1"#, None),
            (r#""lagMillis":60000"#, Some("mirror-lagging")),
            (r#""unrepaired":1"#, Some("mirror-differs")),
        ] {
            let members = format!(r#"{{"state":"stopped","mirror":{{{numbers}}}}}"#);
            assert_eq!(
                SiteState(Json::parse(&members).expect("JSON")).alarm(),
                expected
            );
        }
    }
}
