// SPDX-License-Identifier: Apache-2.0
//! Lookup of settings under `uuid-namespace` for addresses with generated names, such as those of temporary queues (manual,
//! chapter Address Model, UUID Resources).

use std::borrow::Cow;

use super::EngineSettings;
use crate::uuid::Uuid;

impl EngineSettings {
    /// Whether a name is one that clients and brokers generate for temporary queues.
    #[doc(hidden)]
    pub fn is_generated_name(name: &str) -> bool {
        is_uuid(name) || is_openwire_uuid(name)
    }

    /// The name by which settings and permissions of an address are looked up.
    #[inline]
    pub fn lookup_name<'a>(&self, address: &'a str) -> Cow<'a, str> {
        match &self.uuid_namespace {
            Some(namespace) if Self::is_generated_name(address) => {
                Cow::Owned(format!("{namespace}{}{address}", self.wildcard.delimiter))
            }
            _ => Cow::Borrowed(address),
        }
    }
}

/// Whether the name is a UUID in lower case, as clients generate them.
fn is_uuid(name: &str) -> bool {
    Uuid::parse(name).is_some() && !name.bytes().any(|byte| byte.is_ascii_uppercase())
}

/// `ID:host-1-2-3:4:5`.
fn is_openwire_uuid(name: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let mut groups = name.rsplitn(4, '-');
    let last = groups.next().unwrap_or_default();
    let (last_numbers, others) = (last.split(':'), [groups.next(), groups.next()]);
    last_numbers.clone().count() == 3
        && last_numbers.into_iter().all(is_number)
        && others.iter().all(|group| group.is_some_and(is_number))
        && groups.next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_are_uuids_stand_under_the_namespace() {
        let settings = EngineSettings {
            uuid_namespace: Some("temp".into()),
            ..EngineSettings::default()
        };
        let core = "c7ef2580-210f-11f0-bef5-3ce1a1d12939";
        assert_eq!(settings.lookup_name(core), format!("temp.{core}"));
        let openwire = "ID:localhost-45187-1745501083698-10000:1:10001";
        assert_eq!(settings.lookup_name(openwire), format!("temp.{openwire}"));
        for other in [
            "orders",
            "",
            "c7ef2580-210f-11f0-bef5-3ce1a1d1293",
            "C7ef2580-210f-11f0-bef5-3ce1a1d12939",
            "a-b-1-2:3:4",
            "1-2-3:4",
            "a-1-2-3:4:x",
        ] {
            assert_eq!(settings.lookup_name(other), other);
        }
        assert_eq!(EngineSettings::default().lookup_name(core), core);
    }
}
