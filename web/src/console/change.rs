// SPDX-License-Identifier: Apache-2.0
//! What the buttons do. A destructive change is carried out only when its confirmation is posted.

use askama::Template;
use hind_model::json::Json;
use hind_model::management::{Cause, Fault, Kind, Resource};

use super::context::{Context, invalid, path_of};
use super::histories::{self, replays};
use super::page::Page;
use super::parameters::Parameters;
use super::table::PAGE_SIZE;
use super::widget::{Button, Notice};
use super::{configuration, text, users};

/// The pages that a change may be told to return to.
const RETURNS: [&str; 8] = [
    "/histories",
    histories::PATH,
    "/connection",
    "/connections",
    "/consumers",
    "/mqtt",
    "/queue",
    "/dead-letters",
];

/// What a POST leads to.
#[derive(Debug)]
pub enum Outcome {
    /// A confirmation, or a form with its error.
    Page(Box<Page>),
    /// A redirect to this URL, whose page shows the notice.
    Redirect(String, Notice),
}

/// Calls of one operation.
#[derive(Debug)]
struct Change {
    resource: Resource,
    operation: &'static str,
    /// The parameters of each call.
    calls: Vec<Vec<Json>>,
    question: Option<Question>,
    report: Report,
    /// The page that asked for it.
    origin: String,
    /// The page after a success, if the origin is gone then.
    destination: Option<String>,
}

/// What the user must confirm.
#[derive(Debug)]
pub struct Question {
    pub title: String,
    pub consequence: String,
    /// The label of the button.
    pub verb: &'static str,
}

impl Question {
    /// The page that asks it, unless the request is its confirmation. `cancel` is the URL to go back to.
    pub fn unanswered(&self, cx: &Context<'_>, cancel: &str) -> Option<Page> {
        if !cx.parameters.get("confirmed").is_empty() {
            return None;
        }
        let confirmed = cx.parameters.clone().with("confirmed", "yes");
        let mut page = Page::new("", "Confirm");
        page.add(&Confirmation {
            question: self,
            button: cx.button(self.verb, cx.path, &confirmed).destructive(),
            cancel,
        });
        Some(page)
    }
}

#[derive(Debug)]
enum Report {
    Sentence(String),
    /// A sentence about a change of users.
    User(String),
    /// A verb for the number of messages, such as "Moved".
    Messages(&'static str),
}

#[derive(Template, Debug)]
#[template(path = "confirmation.html")]
struct Confirmation<'a> {
    question: &'a Question,
    button: Button,
    cancel: &'a str,
}

/// Answers the POST of a button.
pub async fn post(cx: &Context<'_>) -> Result<Outcome, Fault> {
    let change = match cx.path.rsplit_once('/').unwrap_or_default() {
        ("/queue", verb) => of_resource(cx, cx.subject(Kind::Queue).await?, verb),
        ("/address", verb) => of_resource(cx, cx.subject(Kind::Address).await?, verb),
        ("/messages", verb) => match of_messages(cx, cx.subject(Kind::Queue).await?, verb) {
            Ok(change) => change,
            Err(fault) => {
                return Ok(Outcome::Redirect(
                    origin(cx, "/messages"),
                    Notice::failure(&fault.message),
                ));
            }
        },
        ("/history", "cancel") => Some(cancel_replay(cx)),
        ("/history", verb) => of_history(cx, &cx.subject(Kind::Address).await?.name, verb)?,
        ("/node", "forget") => Some(forget_node(cx)),
        ("/bridge", verb) => switch(cx, Kind::Bridge, "bridge", "/bridges", verb),
        ("/broker-connection", verb @ ("start" | "stop")) => switch(
            cx,
            Kind::BrokerConnection,
            "name",
            "/broker-connections",
            verb,
        ),
        ("/divert", "delete") => Some(delete_divert(cx)),
        (configuration::PATH, "drop") => Some(drop_saved(cx)),
        ("/user", "remove") => Some(remove_user(cx)),
        _ => of_client(cx),
    };
    let change = change.ok_or_else(|| Fault::new(Cause::NoResource, "There is no such action."))?;
    if let Some(question) = &change.question
        && let Some(page) = question.unanswered(cx, &change.origin)
    {
        return Ok(Outcome::Page(Box::new(page)));
    }
    change.carry_out(cx).await
}

/// The page that the button was on, as [`Context::returning`] has noted it.
fn origin(cx: &Context<'_>, default: &str) -> String {
    let path = RETURNS
        .into_iter()
        .find(|path| *path == cx.parameters.get("from"));
    cx.url(
        path.unwrap_or(default),
        &Parameters::parse(cx.parameters.get("return").as_bytes()),
    )
}

