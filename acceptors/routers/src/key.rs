// SPDX-License-Identifier: Apache-2.0
//! The key of a client, which is the same text as in Artemis, so that both hash it alike.

use std::net::IpAddr;

use hind_config::broker::connection_routers::{Filter, KeyType};
use hind_model::protocol::routing::Arrival;

/// The key of a client that has no value, or none that the key filter matches.
pub(crate) const NULL: &str = "NULL";

/// What keys are taken from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Client<'a> {
    pub arrival: Arrival<'a>,
    pub address: IpAddr,
    pub sni_host: Option<&'a str>,
}

impl Client<'_> {
    /// Of several roles, the first in alphabetical order that the filter matches is taken.
    pub fn key(&self, key_type: KeyType, filter: Option<&Filter>) -> String {
        let filtered = |value: &str| match filter {
            Some(filter) => filter.find(value).map(str::to_owned),
            None => Some(value.to_owned()),
        };
        let identity = self.arrival.identity;
        let key = match key_type {
            KeyType::ClientId => self.arrival.client_id.and_then(filtered),
            KeyType::SniHost => self.sni_host.and_then(filtered),
            KeyType::SourceIp => filtered(&java_text(self.address)),
            KeyType::UserName if identity.user.is_empty() => None,
            KeyType::UserName => filtered(&identity.user),
            KeyType::RoleName => identity.roles.iter().find_map(|role| filtered(role)),
        };
        key.unwrap_or_else(|| NULL.to_owned())
    }
}

/// Java writes an IPv6 address in brackets, and does not shorten it.
fn java_text(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => address.to_string(),
        IpAddr::V6(address) => {
            let groups = address.segments().map(|group| format!("{group:x}"));
            format!("[{}]", groups.join(":"))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use hind_model::security::user::Identity;

    use super::*;

    #[test]
    fn a_key_is_the_first_match_in_the_value_of_its_type_or_null() {
        let identity = Identity {
            user: "ann".into(),
            roles: BTreeSet::from(["amq", "shard-2"].map(str::to_owned)).into(),
            ..Identity::default()
        };
        let client = Client {
            arrival: Arrival {
                identity: &identity,
                client_id: Some("FOO_1"),
            },
            address: "fe80::a:1".parse().expect("an address"),
            sni_host: None,
        };
        for (key_type, filter, key) in [
            (KeyType::ClientId, "", "FOO_1"),
            (KeyType::ClientId, "^.{3}", "FOO"),
            (KeyType::ClientId, "BAR", NULL),
            (KeyType::SniHost, "", NULL),
            (KeyType::SourceIp, "", "[fe80:0:0:0:0:0:a:1]"),
            (KeyType::UserName, "", "ann"),
            (KeyType::RoleName, "", "amq"),
            (KeyType::RoleName, r"\d", "2"),
            (KeyType::RoleName, "admin", NULL),
        ] {
            let filter = Filter::parse(filter).expect("valid");
            assert_eq!(client.key(key_type, filter.as_ref()), key, "{key_type:?}");
        }
    }
}
