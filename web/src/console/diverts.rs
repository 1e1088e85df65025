// SPDX-License-Identifier: Apache-2.0
//! The list of diverts.

use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource};

use super::context::Context;
use super::operations;
use super::page::Page;
use super::record::Record;
use super::table::{Cell, Heading, Table};
use super::widget::{Link, Tag};

const ATTRIBUTES: [&str; 6] = [
    "Address",
    "ForwardingAddress",
    "Filter",
    "Exclusive",
    "RoutingType",
    "RetroactiveResource",
];

/// The page.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let (broker, mut rows) = (Resource::broker(), Vec::new());
    let may_delete = cx.may(&broker, "destroyDivert");
    let pass = cx.management.for_each(Kind::Divert, &ATTRIBUTES, |divert| {
        let of = Record(Json::object(ATTRIBUTES.into_iter().zip(divert.values)));
        rows.push(row(cx, &divert.name, &of, may_delete));
    });
    pass.await?;
    let mut page = Page::new("/diverts", "Diverts");
    if cx.may(&broker, "createDivert") {
        let url = operations::url_of(cx, &broker, "createDivert", 7);
        page.links.push(Link::new("New divert", url));
    }
    let table = Table {
        headings: Heading::texts(["Name", "From", "To", "Filter", "Routing type", ""]),
        rows,
        empty:
            "There are no diverts. A divert copies or moves the messages of one address to another."
                .to_owned(),
        ..Table::default()
    };
    table.add_searched(cx, &mut page, Vec::new());
    Ok(page)
}

fn row(cx: &Context<'_>, name: &str, of: &Record, may_delete: bool) -> Vec<Cell> {
    let is_internal = of.flag("RetroactiveResource");
    let tags = Tag::those([
        (of.flag("Exclusive"), "exclusive", "info"),
        (!of.flag("Exclusive"), "copies", ""),
        (is_internal, "retroactive", ""),
    ]);
    let address = of.text("Address");
    let fixed = cx.returning().with("divert", name);
    let delete = cx.button("Delete", "/divert/delete", &fixed).destructive();
    vec![
        Cell::name(name).tagged(tags),
        Cell::name(&address).linked(cx.url_of("/address", &address)),
        Cell::name(&of.text("ForwardingAddress")),
        Cell::name(&of.text("Filter")).styled("code"),
        Cell::plain(of.text("RoutingType").to_lowercase()).styled("minor"),
        Cell::buttons((may_delete && !is_internal).then_some(delete)),
    ]
}
