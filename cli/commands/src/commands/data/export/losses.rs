// SPDX-License-Identifier: Apache-2.0
//! [`Losses`]: counts what an export changes or leaves out, because Artemis's format has no place for it.

use super::queues::Queues;
use hind_acceptors::identity::{Mark, TailState};
use hind_acceptors::stored::StoredData;
use std::collections::BTreeMap;

/// A kind of thing that does not come through an export unchanged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Loss {
    UnmergedTail,
    Branch,
    PreparedSend,
    PreparedAcknowledgement,
    Forwarding,
    History,
    DeliveryCount,
    AmqpEncoding,
    TextAsBytes,
    CharAsText,
    EscapedName,
    RepeatedDuplicateId,
    ArchivedDuplicateId,
    LongHead,
    QueueAttributes,
    Pause,
    Session,
    Setting,
    DuplicateId,
}

impl Loss {
    const fn text(self) -> &'static str {
        match self {
            Self::UnmergedTail => {
                "journal tails from a split brain are not merged yet, and their messages are not exported"
            }
            Self::Branch => {
                "prepared XA branches are not exported; end them first to keep their outcome"
            }
            Self::PreparedSend => "messages of uncommitted transactions are not exported",
            Self::PreparedAcknowledgement => {
                "messages that uncommitted transactions have acknowledged are exported"
            }
            Self::Forwarding => {
                "messages wait for another cluster node, and name its queues by ids that an import changes"
            }
            Self::History => {
                "histories are not exported, nor the offsets of their consumers; an import begins new ones"
            }
            Self::DeliveryCount => "delivery counts are not exported",
            Self::AmqpEncoding => "AMQP messages are converted to Core",
            Self::TextAsBytes => {
                "text properties that XML cannot hold are exported as bytes, in UTF-8"
            }
            Self::CharAsText => "char properties are exported as text",
            Self::EscapedName => {
                "occurrences of names and filters have characters that XML cannot hold, written as \\uXXXX"
            }
            Self::RepeatedDuplicateId => {
                "messages repeat the duplicate id of an earlier one, and are exported without it"
            }
            Self::ArchivedDuplicateId => {
                "messages are exported without their duplicate id, for which their broker would refuse them"
            }
            Self::LongHead => {
                "messages have 100 KiB of properties or more; raise minLargeMessageSize in the URL of the import"
            }
            Self::QueueAttributes => {
                "queues have attributes, of which only the filter and the routing type are exported"
            }
            Self::Pause => "paused addresses and queues are exported as not paused",
            Self::Session => {
                "MQTT sessions are not exported; their queues are, and a client finds them when it subscribes again"
            }
            Self::Setting => {
                "settings, diverts, bridges and connectors that were created through management are not exported"
            }
            Self::DuplicateId => {
                "remembered duplicate ids are not exported, except as properties of the messages"
            }
        }
    }
}

/// How often each [`Loss`] has occurred.
#[derive(Debug, Default)]
pub struct Losses {
    counts: BTreeMap<Loss, usize>,
    may_be_stale: bool,
}

impl Losses {
    pub fn add(&mut self, loss: Loss, count: usize) {
        if count > 0 {
            *self.counts.entry(loss).or_default() += count;
        }
    }

    /// Counts what the data holds beside its messages.
    pub fn add_state(&mut self, data: &StoredData, queues: &Queues<'_>) {
        let identity = data.identity();
        self.may_be_stale = identity.mark != Mark::Sole;
        for tail in &identity.set_aside {
            let is_unmerged = matches!(tail.state, TailState::Cut | TailState::MergingFrom(_));
            self.add(Loss::UnmergedTail, is_unmerged.into());
        }
        self.add(Loss::Branch, data.client_branch_count());
        for branch in data.branches() {
            self.add(Loss::PreparedSend, branch.sends.len());
            self.add(
                Loss::PreparedAcknowledgement,
                branch.record.acknowledged.len(),
            );
        }
        for address in &queues.addresses {
            self.add(Loss::Pause, address.record.paused.into());
            for queue in &address.queues {
                self.add(Loss::Pause, queue.paused.into());
                self.add(Loss::QueueAttributes, (!queue.options.is_empty()).into());
            }
        }
        if queues.is_all() {
            self.add(Loss::History, data.histories().count());
            self.add(Loss::Session, data.sessions().count());
            self.add(Loss::Setting, data.settings().count());
            self.add(Loss::DuplicateId, data.duplicate_ids().count());
        }
    }

    /// The warnings, gravest first.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        const STALE: &str = "Warning: the other broker of the pair may have later data; export the one that was active last";
        let counted = self.counts.iter();
        let counted = counted.map(|(loss, count)| format!("Warning: {count} {}", loss.text()));
        self.may_be_stale
            .then(|| STALE.to_owned())
            .into_iter()
            .chain(counted)
    }
}
