// SPDX-License-Identifier: Apache-2.0
//! `why`: explains why a queue's messages do not reach their consumers or why a client fails, or lists all that needs attention.

use serde_json::{Value, json};

use crate::client::{Error, Management, Mode, Session, connect, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The name of a queue or address, or ADDRESS::QUEUE. Without it, all that needs attention is listed.
    queue: Option<String>,
    /// Explain why the client with this ID cannot connect, or why it was dropped.
    #[arg(
        long,
        value_name = "ID",
        conflicts_with = "queue",
        allow_hyphen_values = true
    )]
    client: Option<String>,
    /// Explain why this user's clients cannot connect or were dropped. With a queue: also check whether the user may send to it and consume from it.
    #[arg(long, value_name = "USER", allow_hyphen_values = true)]
    for_user: Option<String>,
    #[command(flatten)]
    managed: managed::Arguments,
}

impl Arguments {
    const fn is_survey(&self) -> bool {
        self.queue.is_none() && self.client.is_none() && self.for_user.is_none()
    }
}

pub fn why(arguments: &Arguments) -> Outcome {
    let report = report(arguments)?;
    if arguments.managed.json {
        json::print(&report);
    } else {
        if let Some((answer, user)) = report
            .get("user")
            .zip(arguments.managed.connect.bare_user())
        {
            terminal::line(format_args!("The clients of the user {user}:"));
            print(answer);
            terminal::line(format_args!(""));
            terminal::line(format_args!("The broker:"));
        }
        print(&report);
    }
    match list(&report, "findings") {
        [] => Ok(()),
        _ => Err(Failure::silent()),
    }
}

/// The broker's report, with the finding `standby` if the URL names a passive broker.
fn report(arguments: &Arguments) -> Result<Value, Failure> {
    let managed = &arguments.managed;
    let mut broker = managed.connect.broker(managed.json)?;
    // `--user` is the login, as in every command. Without a password, and beside another login, it names the user in question.
    let mut bare_user = managed
        .connect
        .bare_user()
        .filter(|_| arguments.is_survey());
    let mut arguments = arguments.clone();
    let other_login = match broker.login.password {
        Some(_) => connect::remembered().and_then(|it| it.login.user),
        None => broker.url.user.clone(),
    };
    if let Some(user) =
        bare_user.take_if(|it| other_login.as_deref().is_some_and(|login| login != *it))
    {
        (arguments.for_user, broker.login.user) = (Some(user.to_owned()), other_login);
    }
    let mut session = match broker.open(Mode::AutoCommit) {
        Ok(session) => session,
        Err(failure) if failure.to_string().contains(Error::NOT_ACTIVE) => {
            let finding = json!({
                "cause": "standby",
                "text": "The broker at this URL is passive and serves no clients. No active broker could be reached through it.",
                "remedy": "Start its peer, or see what it waits for in its log and with `hind activation list` in its instance.",
            });
            let mut report = match &arguments.queue {
                Some(queue) => json!({"queue": queue, "messageCount": null, "consumerCount": null}),
                None => json!({"count": 1}),
            };
            (report["findings"], report["notes"]) = (json!([finding]), json!([]));
            return Ok(report);
        }
        Err(failure) if bare_user.is_some() && failure.to_string().contains("AMQ229031") => {
            return Err(Failure::new(format!(
                "{failure}. --user names the login. To ask about a user's clients, give --for-user NAME with your own --user and --password."
            )));
        }
        Err(failure) => return Err(failure),
    };
    let bare_user =
        bare_user.filter(|_| broker.login.password.is_none() && broker.url.password.is_none());
    let mut report = ask(&mut session, &arguments, bare_user).map_err(|error| {
        let subject = arguments.queue.as_ref().map(|it| format!("queue {it}"));
        let subject = subject.unwrap_or_else(|| {
            if arguments.is_survey() {
                "the broker"
            } else {
                "the client"
            }
            .to_owned()
        });
        Failure::new(format!("Failed to explain {subject}. Reason: {error}"))
    })?;
    if let Some(finding) = redirection(&session)
        && let Some(findings) = report.get_mut("findings").and_then(Value::as_array_mut)
    {
        findings.insert(0, finding);
        if let Some(count) = report["count"].as_u64() {
            report["count"] = json!(count + 1);
        }
    }
    session.close()?;
    Ok(report)
}

