// SPDX-License-Identifier: Apache-2.0
//! The first page: what needs attention, traffic, resources, the longest queues and the topology.

use hind_model::management::{Fault, Resource};

use super::chart::{Charts, rate_tiles};
use super::context::{Context, lock};
use super::history::BROKER_SPAN;
use super::list::Selection;
use super::page::Page;
use super::queues::QUEUES;
use super::record::Record;
use super::table::{Cell, Heading, Table};
use super::topology::{Neighbours, Topology};
use super::widget::{Columns, Facts, Html, Link, Notice, Tile, Tiles};
use super::{broker_connections, findings, sampler, text};
use crate::bridges::BridgeState;
use crate::broker_connections::SiteState;
use crate::status::{AcceptorState, Replica, Role, Status};

const ATTRIBUTES: &[&str] = &["ConnectionCount", "TotalConsumerCount"];

/// The overview of an active broker.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let broker = cx.read(&Resource::broker(), ATTRIBUTES).await?;
    let totals = sampler::record_totals(cx.management, cx.history, cx.now).await?;
    let series = lock(cx.history).broker.clone();
    let internal = match totals.number("internalBacklog") {
        0 => String::new(),
        count => format!(", plus {} internal", text::count(count)),
    };
    let queues = format!(
        "in {}{internal}",
        text::counted(totals.number("queues"), "queue")
    );
    let consumers = format!(
        "with {}",
        text::counted(broker.number("TotalConsumerCount"), "consumer")
    );
    let mut tiles = Vec::from(rate_tiles(&series));
    tiles.extend([
        Tile::new("Backlog", text::count(totals.number("backlog")), queues)
            .linked(cx.plain_url("/queues")),
        Tile::new(
            "Connections",
            text::count(broker.number("ConnectionCount")),
            consumers,
        )
        .linked(cx.plain_url("/connections")),
    ]);
    tiles.extend(resources(cx.visit.status));
    let mut page = Page::new("/", "Overview");
    page.is_live = true;
    page.parts.extend(findings::excerpt(cx).await);
    page.add(&Tiles { tiles });
    // A user may be allowed to read the totals, and neither the list nor the bridges.
    if let Ok(longest) = longest_queues(cx).await {
        page.add(&longest);
    }
    add_process(cx, &mut page);
    page.add(&Charts::new(cx, &series, BROKER_SPAN));
    let bridges = BridgeState::all(cx.management).await.unwrap_or_default();
    let sites = SiteState::all(cx.management).await.unwrap_or_default();
    let link = Link::new("Show all", cx.plain_url(broker_connections::PATH));
    let incoming = cx
        .ask("listIncomingSites", Vec::new())
        .await
        .map(|it| Record::items(&it.0));
    let sites = Neighbours::sites(&sites, &incoming.unwrap_or_default(), link);
    add_topology(cx, &mut page, &bridges, sites.as_ref());
    // The topology shows the nodes that are connected.
    if let Some(nodes) = absent_nodes(cx).await.ok().filter(|it| !it.rows.is_empty()) {
        page.add(&nodes);
    }
    Ok(page)
}

/// What every page shows while the broker cannot be asked.
pub fn inactive(cx: &Context<'_>) -> Page {
    let status = cx.visit.status;
    let mut page = Page::new("/", "Overview");
    page.is_live = true;
    let pair = status
        .pair
        .as_ref()
        .filter(|pair| pair.replica != Replica::Absent);
    if let (Role::Passive, Some(peer)) = (status.role, pair.and_then(|it| it.peer_address.as_ref()))
    {
        let peer = text::name(peer);
        let text = format!(
            "The active broker is {peer}. Its console has the queues, messages and clients."
        );
        page.add(&Notice::new("info", text));
    }
    add_process(cx, &mut page);
    add_topology(cx, &mut page, &[], None);
    page
}

fn resources(status: &Status) -> Vec<Tile> {
    let memory = status.memory;
    let limit = memory.limit.map_or_else(
        || "no limit".to_owned(),
        |limit| format!("of {}", text::bytes(limit)),
    );
    let memory = Tile::new("Memory", text::bytes(memory.used), limit)
        .filled(memory.used, memory.limit.unwrap_or(0));
    let disk = status.disk.map(|disk| {
        let left = text::bytes(disk.free.saturating_sub(disk.free_min));
        let tile = Tile::new("Disk", left, "left until its limit");
        tile.filled(
            disk.total.saturating_sub(disk.free),
            disk.total.saturating_sub(disk.free_min),
        )
    });
    [memory].into_iter().chain(disk).collect()
}

