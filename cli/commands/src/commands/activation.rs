// SPDX-License-Identifier: Apache-2.0
//! `activation`: shows the HA state of a broker in a replicated pair, and forces activation when its peer is lost for
//! good.

use crate::commands::stop;
use crate::failure::{Failure, Outcome};
use crate::instance::Instance;
use crate::print_line;
use hind_acceptors::arbiter::{self, Answer, ArbiterOptions, Identity, PairKey};
use hind_acceptors::connector::dialer::Dialer;
use hind_acceptors::disk::aside::Aside;
use hind_acceptors::identity::{BrokerId, Mark, NodeState, TailState};
use hind_acceptors::startup::{assembly, pairing};
use hind_instance::configuration::{Configuration, Overrides};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Show this broker's epoch, whether its peer may have newer messages, and the arbiter's record.
    List(ListArguments),
    /// Force a waiting broker to activate without its peer.
    Force(ForceArguments),
    /// Not supported; use `activation force`.
    #[command(hide = true)]
    Set(SetArguments),
}

#[derive(Debug, clap::Args)]
pub struct ListArguments {
    /// Show only this broker's own state.
    #[arg(long)]
    local: bool,
    /// Show only the record of the arbiter: the voters, a witness or a lock manager.
    #[arg(long)]
    remote: bool,
    #[command(flatten)]
    broker: stop::Arguments,
}

#[derive(Debug, clap::Args)]
pub struct ForceArguments {
    /// The node id that `activation list` shows, to confirm that this is the intended pair.
    #[arg(long, value_name = "id")]
    node_id: String,
    #[command(flatten)]
    broker: stop::Arguments,
}

/// Accepts Artemis's arguments, so that the error can name the replacement.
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
            "`activation set` is not supported: Hind has no activation sequence to repair. To activate a broker \
             whose peer is lost for good, use `activation force`",
        )),
    }
}

/// What an instance knows of its pair.
enum State {
    Stored(NodeState),
    /// It is a primary without data, and this is its arbiter's record of the pair.
    Empty(Identity),
}

/// Reads the instance's configuration and `node.state`, whether the broker runs or not.
fn state(arguments: &stop::Arguments) -> Result<(State, Instance, Configuration), Failure> {
    let instance = arguments.instance.find()?;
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
    let bytes = match std::fs::read(&path) {
        Err(error)
            if error.kind() == ErrorKind::NotFound
                && let Some(identity) = pair_record(&instance, &configuration)? =>
        {
            return Ok((State::Empty(identity), instance, configuration));
        }
        read => read.map_err(|error| Failure::io("read", &path, &error))?,
    };
    let state = NodeState::decode(&bytes)
        .map_err(|error| Failure::new(format!("{}: {error}", path.display())))?;
    Ok((State::Stored(state), instance, configuration))
}

/// The arbiter's record of the pair, if this broker is a primary that asks for it.
fn pair_record(
    instance: &Instance,
    configuration: &Configuration,
) -> Result<Option<Identity>, Failure> {
    let settings = &configuration.loaded.settings;
    let pair = pairing::pair_settings(settings)
        .filter(|it| it.primary && it.isolation.is_none() && it.coordination.is_none());
    let (Some(pair), Some(mut arbiter)) = (pair, pairing::arbiter(settings, &instance.directory))
    else {
        return Ok(None);
    };
    let dialer = connect(&mut arbiter, configuration)?;
    let identity =
        arbiter::read_identity(&arbiter, &dialer, PairKey::new(&pair.group, &pair.address));
    identity.map(Some).map_err(query_failed)
}

/// Opens the key stores with which the arbiter is reached.
fn connect(arbiter: &mut ArbiterOptions, configuration: &Configuration) -> Result<Dialer, Failure> {
    let folder = configuration.broker_xml.parent().unwrap_or(Path::new("."));
    if let Some(lock) = arbiter.lock() {
        lock.secure(folder).map_err(Failure::new)?;
    }
    pairing::dialer(&configuration.loaded.settings, folder)
        .map_err(|error| Failure::new(error.to_string()))
}

fn query_failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(format!("Cannot query the arbiter: {error}"))
}

/// What `--node-id` must be for a broker without data.
fn shown_node_id(identity: Identity) -> String {
    match identity {
        Identity::Node(node) => node.to_string(),
        _ => "none".to_owned(),
    }
}

