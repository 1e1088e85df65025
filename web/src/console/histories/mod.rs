// SPDX-License-Identifier: Apache-2.0
//! The list of histories, and the page of one. A history outlasts its address, so neither needs that to exist.

pub mod replays;
mod search;

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};

use super::context::Context;
use super::field::{Field, Fields, Input, field};
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, PAGE_SIZE, Table};
use super::widget::{Link, Notice, Tag, Tile, Tiles};
use super::{addresses, text};

pub use search::{message, position};

/// The page of one history.
pub const PATH: &str = "/history";

const OFFSET_FIELDS: &[Field] = &[
    field(
        "consumer",
        "Consumer",
        Input::Required,
        "It must not be connected.",
    ),
    field(
        "position",
        "Resume at",
        Input::Required,
        "first, next, an offset, an age such as 10m, or a time in UTC",
    ),
];

/// The list, below the replays.
pub async fn list(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = Page::new("/histories", "Histories");
    page.is_live = true;
    replays::add_to(cx, &mut page, None).await;
    let skipped = (cx.parameters.page() - 1) * PAGE_SIZE;
    let all = cx
        .ask("listHistories", vec![skipped.into(), PAGE_SIZE.into()])
        .await?;
    let row = |history: &Record| {
        let address = history.text("address");
        let tags = Tag::those([(!history.flag("enabled"), "turned off", "warning")]);
        vec![
            Cell::name(&address)
                .linked(cx.url_of(PATH, &address))
                .tagged(tags),
            Cell::count(history.number("messageCount")),
            Cell::figure(text::bytes(history.number("bytes"))),
            Cell::plain(text::time(history.number("firstTime"))).styled("minor"),
            Cell::plain(text::time(history.number("lastTime"))).styled("minor"),
            Cell::count(history.number("storedOffsetCount")),
        ]
    };
    let labels = [
        "Address",
        "Messages",
        "Size",
        "Oldest",
        "Newest",
        "Stored offsets",
    ];
    let mut table = Table {
        headings: headings(&labels, &["Messages", "Size", "Stored offsets"]),
        rows: all.list("data").iter().map(row).collect(),
        empty: "No address has a history. Turn it on with the address setting history-enabled."
            .to_owned(),
        ..Table::default()
    };
    let total = all.number("count");
    table.paginate(cx, Some(total), skipped + PAGE_SIZE < total);
    page.add(&table);
    Ok(page)
}

fn headings(labels: &[&'static str], numeric: &[&str]) -> Vec<Heading> {
    Vec::from_iter(
        labels
            .iter()
            .map(|it| Heading::fixed(it, numeric.contains(it))),
    )
}

/// The history of an address: its extent, replays, stored offsets and messages.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let address = cx.subject(Kind::Address).await?;
    let mut page = match addresses::frame(cx, &address).await {
        Err(fault) if fault.cause == Cause::NoResource => {
            let mut page = Page::new("/histories", text::name(&address.name));
            page.parent = Some(Link::new("Histories", cx.plain_url("/histories")));
            page.tags = Tag::those([(true, "no such address", "")]);
            page
        }
        frame => frame?.0,
    };
    // Beside a history, the address's Purge would be taken for that of the history.
    page.buttons.clear();
    let history = cx
        .ask("getHistoryInfo", vec![Json::from(&address.name)])
        .await?;
    if !history.flag("exists") {
        let why = match history.flag("enabled") {
            true => {
                "The history begins with the first durable message that is sent to this address."
            }
            false => {
                "This address keeps no history. Turn it on with the address setting history-enabled."
            }
        };
        page.add(&Notice::new("info", why));
        return Ok(page);
    }
    if !history.flag("enabled") {
        page.add(&Notice::new(
            "warning",
            "The history is turned off: no new message is added.",
        ));
    }
    if cx.may(&Resource::broker(), "purgeHistory") {
        let button = cx.button(
            "Purge history",
            "/history/purge",
            &Parameters::naming(&address.name),
        );
        page.buttons.push(button.destructive());
    }
    page.add(&tiles(&history));
    replays::add_to(cx, &mut page, Some(&address.name)).await;
    if history.number("storedOffsetCount") > 0 {
        page.add(&stored_offsets(cx, &address.name, &history));
        if cx.may(&Resource::broker(), "setStoredOffset") {
            page.add(&Fields {
                is_destructive: true,
                ..Fields::posted(
                    cx,
                    cx.url_of("/history/set-offset", &address.name),
                    OFFSET_FIELDS,
                    "Set offset",
                )
            });
        }
    }
    search::add_to(cx, &mut page, &address.name).await?;
    Ok(page)
}

fn tiles(history: &Record) -> Tiles {
    let (count, size) = (history.number("messageCount"), history.number("bytes"));
    let (first, next) = (history.number("firstOffset"), history.number("nextOffset"));
    let offsets = match count {
        0 => format!("the next offset is {next}"),
        _ => format!("offsets {first} to {}", next - 1),
    };
    let since = match history.number("firstTime") {
        0 => "no message".to_owned(),
        time => format!("since {}", text::time(time)),
    };
    let kept = match history.number("maxAge") {
        0 => "no limit".to_owned(),
        millis => text::duration(millis.div_ceil(1_000)),
    };
    let tiles = vec![
        Tile::new("Messages", text::count(count), offsets),
        match history.number("maxBytes") {
            0 => Tile::new("Size", text::bytes(size), "on disk"),
            limit => Tile::new(
                "Size",
                text::bytes(size),
                format!("of {}", text::bytes(limit)),
            ),
        },
        Tile::new("Kept for", kept, since),
        Tile::new(
            "Stream consumers",
            text::count(history.number("consumerCount")),
            "connected",
        ),
    ];
    Tiles { tiles }
}

fn stored_offsets(cx: &Context<'_>, address: &str, history: &Record) -> Table {
    let may_remove = cx.may(&Resource::broker(), "removeStoredOffset");
    let row = |stored: &Record| {
        let (consumer, is_connected) = (stored.text("consumer"), stored.flag("connected"));
        let fixed = Parameters::naming(address).with("consumer", &consumer);
        let remove = cx
            .button("Remove", "/history/remove-offset", &fixed)
            .destructive();
        vec![
            Cell::name(&consumer).tagged(Tag::those([
                (is_connected, "connected", "good"),
                (stored.number("missed") > 0, "overtaken", "warning"),
                (
                    stored.number("missed") == 0 && stored.number("retentionPercent") >= 80,
                    "near the limit",
                    "warning",
                ),
            ])),
            Cell::plain(text::name(&stored.text("user"))).styled("minor"),
            Cell::plain(stored.text("offset")).styled("number"),
            Cell::count(stored.number("lag")),
            Cell::buttons((may_remove && !is_connected).then_some(remove)),
        ]
    };
    let mut stored = history.list("storedOffsets");
    stored.sort_by_key(|it| std::cmp::Reverse(it.number("lag")));
    let omitted = history
        .number("storedOffsetCount")
        .saturating_sub(PAGE_SIZE);
    Table {
        title: "Stored offsets".to_owned(),
        headings: headings(
            &["Consumer", "User", "Resumes at", "Lag", ""],
            &["Resumes at", "Lag"],
        ),
        rows: stored.iter().take(PAGE_SIZE as usize).map(row).collect(),
        summary: match omitted {
            0 => String::new(),
            _ => format!("and {} more", text::count(omitted)),
        },
        ..Table::default()
    }
}
