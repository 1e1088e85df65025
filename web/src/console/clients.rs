// SPDX-License-Identifier: Apache-2.0
//! The lists of connections, consumers, producers and MQTT sessions.

use std::time::{Duration, UNIX_EPOCH};

use hind_model::client_session::SessionExpiry;
use hind_model::management::Resource;

use super::context::Context;
use super::list::{List, column, numbers};
use super::parameters::Parameters;
use super::record::Record;
use super::table::Cell;
use super::text;
use super::widget::{Button, Tag};

pub const CONNECTIONS: List = List {
    path: "/connections",
    title: "Connections",
    operation: "listConnectionStates",
    searched: &[
        ("remoteAddress", "Client address"),
        ("clientID", "Client ID"),
        ("users", "User"),
        ("protocol", "Protocol"),
    ],
    views: &[],
    columns: &[
        column("Client address", "remoteAddress", |cx, row| {
            Cell::plain(row.text("remoteAddress"))
                .linked(connection_url(cx, &row.text("connectionID")))
        }),
        column("Protocol", "protocol", |_, row| {
            Cell::plain(row.text("protocol"))
        }),
        column("Client ID", "clientID", |_, row| {
            Cell::name(&row.text("clientID"))
        }),
        column("User", "users", |_, row| Cell::name(&row.text("users"))),
        numbers("Sessions", "sessionCount", |_, row| {
            Cell::count(row.number("sessionCount"))
        }),
        column("TLS", "tlsVersion", |_, row| {
            Cell::plain(row.text("tlsVersion"))
        }),
        numbers("Received", "bytesReceived", |_, row| {
            Cell::figure(text::bytes(row.number("bytesReceived")))
        }),
        numbers("Sent", "bytesSent", |_, row| {
            Cell::figure(text::bytes(row.number("bytesSent")))
        }),
        // IDs rise with time, and `creationTime` would be sorted as text.
        column("Connected", "connectionID", |_, row| {
            Cell::plain(text::java_date(&row.text("creationTime"))).styled("minor")
        }),
        column("", "", |cx, row| {
            Cell::buttons(close_button(cx, "Close", row, "remoteAddress"))
        }),
    ],
    empty: "No client is connected.",
};

pub const CONSUMERS: List = List {
    path: "/consumers",
    title: "Consumers",
    operation: "listConsumers",
    searched: &[
        ("queue", "Queue"),
        ("remoteAddress", "Client address"),
        ("clientID", "Client ID"),
        ("user", "User"),
    ],
    views: &[(
        "With unacknowledged messages",
        ("messagesInTransit", "GREATER_THAN", "0"),
    )],
    columns: &[
        column("Queue", "queue", |cx, row| {
            let queue = row.text("queue");
            Cell::name(&queue).linked(cx.url_of("/queue", &queue))
        }),
        column("Client address", "remoteAddress", connection_cell),
        column("Protocol", "protocol", |_, row| {
            Cell::plain(row.text("protocol"))
        }),
        column("User", "user", |_, row| Cell::name(&row.text("user"))),
        column("Selector", "filter", |_, row| {
            Cell::name(&row.text("filter")).styled("code")
        }),
        numbers("Delivering", "messagesInTransit", |_, row| {
            Cell::count(row.number("messagesInTransit"))
        }),
        numbers("Acknowledged", "messagesAcknowledged", |_, row| {
            Cell::count(row.number("messagesAcknowledged"))
        }),
        column("Last delivery", "lastDeliveredTime", |_, row| {
            age_cell(row, "lastDeliveredTime")
        }),
        column("", "", |cx, row| {
            let fixed = cx
                .returning()
                .with("from", cx.path)
                .with("label", &row.text("remoteAddress"));
            let fixed = fixed
                .with("session", &row.text("session"))
                .with("id", &row.text("id"));
            let button = cx.button("Close", "/consumer/close", &fixed).destructive();
            Cell::buttons(
                cx.may(&Resource::broker(), "closeConsumerWithID")
                    .then_some(button),
            )
        }),
    ],
    empty: "No consumer is attached to any queue.",
};

