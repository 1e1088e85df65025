// SPDX-License-Identifier: Apache-2.0
//! The address settings: all matches, and the effective values of an address with the match that each comes from.

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind};

use super::context::Context;
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, Search, Table};
use super::widget::{Choices, Link, Notice, Tag};
use super::{addresses, match_form, text, users};

/// The page of all matches or, with the parameter `q`, of an address that need not exist.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let address = cx.parameters.get("q");
    let mut page = Page::new("/settings", "Address settings");
    page.links.extend(match_form::SETTINGS.new_link(cx));
    let mut search = Search {
        action: cx.plain_url("/settings"),
        kept: Parameters::default().with("show", cx.parameters.get("show")),
        label: "Address, which need not exist",
        text: address.to_owned(),
        ..Search::default()
    };
    if address.is_empty() {
        page.add(&search);
        add_matches(cx, &mut page).await?;
    } else {
        search.choices = choices(cx);
        page.add(&search);
        add_effective(cx, &mut page, address).await?;
    }
    Ok(page)
}

/// The tab of an address.
pub async fn of_address(cx: &Context<'_>) -> Result<Page, Fault> {
    let address = cx.subject(Kind::Address).await?;
    let (mut page, _) = addresses::frame(cx, &address).await?;
    page.add(&Choices { links: choices(cx) });
    add_effective(cx, &mut page, &address.name).await?;
    Ok(page)
}

fn choices(cx: &Context<'_>) -> Vec<Link> {
    vec![
        cx.choice("Set by a match", "show", ""),
        cx.choice("With defaults", "show", "all"),
    ]
}

async fn add_matches(cx: &Context<'_>, page: &mut Page) -> Result<(), Fault> {
    let listing = cx.ask("listAddressSettings", Vec::new()).await?;
    let row = |of: &Record| {
        let values = of.members("values").into_iter();
        let lines = values.map(|(name, value)| format!("{name}: {}", shown(&name, &value)));
        let lines = Vec::from_iter(lines).join("\n");
        vec![
            match_form::SETTINGS.cell(cx, of),
            Cell::plain(lines).styled("code wide"),
        ]
    };
    page.add(&Table {
        headings: Heading::texts(["Match", "Sets"]),
        rows: listing.list("matches").iter().map(row).collect(),
        empty: "There are no address settings, so every address has the defaults.".to_owned(),
        summary: omitted(&listing),
        ..Table::default()
    });
    Ok(())
}

async fn add_effective(cx: &Context<'_>, page: &mut Page, address: &str) -> Result<(), Fault> {
    let listing = cx.ask("listAddressSettings", vec![address.into()]).await?;
    let matches = listing.list("matches");
    let mut effective = listing.members("effective");
    effective.sort_by(|one, other| one.0.cmp(&other.0));
    let has_defaults = cx.parameters.get("show") == "all";
    let rows = effective
        .iter()
        .filter_map(|(name, value)| row(cx, &matches, name, value, has_defaults));
    let names = Vec::from_iter(matches.iter().map(|it| text::name(&it.text("match"))));
    page.add(&Table {
        title: format!("Effective settings of {}", text::name(address)),
        headings: Heading::texts(["Setting", "Value", "From", "Overrides"]),
        rows: rows.collect(),
        empty: "No match sets anything for this address, so it has the defaults.".to_owned(),
        summary: match names.is_empty() {
            true => String::new(),
            false => format!("Its matches, the most specific first: {}", names.join(", ")),
        },
        ..Table::default()
    });
    match users::permissions_on(cx, address).await {
        Ok(permissions) => page.add(&permissions),
        Err(fault) if fault.cause == Cause::Denied => {}
        Err(fault) => page.add(&Notice::failure(&fault.message)),
    }
    Ok(())
}

/// The row of a setting; `None` for a default that is not asked for.
fn row(
    cx: &Context<'_>,
    matches: &[Record],
    name: &str,
    value: &Json,
    has_defaults: bool,
) -> Option<Vec<Cell>> {
    let mut setting = matches
        .iter()
        .filter_map(|it| Some((it, it.0.get("values")?.get(name)?)))
        .peekable();
    let from = match setting.next_if(|(_, written)| *written == value) {
        Some((first, _)) => match_form::SETTINGS.cell(cx, first),
        // A store-and-forward queue must lose nothing, whatever its matches say.
        None if setting.peek().is_some() => Cell::plain("the broker").styled("minor"),
        None if has_defaults => Cell::plain("default").styled("minor"),
        None => return None,
    };
    let overridden = setting.map(|(of, value)| {
        format!(
            "{} from {}",
            shown(name, value),
            text::name(&of.text("match"))
        )
    });
    Some(vec![
        Cell::plain(name).styled("code"),
        Cell::plain(shown(name, value)).styled("code"),
        from,
        Cell::plain(Vec::from_iter(overridden).join("\n")).styled("minor code"),
    ])
}

/// The pattern of a listed match.
pub fn match_cell(of: &Record) -> Cell {
    let tags = Tag::those([(of.text("source") == "management", "set at run time", "info")]);
    Cell::name(&of.text("match")).styled("code").tagged(tags)
}

/// A sentence if a listing lacks some matches.
pub fn omitted(listing: &Record) -> String {
    let (listed, count) = (
        listing.list("matches").len() as u64,
        listing.number("count"),
    );
    match listed < count {
        true => format!("The first {listed} of {} matches", text::count(count)),
        false => String::new(),
    }
}

/// A value as broker.xml has it, and a size or a time also in a larger unit.
pub fn shown(name: &str, value: &Json) -> String {
    match value.as_number().and_then(|it| u64::try_from(it).ok()) {
        Some(size @ 1_024..) if name.contains("-bytes") => {
            format!("{size} ({})", text::bytes(size))
        }
        Some(millis @ 1_000..) if name.ends_with("-delay") && millis.is_multiple_of(1_000) => {
            format!("{millis} ({})", text::duration(millis / 1_000))
        }
        _ if value.to_word().is_empty() => "–".to_owned(),
        _ => text::name(&value.to_word()),
    }
}
