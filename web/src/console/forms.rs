// SPDX-License-Identifier: Apache-2.0
//! The forms that create a queue or an address and send a message. A form that fails is shown again as it was filled in.

use askama::Template;
use hind_model::address::name::split_fqqn;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};
use hind_model::message;
use http::StatusCode;

use super::change::Outcome;
use super::context::{Context, invalid, path_of};
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::widget::{Link, Notice};
use super::{addresses, queues, text};

/// A form.
#[derive(Clone, Copy, Debug)]
pub enum Form {
    NewQueue,
    NewAddress,
    /// Sends to a queue or an address.
    Send(Kind),
}

#[derive(Debug)]
struct Field {
    name: &'static str,
    label: &'static str,
    hint: &'static str,
    input: Input,
}

#[derive(Debug)]
enum Input {
    Required,
    Optional,
    /// With this many rows.
    Lines(u8),
    /// Values and labels; the first is the default.
    Choice(&'static [(&'static str, &'static str)]),
}

const fn field(name: &'static str, label: &'static str, input: Input, hint: &'static str) -> Field {
    Field {
        name,
        label,
        hint,
        input,
    }
}

const ANYCAST: (&str, &str) = ("ANYCAST", "Anycast: each message goes to one queue");
const MULTICAST: (&str, &str) = ("MULTICAST", "Multicast: each message goes to every queue");
const DURABLE: Field = field(
    "durable",
    "Durability",
    Input::Choice(&[
        ("true", "Durable: survives a restart"),
        ("false", "Not durable"),
    ]),
    "",
);

const NEW_QUEUE: &[Field] = &[
    field("queue", "Name", Input::Required, ""),
    field(
        "address",
        "Address",
        Input::Optional,
        "The queue's name if it is empty. A missing address is created.",
    ),
    field(
        "routing",
        "Routing type",
        Input::Choice(&[ANYCAST, MULTICAST]),
        "",
    ),
    DURABLE,
    field(
        "filter",
        "Filter",
        Input::Optional,
        "The queue takes only messages that match, such as region = 'EU'.",
    ),
];

const NEW_ADDRESS: &[Field] = &[
    field("address", "Name", Input::Required, ""),
    field(
        "routing",
        "Routing type",
        Input::Choice(&[ANYCAST, MULTICAST, ("ANYCAST,MULTICAST", "Both")]),
        "",
    ),
];

const SEND: &[Field] = &[
    field("body", "Body", Input::Lines(10), ""),
    field(
        "type",
        "Type",
        Input::Choice(&[
            ("text", "Text"),
            ("bytes", "Bytes, with the body in base64"),
        ]),
        "",
    ),
    field(
        "properties",
        "Properties",
        Input::Lines(3),
        "One name=value on each line. The values are strings.",
    ),
    DURABLE,
];

#[derive(Template, Debug)]
#[template(path = "form.html")]
struct View<'a> {
    action: String,
    token: &'a str,
    fields: &'static [Field],
    values: &'a Parameters,
    submit: &'static str,
}

impl View<'_> {
    fn is_chosen(&self, field: &str, value: &str) -> bool {
        self.values.get(field) == value
    }
}

impl Form {
    /// The form at a path.
    pub fn at(path: &str) -> Option<Self> {
        Some(match path {
            "/queue/new" => Self::NewQueue,
            "/address/new" => Self::NewAddress,
            "/queue/send" => Self::Send(Kind::Queue),
            "/address/send" => Self::Send(Kind::Address),
            _ => return None,
        })
    }

    /// The page, with the error of the attempt that has just failed.
    pub async fn page(self, cx: &Context<'_>, error: Option<&Fault>) -> Result<Page, Fault> {
        let creating = |section, parent: &str, title: &str| Page {
            parent: Some(Link::new(parent, cx.plain_url(section))),
            ..Page::new(section, title)
        };
        let mut action = cx.plain_url(cx.path);
        let (mut page, fields, submit) = match self {
            Self::NewQueue => (
                creating("/queues", "Queues", "New queue"),
                NEW_QUEUE,
                "Create queue",
            ),
            Self::NewAddress => (
                creating("/addresses", "Addresses", "New address"),
                NEW_ADDRESS,
                "Create address",
            ),
            Self::Send(kind) => {
                let target = cx.subject(kind).await?;
                action = cx.url_of(cx.path, &target.name);
                let (page, _) = match kind {
                    Kind::Address => addresses::frame(cx, &target).await?,
                    _ => queues::frame(cx, &target).await?,
                };
                (page, SEND, "Send message")
            }
        };
        if let Some(error) = error {
            page.status = StatusCode::UNPROCESSABLE_ENTITY;
            page.add(&Notice::failure(&error.message));
        }
        page.add(&View {
            action,
            token: cx.visit.token,
            fields,
            values: &cx.parameters,
            submit,
        });
        Ok(page)
    }

