// SPDX-License-Identifier: Apache-2.0
//! The list of queues, and the page of one.

use hind_model::management::{Fault, Kind, Resource};

use super::chart::{Charts, rate_tiles};
use super::clients::CONSUMERS;
use super::context::{Context, lock};
use super::history::{Counters, QUEUE_SPAN};
use super::list::{List, column, numbers};
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::Cell;
use super::widget::{Columns, Facts, Html, Link, Tag, Tile, Tiles};
use super::{findings, operations, route, text};

pub const QUEUES: List = List {
    path: "/queues",
    title: "Queues",
    operation: "listQueueStates",
    searched: &[("name", "Name"), ("address", "Address")],
    views: &[
        ("Stuck", ("state", "EQUALS", "stuck")),
        ("Blocked", ("state", "EQUALS", "blocked")),
        ("Dropping", ("state", "EQUALS", "dropping")),
        ("With messages", ("messageCount", "GREATER_THAN", "0")),
        ("Without consumers", ("consumerCount", "EQUALS", "0")),
        ("Paused", ("paused", "EQUALS", "true")),
    ],
    columns: &[
        column("Name", "name", name_cell),
        column("State", "state", state_cell),
        column("Address", "address", |cx, row| {
            let address = row.text("address");
            let is_namesake = address == row.text("name");
            // A long name is not repeated, so that it has the room.
            let is_repeated = is_namesake && address.len() > 36;
            Cell::name(if is_repeated { "same name" } else { &address })
                .styled(if is_namesake {
                    "minor optional"
                } else {
                    "minor"
                })
                .linked(cx.url_of("/address", &address))
        }),
        numbers("Messages", "messageCount", |cx, row| {
            match row.number("messageCount") {
                0 => Cell::count(0),
                count => Cell::count(count).linked(cx.url_of("/messages", &row.text("name"))),
            }
        }),
        numbers("Delivering", "deliveringCount", |_, row| {
            Cell::count(row.number("deliveringCount"))
        }),
        numbers("Consumers", "consumerCount", |_, row| {
            Cell::count(row.number("consumerCount"))
        }),
        numbers("In/s", "inRate", |_, row| rate_cell(row, "inRate")),
        numbers("Out/s", "outRate", |_, row| rate_cell(row, "outRate")),
        numbers("Added", "messagesAdded", |_, row| {
            Cell::count(row.number("messagesAdded"))
        }),
    ],
    empty: "There are no queues yet. Create one here, or let a client send or subscribe: by default that creates its queue.",
};

const ATTRIBUTES: &[&str] = &[
    "Address",
    "RoutingType",
    "Filter",
    "User",
    "Durable",
    "Temporary",
    "Paused",
    "Enabled",
    "Exclusive",
    "LastValueKey",
    "RingSize",
    "MaxConsumers",
    "PurgeOnNoConsumers",
    "AutoDelete",
    "DeadLetterAddress",
    "ExpiryAddress",
    "MessageCount",
    "DeliveringCount",
    "ScheduledCount",
    "ConsumerCount",
    "GroupCount",
    "PersistentSize",
    "MessagesAdded",
    "MessagesAcknowledged",
    "MessagesExpired",
    "MessagesKilled",
];

fn name_cell(cx: &Context<'_>, row: &Record) -> Cell {
    let name = row.text("name");
    let tags = Tag::those([
        (row.flag("paused"), "paused", "warning"),
        (!row.flag("enabled"), "disabled", "warning"),
        (
            row.text("routingType") == "MULTICAST" && !row.flag("internalQueue"),
            "multicast",
            "",
        ),
        (row.flag("temporary"), "temporary", ""),
        (row.flag("internalQueue"), "internal", ""),
    ]);
    Cell::plain(text::short_name(&name))
        .linked(cx.url_of("/queue", &name))
        .tagged(tags)
}

fn state_cell(_: &Context<'_>, row: &Record) -> Cell {
    let state = row.text("state");
    let tone = match &*state {
        "flowing" => "good",
        "paging" => "info",
        "stuck" => "warning",
        "blocked" | "dropping" => "bad",
        _ => "",
    };
    Cell::state(&state, tone)
}

fn rate_cell(row: &Record, field: &str) -> Cell {
    Cell::figure(text::rate(row.text(field).parse().ok()))
}

/// The list.
pub async fn list(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = QUEUES.page(cx).await?;
    if cx.may(&Resource::broker(), "createQueue") {
        page.links
            .push(Link::new("New queue", cx.plain_url("/queue/new")));
    }
    Ok(page)
}

