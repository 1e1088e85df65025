// SPDX-License-Identifier: Apache-2.0
//! Browsing a queue, and the page of one message.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};
use hind_model::message::properties::ORIGINAL_QUEUE;
use http::StatusCode;

use super::body::Body;
use super::body_search::{self, BodySearch};
use super::content::{Format, Layout};
use super::context::{Context, invalid};
use super::page::Page;
use super::parameters::Parameters;
use super::record::Record;
use super::table::{Cell, Heading, PAGE_SIZE, Search, Table};
use super::widget::{Columns, Facts, Html, Link, Notice, Tag};
use super::{dead_letters, download, queues, text};

const AS_TEXT: &str = "Search the bodies for this text";
const HIDDEN: &str = "The body is hidden: management-message-attribute-size-limit is 0.";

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

#[derive(Template, Default, Debug)]
#[template(path = "body.html")]
struct BodyView {
    formats: Vec<Link>,
    downloads: Vec<Link>,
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
    let by = cx.parameters.get("by");
    let is_text = !filter.is_empty()
        && (by == "body" || by != "selector" && !body_search::is_selector(filter));
    let modes = [
        ("", "Automatic"),
        ("body", "Body"),
        ("selector", "Selector"),
    ];
    page.add(&Search {
        action: cx.plain_url("/messages"),
        kept: Parameters::naming(&queue.name).with("state", state),
        label: "Text, or a selector such as region = 'EU'",
        text: filter.to_owned(),
        fields: modes.map(|(key, label)| (key, label, key == by)).into(),
        choices: states
            .into_iter()
            .filter(|_| !is_text)
            .map(choice)
            .collect(),
        ..Search::default()
    });
    let total = states
        .iter()
        .find(|(key, ..)| *key == state && filter.is_empty());
    let added = match is_text {
        true => add_found(cx, &mut page, &queue, of.number("MessageCount")).await,
        false => add_selected(cx, &mut page, &queue, total.map(|(.., count)| *count)).await,
    };
    match added {
        Err(fault) if fault.cause == Cause::Failed => {
            page.status = StatusCode::UNPROCESSABLE_ENTITY;
            let link = (!is_text).then(|| cx.choice(AS_TEXT, "by", "body"));
            page.add(&Notice {
                link,
                ..Notice::failure(&fault.message)
            });
        }
        added => added?,
    }
    Ok(page)
}

/// Adds one step of a search in bodies. No selector stands for its results, so only selected messages can be changed.
async fn add_found(
    cx: &Context<'_>,
    page: &mut Page,
    queue: &Resource,
    total: u64,
) -> Result<(), Fault> {
    let (wanted, after) = (cx.parameters.get("q").trim(), cx.parameters.get("after"));
    let search = BodySearch::step(cx.management, queue, wanted, after).await?;
    let searched = search
        .messages
        .saturating_add(cx.parameters.get("searched").parse().unwrap_or(0));
    let skipped = search
        .unreadable
        .saturating_add(cx.parameters.get("skipped").parse().unwrap_or(0));
    let step = format!(
        "This step read {} and found {}.",
        text::bytes(search.bytes),
        text::counted(search.found.len() as u64, "message")
    );
    page.add(&match &search.position {
        Some(position) => {
            let next = cx
                .parameters
                .clone()
                .with("after", position)
                .with("searched", &searched.to_string())
                .with("skipped", &skipped.to_string());
            let text = format!(
                "Searched {} of {}. {step} {}",
                text::count(searched),
                text::counted(total, "message"),
                body_search::budget()
            );
            Notice {
                link: Some(Link::new("Continue", cx.url(cx.path, &next))),
                ..Notice::new("info", text)
            }
        }
        None => Notice::new(
            if skipped > 0 { "info" } else { "good" },
            format!(
                "Searched {}, to the end of the queue. {step}",
                text::counted(searched, "message")
            ),
        ),
    });
    if skipped > 0 {
        let text = format!(
            "The search has skipped {} in a damaged or unreadable page file. Check the disk, and search again.",
            text::counted(skipped, "message")
        );
        page.add(&Notice::new("warning", text));
    }
    let fixed = Parameters::naming(&queue.name).with("return", &cx.parameters.encode());
    let actions = Actions::new(cx, queue, &search.found, &fixed);
    let mut found = table(cx, queue, &search.found, actions.is_some());
    for (cell, excerpt) in found
        .rows
        .iter_mut()
        .filter_map(|it| it.last_mut())
        .zip(search.excerpts)
    {
        (cell.text, cell.marked) = excerpt;
    }
    found.empty = format!("No body in this step contains {}.", text::name(wanted));
    page.parts.extend(actions.as_ref().map(Html::of));
    page.add(&found);
    if !search.incomplete.is_empty() {
        page.add(&Table {
            title: "Searched only in part".to_owned(),
            summary: body_search::incomplete_reason(),
            ..table(cx, queue, &search.incomplete, false)
        });
    }
    Ok(())
}

