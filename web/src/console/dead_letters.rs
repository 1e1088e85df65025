// SPDX-License-Identifier: Apache-2.0
//! Dead letters and expired messages, grouped by the queue that they came from.

use std::cmp::Reverse;
use std::collections::HashSet;

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource};

use super::context::Context;
use super::messages::origin_selector;
use super::page::Page;
use super::parameters::{LINKED_MAX, Parameters};
use super::record::Record;
use super::table::{Cell, Heading, PAGE_SIZE, Table};
use super::text;
use super::widget::{Link, Notice};

/// The queues that are examined, the longest first.
const QUEUES_MAX: usize = 20;

/// The page. It is not live, because it examines messages.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let queues = holding_queues(cx).await?;
    let mut page = Page::new("/dead-letters", "Dead letters");
    if queues.is_empty() {
        let empty = "There are no dead letters. A message appears here when it has failed max-delivery-attempts times or has \
                     expired, if its address has a dead letter or expiry address.";
        page.add(&Table {
            empty: empty.to_owned(),
            ..Table::default()
        });
    }
    for (queue, count) in queues.iter().take(QUEUES_MAX) {
        match origins(cx, queue, *count).await {
            Ok(table) => page.add(&table),
            Err(fault) => page.add(&Notice::failure(&fault.message)),
        }
    }
    if queues.len() > QUEUES_MAX {
        let text = format!(
            "These are the {QUEUES_MAX} longest of {} queues with dead letters.",
            queues.len()
        );
        page.add(&Notice::new("info", text));
    }
    Ok(page)
}

/// The queues on dead letter and expiry addresses that have messages, the longest first.
async fn holding_queues(cx: &Context<'_>) -> Result<Vec<(Resource, u64)>, Fault> {
    let (mut targets, mut filled) = (HashSet::new(), Vec::new());
    let attributes = [
        "MessageCount",
        "Address",
        "DeadLetterAddress",
        "ExpiryAddress",
    ];
    let pass = cx.management.for_each(Kind::Queue, &attributes, |row| {
        let mut values = row.values.into_iter();
        let count = values.next().and_then(|count| count.as_number());
        if let (Some(count @ 1..), Some(Json::Text(address))) = (count, values.next()) {
            filled.push((row.name, address, count.unsigned_abs()));
        }
        for target in values {
            if let Json::Text(target) = target {
                targets.insert(target);
            }
        }
    });
    pass.await?;
    filled.retain(|(_, address, _)| targets.contains(address));
    filled.sort_by_key(|(.., count)| Reverse(*count));
    Ok(Vec::from_iter(filled.iter().map(|(name, _, count)| {
        (Resource::new(Kind::Queue, name), *count)
    })))
}

async fn origins(cx: &Context<'_>, queue: &Resource, total: u64) -> Result<Table, Fault> {
    let counts = cx
        .management
        .invoke(queue, "countMessagesByOrigin", Vec::new())
        .await?;
    let mut counts = Record::items(&counts);
    counts.sort_by_key(|origin| Reverse(origin.number("count")));
    counts.truncate(PAGE_SIZE as usize);
    let grouped: u64 = counts.iter().map(|origin| origin.number("count")).sum();
    let mut summary = text::counted(total, "message");
    if grouped < total {
        summary += &format!(", of which {} are grouped here", text::count(grouped));
    }
    Ok(Table {
        title: text::name(&queue.name),
        headings: vec![
            Heading::fixed("Came from", false),
            Heading::fixed("Messages", true),
            Heading::default(),
        ],
        rows: counts.iter().map(|origin| row(cx, queue, origin)).collect(),
        empty: "All its messages are being delivered or are scheduled.".to_owned(),
        summary,
        links: vec![Link::new("Browse all", cx.url_of("/messages", &queue.name))],
    })
}

fn row(cx: &Context<'_>, queue: &Resource, origin: &Record) -> Vec<Cell> {
    let (name, count) = (
        origin.text("originalQueue"),
        Cell::count(origin.number("count")),
    );
    if name.is_empty() {
        return vec![
            Cell::plain("sent here directly").styled("minor"),
            count,
            Cell::buttons([]),
        ];
    }
    let selected = Parameters::naming(&queue.name).with("q", &origin_selector(&name));
    let count = match name.len() {
        0..=LINKED_MAX => count.linked(cx.url("/messages", &selected)),
        _ => count,
    };
    let fixed = selected.with("scope", "all").with("from", "/dead-letters");
    let retry = cx
        .may(queue, "retryMessages")
        .then(|| cx.button("Retry", "/messages/retry", &fixed));
    let delete = cx.may(queue, "removeMessages").then(|| {
        cx.button("Delete", "/messages/delete", &fixed)
            .destructive()
    });
    let buttons = Cell::buttons(retry.into_iter().chain(delete));
    vec![
        Cell::name(&name).linked(cx.url_of("/queue", &name)),
        count,
        buttons,
    ]
}