/// The heading and tabs that the pages of a queue share, and the queue's attributes.
pub async fn frame(cx: &Context<'_>, queue: &Resource) -> Result<(Page, Record), Fault> {
    let of = cx.read(queue, ATTRIBUTES).await?;
    let mut page = Page::new("/queues", text::name(&queue.name));
    page.parent = Some(Link::new("Queues", cx.plain_url("/queues")));
    page.tags = Tag::those([
        (of.flag("Paused"), "paused", "warning"),
        (!of.flag("Enabled"), "disabled", "warning"),
    ]);
    let tabs = [
        ("Overview", "/queue", true),
        ("Messages", "/messages", true),
        ("Send", "/queue/send", cx.may(queue, "sendMessage")),
    ];
    for (label, path, _) in tabs.into_iter().filter(|(.., is_offered)| *is_offered) {
        page.tabs
            .push(Link::new(label, cx.url_of(path, &queue.name)).current(path == cx.path));
    }
    page.tabs.extend(route::link(
        cx,
        &of.text("Address"),
        &of.text("RoutingType"),
    ));
    let operations = Link::new("Operations", operations::url(cx, queue));
    page.tabs.push(operations.current(cx.path == "/operations"));
    let button = |label, path| cx.button(label, path, &Parameters::naming(&queue.name));
    let buttons = [
        (
            !of.flag("Enabled") && cx.may(queue, "enable"),
            button("Enable", "/queue/enable"),
        ),
        (
            of.flag("Paused") && cx.may(queue, "resume"),
            button("Resume", "/queue/resume"),
        ),
        (
            !of.flag("Paused") && cx.may(queue, "pause"),
            button("Pause", "/queue/pause"),
        ),
        (
            cx.may(queue, "removeAllMessages"),
            button("Purge", "/queue/purge").destructive(),
        ),
        (
            cx.may(&Resource::broker(), "destroyQueue"),
            button("Delete queue", "/queue/delete").destructive(),
        ),
    ];
    page.buttons.extend(
        buttons
            .into_iter()
            .filter_map(|(is_offered, button)| is_offered.then_some(button)),
    );
    Ok((page, of))
}

/// The overview of a queue.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let queue = cx.subject(Kind::Queue).await?;
    let (mut page, of) = frame(cx, &queue).await?;
    page.is_live = true;
    let counters = Counters {
        added: of.number("MessagesAdded"),
        acknowledged: of.number("MessagesAcknowledged"),
        backlog: of.number("MessageCount"),
    };
    if let Ok(broker) = cx.read(&Resource::broker(), &["UptimeMillis"]).await {
        lock(cx.history).serves_since(cx.now.saturating_sub(broker.number("UptimeMillis")));
    }
    let series = lock(cx.history)
        .record_queue(&queue.name, cx.now, counters)
        .clone();
    for finding in findings::of_queue(cx, &queue).await {
        page.add(&finding);
    }
    let browse = |state| {
        cx.url(
            "/messages",
            &Parameters::naming(&queue.name).with("state", state),
        )
    };
    let count = |attribute| text::count(of.number(attribute));
    let mut tiles = Vec::from(rate_tiles(&series));
    tiles.extend([
        Tile::new("Messages", count("MessageCount"), oldest(cx, &queue).await).linked(browse("")),
        Tile::new(
            "Delivering",
            count("DeliveringCount"),
            "not acknowledged yet",
        )
        .linked(browse("delivering")),
        Tile::new("Scheduled", count("ScheduledCount"), "for a later time")
            .linked(browse("scheduled")),
        Tile::new("Consumers", count("ConsumerCount"), "attached"),
    ]);
    page.add(&Tiles { tiles });
    page.add(&Charts::new(cx, &series, QUEUE_SPAN));
    let empty = match of.number("ConsumerCount") {
        0 => "No consumer is attached.",
        _ => "No client consumes from it. A bridge counts as a consumer, and is not listed here.",
    };
    if let Ok(consumers) = CONSUMERS.excerpt(cx, "queue", &queue.name, empty).await {
        page.add(&consumers.without(&["Queue"]));
    }
    page.add(&Columns {
        left: settings(&queue, &of),
        right: totals(&of),
    });
    Ok(page)
}

async fn oldest(cx: &Context<'_>, queue: &Resource) -> String {
    let first = cx
        .read(queue, &["FirstMessageAge", "FirstMessageTimestamp"])
        .await;
    match first
        .ok()
        .filter(|first| first.number("FirstMessageTimestamp") > 0)
    {
        Some(first) => format!(
            "first: {} old",
            text::duration(first.number("FirstMessageAge") / 1_000)
        ),
        None => "on the queue".to_owned(),
    }
}

fn settings(queue: &Resource, of: &Record) -> Html {
    let name = |attribute| text::line(&of.text(attribute), 1_000);
    let limit = |attribute| {
        Some(of.text(attribute))
            .filter(|it| it != "-1")
            .unwrap_or_default()
    };
    let options = [
        (of.flag("Durable"), "durable"),
        (!of.flag("Durable"), "not durable"),
        (of.flag("Temporary"), "temporary"),
        (of.flag("Exclusive"), "exclusive"),
        (of.flag("AutoDelete"), "auto-delete"),
        (of.flag("PurgeOnNoConsumers"), "purged without consumers"),
    ];
    let options = options
        .into_iter()
        .filter_map(|(is_set, word)| is_set.then_some(word));
    let facts = [
        ("Name", text::line(&queue.name, 1_000)),
        ("Address", name("Address")),
        ("Routing type", of.text("RoutingType").to_lowercase()),
        ("Options", Vec::from_iter(options).join(", ")),
        ("Filter", name("Filter")),
        ("Last-value key", name("LastValueKey")),
        ("Ring size", limit("RingSize")),
        ("Consumer limit", limit("MaxConsumers")),
        ("Dead letter address", name("DeadLetterAddress")),
        ("Expiry address", name("ExpiryAddress")),
        ("Created by", name("User")),
    ];
    Facts::of("Settings", facts)
}

fn totals(of: &Record) -> Html {
    let count = |attribute| text::count(of.number(attribute));
    let facts = [
        ("Added", count("MessagesAdded")),
        ("Acknowledged", count("MessagesAcknowledged")),
        ("Expired", count("MessagesExpired")),
        ("Dead-lettered", count("MessagesKilled")),
        ("Message groups", count("GroupCount")),
        ("Size", text::bytes(of.number("PersistentSize"))),
    ];
    Facts::of("Totals", facts)
}
