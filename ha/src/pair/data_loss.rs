// SPDX-License-Identifier: Apache-2.0
//! The rules for a broker that has lost data: it is damaged, empty, or restored from a backup. Its peer's copy then counts,
//! whichever of them served last. `ha/PROTOCOL.md`, D3 to D9.

use std::sync::Arc;

use hind_engine::journal::{Level, PeerSynced, Position};

use super::order::{Order, View};
use super::peer_rules::{is_replaced_by, last_peer};
use super::{AfterWrite, HaEvent, Pair, Role, send};
use crate::event::Integrity;
use crate::identity::{BrokerId, HistoryEntry, Mark, NodeId, NodeState, VoterSet};
use crate::peer::{Hello, LinkId, Message, PeerRole};

/// What is known of this broker's damaged journal. To its peer and the arbiter, the broker appears empty.
#[derive(Clone, Copy, Debug)]
pub(super) struct Damage {
    /// The last position that the journal is known to have reached.
    pub end: Position,
    /// No record after this position is lost.
    pub lost_up_to: Position,
}

/// Orders the two copies of a pair of which neither is known to hold everything.
fn copy_rank(broker: BrokerId, history: &[HistoryEntry], end: Position) -> Option<(u64, Position)> {
    // A broker that was never in sync may be half-way through its first copy, which is no consistent state.
    let last = history.iter().rfind(|entry| entry.first <= end)?;
    was_in_sync(broker, history).then_some((last.branch.epoch, end))
}

fn was_in_sync(broker: BrokerId, history: &[HistoryEntry]) -> bool {
    let mut members = history.iter().flat_map(|entry| &entry.in_sync);
    // D10: an archive is a consistent state too.
    members.any(|it| broker.has_data_of(*it))
}

/// The last in-sync set of more than one broker.
fn latest_pair(state: &NodeState) -> Option<&[BrokerId]> {
    let mut sets = state.history.iter().rev().map(|it| &it.in_sync[..]);
    sets.find(|in_sync| in_sync.len() > 1)
}

/// R6: whether both brokers may be `OUT` because a third one serves, and not because data was lost.
fn may_have_successor(other: &Hello, is_arbitrated: bool, view: &View<'_>) -> bool {
    let is_spare = latest_pair(view.state).is_some_and(|it| !it.contains(&view.state.broker_id));
    // It has given up its files for an active broker that this one does not know. An arbiter would name one of this epoch.
    let has_cleared = other.history.is_empty()
        && other.epoch >= view.state.epoch.saturating_add(is_arbitrated.into());
    // M1: it has cut off its own epoch for a third broker.
    let last = view.state.history.last();
    let has_given_way = last.is_some_and(|it| view.end < it.first)
        && (view.state.peer.as_ref()).is_some_and(|it| *it != other.address);
    // The other has cut off its own epoch. That was not for this broker, whose history ends with the same epoch.
    let other_has_given_way = last.zip(other.history.last()).is_some_and(|(own, theirs)| {
        own.branch == theirs.branch
            && theirs.in_sync == [other.broker]
            && other.end.0 + 1 < theirs.first.0
    }) && has_third_broker(other, view.state);
    is_spare || has_cleared || has_given_way || other_has_given_way || is_replaced_by(other, view)
}

fn has_third_broker(other: &Hello, state: &NodeState) -> bool {
    let mut members = state.history.iter().flat_map(|it| &it.in_sync);
    members.any(|it| ![state.broker_id, other.broker].contains(it))
}

/// D9: whether an unfinished first copy that begins at `oldest` must not be continued. A copy of a compacted journal is
/// complete only with the records that compaction had moved behind its start. An active broker in another epoch may have
/// been restored to a time before that, and would never send them.
pub(super) fn must_copy_again(oldest: Position, state: &NodeState, active: &Hello) -> bool {
    let last = |history: &[HistoryEntry]| history.last().map(|entry| entry.branch);
    has_partial_copy(oldest, state) && last(&state.history) != last(&active.history)
}

/// D9: whether the log, which begins at `oldest`, is an unfinished first copy that lacks older messages.
pub(super) fn has_partial_copy(oldest: Position, state: &NodeState) -> bool {
    oldest > Position(1) && !state.is_new() && !was_in_sync(state.broker_id, &state.history)
}

fn log(event: Integrity, view: &mut View<'_>) {
    view.orders.push(Order::Tell(HaEvent::Integrity(event)));
}

impl Pair {
    /// The journal is damaged, and this broker must not serve from it. Called before [`Pair::recovered`].
    pub fn hold_damaged(&mut self, end: Position, lost_up_to: Position) {
        self.damage = Some(Damage { end, lost_up_to });
    }

    /// How far the peer has reported its own journal to be synced.
    pub fn know_peer_synced(&mut self, peer_synced: PeerSynced) {
        self.peer_synced = peer_synced;
    }

    /// Sets the first position in the journal.
    pub(crate) fn know_oldest(&mut self, oldest: Position) {
        self.oldest = oldest;
    }

    /// D7: the journal of a replica is damaged. It gives up its right to take over, and copies the active broker's.
    pub fn discard_journal(&mut self, view: &mut View<'_>) {
        if let (Role::Replica { .. }, Some(link), None) = (&self.role, self.partner, self.writing) {
            send(link, Message::Leave, view);
            self.role = Role::Starting;
            view.orders.push(Order::Clear);
        }
    }

