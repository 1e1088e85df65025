// SPDX-License-Identifier: Apache-2.0
//! `address create|update|delete|show`.

use crate::client::managed;
use crate::failure::{Failure, Outcome};
use serde_json::json;

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create an address.
    Create(Box<AddressArguments>),
    /// Update an address.
    Update(Box<AddressArguments>),
    /// Delete an address.
    Delete(Box<DeleteArguments>),
    /// Show an address, or list all addresses.
    Show(Box<ShowArguments>),
}

#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct AddressArguments {
    /// The address's name. Default: input.
    #[arg(long)]
    name: Option<String>,
    /// The address may have anycast queues.
    #[arg(long)]
    anycast: bool,
    /// The address may not have anycast queues.
    #[arg(long)]
    no_anycast: bool,
    /// The address may have multicast queues.
    #[arg(long)]
    multicast: bool,
    /// The address may not have multicast queues.
    #[arg(long)]
    no_multicast: bool,
    #[command(flatten)]
    managed: managed::Arguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct DeleteArguments {
    /// Delete the address even if it has queues, together with their messages.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    address: AddressArguments,
}

#[derive(Debug, Clone, clap::Args)]
pub struct ShowArguments {
    /// Show what is bound to the address.
    #[arg(long)]
    bindings: bool,
    #[command(flatten)]
    address: AddressArguments,
}

pub fn address(command: &Command) -> Outcome {
    match command {
        Command::Create(arguments) => create(arguments),
        Command::Update(arguments) => update(arguments),
        Command::Delete(arguments) => delete(arguments),
        Command::Show(arguments) => show(arguments),
    }
}

fn create(arguments: &AddressArguments) -> Outcome {
    let name = arguments.name()?;
    let routing_types = arguments.routing_types(true)?;
    let parameters = [json!(name), json!(routing_types)];
    arguments.managed.perform(
        &format!("create address {name}"),
        |management| management.call::<String>("broker", "createAddress", &parameters),
        |address| format!("{address} created successfully."),
    )
}

fn update(arguments: &AddressArguments) -> Outcome {
    let name = arguments.name()?;
    let parameters = [json!(name), json!(arguments.routing_types(false)?)];
    arguments.managed.perform(
        &format!("update address {name}"),
        |management| management.call::<String>("broker", "updateAddress", &parameters),
        |address| format!("{address} updated successfully."),
    )
}

fn delete(arguments: &DeleteArguments) -> Outcome {
    let name = arguments.address.name()?;
    let parameters = [json!(name), json!(arguments.force)];
    arguments.address.managed.perform(
        &format!("delete address {name}"),
        |management| management.call::<()>("broker", "deleteAddress", &parameters),
        |()| format!("Address {name} deleted successfully."),
    )
}

fn show(arguments: &ShowArguments) -> Outcome {
    let name = &arguments.address.name;
    let (operation, parameter) = match name {
        // All of them, one a line.
        None => ("listAddresses", "\n"),
        Some(name) if arguments.bindings => ("listBindingsForAddress", name.as_str()),
        Some(name) => ("getAddressInfo", name.as_str()),
    };
    let print = match name {
        None => crate::terminal::lines,
        Some(_) => crate::terminal::line,
    };
    arguments.address.managed.perform_printing(
        print,
        &format!("show address {}", name.as_deref().unwrap_or("null")),
        |management| management.call::<String>("broker", operation, &[json!(parameter)]),
        |shown| shown,
    )
}

impl AddressArguments {
    fn name(&self) -> Result<String, Failure> {
        let question = "What is the name of the address?";
        self.managed
            .required(self.name.as_ref(), "--name", question)
    }

    /// `ANYCAST`, `MULTICAST` or both; `None`: neither, and it is not for us to choose.
    fn routing_types(&self, choose: bool) -> Result<Option<String>, Failure> {
        let anycast = self.managed.decided(
            (self.anycast, self.no_anycast),
            "--anycast",
            "Will this address support anycast queues?",
            false,
        )?;
        let multicast = self.managed.decided(
            (self.multicast, self.no_multicast),
            "--multicast",
            "Will this address support multicast queues?",
            true,
        )?;
        Ok(match (anycast, multicast) {
            (true, true) => Some("ANYCAST,MULTICAST".to_owned()),
            (true, false) => Some("ANYCAST".to_owned()),
            (false, true) => Some("MULTICAST".to_owned()),
            (false, false) => choose.then(|| "MULTICAST".to_owned()),
        })
    }
}