pub const PRODUCERS: List = List {
    path: "/producers",
    title: "Producers",
    operation: "listProducers",
    searched: &[
        ("address", "Address"),
        ("remoteAddress", "Client address"),
        ("clientID", "Client ID"),
        ("user", "User"),
    ],
    views: &[],
    columns: &[
        column("Address", "address", |_, row| {
            Cell::name(&row.text("address"))
        }),
        column("Client address", "remoteAddress", connection_cell),
        column("Protocol", "protocol", |_, row| {
            Cell::plain(row.text("protocol"))
        }),
        column("Client ID", "clientID", |_, row| {
            Cell::name(&row.text("clientID"))
        }),
        column("User", "user", |_, row| Cell::name(&row.text("user"))),
        column("Created", "creationTime", |_, row| {
            time_cell(row, "creationTime")
        }),
    ],
    empty: "No connected client has sent a message.",
};

pub const MQTT_SESSIONS: List = List {
    path: "/mqtt",
    title: "MQTT sessions",
    operation: "listMqttSessions",
    searched: &[("clientID", "Client ID")],
    views: &[
        ("Online", ("connected", "EQUALS", "true")),
        ("Offline", ("connected", "EQUALS", "false")),
    ],
    columns: &[
        column("Client ID", "clientID", |cx, row| {
            let tags = Tag::those([
                (row.flag("connected"), "online", "good"),
                (!row.flag("connected"), "offline", "warning"),
                (row.flag("will"), "will", ""),
            ]);
            let cell = Cell::name(&row.text("clientID")).tagged(tags);
            match row.flag("connected") {
                true => cell.linked(connection_url(cx, &row.text("connectionID"))),
                false => cell,
            }
        }),
        column("Owner", "owner", |_, row| Cell::name(&row.text("owner"))),
        column("Topic filters", "", |_, row| {
            let filters = row.words("topicFilters");
            let more = if row.number("subscriptionCount") > filters.len() as u64 {
                ", …"
            } else {
                ""
            };
            Cell::name(&(filters.join(", ") + more)).styled("code")
        }),
        numbers("Subscriptions", "subscriptionCount", |_, row| {
            Cell::count(row.number("subscriptionCount"))
        }),
        numbers("Messages", "messageCount", |_, row| {
            Cell::count(row.number("messageCount"))
        }),
        column("Kept offline", "expiryInterval", |_, row| {
            Cell::plain(match row.number("expiryInterval") {
                0 => "no".to_owned(),
                seconds if seconds == u64::from(SessionExpiry::NEVER.0) => "for ever".to_owned(),
                seconds => text::duration(seconds),
            })
        }),
        column("Offline since", "disconnectedTime", |_, row| {
            time_cell(row, "disconnectedTime")
        }),
        column("", "", |cx, row| {
            if row.flag("connected") {
                return Cell::buttons(close_button(cx, "Close", row, "clientID"));
            }
            let fixed = cx.returning().with("client", &row.text("clientID"));
            let button = cx.button("Delete", "/mqtt/delete", &fixed).destructive();
            Cell::buttons(
                cx.may(&Resource::broker(), "deleteMqttSession")
                    .then_some(button),
            )
        }),
    ],
    empty: "There are no MQTT sessions. A session appears when its client connects, and stays while it is kept offline.",
};

fn connection_cell(cx: &Context<'_>, row: &Record) -> Cell {
    let session = row.text("session");
    // A session's id begins with that of its connection.
    let id = session.split('-').next().unwrap_or_default();
    Cell::plain(row.text("remoteAddress")).linked(connection_url(cx, id))
}

fn connection_url(cx: &Context<'_>, id: &str) -> String {
    cx.url("/connection", &Parameters::default().with("id", id))
}

fn age_cell(row: &Record, field: &str) -> Cell {
    let age = match row.number(field) {
        0 => "–".to_owned(),
        wall => {
            let age = (UNIX_EPOCH + Duration::from_millis(wall)).elapsed();
            format!("{} ago", text::duration(age.unwrap_or_default().as_secs()))
        }
    };
    Cell::plain(age).styled("minor")
}

fn time_cell(row: &Record, field: &str) -> Cell {
    Cell::plain(text::time(row.number(field))).styled("minor")
}

/// The button that closes a row's connection, if the user may. The confirmation names it by the field `naming`.
pub fn close_button(
    cx: &Context<'_>,
    label: &'static str,
    row: &Record,
    naming: &str,
) -> Option<Button> {
    let origin = match cx.path {
        // That page ends with its connection.
        "/connection" => Parameters::default().with("from", CONNECTIONS.path),
        path => cx.returning().with("from", path),
    };
    let fixed = origin.with("id", &row.text("connectionID"));
    let fixed = fixed.with("label", &text::name(&row.text(naming)));
    let button = cx.button(label, "/connection/close", &fixed).destructive();
    cx.may(&Resource::broker(), "closeConnectionWithID")
        .then_some(button)
}
