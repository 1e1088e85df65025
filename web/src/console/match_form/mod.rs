// SPDX-License-Identifier: Apache-2.0
//! The forms that add, change and remove the address settings or the permissions of one match.
//!
//! A change is saved only from its preview, and only while the match and the effect are as the preview has shown them.

mod draft;
mod preview;

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Resource};
use http::StatusCode;

use super::change::Outcome;
use super::context::{Context, invalid};
use super::field::{Field, Fields, Input, field};
use super::page::Page;
use super::parameters::{LINKED_MAX, Parameters};
use super::record::Record;
use super::settings::match_cell;
use super::table::Cell;
use super::text;
use super::widget::{Link, Notice};
use draft::{Draft, Setting};

pub const SETTINGS_PATH: &str = "/settings/change";
pub const PERMISSIONS_PATH: &str = "/permissions/change";

/// What differs between the two forms.
#[derive(Debug)]
pub struct MatchForm {
    path: &'static str,
    section: &'static str,
    /// The page of all matches, and its title.
    list: &'static str,
    title: &'static str,
    hint: &'static str,
    explain: &'static str,
    add: &'static str,
    remove: &'static str,
}

pub const SETTINGS: MatchForm = MatchForm {
    path: SETTINGS_PATH,
    section: "/settings",
    list: "/settings",
    title: "Address settings",
    hint: "An empty field takes its value from a wider match, or the default. A size is in bytes, or has a unit \
           as in 512K, 10M or 2G. -1 is no limit, and \"\" is an empty text.",
    explain: "explainAddressSettings",
    add: "addAddressSettings",
    remove: "removeAddressSettings",
};

pub const PERMISSIONS: MatchForm = MatchForm {
    path: PERMISSIONS_PATH,
    section: "/users",
    list: "/permissions",
    title: "Permissions",
    hint: "Enter the roles that have each permission, separated by commas. Only the most specific match of an address applies, \
           so an empty field grants the permission to no role.",
    explain: "explainSecuritySettings",
    add: "addSecuritySettings",
    remove: "removeSecuritySettings",
};

const MATCH: &[Field] = &[field(
    "match",
    "Match",
    Input::Required,
    "An address, or a pattern such as orders.#",
)];

#[derive(Template, Debug)]
#[template(path = "match_form.html")]
struct View<'a> {
    action: String,
    token: &'a str,
    fixed: String,
    hint: &'static str,
    /// Those that are shown at once, and the others.
    settings: [Vec<&'a Setting>; 2],
}

/// The form of a match, or the question for it.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let form = MatchForm::of(cx);
    if cx.parameters.get("match").is_empty() {
        return Ok(form.question(cx, None));
    }
    match form.describe(cx).await {
        Ok(described) => Ok(form.editor(cx, &Draft::opened(described), None)),
        Err(fault) if fault.cause == Cause::Failed => Ok(form.question(cx, Some(&fault))),
        Err(fault) => Err(fault),
    }
}

/// Previews a change, saves it, or returns to its form.
pub async fn post(cx: &Context<'_>) -> Result<Outcome, Fault> {
    let form = MatchForm::of(cx);
    let draft = Draft::posted(form.describe(cx).await?, &cx.parameters);
    let editor = |error| Ok(Outcome::Page(Box::new(form.editor(cx, &draft, error))));
    if !cx.parameters.get("back").is_empty() {
        return editor(None);
    }
    match form.preview_or_save(cx, &draft).await {
        Err(fault) if fault.cause == Cause::Failed => editor(Some(&fault)),
        outcome => outcome,
    }
}

