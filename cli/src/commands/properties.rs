// SPDX-License-Identifier: Apache-2.0
//! `properties`: exports an instance's broker.xml as broker properties.

use crate::failure::{Failure, Outcome};
use crate::instance::{Instance, InstanceArgument, configuration};
use crate::{print_line, terminal};
use std::path::PathBuf;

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
    let instance = Instance::find(&arguments.instance)?;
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
    std::fs::write(output, &text).map_err(|error| Failure::io("write", output, &error))?;
    for key in text.lines().filter_map(|line| line.strip_suffix(REDACTED)) {
        terminal::warn(format_args!(
            "warn: {key} is redacted. Hind keeps the value of broker.xml; for Artemis, fill it in or delete the line."
        ));
    }
    Ok(())
}
