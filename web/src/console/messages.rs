// SPDX-License-Identifier: Apache-2.0
//! Browsing a queue, and the page of one message.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};
use hind_model::message::properties::ORIGINAL_QUEUE;
use http::StatusCode;

use super::body::Body;
use super::context::{Context, invalid};
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, PAGE_SIZE, Search, Table};
use super::widget::{Columns, Facts, Html, Link, Notice, Tag};
use super::{queues, text};

/// The form that retries, moves or deletes messages.
#[derive(Template, Debug)]
#[template(path = "message_actions.html")]
struct Actions<'a> {
    base: &'a str,
    token: &'a str,
    fixed: String,
    /// The label of the choice "all messages", on a page that has several.
    all: Option<&'static str>,
    may_retry: bool,
    may_move: bool,
    may_delete: bool,
}

#[derive(Template, Debug)]
#[template(path = "body.html")]
struct BodyView {
    formats: Vec<Link>,
    notice: String,
    content: String,
}

/// A page of a queue's messages.
pub async fn list(cx: &Context<'_>) -> Result<Page, Fault> {
    let queue = cx.subject(Kind::Queue).await?;
    let (mut page, of) = queues::frame(cx, &queue).await?;
    let (state, filter) = (cx.parameters.get("state"), cx.parameters.get("q").trim());
    let (delivering, scheduled) = (of.number("DeliveringCount"), of.number("ScheduledCount"));
    let ready = of
        .number("MessageCount")
        .saturating_sub(delivering + scheduled);
    let states = [
        ("", "Ready", ready),
        ("delivering", "Delivering", delivering),
        ("scheduled", "Scheduled", scheduled),
    ];
    let choice = |(key, label, count): (&str, &str, u64)| {
        cx.choice(&format!("{label} {}", text::count(count)), "state", key)
    };
    page.add(&Search {
        action: cx.plain_url("/messages"),
        kept: Parameters::naming(&queue.name).with("state", state),
        label: "Selector, such as region = 'EU' AND JMSPriority > 4",
        text: filter.to_owned(),
        choices: states.map(choice).into(),
        ..Search::default()
    });
    let skipped = (cx.parameters.page() - 1) * PAGE_SIZE;
    let named = if state.is_empty() { "ready" } else { state };
    let with = vec![
        named.into(),
        filter.into(),
        skipped.into(),
        (PAGE_SIZE + 1).into(),
    ];
    let mut messages = match cx.management.invoke(&queue, "browseMessages", with).await {
        Err(fault) if fault.cause == Cause::Failed => {
            page.status = StatusCode::UNPROCESSABLE_ENTITY;
            page.add(&Notice::failure(&fault.message));
            return Ok(page);
        }
        result => Record::items(&result?),
    };
    let has_next = messages.len() as u64 > PAGE_SIZE;
    messages.truncate(PAGE_SIZE as usize);
    let fixed = Parameters::naming(&queue.name)
        .with("q", filter)
        .with("return", &cx.parameters.encode());
    let actions = Actions::new(cx, &queue, &messages, &fixed).filter(|_| state != "delivering");
    let mut table = table(cx, &queue, &messages, actions.is_some());
    table.empty = match filter {
        "" => format!("No message is {named}."),
        _ => "No message matches among the first 100,000 (10,000 of those being delivered)."
            .to_owned(),
    };
    let total = states
        .iter()
        .find(|(key, ..)| *key == state && filter.is_empty());
    table.paginate(cx, total.map(|(.., count)| *count), has_next);
    if let Some(mut actions) = actions {
        actions.all = Some(if filter.is_empty() {
            "All messages of the queue"
        } else {
            "All that match the selector"
        });
        page.add(&actions);
    }
    page.add(&table);
    Ok(page)
}

fn table(cx: &Context<'_>, queue: &Resource, messages: &[Record], is_selectable: bool) -> Table {
    let row = |message: &Record| {
        let id = message.number("messageID");
        let url = cx.url(
            "/message",
            &Parameters::naming(&queue.name).with("id", &id.to_string()),
        );
        let tags = Tag::those([
            (message.number("deliveryCount") > 0, "delivered before", ""),
            (!message.flag("durable"), "not durable", ""),
        ]);
        vec![
            Cell {
                selects: is_selectable.then_some(id),
                ..Cell::plain(id.to_string()).linked(url).tagged(tags)
            },
            Cell::plain(text::time(message.number("timestamp"))).styled("minor"),
            Cell::plain(type_name(message)).styled("minor"),
            Cell::count(message.number("priority")),
            Cell::figure(text::bytes(message.number("bodySize"))),
            Cell::plain(Body::of(message).preview()).styled("preview code"),
        ]
    };
    let headings = ["ID", "Sent", "Type", "Priority", "Size", "Body"];
    Table {
        headings: headings
            .map(|label| Heading::fixed(label, matches!(label, "Priority" | "Size")))
            .into(),
        rows: messages.iter().map(row).collect(),
        ..Table::default()
    }
}

fn type_name(message: &Record) -> &'static str {
    match message.number("type") {
        2 => "object",
        3 => "text",
        4 => "bytes",
        5 => "map",
        6 => "stream",
        _ => "plain",
    }
}

