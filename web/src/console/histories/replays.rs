// SPDX-License-Identifier: Apache-2.0
//! Starting replays, and their progress.

use hind_model::json::Json;
use hind_model::management::{Fault, Resource};

use super::{PATH, headings, search};
use crate::console::context::Context;
use crate::console::page::Page;
use crate::console::parameters::Parameters;
use crate::console::record::Record;
use crate::console::table::{Cell, Table};
use crate::console::text;
use crate::console::widget::Tag;

/// The replays that are shown after their end.
const ENDED_MAX: usize = 5;

/// A replay that a user asks for.
#[derive(Debug)]
pub struct Wanted {
    /// The parameters of `startReplay`.
    pub call: Vec<Json>,
    /// What it does, for its confirmation.
    pub consequence: String,
    /// The page of its history, with the same search.
    pub origin: String,
}

/// The replay that the request describes.
pub fn wanted(cx: &Context<'_>, address: &str, is_dry_run: bool) -> Result<Wanted, Fault> {
    let (selection, target) = (
        search::selection(cx, address),
        cx.parameters.get("target").trim(),
    );
    let mut options = search::options(&selection)?;
    options.extend([("target", target.into()), ("dryRun", is_dry_run.into())]);
    let conditions = [("from", " from "), ("to", " up to "), ("q", " that match ")];
    let conditions = conditions.map(|(key, words)| match selection.get(key) {
        "" => String::new(),
        given => format!("{words}{}", text::name(given)),
    });
    let target = text::name(if target.is_empty() { address } else { target });
    Ok(Wanted {
        call: vec![address.into(), Json::object(options).to_string().into()],
        consequence: format!(
            "All messages{} are sent to {target} as new messages, even if they were consumed before.",
            conditions.concat()
        ),
        origin: cx.url(PATH, &selection),
    })
}

/// Adds the replays of an address, or all, if there are any. While one runs, the page refreshes itself.
pub(super) async fn add_to(cx: &Context<'_>, page: &mut Page, address: Option<&str>) {
    // The user may be allowed the rest of the page only.
    let Ok(all) = cx.ask("listReplays", Vec::new()).await else {
        return;
    };
    let mut replays = Record::items(&all.0);
    replays.retain(|it| address.is_none_or(|address| it.text("address") == address));
    let running = replays.iter().filter(|it| is_running(it)).count();
    replays.truncate(running + ENDED_MAX);
    page.is_live |= running > 0;
    let labels = [
        "Started", "Address", "Target", "State", "Progress", "Messages", "",
    ];
    let table = Table {
        title: "Replays".to_owned(),
        headings: headings(&labels, &["Progress", "Messages"]),
        rows: replays.iter().map(|it| row(cx, it)).collect(),
        ..Table::default()
    };
    match address {
        _ if replays.is_empty() => {}
        Some(_) => page.add(&table.without(&["Address"])),
        None => page.add(&table),
    }
}

fn is_running(replay: &Record) -> bool {
    matches!(&*replay.text("state"), "running" | "waiting")
}

fn row(cx: &Context<'_>, replay: &Record) -> Vec<Cell> {
    let (address, state) = (replay.text("address"), replay.text("state"));
    let missing = [
        ("unrouted", "reached no queue"),
        ("deleted", "were deleted"),
        ("damaged", "are damaged"),
    ];
    let missing = missing
        .into_iter()
        .filter(|(name, _)| replay.number(name) > 0);
    let mut notes = Vec::from_iter(
        missing.map(|(name, fate)| format!("{} {fate}", text::count(replay.number(name)))),
    );
    let tone = match &*state {
        "done" if notes.is_empty() => "good",
        "running" => "info",
        "failed" => "bad",
        _ => "warning",
    };
    let given = |name| Some(text::line(replay.0.get(name)?.as_text()?, 300));
    notes.extend(given("reason"));
    let since_start = |name| {
        replay
            .number(name)
            .saturating_sub(replay.number("startOffset"))
    };
    let percent = (100 * since_start("nextOffset")).checked_div(since_start("endOffset"));
    let fixed = cx
        .returning()
        .with("replay", &replay.text("id"))
        .with("from", cx.path);
    let may_cancel = is_running(replay) && cx.may(&Resource::broker(), "cancelReplay");
    vec![
        Cell::plain(text::time(replay.number("startTime"))).styled("minor"),
        Cell::name(&address).linked(cx.url(PATH, &Parameters::naming(&address))),
        Cell {
            note: given("filter").unwrap_or_default(),
            ..Cell::name(&replay.text("target")).tagged(Tag::those([(
                replay.flag("dryRun"),
                "dry run",
                "",
            )]))
        },
        Cell {
            note: notes.join("; "),
            ..Cell::state(&state, tone)
        },
        Cell::figure(format!("{} %", percent.unwrap_or(100))),
        Cell::count(replay.number("messages")),
        Cell::buttons(may_cancel.then(|| cx.button("Cancel", "/history/cancel", &fixed))),
    ]
}
