// SPDX-License-Identifier: Apache-2.0
//! `lock list|start|stop`: the lock coordinators of a running broker.

use std::thread;
use std::time::Duration;

use jiff::Zoned;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::Management;
use crate::client::managed;
use crate::failure::Outcome;
use crate::instance;
use crate::say;
use crate::table::Table;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the lock coordinators and their status on the server.
    List(ListArguments),
    /// Have a lock coordinator ask for its lock.
    Start(NameArguments),
    /// Have a lock coordinator let go of its lock, and ask no more.
    Stop(NameArguments),
}

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// List them again and again, with so many milliseconds between. -1: once.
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

/// What the broker says of one.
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
        |_| format!("Lock coordinator {name}: {verb} asked for."),
    )
}

fn list(arguments: &ListArguments) -> Outcome {
    loop {
        let mut session = arguments.managed.open()?;
        let mut management = Management::open(&mut session)?;
        let said: String = management.call("broker", "listLockCoordinatorsAsJSON", &[])?;
        session.close()?;
        if arguments.managed.json {
            say!("{said}");
        } else {
            let here = instance::from_environment().map(|it| it.display().to_string());
            let now = Zoned::now().strftime("%a %b %d %H:%M:%S %Z %Y").to_string();
            let here = here.unwrap_or_else(|| "null".to_owned());
            say!("{now}>> Lock list results for {here}");
            show(&serde_json::from_str::<Vec<Lock>>(&said).unwrap_or_default());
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
        say!("No Lock Coordinators configured\n");
        return;
    }
    let rows: Vec<[&str; 3]> = locks
        .iter()
        .map(|lock| [&*lock.name, &*lock.id, &*lock.status])
        .collect();
    let rows = [TITLES].into_iter().chain(rows);
    let widths = |column: usize| rows.clone().map(|row| row[column].chars().count()).max();
    let table = Table {
        widths: (0..3).filter_map(widths).collect(),
        centred: vec![false; 3],
    };
    let lines = rows.clone().flat_map(|row| table.row(&row));
    lines.for_each(|line| say!("{line}"));
    say!("");
}
