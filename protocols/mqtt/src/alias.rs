// SPDX-License-Identifier: Apache-2.0
//! Topic aliases: numbers that replace topic names, separately in each direction of a connection [MQTT 5.0 §3.3.2.3.4].

use std::collections::BTreeMap;

use crate::codec::Reason;
use crate::fault::Fault;

/// The most bytes of topic names in one direction. Without it, 65,535 names of full length would take 4 GiB.
const TOPICS_MAX: usize = 1024 * 1024;

/// The aliases that the client has set.
#[derive(Debug, Default)]
pub(crate) struct ClientAliases {
    topics: BTreeMap<u16, Box<str>>,
    bytes: usize,
}

impl ClientAliases {
    /// Returns the topic of a PUBLISH with an alias. A topic that is not empty redefines the alias.
    ///
    /// # Errors
    /// The alias exceeds `maximum` [MQTT-3.3.2-9] or is undefined, or the topic names exceed [`TOPICS_MAX`].
    pub fn resolve<'a>(
        &'a mut self,
        alias: u16,
        topic: &'a str,
        maximum: u16,
    ) -> Result<&'a str, Fault> {
        if alias > maximum {
            let what = "Topic Alias exceeds the acceptor's topicAliasMaximum";
            return Err(Fault::violation(
                Reason::TopicAliasInvalid,
                "MQTT-3.3.2-9",
                what,
            ));
        }
        if topic.is_empty() {
            return self
                .topics
                .get(&alias)
                .map(|topic| &**topic)
                .ok_or_else(|| {
                    let what = "PUBLISH uses a Topic Alias that has not been defined";
                    Fault::violation(Reason::ProtocolError, "MQTT-3.3.4-1", what)
                });
        }
        if self
            .topics
            .get(&alias)
            .is_none_or(|known| **known != *topic)
        {
            self.bytes += topic.len();
            let before = self.topics.insert(alias, Box::from(topic));
            self.bytes -= before.map_or(0, |before| before.len());
            if self.bytes > TOPICS_MAX {
                let what = "the topic names of the connection's aliases exceed the limit of 1 MiB";
                return Err(Fault::refused(Reason::QuotaExceeded, what));
            }
        }
        Ok(topic)
    }
}

/// The aliases that the broker has set. Topics get them in order of first delivery, and none is reassigned.
#[derive(Debug)]
pub(crate) struct ServerAliases {
    maximum: u16,
    numbers: BTreeMap<Box<[u8]>, u16>,
    bytes: usize,
}

/// How a PUBLISH names its topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum AliasUse {
    /// By name only.
    Topic,
    /// By name, with an alias that it defines.
    New(u16),
    /// By alias only.
    Alias(u16),
}

impl ServerAliases {
    /// No aliases yet. `maximum` is the client's Topic Alias Maximum and must be above 0.
    pub fn new(maximum: u16) -> Self {
        Self {
            maximum,
            numbers: BTreeMap::new(),
            bytes: 0,
        }
    }

    /// Looks up a topic's alias, and assigns one if the limits allow.
    pub fn name(&mut self, topic: &[u8]) -> AliasUse {
        if let Some(alias) = self.numbers.get(topic) {
            return AliasUse::Alias(*alias);
        }
        if self.numbers.len() >= usize::from(self.maximum) || self.bytes + topic.len() > TOPICS_MAX
        {
            return AliasUse::Topic;
        }
        let alias = self.numbers.len() as u16 + 1;
        self.bytes += topic.len();
        self.numbers.insert(Box::from(topic), alias);
        AliasUse::New(alias)
    }

    /// Withdraws the newest alias, because the PUBLISH that defines it was not sent.
    pub fn forget(&mut self, topic: &[u8]) {
        if self.numbers.remove(topic).is_some() {
            self.bytes -= topic.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mqtt_3_3_2_3_4_an_alias_stands_for_the_last_topic_it_came_with() {
        let mut aliases = ClientAliases::default();
        assert_eq!(aliases.resolve(1, "a", 2), Ok("a"));
        assert_eq!(aliases.resolve(1, "", 2), Ok("a"));
        assert_eq!(aliases.resolve(1, "b", 2), Ok("b"));
        assert_eq!(aliases.resolve(1, "", 2), Ok("b"));
        let reason = |result: Result<&str, Fault>| result.err().map(|fault| fault.reason);
        assert_eq!(
            reason(aliases.resolve(2, "", 2)),
            Some(Some(Reason::ProtocolError))
        );
        assert_eq!(
            reason(aliases.resolve(3, "c", 2)),
            Some(Some(Reason::TopicAliasInvalid))
        );
    }

    #[test]
    fn aliases_take_no_unbounded_memory() {
        let mut aliases = ClientAliases::default();
        let topic = "x".repeat(65_535);
        let refused = (1..=17).find(|alias| aliases.resolve(*alias, &topic, 100).is_err());
        assert_eq!(refused, Some(17));
        let mut aliases = ServerAliases::new(100);
        let alias_use = (0..20_u8)
            .map(|n| aliases.name(&[n; 65_535]))
            .filter(|n| *n != AliasUse::Topic);
        assert_eq!(alias_use.count(), 16);
    }

    #[test]
    fn mqtt_3_1_2_26_the_server_uses_no_more_aliases_than_the_client_takes() {
        let mut aliases = ServerAliases::new(1);
        assert_eq!(aliases.name(b"a"), AliasUse::New(1));
        assert_eq!(aliases.name(b"a"), AliasUse::Alias(1));
        assert_eq!(aliases.name(b"b"), AliasUse::Topic);
        aliases.forget(b"a");
        assert_eq!(aliases.name(b"b"), AliasUse::New(1));
    }
}
