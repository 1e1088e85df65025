// SPDX-License-Identifier: Apache-2.0
//! Every declared operation and attribute of every resource.

pub mod call;

use super::widget::Notice;
use hind_model::json::Json;
use hind_model::management::declaration::{Class, Operation};
use hind_model::management::{Cause, Fault, Kind, Resource};

use super::context::Context;
use super::page::Page;
use super::parameters::Parameters;
use super::table::{Cell, Heading, Table};
use super::widget::{Choices, Link, Tag};
use super::{addresses, queues, text};

/// Each kind with its word in links, and its label.
const KINDS: [(Kind, &str, &str); 10] = [
    (Kind::Broker, "", "Broker"),
    (Kind::Acceptor, "acceptor", "Acceptors"),
    (Kind::Bridge, "bridge", "Bridges"),
    (
        Kind::ClusterConnection,
        "cluster-connection",
        "Cluster connections",
    ),
    (Kind::BroadcastGroup, "broadcast-group", "Broadcast groups"),
    (
        Kind::BrokerConnection,
        "broker-connection",
        "Broker connections",
    ),
    (
        Kind::ConnectionRouter,
        "connection-router",
        "Connection routers",
    ),
    (Kind::Divert, "divert", "Diverts"),
    (Kind::Address, "address", "Addresses"),
    (Kind::Queue, "queue", "Queues"),
];
/// How the names of operations begin that change nothing.
const READING: [&str; 7] = ["get", "is", "count", "list", "browse", "peek", "explain"];
/// The resources of a kind that are offered as links.
const RESOURCES_MAX: usize = 100;

/// The URL of a resource's operations.
pub fn url(cx: &Context<'_>, resource: &Resource) -> String {
    cx.url("/operations", &naming(resource))
}

/// The URL of the form of an operation's first signature with this many parameters.
pub fn url_of(cx: &Context<'_>, resource: &Resource, operation: &str, count: usize) -> String {
    let mut signatures = offered(resource.kind).filter(|it| it.name == operation);
    let number = signatures.position(|it| it.parameters.len() == count);
    form_url(cx, resource, operation, number.unwrap_or(0))
}

/// `signature` counts the signatures of one name, from 0.
fn form_url(cx: &Context<'_>, resource: &Resource, operation: &str, signature: usize) -> String {
    let parameters = naming(resource).with("operation", operation);
    cx.url(
        "/operation",
        &parameters.with("signature", &signature.to_string()),
    )
}

fn naming(resource: &Resource) -> Parameters {
    let word = KINDS.iter().find(|(kind, ..)| *kind == resource.kind);
    Parameters::naming(&resource.name).with("kind", word.map_or("", |(_, word, _)| word))
}

fn offered(kind: Kind) -> impl Iterator<Item = &'static Operation> {
    let all = Class::of(kind).operations.iter();
    all.filter(|it| !it.notes.is_internal && it.notes.refusal.is_none())
}

fn is_reading(operation: &Operation) -> bool {
    READING.iter().any(|it| operation.name.starts_with(it))
}

/// The resource that the request names.
async fn subject(cx: &Context<'_>) -> Result<Resource, Fault> {
    let found = KINDS
        .iter()
        .find(|(_, word, _)| *word == cx.parameters.get("kind"));
    match found
        .ok_or_else(|| Fault::new(Cause::NoResource, "There is no such kind of resource."))?
    {
        (Kind::Broker, ..) => Ok(Resource::broker()),
        (kind, ..) => cx.subject(*kind).await,
    }
}

/// The operations or the attributes of a resource. Without a name it is the first of its kind.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut resource = subject(cx).await?;
    let mut page = match resource.kind {
        Kind::Queue => queues::frame(cx, &resource).await?.0,
        Kind::Address => addresses::frame(cx, &resource).await?.0,
        _ => frame(cx, &mut resource).await?,
    };
    if resource.name.is_empty() && resource.kind != Kind::Broker {
        let empty = "The broker has none of these.".to_owned();
        page.add(&Table {
            empty,
            ..Table::default()
        });
        return Ok(page);
    }
    let table = match cx.parameters.get("show") {
        "attributes" => attributes(cx, &resource).await?,
        _ => operations(cx, &resource),
    };
    let choices = vec![
        cx.choice("Operations", "show", ""),
        cx.choice("Attributes", "show", "attributes"),
    ];
    table.add_searched(cx, &mut page, choices);
    Ok(page)
}

