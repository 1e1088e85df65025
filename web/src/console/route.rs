// SPDX-License-Identifier: Apache-2.0
//! The answer of `hind route`: what would happen to a message. Nothing is sent.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault};
use http::StatusCode;

use super::context::{Context, invalid};
use super::field::{Field, Fields, Input, field};
use super::forms::properties;
use super::page::Page;
use super::parameters::{LINKED_MAX, Parameters};
use super::record::Record;
use super::widget::{Html, Link, Notice};
use super::{prose, text};

/// Deeper steps are shown at this depth.
const DEPTH_MAX: u64 = 32;

const FIELDS: &[Field] = &[
    field("address", "Address", Input::Required, "Or address::queue."),
    field(
        "properties",
        "Properties",
        Input::Lines(3),
        "One name=value on each line. Put a number, true or false in quotes to make it a string.",
    ),
    field(
        "routing",
        "Routing type",
        Input::Choice(&[
            ("", "Not set"),
            ("ANYCAST", "Anycast, as to a JMS queue"),
            ("MULTICAST", "Multicast, as to a JMS topic"),
        ]),
        "",
    ),
    field(
        "user",
        "User",
        Input::Optional,
        "Checks this user's permissions.",
    ),
    field(
        "durable",
        "Durability",
        Input::Choice(&[("", "Durable"), ("false", "Not durable")]),
        "",
    ),
    field(
        "priority",
        "Priority",
        Input::Optional,
        "0 to 9; 4 if it is empty.",
    ),
];

/// The form beside its result.
#[derive(Template, Debug)]
#[template(path = "route.html")]
struct View {
    form: Html,
    outcome: Option<Notice>,
    steps: Option<Html>,
    notes: Vec<Html>,
}

/// The steps of one depth.
#[derive(Template, Debug)]
#[template(path = "steps.html")]
struct Steps {
    steps: Vec<RouteItem>,
}

#[derive(Debug)]
struct RouteItem {
    /// The style, the sign, and its meaning.
    mark: (&'static str, &'static str, &'static str),
    kind: String,
    name: String,
    url: Option<String>,
    text: Html,
    below: Option<Html>,
}

/// The link to the route of a message to an address, if the name fits into one.
pub fn link(cx: &Context<'_>, address: &str, routing: &str) -> Option<Link> {
    let message = Parameters::default()
        .with("address", address)
        .with("routing", routing);
    (address.len() <= LINKED_MAX).then(|| Link::new("Route", cx.url("/route", &message)))
}

/// The page.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let mut page = Page::new("/route", "Route");
    let form = Fields {
        token: None,
        ..Fields::posted(cx, cx.plain_url("/route"), FIELDS, "Show the route")
    };
    let mut view = View {
        form: Html::of(&form),
        outcome: None,
        steps: None,
        notes: Vec::new(),
    };
    if !cx.parameters.get("address").is_empty() {
        match ask(cx).await {
            Ok(route) => {
                view.outcome = Some(outcome(&route));
                view.steps = tree(cx, &route.list("steps"));
                view.notes = route.notes();
            }
            Err(fault) if fault.cause == Cause::Failed => {
                page.status = StatusCode::UNPROCESSABLE_ENTITY;
                view.outcome = Some(Notice::failure(&fault.message));
            }
            Err(fault) => return Err(fault),
        }
    }
    page.add(&view);
    Ok(page)
}

async fn ask(cx: &Context<'_>) -> Result<Record, Fault> {
    let given = |key| Some(cx.parameters.get(key).trim()).filter(|it| !it.is_empty());
    let properties = properties(cx.parameters.get("properties"))?.into_iter();
    let mut options = vec![
        (
            "properties",
            Json::object(properties.map(|(name, value)| (name, typed(value)))),
        ),
        ("routingType", given("routing").into()),
        ("user", given("user").into()),
        ("durable", (given("durable") != Some("false")).into()),
    ];
    if let Some(priority) = given("priority") {
        let priority = priority.parse::<u8>().ok().filter(|it| *it <= 9);
        let priority = priority.ok_or_else(|| invalid("A priority is a number from 0 to 9."))?;
        options.push(("priority", priority.into()));
    }
    let options = Json::object(options).to_string();
    let with = vec![cx.parameters.get("address").into(), options.into()];
    cx.ask("explainRoute", with).await
}

/// A property's value as `hind route --property` reads it.
fn typed(value: &str) -> Json {
    let unquoted = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    match (unquoted('\'').or_else(|| unquoted('"')), Json::parse(value)) {
        (Some(text), _) => text.into(),
        (None, Ok(plain @ (Json::Number(_) | Json::Fraction(_) | Json::Flag(_)))) => plain,
        _ => value.into(),
    }
}

fn outcome(route: &Record) -> Notice {
    let outcome = route.text("outcome");
    let tone = match &*outcome {
        "routed" => "good",
        "refused" => "bad",
        _ => "warning",
    };
    Notice::new(tone, text::line(&route.text("summary"), 2_000)).titled(&outcome)
}

/// Nests each step under the last one before it that is less deep.
fn tree(cx: &Context<'_>, mut rest: &[Record]) -> Option<Html> {
    let depth = |step: &Record| step.number("depth").min(DEPTH_MAX);
    let mut steps = Vec::new();
    while let [first, others @ ..] = rest {
        let deeper = others.iter().take_while(|it| depth(it) > depth(first));
        let below;
        (below, rest) = others.split_at(deeper.count());
        steps.push(RouteItem::new(cx, first, tree(cx, below)));
    }
    (!steps.is_empty()).then(|| Html::of(&Steps { steps }))
}

impl RouteItem {
    fn new(cx: &Context<'_>, step: &Record, below: Option<Html>) -> Self {
        let (kind, name) = (step.text("kind"), step.text("name"));
        let searched = |path| cx.url(path, &Parameters::default().with("q", &name));
        Self {
            mark: match step.0.get("passes").and_then(Json::as_flag) {
                Some(true) => ("good", "✓", "Yes"),
                Some(false) => ("", "✕", "No"),
                None => ("info", "?", "Perhaps"),
            },
            url: match &*kind {
                "queue" => Some(cx.url_of("/queue", &name)),
                "divert" if name.len() <= LINKED_MAX => Some(searched("/diverts")),
                "bridge" if name.len() <= LINKED_MAX => Some(searched("/bridges")),
                _ => None,
            },
            kind: kind.replace('-', " "),
            name: text::name(&name),
            text: prose::statement(&text::line(&step.text("text"), 1_000)),
            below,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_a_number_or_a_boolean_unless_it_is_quoted() {
        let values = ["5", "-1.5", "true", "'5'", "\"true\"", "EU", "null", "'"].map(typed);
        assert_eq!(
            Json::List(values.into()).to_string(),
            r#"[5,-1.5,true,"5","true","EU","null","'"]"#
        );
    }
}