fn of_resource(cx: &Context<'_>, resource: Resource, verb: &str) -> Option<Change> {
    let (name, is_queue) = (text::name(&resource.name), resource.kind == Kind::Queue);
    let (own, origin) = (
        Json::from(&resource.name),
        cx.url_of(path_of(resource.kind), &resource.name),
    );
    let done = |verb: &str| Report::Sentence(format!("{verb} {name}."));
    Some(match verb {
        "pause" => Change::new(resource, "pause", vec![true.into()], done("Paused"), origin),
        "resume" => Change::new(resource, "resume", Vec::new(), done("Resumed"), origin),
        "enable" => Change::new(resource, "enable", Vec::new(), done("Enabled"), origin),
        "purge" => {
            let operation = if is_queue {
                "removeAllMessages"
            } else {
                "purge"
            };
            let consequence = "All its messages are deleted, except those that consumers hold. This cannot be undone.";
            let change = Change::new(
                resource,
                operation,
                Vec::new(),
                Report::Messages("Deleted"),
                origin,
            );
            change.asking("Purge", format!("Purge {name}?"), consequence)
        }
        "delete" => {
            let (operation, list, what) = match is_queue {
                true => ("destroyQueue", "/queues", "The queue and its messages"),
                false => (
                    "deleteAddress",
                    "/addresses",
                    "The address, its queues and their messages",
                ),
            };
            let consequence = format!(
                "{what} are deleted, and their consumers are closed. This cannot be undone."
            );
            let mut change = Change::new(
                Resource::broker(),
                operation,
                vec![own, true.into()],
                done("Deleted"),
                origin,
            );
            change.destination = Some(cx.plain_url(list));
            change.asking("Delete", format!("Delete {name}?"), &consequence)
        }
        _ => return None,
    })
}

fn of_messages(cx: &Context<'_>, queue: Resource, verb: &str) -> Result<Option<Change>, Fault> {
    let (one, all, done) = match verb {
        "delete" => ("removeMessage", "removeMessages", "Deleted"),
        "move" => ("moveMessage", "moveMessages", "Moved"),
        "retry" => ("retryMessage", "retryMessages", "Retried"),
        _ => return Ok(None),
    };
    let (filter, target) = (cx.parameters.get("q"), cx.parameters.get("target"));
    if verb == "move" && target.is_empty() {
        return Err(invalid("Enter the queue to move the messages to."));
    }
    let is_all = cx.parameters.get("scope") == "all";
    let selected: Vec<Json> = match is_all {
        true => vec![filter.into()],
        false => cx
            .parameters
            .all("id")
            .filter_map(|id| id.parse::<u64>().ok())
            .map(Json::from)
            .collect(),
    };
    if !(1..=PAGE_SIZE).contains(&(selected.len() as u64)) {
        return Err(invalid(format!(
            "Select between 1 and {PAGE_SIZE} messages."
        )));
    }
    let which = match (is_all, filter) {
        (false, _) => text::counted(selected.len() as u64, "message"),
        (true, "") => "all messages".to_owned(),
        (true, filter) => format!("all messages that match {}", text::name(filter)),
    };
    let (name, operation) = (text::name(&queue.name), if is_all { all } else { one });
    let mut change = Change::new(
        queue,
        operation,
        Vec::new(),
        Report::Messages(done),
        origin(cx, "/messages"),
    );
    let call = |selected| {
        [selected]
            .into_iter()
            .chain((verb == "move").then(|| target.into()))
            .collect()
    };
    change.calls = selected.into_iter().map(call).collect();
    Ok(Some(match verb {
        "delete" => change.asking(
            "Delete",
            format!("Delete {which}?"),
            &format!("They are removed from {name}. This cannot be undone."),
        ),
        "move" if is_all => change.asking(
            "Move",
            format!("Move {which}?"),
            &format!("They go from {name} to {}.", text::name(target)),
        ),
        _ => change,
    }))
}

