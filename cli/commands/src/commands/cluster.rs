// SPDX-License-Identifier: Apache-2.0
//! `cluster nodes|forget`: the nodes of a running broker's cluster.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::client::{Error, Management, managed};
use crate::failure::Outcome;
use crate::table::Table;
use crate::{print_line, terminal};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// List the nodes that the broker knows, and the messages that wait for each.
    Nodes(managed::Arguments),
    /// Remove a node that is gone for good from the cluster, and route the messages that wait for it anew.
    Forget(ForgetArguments),
}

#[derive(Debug, clap::Args)]
pub struct ForgetArguments {
    /// The node's id, the beginning of its id, or its HOST:PORT.
    node: String,
    #[command(flatten)]
    managed: managed::Arguments,
}

/// A node as the broker reports it.
#[derive(Debug, Deserialize)]
pub(super) struct Node {
    #[serde(rename = "nodeID")]
    pub id: String,
    pub state: String,
    pub primary: Option<String>,
    pub backup: Option<String>,
    #[serde(rename = "messagesWaiting")]
    messages: u64,
}

pub fn cluster(command: &Command) -> Outcome {
    match command {
        Command::Nodes(arguments) => nodes(arguments),
        Command::Forget(arguments) => forget(arguments),
    }
}

fn nodes(arguments: &managed::Arguments) -> Outcome {
    const TITLES: [&str; 5] = ["NODE", "STATE", "PRIMARY", "BACKUP", "MESSAGES WAITING"];
    let mut session = arguments.open()?;
    let listing: String =
        Management::open(&mut session)?.call("broker", "listClusterNodes", &[])?;
    session.close()?;
    if arguments.json {
        print_line!("{listing}");
        return Ok(());
    }
    let cells = |node: Node| {
        let (primary, backup) = (
            node.primary.unwrap_or_default(),
            node.backup.unwrap_or_default(),
        );
        [
            node.id,
            node.state,
            primary,
            backup,
            node.messages.to_string(),
        ]
    };
    let rows = Vec::from_iter(parse::<Vec<Node>>(&listing)?.into_iter().map(cells));
    let rows = Vec::from_iter(rows.iter().map(|row| row.each_ref().map(String::as_str)));
    for line in Table::fitted(TITLES, &rows) {
        terminal::line(format_args!("{line}"));
    }
    Ok(())
}

fn forget(arguments: &ForgetArguments) -> Outcome {
    let name = &arguments.node;
    arguments.managed.perform(
        &format!("forget node {name}"),
        |management| parse(&management.call::<String>("broker", "forgetNode", &[json!(name)])?),
        |Node { id, messages, .. }| {
            format!("Node {id} is forgotten. Messages that this broker routes anew: {messages}.")
        },
    )
}

pub(super) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Error> {
    serde_json::from_str(text).map_err(|error| Error::UnexpectedResponse(error.to_string()))
}
