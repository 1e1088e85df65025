// SPDX-License-Identifier: Apache-2.0
//! Has a Hind source compare the identities of its messages with those of a Hind target.

use std::fmt;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Failure, Management, PAUSE, Session};

/// How long a comparison may take.
const TIMEOUT: Duration = Duration::from_secs(600);

/// An element of the attribute `SiteStates`.
#[derive(Deserialize)]
struct Site {
    name: String,
    mirror: Option<Mirror>,
}

#[derive(Deserialize)]
struct Mirror {
    target: Option<String>,
    /// Its target is connected, and can compare.
    compares: bool,
    /// The number of the last comparison that has ended.
    comparison: u64,
    declined: bool,
    #[serde(flatten)]
    found: Identities,
}

/// The result of a comparison.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Identities {
    /// The messages that only one side had, and those of them that still differ.
    differences: u64,
    unrepaired: u64,
    different_queues: Vec<String>,
}

impl Identities {
    pub fn are_equal(&self) -> bool {
        self.differences == 0
    }
}

impl fmt::Display for Identities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Messages that only one side had: {}", self.differences)?;
        match self.are_equal() {
            true => Ok(()),
            false => write!(
                f,
                ", not repaired: {}, on {}",
                self.unrepaired,
                self.different_queues.join(", ")
            ),
        }
    }
}

/// `None` if the brokers cannot compare: one is Artemis or an older Hind, the link is down, or the target has taken over.
pub(super) fn compare(
    source: &mut Session,
    target: &mut Session,
) -> Result<Option<Identities>, Failure> {
    let node: String = Management::open(target)?.attribute("broker", "nodeID")?;
    let mut management = Management::open(source)?;
    let find = |management: &mut Management<'_>| {
        // Another broker lacks the attribute, or these members.
        let sites: Vec<Site> = management.attribute("broker", "SiteStates").ok()?;
        let sites = sites.into_iter();
        let mut mirrors = sites.filter_map(|it| Some((it.name, it.mirror?)));
        mirrors.find(|(_, it)| it.compares && it.target.as_ref() == Some(&node))
    };
    let Some((name, _)) = find(&mut management) else {
        return Ok(None);
    };
    let (number, start): (u64, _) = (
        management.call("broker", "compareMirror", &[json!(name)])?,
        Instant::now(),
    );
    while start.elapsed() < TIMEOUT {
        match find(&mut management) {
            Some((_, mirror)) if mirror.comparison < number => std::thread::sleep(PAUSE / 4),
            found => {
                return Ok(found
                    .map(|it| it.1)
                    .filter(|it| !it.declined)
                    .map(|it| it.found));
            }
        }
    }
    Err(Failure::new(
        "MirrorCheck failed. Reason: the brokers have not compared their messages within 10 minutes; run `hind why` at both",
    ))
}
