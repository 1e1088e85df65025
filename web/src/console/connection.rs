// SPDX-License-Identifier: Apache-2.0
//! The page of one connection, with its sessions, consumers and producers.

use hind_model::management::{Cause, Fault};

use super::clients::{CONNECTIONS, CONSUMERS, PRODUCERS, close_button};
use super::context::Context;
use super::list::{List, Selection, column, numbers};
use super::page::Page;
use super::record::Record;
use super::table::Cell;
use super::text;
use super::widget::{Columns, Facts, Html, Link, Tag};

const SESSIONS: List = List {
    path: "/sessions",
    title: "Sessions",
    operation: "listSessions",
    searched: &[
        ("connectionID", "Connection ID"),
        ("clientID", "Client ID"),
        ("user", "User"),
    ],
    views: &[],
    columns: &[
        column("ID", "id", |_, row| Cell::plain(row.text("id"))),
        column("User", "user", |_, row| Cell::name(&row.text("user"))),
        numbers("Consumers", "consumerCount", |_, row| {
            Cell::count(row.number("consumerCount"))
        }),
        numbers("Producers", "producerCount", |_, row| {
            Cell::count(row.number("producerCount"))
        }),
    ],
    empty: "No client has a session.",
};

/// All sessions, for a connection that has more than its page shows.
pub async fn sessions(cx: &Context<'_>) -> Result<Page, Fault> {
    Ok(Page {
        section: CONNECTIONS.path,
        parent: Some(Link::new("Connections", cx.plain_url(CONNECTIONS.path))),
        ..SESSIONS.page(cx).await?
    })
}

/// The page.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let id = cx.parameters.get("id");
    let selection = Selection::first(1, "connectionID", Some(("connectionID", "EQUALS", id)));
    let found = CONNECTIONS.rows(cx, selection).await?.0.pop();
    let of = found.ok_or_else(|| Fault::new(Cause::NoResource, "The connection has ended."))?;
    let remote = of.text("remoteAddress");
    let mut page = Page::new("/connections", text::name(&remote));
    page.parent = Some(Link::new("Connections", cx.plain_url("/connections")));
    page.tags = Tag::those([(true, "connected", "good")]);
    page.is_live = true;
    page.buttons
        .extend(close_button(cx, "Close connection", &of, "remoteAddress"));
    // A user may be allowed to list connections, and nothing else.
    let sessions = SESSIONS
        .excerpt(cx, "connectionID", id, "It has no session.")
        .await;
    page.add(&Columns {
        left: facts(&of),
        right: sessions.map(|it| Html::of(&it)).unwrap_or_default(),
    });
    for (list, empty) in [
        (&CONSUMERS, "It has no consumer."),
        (&PRODUCERS, "It has sent no message."),
    ] {
        if let Ok(table) = list.excerpt(cx, "remoteAddress", &remote, empty).await {
            page.add(&table.without(&["Client address", "Protocol", "Client ID"]));
        }
    }
    Ok(page)
}

fn facts(of: &Record) -> Html {
    let name = |field| text::line(&of.text(field), 1_000);
    let facts = [
        ("Protocol", name("protocol")),
        ("Client ID", name("clientID")),
        ("User", name("users")),
        ("Client address", name("remoteAddress")),
        ("Broker address", name("localAddress")),
        ("Proxy", name("proxyAddress")),
        (
            "TLS",
            match &*name("tlsVersion") {
                "" => "none".to_owned(),
                version => format!("{version}, {}", name("tlsCipherSuite")),
            },
        ),
        ("Received", text::bytes(of.number("bytesReceived"))),
        ("Sent", text::bytes(of.number("bytesSent"))),
        ("Connected", text::java_date(&of.text("creationTime"))),
        ("Connection ID", name("connectionID")),
    ];
    Facts::of("Connection", facts)
}
