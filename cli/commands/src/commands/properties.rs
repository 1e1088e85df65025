// SPDX-License-Identifier: Apache-2.0
//! `properties`: exports an instance's broker.xml as broker properties.

use crate::failure::{Failure, Outcome};
use crate::instance::{Instance, InstanceArgument};
use crate::{print_line, terminal};
use hind_instance::configuration::{self, Files};
use std::path::{Path, PathBuf};

/// What the export has in the place of a secret.
const REDACTED: &str = "=**redacted**";

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The bootstrap file. Default: etc/bootstrap.xml of the instance.
    #[arg(value_name = "configuration")]
    configuration: Option<PathBuf>,
    /// The file to write.
    #[arg(long, default_value = "broker.properties")]
    output: PathBuf,
    /// The broker configuration to use instead of the one that bootstrap.xml names.
    #[arg(long)]
    broker: Option<PathBuf>,
    /// Print additional information.
    #[arg(long)]
    verbose: bool,
    #[command(flatten)]
    instance: InstanceArgument,
}

pub fn properties(arguments: &Arguments) -> Outcome {
    let instance = arguments.instance.find()?;
    let broker_xml = match &arguments.broker {
        Some(path) => PathBuf::from(path.to_string_lossy().trim_start_matches("file:")),
        None => {
            let bootstrap = instance.bootstrap(arguments.configuration.as_deref())?;
            instance.resolve(&bootstrap.configuration)
        }
    };
    let output = &arguments.output;
    print_line!("Exporting configuration as {}", output.display());
    // As in Artemis, the instance's own broker properties are not applied.
    let text = configuration::export_with(&[], &instance, &broker_xml)
        .map_err(|errors| Failure::remarks(&errors))?;
    // Artemis would take the placeholder for the password.
    let lines = text.lines().map(|line| match line.ends_with(REDACTED) {
        true => format!("#{line}\n"),
        false => format!("{line}\n"),
    });
    std::fs::write(output, lines.collect::<String>())
        .map_err(|error| Failure::io("write", output, &error))?;
    let secrets: Vec<_> = text
        .lines()
        .filter_map(|it| it.strip_suffix(REDACTED))
        .collect();
    if !secrets.is_empty() {
        print_line!("Secrets are left out, as comments: {}", secrets.join(", "));
    }
    warn_of_configuration(&instance, &broker_xml);
    Ok(())
}

/// The warnings name the sections that Hind does not support, which the export lacks.
fn warn_of_configuration(instance: &Instance, broker_xml: &Path) {
    let mut notes = Vec::new();
    // The export has succeeded, so errors do not concern it.
    let _ = configuration::broker_of(
        Some(instance),
        broker_xml,
        &mut Files::default(),
        &mut notes,
    );
    for note in notes.iter().filter(|note| note.is_warning()) {
        terminal::warn(format_args!("warn: {note}"));
    }
}
