// SPDX-License-Identifier: Apache-2.0
//! `lock list|start|stop`: the lock coordinators of a running broker.

use std::thread;
use std::time::Duration;

use jiff::Zoned;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::Management;
use crate::client::managed;
use crate::failure::{Failure, Outcome};
use crate::instance;
use crate::print_line;
use crate::table::Table;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the lock coordinators and their status on the server.
    List(ListArguments),
    /// Start a lock coordinator, so that it tries to acquire its lock.
    Start(NameArguments),
    /// Stop a lock coordinator, so that it releases its lock.
    Stop(NameArguments),
}

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// Repeat the listing at this interval, in milliseconds; -1: list once.
    #[arg(long, default_value_t = -1, allow_negative_numbers = true)]
    sleep: i64,
    #[command(flatten)]
    managed: managed::Arguments,
}

#[derive(Debug, clap::Args)]
pub struct NameArguments {
    /// The lock coordinator's name.
    #[arg(value_name = "lockName")]
    lock_name: String,
    #[command(flatten)]
    managed: managed::Arguments,
}

/// A lock coordinator as the broker reports it.
#[derive(Debug, Deserialize)]
struct Lock {
    name: String,
    #[serde(rename = "lockId")]
    id: String,
    status: String,
}

pub fn lock(command: &Command) -> Outcome {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Start(arguments) => perform(arguments, "start", "startLockCoordinator"),
        Command::Stop(arguments) => perform(arguments, "stop", "stopLockCoordinator"),
    }
}

fn perform(arguments: &NameArguments, verb: &str, operation: &str) -> Outcome {
    let name = &arguments.lock_name;
    arguments.managed.perform(
        &format!("{verb} lock coordinator {name}"),
        |management| management.call::<Value>("broker", operation, &[json!(name)]),
        |_| format!("Lock coordinator {name}: {verb} requested."),
    )
}

fn list(arguments: &ListArguments) -> Outcome {
    loop {
        let mut session = arguments.managed.open()?;
        let mut management = Management::open(&mut session)?;
        let listing: String = management.call("broker", "listLockCoordinatorsAsJSON", &[])?;
        session.close()?;
        if arguments.managed.json {
            print_line!("{listing}");
        } else {
            let here = instance::from_environment().map(|it| it.display().to_string());
            let now = Zoned::now().strftime("%a %b %d %H:%M:%S %Z %Y").to_string();
            let here = here.unwrap_or_else(|| "null".to_owned());
            print_line!("{now}>> Lock list results for {here}");
            let locks: Vec<Lock> = serde_json::from_str(&listing).map_err(|error| {
                Failure::new(format!(
                    "Cannot read the broker's list of lock coordinators: {error}"
                ))
            })?;
            show(&locks);
        }
        let Some(pause) = u64::try_from(arguments.sleep).ok().filter(|it| *it > 0) else {
            return Ok(());
        };
        thread::sleep(Duration::from_millis(pause));
    }
}

fn show(locks: &[Lock]) {
    const TITLES: [&str; 3] = ["NAME", "ID", "STATUS"];
    if locks.is_empty() {
        print_line!("No Lock Coordinators configured\n");
        return;
    }
    let rows: Vec<[&str; 3]> = locks
        .iter()
        .map(|lock| [&*lock.name, &*lock.id, &*lock.status])
        .collect();
    for line in Table::fitted(TITLES, &rows) {
        print_line!("{line}");
    }
    print_line!("");
}
