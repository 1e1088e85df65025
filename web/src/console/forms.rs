// SPDX-License-Identifier: Apache-2.0
//! The forms that create a queue, an address or a user, and send a message. A form that fails is shown again as it was filled in.

use hind_model::address::name::split_fqqn;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};
use hind_model::message;
use http::StatusCode;

use super::change::Outcome;
use super::context::{Context, invalid, path_of};
use super::field::{Field, Fields, Input, field};
use super::page::Page;
use super::record::Record;
use super::widget::{Link, Notice};
use super::{addresses, queues, text, users};

/// A form.
#[derive(Clone, Copy, Debug)]
pub enum Form {
    NewQueue,
    NewAddress,
    NewUser,
    ChangedUser,
    /// Sends to a queue or an address.
    Send(Kind),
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

const USER_NAME: Field = field("user", "Name", Input::Required, "");
const ROLES: Field = field("roles", "Roles", Input::Required, "Separated by commas.");
const NEW_USER: &[Field] = &[
    USER_NAME,
    field(
        "password",
        "Password",
        Input::Secret,
        "It is stored as a hash.",
    ),
    ROLES,
];
const CHANGED_USER: &[Field] = &[
    USER_NAME,
    field(
        "password",
        "New password",
        Input::Secret,
        "The password stays if this is empty.",
    ),
    ROLES,
];

impl Form {
    /// The form at a path.
    pub fn at(path: &str) -> Option<Self> {
        Some(match path {
            "/queue/new" => Self::NewQueue,
            "/address/new" => Self::NewAddress,
            "/user/new" => Self::NewUser,
            "/user/change" => Self::ChangedUser,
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
            Self::NewUser => (
                creating("/users", "Users", "New user"),
                NEW_USER,
                "Create user",
            ),
            Self::ChangedUser => (
                creating("/users", "Users", "Change a user"),
                CHANGED_USER,
                "Save",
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
        page.add(&Fields::posted(cx, action, fields, submit));
        Ok(page)
    }

    /// Carries out what was entered.
    pub async fn post(self, cx: &Context<'_>) -> Result<Outcome, Fault> {
        let result = match self {
            Self::NewQueue => create_queue(cx).await,
            Self::NewAddress => create_address(cx).await,
            Self::NewUser => save_user(cx, "addUser", "Created").await,
            Self::ChangedUser => save_user(cx, "resetUser", "Changed").await,
            Self::Send(kind) => send(cx, kind).await,
        };
        match result {
            Ok((url, done)) if matches!(self, Self::NewUser | Self::ChangedUser) => {
                Ok(Outcome::Redirect(url, users::outcome(cx, &done)))
            }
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

/// Adds a user, or changes one.
async fn save_user(cx: &Context<'_>, operation: &str, done: &str) -> Done {
    let name = required(cx, "user")?;
    let password = Some(cx.parameters.get("password")).filter(|it| !it.is_empty());
    if password.is_none() && operation == "addUser" {
        return Err(invalid("Enter a password."));
    }
    let roles = cx.parameters.get("roles").split(',').map(str::trim);
    let roles = Vec::from_iter(roles.filter(|it| !it.is_empty())).join(",");
    if roles.is_empty() {
        return Err(invalid("Enter at least one role."));
    }
    let with = vec![name.into(), password.into(), roles.into(), false.into()];
    cx.management
        .invoke(&Resource::broker(), operation, with)
        .await?;
    Ok((
        cx.plain_url("/users"),
        format!("{done} {}.", text::name(name)),
    ))
}

/// Reads one `name=value` from each line.
pub fn properties(lines: &str) -> Result<Vec<(&str, &str)>, Fault> {
    let lines = lines.lines().filter(|line| !line.trim().is_empty());
    let properties = lines.map(|line| match line.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => Ok((name.trim(), value.trim())),
        _ => Err(invalid(format!("Write the property {line} as name=value."))),
    });
    properties.collect()
}

async fn send(cx: &Context<'_>, kind: Kind) -> Done {
    let target = cx.subject(kind).await?;
    let properties = properties(cx.parameters.get("properties"))?.into_iter();
    let body = cx.parameters.get("body");
    let (body_kind, body) = match cx.parameters.get("type") {
        "bytes" => (message::Kind::Bytes, body.split_whitespace().collect()),
        // A browser sends every line break as CR LF.
        _ => (message::Kind::Text, body.replace("\r\n", "\n")),
    };
    let with = vec![
        Json::object(properties.map(|(name, value)| (name, value.into()))),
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
