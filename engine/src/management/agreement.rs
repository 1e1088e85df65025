// SPDX-License-Identifier: Apache-2.0
//! Tests that every declared attribute and operation has a handler, and every handler a declaration.

use hind_model::json::Json;
use hind_model::management::Kind;
use hind_model::management::declaration::{Class, classes};

use super::handler::{Handler, Signatures, find, no_operation, operation, overload};
use super::operation::{Attribute, Type};
use super::{
    acceptor, address, bridge, broadcast_group, broker, broker_connection, cluster_connection,
    connection_router, divert, queue,
};

fn signatures<T>(tables: &[&[Handler<T>]]) -> Vec<Signatures> {
    let handlers = tables.iter().copied().flatten();
    handlers.map(|it| it.signatures).collect()
}

fn getters<T>(table: &[Attribute<T>]) -> Vec<&'static str> {
    table.iter().map(|it| it.getter).collect()
}

/// The handlers of a kind: those of its operations, and the getters of its attributes.
fn handlers(kind: Kind) -> (Vec<Signatures>, Vec<&'static str>) {
    match kind {
        Kind::Broker => (signatures(broker::OPERATIONS), getters(broker::ATTRIBUTES)),
        Kind::Address => (
            signatures(address::OPERATIONS),
            getters(address::ATTRIBUTES),
        ),
        Kind::Queue => {
            let mut all = getters(queue::ATTRIBUTES);
            all.extend(queue::GETTERS.iter().map(|it| it.signatures.name));
            (signatures(queue::OPERATIONS), all)
        }
        Kind::Acceptor => (
            signatures(acceptor::OPERATIONS),
            getters(acceptor::ATTRIBUTES),
        ),
        Kind::Divert => (Vec::new(), getters(divert::ATTRIBUTES)),
        Kind::Bridge => (signatures(bridge::OPERATIONS), getters(bridge::ATTRIBUTES)),
        Kind::ClusterConnection => (
            signatures(cluster_connection::OPERATIONS),
            getters(cluster_connection::ATTRIBUTES),
        ),
        Kind::ConnectionRouter => (
            signatures(connection_router::OPERATIONS),
            getters(connection_router::ATTRIBUTES),
        ),
        Kind::BroadcastGroup => (
            signatures(broadcast_group::OPERATIONS),
            getters(broadcast_group::ATTRIBUTES),
        ),
        Kind::BrokerConnection => (
            signatures(broker_connection::OPERATIONS),
            getters(broker_connection::ATTRIBUTES),
        ),
    }
}

fn differences(class: &Class, handlers: &[Signatures], getters: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    let mut unused = handlers.to_vec();
    for declared in &class.operations {
        match handlers.iter().find(|it| it.contain(declared)) {
            Some(handler) => {
                let place = unused.iter().position(|it| it == handler);
                place.map(|place| unused.remove(place));
            }
            None if declared.notes.refusal.is_some() => {}
            None => found.push(format!("no handler: {}", declared.name)),
        }
    }
    found.extend(unused.iter().map(|it| format!("unused: {}", it.name)));
    for declared in &class.attributes {
        let readers = getters.iter().filter(|it| **it == declared.getter).count();
        if readers != usize::from(!declared.notes.is_configured) {
            found.push(format!("{readers} readers: {}", declared.name));
        }
    }
    let is_declared = |getter: &str| class.attributes.iter().any(|it| it.getter == getter);
    let undeclared = getters.iter().filter(|it| !is_declared(it));
    found.extend(undeclared.map(|it| format!("undeclared: {it}")));
    found
}

#[test]
fn declarations_and_handlers_agree() {
    let kinds = [
        Kind::Broker,
        Kind::Address,
        Kind::Queue,
        Kind::Acceptor,
        Kind::Divert,
        Kind::Bridge,
        Kind::ClusterConnection,
        Kind::BroadcastGroup,
        Kind::BrokerConnection,
        Kind::ConnectionRouter,
    ];
    assert_eq!(kinds.len(), classes().len());
    for kind in kinds {
        let (operations, getters) = handlers(kind);
        let differences = differences(Class::of(kind), &operations, &getters);
        assert!(differences.is_empty(), "{kind:?}: {differences:#?}");
    }
}

#[test]
fn a_missing_undeclared_or_unreachable_handler_is_a_difference() {
    let operations = signatures::<()>(&[&[
        operation("start", |_, _, _| Ok(Json::Null)),
        overload("start", 0, |_, _, _| Ok(Json::Null)),
        operation("stop", |_, _, _| Ok(Json::Null)),
        operation("restart", |_, _, _| Ok(Json::Null)),
    ]]);
    let getters = ["getParameters", "getFactoryClassName", "getName", "getPort"];
    assert_eq!(
        differences(Class::of(Kind::Acceptor), &operations, &getters),
        [
            "no handler: reload",
            "unused: start",
            "unused: restart",
            "0 readers: Started",
            "undeclared: getPort"
        ]
    );
}

#[test]
fn each_declared_signature_selects_its_own_handler() {
    let (handlers, _) = handlers(Kind::Broker);
    for declared in &Class::of(Kind::Broker).operations {
        let argument = |(_, of): &(&str, &str)| match Type::of_java(of) {
            Type::Text => "".into(),
            Type::Number => Json::Number(1),
            Type::Flag => true.into(),
            Type::Map => Json::Object(Vec::new()),
            Type::List => Json::List(Vec::new()),
        };
        let arguments: Vec<_> = declared.parameters.iter().map(argument).collect();
        let found = find(Kind::Broker, broker::OPERATIONS, declared.name, &arguments);
        let own = handlers.iter().find(|it| it.contain(declared));
        assert_eq!(found.map(|it| &it.signatures), own, "{declared:?}");
    }
}

#[test]
fn a_refused_operation_fails_with_its_reason() {
    assert_eq!(
        no_operation("freezeReplication", 0).0.as_deref(),
        Some(
            "AMQ229069: no operation freezeReplication/0: to fail over, stop the active broker or call forceFailover"
        )
    );
}
