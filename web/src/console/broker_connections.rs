// SPDX-License-Identifier: Apache-2.0
//! The connections to other sites with their links, and the alarm about those that do not work.

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource};
use hind_model::site::status::{self, Description};

use super::context::Context;
use super::page::Page;
use super::table::{Cell, Heading, Table};
use super::text;
use super::widget::{Button, Facts, Link, Notice, Tag};
use crate::broker_connections::{SiteState, count, text as member};

/// The path of the page.
pub const PATH: &str = "/broker-connections";

/// The page. Connections with an alarm and links with an error come first.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut sites = SiteState::all(cx.management).await?;
    sites.sort_by_key(|it| it.alarm().is_none());
    let mut page = Page::new(PATH, "Broker connections");
    page.is_live = true;
    for site in mirrored_sites(cx).await.unwrap_or_default() {
        let facts = site
            .iter()
            .map(|(label, value)| ((*label).to_owned(), text::line(value, 1_000)));
        page.add(&Facts {
            title: "Mirrored sites",
            facts: facts.collect(),
        });
    }
    page.add(&Table {
        headings: headings(&["Name", "State", "Target", "Links", "Messages", ""]),
        rows: sites.iter().map(|it| row(cx, it)).collect(),
        empty: "There are no broker connections. They link this broker to other sites by bridges, federation or a mirror."
            .to_owned(),
        ..Table::default()
    });
    if !sites.is_empty() {
        let table = Table {
            headings: headings(&["Link of", "Stage", "Direction", "Connection", "Policy", "Messages"]),
            rows: links(cx).await?.iter().map(|it| link_row(cx, it)).collect(),
            empty: "There are no links. An incoming link exists only while a local queue or consumer wants its messages."
                .to_owned(),
            ..Table::default()
        };
        table.add_searched(cx, &mut page, Vec::new());
    }
    Ok(page)
}

/// One notice about all connections with an alarm.
pub async fn alarm(cx: &Context<'_>) -> Option<Notice> {
    let sites = SiteState::all(cx.management).await.ok()?;
    let mut failing = sites.iter().filter(|it| it.alarm().is_some());
    let first = failing.next()?;
    let others = match failing.count() {
        0 => String::new(),
        count => format!(" Further connections with a fault: {count}."),
    };
    let text = format!(
        "Broker connection {}: {}{others}",
        title(first),
        reason(first)
    );
    let link = (cx.path != PATH).then(|| Link::new("Show the connections", cx.plain_url(PATH)));
    let notice = Notice::new("bad", text).titled(first.alarm()?);
    Some(Notice { link, ..notice })
}

/// Its name, or the node that has made it.
pub fn title(of: &SiteState) -> String {
    match of.is_accepted() {
        true => format!("from node {}", text::line(of.text("name"), 8)),
        false => text::name(of.text("name")),
    }
}

/// The style of its state.
pub fn tone(of: &SiteState) -> &'static str {
    match (of.alarm(), of.text("state")) {
        (Some(_), _) => "bad",
        (None, "connected") => "good",
        (None, "waiting for lock") => "info",
        (None, _) => "warning",
    }
}

/// How far its mirror is behind, if it has one.
pub fn lag(of: &SiteState) -> Option<String> {
    let mirror = of.mirror()?;
    let (events, seconds) = (
        count(mirror, "lagMessages"),
        count(mirror, "lagMillis") / 1_000,
    );
    let backlog = if count(mirror, "backlog") > 0 {
        " and a backlog"
    } else {
        ""
    };
    Some(format!(
        "Mirror lag: {seconds} s, {}{backlog}",
        text::counted(events, "message")
    ))
}

/// What is wrong with it; empty without an alarm.
fn reason(of: &SiteState) -> String {
    match (of.alarm(), of.text("lastError")) {
        (None, _) => String::new(),
        (Some("site-disconnected"), "") => "Not connected yet.".to_owned(),
        (Some("site-disconnected"), error) => format!("{}.", text::line(error, 400)),
        (Some("mirror-lagging"), _) => "Its mirror is more than a minute behind.".to_owned(),
        (Some("mirror-differs"), _) => "The target of its mirror has other messages.".to_owned(),
        _ => format!(
            "{} failed or refused.",
            text::counted(of.faulty_links(), "link")
        ),
    }
}

/// What `hind site status` shows of this node; `None` if the user may not ask for it.
async fn mirrored_sites(cx: &Context<'_>) -> Option<Vec<Description>> {
    let broker = Resource::broker();
    let result = cx
        .management
        .invoke(&broker, "getSiteStatus", Vec::new())
        .await
        .ok()?;
    Some(status::describe(&Json::parse(result.as_text()?).ok()?))
}

async fn links(cx: &Context<'_>) -> Result<Vec<Json>, Fault> {
    let (broker, all) = (Resource::broker(), vec!["".into()]);
    let listed = cx
        .management
        .invoke(&broker, "listBrokerConnectionLinks", all)
        .await?;
    Ok(match listed.as_text().map(Json::parse) {
        Some(Ok(Json::List(links))) => links,
        _ => Vec::new(),
    })
}

fn headings(labels: &[&'static str]) -> Vec<Heading> {
    let heading =
        |label: &&'static str| Heading::fixed(label, matches!(*label, "Links" | "Messages"));
    labels.iter().map(heading).collect()
}

fn row(cx: &Context<'_>, of: &SiteState) -> Vec<Cell> {
    let tags = [
        (of.is_accepted(), "accepted", ""),
        (of.text("protocol") == "CORE", "Core", ""),
    ];
    let target = match of.text("connectedTo") {
        "" => of.text("uri"),
        address => address,
    };
    vec![
        Cell::plain(title(of)).tagged(Tag::those(tags)),
        Cell {
            note: reason(of),
            ..Cell::state(of.text("state"), tone(of))
        },
        Cell {
            note: lag(of).unwrap_or_default(),
            ..Cell::name(target)
        },
        Cell::count(of.sum(&["attached", "idle"])),
        Cell::count(of.sum(&["messages"])),
        Cell::buttons(button(cx, of)),
    ]
}

/// Only the site that has made a connection starts and stops it.
fn button(cx: &Context<'_>, of: &SiteState) -> Option<Button> {
    let (label, operation) = match of.text("state") {
        _ if of.is_accepted() => return None,
        "stopped" | "given up" => ("Start", "start"),
        _ => ("Stop", "stop"),
    };
    let resource = Resource::new(Kind::BrokerConnection, of.text("name"));
    let fixed = cx.returning().with("name", &resource.name);
    let path = format!("/broker-connection/{operation}");
    cx.may(&resource, operation)
        .then(|| cx.button(label, &path, &fixed))
}

fn link_row(cx: &Context<'_>, link: &Json) -> Vec<Cell> {
    let of = |name| member(link, name);
    let (path, name) = match of("queue") {
        "" => ("/address", of("address")),
        queue => ("/queue", queue),
    };
    let (stage, tone) = match (of("stage"), of("error")) {
        ("attached", "") => ("attached", "good"),
        ("attached", _) => ("refused", "bad"),
        (stage @ ("failed" | "given up"), _) => (stage, "bad"),
        (stage, _) => (stage, "info"),
    };
    let noted = |cell, note| Cell {
        note: text::line(note, 400),
        ..cell
    };
    vec![
        noted(
            Cell::name(name).linked(cx.url_of(path, name)),
            of("selector"),
        ),
        noted(Cell::state(stage, tone), of("error")),
        Cell::plain(of("direction")),
        Cell::name(of("connection")),
        noted(Cell::name(of("policy")), of("kind")),
        Cell::count(count(link, "messages")),
    ]
}
