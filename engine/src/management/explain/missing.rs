// SPDX-License-Identifier: Apache-2.0
//! A name that is no queue's: an address, or a mistake for another name.

use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::finding::Cause;

use super::report::Report;
use super::wording::counted;
use super::{EXAMINED_MAX, QUICK_UNITS, Scene};
use crate::address::registry::Address;
use crate::routing::plan::is_read_as_stream;
use crate::store::Store;

/// Longer names are not compared.
const NAME_MAX: usize = 255;

/// The most queues of an address that get a full look. The others get a quick one.
const EXPLAINED_MAX: usize = 4;

/// Explains the queues that get the messages of an address or an MQTT topic. Returns the address, if it has a queue or a
/// history.
pub(super) fn explain_address<'a>(
    of: Scene<'a>,
    asked: &str,
    report: &mut Report,
) -> Option<&'a Address> {
    let (addresses, topic) = (of.store.state().addresses(), topic_address(of.store, asked));
    let address = addresses.named(topic.as_deref().unwrap_or(asked))?;
    let (name, queues) = (&address.record.name, addresses.queues_reached(address));
    if queues.is_empty() {
        let is_stream = is_read_as_stream(of.store, name)
            && of.router.pages.is_sure_of_history(of.store, address);
        let note = format!(
            "{name} is an address whose history keeps its durable messages for stream consumers."
        );
        report.notes.extend(is_stream.then_some(note));
        return is_stream.then_some(address);
    }
    let examined = queues
        .len()
        .min(of.store.work().budget() as usize / QUICK_UNITS as usize);
    let more = match examined < queues.len() {
        true => format!(
            " Only the first {examined} were examined; `{}` examines all.",
            of.shell.command("why")
        ),
        false => String::new(),
    };
    report.notes.push(format!(
        "{name} is an address, whose messages go to {}.{more}",
        counted(queues.len(), "queue")
    ));
    for (place, id) in queues.into_iter().take(examined).enumerate() {
        let scene = if place < EXPLAINED_MAX {
            of
        } else {
            of.quick()
        };
        let Some(subject) = of
            .store
            .state()
            .queues()
            .get(id)
            .and_then(|it| scene.subject(it))
        else {
            continue;
        };
        let mut found = Report::default();
        subject.check(&mut found);
        for mut finding in found.findings {
            finding.queue = Some(subject.queue.name().to_string());
            finding.address = Some(name.to_string());
            report.findings.push(finding);
        }
    }
    Some(address)
}

pub(super) fn report(of: Scene<'_>, asked: &str, report: &mut Report) {
    let (state, why) = (of.store.state(), |name: &str| of.shell.why(name));
    let address = state.addresses().named(asked);
    let nearest = || nearest(asked, state.queues().names_around(asked, EXAMINED_MAX / 2));
    let create = |routing: &str| {
        format!(
            "{} --{routing} --durable --auto-create-address --silent",
            of.shell.named("queue create", asked)
        )
    };
    let (detail, remedy) = match address {
        None if let Some(address) = topic_address(of.store, asked) => (
            format!(" As an MQTT topic, that is the address {address}."),
            of.shell.route(&address),
        ),
        Some(address) => {
            let detail = " That is an address without queues, so its messages are not kept.";
            let routing = if address.record.anycast {
                "anycast"
            } else {
                "multicast"
            };
            (detail.to_owned(), create(routing))
        }
        None => match nearest() {
            Some(name) => (format!(" Did you mean {name}?"), why(name)),
            None => (String::new(), create("anycast")),
        },
    };
    report.add(
        Cause::Missing,
        format!("There is no queue {asked}.{detail}"),
        remedy,
    );
}

/// The address of a name that is no address, and looks like an MQTT topic.
pub(in crate::management) fn topic_address(store: &Store, name: &str) -> Option<String> {
    let address = WildcardSyntax::MQTT.convert(name, &store.settings().wildcard);
    let is_topic = name.contains('/') && address != name && store.addresses().id(name).is_none();
    is_topic.then(|| address.into_owned())
}

/// The name with the fewest edits from `asked`, ignoring case, if that is few enough for a typing mistake.
fn nearest<'a>(asked: &str, names: impl Iterator<Item = &'a Arc<str>>) -> Option<&'a Arc<str>> {
    let mut limit = (asked.len() / 3).clamp(1, 3);
    let mut found = None;
    for name in names.filter(|it| it.len() <= NAME_MAX) {
        if let Some(edits) =
            (0..=limit).find(|it| is_within(asked.as_bytes(), name.as_bytes(), *it))
        {
            found = Some(name);
            let Some(fewer) = edits.checked_sub(1) else {
                break;
            };
            limit = fewer;
        }
    }
    found
}

/// Whether `edits` insertions, deletions, replacements or swaps of neighbours make the texts equal.
fn is_within(one: &[u8], other: &[u8], edits: usize) -> bool {
    if one.len().abs_diff(other.len()) > edits {
        return false;
    }
    let pairs = one.iter().zip(other);
    let common = pairs.take_while(|(a, b)| a.eq_ignore_ascii_case(b)).count();
    let (one, other) = (&one[common..], &other[common..]);
    if one.is_empty() || other.is_empty() {
        return true;
    }
    let Some(left) = edits.checked_sub(1) else {
        return false;
    };
    let is_swap = matches!((one, other), ([a, b, ..], [c, d, ..]) if a == d && b == c);
    is_within(&one[1..], &other[1..], left)
        || is_within(&one[1..], other, left)
        || is_within(one, &other[1..], left)
        || is_swap && is_within(&one[2..], &other[2..], left)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typing_mistake_finds_the_nearest_name_and_another_word_none() {
        let names = ["DLQ", "invoices", "orders", "orders.eu"].map(Arc::<str>::from);
        for (asked, expected) in [
            ("ordres", Some("orders")),
            ("order.eu", Some("orders.eu")),
            ("dlq", Some("DLQ")),
            ("nvoices", Some("invoices")),
            ("payments", None),
            ("", None),
        ] {
            let found = nearest(asked, names.iter());
            assert_eq!(found.map(|it| &**it), expected, "{asked}");
        }
    }
}