/// Adds a page of the messages in one state that match the selector, if there is one.
async fn add_selected(
    cx: &Context<'_>,
    page: &mut Page,
    queue: &Resource,
    total: Option<u64>,
) -> Result<(), Fault> {
    let (state, filter) = (cx.parameters.get("state"), cx.parameters.get("q").trim());
    let skipped = (cx.parameters.page() - 1) * PAGE_SIZE;
    let named = if state.is_empty() { "ready" } else { state };
    let with = vec![
        named.into(),
        filter.into(),
        skipped.into(),
        (PAGE_SIZE + 1).into(),
    ];
    let mut messages = Record::items(&cx.management.invoke(queue, "browseMessages", with).await?);
    let has_next = messages.len() as u64 > PAGE_SIZE;
    messages.truncate(PAGE_SIZE as usize);
    let fixed = Parameters::naming(&queue.name)
        .with("q", filter)
        .with("return", &cx.parameters.encode());
    let actions = Actions::new(cx, queue, &messages, &fixed).filter(|_| state != "delivering");
    let mut table = table(cx, queue, &messages, actions.is_some());
    table.empty = match filter {
        "" => format!("No message is {named}."),
        _ => "No message matches among the first 100,000 (10,000 of those being delivered)."
            .to_owned(),
    };
    table.paginate(cx, total, has_next);
    if messages.is_empty() && !filter.is_empty() {
        table.links.push(cx.choice(AS_TEXT, "by", "body"));
    }
    if let Some(mut actions) = actions {
        actions.all = Some(if filter.is_empty() {
            "All messages of the queue"
        } else {
            "All that match the selector"
        });
        page.add(&actions);
    }
    page.add(&table);
    Ok(())
}

fn table(cx: &Context<'_>, queue: &Resource, messages: &[Record], is_selectable: bool) -> Table {
    let has_origins = messages.iter().any(|it| !origin(it).is_empty());
    let has_reasons = messages.iter().any(|it| !it.text("deadReason").is_empty());
    // A second time would leave no room for the body.
    let (time, time_label) = match has_reasons {
        true => ("deadTime", "Dead since"),
        false => ("timestamp", "Sent"),
    };
    let row = |message: &Record| {
        let id = message.number("messageID");
        let url = cx.url("/message", &naming_message(queue, message));
        let tags = Tag::those([
            (message.number("deliveryCount") > 0, "delivered before", ""),
            (!message.flag("durable"), "not durable", ""),
            (message.flag("large"), "large", ""),
        ]);
        let mut cells = vec![
            Cell {
                selects: is_selectable.then_some(id),
                ..Cell::plain(id.to_string()).linked(url).tagged(tags)
            },
            Cell::plain(text::time(message.number(time))).styled("minor"),
            Cell::plain(type_name(message)).styled("minor"),
            Cell::count(message.number("priority")),
            Cell::figure(text::bytes(message.number("bodySize"))),
        ];
        if has_origins {
            cells.push(Cell::name(&origin(message)));
        }
        if has_reasons {
            cells.push(Cell::plain(dead_letters::reason(message)));
        }
        cells.push(Cell::plain(Body::of(message).preview()).styled("preview code"));
        cells
    };
    let mut headings = vec!["ID", time_label, "Type", "Priority", "Size"];
    headings.extend(has_origins.then_some("Came from"));
    headings.extend(has_reasons.then_some("Reason"));
    headings.push("Body");
    let heading = |label| Heading::fixed(label, matches!(label, "Priority" | "Size"));
    Table {
        headings: headings.into_iter().map(heading).collect(),
        rows: messages.iter().map(row).collect(),
        ..Table::default()
    }
}

/// The parameters by which [`find`] finds a message.
fn naming_message(queue: &Resource, message: &Record) -> Parameters {
    Parameters::naming(&queue.name)
        .with("id", &message.text("messageID"))
        .with("at", &message.text("position"))
}

/// The queue that a message came from, or the address if it has reached none.
fn origin(message: &Record) -> String {
    let queue = Some(message.text("originalQueue")).filter(|it| !it.is_empty());
    queue.unwrap_or_else(|| message.text("originalAddress"))
}

