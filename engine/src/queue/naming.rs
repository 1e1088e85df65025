// SPDX-License-Identifier: Apache-2.0
//! Gives each message that a link takes its [`TransferName`].
//!
//! A name follows from what is stored anyway, so a transfer needs no record, and a backup that takes over gives the same name.

use std::sync::Arc;

use hind_model::message::{Message, PropertiesBuilder, Value};
use hind_model::site::TransferName;
use hind_model::site::mirror::MirrorEvent;
use hind_model::uuid::Uuid;

/// The content of [`TransferName::FORMER`].
pub(crate) type FormerName = [u8; TransferName::LENGTH + 8];

/// How the consumer of a link names its messages.
#[derive(Debug)]
pub(crate) struct Naming {
    pub node: Uuid,
    /// The first id and the random number of each run, oldest first.
    pub incarnations: Arc<[(u64, u64)]>,
    /// The hash of the queue's name. A former name counts only on a namesake of its queue.
    pub queue: u64,
    pub passage: Passage,
    /// For a link that follows the demand of another site: its node id, and the user of the link.
    pub downstream: Option<(Arc<str>, Arc<str>)>,
}

/// Why messages leave their queue for another broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Passage {
    /// A bridge or a federation takes them.
    Link,
    /// They are on a store-and-forward queue, where a relayed message has its name already.
    Cluster,
    /// The node scales down. `is_linked`: a link may have sent them, and will continue at the target.
    HandOver { is_linked: bool },
}

impl Naming {
    /// `None` if the message is older than all incarnations.
    pub fn name_of(&self, message: &Message) -> Option<TransferName> {
        let given = match self.passage {
            Passage::Link => self.former(message),
            Passage::Cluster => TransferName::of(message),
            // The message may have been at the target before, and has to be taken again.
            Passage::HandOver { .. } => None,
        };
        given.or_else(|| {
            let (node, number) = (self.node, message.id.0);
            let run = self
                .incarnations
                .partition_point(|it| it.0 <= number)
                .checked_sub(1)?;
            Some(TransferName {
                node,
                number,
                incarnation: self.incarnations[run].1,
            })
        })
    }

    fn former(&self, message: &Message) -> Option<TransferName> {
        TransferName::read(former_name(message)?.strip_suffix(&self.queue.to_be_bytes())?)
    }

    /// The message as the link gets it.
    pub(super) fn named(&self, message: &Message) -> Arc<Message> {
        let name = self.name_of(message);
        let mut headers = PropertiesBuilder::with_capacity(message.properties.encoded().len() + 64);
        if let Some(name) = name {
            headers.push(TransferName::HEADER, Value::Bytes(&name.to_bytes()));
        }
        if let Passage::HandOver { is_linked } = self.passage
            && let Some(former) = self.former(message).or(name.filter(|_| is_linked))
        {
            let former = [&former.to_bytes()[..], &self.queue.to_be_bytes()].concat();
            headers.push(TransferName::FORMER, Value::Bytes(&former));
        }
        with_names(message, headers)
    }
}

/// The name that a message had on a node that has scaled down.
pub(crate) fn former_name(message: &Message) -> Option<FormerName> {
    match message.properties.get(TransferName::FORMER)? {
        Value::Bytes(bytes) => bytes.try_into().ok(),
        _ => None,
    }
}

/// The message as the target of a scale-down stores it.
#[cold]
pub(crate) fn with_former_name(message: &Message, former: &FormerName) -> Arc<Message> {
    let mut headers = PropertiesBuilder::default();
    headers.push(TransferName::FORMER, Value::Bytes(former));
    with_names(message, headers)
}

/// Undoes [`with_former_name`] for a client; `None` for any other message.
#[inline]
pub(super) fn without_former_name(message: &Message) -> Option<Arc<Message>> {
    if !message.properties.has_directives() {
        return None;
    }
    let (first, _) = message.properties.iter().next()?;
    // A copy has no mark, without which a mirror's link would skip its event.
    (first == TransferName::FORMER && MirrorEvent::of(message).is_none())
        .then(|| with_names(message, PropertiesBuilder::default()))
}

/// A copy that begins with these headers, and has no other names.
fn with_names(message: &Message, mut headers: PropertiesBuilder) -> Arc<Message> {
    let names = [TransferName::HEADER, TransferName::FORMER].map(str::as_bytes);
    headers.extend(&message.properties, |it| !names.contains(&it));
    Arc::new(Message {
        properties: headers.finish(),
        ..message.clone()
    })
}