fn list_empty(identity: Identity) {
    print_line!("node id   {}", shown_node_id(identity));
    print_line!("holds     nothing: the data directory is empty");
    let record = match identity {
        Identity::Node(_) => "knows the pair under this node id",
        Identity::New => "has no record of this pair",
        Identity::Unsupported => "is too old to keep a record of the pair",
        Identity::Unknown => "did not say whether the pair exists",
    };
    print_line!("remote    the arbiter {record}");
}

fn list(arguments: &ListArguments) -> Outcome {
    let (state, instance, configuration) = match state(&arguments.broker)? {
        (State::Stored(state), instance, configuration) => (state, instance, configuration),
        (State::Empty(identity), ..) => {
            list_empty(identity);
            return Ok(());
        }
    };
    let arbiter = pairing::arbiter(&configuration.loaded.settings, &instance.directory);
    if arguments.local || !arguments.remote {
        let directories =
            assembly::directories(&configuration.loaded.settings, &instance.directory);
        list_local(&state, &Aside::new(&directories));
    }
    match arbiter {
        _ if arguments.local && !arguments.remote => Ok(()),
        Some(ArbiterOptions::Cluster(_)) if state.electorate.seats.is_empty() => Ok(()),
        Some(arbiter) => list_remote(&state, arbiter, &configuration),
        None if arguments.remote => Err(Failure::new(
            "--remote: this broker has no arbiter (witness, lock manager or voters)",
        )),
        None => Ok(()),
    }
}

/// Prints the arbiter's record for this node id.
fn list_remote(
    state: &NodeState,
    mut arbiter: ArbiterOptions,
    configuration: &Configuration,
) -> Outcome {
    let dialer = connect(&mut arbiter, configuration)?;
    let answer = arbiter::read_register(&arbiter, &dialer, state.node_id, state.electorate.clone())
        .map_err(query_failed)?;
    let failing = arbiter::read_failing_voters(&arbiter, &dialer, &state.electorate);
    for address in failing.map_err(query_failed)? {
        crate::terminal::warn(format!(
            "warn: {address} cannot store votes; check its disk and its log"
        ));
    }
    let Some(Answer::Stands { register, leased }) = answer else {
        return Err(Failure::new(
            "The arbiter did not answer; check that it is running and reachable",
        ));
    };
    let Some(register) = register else {
        print_line!("remote    the arbiter has no record of this node id");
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
    print_line!(
        "remote    epoch {}: {} {serves}",
        register.epoch,
        name(&register.holder)
    );
    print_line!("          everything is held by {}", in_sync.join(" and "));
    Ok(())
}

fn list_local(state: &NodeState, aside: &Aside) {
    let holds = match state.mark {
        Mark::Sole => "everything: no other broker can hold newer messages",
        Mark::In => {
            "everything up to its last contact with its peer, which may hold newer messages"
        }
        Mark::Out => "no more than its peer, which may hold newer messages",
    };
    print_line!("node id   {}", state.node_id);
    print_line!("broker id {}", state.broker_id);
    print_line!("epoch     {}", state.epoch);
    print_line!("holds     {holds}");
    for tail in &state.set_aside {
        let what = match tail.state {
            TailState::Parked => "never acknowledged to a client",
            TailState::Merged => "merged",
            TailState::Cut | TailState::MergingFrom(_) => {
                "accepted by this broker alone, not merged"
            }
        };
        let records = tail.last.0 + 1 - tail.first.0;
        print_line!(
            "set aside {}: {records} records of epoch {}, {what}",
            tail.directory,
            tail.branch.epoch
        );
        for directory in aside.find(&tail.directory) {
            print_line!("          in {}", directory.display());
        }
    }
}

fn force(arguments: &ForceArguments) -> Outcome {
    let (node_id, epoch) = match state(&arguments.broker)?.0 {
        State::Stored(state) => (state.node_id.to_string(), state.epoch),
        State::Empty(identity) => (shown_node_id(identity), 0),
    };
    if node_id != arguments.node_id {
        return Err(Failure::new(format!(
            "--node-id does not match: this broker has the node id {node_id}, not {}",
            arguments.node_id
        )));
    }
    arguments.broker.mark("ACTIVATE_ME")?;
    print_line!(
        "Requested activation without the peer. Messages that the peer acknowledged since epoch {epoch} are unavailable \
         until it returns."
    );
    Ok(())
}
