// SPDX-License-Identifier: Apache-2.0
//! `activation`: what one half of a pair knows of itself, and how an operator makes it serve when the other one is gone
//! for good.

use crate::commands::stop;
use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use crate::instance::configuration::{Configuration, Overrides};
use crate::say;
use hind_acceptors::arbiter::{self, Answer, ArbiterOptions};
use hind_acceptors::identity::{BrokerId, Mark, NodeState, TailState};
use hind_acceptors::startup::pairing;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Show which epoch this broker has entered, whether its peer may hold newer messages, and who may serve.
    List(ListArguments),
    /// Make a waiting broker serve without its peer.
    Force(ForceArguments),
    /// Not needed: see `activation force`.
    #[command(hide = true)]
    Set(SetArguments),
}

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// Only what this broker knows.
    #[arg(long)]
    local: bool,
    /// Only what its third party knows: those who vote, a witness or a lock manager.
    #[arg(long)]
    remote: bool,
    #[command(flatten)]
    broker: stop::Arguments,
}

#[derive(Debug, clap::Args)]
pub struct ForceArguments {
    /// The node id that `activation list` shows: whoever types it knows which pair it is.
    #[arg(long, value_name = "id")]
    node_id: String,
    #[command(flatten)]
    broker: stop::Arguments,
}

/// Those of Artemis, whose scripts are to be told what to do instead.
#[derive(Debug, clap::Args)]
pub struct SetArguments {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    _anything: Vec<String>,
}

pub fn activation(command: &Command) -> Outcome {
    match command {
        Command::List(arguments) => list(arguments),
        Command::Force(arguments) => force(arguments),
        Command::Set(_) => Err(Failure::new(
            "the activation sequence needs no repair here: a broker that waits for one that is gone for good is told so by \
             `activation force`",
        )),
    }
}

/// What the broker has written down of itself, whether it runs or not; and what it is told by its instance.
fn state(arguments: &stop::Arguments) -> Result<(NodeState, Instance, Configuration), Failure> {
    let instance = Instance::find(&arguments.instance)?;
    let overrides = Overrides {
        bootstrap: arguments.configuration.as_deref(),
        broker_xml: arguments.broker.as_deref(),
    };
    let configuration = Configuration::load(&instance, overrides)
        .map_err(|problems| Failure::remarks(&problems))?;
    let journal: PathBuf = instance
        .directory
        .join(&configuration.loaded.settings.paths.journal);
    let path = journal.join("node.state");
    let bytes = std::fs::read(&path).map_err(|error| Failure::io("read", &path, &error))?;
    let state = NodeState::decode(&bytes)
        .map_err(|error| Failure::new(format!("{}: {error}", path.display())))?;
    Ok((state, instance, configuration))
}

fn list(arguments: &ListArguments) -> Outcome {
    let (state, instance, configuration) = state(&arguments.broker)?;
    let arbiter = pairing::arbiter(&configuration.loaded.settings, &instance.directory);
    if arguments.local || !arguments.remote {
        list_local(&state);
    }
    match arbiter {
        _ if arguments.local && !arguments.remote => Ok(()),
        Some(ArbiterOptions::Cluster(_)) if state.electorate.seats.is_empty() => Ok(()),
        Some(arbiter) => list_remote(&state, arbiter, &configuration),
        None if arguments.remote => Err(Failure::new("this broker asks no third party")),
        None => Ok(()),
    }
}

/// What the third party says of this node id.
fn list_remote(
    state: &NodeState,
    mut arbiter: ArbiterOptions,
    configuration: &Configuration,
) -> Outcome {
    let folder = configuration.broker_xml.parent().unwrap_or(Path::new("."));
    if let Some(lock) = arbiter.lock() {
        lock.secure(folder).map_err(Failure::new)?;
    }
    let dialer = pairing::dialer(&configuration.loaded.settings, folder)
        .map_err(|error| Failure::new(error.to_string()))?;
    let answer = arbiter::look(&arbiter, &dialer, state.node_id, state.electorate.clone())
        .map_err(|error| Failure::new(format!("The third party cannot be asked: {error}")))?;
    let Some(Answer::Stands { register, leased }) = answer else {
        return Err(Failure::new("the third party does not answer"));
    };
    let Some(register) = register else {
        say!("remote    nothing is known of this node id");
        return Ok(());
    };
    let name = |broker: &BrokerId| match *broker == state.broker_id {
        true => "this broker".to_owned(),
        false => broker.to_string(),
    };
    let serves = match leased {
        Some(_) => "serves",
        None => "served last",
    };
    let in_sync: Vec<_> = register.in_sync.iter().map(name).collect();
    say!(
        "remote    epoch {}: {} {serves}",
        register.epoch,
        name(&register.holder)
    );
    say!("          everything is held by {}", in_sync.join(" and "));
    Ok(())
}

fn list_local(state: &NodeState) {
    let holds = match state.mark {
        Mark::Sole => "everything: nobody else can hold newer messages",
        Mark::In => "everything, and so may its peer",
        Mark::Out => "no more than its peer, which may hold newer messages",
    };
    say!("node id   {}", state.node_id);
    say!("broker id {}", state.broker_id);
    say!("epoch     {}", state.epoch);
    say!("holds     {holds}");
    for tail in &state.set_aside {
        let what = match tail.state {
            TailState::Parked => "never acknowledged to anybody",
            TailState::Merged => "merged",
            TailState::Cut | TailState::MergingFrom(_) => "accepted alone, not merged",
        };
        let records = tail.last.0 + 1 - tail.first.0;
        say!(
            "set aside {}: {records} records of epoch {}, {what}",
            tail.directory,
            tail.branch.epoch
        );
    }
}

fn force(arguments: &ForceArguments) -> Outcome {
    let (state, ..) = state(&arguments.broker)?;
    if state.node_id.to_string() != arguments.node_id {
        return Err(Failure::new(format!(
            "this broker has the node id {}, not {}",
            state.node_id, arguments.node_id
        )));
    }
    arguments.broker.mark("ACTIVATE_ME")?;
    say!(
        "asked the broker to serve without its peer. What the peer has acknowledged since epoch {} is not served until it \
         returns.",
        state.epoch
    );
    Ok(())
}
