// SPDX-License-Identifier: Apache-2.0
//! Searching a history by offset, time and selector, and the page of one of its messages.

use askama::Template;
use hind_model::history::stream::Start;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};
use http::StatusCode;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::{PATH, headings};
use crate::console::body::Body;
use crate::console::context::{Context, invalid};
use crate::console::page::Page;
use crate::console::parameters::Parameters;
use crate::console::record::Record;
use crate::console::table::{Cell, PAGE_SIZE, Table};
use crate::console::widget::{Link, Notice, Tag};
use crate::console::{messages, text};

/// The search form, and the form that replays what it selects.
#[derive(Template, Debug)]
#[template(path = "history.html")]
struct Forms<'a> {
    base: &'a str,
    token: &'a str,
    naming: Parameters,
    values: &'a Parameters,
    /// The encoded [`selection`], if the user may replay it.
    replayed: Option<String>,
}

/// The parameters of the request that select messages.
pub(super) fn selection(cx: &Context<'_>, address: &str) -> Parameters {
    let keep = |kept: Parameters, key| kept.with(key, cx.parameters.get(key).trim());
    ["from", "to", "q"]
        .into_iter()
        .fold(Parameters::naming(address), keep)
}

/// A [`selection`] as the options of `browseHistory` and `startReplay`.
pub(super) fn options(selection: &Parameters) -> Result<Vec<(&'static str, Json)>, Fault> {
    let (from, to) = (
        position(selection.get("from"))?,
        position(selection.get("to"))?,
    );
    let to = to.map(Start::as_end);
    let text = |position: Option<Start>| position.map(|it| it.to_string()).into();
    Ok(vec![
        ("from", text(from)),
        ("to", text(to)),
        ("filter", selection.get("q").into()),
    ])
}

/// Reads an offset, an age or a time. That is in UTC unless it says otherwise, and may be copied from a page.
pub fn position(given: &str) -> Result<Option<Start>, Fault> {
    if given.is_empty() {
        return Ok(None);
    }
    let time = || {
        let shown = |_| jiff::civil::DateTime::strptime("%d %b %Y %H:%M:%S UTC", given);
        let civil = |_| TimeZone::UTC.to_timestamp(given.parse().or_else(shown)?);
        let time = given.parse::<Timestamp>().or_else(civil).ok()?;
        Some(Start::Time(time.as_millisecond().try_into().unwrap_or(0)))
    };
    let position = Start::parse(given).ok().or_else(time).ok_or_else(|| {
        let given = text::name(given);
        invalid(format!(
            "{given} is not an offset, an age such as 10m, or a time such as 2026-12-30 08:00."
        ))
    })?;
    Ok(Some(position))
}

async fn browse(
    cx: &Context<'_>,
    address: &str,
    options: Vec<(&str, Json)>,
) -> Result<Record, Fault> {
    let options = Json::object(options).to_string();
    cx.ask("browseHistory", vec![address.into(), options.into()])
        .await
}

/// Adds the forms and one page of the selected messages.
pub(super) async fn add_to(cx: &Context<'_>, page: &mut Page, address: &str) -> Result<(), Fault> {
    let selection = selection(cx, address);
    let found = async {
        let mut options = match cx.parameters.get("at") {
            "" => options(&selection)?,
            at => options(&selection.clone().with("from", at))?,
        };
        options.push(("limit", PAGE_SIZE.into()));
        browse(cx, address, options).await
    };
    let found = found.await;
    let may_replay = found.is_ok() && cx.may(&Resource::broker(), "startReplay");
    page.add(&Forms {
        base: cx.visit.base,
        token: cx.visit.token,
        naming: Parameters::naming(address),
        values: &selection,
        replayed: may_replay.then(|| selection.encode()),
    });
    match found {
        Ok(found) => page.add(&table(cx, address, &selection, &found)),
        Err(fault) if fault.cause == Cause::Passive => return Err(fault),
        Err(fault) => {
            page.status = match fault.cause {
                Cause::Denied => StatusCode::FORBIDDEN,
                _ => StatusCode::UNPROCESSABLE_ENTITY,
            };
            page.add(&Notice::failure(&fault.message));
        }
    }
    Ok(())
}

fn table(cx: &Context<'_>, address: &str, selection: &Parameters, found: &Record) -> Table {
    let row = |message: &Record| {
        let offset = message.text("offset");
        let url = cx.url(
            "/history/message",
            &Parameters::naming(address).with("offset", &offset),
        );
        let tags = Tag::those([(message.flag("large"), "large", "")]);
        vec![
            Cell::plain(offset).linked(url).tagged(tags),
            Cell::plain(text::time(message.number("time"))).styled("minor"),
            Cell::plain(messages::type_name(message)).styled("minor"),
            Cell::figure(text::bytes(message.number("bodySize"))),
            Cell::plain(Body::of(message).preview()).styled("preview code"),
        ]
    };
    let next = found.text("nextOffset").parse::<u64>().ok();
    let link = |label, at: &str| Link::new(label, cx.url(PATH, &selection.clone().with("at", at)));
    let first = (!cx.parameters.get("at").is_empty()).then(|| link("First", ""));
    let skipped = ["deleted", "damaged"]
        .into_iter()
        .filter(|it| found.number(it) > 0);
    let skipped = skipped.map(|it| {
        format!(
            "{} skipped as {it}",
            text::counted(found.number(it), "message")
        )
    });
    Table {
        headings: headings(&["Offset", "Added", "Type", "Size", "Body"], &["Size"]),
        rows: found.list("messages").iter().map(row).collect(),
        empty: match next {
            Some(next) => {
                format!("No message matches before offset {next}. Next searches further.")
            }
            None => "No message matches.".to_owned(),
        },
        summary: Vec::from_iter(skipped).join(", "),
        links: first
            .into_iter()
            .chain(next.map(|it| link("Next", &it.to_string())))
            .collect(),
        ..Table::default()
    }
}

/// One message of a history.
pub async fn message(cx: &Context<'_>) -> Result<Page, Fault> {
    let address = cx.subject(Kind::Address).await?.name;
    let offset = cx.parameters.get("offset").parse::<u64>();
    let offset = offset.map_err(|_| invalid("An offset is a number."))?;
    let options = vec![
        ("from", offset.into()),
        ("to", offset.into()),
        ("details", true.into()),
    ];
    let Some(message) = browse(cx, &address, options).await?.list("messages").pop() else {
        let text = format!("The history has no message at offset {offset}.");
        return Err(Fault::new(Cause::NoResource, text));
    };
    let mut page = Page::new("/histories", format!("Offset {offset}"));
    page.parent = Some(Link::new(text::name(&address), cx.url_of(PATH, &address)));
    messages::add_stored(cx, &mut page, &message);
    Ok(page)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_in_utc_and_may_be_copied_from_a_page() {
        let time = 1_797_525_210_000;
        for given in [
            "2026-12-17 16:33:30",
            "2026-12-17T17:33:30+01:00",
            &text::time(time),
        ] {
            assert_eq!(position(given), Ok(Some(Start::Time(time))), "{given}");
        }
        assert_eq!(position("12"), Ok(Some(Start::Offset(12))));
        assert!(position("yesterday").is_err());
    }
}