    /// Carries out what was entered.
    pub async fn post(self, cx: &Context<'_>) -> Result<Outcome, Fault> {
        let result = match self {
            Self::NewQueue => create_queue(cx).await,
            Self::NewAddress => create_address(cx).await,
            Self::Send(kind) => send(cx, kind).await,
        };
        match result {
            Ok((url, done)) => Ok(Outcome::Redirect(url, Notice::new("good", done))),
            Err(fault) if fault.cause == Cause::Failed => {
                Ok(Outcome::Page(Box::new(self.page(cx, Some(&fault)).await?)))
            }
            Err(fault) => Err(fault),
        }
    }
}

/// The next page's URL, and what it reports.
type Done = Result<(String, String), Fault>;

fn required<'a>(cx: &'a Context<'_>, field: &str) -> Result<&'a str, Fault> {
    let name = Some(cx.parameters.get(field).trim()).filter(|name| !name.is_empty());
    name.ok_or_else(|| invalid("Enter a name."))
}

async fn create_queue(cx: &Context<'_>) -> Done {
    let name = required(cx, "queue")?;
    let mut members = vec![
        ("name", name.into()),
        ("address", required(cx, "address").unwrap_or(name).into()),
        ("routing-type", cx.parameters.get("routing").into()),
        ("durable", (cx.parameters.get("durable") != "false").into()),
        ("auto-create-address", true.into()),
    ];
    members.extend(
        required(cx, "filter")
            .ok()
            .map(|filter| ("filter-string", filter.into())),
    );
    let with = vec![Json::object(members).to_string().into(), false.into()];
    let created = cx
        .management
        .invoke(&Resource::broker(), "createQueue", with)
        .await?;
    // The broker splits a name such as `address::queue`.
    let name = Record::parse(&created)?.text("name");
    let name = split_fqqn(&name).1.unwrap_or(&name);
    Ok((
        cx.url_of("/queue", name),
        format!("Created {}.", text::name(name)),
    ))
}

async fn create_address(cx: &Context<'_>) -> Done {
    let name = required(cx, "address")?;
    let with = vec![name.into(), cx.parameters.get("routing").into()];
    cx.management
        .invoke(&Resource::broker(), "createAddress", with)
        .await?;
    Ok((
        cx.url_of("/address", name),
        format!("Created {}.", text::name(name)),
    ))
}

async fn send(cx: &Context<'_>, kind: Kind) -> Done {
    let target = cx.subject(kind).await?;
    let mut properties = Vec::new();
    for line in cx
        .parameters
        .get("properties")
        .lines()
        .filter(|line| !line.trim().is_empty())
    {
        let property = line
            .split_once('=')
            .filter(|(name, _)| !name.trim().is_empty());
        let (name, value) =
            property.ok_or_else(|| invalid(format!("Write the property {line} as name=value.")))?;
        properties.push((name.trim(), value.trim().into()));
    }
    let body = cx.parameters.get("body");
    let (body_kind, body) = match cx.parameters.get("type") {
        "bytes" => (message::Kind::Bytes, body.split_whitespace().collect()),
        // A browser sends every line break as CR LF.
        _ => (message::Kind::Text, body.replace("\r\n", "\n")),
    };
    let with = vec![
        Json::object(properties),
        (body_kind as u8).into(),
        body.into(),
        (cx.parameters.get("durable") != "false").into(),
        Json::Null,
        Json::Null,
        true.into(),
    ];
    let id = cx.management.invoke(&target, "sendMessage", with).await?;
    let path = if kind == Kind::Queue {
        "/messages"
    } else {
        path_of(kind)
    };
    Ok((
        cx.url_of(path, &target.name),
        format!("Sent message {}.", id.to_word()),
    ))
}
