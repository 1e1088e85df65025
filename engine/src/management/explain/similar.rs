// SPDX-License-Identifier: Apache-2.0
//! Producers and consumers that miss each other, because their names differ only in case, delimiter or prefix.

use hind_model::finding::Cause;

use super::report::Report;
use super::wording::excerpt;
use super::{EXAMINED_MAX, Scene, Subject};
use crate::address::registry::Address;
use crate::incident::Incident;

const CAUSE: Cause = Cause::SimilarName;
const REMEDY: &str = "Let producers and consumers use exactly the same name. The acceptor's anycastPrefix and \
                      multicastPrefix remove a prefix such as /queue/.";
/// Longer names are not compared.
const NAME_MAX: usize = 255;
/// The words of the prefixes that other brokers and clients use.
const PREFIX_WORDS: [&str; 9] = [
    "jms",
    "queue",
    "queues",
    "topic",
    "topics",
    "amq",
    "exchange",
    "anycast",
    "multicast",
];

pub(super) fn check(of: Subject<'_>, report: &mut Report) {
    let (queue, address) = (of.queue, of.queue.address_name());
    if of.messages > 0 && queue.consumers().is_empty() {
        check_consumers(of.scene, address, queue.name(), report);
    } else if queue.counters().added == 0 && !of.is_quick {
        let mut remote = of.remote_queues(queue.name());
        if !queue.consumers().is_empty() || remote.any(|it| !it.consumers.is_empty()) {
            check_messages(of.scene, address, !queue.consumers().is_empty(), report);
        }
    }
}

/// For messages that nobody consumes: looks for a consumer on a name like that of their address or queue.
pub(super) fn check_consumers(of: Scene<'_>, address: &str, queue: &str, report: &mut Report) {
    if let Some(other) = consumed_name(of, address, queue) {
        let text = format!(
            "The messages are for {}, but a consumer waits on {other}.",
            excerpt(address)
        );
        report.add(CAUSE, text, REMEDY);
    }
}

/// An address with consumers, on any node, that was probably meant to be this address or queue.
pub(in crate::management) fn consumed_name<'a>(
    of: Scene<'a>,
    address: &str,
    queue: &str,
) -> Option<&'a str> {
    if of.is_quick || address.len() > NAME_MAX {
        return None;
    }
    let local = of.store.queues().by_id().take(EXAMINED_MAX);
    let local = local.filter(|it| !it.consumers().is_empty());
    let local = local.map(|it| (&**it.address_name(), it.counters().added == 0));
    let remote = of.router.cluster.bindings.iter().take(EXAMINED_MAX);
    let remote = remote.filter(|it| !it.consumers.is_empty());
    let remote = remote.map(|it| (&*it.announced.address, false));
    let found = local.chain(remote).find(|(other, is_unused)| {
        *other != address
            && (of.misses(other, address, *is_unused) || is_similar(other, queue, *is_unused))
    });
    found.map(|(other, _)| other)
}

/// For consumers that have had no message: looks for messages on a name like that of their address.
pub(super) fn check_messages(of: Scene<'_>, address: &str, is_unused: bool, report: &mut Report) {
    let has_unconsumed = |it: &Address| {
        let queues = it.queues.iter().take(16);
        let mut queues = queues.filter_map(|id| of.store.queue(*id));
        it.incidents
            .recent(Incident::Unrouted, of.now.monotonic)
            .is_some()
            || queues.any(|it| !it.is_empty() && it.consumers().is_empty())
    };
    let mut others = of.store.addresses().iter().take(EXAMINED_MAX);
    let found =
        others.find(|it| of.misses(address, &it.record.name, is_unused) && has_unconsumed(it));
    if let Some(other) = found {
        let other = &other.record.name;
        let text = format!("The consumers wait on {address}, but messages are sent to {other}.");
        report.add(CAUSE, text, REMEDY);
    }
}

impl Scene<'_> {
    /// Whether a consumer on one address gets no message from another, but was probably meant to.
    fn misses(&self, consumed: &str, sent_to: &str, is_unused: bool) -> bool {
        let syntax = &self.store.settings().wildcard;
        if consumed.len().max(sent_to.len()) > NAME_MAX || !syntax.is_wildcard(consumed) {
            return is_similar(consumed, sent_to, is_unused);
        }
        !syntax.matches(consumed, sent_to)
            && syntax.matches(&consumed.to_lowercase(), &sent_to.to_lowercase())
    }
}

/// Whether two names differ, and only in case, delimiter or prefix. Any words count as a prefix if the consumer `is_unused`;
/// otherwise only [`PREFIX_WORDS`].
fn is_similar(one: &str, other: &str, is_unused: bool) -> bool {
    if one == other || one.len().max(other.len()) > NAME_MAX {
        return false;
    }
    let fold = |it: char| match it {
        '/' => '.',
        _ => it.to_lowercase().next().unwrap_or(it),
    };
    let (mut one, mut other, mut first) = (one.chars(), other.chars(), None);
    while !one.as_str().is_empty() && !other.as_str().is_empty() {
        first = one.next_back().map(fold);
        if first != other.next_back().map(fold) {
            return false;
        }
    }
    let prefix = [one.as_str(), other.as_str()].into_iter().max();
    let (prefix, is_delimiter) = (prefix.unwrap_or_default(), |it: char| !it.is_alphanumeric());
    let is_known = |word: &str| PREFIX_WORDS.iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut words = prefix.split(is_delimiter).filter(|it| !it.is_empty());
    (prefix.is_empty() || prefix.ends_with(is_delimiter) || first == Some('.'))
        && (is_unused || words.all(is_known))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_similar_if_they_differ_only_in_case_delimiter_or_prefix() {
        for (one, other, of_any_consumer, of_an_unused_one) in [
            ("orders", "orders", false, false),
            ("Orders", "orders", true, true),
            ("Ärger", "ärger", true, true),
            ("a/b", "a.b", true, true),
            ("/queue/orders", "ORDERS", true, true),
            ("queue://orders", "orders", true, true),
            ("jms.queue.orders", "/queue/orders", true, true),
            (".orders", "orders", true, true),
            ("prod.orders", "orders", false, true),
            ("backorders", "orders", false, false),
            ("orders.eu", "orders", false, false),
        ] {
            for (one, other) in [(one, other), (other, one)] {
                let found = [false, true].map(|it| is_similar(one, other, it));
                assert_eq!(found, [of_any_consumer, of_an_unused_one], "{one} {other}");
            }
        }
    }
}
