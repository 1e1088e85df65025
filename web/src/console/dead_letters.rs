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

/// The broker's reasons: the value, a phrase for a table, and the cause.
const REASONS: [(&str, &str, &str); 5] = [
    (
        "attempts",
        "too many attempts",
        "its delivery failed max-delivery-attempts times",
    ),
    ("rejected", "rejected", "a consumer rejected it"),
    (
        "unroutable",
        "unroutable",
        "no queue took it, and send-to-dla-on-no-route is set",
    ),
    (
        "operator",
        "by an operator",
        "a management operation sent it to the dead letter address",
    ),
    ("expired", "expired", "it expired"),
];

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
            Heading::fixed("Reason", false),
            Heading::fixed("Latest", false),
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
    let latest = Cell::plain(text::time(origin.number("lastDeadTime"))).styled("minor");
    if name.is_empty() {
        let label = match origin.list("reasons").is_empty() {
            true => "sent here directly",
            false => "no queue",
        };
        return vec![
            Cell::plain(label).styled("minor"),
            count,
            Cell::plain(reasons(origin)),
            latest,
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
        Cell::plain(reasons(origin)),
        latest,
        buttons,
    ]
}

/// The reasons of a group's messages, the most frequent first.
fn reasons(origin: &Record) -> String {
    let mut counts = Vec::from_iter(
        origin
            .list("reasons")
            .iter()
            .map(|it| (it.number("count"), reason(it))),
    );
    counts.sort_by_key(|(count, _)| Reverse(*count));
    let known = counts.iter().map(|(count, _)| count).sum();
    let unknown = origin.number("count").saturating_sub(known);
    counts.extend((unknown > 0).then(|| (unknown, "not recorded".to_owned())));
    if let [(_, only)] = &counts[..] {
        return only.clone();
    }
    let counted = counts
        .iter()
        .map(|(count, reason)| format!("{reason} ({})", text::count(*count)));
    Vec::from_iter(counted).join(", ")
}

/// The phrase for a record's `deadReason`. One that the broker does not use is shown as it is.
pub fn reason(record: &Record) -> String {
    let value = record.text("deadReason");
    let known = REASONS.iter().find(|(own, ..)| *own == value);
    known.map_or_else(|| text::name(&value), |(_, phrase, _)| (*phrase).to_owned())
}

/// Where a dead letter or an expired message came from, when and why. `None` if no reason is recorded.
pub fn notice(message: &Record) -> Option<Notice> {
    let value = Some(message.text("deadReason")).filter(|it| !it.is_empty())?;
    let known = REASONS.iter().find(|(own, ..)| *own == value);
    let cause = known.map_or_else(|| text::name(&value), |(.., cause)| (*cause).to_owned());
    let name = |member| text::name(&message.text(member));
    let origin = match (name("originalQueue"), name("originalAddress")) {
        (queue, address) if queue.is_empty() => format!("address {address}"),
        (queue, address) if queue == address => format!("queue {queue}"),
        (queue, address) => format!("queue {queue} of address {address}"),
    };
    let when = match message.number("deadTime") {
        0 => String::new(),
        wall => format!(" on {}", text::time(wall)),
    };
    let text = format!("This message came from {origin}{when}. Reason: {cause}.");
    Some(Notice::new("info", text))
}
