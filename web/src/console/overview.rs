// SPDX-License-Identifier: Apache-2.0
//! The first page: traffic, resources, the longest queues and the topology.

use hind_model::management::{Fault, Resource};

use super::chart::{Charts, rate_tiles};
use super::context::{Context, lock};
use super::history::{BROKER_SPAN, Counters};
use super::list::Selection;
use super::page::Page;
use super::queues::QUEUES;
use super::record::Record;
use super::table::{Cell, Heading, Table};
use super::text;
use super::topology::Topology;
use super::widget::{Columns, Facts, Html, Link, Notice, Tile, Tiles};
use crate::bridges::BridgeState;
use crate::status::{AcceptorState, Replica, Role, Status};

const ATTRIBUTES: &[&str] = &[
    "TotalMessagesAdded",
    "TotalMessagesAcknowledged",
    "TotalMessageCount",
    "QueueCount",
    "ConnectionCount",
    "TotalConsumerCount",
];

/// The overview of an active broker.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let broker = cx.read(&Resource::broker(), ATTRIBUTES).await?;
    let counters = Counters {
        added: broker.number("TotalMessagesAdded"),
        acknowledged: broker.number("TotalMessagesAcknowledged"),
        backlog: broker.number("TotalMessageCount"),
    };
    let series = {
        let mut history = lock(cx.history);
        history.broker.record(cx.now, counters, BROKER_SPAN);
        history.broker.clone()
    };
    let queues = format!("in {}", text::counted(broker.number("QueueCount"), "queue"));
    let consumers = format!(
        "with {}",
        text::counted(broker.number("TotalConsumerCount"), "consumer")
    );
    let mut tiles = Vec::from(rate_tiles(&series));
    tiles.extend([
        Tile::new("Backlog", text::count(counters.backlog), queues).linked(cx.plain_url("/queues")),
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
    page.add(&Tiles { tiles });
    page.add(&Charts::new(cx, &series, BROKER_SPAN));
    // A user may be allowed to read the totals, and neither the bridges nor the list.
    let bridges = BridgeState::all(cx.management).await.unwrap_or_default();
    page.add(&node(cx.visit.status, &bridges));
    if let Some(nodes) = cluster_nodes(cx).await.ok().filter(|it| it.rows.len() > 1) {
        page.add(&nodes);
    }
    if let Ok(longest) = longest_queues(cx).await {
        page.add(&longest);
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
    page.add(&node(status, &[]));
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

fn node(status: &Status, bridges: &[BridgeState]) -> Columns {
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
    Columns {
        left: Html::of(&Topology::new(status, bridges)),
        right: Facts::of("Broker", facts),
    }
}

async fn cluster_nodes(cx: &Context<'_>) -> Result<Table, Fault> {
    let broker = Resource::broker();
    let listing = cx
        .management
        .invoke(&broker, "listClusterNodes", Vec::new())
        .await?;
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
        title: "Cluster nodes".to_owned(),
        headings: labels
            .map(|it| Heading::fixed(it, it == "Messages waiting"))
            .into(),
        rows: Record::items(&Record::parse(&listing)?.0)
            .into_iter()
            .map(row)
            .collect(),
        ..Table::default()
    })
}

async fn longest_queues(cx: &Context<'_>) -> Result<Table, Fault> {
    let selection = Selection {
        filter: None,
        sorted_by: "messageCount",
        is_descending: true,
        page: 1,
        size: 6,
    };
    let (mut table, total) = QUEUES.table(cx, selection).await?;
    table.title = "Longest queues".to_owned();
    if total > selection.size {
        let url = cx.plain_url("/queues?sort=messageCount&order=desc");
        table.links = vec![Link::new("Show all", url)];
    }
    Ok(table)
}
