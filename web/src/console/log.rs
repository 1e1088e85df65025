// SPDX-License-Identifier: Apache-2.0
//! The latest lines of the log, also on a passive broker.

use hind_model::management::{Fault, Resource};

use super::context::Context;
use super::page::Page;
use super::table::{Cell, Heading, Table};
use super::text;
use crate::broker::{LogLine, READ_LOG};

/// The page.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let broker = Resource::broker();
    cx.management.invoke(&broker, READ_LOG, Vec::new()).await?;
    let mut lines = cx.management.broker.recent_log();
    if cx.parameters.get("level") == "warn" {
        lines.retain(|line| line.level != "INFO");
    }
    let mut page = Page::new("/log", "Log");
    page.is_live = true;
    let table = Table {
        headings: Heading::texts(["Time", "Level", "Message"]),
        rows: lines.iter().map(row).collect(),
        empty: "No such line was logged lately.".to_owned(),
        ..Table::default()
    };
    let choices = vec![
        cx.choice("All", "level", ""),
        cx.choice("Warnings and errors", "level", "warn"),
    ];
    table.add_searched(cx, &mut page, choices);
    Ok(page)
}

fn row(line: &LogLine) -> Vec<Cell> {
    let tone = match line.level {
        "ERROR" => "bad",
        "WARN" => "warning",
        _ => "",
    };
    vec![
        Cell::plain(text::time(line.wall)).styled("minor"),
        Cell::state(line.level, tone),
        Cell::plain(text::block(&line.text)).styled("code wide"),
    ]
}
