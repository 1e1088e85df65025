// SPDX-License-Identifier: Apache-2.0
//! The users of the properties files, and the permissions of their roles.

use std::collections::BTreeMap;

use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Resource};

use super::context::Context;
use super::match_form::PERMISSIONS;
use super::page::Page;
use super::parameters::{LINKED_MAX, Parameters};
use super::record::Record;
use super::settings::omitted;
use super::table::{Cell, Heading, Table};
use super::text;
use super::widget::{Link, Notice};

fn frame(cx: &Context<'_>) -> Page {
    let mut page = Page::new("/users", "Users and roles");
    let tab =
        |(label, path): (&str, &str)| Link::new(label, cx.plain_url(path)).current(path == cx.path);
    page.tabs = [("Users", "/users"), ("Permissions", "/permissions")]
        .map(tab)
        .into();
    page
}

/// The notice of a change of users. In a pair it is a warning.
pub fn outcome(cx: &Context<'_>, done: &str) -> Notice {
    let Some(pair) = &cx.visit.status.pair else {
        return Notice::new("good", done);
    };
    let peer = pair
        .peer_address
        .as_deref()
        .map(|it| format!(" at {}", text::name(it)))
        .unwrap_or_default();
    let text = format!(
        "{done} This applies to this broker only. After a failover, the files of the other broker{peer} apply; make the same \
         change there with `hind user`."
    );
    Notice::new("warning", text)
}

/// The users with their roles.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = frame(cx);
    let users = match cx.ask("listUser", vec![Json::Null]).await {
        Ok(users) => Record::items(&users.0),
        // The users may be in LDAP, or in certificates.
        Err(fault) if fault.cause == Cause::Failed => {
            let text = format!("The users cannot be listed: {}", fault.message);
            page.add(&Notice::new("info", text::line(&text, 1_000)));
            return Ok(page);
        }
        Err(fault) => return Err(fault),
    };
    let may = |operation| cx.may(&Resource::broker(), operation);
    if may("addUser") {
        page.links
            .push(Link::new("New user", cx.plain_url("/user/new")));
    }
    let (may_reset, may_remove) = (may("resetUser"), may("removeUser"));
    let row = |user: &Record| {
        let (name, roles) = (user.text("username"), user.words("roles").join(", "));
        let named = Parameters::default().with("user", &name);
        let remove = cx.button("Remove", "/user/remove", &named).destructive();
        let mut cell = Cell::name(&name);
        if may_reset && name.len() + roles.len() <= LINKED_MAX {
            cell = cell.linked(cx.url("/user/change", &named.with("roles", &roles)));
        }
        vec![
            cell,
            Cell::plain(text::line(&roles, 1_000)).styled("wide"),
            Cell::buttons(may_remove.then_some(remove)),
        ]
    };
    let table = Table {
        headings: Heading::texts(["User", "Roles", ""]),
        rows: users.iter().map(row).collect(),
        empty: "The users file is empty.".to_owned(),
        ..Table::default()
    };
    table.add_searched(cx, &mut page, Vec::new());
    Ok(page)
}

/// The security settings: what each role may do on each match.
pub async fn permissions(cx: &Context<'_>) -> Result<Page, Fault> {
    let listing = cx.ask("listSecuritySettings", Vec::new()).await?;
    let mut page = frame(cx);
    page.links.extend(PERMISSIONS.new_link(cx));
    let omitted = omitted(&listing);
    if !omitted.is_empty() {
        page.add(&Notice::new("info", format!("{omitted} are shown.")));
    }
    let mut table = table(cx, &listing.list("matches"));
    "There are no security settings.".clone_into(&mut table.empty);
    table.add_searched(cx, &mut page, Vec::new());
    Ok(page)
}

/// The permissions on an address. Security settings do not merge: the most specific match alone applies.
pub async fn permissions_on(cx: &Context<'_>, address: &str) -> Result<Table, Fault> {
    let listing = cx.ask("listSecuritySettings", vec![address.into()]).await?;
    let mut matches = listing.list("matches");
    matches.truncate(1);
    Ok(Table {
        title: "Permissions".to_owned(),
        empty: "No security setting matches this address.".to_owned(),
        ..table(cx, &matches)
    })
}

fn table(cx: &Context<'_>, matches: &[Record]) -> Table {
    let mut rows = Vec::new();
    for of in matches {
        let mut by_role = BTreeMap::<String, Vec<String>>::new();
        for (permission, roles) in of.members("values") {
            for role in Record::items(&roles) {
                by_role
                    .entry(role.0.to_word())
                    .or_default()
                    .push(permission.clone());
            }
        }
        if by_role.is_empty() {
            let nothing = Cell::plain("No role has a permission.").styled("minor wide");
            rows.push(vec![PERMISSIONS.cell(cx, of), Cell::plain("–"), nothing]);
        }
        rows.extend(by_role.iter().map(|(role, permissions)| {
            let permissions = Cell::plain(permissions.join(", ")).styled("wide");
            vec![PERMISSIONS.cell(cx, of), Cell::name(role), permissions]
        }));
    }
    Table {
        headings: Heading::texts(["Match", "Role", "May"]),
        rows,
        ..Table::default()
    }
}
