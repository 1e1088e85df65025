// SPDX-License-Identifier: Apache-2.0
//! Lets programs that were written for RabbitMQ's streams name an address as they name a stream there.

use std::sync::Arc;

use hind_model::command::{
    Command, ConsumerCommand, ResourceCommand, SessionCommand, UploadCommand,
};
use hind_model::history::stream::{self, StreamOptions};
use hind_model::terminus::TerminusCommand;

use crate::store::Store;

/// The address that `/queues/NAME` or its like stands for. That needs `history-enabled` in an address setting, and no
/// address of the whole name.
fn aliased(store: &Store, name: &str) -> Option<String> {
    let address = stream::rabbitmq_queue(name).filter(|it| stream::split(it).is_none())?;
    let is_on = |name: &str| {
        store
            .settings()
            .address_settings
            .merged_history(&store.settings().lookup_name(name))
            .enabled
            == Some(true)
    };
    let is_stream = || match store.addresses().named(&address) {
        Some(it) => {
            !it.record.anycast
                && (it.configured
                    || it.queues.is_empty() && store.histories().named(&address).is_some())
        }
        None => store.histories().named(&address).is_some(),
    };
    // Many clients of ActiveMQ name their queues `/queue/NAME`, and a setting for all addresses says nothing about this one.
    let is_meant = || !name.starts_with("/queue/") && !is_on(name) || is_stream();
    (is_on(&address) && store.addresses().id(name).is_none() && is_meant()).then_some(address)
}

/// Replaces such a name in a command. A consumer of it reads the stream, from `next` unless it says otherwise.
#[inline(never)]
pub(crate) fn resolve_alias(store: &Store, command: &mut Command) {
    let send = match command {
        Command::Send(_, send) => send,
        Command::Terminus(_, TerminusCommand::Send(_, _, send)) => send,
        Command::Upload(_, UploadCommand::Begin(begin)) => {
            return resolve(store, &mut begin.address);
        }
        Command::Session(_, SessionCommand::Room { address, .. })
        | Command::Resource(
            _,
            ResourceCommand::Target { address, .. }
            | ResourceCommand::CreateAddress { address, .. }
            | ResourceCommand::QueryAddress { address },
            _,
        ) => return resolve(store, address),
        Command::Resource(_, ResourceCommand::QueryQueue { queue }, _) => {
            let is_free = |_: &String| store.queues().named(queue).is_none();
            if let Some(address) = aliased(store, queue).filter(is_free) {
                *queue = StreamOptions::default().name(&address).into();
            }
            return;
        }
        Command::Consumer(_, ConsumerCommand::Open(open)) => {
            let name = match stream::split(&open.address) {
                // A client that asks for a stream means its address, however history was turned on.
                Some((name, options)) if store.addresses().id(name).is_none() => {
                    stream::rabbitmq_queue(name).map(|it| it + options)
                }
                Some(_) => None,
                None => aliased(store, &open.address).map(|it| StreamOptions::default().name(&it)),
            };
            open.address = name.map_or_else(|| Arc::clone(&open.address), Arc::from);
            return;
        }
        _ => return,
    };
    if send.message.address.starts_with('/')
        && let Some(address) = aliased(store, &send.message.address)
    {
        Arc::make_mut(&mut send.message).address = address.into();
    }
}

fn resolve(store: &Store, name: &mut Arc<str>) {
    if let Some(address) = aliased(store, name) {
        *name = address.into();
    }
}