/// `bare_user` is a user that was named, but not for the login. The answer about it is added to the survey.
fn ask(
    session: &mut Session,
    arguments: &Arguments,
    bare_user: Option<&str>,
) -> Result<Value, Error> {
    let (client, user) = (json!(arguments.client), json!(arguments.for_user));
    if let Some(queue) = &arguments.queue {
        return call(session, "explainQueue", &[json!(queue), user]);
    }
    if !arguments.is_survey() {
        return call(session, "explainClient", &[client, user]);
    }
    let mut report = call(session, "explainBroker", &[])?;
    // An earlier release lacks the operation, and its survey must still work.
    if let Some(Ok(answer)) =
        bare_user.map(|it| call(session, "explainClient", &[client, json!(it)]))
    {
        report["user"] = answer;
    }
    Ok(report)
}

fn call(session: &mut Session, operation: &str, parameters: &[Value]) -> Result<Value, Error> {
    let text: String = Management::open(session)?.call("broker", operation, parameters)?;
    let report = serde_json::from_str(&text).ok();
    let report = report.filter(|it: &Value| it["findings"].is_array());
    report.ok_or_else(|| Error::UnexpectedResponse("the result has no findings".to_owned()))
}

/// The finding for a URL whose only broker has redirected the session. A URL that lists both brokers is as it should be.
fn redirection(session: &Session) -> Option<Value> {
    let ([passive], active) = (&session.url().endpoints[..], session.endpoint()) else {
        return None;
    };
    (passive != active).then(|| {
        json!({
            "cause": "standby",
            "text": format!(
                "The broker at {passive} is passive and has redirected this command to {active}. Clients that follow no \
                 redirect cannot connect to it."
            ),
            "remedy": format!("Name both brokers in the clients' URLs: (tcp://{active},tcp://{passive})?ha=true&reconnectAttempts=-1"),
        })
    })
}

fn print(report: &Value) {
    let (queue, findings) = (report["queue"].as_str(), list(report, "findings"));
    let nodes = list(report, "nodes");
    for of in nodes.iter().chain(nodes.is_empty().then_some(report)) {
        let counts = of["messageCount"]
            .as_u64()
            .zip(of["consumerCount"].as_u64());
        if let Some((queue, (messages, consumers))) = queue.zip(counts) {
            let node = of["address"].as_str().map(|it| format!(" on {it}"));
            let node = node.unwrap_or_default();
            terminal::line(format_args!(
                "Queue {queue}{node}: messages {messages}, consumers {consumers}"
            ));
        }
    }
    match (findings, queue) {
        ([], _) if !list(report, "notes").is_empty() || !list(report, "warnings").is_empty() => {
            terminal::line(format_args!("No fault was found, but see the notes."))
        }
        ([], Some(_)) => {
            terminal::line(format_args!("Nothing holds up its consumers or producers."))
        }
        ([], None) => terminal::line(format_args!("Nothing needs attention.")),
        _ => {}
    }
    for finding in findings {
        let subject = match (finding["queue"].as_str(), finding["address"].as_str()) {
            (Some(queue), _) => format!("Queue {queue}, "),
            (None, Some(address)) => format!("Address {address}, "),
            (None, None) => String::new(),
        };
        terminal::line(format_args!(""));
        terminal::line(format_args!(
            "{subject}{}: {}",
            text(finding, "cause"),
            text(finding, "text")
        ));
        print_remedy(finding);
    }
    let count = report["count"].as_u64().unwrap_or(0);
    if count > findings.len() as u64 {
        terminal::line(format_args!(
            "These are the {} most severe of {count}.",
            findings.len()
        ));
    }
    print_notes(report);
    for warning in list(report, "warnings") {
        terminal::line(format_args!("Note: {}", text(warning, "text")));
        print_remedy(warning);
    }
}

fn print_remedy(finding: &Value) {
    for line in list(finding, "logged").iter().filter_map(Value::as_str) {
        terminal::line(format_args!("  Logged: {line}"));
    }
    terminal::line(format_args!("  Remedy: {}", text(finding, "remedy")));
}

pub(super) fn print_notes(report: &Value) {
    for note in list(report, "notes").iter().filter_map(Value::as_str) {
        terminal::line(format_args!("Note: {note}"));
    }
}

pub(super) fn text<'a>(of: &'a Value, name: &str) -> &'a str {
    of[name].as_str().unwrap_or_default()
}

pub(super) fn list<'a>(report: &'a Value, name: &str) -> &'a [Value] {
    report[name].as_array().map_or(&[], Vec::as_slice)
}
