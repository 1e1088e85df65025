// SPDX-License-Identifier: Apache-2.0
//! `config diff|export|drop`: how what is in force differs from the files, and from the other broker of a pair.

use serde_json::{Value, json};

use super::cluster::parse;
use super::why::{list, print_notes, text};
use crate::client::{Management, Mode, managed};
use crate::failure::{Failure, Outcome};
use crate::{json, terminal};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List what differs from the files, and from the other broker of a pair. Exit status 0 if nothing does, otherwise 1.
    Diff(managed::Arguments),
    /// Print the changes that were made at run time as sections of broker.xml, without secrets.
    Export(managed::Arguments),
    /// Drop a change that was saved at run time, so that the files apply.
    Drop(DropArguments),
}

#[derive(Debug, clap::Args)]
pub struct DropArguments {
    /// The kind of the saved change, as its element in broker.xml.
    #[arg(value_parser = ["address-setting", "security-setting", "divert", "bridge", "connector"])]
    kind: String,
    /// The match or name of the saved change.
    name: String,
    #[command(flatten)]
    managed: managed::Arguments,
}

pub fn config(command: &Command) -> Outcome {
    match command {
        Command::Diff(arguments) => diff(arguments),
        Command::Export(arguments) => export(arguments),
        Command::Drop(DropArguments {
            kind,
            name,
            managed,
        }) => managed.perform(
            &format!("drop the {kind} {name}"),
            |management| {
                management.call::<Value>("broker", "removeSavedChange", &[json!(kind), json!(name)])
            },
            |_| format!("Dropped the saved {kind} {name}."),
        ),
    }
}

fn report(arguments: &managed::Arguments) -> Result<Value, Failure> {
    // Quietly: the output of an export is a file.
    let mut session = arguments.connect.broker(true)?.open(Mode::AutoCommit)?;
    let answer =
        Management::open(&mut session)?.call::<String>("broker", "explainConfiguration", &[]);
    let report = answer.and_then(|it| parse::<Value>(&it));
    let report = report.map_err(|error| {
        Failure::new(format!(
            "Failed to compare the configuration. Reason: {error}"
        ))
    })?;
    session.close()?;
    Ok(report)
}

fn export(arguments: &managed::Arguments) -> Outcome {
    let report = report(arguments)?;
    if arguments.json {
        json::print(&json!({"xml": report["xml"], "xmlWarnings": report["xmlWarnings"]}));
    } else {
        match text(&report, "xml").trim_end() {
            "" => terminal::warn("There is nothing to export."),
            xml => terminal::lines(format_args!("{xml}")),
        }
        for warning in sentences(&report, "xmlWarnings") {
            terminal::warn(format_args!("Warning: {warning}"));
        }
    }
    match report["omitted"].as_u64() {
        Some(omitted @ 1..) => Err(Failure::new(format!(
            "The export is too large, and lacks {omitted} changes. Move the others into broker.xml, drop them, and export again."
        ))),
        _ => Ok(()),
    }
}

fn diff(arguments: &managed::Arguments) -> Outcome {
    let report = report(arguments)?;
    let sections = sections(&report);
    if arguments.json {
        json::print(&report);
    } else {
        for (title, lines) in &sections {
            terminal::line(format_args!("{title}:"));
            lines
                .iter()
                .for_each(|it| terminal::line(format_args!("  {it}")));
        }
        if sections.is_empty() {
            terminal::line(format_args!("What is in force agrees with the files."));
            for peer in list(&report, "peers") {
                terminal::line(format_args!(
                    "No difference from the broker {} was found. Passwords are not compared.",
                    text(peer, "address")
                ));
            }
        }
        print_notes(&report);
    }
    sections
        .is_empty()
        .then_some(())
        .ok_or_else(Failure::silent)
}

/// The title and the lines of each kind of difference that exists.
fn sections(report: &Value) -> Vec<(String, Vec<String>)> {
    let mut changes = Vec::new();
    for change in list(report, "changes") {
        changes.push(format!(
            "{} {}: {}",
            text(change, "kind"),
            text(change, "name"),
            text(change, "text")
        ));
        let values = compared(
            change,
            "differences",
            [("file", "in the files"), ("runTime", "at run time")],
        );
        changes.extend(values.iter().map(|it| format!("  {it}")));
    }
    let pending = if report["awaitsReload"] == true {
        "Edits that are not reloaded yet"
    } else {
        "Edits that need a restart"
    };
    let mut all = vec![
        (
            "The files cannot be reloaded, so the previous configuration is in force".to_owned(),
            sentences(report, "errors"),
        ),
        (
            pending.to_owned(),
            compared(
                report,
                "pending",
                [("file", "in the files"), ("inForce", "in force")],
            ),
        ),
        ("Changes at run time".to_owned(), changes),
    ];
    for peer in list(report, "peers") {
        let (address, sides) = (
            text(peer, "address"),
            [("here", "here"), ("there", "there")],
        );
        all.extend([
            (
                format!("The broker {address} cannot reload its files"),
                sentences(peer, "errors"),
            ),
            (
                format!("Settings that differ on the broker {address}"),
                compared(peer, "settings", sides),
            ),
            (
                format!("Users and their roles that differ on the broker {address}"),
                compared(peer, "users", sides),
            ),
        ]);
    }
    all.retain(|(_, lines)| !lines.is_empty());
    all
}

fn sentences(of: &Value, name: &str) -> Vec<String> {
    list(of, name)
        .iter()
        .filter_map(Value::as_str)
        .map(str::to_owned)
        .collect()
}

/// A line for each item of a list. `sides` has the members with the two values, and their labels.
fn compared(of: &Value, name: &str, sides: [(&str, &str); 2]) -> Vec<String> {
    let line = |item: &Value| {
        let [one, other] = sides.map(|(member, label)| match item[member].as_str() {
            Some(value) => format!("\"{value}\" {label}"),
            None => format!("absent {label}"),
        });
        format!("{}: {one}, {other}", text(item, "name"))
    };
    list(of, name).iter().map(line).collect()
}