fn of_history(cx: &Context<'_>, address: &str, verb: &str) -> Result<Option<Change>, Fault> {
    let (name, origin) = (text::name(address), cx.url_of(histories::PATH, address));
    let change = |operation, with, done: String, origin| {
        Change::new(
            Resource::broker(),
            operation,
            with,
            Report::Sentence(done),
            origin,
        )
    };
    Ok(Some(match verb {
        "dry-run" => {
            let wanted = replays::wanted(cx, address, true)?;
            change(
                "startReplay",
                wanted.call,
                "Started a dry run.".to_owned(),
                wanted.origin,
            )
        }
        "replay" => {
            let wanted = replays::wanted(cx, address, false)?;
            change(
                "startReplay",
                wanted.call,
                "Started the replay.".to_owned(),
                wanted.origin,
            )
            .asking(
                "Replay",
                format!("Replay the history of {name}?"),
                &wanted.consequence,
            )
        }
        "purge" => {
            let consequence = "Its messages are deleted from the history; queues keep theirs. This cannot be undone.";
            change(
                "purgeHistory",
                vec![address.into()],
                format!("Purged the history of {name}."),
                origin,
            )
            .asking(
                "Purge",
                format!("Purge the history of {name}?"),
                consequence,
            )
        }
        "set-offset" => {
            let (consumer, position) = (
                cx.parameters.get("consumer"),
                cx.parameters.get("position").trim(),
            );
            let start =
                histories::position(position)?.ok_or_else(|| invalid("Enter the position."))?;
            let (with, consumer) = (
                vec![address.into(), consumer.into(), start.to_string().into()],
                text::name(consumer),
            );
            let consequence = format!(
                "It resumes at {}, and skips or repeats the messages in between.",
                text::name(position)
            );
            change(
                "setStoredOffset",
                with,
                format!("Set the offset of {consumer}."),
                origin,
            )
            .asking(
                "Set",
                format!("Set the offset of {consumer}?"),
                &consequence,
            )
        }
        "remove-offset" => {
            let consumer = cx.parameters.get("consumer");
            let (with, consumer) = (vec![address.into(), consumer.into()], text::name(consumer));
            let consequence =
                "If the consumer returns, it starts where it asks to, not where it has stopped.";
            change(
                "removeStoredOffset",
                with,
                format!("Removed the offset of {consumer}."),
                origin,
            )
            .asking(
                "Remove",
                format!("Remove the offset of {consumer}?"),
                consequence,
            )
        }
        _ => return Ok(None),
    }))
}

fn cancel_replay(cx: &Context<'_>) -> Change {
    let id = cx.parameters.get("replay").parse::<u64>().unwrap_or(0);
    let report = Report::Sentence("Cancelled the replay.".to_owned());
    Change::new(
        Resource::broker(),
        "cancelReplay",
        vec![id.into()],
        report,
        origin(cx, "/histories"),
    )
}

fn forget_node(cx: &Context<'_>) -> Change {
    let node = cx.parameters.get("node");
    let report = Report::Sentence(format!("Forgot the node {}.", text::name(node)));
    let change = Change::new(
        Resource::broker(),
        "forgetNode",
        vec![node.into()],
        report,
        cx.plain_url("/"),
    );
    let consequence = "It leaves the topology, and the messages that wait for it are routed anew. Do this only if it is gone for good.";
    change.asking(
        "Forget",
        format!("Forget the node {}?", text::name(node)),
        consequence,
    )
}

/// Starts or stops the resource that the parameter `key` names. `list` is the page of its kind.
fn switch(cx: &Context<'_>, kind: Kind, key: &str, list: &str, verb: &str) -> Option<Change> {
    let verbs = [
        ("start", "Started"),
        ("stop", "Stopped"),
        ("resume", "Resumed"),
    ];
    let (operation, done) = verbs.into_iter().find(|(own, _)| *own == verb)?;
    let resource = Resource::new(kind, cx.parameters.get(key));
    let report = Report::Sentence(format!("{done} {}.", text::name(&resource.name)));
    Some(Change::new(
        resource,
        operation,
        Vec::new(),
        report,
        origin(cx, list),
    ))
}

fn delete_divert(cx: &Context<'_>) -> Change {
    let divert = cx.parameters.get("divert");
    let (name, back) = (text::name(divert), origin(cx, "/diverts"));
    let report = Report::Sentence(format!("Deleted {name}."));
    let change = Change::new(
        Resource::broker(),
        "destroyDivert",
        vec![divert.into()],
        report,
        back,
    );
    let consequence = "New messages are no longer diverted. A divert of broker.xml returns when that file is loaded again.";
    change.asking("Delete", format!("Delete the divert {name}?"), consequence)
}

