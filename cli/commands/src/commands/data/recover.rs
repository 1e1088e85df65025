// SPDX-License-Identifier: Apache-2.0
//! `data recover`: saves every intact message of a damaged data directory, and lists what is lost.

use super::location;
use crate::commands::stop;
use crate::failure::{Failure, Outcome};
use crate::print_line;
use hind_acceptors::disk::aside::Aside;
use hind_acceptors::recovery::{self, Gap, Report};
use hind_acceptors::startup::{assembly, pairing};
use hind_config::Settings;
use std::path::Path;

#[derive(Debug, clap::Args)]
pub struct RecoverArguments {
    /// Recover a broker of a replicated pair whose peer is lost for good.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    broker: stop::Arguments,
}

pub fn recover(arguments: &RecoverArguments) -> Outcome {
    let (settings, instance) = location::configured(&arguments.broker)?;
    if pairing::pair_settings(&settings).is_some() && !arguments.force {
        return Err(Failure::new(
            "this broker is part of a replicated pair, and repairs itself when both brokers run. If the other one is gone \
             for good, add --force; should it return with its data, its messages are delivered a second time",
        ));
    }
    run(&settings, &instance)
}

/// Recovers the data of a stopped broker, and prints the report.
pub(super) fn run(settings: &Settings, instance: &Path) -> Outcome {
    let report = recovery::recover(settings, instance);
    let report = report.map_err(|error| Failure::new(format!("Cannot recover: {error}")))?;
    print(
        &report,
        &Aside::new(&assembly::directories(settings, instance)),
    )
}

fn print(report: &Report, aside: &Aside) -> Outcome {
    match &report.damage {
        Some(damage) => print_line!("Found: {damage}"),
        None => print_line!("The journal is intact, and was not changed."),
    }
    for gap in &report.gaps {
        print_line!("Lost: {}", describe(gap));
    }
    if !report.gaps.is_empty() {
        print_line!(
            "A lost record may be a message, an acknowledgement (its message is delivered again) or a setting."
        );
    }
    for lost in &report.lost_messages {
        if lost.count == 0 {
            print_line!(
                "Not verified: {}: {}. The broker keeps its messages.",
                lost.file,
                lost.why
            );
            continue;
        }
        let queue = lost.queue.as_ref().map_or(String::new(), |it| {
            format!(" of queue {}", it.escape_debug())
        });
        print_line!(
            "Lost: {} messages{queue} in {}: {}",
            lost.count,
            lost.file,
            lost.why
        );
    }
    for queue in &report.stand_ins {
        print_line!(
            "Lost: the definition of queue {}; it is now an anycast queue without filter or options",
            queue.escape_debug()
        );
    }
    for (queue, count) in report.queues.iter().filter(|(_, count)| *count > 0) {
        let lost = report
            .lost_messages
            .iter()
            .filter(|it| it.queue.as_ref() == Some(queue));
        let kept = count.saturating_sub(lost.map(|it| it.count).sum());
        print_line!("Kept: {kept} messages of queue {}", queue.escape_debug());
    }
    for history in &report.histories {
        for (verdict, count) in [("Lost", history.lost), ("Kept", history.kept)] {
            if count > 0 {
                let address = history.address.escape_debug();
                print_line!("{verdict}: {count} messages of the history of {address}");
            }
        }
    }
    if let Some(directory) = &report.kept_in {
        print_line!(
            "The damaged journal is kept in {}; delete it when you no longer need it.",
            directory.display()
        );
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        for part in aside.find(&name).iter().filter(|it| *it != directory) {
            print_line!(
                "Its pages or large messages are kept in {}; delete that too.",
                part.display()
            );
        }
    }
    print_line!("The broker can be started.");
    Ok(())
}

fn describe(gap: &Gap) -> String {
    let records = match gap.last {
        Some(last) if last == gap.first => format!("journal record {last}"),
        Some(last) => format!("journal records {} to {last}", gap.first),
        None => format!("any journal records from {} on", gap.first),
    };
    match (gap.after_message, gap.before_message) {
        (Some(after), Some(before)) => format!("{records}, between messages {after} and {before}"),
        (Some(after), None) => format!("{records}, after message {after}"),
        (None, Some(before)) => format!("{records}, before message {before}"),
        (None, None) => records,
    }
}
