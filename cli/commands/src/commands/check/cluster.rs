// SPDX-License-Identifier: Apache-2.0
//! `check cluster`: compares the topology and the clocks of all brokers, and shows their cluster bridges.

use hind_acceptors::logging::escape;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::node::topology;
use super::run::attribute;
use crate::client::Pair;
use crate::client::connect::{self, Broker};
use crate::client::{Mode, Session, now_millis};
use crate::failure::{Failure, Outcome};
use crate::{json, print_line};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use std::fmt;

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    connect: connect::Arguments,
    /// The largest allowed difference between the clocks, in milliseconds.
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
    bridges: Vec<Bridge>,
}

/// A cluster bridge, as the attribute `BridgeStates` of a cluster connection lists it.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Bridge {
    #[serde(rename = "nodeID")]
    node_id: String,
    state: String,
    last_error: Option<String>,
    messages_waiting: u64,
}

struct Report {
    /// The first broker's topology.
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
        report.print_json();
    } else {
        report.print();
    }
    let agrees =
        report.variance() <= report.allowed && report.nodes.iter().all(|it| report.agrees(it));
    let mut bridges = report.nodes.iter().flat_map(Node::bridges);
    if agrees && !bridges.any(|it| it.state != "connected" && it.messages_waiting > 0) {
        Ok(())
    } else if arguments.json {
        Err(Failure::silent())
    } else if agrees {
        Err(Failure::new(
            "Cluster check failed: messages wait for a bridge that is not connected; see above",
        ))
    } else {
        Err(Failure::new(
            "Cluster check failed: a broker is unreachable, or the brokers differ in topology or time; see above",
        ))
    }
}

/// A broker's topology, with its addresses as URLs.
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

/// A broker's cluster bridges. Artemis and Hind 0.1.0 lack the attribute, and show none.
fn bridges(session: &mut Session) -> Vec<Bridge> {
    let names: Vec<String> =
        attribute(session, "broker", "ClusterConnectionNames").unwrap_or_default();
    let states = names.iter().map(|name| {
        attribute::<Vec<Bridge>>(
            session,
            &format!("clusterconnection.{name}"),
            "BridgeStates",
        )
    });
    states.flatten().flatten().collect()
}

impl Node {
    fn bridges(&self) -> &[Bridge] {
        self.answer.as_ref().map_or(&[], |it| &it.bridges)
    }
}

impl Answer {
    fn of(url: Option<&str>, broker: &Broker) -> Result<Self, String> {
        let url = url.ok_or("this node has no active broker")?;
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
            bridges: bridges(&mut session),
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

    /// Whether a node's active broker has the same topology as the first broker.
    fn agrees(&self, node: &Node) -> bool {
        let answer = node.answer.as_ref();
        answer.is_ok_and(|answer| {
            answer.pairs.len() == self.known.len()
                && self.known.iter().all(|pair| answer.pairs.contains(pair))
        })
    }

    fn print(&self) {
        let line = "*".repeat(127);
        print_line!("{line}");
        print_line!(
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
            print_line!(
                "{:<40} | {primary:<25} | {time:<19} | {backup:<25}",
                node.pair.id
            );
        }
        let (variance, allowed) = (self.variance(), self.allowed);
        if variance <= allowed {
            print_line!("Time variance in the cluster is {variance} milliseconds");
        } else {
            print_line!(
                "WARNING: Time variance in the cluster is greater than {allowed} milliseconds: {variance}. Please verify your server's NTP configuration."
            );
        }
        print_line!("{line}");
        for node in &self.nodes {
            self.print_node(node);
        }
    }

    fn print_node(&self, node: &Node) {
        let (primary, backup) = addresses(&node.pair);
        print_line!(
            "--> Verifying Topology for NodeID {}, primary = {primary}, backup = {backup}",
            node.pair.id
        );
        if node.pair.primary.is_some() {
            print_line!("   verification on primary {primary}");
        }
        match &node.answer {
            Err(why) => print_line!("   {why}"),
            Ok(_) if self.agrees(node) => print_line!("   ok!"),
            Ok(answer) => {
                print_line!("   its topology differs:");
                for pair in &answer.pairs {
                    let (primary, backup) = addresses(pair);
                    print_line!("    {:<40} | {primary:<25} | {backup:<25}", pair.id);
                }
            }
        }
        for bridge in node.bridges() {
            let error = bridge.last_error.as_ref().map(|it| format!(" ({it})"));
            let line = format!(
                "   bridge to {}: {}, {} messages waiting{}",
                bridge.node_id,
                bridge.state,
                bridge.messages_waiting,
                error.unwrap_or_default()
            );
            print_line!("{}", escape::line(&line));
        }
    }

    fn print_json(&self) {
        let nodes = self.nodes.iter().map(|node| {
            json!({
                "nodeID": node.pair.id,
                "primary": node.pair.primary,
                "backup": node.pair.backup,
                "time": node.answer.as_ref().ok().map(|answer| answer.time),
                "agrees": self.agrees(node),
                "bridges": node.bridges(),
                "error": node.answer.as_ref().err(),
            })
        });
        let nodes: Vec<_> = nodes.collect();
        json::print(&json!({"nodes": nodes, "variance": self.variance()}));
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
