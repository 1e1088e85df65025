// SPDX-License-Identifier: Apache-2.0
//! `create`: writes a broker instance with Artemis's layout.

mod acceptors;
mod answers;
mod arguments;
mod broker_xml;
mod files;
mod plan;
#[cfg(test)]
mod recorded;
mod write;

use crate::commands::perf_journal::{self, Measurement};
use crate::failure::{Failure, Outcome};
use crate::print_line;
pub use arguments::Arguments;
use hind_config::Level;
use hind_config::broker::lone_pair;
use hind_config::policy::HaPolicy;
use hind_instance::configuration;
use plan::{JournalTuning, Plan};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How many blocks the journal is measured with, as many as the Java tool writes.
const TUNING_WRITES: usize = 250;
/// On a slow disk fewer tries are made than five.
const TUNING_TIME: Duration = Duration::from_secs(1);

pub fn create(arguments: &Arguments) -> Outcome {
    refuse_unsupported(arguments)?;
    let directory = std::path::absolute(&arguments.directory)
        .map_err(|error| Failure::io("find", &arguments.directory, &error))?;
    print_line!(
        "Creating ActiveMQ Artemis instance at: {}",
        directory.display()
    );
    let plan = write_instance(arguments, directory)?;
    note_default_password(&plan);
    warn_of_lone_pair(&plan);
    let bin = plan.directory.join("bin");
    print_line!(
        "\nYou can now start the broker by executing:  \n\n   \"{}\" run\n",
        bin.join("artemis").display()
    );
    print_line!(
        "Or you can run the broker in the background using:\n\n   \"{}\" start\n",
        bin.join("artemis-service").display()
    );
    Ok(())
}

/// Writes the instance without printing a summary, and prompts for missing values.
pub fn write_instance(arguments: &Arguments, directory: PathBuf) -> Result<Plan<'_>, Failure> {
    let mut plan = Plan::new(arguments, directory)?;
    let files = files::files(&plan)?;
    write::refuse_to_overwrite(&plan, &files)?;
    write::folders(&plan)?;
    if !arguments.journal.no_autotune {
        plan.tuning = tune(&plan)?;
    }
    // Once more, now with the measured figures.
    write::files(&files::files(&plan)?)?;
    Ok(plan)
}

/// Flags whose meaning would be lost if they were accepted.
fn refuse_unsupported(arguments: &Arguments) -> Outcome {
    let jdbc = &arguments.jdbc;
    let with_value = [
        ("--jdbc-bindings-table-name", &jdbc.jdbc_bindings_table_name),
        ("--jdbc-connection-url", &jdbc.jdbc_connection_url),
        ("--jdbc-driver-class-name", &jdbc.jdbc_driver_class_name),
        (
            "--jdbc-large-message-table-name",
            &jdbc.jdbc_large_message_table_name,
        ),
        ("--jdbc-lock-expiration", &jdbc.jdbc_lock_expiration),
        ("--jdbc-lock-renew-period", &jdbc.jdbc_lock_renew_period),
        ("--jdbc-message-table-name", &jdbc.jdbc_message_table_name),
        ("--jdbc-network-timeout", &jdbc.jdbc_network_timeout),
        (
            "--jdbc-node-manager-table-name",
            &jdbc.jdbc_node_manager_table_name,
        ),
        (
            "--jdbc-page-store-table-name",
            &jdbc.jdbc_page_store_table_name,
        ),
    ];
    let with_value = with_value
        .iter()
        .find(|(_, value)| value.is_some())
        .map(|(name, _)| *name);
    let refused = jdbc.jdbc.then_some("--jdbc").or(with_value);
    if let Some(option) = refused {
        return Err(Failure::new(format!(
            "{option}: JDBC persistence is not supported; Hind stores messages in files"
        )));
    }
    if arguments.place.windows {
        return Err(Failure::new(
            "--windows: scripts for Windows are not supported yet",
        ));
    }
    if !arguments.place.encoding.eq_ignore_ascii_case("UTF-8") {
        return Err(Failure::new(format!(
            "--encoding {}: text files are written in UTF-8 only",
            arguments.place.encoding
        )));
    }
    Ok(())
}

fn note_default_password(plan: &Plan<'_>) {
    if plan.default_password {
        eprintln!(
            "Note: the user {} has the default password; change it with `user reset`.",
            plan.user
        );
    }
}

/// Prints the warning that `check config` and `run` give for a replicated pair without an arbiter.
fn warn_of_lone_pair(plan: &Plan<'_>) {
    if !matches!(plan.ha_policy(), HaPolicy::Replication(_)) {
        return;
    }
    // A file that cannot start has no notes; `run` reports its errors.
    let Ok(loaded) = configuration::broker(None, &plan.etc.join("broker.xml")) else {
        return;
    };
    for note in &loaded.notes {
        if note.element == lone_pair::ELEMENT && note.level == Level::Warn {
            eprintln!("WARN: {note}");
        }
    }
}

fn tune(plan: &Plan<'_>) -> Result<Option<JournalTuning>, Failure> {
    print_line!("\nAuto tuning journal ...");
    if plan.arguments.journal.no_fsync {
        print_line!(
            "...Since you disabled sync and are using MAPPED journal, we are disabling buffer times"
        );
        return Ok(Some(JournalTuning {
            rate: "0".into(),
            timeout: 0,
        }));
    }
    let file = plan.data.join("tuning.tmp");
    let total = fastest(&file, plan).map_err(|error| Failure::io("measure", &file, &error))?;
    let rate = perf_journal::writes_per_millisecond(TUNING_WRITES, total);
    let timeout = perf_journal::buffer_timeout(TUNING_WRITES, total);
    print_line!(
        "done! Your system can make {rate} writes per millisecond, your journal-buffer-timeout will be {timeout}"
    );
    Ok(Some(JournalTuning { rate, timeout }))
}

fn fastest(file: &Path, plan: &Plan<'_>) -> std::io::Result<Duration> {
    let block_size =
        usize::try_from(plan.arguments.journal.journal_device_block_size).unwrap_or(4096);
    let measurement = Measurement {
        block_size,
        writes: TUNING_WRITES,
        sync: true,
    };
    let (mut best, mut spent) = (Duration::MAX, Duration::ZERO);
    for _ in 0..5 {
        let total = perf_journal::measure(file, measurement)?.total();
        best = best.min(total);
        spent += total;
        if spent > TUNING_TIME {
            break;
        }
    }
    Ok(best)
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    /// The arguments of `create DIR --silent …`.
    pub fn arguments(flags: &str) -> Arguments {
        let words = ["create", "dir", "--silent"]
            .into_iter()
            .chain(flags.split(' ').filter(|word| !word.is_empty()));
        Line::try_parse_from(words).expect("valid flags").arguments
    }

    #[test]
    fn unsupported_options_are_refused_by_name() {
        for (flags, option) in [
            ("--jdbc", "--jdbc:"),
            ("--jdbc-connection-url x", "--jdbc-connection-url:"),
            ("--windows", "--windows:"),
            ("--encoding UTF-16", "--encoding UTF-16:"),
        ] {
            let failure = refuse_unsupported(&arguments(flags)).expect_err(flags);
            assert!(failure.to_string().starts_with(option), "{failure}");
        }
    }
}
