// SPDX-License-Identifier: Apache-2.0
//! The recent refusals and disconnections, and why one client cannot connect or was dropped.

use hind_model::json::Json;
use hind_model::management::Fault;

use super::context::Context;
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, Search, Table};
use super::widget::Notice;
use super::{findings, text};

const PATH: &str = "/refusals";

/// The page.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let (name, is_user) = (cx.parameters.get("q"), cx.parameters.get("by") == "user");
    let with = [!is_user, is_user].map(|it| Json::from(it.then_some(name)));
    let answer = cx.ask("explainClient", with.into()).await?;
    let mut page = Page::new(PATH, "Client failures");
    page.is_live = true;
    page.add(&Search {
        action: cx.plain_url(PATH),
        label: "Exact client ID or user",
        text: name.to_owned(),
        fields: vec![
            ("clientID", "Client ID", !is_user),
            ("user", "User", is_user),
        ],
        ..Search::default()
    });
    if !name.is_empty() {
        for finding in answer.list("findings") {
            page.add(&findings::notice(&finding));
        }
        for note in answer.words("notes") {
            page.add(&Notice::new("info", text::line(&note, 2_000)));
        }
    }
    page.add(&Table {
        headings: Heading::texts([
            "Cause",
            "Client ID",
            "User",
            "Client address",
            "Reason",
            "Last time",
        ]),
        rows: Vec::from_iter(answer.list("events").iter().map(|it| row(cx, it))),
        empty: "No refusal or disconnection is in the record, which begins when the broker starts."
            .to_owned(),
        ..Table::default()
    });
    Ok(page)
}

fn row(cx: &Context<'_>, event: &Record) -> Vec<Cell> {
    let name = |field| match event.text(field).as_str() {
        "" => Cell::default(),
        name => Cell::name(name).linked(cx.url(
            PATH,
            &Parameters::default().with("by", field).with("q", name),
        )),
    };
    let cause = event.text("cause");
    vec![
        Cell::state(
            &cause,
            if cause == "disconnected" {
                ""
            } else {
                "warning"
            },
        ),
        name("clientID"),
        name("user"),
        Cell {
            note: format!(
                "{} to port {}",
                event.text("protocol"),
                event.number("port")
            ),
            ..Cell::plain(event.text("remoteAddress"))
        },
        Cell::plain(text::line(&event.text("reason"), 600)),
        Cell {
            note: text::counted(event.number("count"), "time"),
            ..Cell::plain(text::time(event.number("time"))).styled("minor")
        },
    ]
}
