// SPDX-License-Identifier: Apache-2.0
//! The nodes of a cluster, as the management operation `listNetworkTopology` lists them.

use super::{Error, Management};
use serde::Deserialize;

/// A pair of brokers.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize)]
#[serde(from = "WirePair")]
pub struct Pair {
    pub id: String,
    pub primary: Option<String>,
    pub backup: Option<String>,
}

/// The wire form: older brokers send only `live`, newer ones `primary` too.
#[derive(Deserialize)]
struct WirePair {
    #[serde(rename = "nodeID")]
    id: String,
    live: Option<String>,
    primary: Option<String>,
    backup: Option<String>,
}

impl From<WirePair> for Pair {
    fn from(wire: WirePair) -> Self {
        Self {
            id: wire.id,
            primary: wire.primary.or(wire.live),
            backup: wire.backup,
        }
    }
}

/// The pairs that a broker knows.
///
/// # Errors
/// The operation fails, or its result is not such a list.
pub fn pairs(management: &mut Management<'_>) -> Result<Vec<Pair>, Error> {
    let text: String = management.call("broker", "listNetworkTopology", &[])?;
    serde_json::from_str(&text).map_err(|error| Error::UnexpectedResponse(error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::Pair;

    #[test]
    fn a_pair_is_read_in_either_word_for_its_active_broker_and_in_both() {
        let pair = Pair {
            id: "n".to_owned(),
            primary: Some("a:1".to_owned()),
            backup: None,
        };
        for words in [
            r#""live":"a:1""#,
            r#""primary":"a:1""#,
            r#""live":"a:1","primary":"a:1""#,
        ] {
            let text = format!(r#"{{"nodeID":"n",{words}}}"#);
            let read: Pair = serde_json::from_str(&text).expect("a pair");
            assert_eq!(read, pair, "{text}");
        }
    }
}
