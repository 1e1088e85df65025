// SPDX-License-Identifier: Apache-2.0
//! `perf client|producer|consumer`: generates load on a broker and measures it.
//!
//! Each producer connection has one thread that sends and one that receives responses (`load`); each consumer
//! connection has one thread (`listener`). `statistics` reports to the terminal, a JSON file and an HDR histogram log.
//!
//! A message counts as completed when the broker confirms it, persistent or not. With `--rate` each message has a
//! scheduled time, and its lateness is reported as "send delay time", so that a stalling broker cannot hide its latency
//! by slowing the load.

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

/// The options that all `perf` commands share.
#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    #[command(flatten)]
    pub connect: connect::Arguments,
    /// Destinations: queue://NAME, topic://NAME or NAME, which is a queue. Default: queue://TEST.
    #[arg(value_name = "destinations")]
    destinations: Vec<String>,
    /// The number of destinations for each name; they get the suffixes 0, 1, 2 and so on.
    #[arg(long, default_value_t = 1)]
    num_destinations: u32,
    /// The duration in seconds; 0: until Ctrl-C or --message-count.
    #[arg(long, default_value_t = 0)]
    duration: u64,
    /// The warm-up time in seconds, during which latencies are not recorded.
    #[arg(long, default_value_t = 0)]
    warmup: u64,
    /// The total number of messages; 0: unlimited.
    #[arg(long, default_value_t = 0)]
    message_count: u64,
    /// The number of messages per transaction. Default: no transactions.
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
    /// Send persistent messages.
    #[arg(long)]
    persistent: bool,
    /// The size of each message, in bytes.
    #[arg(long, default_value_t = 1024)]
    message_size: usize,
    /// The total rate in messages per second. Default: unlimited.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    rate: Option<u64>,
    /// The time to live of each message, in milliseconds. Default: no expiry.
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
    /// The most unconfirmed messages per producer; 0: unlimited.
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
    /// Use durable subscriptions, which are deleted when the command ends. Needs --clientID unless they are shared.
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
    /// The broker URL for the consumers. Default: as --url.
    #[arg(long)]
    consumer_url: Option<String>,
    /// The protocol for the consumers. Only CORE is supported.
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
