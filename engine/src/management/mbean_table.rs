// SPDX-License-Identifier: Apache-2.0
//! Tests that Jolokia's table of Java signatures agrees with the management tables.

use std::collections::BTreeSet;

use super::operation::{Attribute, Operation, Type};
use super::{
    acceptor, address, bridge, broadcast_group, broker, cluster_connection, divert, queue,
};

const TABLE: &str = include_str!("../../../web/src/mbean/members.txt");

/// The supported methods of one kind in Jolokia's table, as `name[Text, Flag]`, and its getters.
fn listed(kind: &str) -> (BTreeSet<String>, BTreeSet<String>) {
    let header = format!("[{kind} ");
    let section = TABLE.lines().skip_while(|line| !line.starts_with(&header));
    let (mut methods, mut getters) = (BTreeSet::new(), BTreeSet::new());
    let mut above = Vec::new();
    for line in section.skip(1).take_while(|line| !line.is_empty()) {
        if let Some((of, names)) = line.split_once(": ") {
            let prefix = if of == "boolean" { "is" } else { "get" };
            for name in names.split(' ') {
                getters.insert(format!("{prefix}{}", name.trim_end_matches('=')));
                let setter = |name| format!("set{name}{:?}", [engine_type(of)]);
                methods.extend(name.strip_suffix('=').map(setter));
            }
            continue;
        }
        let mut words = line
            .split(['-', ' ', '(', ',', ')'])
            .filter(|it| !it.is_empty());
        let name = words.nth(1).expect("a type and a name");
        let types = words.flat_map(|word| match word {
            "..." => above.clone(),
            _ => vec![engine_type(
                word.split_once(':').map_or("String", |(_, of)| of),
            )],
        });
        above = types.collect::<Vec<_>>();
        if !line.starts_with('-') {
            methods.insert(format!("{name}{above:?}"));
        }
    }
    (methods, getters)
}

fn engine_type(java: &str) -> Type {
    match java {
        "String" => Type::Text,
        "boolean" | "Boolean" => Type::Flag,
        "Map" => Type::Map,
        _ => Type::Number,
    }
}

fn differences<T, U>(
    kind: &str,
    operations: &[&[Operation<T>]],
    attributes: &[Attribute<U>],
) -> Vec<String> {
    let (methods, getters) = listed(kind);
    let operations = operations.iter().copied().flatten();
    let (as_getters, operations): (Vec<_>, Vec<_>) =
        operations.partition(|it| it.takes.is_empty() && getters.contains(it.name));
    let own_methods = operations
        .iter()
        // As in Artemis, cluster members call these by message, and JMX does not have them.
        .filter(|it| !["sendQueueInfoToQueue", "updateDuplicateIdCache"].contains(&it.name))
        .map(|it| format!("{}{:?}", it.name, it.takes));
    let own_getters = attributes
        .iter()
        .map(|it| it.getter)
        .chain(as_getters.iter().map(|it| it.name));
    let own: BTreeSet<_> = own_methods.chain(own_getters.map(str::to_owned)).collect();
    // The configuration supplies further attributes of the broker; the differential suite reads them all.
    let required = methods
        .iter()
        .chain(getters.iter().filter(|_| kind != "Broker"));
    let missing = required.filter(|it| !own.contains(*it));
    let unlisted = own
        .iter()
        .filter(|it| !methods.contains(*it) && !getters.contains(*it));
    let missing = missing.map(|it| format!("{kind}: the engine lacks {it}"));
    missing
        .chain(unlisted.map(|it| format!("{kind}: members.txt lacks {it}")))
        .collect()
}

#[test]
fn jolokia_lists_exactly_the_engines_attributes_and_operations() {
    let differences = [
        differences("Broker", broker::OPERATIONS, broker::ATTRIBUTES),
        differences("Address", address::OPERATIONS, address::ATTRIBUTES),
        differences("Queue", queue::OPERATIONS, queue::ATTRIBUTES),
        differences("Acceptor", acceptor::OPERATIONS, acceptor::ATTRIBUTES),
        differences::<(), _>("Divert", &[], divert::ATTRIBUTES),
        differences("Bridge", bridge::OPERATIONS, bridge::ATTRIBUTES),
        differences(
            "ClusterConnection",
            cluster_connection::OPERATIONS,
            cluster_connection::ATTRIBUTES,
        ),
        differences(
            "BroadcastGroup",
            broadcast_group::OPERATIONS,
            broadcast_group::ATTRIBUTES,
        ),
    ]
    .concat();
    assert!(differences.is_empty(), "{differences:#?}");
}
