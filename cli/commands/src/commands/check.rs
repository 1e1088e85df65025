// SPDX-License-Identifier: Apache-2.0
//! `check config|node|queue|cluster|mirror`: health checks that report through their exit status.

mod cluster;
mod config;
mod mirror;
mod node;
mod queue;
mod run;

use crate::failure::Outcome;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Check an instance's configuration without starting it. Exit status 0 if it is valid, 1 if not.
    Config(config::Arguments),
    /// Check a running broker. Exit status 0 if all checks pass, 1 if not.
    Node(Box<node::Arguments>),
    /// Check a queue of a running broker. Exit status 0 if all checks pass, 1 if not.
    Queue(Box<queue::Arguments>),
    /// Check that all brokers of a cluster have the same topology, that their clocks agree and that their bridges work. Exit
    /// status 0 if so, 1 if not.
    Cluster(Box<cluster::Arguments>),
    /// Compare the queues of a mirror's source with those of its target. Exit status 0 if their definitions and message counts
    /// are equal, 1 if not.
    Mirror(Box<mirror::Arguments>),
}

pub fn check(command: &Command) -> Outcome {
    match command {
        Command::Config(arguments) => config::config(arguments),
        Command::Node(arguments) => node::node(arguments),
        Command::Queue(arguments) => queue::queue(arguments),
        Command::Cluster(arguments) => cluster::cluster(arguments),
        Command::Mirror(arguments) => mirror::mirror(arguments),
    }
}
