// SPDX-License-Identifier: Apache-2.0
//! `perf client|producer|consumer`: puts a load on a broker and measures it.
//!
//! ```text
//! load ──▶ a thread that sends ──▶ broker ──▶ listener: a thread that receives
//!  │           and one that hears    │                 │
//!  └───────────── statistics ◀───────┴─────────────────┘ ──▶ the terminal, a JSON report, an HDR histogram log
//! ```
//! A message counts as sent when the broker has said so, whether it is persistent or not. With `--rate` messages have
//! times at which they are due; by how much they leave later is a latency of its own, "send delay time", so that a broker
//! that stalls cannot hide it by slowing the load down.

mod clock;
mod first_failure;
mod listener;
mod load;
mod pending;
mod run;
mod statistics;

use crate::client::Destination;
use crate::client::connect;
use crate::failure::{Failure, Outcome};
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Send messages and receive them.
    Client(Box<ClientArguments>),
    /// Send messages.
    Producer(Box<ProducerArguments>),
    /// Receive messages.
    Consumer(Box<ConsumerArguments>),
}

/// What all three know.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// Destinations: queue://NAME, topic://NAME or NAME, which is a queue. Default: queue://TEST.
    #[arg(value_name = "destinations")]
    destinations: Vec<String>,
    /// Make so many destinations of each name, with a number from 0 on behind it.
    #[arg(long, default_value_t = 1)]
    num_destinations: u32,
    /// How long, in seconds; 0: until Ctrl-C, or --message-count.
    #[arg(long, default_value_t = 0)]
    duration: u64,
    /// How long latencies do not count yet, in seconds.
    #[arg(long, default_value_t = 0)]
    warmup: u64,
    /// How many messages in all; 0: any number.
    #[arg(long, default_value_t = 0)]
    message_count: u64,
    /// How many messages make a transaction. Default: no transactions.
    #[arg(long, alias = "tx-size", default_value_t = 0)]
    commit_interval: u64,
    /// Show latencies every second.
    #[arg(long)]
    show_latency: bool,
    /// Write a report to this file, as JSON.
    #[arg(long, value_name = "file")]
    json: Option<PathBuf>,
    /// Write latencies to this file, as an HDR histogram log.
    #[arg(long, value_name = "file")]
    hdr: Option<PathBuf>,
}

/// How messages are sent.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct SendArguments {
    /// Messages survive a restart of the broker.
    #[arg(long)]
    persistent: bool,
    /// The size of each message, in bytes.
    #[arg(long, default_value_t = 1024)]
    message_size: usize,
    /// How many messages a second in all. Default: as many as can be.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// After how many milliseconds a message expires. Default: never.
    #[arg(long, default_value_t = 0)]
    ttl: i64,
    /// The message group that the messages belong to.
    #[arg(long)]
    group: Option<String>,
    /// How many producers each destination has.
    #[arg(long, default_value_t = 1)]
    producers: usize,
    /// How many connections the producers share with --shared-connections.
    #[arg(long, default_value_t = 1)]
    threads: usize,
    /// How many messages of a producer may wait for the broker's answer; 0: any number.
    #[arg(long, default_value_t = 1)]
    max_pending: usize,
    /// Producers share connections. Default: one for each.
    #[arg(long)]
    shared_connections: bool,
    /// Give each message an id.
    #[arg(long)]
    enable_msg_id: bool,
    /// Give each message a time stamp.
    #[arg(long)]
    enable_timestamp: bool,
}

/// How messages are received.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct ReceiveArguments {
    /// How many consumers each destination has, or each of its shared subscriptions.
    #[arg(long, default_value_t = 1)]
    consumers: usize,
    /// How many shared subscriptions each topic has; 0: every consumer has one of its own.
    #[arg(long, default_value_t = 0)]
    shared: usize,
    /// Subscriptions are durable; they end with the command. Needs --clientID unless they are shared.
    #[arg(long)]
    durable: bool,
    /// Acknowledge each message by itself.
    #[arg(long)]
    tx: bool,
}

#[derive(Debug, Clone, clap::Args)]
pub struct ProducerArguments {
    #[command(flatten)]
    common: Arguments,
    #[command(flatten)]
    send: SendArguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct ConsumerArguments {
    #[command(flatten)]
    common: Arguments,
    #[command(flatten)]
    receive: ReceiveArguments,
    /// How many connections the consumers share. Default: one for each.
    #[arg(long, default_value_t = 0)]
    num_connections: usize,
}

#[derive(Debug, Clone, clap::Args)]
pub struct ClientArguments {
    #[command(flatten)]
    common: Arguments,
    #[command(flatten)]
    send: SendArguments,
    #[command(flatten)]
    receive: ReceiveArguments,
    /// How many connections the consumers share. Default: one for each.
    #[arg(long, default_value_t = 0)]
    consumer_connections: usize,
    /// Where the consumers connect to. Default: as --url.
    #[arg(long)]
    consumer_url: Option<String>,
    /// The protocol the consumers speak. Default: as --protocol.
    #[arg(long, ignore_case = true)]
    consumer_protocol: Option<connect::Protocol>,
}

pub fn perf(command: &Command) -> Outcome {
    match command {
        Command::Client(arguments) => run::client(arguments),
        Command::Producer(arguments) => run::producer(arguments),
        Command::Consumer(arguments) => run::consumer(arguments),
    }
}

impl Arguments {
    /// Every destination that the names stand for.
    fn destinations(&self, durable: bool) -> Vec<Destination> {
        let names = match self.destinations.as_slice() {
            // Only topics have durable subscriptions.
            [] if durable => vec!["topic://TEST".to_owned()],
            [] => vec!["queue://TEST".to_owned()],
            names => names.to_vec(),
        };
        let numbered = |name: String| match self.num_destinations {
            1 => vec![name],
            count => (0..count).map(|number| format!("{name}{number}")).collect(),
        };
        let names = names.into_iter().flat_map(numbered);
        names.map(|name| Destination::parse(&name)).collect()
    }

    fn duration(&self) -> Option<Duration> {
        (self.duration > 0).then(|| Duration::from_secs(self.duration))
    }
}

impl ReceiveArguments {
    fn check(&self, client_id: Option<&String>, destinations: &[Destination]) -> Outcome {
        if self.durable && self.shared == 0 && client_id.is_none() {
            return Err(Failure::new(
                "The clientID must be set on durable subscriptions",
            ));
        }
        let queue = destinations.iter().find(|destination| !destination.topic);
        match queue {
            Some(queue) if self.durable || self.shared > 0 => Err(Failure::new(format!(
                "{queue} is a queue: only topics have subscriptions"
            ))),
            _ => Ok(()),
        }
    }
}
