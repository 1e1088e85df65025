// SPDX-License-Identifier: Apache-2.0
//! Virtual topics: maps the name of a consumer's queue to a subscription queue of a topic (manual, chapter OpenWire).

use hind_model::address::name::QUALIFIER;

use crate::codec::{Destination, DestinationKind};
use crate::wildcards::WILDCARDS;

/// The rules of `virtualTopicConsumerWildcards`. The first that matches a name applies.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct VirtualTopics {
    rules: Vec<Rule>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Rule {
    pattern: String,
    /// The number of words before the topic's name.
    prefix_words: usize,
    is_selector_aware: bool,
}

/// The subscription queue for a consumer of a virtual topic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct VirtualQueue {
    /// The topic and the queue, still in OpenWire's wildcard syntax.
    pub fqqn: Destination,
    /// A new queue gets the consumer's selector as its filter.
    pub is_selector_aware: bool,
}

impl VirtualTopics {
    /// Parses rules of the form `pattern;words[;selectorAware=true]`, separated by commas. As in Artemis, other options
    /// are ignored.
    ///
    /// # Errors
    /// A description of the valid values.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let rules = text.split(',').filter(|rule| !rule.trim().is_empty());
        let rules = rules.map(Rule::parse).collect::<Option<_>>();
        let rules = rules.ok_or("rules such as Consumer.*.%3E%3B2, separated by commas")?;
        Ok(Self { rules })
    }

    /// The subscription queue that a consumer's destination stands for, if a rule matches it.
    pub(crate) fn queue(&self, destination: &Destination) -> Option<VirtualQueue> {
        let name = &destination.name;
        if destination.kind != DestinationKind::Queue || name.contains(QUALIFIER) {
            return None;
        }
        self.rules.iter().find_map(|rule| rule.queue(name))
    }
}

impl Rule {
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        let pattern = parts.next().filter(|it| !it.is_empty())?.to_owned();
        let prefix_words = parts.next()?.parse().ok()?;
        let mut aware = parts.filter_map(|option| option.strip_prefix("selectorAware="));
        let aware = aware.next_back();
        Some(Self {
            pattern,
            prefix_words,
            is_selector_aware: aware.is_some_and(|value| value.eq_ignore_ascii_case("true")),
        })
    }

    fn queue(&self, name: &str) -> Option<VirtualQueue> {
        let mut parts = name.splitn(self.prefix_words.saturating_add(1), WILDCARDS.delimiter);
        let topic = parts.nth(self.prefix_words).filter(|it| !it.is_empty())?;
        WILDCARDS
            .matches(&self.pattern, name)
            .then(|| VirtualQueue {
                fqqn: queue_named(&format!("{topic}{QUALIFIER}{name}")),
                is_selector_aware: self.is_selector_aware,
            })
    }
}

fn queue_named(name: &str) -> Destination {
    Destination {
        kind: DestinationKind::Queue,
        name: name.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapped(name: &str) -> Option<(String, bool)> {
        let rules = "Consumer.*.>;2,*.Sub.*.VT.>;3;other=1;selectorAware=TRUE,Consumer.>;1";
        let queue = VirtualTopics::parse(rules)
            .expect("valid")
            .queue(&queue_named(name))?;
        Some((queue.fqqn.name.to_string(), queue.is_selector_aware))
    }

    #[test]
    fn the_first_matching_rule_splits_a_name_into_topic_and_queue() {
        for (name, topic, is_aware) in [
            ("Consumer.A.VT.Orders", "VT.Orders", false),
            ("Consumer.A.VT.>", "VT.>", false),
            ("x.Sub.A.VT.Orders", "VT.Orders", true),
            ("Consumer.Orders", "Orders", false),
        ] {
            assert_eq!(mapped(name), Some((format!("{topic}::{name}"), is_aware)));
        }
    }

    #[test]
    fn other_names_fqqns_and_names_without_a_topic_are_not_mapped() {
        for name in [
            "Orders",
            "x.Sub.A.Orders",
            "Consumer.A.B::q",
            "Consumer",
            "",
        ] {
            assert_eq!(mapped(name), None, "{name}");
        }
    }

    #[test]
    fn a_rule_needs_a_pattern_and_a_number_of_words() {
        for text in ["Consumer.*.>", "Consumer.*.>;two", "Consumer.*.>;-1", ";2"] {
            assert!(VirtualTopics::parse(text).is_err(), "{text}");
        }
        assert_eq!(VirtualTopics::parse(""), Ok(VirtualTopics::default()));
    }
}