impl MatchForm {
    fn of(cx: &Context<'_>) -> &'static Self {
        if cx.path == SETTINGS_PATH {
            &SETTINGS
        } else {
            &PERMISSIONS
        }
    }

    fn is_security(&self) -> bool {
        self.path == PERMISSIONS_PATH
    }

    /// The link to a new match, if the user may add one.
    pub fn new_link(&self, cx: &Context<'_>) -> Option<Link> {
        cx.may(&Resource::broker(), self.add)
            .then(|| Link::new("New match", cx.plain_url(self.path)))
    }

    /// The pattern of a listed match, which leads to its form if the user may change it.
    pub fn cell(&self, cx: &Context<'_>, of: &Record) -> Cell {
        let pattern = of.text("match");
        match pattern.len() <= LINKED_MAX && cx.may(&Resource::broker(), self.add) {
            true => match_cell(of)
                .linked(cx.url(self.path, &Parameters::default().with("match", &pattern))),
            false => match_cell(of),
        }
    }

    async fn describe(&self, cx: &Context<'_>) -> Result<Record, Fault> {
        let pattern = cx.parameters.get("match");
        if pattern.trim().is_empty() || pattern.len() > LINKED_MAX {
            return Err(invalid(format!(
                "Enter a match of 1 to {LINKED_MAX} bytes."
            )));
        }
        cx.ask(self.explain, vec![pattern.into()]).await
    }

    fn frame(&self, cx: &Context<'_>, title: &str, error: Option<&Fault>) -> Page {
        let mut page = Page::new(self.section, text::name(title));
        page.parent = Some(Link::new(self.title, cx.plain_url(self.list)));
        if let Some(error) = error {
            page.status = StatusCode::UNPROCESSABLE_ENTITY;
            page.add(&Notice::failure(&error.message));
        }
        page
    }

    fn question(&self, cx: &Context<'_>, error: Option<&Fault>) -> Page {
        let mut page = self.frame(cx, "New match", error);
        page.add(&Fields {
            token: None,
            ..Fields::posted(cx, cx.plain_url(self.path), MATCH, "Continue")
        });
        page
    }

    fn editor(&self, cx: &Context<'_>, draft: &Draft, error: Option<&Fault>) -> Page {
        let pattern = cx.parameters.get("match");
        let mut page = self.frame(cx, pattern, error);
        let fixed = draft.baseline().with("match", pattern);
        preview::add_other_changes(&mut page, draft);
        let origin = match (draft.is_stored(), draft.is_configured()) {
            (true, true) => {
                "This match was changed at run time, so what broker.xml has for it is ignored."
            }
            (true, false) => "This match was added at run time. It is not in broker.xml.",
            (false, true) => {
                "This match is from broker.xml. You can override it here, and remove it only there."
            }
            (false, false) if self.is_security() => {
                "This match is new. It starts with the permissions of the next wider match."
            }
            (false, false) => "This match is new.",
        };
        page.add(&Notice::new("info", origin));
        if draft.is_stored() && cx.may(&Resource::broker(), self.remove) {
            page.buttons.push(cx.button(
                removal_label(draft),
                self.path,
                &fixed.clone().with("remove", "yes"),
            ));
        }
        let (shown, others) = draft.settings.iter().partition(|it| it.is_prominent());
        page.add(&View {
            action: cx.plain_url(self.path),
            token: cx.visit.token,
            fixed: fixed.encode(),
            hint: self.hint,
            settings: [shown, others],
        });
        page
    }

    async fn preview_or_save(&self, cx: &Context<'_>, draft: &Draft) -> Result<Outcome, Fault> {
        let pattern = cx.parameters.get("match");
        if draft.is_removal && !draft.is_stored() {
            return Err(invalid("This match has no run-time settings to remove."));
        }
        let values = (!draft.is_removal)
            .then(|| draft.to_json())
            .transpose()?
            .map(|it| Json::from(it.to_string()));
        let mut with = vec![pattern.into(), values.clone().into()];
        if self.is_security() {
            with.push(users(cx).await);
        }
        let effect = cx.ask(self.explain, with).await?;
        if draft.is_stale || cx.parameters.get("previewed") != preview::fingerprint(&effect) {
            return Ok(Outcome::Page(Box::new(preview::page(
                cx, self, draft, &effect,
            ))));
        }
        let (operation, done) = match values {
            Some(_) => (self.add, "Saved the"),
            None => (self.remove, "Removed the run-time"),
        };
        let with = [Some(pattern.into()), values, Some(draft.revision().into())];
        cx.management
            .invoke(
                &Resource::broker(),
                operation,
                with.into_iter().flatten().collect(),
            )
            .await?;
        let done = format!(
            "{done} {} of {}.",
            self.title.to_lowercase(),
            text::name(pattern)
        );
        Ok(Outcome::Redirect(
            cx.plain_url(self.list),
            Notice::new("good", done),
        ))
    }
}

fn removal_label(draft: &Draft) -> &'static str {
    if draft.is_configured() {
        "Return to broker.xml"
    } else {
        "Remove"
    }
}

/// The caller, and the users of the properties files if there are such and the caller may list them.
async fn users(cx: &Context<'_>) -> Json {
    let identity = &cx.management.caller.identity;
    let roles = Vec::from_iter(identity.roles.iter().map(String::as_str));
    let mut users = vec![Json::object([
        ("username", (&identity.user).into()),
        ("roles", roles.into()),
    ])];
    if cx.may(&Resource::broker(), "listUser")
        && let Ok(Record(Json::List(listed))) = cx.ask("listUser", vec![Json::Null]).await
    {
        users.extend(listed);
    }
    Json::List(users)
}
