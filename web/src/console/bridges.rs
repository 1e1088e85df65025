// SPDX-License-Identifier: Apache-2.0
//! The list of Core bridges and cluster bridges, and the alarm about those that do not forward.

use hind_model::management::{Fault, Kind, Resource};

use super::context::Context;
use super::page::Page;
use super::table::{Cell, Heading, Table};
use super::text;
use super::widget::{Button, Link, Notice, Tag};
use crate::bridges::BridgeState;

/// The bridges that an alarm names.
const NAMED_MAX: usize = 3;

/// The page. Bridges with an alarm come first.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut bridges = BridgeState::all(cx.management).await?;
    bridges.sort_by_key(|it| it.alarm().is_none());
    let mut page = Page::new("/bridges", "Bridges");
    page.is_live = true;
    let labels = [
        "Name",
        "State",
        "Queue",
        "Target",
        "Waiting",
        "Confirmed",
        "",
    ];
    let is_numeric = |label| matches!(label, "Waiting" | "Confirmed");
    let table = Table {
        headings: labels.map(|it| Heading::fixed(it, is_numeric(it))).into(),
        rows: bridges.iter().map(|it| row(cx, it)).collect(),
        empty: "There are no bridges. A bridge forwards the messages of a queue to another broker."
            .to_owned(),
        ..Table::default()
    };
    table.add_searched(cx, &mut page, Vec::new());
    Ok(page)
}

/// One notice about all bridges with an alarm.
pub async fn alarm(cx: &Context<'_>) -> Option<Notice> {
    let bridges = BridgeState::all(cx.management).await.ok()?;
    let failing = Vec::from_iter(bridges.iter().filter(|it| it.alarm().is_some()));
    let notice = match failing[..] {
        [] => return None,
        [only] => {
            let waiting = text::counted(only.count("messagesWaiting"), "message");
            let text = format!("{} has {waiting} waiting. {}", title(only), reason(only));
            Notice::new("bad", text).titled(only.alarm()?)
        }
        _ => {
            let named = failing.iter().take(NAMED_MAX);
            let named = named.map(|it| format!("{} ({})", title(it), it.condition()));
            let more = if failing.len() > NAMED_MAX {
                ", …"
            } else {
                "."
            };
            let text = Vec::from_iter(named).join(", ") + more;
            Notice::new("bad", text).titled(&format!("{} bridges do not forward", failing.len()))
        }
    };
    let link =
        (cx.path != "/bridges").then(|| Link::new("Show the bridges", cx.plain_url("/bridges")));
    Some(Notice { link, ..notice })
}

/// A Core bridge's name, or the node of a cluster bridge.
pub fn title(of: &BridgeState) -> String {
    match of.cluster_connection {
        Some(_) => format!("node {}", text::line(of.text("nodeID"), 8)),
        None => text::name(of.text("name")),
    }
}

/// The style of a bridge's condition.
pub fn tone(of: &BridgeState) -> &'static str {
    match (of.alarm(), of.condition()) {
        (Some(_), _) => "bad",
        (None, "connected") => "good",
        (None, _) => "warning",
    }
}

/// Why it does not forward; empty if it does, or if an operator has stopped it.
fn reason(of: &BridgeState) -> String {
    let reason = match of.condition() {
        "blocked" => {
            "The target grants no credit or confirms nothing; its address or its disk may be full."
        }
        "refused" => of.text("refusal"),
        "node unknown" => "The node is not in the topology.",
        "connecting" | "given up" => of.text("lastError"),
        _ => "",
    };
    text::line(reason, 400)
}

fn row(cx: &Context<'_>, of: &BridgeState) -> Vec<Cell> {
    let (queue, is_of_cluster) = (of.text("queue"), of.cluster_connection.is_some());
    let (target, note) = match (of.text("forwardingAddress"), of.text("connectedTo")) {
        (one, "") | ("", one) => (one, String::new()),
        (address, broker) => (address, format!("at {}", text::name(broker))),
    };
    let shown = if is_of_cluster {
        "store-and-forward"
    } else {
        queue
    };
    vec![
        Cell::plain(title(of)).tagged(Tag::those([(is_of_cluster, "cluster", "")])),
        Cell {
            note: reason(of),
            ..Cell::state(of.condition(), tone(of))
        },
        Cell::name(shown).linked(cx.url_of("/queue", queue)),
        Cell {
            note,
            ..Cell::name(target)
        },
        Cell::count(of.count("messagesWaiting")),
        Cell::count(of.count("messagesAcknowledged")),
        Cell::buttons(buttons(cx, of)),
    ]
}

/// A cluster bridge starts and stops only with its cluster connection.
fn buttons(cx: &Context<'_>, of: &BridgeState) -> Vec<Button> {
    let offered: &[_] = match of.text("state") {
        _ if of.cluster_connection.is_some() => &[],
        "stopped" | "given up" => &[("Start", "start")],
        "paused" => &[("Resume", "resume"), ("Stop", "stop")],
        _ => &[("Stop", "stop")],
    };
    let bridge = Resource::new(Kind::Bridge, of.text("name"));
    let fixed = cx.returning().with("bridge", &bridge.name);
    let allowed = offered
        .iter()
        .filter(|(_, operation)| cx.may(&bridge, operation));
    Vec::from_iter(
        allowed.map(|(label, operation)| cx.button(label, &format!("/bridge/{operation}"), &fixed)),
    )
}