/// The process against its limits.
fn add_process(cx: &Context<'_>, page: &mut Page) {
    let Some(load) = cx.management.broker.process_load() else {
        return;
    };
    let against = |label, used: Option<u64>, limit: Option<u64>, words: fn(u64) -> String| {
        let note = limit.map_or_else(|| "no limit".to_owned(), |it| format!("of {}", words(it)));
        used.map(|used| Tile::new(label, words(used), note).filled(used, limit.unwrap_or(0)))
    };
    let process = load.process;
    let (age, note) = match load.oldest_disk_operation {
        Some(age) => (
            format!(
                "{} ms",
                text::count(age.as_millis().try_into().unwrap_or(u64::MAX))
            ),
            "since it began",
        ),
        None => ("none".to_owned(), "the disk is idle"),
    };
    let tiles = [
        against(
            "Process memory",
            process.resident_bytes,
            load.memory_max,
            text::bytes,
        ),
        against(
            "File descriptors",
            process.descriptors,
            process.descriptors_max,
            text::count,
        ),
        Some(Tile {
            is_rate: true,
            ..Tile::new(
                "New connections",
                text::rate(load.connection_rate),
                "in the last 10 s",
            )
        }),
        Some(Tile::new("Oldest disk operation", age, note)),
    ];
    page.add(&Tiles {
        tiles: tiles.into_iter().flatten().collect(),
    });
}

fn add_topology(
    cx: &Context<'_>,
    page: &mut Page,
    bridges: &[BridgeState],
    sites: Option<&Neighbours>,
) {
    let status = cx.visit.status;
    let acceptors = status
        .acceptors
        .iter()
        .map(|acceptor| match acceptor.state {
            AcceptorState::Open => text::name(&acceptor.name),
            AcceptorState::Inactive => format!("{} (inactive)", text::name(&acceptor.name)),
            AcceptorState::Down => format!("{} (down)", text::name(&acceptor.name)),
        });
    let facts = [
        ("Name", text::name(&status.name)),
        ("Version", status.version.to_string()),
        ("Uptime", text::duration(status.uptime.as_secs())),
        (
            "Node ID",
            text::name(status.node_id.as_deref().unwrap_or_default()),
        ),
        ("Acceptors", Vec::from_iter(acceptors).join(", ")),
    ];
    page.add(&Columns {
        left: Html::of(&Topology::new(status, sites)),
        right: Facts::of("Broker", facts),
    });
    let link = Link::new("Show all", cx.plain_url("/bridges"));
    let groups = [
        Neighbours::members(status, bridges),
        Neighbours::bridges(bridges, link),
    ];
    page.parts.extend(groups.iter().flatten().map(Html::of));
}

async fn absent_nodes(cx: &Context<'_>) -> Result<Table, Fault> {
    let broker = Resource::broker();
    let mut nodes = Record::items(&cx.ask("listClusterNodes", Vec::new()).await?.0);
    nodes.retain(|node| !matches!(&*node.text("state"), "this node" | "connected"));
    let row = |node: Record| {
        let can_forget = node.text("state") == "unreachable" && cx.may(&broker, "forgetNode");
        let fixed = cx.returning().with("node", &node.text("nodeID"));
        let button = cx.button("Forget", "/node/forget", &fixed).destructive();
        let mut cells = Vec::from(
            ["nodeID", "state", "primary", "backup"].map(|it| Cell::name(&node.text(it))),
        );
        cells.extend([
            Cell::count(node.number("messagesWaiting")),
            Cell::buttons(can_forget.then_some(button)),
        ]);
        cells
    };
    let labels = ["Node", "State", "Primary", "Backup", "Messages waiting", ""];
    Ok(Table {
        title: "Nodes that are not connected".to_owned(),
        headings: labels
            .map(|it| Heading::fixed(it, it == "Messages waiting"))
            .into(),
        rows: nodes.into_iter().map(row).collect(),
        ..Table::default()
    })
}

async fn longest_queues(cx: &Context<'_>) -> Result<Table, Fault> {
    let selection = Selection {
        is_descending: true,
        ..Selection::first(6, "messageCount", None)
    };
    let (mut table, total) = QUEUES.table(cx, selection).await?;
    table.title = "Longest queues".to_owned();
    if total > selection.size {
        let url = cx.plain_url("/queues?sort=messageCount&order=desc");
        table.links = vec![Link::new("Show all", url)];
    }
    Ok(table)
}