    /// D10: the pair that this broker's archive came from, if the only configured peer has never had data either. The two then
    /// stand for that pair.
    fn archived_pair<'a>(&self, other: &Hello, view: &'a View<'_>) -> Option<&'a [BrokerId]> {
        let me = view.state.broker_id;
        let is_empty_peer = self.settings.peer_address.as_ref() == Some(&other.address)
            && other.history.is_empty()
            && other.epoch == 0;
        latest_pair(view.state).filter(|pair| {
            is_empty_peer && !pair.contains(&me) && pair.iter().any(|it| me.has_data_of(*it))
        })
    }

    /// Whether the idle peer holds less than this broker, so that waiting for it would be in vain.
    fn has_better_copy(&self, view: &View<'_>) -> Option<&Hello> {
        let link = self
            .partner
            .filter(|it| self.level_of(*it) >= Level::REPAIR)?;
        let hello = self.links.get(&link)?.hello.as_ref()?;
        let own = copy_rank(view.state.broker_id, &view.state.history, view.end);
        let theirs = copy_rank(hello.broker, &hello.history, hello.end);
        let is_better = own.is_some()
            && (own, self.settings.primary, view.state.broker_id)
                > (theirs, hello.primary, hello.broker);
        let may_serve = !view.state.is_new()
            && (self.archived_pair(hello, view).is_some()
                || !may_have_successor(hello, self.is_arbitrated(), view))
            && self.damage.is_none()
            && hello.role == PeerRole::Idle
            && self.peer_rules(view).may_ask(hello);
        (may_serve && is_better).then_some(hello)
    }

    /// D4: both marks are `OUT`, which only a loss of data brings about. The better copy serves.
    pub(super) fn claim_if_both_out(&mut self, view: &mut View<'_>) {
        let hello = self.has_better_copy(view).filter(|hello| {
            // A broker that asks voters may be `OUT` and yet be the one that they name.
            hello.mark == Mark::Out && hello.electorate.seats.is_empty()
        });
        if let Some(seen) = hello
            .map(|hello| hello.epoch)
            .filter(|_| view.state.mark == Mark::Out)
        {
            log(Integrity::PeerLostData, view);
            self.claim(seen, view);
        }
    }

    /// D4 with an arbiter: neither broker has the data that the register's in-sync set stands for.
    pub(super) fn replaces_peer(&self, in_sync: &[BrokerId], view: &View<'_>) -> bool {
        let hello = self.has_better_copy(view);
        hello.is_some_and(|hello| {
            let me = view.state.broker_id;
            let known = [
                Some(me),
                Some(hello.broker),
                last_peer(me, &view.state.history),
            ];
            // A third broker in the register may still hold everything.
            let archived = self.archived_pair(hello, view).unwrap_or_default();
            let has_third = in_sync
                .iter()
                .any(|it| !known.contains(&Some(*it)) && !archived.contains(it));
            !has_third && (hello.end == Position(0) || !in_sync.contains(&hello.broker))
        })
    }

    /// D5: whether the broker that continued the log lacks records that it once had synced. `common` is the last position that both have.
    pub(super) fn has_lost_records(
        &self,
        successor: BrokerId,
        common: Position,
        active: &Hello,
        view: &View<'_>,
    ) -> bool {
        let both = [successor, view.state.broker_id];
        let mut history = view.state.history.iter();
        let shared = history.rfind(|entry| both.iter().all(|it| entry.in_sync.contains(it)));
        shared.is_some_and(|entry| {
            let PeerSynced { epoch, position } = self.peer_synced;
            // A replica can sync a record that the active broker then loses in a power failure.
            let mut theirs = active
                .history
                .iter()
                .skip_while(|it| it.branch != entry.branch);
            let has_position =
                position <= common || theirs.nth(1).is_some_and(|next| position < next.first);
            common < entry.first || epoch == entry.branch.epoch && !has_position
        })
    }

    /// Whether the partner is only another waiting broker.
    fn is_unpaired_with(&self, partner: LinkId) -> bool {
        matches!(self.role, Role::Idle) && self.hello_at(partner).role == PeerRole::Idle
    }

    /// D6: the primary has lost its data, met no backup, and serves under a new node id. This backup gives up its own node
    /// id; when it has started again, it merges everything into the new node. Returns whether that is the case.
    pub(super) fn yield_to_replacement(
        &mut self,
        link: LinkId,
        hello: &Hello,
        view: &mut View<'_>,
    ) -> bool {
        let mut history = view.state.history.iter();
        let is_replacement = hello.primary
            && hello.role == PeerRole::Active
            && hello.node.is_some_and(|node| node != view.state.node_id)
            && hello.group == self.settings.group
            && hello.isolation == self.settings.isolation
            && view.state.peer.as_ref() == Some(&hello.address)
            && hello.history.iter().all(|entry| entry.in_sync.len() == 1)
            && !history.any(|entry| entry.in_sync.contains(&hello.broker));
        let is_free = self
            .partner
            .is_none_or(|it| it == link || self.is_unpaired_with(it))
            && matches!(self.role, Role::Idle | Role::Active(_));
        if !is_replacement || !is_free || self.settings.primary || view.is_blank() {
            return false;
        }
        log(Integrity::PrimaryReplaced(Arc::clone(&hello.address)), view);
        if self.serves() {
            view.orders.push(Order::Cease);
        }
        self.role = Role::Starting;
        view.state.node_id = NodeId::NONE;
        view.state.mark = Mark::Out;
        view.state.electorate = VoterSet::default();
        self.write(AfterWrite::StepDown, view);
        true
    }
}
