// SPDX-License-Identifier: Apache-2.0
//! `why`: explains why a queue's messages are not consumed, or why its producers are blocked.

use serde_json::{Value, json};

use crate::client::{Error, Management, Mode, Session, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The queue's name, or ADDRESS::QUEUE.
    queue: String,
    /// Also check whether this user may send to the queue and consume from it.
    #[arg(long, value_name = "USER", allow_hyphen_values = true)]
    for_user: Option<String>,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn why(arguments: &Arguments) -> Outcome {
    let report = report(arguments)?;
    if arguments.managed.json {
        json::print(&report);
    } else {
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
    let mut session = match broker.open(Mode::AutoCommit) {
        Ok(session) => session,
        Err(failure) if failure.to_string().contains(Error::NOT_ACTIVE) => {
            let finding = json!({
                "cause": "standby",
                "text": "The broker at this URL is passive and serves no clients. No active broker could be reached through it.",
                "remedy": "Start its peer, or see what it waits for in its log and with `hind activation list` in its instance.",
            });
            return Ok(json!({
                "queue": arguments.queue,
                "messageCount": null,
                "consumerCount": null,
                "findings": [finding],
                "notes": [],
            }));
        }
        Err(failure) => return Err(failure),
    };
    let mut report = ask(&mut session, arguments).map_err(|error| {
        Failure::new(format!(
            "Failed to explain queue {}. Reason: {error}",
            arguments.queue
        ))
    })?;
    if let Some(finding) = redirection(&session)
        && let Some(findings) = report.get_mut("findings").and_then(Value::as_array_mut)
    {
        findings.insert(0, finding);
    }
    session.close()?;
    Ok(report)
}

fn ask(session: &mut Session, arguments: &Arguments) -> Result<Value, Error> {
    let parameters = [json!(arguments.queue), json!(arguments.for_user)];
    let text: String = Management::open(session)?.call("broker", "explainQueue", &parameters)?;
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
    let text = |of: &Value, name: &str| of[name].as_str().unwrap_or_default().to_owned();
    let (queue, findings) = (text(report, "queue"), list(report, "findings"));
    if let (Some(messages), Some(consumers)) = (
        report["messageCount"].as_u64(),
        report["consumerCount"].as_u64(),
    ) {
        terminal::line(format_args!(
            "Queue {queue}: messages {messages}, consumers {consumers}"
        ));
    }
    if findings.is_empty() {
        terminal::line(format_args!("Nothing holds up its consumers or producers."));
    }
    for finding in findings {
        terminal::line(format_args!(""));
        terminal::line(format_args!(
            "{}: {}",
            text(finding, "cause"),
            text(finding, "text")
        ));
        terminal::line(format_args!("  Remedy: {}", text(finding, "remedy")));
    }
    for note in list(report, "notes").iter().filter_map(Value::as_str) {
        terminal::line(format_args!("Note: {note}"));
    }
}

fn list<'a>(report: &'a Value, name: &str) -> &'a [Value] {
    report[name].as_array().map_or(&[], Vec::as_slice)
}