impl<'a> Actions<'a> {
    /// `None` if the user can do nothing with these messages.
    fn new(
        cx: &Context<'a>,
        queue: &Resource,
        messages: &[Record],
        fixed: &Parameters,
    ) -> Option<Self> {
        let has_origin = messages
            .iter()
            .any(|it| !it.text("originalQueue").is_empty());
        let actions = Self {
            base: cx.visit.base,
            token: cx.visit.token,
            fixed: fixed.encode(),
            all: None,
            may_retry: has_origin && cx.may(queue, "retryMessage"),
            may_move: cx.may(queue, "moveMessage"),
            may_delete: cx.may(queue, "removeMessage"),
        };
        let is_useful = actions.may_retry || actions.may_move || actions.may_delete;
        (is_useful && !messages.is_empty()).then_some(actions)
    }
}

/// One message.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let queue = cx.subject(Kind::Queue).await?;
    let id = cx
        .parameters
        .get("id")
        .parse::<u64>()
        .map_err(|_| invalid("A message's ID is a number."))?;
    let found = cx
        .management
        .invoke(&queue, "browseMessage", vec![id.into()])
        .await?;
    let messages = Record::items(&found);
    let Some(message) = messages.first() else {
        let text = format!(
            "Message {id} is not on the queue any more, or not among its first 100,000 messages."
        );
        return Err(Fault::new(Cause::NoResource, text));
    };
    let mut page = Page::new("/queues", format!("Message {id}"));
    page.parent = Some(Link::new(
        text::name(&queue.name),
        cx.url_of("/messages", &queue.name),
    ));
    let naming = Parameters::naming(&queue.name);
    let fixed = naming
        .clone()
        .with("id", &id.to_string())
        .with("return", &naming.encode());
    if let Some(actions) = Actions::new(cx, &queue, &messages, &fixed) {
        page.add(&actions);
    }
    page.add(&body_view(cx, message));
    page.add(&Columns {
        left: headers(message),
        right: properties(message),
    });
    Ok(page)
}

fn body_view(cx: &Context<'_>, message: &Record) -> BodyView {
    let body = Body::of(message);
    let json = body.json();
    let mut formats = vec![("text", "Text"), ("hex", "Hex")];
    if json.is_some() {
        formats.insert(0, ("json", "JSON"));
    }
    let is_text =
        body.text().is_some() || type_name(message) == "text" && !message.flag("compressed");
    let asked = formats
        .iter()
        .map(|(key, _)| *key)
        .find(|key| *key == cx.parameters.get("format"));
    let format = asked.unwrap_or(if is_text { formats[0].0 } else { "hex" });
    let size = text::bytes(message.number("bodySize"));
    let notice = match body.known() {
        0 if message.flag("large") => {
            format!("This is a large message. Its body of {size} is in a file, and is not shown.")
        }
        0 if body.is_cut() => {
            "The body is hidden: management-message-attribute-size-limit is 0.".to_owned()
        }
        0 => "The body is empty.".to_owned(),
        known if body.is_cut() => format!(
            "The body is cut: this is the first {} of {size}.",
            text::bytes(known)
        ),
        _ if message.flag("compressed") => "The producer has compressed the body.".to_owned(),
        _ => String::new(),
    };
    let choice =
        |(key, label): (&str, &str)| cx.choice(label, "format", key).current(key == format);
    BodyView {
        formats: formats.into_iter().map(choice).collect(),
        notice,
        content: match format {
            "json" => json.unwrap_or_default(),
            "hex" => body.hex(),
            _ => body.lossy_text(),
        },
    }
}

fn headers(message: &Record) -> Html {
    let name = |field| text::line(&message.text(field), 1_000);
    let expires = match message.number("expiration") {
        0 => "never".to_owned(),
        wall => text::time(wall),
    };
    let facts = [
        ("Address", name("address")),
        ("Came from", name("originalQueue")),
        ("Producer's ID", name("userID")),
        ("Type", type_name(message).to_owned()),
        ("Size", text::bytes(message.number("bodySize"))),
        (
            "Durable",
            if message.flag("durable") { "yes" } else { "no" }.to_owned(),
        ),
        ("Priority", name("priority")),
        ("Sent", text::time(message.number("timestamp"))),
        ("Expires", expires),
        ("Deliveries", name("deliveryCount")),
    ];
    Facts::of("Headers", facts)
}

fn properties(message: &Record) -> Html {
    let shown = |it: &Record, field| {
        text::line(
            &it.0.get(field).map(Json::to_word).unwrap_or_default(),
            2_000,
        )
    };
    let listed = message.list("properties");
    let mut facts = Vec::from_iter(
        listed
            .iter()
            .map(|it| (shown(it, "name"), shown(it, "value"))),
    );
    // The application's properties come before the broker's.
    facts.sort_by_key(|(name, _)| name.starts_with('_'));
    let omitted = message
        .number("propertyCount")
        .saturating_sub(listed.len() as u64);
    if omitted > 0 {
        facts.push(("…".to_owned(), format!("and {} more", text::count(omitted))));
    }
    Html::of(&Facts {
        title: "Properties",
        facts,
    })
}

/// The selector of the messages that came from a queue.
pub fn origin_selector(queue: &str) -> String {
    format!("{ORIGINAL_QUEUE} = '{}'", queue.replace('\'', "''"))
}