fn drop_saved(cx: &Context<'_>) -> Change {
    let (kind, name) = (cx.parameters.get("kind"), cx.parameters.get("name"));
    let subject = format!("the saved {} {}", text::name(kind), text::name(name));
    let report = Report::Sentence(format!("Dropped {subject}."));
    let change = Change::new(
        Resource::broker(),
        configuration::DROP,
        vec![kind.into(), name.into()],
        report,
        cx.plain_url(configuration::PATH),
    );
    let consequence = match cx.parameters.get("state") {
        "added" => "It is not in the files, so it is deleted. This cannot be undone.",
        _ => "Its values are deleted, and those of the files apply at once. This cannot be undone.",
    };
    change.asking("Drop", format!("Drop {subject}?"), consequence)
}

fn remove_user(cx: &Context<'_>) -> Change {
    let user = cx.parameters.get("user");
    let (name, back) = (text::name(user), cx.plain_url("/users"));
    let report = Report::User(format!("Removed {name}."));
    let change = Change::new(
        Resource::broker(),
        "removeUser",
        vec![user.into()],
        report,
        back,
    );
    let consequence =
        "The user is removed from the users file and the roles file, and can no longer log in.";
    let consequence = users::outcome(cx, consequence).text.replace('`', "");
    change.asking("Remove", format!("Remove the user {name}?"), &consequence)
}

fn of_client(cx: &Context<'_>) -> Option<Change> {
    let given = |key| Json::from(cx.parameters.get(key));
    let label = text::name(cx.parameters.get("label"));
    let change = |operation, with, done: &str| {
        let report = Report::Sentence(done.to_owned());
        Change::new(
            Resource::broker(),
            operation,
            with,
            report,
            origin(cx, "/mqtt"),
        )
    };
    let redelivery = "Its unacknowledged messages are delivered again.";
    Some(match cx.path {
        "/connection/close" => change("closeConnectionWithID", vec![given("id")], "Closed the connection.")
            .asking("Close", format!("Close the connection of {label}?"), redelivery),
        "/consumer/close" => change("closeConsumerWithID", vec![given("session"), given("id")], "Closed the consumer.")
            .asking("Close", format!("Close the consumer of {label}?"), redelivery),
        "/mqtt/delete" => change("deleteMqttSession", vec![given("client")], "Deleted the session.").asking(
            "Delete",
            format!("Delete the session of {}?", text::name(cx.parameters.get("client"))),
            "Its subscriptions and their messages are deleted, and a pending will is published. This cannot be undone.",
        ),
        _ => return None,
    })
}

impl Change {
    fn new(
        resource: Resource,
        operation: &'static str,
        with: Vec<Json>,
        report: Report,
        origin: String,
    ) -> Self {
        Self {
            resource,
            operation,
            calls: vec![with],
            question: None,
            report,
            origin,
            destination: None,
        }
    }

    fn asking(mut self, verb: &'static str, title: String, consequence: &str) -> Self {
        let consequence = consequence.to_owned();
        self.question = Some(Question {
            title,
            consequence,
            verb,
        });
        self
    }

    async fn carry_out(self, cx: &Context<'_>) -> Result<Outcome, Fault> {
        let (mut changed, mut missed) = (0, 0);
        for with in self.calls {
            match cx
                .management
                .invoke(&self.resource, self.operation, with)
                .await
            {
                Ok(Json::Flag(false)) => missed += 1,
                Ok(result) => changed += result.as_number().map_or(1, i64::unsigned_abs),
                Err(fault) if fault.cause != Cause::Failed && changed == 0 => return Err(fault),
                Err(fault) => {
                    let mut notice = Notice::failure(&fault.message);
                    if changed > 0 {
                        notice.title =
                            format!("Stopped after {}", text::counted(changed, "message"));
                    }
                    return Ok(Outcome::Redirect(self.origin, notice));
                }
            }
        }
        let notice = match self.report {
            Report::Sentence(_) if missed > 0 => {
                Notice::new("warning", "Nothing was changed: it no longer exists.")
            }
            Report::Sentence(sentence) => Notice::new("good", sentence),
            Report::User(sentence) => users::outcome(cx, &sentence),
            Report::Messages(verb) => {
                let done = format!("{verb} {}.", text::counted(changed, "message"));
                let origin = if verb == "Retried" {
                    ", or whose original queue does not exist,"
                } else {
                    ""
                };
                match missed > 0 || changed == 0 {
                    true => Notice::new(
                        "warning",
                        format!(
                            "{done} A message that is gone or with a consumer{origin} is left out."
                        ),
                    ),
                    false => Notice::new("good", done),
                }
            }
        };
        Ok(Outcome::Redirect(
            self.destination.unwrap_or(self.origin),
            notice,
        ))
    }
}
