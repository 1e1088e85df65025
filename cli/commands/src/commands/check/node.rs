// SPDX-License-Identifier: Apache-2.0
//! `check node`: checks that a broker is up, its primary, backup and peers, and its disk and memory usage.

use super::run::{self, Assertion, Problem, attribute, run};
use crate::client::{Management, Pair, Session, pairs};
use crate::failure::{Failure, Outcome};

#[derive(Debug, Clone, clap::Args)]
pub struct Arguments {
    /// The node id for --primary and --backup. Default: the broker's own.
    #[arg(long)]
    name: Option<String>,
    /// Check that the broker is started. This is the default if no other check is given.
    #[arg(long)]
    up: bool,
    /// Check that the node has an active broker.
    #[arg(long, alias = "live")]
    primary: bool,
    /// Check that the node has a backup.
    #[arg(long)]
    backup: bool,
    /// Check that the cluster has at least this many brokers, backups included.
    #[arg(long)]
    peers: Option<usize>,
    /// Check that disk usage is at most this percentage; -1: at most max-disk-usage.
    #[arg(long = "diskUsage", allow_negative_numbers = true)]
    disk_usage: Option<i32>,
    /// Check that address memory usage is at most this percentage of global-max-size.
    #[arg(long = "memoryUsage")]
    memory_usage: Option<i32>,
    #[command(flatten)]
    run: run::Arguments,
}

pub fn node(arguments: &Arguments) -> Outcome {
    let mut assertions = Vec::new();
    let name = &arguments.name;
    if arguments.primary {
        let name = name.clone();
        assertions.push(Assertion::new("the node has a primary", move |session| {
            has(session, name.as_deref(), "primary", |pair| {
                pair.primary.is_some()
            })
        }));
    }
    if arguments.backup {
        let name = name.clone();
        assertions.push(Assertion::new("the node has a backup", move |session| {
            has(session, name.as_deref(), "backup", |pair| {
                pair.backup.is_some()
            })
        }));
    }
    if let Some(peers) = arguments.peers {
        assertions.push(Assertion::new(
            format!("there are {peers} peers"),
            move |session| {
                let pairs = topology(session)?;
                let brokers = pairs.iter().flat_map(|pair| [&pair.primary, &pair.backup]);
                require(brokers.flatten().count() >= peers, || {
                    format!("Insufficient peers: {peers}")
                })
            },
        ));
    }
    assertions.extend(disk(arguments.disk_usage)?);
    assertions.extend(memory(arguments.memory_usage)?);
    if arguments.up || assertions.is_empty() {
        let up = Assertion::new("the node is started", |session| {
            let started = attribute(session, "broker", "Started")?;
            require(started, || "The node isn't started.".to_owned())
        });
        assertions.insert(0, up);
    }
    run("NodeCheck", &arguments.run, assertions)
}

fn disk(limit: Option<i32>) -> Result<Option<Assertion>, Failure> {
    let limit = match limit {
        None => return Ok(None),
        Some(-1) => None,
        Some(limit @ 1..=99) => Some(limit),
        Some(wrong) => {
            return Err(Failure::new(format!(
                "Invalid disk usage percentage: {wrong}"
            )));
        }
    };
    let named = limit.map_or_else(
        || "the max-disk-usage".to_owned(),
        |limit| limit.to_string(),
    );
    let text = format!("the disk usage is less then {named}");
    Ok(Some(Assertion::new(text, move |session| {
        let limit = match limit {
            Some(limit) => limit,
            None => attribute(session, "broker", "MaxDiskUsage")?,
        };
        let used: f64 = attribute(session, "broker", "DiskStoreUsage")?;
        within("DiskStoreUsage", used * 100.0, limit)
    })))
}

fn memory(limit: Option<i32>) -> Result<Option<Assertion>, Failure> {
    let Some(limit) = limit else {
        return Ok(None);
    };
    if !(1..100).contains(&limit) {
        return Err(Failure::new(format!(
            "Invalid memory usage percentage: {limit}"
        )));
    }
    let text = format!("the memory usage is less then {limit}");
    Ok(Some(Assertion::new(text, move |session| {
        let used: f64 = attribute(session, "broker", "AddressMemoryUsagePercentage")?;
        within("MemoryUsage", used, limit)
    })))
}

fn within(what: &str, used: f64, limit: i32) -> Result<(), Problem> {
    let used = used.trunc();
    require(used <= f64::from(limit), || {
        format!("The {what} {used} is more than {limit}")
    })
}

fn has(
    session: &mut Session,
    name: Option<&str>,
    role: &str,
    found: fn(&Pair) -> bool,
) -> Result<(), Problem> {
    let name = match name {
        Some(name) => name.to_owned(),
        None => attribute(session, "broker", "NodeID")?,
    };
    let known = topology(session)?;
    let there = known.iter().any(|pair| pair.id == name && found(pair));
    require(there, || format!("No {role} found for the node {name}"))
}

/// The pairs that a broker knows.
pub fn topology(session: &mut Session) -> Result<Vec<Pair>, Problem> {
    Ok(pairs(&mut Management::open(session)?)?)
}

fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), Problem> {
    if holds {
        Ok(())
    } else {
        Err(Problem::Failure(otherwise()))
    }
}
