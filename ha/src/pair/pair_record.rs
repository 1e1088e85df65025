// SPDX-License-Identifier: Apache-2.0
//! The arbiter's record of the pair's node id: an active broker stores it, and an empty primary reads it before it takes a
//! node id of its own. `ha/PROTOCOL.md`, D13.

use std::time::Duration;

use hind_model::time::Instant;

use super::order::{Order, View};
use super::{HaEvent, Pair, Role};
use crate::arbiter::Question;
use crate::arbiter::identity::{Identity, IdentityQuestion, PairKey};
use crate::event::Integrity;
use crate::identity::NodeId;

/// How soon an empty primary asks again after no answer.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How often it asks whether the record is still there, and how soon an active broker repeats a failed store.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How often an active broker tries a witness that keeps no records. It may have been upgraded.
const UNSUPPORTED_INTERVAL: Duration = Duration::from_secs(60);

/// A broker's requests about the record. One is in flight at a time.
#[derive(Debug, Default)]
pub(super) struct PairRecord {
    asked: Option<(Instant, IdentityQuestion)>,
    again_at: Instant,
    /// The last answer to a read.
    pub found: Option<Identity>,
    /// The key under which this run has stored the node id.
    stored: Option<PairKey>,
    /// The answer for which the broker has last logged that it waits.
    logged: Option<Identity>,
    /// An operator has ended the wait.
    pub is_forced: bool,
}

impl PairRecord {
    /// The arbiter has lost its register, and so perhaps the record too.
    pub fn store_again(&mut self) {
        self.stored = None;
    }
}

impl Pair {
    /// Whether this is a primary without a node id that has to ask its arbiter before it takes one.
    pub(super) fn reads_pair_record(&self, view: &View<'_>) -> bool {
        let is_looking = matches!(self.role, Role::Starting) && self.lookup_until.is_some();
        self.options.has_pair_record && is_looking && self.needs_node_id(view)
    }

    /// The node id by which an empty primary among several brokers finds its set. Its backups may have forgotten its address.
    pub(super) fn recorded_node(&self, view: &View<'_>) -> Option<NodeId> {
        let is_wanted = self.settings.peer_address.is_none() && self.reads_pair_record(view);
        match self.pair_record.found {
            Some(Identity::Node(node)) if is_wanted => Some(node),
            _ => None,
        }
    }

    /// Whether the empty primary has to go on waiting for its peer. Logs the reason once.
    pub(super) fn awaits_known_pair(&mut self, view: &mut View<'_>) -> bool {
        let (event, waits) = match self.pair_record.found {
            None => return true,
            Some(Identity::New) => return false,
            Some(_) if self.pair_record.is_forced => return false,
            Some(Identity::Unsupported) => (Integrity::PairRecordUnsupported, false),
            Some(Identity::Node(node)) => (Integrity::PairExists(node), true),
            Some(Identity::Unknown) => (Integrity::PairRecordUnknown, true),
        };
        let record = &mut self.pair_record;
        if std::mem::replace(&mut record.logged, record.found) != record.found {
            view.orders.push(Order::Tell(HaEvent::Integrity(event)));
        }
        waits
    }

    /// The key that an active broker has yet to store. A backup knows its primary's address from their link.
    fn unstored_key(&self, view: &View<'_>) -> Option<PairKey> {
        let is_recorded = self.options.has_pair_record && self.settings.coordination.is_none();
        if !is_recorded || !matches!(self.role, Role::Active(_)) {
            return None;
        }
        let hellos = self.links.values().filter_map(|it| it.hello.as_ref());
        let mut own = hellos.filter(|it| it.node == Some(view.state.node_id));
        let address = match self.settings.primary {
            true => &self.settings.address,
            false => match own.find(|it| it.primary) {
                Some(primary) => &primary.address,
                None if self.pair_record.stored.is_some() => return None,
                None => view.state.peer.as_ref()?,
            },
        };
        Some(PairKey::new(&self.settings.group, address))
            .filter(|key| self.pair_record.stored != Some(*key))
    }

    /// Sends the next request, if one is due. Heartbeats and renewals wake the broker often enough for that.
    pub(super) fn ask_about_pair_record(&mut self, view: &mut View<'_>) {
        if self.pair_record.asked.is_some() || view.now < self.pair_record.again_at {
            return;
        }
        let question = if self.reads_pair_record(view) {
            let key = PairKey::new(&self.settings.group, &self.settings.address);
            IdentityQuestion { key, store: None }
        } else if let Some(key) = self.unstored_key(view) {
            let store = Some(view.state.node_id);
            IdentityQuestion { key, store }
        } else {
            return;
        };
        self.pair_record.asked = Some((view.now, question));
        let question = Question::Identity(question);
        view.orders.push(Order::Arbiter(view.now, question));
    }

    pub(super) fn on_identity(&mut self, asked: Instant, answer: Identity, view: &View<'_>) {
        let record = &mut self.pair_record;
        let Some((_, question)) = record.asked.take_if(|(at, _)| *at == asked) else {
            return;
        };
        let pause = match (question.store, answer) {
            (Some(_), Identity::Node(_)) => {
                record.stored = Some(question.key);
                Duration::ZERO
            }
            (Some(_), Identity::Unsupported) => UNSUPPORTED_INTERVAL,
            (Some(_), _) | (None, Identity::Node(_)) => POLL_INTERVAL,
            (None, _) => RETRY_INTERVAL,
        };
        record.again_at = view.now.after(pause);
        // An arbiter that falls silent has not lost its record.
        let is_news =
            answer != Identity::Unknown || !matches!(record.found, Some(Identity::Node(_)));
        if question.store.is_none() && is_news {
            record.found = Some(answer);
        }
    }
}