/// The type of its body, in a word.
pub fn type_name(message: &Record) -> &'static str {
    match message.number("type") {
        3 | 4 if message.number("amqpBodySize") > 0 => "value",
        2 => "object",
        3 => "text",
        4 => "bytes",
        5 => "map",
        6 if message.number("amqpBodySize") > 0 => "list",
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

/// The queue, the id and the message that a request names.
pub async fn find(cx: &Context<'_>) -> Result<(Resource, u64, Record), Fault> {
    let queue = cx.subject(Kind::Queue).await?;
    let id = cx
        .parameters
        .get("id")
        .parse::<u64>()
        .map_err(|_| invalid("A message's ID is a number."))?;
    let found = cx
        .management
        .invoke(
            &queue,
            "browseMessage",
            vec![id.into(), cx.parameters.get("at").into()],
        )
        .await?;
    let Some(message) = Record::items(&found).pop() else {
        let text = format!(
            "Message {id} is not on the queue any more, or not among its first 100,000 messages."
        );
        return Err(Fault::new(Cause::NoResource, text));
    };
    Ok((queue, id, message))
}

/// One message.
pub async fn page(cx: &Context<'_>) -> Result<Page, Fault> {
    let (queue, id, message) = find(cx).await?;
    let (messages, message) = (std::slice::from_ref(&message), &message);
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
    if let Some(notice) = dead_letters::notice(message) {
        page.add(&notice);
    }
    if let Some(actions) = Actions::new(cx, &queue, messages, &fixed) {
        page.add(&actions);
    }
    page.add(&body_view(cx, &queue, message).await);
    page.add(&Columns {
        left: headers(message),
        right: properties(message),
    });
    Ok(page)
}

/// Adds a message of a history to a page. Only what the message includes of its body can be shown.
pub fn add_stored(cx: &Context<'_>, page: &mut Page, message: &Record) {
    let body = Body::beginning(message);
    page.add(&match body.known() {
        _ if message.flag("bodyHidden") => BodyView::notice(HIDDEN),
        _ if message.flag("large") => BodyView::notice(
            "The body is large. Read it with hind consumer --from, or replay it to a queue.",
        ),
        0 if !body.is_cut() => BodyView::notice("The body is empty."),
        _ => BodyView::of(cx, &body, Layout::of(message)),
    });
    page.add(&Columns {
        left: headers(message),
        right: properties(message),
    });
}

async fn body_view(cx: &Context<'_>, queue: &Resource, message: &Record) -> BodyView {
    if message.flag("bodyHidden") {
        return BodyView::notice(HIDDEN);
    }
    let layout = Layout::of(message);
    let read = |layout| Body::read(cx.management, queue, message, layout);
    let parameters = naming_message(queue, message);
    let download = Link::new("Download", cx.url(download::PATH, &parameters));
    let stored = cx.url(download::PATH, &parameters.with("stored", "true"));
    let stored = layout
        .is_compressed
        .then(|| Link::new("Download compressed", stored));
    match read(layout).await {
        Ok(body) if body.known() == 0 && !body.is_cut() => BodyView::notice("The body is empty."),
        Ok(body) => BodyView {
            downloads: [download].into_iter().chain(stored).collect(),
            ..BodyView::of(cx, &body, layout)
        },
        Err(fault) => BodyView {
            downloads: stored.into_iter().collect(),
            ..BodyView::notice(&fault.message)
        },
    }
}

impl BodyView {
    fn notice(notice: &str) -> Self {
        Self {
            notice: text::line(notice, 1_000),
            ..Self::default()
        }
    }

    fn of(cx: &Context<'_>, body: &Body, layout: Layout) -> Self {
        let json = body.json();
        let is_typed = matches!(
            layout.format,
            Format::CoreMap | Format::CoreStream | Format::Amqp
        );
        let mut formats = Vec::from_iter(json.as_ref().map(|_| ("json", "JSON")));
        formats.extend((!is_typed).then_some(("text", "Text")));
        formats.push(("hex", "Hex"));
        let is_readable = is_typed || body.text().is_some() || layout.format == Format::Text;
        let mut keys = formats.iter().map(|(key, _)| *key);
        let asked = keys.find(|key| *key == cx.parameters.get("format"));
        let format = asked.unwrap_or(if is_readable { formats[0].0 } else { "hex" });
        let known = text::bytes(body.known());
        let notice = match (body.is_cut(), layout.size().map(text::bytes)) {
            (true, Some(size)) => format!("The body is cut: this is the first {known} of {size}."),
            (true, None) => {
                format!("The body is cut: this is the first {known} after inflating it.")
            }
            _ if body.is_partly_decoded() => {
                "The body is malformed, or has too many values to show. Hex has all of it."
                    .to_owned()
            }
            (false, None) => {
                "The producer has compressed the body. It is shown inflated.".to_owned()
            }
            (false, Some(_)) => String::new(),
        };
        let choice =
            |(key, label): (&str, &str)| cx.choice(label, "format", key).current(key == format);
        Self {
            formats: formats.into_iter().map(choice).collect(),
            downloads: Vec::new(),
            notice,
            content: match format {
                "json" => json.unwrap_or_default(),
                "hex" => body.hex(),
                _ => body.lossy_text(),
            },
        }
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
        ("Came from", text::line(&origin(message), 1_000)),
        ("Producer's ID", name("userID")),
        ("Type", type_name(message).to_owned()),
        ("Size", text::bytes(message.number("bodySize"))),
        (
            "Durable",
            if message.flag("durable") { "yes" } else { "no" }.to_owned(),
        ),
        ("Priority", name("priority")),
        ("Sent", text::time(message.number("timestamp"))),
        (
            "Added to the history",
            message
                .0
                .get("time")
                .map(|_| text::time(message.number("time")))
                .unwrap_or_default(),
        ),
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
