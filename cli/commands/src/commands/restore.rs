// SPDX-License-Identifier: Apache-2.0
//! `restore`: verifies an archive of `backup`, and unpacks its data or its configuration.

use std::io;
use std::path::PathBuf;

use hind_acceptors::archive::{self, Contents, Restored};
use hind_config::Settings;
use hind_instance::owner::Owner;
use indicatif::HumanBytes;
use serde_json::{Value, json};

use super::data::location;
use super::run::missing_data;
use super::stop;
use crate::failure::{Failure, Outcome};
use crate::{json, metered, print_line};

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Arguments {
    /// The file to read, or - for standard input.
    #[arg(value_name = "archive")]
    archive: PathBuf,
    /// Only check the archive, and list its queues. This needs no instance.
    #[arg(long, conflicts_with_all = ["force", "etc_to"])]
    verify: bool,
    /// Unpack only the configuration, into this new directory. This needs no instance.
    #[arg(long, value_name = "directory", conflicts_with = "force")]
    etc_to: Option<PathBuf>,
    /// Replace existing data. It is kept in before-restore.N in each data directory.
    #[arg(long)]
    force: bool,
    /// Restore into a new instance for a rehearsal. Its broker will connect to no other one, whatever its configuration says.
    #[arg(long, conflicts_with_all = ["verify", "etc_to"])]
    trial: bool,
    /// Print the result as one JSON object, and nothing else.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    broker: stop::Arguments,
}

pub fn restore(arguments: &Arguments) -> Outcome {
    let verb = if arguments.verify {
        "verify"
    } else {
        "restore"
    };
    let failed = |error: io::Error| {
        Failure::new(format!(
            "Cannot {verb} {}: {error}",
            arguments.archive.display()
        ))
    };
    let reader = metered::input(&arguments.archive)
        .and_then(|it| metered::open(it, arguments.json))
        .map_err(failed)?;
    let (contents, notes) = if arguments.verify {
        (
            archive::verify(reader).map_err(failed)?,
            vec!["The archive is complete, and its checksums match.".to_owned()],
        )
    } else if let Some(directory) = &arguments.etc_to {
        let contents = archive::verify(reader).map_err(failed)?;
        contents.etc.unpack(directory).map_err(failed)?;
        (
            contents,
            vec![format!(
                "The configuration is in {}. No data was restored.",
                directory.display()
            )],
        )
    } else {
        let (settings, instance) = target(arguments, &reader.description.broker)?;
        let _owner = Owner::assume(&instance.join(&settings.paths.journal)).map_err(failed)?;
        let restored =
            archive::restore(reader, &settings, &instance, arguments.force).map_err(failed)?;
        let notes = notes(&restored, arguments.trial);
        (restored.contents, notes)
    };
    match arguments.json {
        true => json::print(&as_json(&contents, &notes)),
        false => print(&contents, &notes),
    }
    match contents.damage.is_empty() {
        true => Ok(()),
        false => Err(Failure::new(
            "The broker's files were already damaged when they were backed up. Use another archive, or run `data recover` after the restore.",
        )),
    }
}

/// The settings by which an archive of the broker `original` is restored, and the directory of their instance.
fn target(arguments: &Arguments, original: &str) -> Result<(Settings, PathBuf), Failure> {
    let (mut settings, instance) = location::configured(&arguments.broker)?;
    let refusal = match (arguments.trial, settings.trial_of()) {
        (false, Some(_)) => "is a trial. Add --trial, or restore into another instance",
        (true, None) if missing_data::has_had_data(&instance, &settings) => {
            "has had data of its own. Create a new instance for the trial"
        }
        (is_trial, _) => {
            if is_trial {
                settings.isolate(original);
            }
            return Ok((settings, instance));
        }
    };
    Err(Failure::new(format!(
        "The instance {} {refusal}",
        instance.display()
    )))
}

fn notes(restored: &Restored, is_trial: bool) -> Vec<String> {
    let kept = restored.kept_in.iter();
    let mut notes = Vec::from_iter(kept.map(|it| {
        format!(
            "Former data is kept in {}; delete it when you no longer need it.",
            it.display()
        )
    }));
    notes.push("The data is restored.".to_owned());
    if is_trial {
        notes.push(
            "This instance is now a trial: its broker connects to no other broker.".to_owned(),
        );
    }
    if restored.is_paired {
        let node = restored.contents.description.identity.node_id;
        notes.push(format!(
            "In a pair, this broker will wait for its peer, whose data takes precedence. If that is lost too, start this broker and run \
             `activation force --node-id {node}`."
        ));
    }
    notes
}

fn time(contents: &Contents) -> String {
    let time = jiff::Timestamp::from_millisecond(contents.description.time.cast_signed());
    format!("{:.0}", time.unwrap_or_default())
}

fn print(contents: &Contents, notes: &[String]) {
    let of = &contents.description;
    print_line!("Broker: {}, node id {}", of.broker, of.identity.node_id);
    print_line!(
        "Taken: {} by Hind {}, format level {}",
        time(contents),
        of.version,
        of.level
    );
    print_line!(
        "Size: {}, and {} configuration files",
        HumanBytes(of.bytes),
        contents.etc.count()
    );
    for (kind, all) in [
        ("Queue", &contents.queues),
        ("History", &contents.histories),
    ] {
        for (name, count) in all {
            print_line!("{kind} {name}: {count} messages");
        }
    }
    print_line!("XA branches: {}", contents.branches);
    for it in &contents.damage {
        print_line!("Damaged: {it}");
    }
    for it in notes {
        print_line!("{it}");
    }
}

fn as_json(contents: &Contents, notes: &[String]) -> Value {
    let of = &contents.description;
    let counts = |all: &[(String, u64)]| all.iter().cloned().collect::<Value>();
    json!({
        "broker": of.broker,
        "nodeId": of.identity.node_id.to_string(),
        "time": time(contents),
        "version": of.version,
        "formatLevel": of.level.0,
        "bytes": of.bytes,
        "configurationFiles": contents.etc.count(),
        "queues": counts(&contents.queues),
        "histories": counts(&contents.histories),
        "xaBranches": contents.branches,
        "damage": contents.damage,
        "notes": notes,
    })
}
