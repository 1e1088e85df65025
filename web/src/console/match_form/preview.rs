// SPDX-License-Identifier: Apache-2.0
//! The page that shows the effect of a change, as the broker has computed it, and offers to save it.

use std::collections::BTreeSet;

use askama::Template;
use hind_model::json::Json;

use super::draft::{Draft, to_text};
use super::{MatchForm, removal_label};
use crate::console::context::Context;
use crate::console::page::Page;
use crate::console::parameters::digest;
use crate::console::record::Record;
use crate::console::table::{Cell, Heading, Table};
use crate::console::widget::{Button, Html, Notice};
use crate::console::{settings, text};

/// The users that one group names.
const USERS_MAX: usize = 50;

/// The addresses and queues that change in the same way.
#[derive(Template, Debug)]
#[template(path = "effect.html")]
struct Group {
    title: String,
    names: Vec<(&'static str, String)>,
    users: Vec<Notice>,
    losses: Vec<Notice>,
    table: Option<Html>,
}

#[derive(Template, Debug)]
#[template(path = "decision.html")]
struct Decision {
    save: Button,
    back: Button,
}

/// Stands for the old and new values of an effect. It leaves out queues and users, which come and go.
pub fn fingerprint(effect: &Record) -> String {
    let changes = BTreeSet::from_iter(effect.list("groups").iter().map(|it| it.text("changes")));
    digest(&format!("{}{changes:?}", effect.text("changes"))).to_string()
}

pub fn page(cx: &Context<'_>, form: &MatchForm, draft: &Draft, effect: &Record) -> Page {
    let pattern = cx.parameters.get("match");
    let mut page = form.frame(cx, &format!("Preview of {pattern}"), None);
    add_other_changes(&mut page, draft);
    if !draft.is_stale && !cx.parameters.get("previewed").is_empty() {
        let text = "The effect has changed since the preview. Check it, and save again.";
        page.add(&Notice::new("warning", text).titled("nothing was saved"));
    }
    if !draft.is_removal {
        for warning in effect.words("warnings") {
            page.add(&Notice::new("warning", format!("{warning}.")));
        }
    }
    for group in &effect.list("groups") {
        page.add(&Group::of(cx, form, group));
    }
    for remark in remarks(form, pattern, draft, effect) {
        page.add(&Notice::new("info", remark));
    }
    page.add(&Table {
        title: "The match".to_owned(),
        empty: "Its values stay the same.".to_owned(),
        ..changes(form, effect, "not set")
    });
    page.add(&Notice::new("info", precedence(draft)).titled("after a restart or a reload"));
    let fixed = draft.parameters().with("match", pattern);
    let confirmed = fixed
        .clone()
        .with("remove", cx.parameters.get("remove"))
        .with("previewed", &fingerprint(effect));
    let label = if draft.is_removal {
        removal_label(draft)
    } else {
        "Save"
    };
    page.add(&Decision {
        save: cx.button(label, form.path, &confirmed),
        back: cx.button("Back to the form", form.path, &fixed.with("back", "yes")),
    });
    page
}

/// Shows what has happened to the match since the user's last page, if anything has.
pub fn add_other_changes(page: &mut Page, draft: &Draft) {
    if !draft.is_stale {
        return;
    }
    let text = "Another user or a reload has changed this match meanwhile. Your change now applies to its new values; check it again.";
    page.add(&Notice::new("warning", text).titled("nothing was saved"));
    let changed = draft
        .settings
        .iter()
        .filter(|it| it.was != it.current_text());
    let cell =
        |text: &String| Cell::name(if text.is_empty() { "not set" } else { text }).styled("code");
    page.add(&Table {
        title: "Changed meanwhile".to_owned(),
        headings: Heading::texts(["Name", "Was", "Now"]),
        rows: changed
            .map(|it| [&it.name, &it.was, &it.current_text()].map(cell).into())
            .collect(),
        empty: "Its values are the same, but their source or its entry in broker.xml is not."
            .to_owned(),
        ..Table::default()
    });
}

fn precedence(draft: &Draft) -> &'static str {
    match (draft.is_removal, draft.is_configured()) {
        (true, true) => {
            "broker.xml wins: its values for this match apply again at once, and so do later edits of them."
        }
        (true, false) => "The match stays removed, because broker.xml does not have it.",
        (false, true) => {
            "This change wins. It is stored in the journal of this broker and its backup, not on other nodes. \
             The same match in broker.xml, and later edits of it, are ignored until you choose Return to broker.xml."
        }
        (false, false) => {
            "This change wins, even if broker.xml gets the same match later. \
             It is stored in the journal of this broker and its backup, not on other nodes."
        }
    }
}

