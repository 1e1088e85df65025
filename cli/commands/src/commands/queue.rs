// SPDX-License-Identifier: Apache-2.0
//! `queue create|update|delete|purge|pause|resume|stat`.

mod stat;

use crate::client::managed;
use crate::failure::{Failure, Outcome};
use serde_json::json;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create a queue.
    Create(Box<QueueArguments>),
    /// Update a queue.
    Update(Box<QueueArguments>),
    /// Delete a queue.
    Delete(Box<DeleteArguments>),
    /// Delete all messages of a queue.
    Purge(Box<NameArguments>),
    /// Stop delivery from a queue. It still accepts messages.
    Pause(Box<PauseArguments>),
    /// Resume delivery from a paused queue.
    Resume(Box<NameArguments>),
    /// Show the message and consumer counts of queues.
    Stat(Box<stat::Arguments>),
}

#[derive(Debug, Clone, clap::Args)]
pub struct QueueArguments {
    /// The queue's name. Default: input.
    #[arg(long)]
    name: Option<String>,
    /// The address it is bound to. Default: the queue's name.
    #[arg(long)]
    address: Option<String>,
    /// The queue's filter: only matching messages are routed to it.
    #[arg(long)]
    filter: Option<String>,
    /// The queue survives a restart. Default: input.
    #[arg(long)]
    durable: bool,
    /// The queue does not survive a restart. Default: input.
    #[arg(long, conflicts_with = "durable")]
    no_durable: bool,
    /// Delete its messages when the last consumer disconnects. Default: input.
    #[arg(long)]
    purge_on_no_consumers: bool,
    /// Keep its messages when the last consumer disconnects. Default: input.
    #[arg(long, conflicts_with = "purge_on_no_consumers")]
    preserve_on_no_consumers: bool,
    /// The most consumers at a time. Default: unlimited.
    #[arg(long, allow_negative_numbers = true)]
    max_consumers: Option<i32>,
    /// Create the address if there is none. Default: input.
    #[arg(long)]
    auto_create_address: bool,
    /// Use anycast routing: each message goes to one queue of the address. Default: input.
    #[arg(long)]
    anycast: bool,
    /// Use multicast routing: each queue of the address gets a copy. Default: input.
    #[arg(long, conflicts_with = "anycast")]
    multicast: bool,
    #[command(flatten)]
    managed: managed::Arguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct DeleteArguments {
    /// The queue's name. Default: input.
    #[arg(long)]
    name: Option<String>,
    /// Delete it even if it has consumers.
    #[arg(long = "removeConsumers")]
    remove_consumers: bool,
    /// Delete its address, too, if that has no other queue.
    #[arg(long = "autoDeleteAddress")]
    auto_delete_address: bool,
    #[command(flatten)]
    managed: managed::Arguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct NameArguments {
    /// The queue's name. Default: input.
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    managed: managed::Arguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct PauseArguments {
    /// The queue stays paused after a restart.
    #[arg(long)]
    persist: bool,
    #[command(flatten)]
    queue: NameArguments,
}

pub fn queue(command: &Command) -> Outcome {
    match command {
        Command::Create(arguments) => create(arguments),
        Command::Update(arguments) => update(arguments),
        Command::Delete(arguments) => delete(arguments),
        Command::Purge(arguments) => purge(arguments),
        Command::Pause(arguments) => {
            control(&arguments.queue, "pause", &[json!(arguments.persist)])
        }
        Command::Resume(arguments) => control(arguments, "resume", &[]),
        Command::Stat(arguments) => stat::stat(arguments),
    }
}

fn create(arguments: &QueueArguments) -> Outcome {
    let managed = &arguments.managed;
    let name = name(managed, arguments.name.as_ref())?;
    let address = arguments
        .address
        .as_ref()
        .filter(|address| !address.is_empty());
    let address = address.unwrap_or(&name);
    let anycast = managed.decided(
        (arguments.anycast, arguments.multicast),
        "--anycast",
        "Is this an anycast queue?",
        false,
    )?;
    let durable = managed.decided(
        (arguments.durable, arguments.no_durable),
        "--durable",
        "Is this a durable queue?",
        false,
    )?;
    let purge = managed.decided(
        (
            arguments.purge_on_no_consumers,
            arguments.preserve_on_no_consumers,
        ),
        "--purge-on-no-consumers",
        "Purge the contents of the queue once the last consumer disconnects?",
        false,
    )?;
    let create_address = managed.decided(
        (arguments.auto_create_address, false),
        "--auto-create-address",
        "Automatically create the address if it doesn't exist?",
        false,
    )?;
    let parameters = [
        json!(address),
        json!(routing_type(anycast)),
        json!(name),
        json!(arguments.filter),
        json!(durable),
        json!(arguments.max_consumers.unwrap_or(-1)),
        json!(purge),
        json!(create_address),
    ];
    managed.perform(
        &format!("create queue {name}"),
        |management| management.call::<String>("broker", "createQueue", &parameters),
        |queue| format!("{queue} created successfully."),
    )
}

/// What is not named stays as it is.
fn update(arguments: &QueueArguments) -> Outcome {
    let managed = &arguments.managed;
    let name = name(managed, arguments.name.as_ref())?;
    if arguments.filter.is_some() {
        return Err(Failure::new(format!(
            "Failed to update {name}. Reason: the filter of a queue cannot be changed by this command"
        )));
    }
    let routing_type =
        (arguments.anycast || arguments.multicast).then(|| routing_type(arguments.anycast));
    let purge = (arguments.purge_on_no_consumers || arguments.preserve_on_no_consumers)
        .then_some(arguments.purge_on_no_consumers);
    let parameters = [
        json!(name),
        json!(routing_type),
        json!(arguments.max_consumers),
        json!(purge),
    ];
    managed.perform(
        &format!("update {name}"),
        |management| management.call::<String>("broker", "updateQueue", &parameters),
        |queue| format!("{queue} updated successfully."),
    )
}

fn delete(arguments: &DeleteArguments) -> Outcome {
    let name = name(&arguments.managed, arguments.name.as_ref())?;
    let parameters = [
        json!(name),
        json!(arguments.remove_consumers),
        json!(arguments.auto_delete_address),
    ];
    arguments.managed.perform(
        &format!("delete queue {name}"),
        |management| management.call::<()>("broker", "destroyQueue", &parameters),
        |()| format!("Queue {name} deleted successfully."),
    )
}

fn purge(arguments: &NameArguments) -> Outcome {
    let name = name(&arguments.managed, arguments.name.as_ref())?;
    let resource = format!("queue.{name}");
    arguments.managed.perform(
        &format!("purge queue {name}"),
        |management| management.call::<serde_json::Value>(&resource, "removeAllMessages", &[]),
        |_| format!("Queue {name} purged successfully."),
    )
}

/// `pause` or `resume`.
fn control(
    arguments: &NameArguments,
    operation: &str,
    parameters: &[serde_json::Value],
) -> Outcome {
    let name = name(&arguments.managed, arguments.name.as_ref())?;
    let resource = format!("queue.{name}");
    arguments.managed.perform(
        &format!("{operation} queue {name}"),
        |management| management.call::<()>(&resource, operation, parameters),
        |()| format!("Queue {name} {operation}d successfully."),
    )
}

fn name(managed: &managed::Arguments, given: Option<&String>) -> Result<String, Failure> {
    managed.required(given, "--name", "What is the name of the queue?")
}

const fn routing_type(anycast: bool) -> &'static str {
    if anycast { "ANYCAST" } else { "MULTICAST" }
}
