// SPDX-License-Identifier: Apache-2.0
//! The list of addresses, and the page of one.

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource};

use super::context::Context;
use super::list::{List, column, numbers};
use super::page::Page;
use super::parameters::Parameters;
use super::queues::QUEUES;
use super::record::Record;
use super::table::Cell;
use super::widget::{Facts, Link, Tag, Tile, Tiles};
use super::{histories, operations, route, text};

const ADDRESSES: List = List {
    path: "/addresses",
    title: "Addresses",
    operation: "listAddresses",
    searched: &[("name", "Name")],
    views: &[
        ("Paging", ("paging", "EQUALS", "true")),
        (
            "With unrouted messages",
            ("unroutedMessageCount", "GREATER_THAN", "0"),
        ),
        ("Without queues", ("queueCount", "EQUALS", "0")),
    ],
    columns: &[
        column("Name", "name", |cx, row| {
            let name = row.text("name");
            let tags = Tag::those([
                (row.flag("paused"), "paused", "warning"),
                (row.flag("paging"), "paging", "warning"),
                (row.flag("temporary"), "temporary", ""),
                (row.flag("internal"), "internal", ""),
            ]);
            Cell::plain(text::short_name(&name))
                .linked(cx.url_of("/address", &name))
                .tagged(tags)
        }),
        column("Routing", "routingTypes", |_, row| {
            Cell::plain(routing(&row.text("routingTypes"))).styled("minor")
        }),
        numbers("Queues", "queueCount", |_, row| {
            Cell::count(row.number("queueCount"))
        }),
        numbers("Messages", "messageCount", |_, row| {
            Cell::count(row.number("messageCount"))
        }),
        numbers("Memory", "addressSize", |_, row| {
            Cell::figure(text::bytes(row.number("addressSize")))
        }),
        numbers("Pages", "numberOfPages", |_, row| {
            Cell::count(row.number("numberOfPages"))
        }),
        numbers("Routed", "routedMessageCount", |_, row| {
            Cell::count(row.number("routedMessageCount"))
        }),
        numbers("Unrouted", "unroutedMessageCount", |_, row| {
            Cell::count(row.number("unroutedMessageCount"))
        }),
    ],
    empty: "There are no addresses yet. Create one here, or let a client send: by default that creates its address.",
};

const ATTRIBUTES: &[&str] = &[
    "RoutingTypesAsJSON",
    "Paused",
    "Paging",
    "AutoCreated",
    "MessageCount",
    "QueueCount",
    "AddressSize",
    "AddressLimitPercent",
    "NumberOfPages",
    "NumberOfBytesPerPage",
    "RoutedMessageCount",
    "UnRoutedMessageCount",
    "CurrentDuplicateIdCacheSize",
];

/// `["ANYCAST","MULTICAST"]` as `anycast, multicast`.
fn routing(json: &str) -> String {
    let types = Record::items(&Json::parse(json).unwrap_or(Json::Null));
    Vec::from_iter(types.iter().map(|it| it.0.to_word().to_lowercase())).join(", ")
}

/// The list.
pub async fn list(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = ADDRESSES.page(cx).await?;
    if cx.may(&Resource::broker(), "createAddress") {
        page.links
            .push(Link::new("New address", cx.plain_url("/address/new")));
    }
    Ok(page)
}

/// The heading and tabs that the pages of an address share, and the address's attributes.
pub async fn frame(cx: &Context<'_>, address: &Resource) -> Result<(Page, Record), Fault> {
    let of = cx.read(address, ATTRIBUTES).await?;
    let mut page = Page::new("/addresses", text::name(&address.name));
    page.parent = Some(Link::new("Addresses", cx.plain_url("/addresses")));
    page.tags = Tag::those([
        (of.flag("Paused"), "paused", "warning"),
        (of.flag("Paging"), "paging", "warning"),
    ]);
    let tab = |label: &str, path: &str| {
        Link::new(label, cx.url_of(path, &address.name)).current(path == cx.path)
    };
    let tabs = [
        Some(tab("Overview", "/address")),
        Some(tab("History", histories::PATH)),
        Some(tab("Settings", "/address/settings")),
        cx.may(address, "sendMessage")
            .then(|| tab("Send", "/address/send")),
        route::link(cx, &address.name, ""),
        Some(
            Link::new("Operations", operations::url(cx, address)).current(cx.path == "/operations"),
        ),
    ];
    page.tabs.extend(tabs.into_iter().flatten());
    let button = |label, path| cx.button(label, path, &Parameters::naming(&address.name));
    let buttons = [
        (
            of.flag("Paused") && cx.may(address, "resume"),
            button("Resume", "/address/resume"),
        ),
        (
            !of.flag("Paused") && cx.may(address, "pause"),
            button("Pause", "/address/pause"),
        ),
        (
            cx.may(address, "purge"),
            button("Purge", "/address/purge").destructive(),
        ),
        (
            cx.may(&Resource::broker(), "deleteAddress"),
            button("Delete address", "/address/delete").destructive(),
        ),
    ];
    page.buttons.extend(
        buttons
            .into_iter()
            .filter_map(|(is_offered, button)| is_offered.then_some(button)),
    );
    Ok((page, of))
}

/// The overview of an address.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let address = cx.subject(Kind::Address).await?;
    let (mut page, of) = frame(cx, &address).await?;
    page.is_live = true;
    let count = |attribute| text::count(of.number(attribute));
    let memory = text::bytes(of.number("AddressSize"));
    let page_size = text::bytes(of.number("NumberOfBytesPerPage"));
    let tiles = vec![
        Tile::new(
            "Messages",
            count("MessageCount"),
            format!("in {}", text::counted(of.number("QueueCount"), "queue")),
        ),
        Tile::new("Routed", count("RoutedMessageCount"), "reached a queue"),
        Tile::new(
            "Unrouted",
            count("UnRoutedMessageCount"),
            "reached no queue",
        ),
        match of.number("AddressLimitPercent") {
            0 => Tile::new("Memory", memory, "in use"),
            percent => Tile::new("Memory", memory, format!("{percent} % of its limit"))
                .filled(percent, 100),
        },
        Tile::new(
            "Pages",
            count("NumberOfPages"),
            format!("of up to {page_size}"),
        ),
    ];
    page.add(&Tiles { tiles });
    let empty = "No queue is bound to this address.";
    if let Ok(queues) = QUEUES.excerpt(cx, "address", &address.name, empty).await {
        page.add(&queues.without(&["Address"]));
    }
    let facts = [
        ("Name", text::line(&address.name, 1_000)),
        ("Routing types", routing(&of.text("RoutingTypesAsJSON"))),
        (
            "Created",
            if of.flag("AutoCreated") {
                "automatically"
            } else {
                "explicitly"
            }
            .to_owned(),
        ),
        ("Duplicate IDs", count("CurrentDuplicateIdCacheSize")),
    ];
    page.parts.push(Facts::of("Address", facts));
    Ok(page)
}