fn remarks(form: &MatchForm, pattern: &str, draft: &Draft, effect: &Record) -> Vec<String> {
    let (mut remarks, groups) = (Vec::new(), effect.list("groups"));
    let members = ["queueCount", "addressCount"];
    let all = members.map(|it| effect.number(it));
    if form.is_security() && pattern.contains("{clientId}") {
        remarks.push("The effect depends on each client's id, and cannot be shown.".to_owned());
    } else if all == [0, 0] {
        remarks.push("No existing address or queue changes.".to_owned());
    } else if all != members.map(|name| groups.iter().map(|it| it.number(name)).sum::<u64>()) {
        remarks.push(format!(
            "In all, {}. Only the first {} kinds of change are shown.",
            counts(effect),
            groups.len()
        ));
    }
    if form.is_security() {
        let more = if effect.flag("omitsUsers") {
            " There are more, who were not checked."
        } else {
            ""
        };
        remarks.push(format!(
            "Checked {}: you, those under Users, and those who are connected.{more} Matches with {{clientId}} are not evaluated.",
            text::counted(effect.number("userCount"), "user")
        ));
        if !draft.described.flag("securityEnabled") {
            remarks.push("Permissions have no effect while security-enabled is false.".to_owned());
        }
        return remarks;
    }
    for (name, _) in effect.members("values") {
        if !draft.is_removal
            && draft
                .settings
                .iter()
                .any(|it| it.name == name && it.text.is_empty())
        {
            remarks.push(format!("{name} stays: an empty field does not unset a history setting. Enter another value."));
        }
    }
    if effect
        .list("changes")
        .iter()
        .any(|it| it.text("name").starts_with("default-"))
    {
        remarks.push("A default-… setting applies to what is created later. Existing queues keep their attributes.".to_owned());
    }
    remarks
}

/// `12 queues and 1 address change`.
fn counts(of: &Record) -> String {
    let addresses = of.number("addressCount");
    let plural = if addresses == 1 { "" } else { "es" };
    format!(
        "{} and {} address{plural} change",
        text::counted(of.number("queueCount"), "queue"),
        text::count(addresses)
    )
}

/// The table of a record's `changes`. `absent` stands for a missing value.
fn changes(form: &MatchForm, of: &Record, absent: &str) -> Table {
    let row = |change: &Record| {
        let name = change.text("name");
        let value = |member| match change.0.get(member) {
            None | Some(Json::Null) => Cell::plain(absent).styled("minor"),
            Some(Json::List(roles)) if roles.is_empty() => Cell::plain("no role").styled("minor"),
            Some(roles @ Json::List(_)) => {
                Cell::plain(text::line(&to_text(roles), 5_000)).styled("code")
            }
            Some(value) => Cell::plain(settings::shown(&name, value)).styled("code"),
        };
        vec![
            Cell::name(&name).styled("code change"),
            value("old"),
            value("new"),
        ]
    };
    Table {
        headings: Heading::texts([
            if form.is_security() {
                "Permission"
            } else {
                "Setting"
            },
            "Now",
            "Afterwards",
        ]),
        rows: of.list("changes").iter().map(row).collect(),
        ..Table::default()
    }
}

impl Group {
    fn of(cx: &Context<'_>, form: &MatchForm, group: &Record) -> Self {
        let kinds = [
            ("Queues", "queues", "queueCount"),
            ("Addresses", "addresses", "addressCount"),
        ];
        let names = Vec::from_iter(kinds.into_iter().filter_map(|(label, member, count)| {
            let mut names =
                Vec::from_iter(group.words(member).iter().map(|it| text::short_name(it)));
            let more = group.number(count).saturating_sub(names.len() as u64);
            names.extend((more > 0).then(|| format!("and {} more", text::count(more))));
            (!names.is_empty()).then(|| (label, names.join(", ")))
        }));
        let mut all = group.list("users");
        all.sort_by_cached_key(|it| {
            (
                it.text("user") != cx.visit.user,
                it.words("loses").is_empty(),
            )
        });
        let mut users = Vec::from_iter(all.iter().take(USERS_MAX).map(|it| user_notice(cx, it)));
        if all.len() > USERS_MAX {
            users.push(Notice::new(
                "warning",
                format!(
                    "Further users whose permissions change: {}.",
                    all.len() - USERS_MAX
                ),
            ));
        }
        let loss = |text| Notice::new("warning", format!("Afterwards each such address {text}."));
        let table = changes(form, group, "none");
        Self {
            title: if names.is_empty() {
                "An address of this match would change".to_owned()
            } else {
                counts(group)
            },
            names,
            users,
            losses: group.words("losses").into_iter().map(loss).collect(),
            table: (!table.rows.is_empty()).then(|| Html::of(&table)),
        }
    }
}

fn user_notice(cx: &Context<'_>, of: &Record) -> Notice {
    let who = match of.text("user") {
        user if user == cx.visit.user => format!("Your user {}", text::name(&user)),
        user if user.is_empty() => "An anonymous client".to_owned(),
        user => format!("The user {}", text::name(&user)),
    };
    let verbs = ["loses", "gains"]
        .into_iter()
        .filter(|verb| !of.words(verb).is_empty());
    let what = Vec::from_iter(verbs.map(|verb| format!("{verb} {}", of.words(verb).join(", "))));
    let tone = if of.words("loses").is_empty() {
        "info"
    } else {
        "warning"
    };
    Notice::new(tone, format!("{who} {}.", what.join(" and ")))
}
