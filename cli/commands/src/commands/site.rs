// SPDX-License-Identifier: Apache-2.0
//! `site status|switch`: shows two mirrored sites, and makes one of them the active site.

mod nodes;

use std::time::{Duration, Instant};

use hind_acceptors::logging::escape;
use hind_core::codec::packet::connection::code;
use hind_model::json::Json;
use hind_model::site::status::describe;
use serde_json::{Value, json};

use crate::client::{Error, Management, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, print_line};
use nodes::{Node, ask_all, status_of};

/// The pause between two requests for the phase of a switch.
const PAUSE: Duration = Duration::from_millis(50);
/// How long after its timeout a broker may take to end a switch.
const GRACE: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Show which site is active, the lag, what differs, and what a takeover would leave behind.
    Status(managed::Arguments),
    /// Make the site at --url the active one: the other site pauses, drains, compares and hands over.
    Switch(SwitchArguments),
}

#[derive(Debug, clap::Args)]
pub struct SwitchArguments {
    /// Take over at once, because the other site is lost. Suspends `sync` until that site has caught up.
    #[arg(long)]
    force: bool,
    /// The other site delivers nothing from mirrored queues until the next switch, so consumers can be connected to both.
    #[arg(long)]
    exclusive: bool,
    /// Give up a planned switch after this many milliseconds. The other site then continues as before.
    #[arg(long, value_name = "MS", default_value_t = 60_000, value_parser = clap::value_parser!(u64).range(1..=86_400_000))]
    timeout: u64,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn site(command: &Command) -> Outcome {
    match command {
        Command::Status(arguments) => status(arguments),
        Command::Switch(arguments) => switch(arguments),
    }
}

fn status(arguments: &managed::Arguments) -> Outcome {
    let nodes = Node::all(arguments)?;
    let results = ask_all(&nodes, &|_, _, status| Ok(status));
    report(&nodes, &results, arguments.json);
    failures(&nodes, &results).map_or(Ok(()), |it| {
        Err(Failure::new(format!("The status is incomplete. {it}")))
    })
}

fn switch(arguments: &SwitchArguments) -> Outcome {
    let (nodes, as_json) = (Node::all(&arguments.managed)?, arguments.managed.json);
    if !arguments.force && nodes.len() > 1 {
        let results = ask_all(&nodes, &|_, _, status| Ok(status));
        if let Some(failures) = failures(&nodes, &results) {
            report(&nodes, &results, as_json);
            return Err(Failure::new(format!(
                "Nothing was switched, because a planned switch needs every node. {failures}"
            )));
        }
    }
    let results = ask_all(&nodes, &|node, management, _| {
        switch_node(management, arguments, |phase| match nodes.len() {
            _ if as_json => {}
            1 => print(&format!("Switching: {phase}")),
            _ => print(&format!("{node}: {phase}")),
        })
    });
    report(&nodes, &results, as_json);
    let Some(failures) = failures(&nodes, &results) else {
        if !as_json {
            print("This site is active now.");
        }
        return Ok(());
    };
    Err(Failure::new(match results.iter().flatten().count() {
        0 => format!("The switch failed. {failures}"),
        done => format!(
            "Only {done} of {} nodes have switched; repeat the command for the rest. {failures}",
            nodes.len()
        ),
    }))
}

/// Switches one node, reports each phase, and returns the status at the end.
fn switch_node(
    management: &mut Management<'_>,
    arguments: &SwitchArguments,
    on_phase: impl Fn(&str),
) -> Result<Value, Error> {
    let unknown = |reason: &str| {
        Error::Lost(format!(
            "{reason}; run 'hind site status' to see which site is active"
        ))
    };
    let in_doubt = |error: Error| match error.is_about_connection() {
        true => unknown(&error.to_string()),
        false => error,
    };
    let parameters = [
        json!(arguments.force),
        json!(arguments.exclusive),
        json!(arguments.timeout),
    ];
    management
        .call::<Value>("broker", "switchSite", &parameters)
        .map_err(in_doubt)?;
    let (deadline, mut shown) = (
        Instant::now() + Duration::from_millis(arguments.timeout) + GRACE,
        String::new(),
    );
    while Instant::now() < deadline {
        let status = status_of(management).map_err(in_doubt)?;
        match status["switch"]["phase"].as_str() {
            Some("done") => return Ok(status),
            Some("failed") => {
                let message = status["switch"]["detail"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                return Err(Error::Refused {
                    code: code::GENERIC_EXCEPTION,
                    message,
                });
            }
            Some(phase) if phase != shown => {
                on_phase(&phase.replace('-', " "));
                phase.clone_into(&mut shown);
            }
            Some(_) => {}
            None => return Err(unknown("the broker no longer reports the switch")),
        }
        std::thread::sleep(PAUSE);
    }
    Err(unknown("the switch has not ended in time"))
}

/// Prints the status of each node that has one. The JSON also lists the others.
fn report(nodes: &[Node], results: &[Result<Value, Error>], as_json: bool) {
    let all = nodes.iter().zip(results);
    if as_json {
        let failed = all.filter_map(|(node, result)| {
            let error = result.as_ref().err()?.to_string();
            Some(json!({"nodeID": node.id, "address": node.address(), "error": error}))
        });
        let answered = Vec::from_iter(results.iter().flatten());
        return json::print(&json!({"nodes": answered, "failed": Vec::from_iter(failed)}));
    }
    let mut blocks = Vec::new();
    for (node, result) in all {
        let Ok(status) = result else { continue };
        let sites = describe(&Json::parse(&status.to_string()).unwrap_or(Json::Null));
        if sites.is_empty() {
            blocks.push(vec![format!(
                "{node} has no mirror, and is the target of none."
            )]);
        }
        for site in sites {
            let title = (nodes.len() > 1).then(|| node.to_string());
            let lines = site
                .iter()
                .map(|(label, text)| format!("{label:<17}{text}"));
            blocks.push(title.into_iter().chain(lines).collect());
        }
    }
    blocks
        .join(&String::new())
        .iter()
        .for_each(|line| print(line));
}

/// A sentence for each node that has failed; `None` if none has.
fn failures(nodes: &[Node], results: &[Result<Value, Error>]) -> Option<String> {
    let failed = Vec::from_iter(nodes.iter().zip(results).filter_map(|(node, result)| {
        let error = result.as_ref().err()?.to_string();
        Some(format!("{node}: {}.", error.trim_end_matches('.')))
    }));
    (!failed.is_empty()).then(|| escape::line(&failed.join(" ")).to_string())
}

fn print(line: &str) {
    print_line!("{}", escape::line(line));
}
