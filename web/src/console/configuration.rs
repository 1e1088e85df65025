// SPDX-License-Identifier: Apache-2.0
//! How what is in force differs from the files and from the other broker of a pair, as `hind config` shows it.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Fault, Resource};

use super::context::Context;
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, PAGE_SIZE, Table};
use super::text;
use super::widget::Notice;

pub const PATH: &str = "/configuration";
pub const OPERATION: &str = "explainConfiguration";
pub const DROP: &str = "removeSavedChange";
/// The rows of a comparison, and the bytes of the export. The command prints more.
const ROWS_MAX: usize = 100;
const XML_MAX: usize = 64 << 10;

#[derive(Template, Debug)]
#[template(path = "export.html")]
struct Export {
    xml: String,
    warnings: Vec<String>,
}

pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let report = cx.ask(OPERATION, Vec::new()).await?;
    let mut page = Page::new(PATH, "Configuration");
    add_errors(&mut page, "This broker", &report);
    let title = if report.flag("awaitsReload") {
        "Edits that are not reloaded yet"
    } else {
        "Edits that need a restart"
    };
    add_compared(
        &mut page,
        title,
        &report.list("pending"),
        [
            ("name", "Setting"),
            ("file", "In the files"),
            ("inForce", "In force"),
        ],
    );
    add_changes(cx, &mut page, &report.list("changes"));
    if page.parts.is_empty() {
        page.add(&Notice::new(
            "good",
            "What is in force agrees with the files.",
        ));
    }
    for peer in report.list("peers") {
        add_peer(&mut page, &peer);
    }
    for note in report.words("notes") {
        page.add(&Notice::new("info", text::line(&note, 1_000)));
    }
    let xml = report.text("xml");
    if xml.len() > XML_MAX {
        page.add(&Notice::new(
            "info",
            "The changes are too long to show as broker.xml. `hind config export` prints them.",
        ));
    } else if !xml.is_empty() {
        let warnings = Vec::from_iter(
            report
                .words("xmlWarnings")
                .iter()
                .take(ROWS_MAX)
                .map(|it| text::line(it, 1_000)),
        );
        page.add(&Export { xml, warnings });
    }
    Ok(page)
}

fn add_errors(page: &mut Page, broker: &str, of: &Record) {
    for error in of.words("errors") {
        let text = format!(
            "{broker} keeps its previous configuration. {}",
            text::line(&error, 2_000)
        );
        page.add(&Notice::new("bad", text).titled("reload-failed"));
    }
}

fn add_peer(page: &mut Page, peer: &Record) {
    let (address, before) = (text::name(&peer.text("address")), page.parts.len());
    add_errors(page, &format!("The broker {address}"), peer);
    let title = format!("Settings that differ on {address}");
    add_compared(
        page,
        &title,
        &peer.list("settings"),
        [("name", "Setting"), ("here", "Here"), ("there", "There")],
    );
    let title = format!("Users that differ on {address}");
    add_compared(
        page,
        &title,
        &peer.list("users"),
        [
            ("name", "User"),
            ("here", "Roles here"),
            ("there", "Roles there"),
        ],
    );
    if page.parts.len() == before {
        page.add(&Notice::new(
            "good",
            format!(
                "No difference from the broker {address} was found. Passwords are not compared."
            ),
        ));
    }
}

fn value(of: &Record, member: &str) -> Option<String> {
    let text = of.0.get(member).and_then(Json::as_text)?;
    Some(if text.is_empty() {
        "\"\"".to_owned()
    } else {
        text::name(text)
    })
}

/// `columns` has the member and the label of each.
fn add_compared(
    page: &mut Page,
    title: &str,
    items: &[Record],
    columns: [(&str, &'static str); 3],
) {
    if items.is_empty() {
        return;
    }
    let row = |item: &Record| {
        Vec::from(columns.map(|(member, _)| match value(item, member) {
            Some(text) => Cell::plain(text).styled("code"),
            None => Cell::plain("absent").styled("minor"),
        }))
    };
    page.add(&Table {
        title: title.to_owned(),
        headings: Heading::texts(columns.map(|it| it.1)),
        rows: items.iter().take(ROWS_MAX).map(row).collect(),
        summary: match items.len() > ROWS_MAX {
            true => format!("The first {ROWS_MAX}; hind config diff lists more"),
            false => String::new(),
        },
        ..Table::default()
    });
}

fn add_changes(cx: &Context<'_>, page: &mut Page, changes: &[Record]) {
    if changes.is_empty() {
        return;
    }
    let may_drop = cx.may(&Resource::broker(), DROP);
    let row = |change: &Record| {
        let (kind, name, state) = (
            change.text("kind"),
            change.text("name"),
            change.text("state"),
        );
        let line = |it: &Record| {
            let [file, run_time] = ["file", "runTime"]
                .map(|side| value(it, side).unwrap_or_else(|| "not set".to_owned()));
            let name = text::name(&it.text("name"));
            match &*state {
                "added" => format!("{name}: {run_time}"),
                _ => format!("{name}: {run_time} (files: {file})"),
            }
        };
        let lines = Vec::from_iter(change.list("differences").iter().map(line));
        let named = Parameters::default()
            .with("kind", &kind)
            .with("name", &name)
            .with("state", &state);
        let button = cx
            .button("Drop", "/configuration/drop", &named)
            .destructive();
        vec![
            Cell {
                note: kind,
                ..Cell::name(&name)
            },
            Cell::state(
                &state,
                if matches!(&*state, "added" | "same") {
                    "info"
                } else {
                    "warning"
                },
            ),
            match lines.is_empty() {
                true => Cell::plain(change.text("text")).styled("minor wide"),
                false => Cell {
                    note: change.text("text"),
                    ..Cell::plain(lines.join("\n")).styled("wide")
                },
            },
            Cell::buttons((may_drop && change.flag("saved")).then_some(button)),
        ]
    };
    let (total, end) = (changes.len() as u64, cx.parameters.page() * PAGE_SIZE);
    let shown = changes
        .iter()
        .zip(0..end)
        .filter(|(_, place)| place + PAGE_SIZE >= end);
    let mut table = Table {
        title: "Changes at run time".to_owned(),
        headings: Heading::texts(["Name", "State", "Values", ""]),
        rows: shown.map(|(change, _)| row(change)).collect(),
        ..Table::default()
    };
    table.paginate(cx, Some(total), end < total);
    page.add(&table);
}