/// The tabs of the kinds, and the choice among the resources of one. Queues and addresses have their own pages.
async fn frame(cx: &Context<'_>, resource: &mut Resource) -> Result<Page, Fault> {
    let mut page = Page::new("/operations", "Operations");
    let kinds = KINDS
        .iter()
        .filter(|(kind, ..)| !matches!(kind, Kind::Queue | Kind::Address));
    page.tabs = Vec::from_iter(kinds.map(|(kind, _, label)| {
        Link::new(*label, url(cx, &Resource::new(*kind, ""))).current(*kind == resource.kind)
    }));
    if resource.kind == Kind::Broker {
        return Ok(page);
    }
    let (kind, mut all, mut count) = (resource.kind, Vec::new(), 0);
    let pass = cx.management.for_each(kind, &[], |row| {
        count += 1;
        if all.len() < RESOURCES_MAX {
            all.push(Resource {
                kind,
                name: row.name,
            });
        }
    });
    pass.await?;
    if let Some(first) = all.first().filter(|_| resource.name.is_empty()) {
        resource.clone_from(first);
    }
    let link = |it: &Resource| Link::new(text::name(&it.name), url(cx, it)).current(it == resource);
    page.add(&Choices {
        links: all.iter().map(link).collect(),
    });
    if count > RESOURCES_MAX {
        page.add(&Notice::new(
            "",
            format!("Only the first {RESOURCES_MAX} of {count} are offered."),
        ));
    }
    Ok(page)
}

/// A row for each signature that the user may call.
fn operations(cx: &Context<'_>, resource: &Resource) -> Table {
    let mut all = Vec::from_iter(offered(resource.kind).filter(|it| cx.may(resource, it.name)));
    all.sort_by_key(|it| it.name);
    let row = |(number, operation): (usize, &&Operation)| {
        let names = Vec::from_iter(operation.parameters.iter().map(|(name, _)| *name));
        // Long signatures of one name differ at their ends.
        let names = match names[..] {
            [first, second, _, _, _, .., last] => {
                format!("{first}, {second}, …, {last} ({})", names.len())
            }
            _ => names.join(", "),
        };
        let url = form_url(cx, resource, operation.name, number);
        let tags = Tag::those([(is_reading(operation), "reads", "")]);
        vec![
            Cell::plain(operation.name).linked(url).tagged(tags),
            Cell::plain(names).styled("minor wide"),
        ]
    };
    let by_name = all.chunk_by(|one, other| one.name == other.name);
    Table {
        headings: Heading::texts(["Operation", "Parameters"]),
        rows: by_name
            .flat_map(|it| it.iter().enumerate())
            .map(row)
            .collect(),
        empty: "It has no operation that you may call.".to_owned(),
        ..Table::default()
    }
}

async fn attributes(cx: &Context<'_>, resource: &Resource) -> Result<Table, Fault> {
    let declared = Class::of(resource.kind).attributes.iter();
    let declared = declared.filter(|it| !it.notes.is_internal);
    // A list of names grows with the broker; the lists of the console show them in pages.
    let declared =
        declared.filter(|it| !it.name.ends_with("Names") && cx.may(resource, &it.getter));
    let mut names = Vec::from_iter(declared.map(|it| it.name));
    names.sort_unstable();
    let values = cx.management.read(resource, &names).await?;
    let row = |(name, value): (&&str, Json)| {
        let value = text::line(&value.to_word(), 1_000);
        vec![Cell::plain(*name), Cell::plain(value).styled("code wide")]
    };
    Ok(Table {
        headings: Heading::texts(["Attribute", "Value"]),
        rows: names.iter().zip(values).map(row).collect(),
        empty: "It has no attribute that you may read.".to_owned(),
        ..Table::default()
    })
}
