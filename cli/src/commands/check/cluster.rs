// SPDX-License-Identifier: Apache-2.0
//! `check cluster`: all brokers know the same brokers, and their clocks agree.

use super::node::topology;
use super::run::attribute;
use crate::client::Pair;
use crate::client::connect::{self, Broker};
use crate::client::messages::say_json;
use crate::client::{Mode, Session, now_millis};
use crate::failure::{Failure, Outcome};
use crate::{json, say};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use std::fmt;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    connect: connect::Arguments,
    /// How far the clocks may be apart, in milliseconds.
    #[arg(long, default_value_t = 1_000)]
    variance: u64,
    /// Print the result as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
}

/// A node that the first broker knows, and what its active broker says.
struct Node {
    pair: Pair,
    answer: Result<Answer, String>,
}

struct Answer {
    /// Its clock, in milliseconds since 1970.
    time: i64,
    /// How far its clock is before the one here, in milliseconds.
    ahead: i64,
    pairs: Vec<Pair>,
}

struct Report {
    /// Whom the first broker knows.
    known: Vec<Pair>,
    nodes: Vec<Node>,
    allowed: u64,
}

/// A value as the `artemis` command prints it when there is none.
struct OrNull<'a>(Option<&'a str>);

impl fmt::Display for OrNull<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.0.unwrap_or("null"))
    }
}

pub fn cluster(arguments: &Arguments) -> Outcome {
    let mut broker = arguments.connect.broker(arguments.json)?;
    let mut session = broker.open(Mode::AutoCommit)?;
    let known = pairs(&mut session).map_err(Failure::new)?;
    let ask = |pair: &Pair| Node {
        pair: pair.clone(),
        answer: Answer::of(pair.primary.as_deref(), &broker),
    };
    let report = Report {
        nodes: known.iter().map(ask).collect(),
        known,
        allowed: arguments.variance,
    };
    if arguments.json {
        report.say_json()?;
    } else {
        report.say();
    }
    if report.variance() <= report.allowed && report.nodes.iter().all(|it| report.agrees(it)) {
        Ok(())
    } else if arguments.json {
        Err(Failure::silent())
    } else {
        Err(Failure::new("The brokers do not agree"))
    }
}

/// Whom a broker knows, with its addresses as URLs.
fn pairs(session: &mut Session) -> Result<Vec<Pair>, String> {
    let url = |address: String| format!("tcp://{address}");
    let pairs = topology(session).map_err(|problem| problem.to_string())?;
    let pairs = pairs.into_iter().map(|pair| Pair {
        primary: pair.primary.map(url),
        backup: pair.backup.map(url),
        ..pair
    });
    Ok(pairs.collect())
}

impl Answer {
    fn of(url: Option<&str>, broker: &Broker) -> Result<Self, String> {
        let url = url.ok_or("no broker serves this node")?;
        let broker = broker.at(url).map_err(|failure| failure.to_string())?;
        let session = broker.open_another(Mode::AutoCommit);
        let mut session = session.map_err(|error| error.to_string())?;
        let before = now_millis();
        let time: i64 = attribute(&mut session, "broker", "CurrentTimeMillis")
            .map_err(|problem| problem.to_string())?;
        // It was read somewhere on the way.
        let here = before + (now_millis() - before) / 2;
        Ok(Self {
            time,
            ahead: time - here,
            pairs: pairs(&mut session)?,
        })
    }
}

impl Report {
    /// How far the clocks are apart, in milliseconds.
    fn variance(&self) -> u64 {
        let answers = || self.nodes.iter().filter_map(|it| it.answer.as_ref().ok());
        let ahead = || answers().map(|answer| answer.ahead);
        match (ahead().min(), ahead().max()) {
            (Some(least), Some(most)) => most.abs_diff(least),
            _ => 0,
        }
    }

    /// Whether the active broker of a node knows whom the first broker knows.
    fn agrees(&self, node: &Node) -> bool {
        let answer = node.answer.as_ref();
        answer.is_ok_and(|answer| {
            answer.pairs.len() == self.known.len()
                && self.known.iter().all(|pair| answer.pairs.contains(pair))
        })
    }

    fn say(&self) {
        let line = "*".repeat(127);
        say!("{line}");
        say!(
            "{:<40} | {:<25} | {:<19} | {:<25}",
            "nodeID",
            "primary",
            "primary local time",
            "backup"
        );
        for node in &self.nodes {
            let answer = node.answer.as_ref();
            let time = answer.map_or_else(|_| String::new(), |answer| local(answer.time));
            let (primary, backup) = addresses(&node.pair);
            say!(
                "{:<40} | {primary:<25} | {time:<19} | {backup:<25}",
                node.pair.id
            );
        }
        let (variance, allowed) = (self.variance(), self.allowed);
        if variance <= allowed {
            say!("Time variance in the cluster is {variance} milliseconds");
        } else {
            say!(
                "WARNING: Time variance in the cluster is greater than {allowed} milliseconds: {variance}. Please verify your server's NTP configuration."
            );
        }
        say!("{line}");
        for node in &self.nodes {
            self.say_node(node);
        }
    }

    fn say_node(&self, node: &Node) {
        let (primary, backup) = addresses(&node.pair);
        say!(
            "--> Verifying Topology for NodeID {}, primary = {primary}, backup = {backup}",
            node.pair.id
        );
        if node.pair.primary.is_some() {
            say!("   verification on primary {primary}");
        }
        match &node.answer {
            Err(why) => say!("   {why}"),
            Ok(_) if self.agrees(node) => say!("   ok!"),
            Ok(answer) => {
                say!("   it knows other brokers:");
                for pair in &answer.pairs {
                    let (primary, backup) = addresses(pair);
                    say!("    {:<40} | {primary:<25} | {backup:<25}", pair.id);
                }
            }
        }
    }

    fn say_json(&self) -> Outcome {
        let text = |text: Option<&str>| text.map_or_else(|| "null".to_owned(), json::string);
        let nodes = self.nodes.iter().map(|node| {
            let answer = node.answer.as_ref();
            json::object(&[
                ("nodeID", json::string(&node.pair.id)),
                ("primary", text(node.pair.primary.as_deref())),
                ("backup", text(node.pair.backup.as_deref())),
                (
                    "time",
                    answer.map_or_else(|_| "null".to_owned(), |answer| answer.time.to_string()),
                ),
                ("agrees", self.agrees(node).to_string()),
                ("error", text(answer.err().map(String::as_str))),
            ])
        });
        say_json(&[
            ("nodes", json::list(nodes)),
            ("variance", self.variance().to_string()),
        ])
    }
}

fn addresses(pair: &Pair) -> (OrNull<'_>, OrNull<'_>) {
    (
        OrNull(pair.primary.as_deref()),
        OrNull(pair.backup.as_deref()),
    )
}

/// A time in the words of the `artemis` command, in the time zone here.
fn local(millis: i64) -> String {
    let time = Timestamp::from_millisecond(millis).map(|time| time.to_zoned(TimeZone::system()));
    time.map_or_else(
        |_| String::new(),
        |time| time.strftime("%Y-%m-%d %H:%M:%S").to_string(),
    )
}
