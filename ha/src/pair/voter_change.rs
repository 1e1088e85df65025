// SPDX-License-Identifier: Apache-2.0
//! Changes of the pair's voter set. `ha/PROTOCOL.md`, §7. [`crate::quorum`] decides which voters are wanted.
//!
//! The set is stored in `node.state`. Only a sole broker changes it, because no other broker can claim at that time. The
//! replica stores the new set in the same write as its mark `IN`. So every broker that may take over asks the same voters,
//! and a broker with an older set learns from those voters that it is not in the in-sync set.

use hind_engine::journal::Level;

use super::order::{Order, View};
use super::{AfterWrite, Arbitration, HaEvent, Pair, Progress, Role, send};
use crate::identity::VoterSet;
use crate::lease::HELD;
use crate::peer::{LinkId, Message};

/// C10: what a force adds to the version. No broker changes its set that often without its peer.
const FORCED_VERSION_STEP: u64 = 1 << 20;

impl Pair {
    /// Reports the brokers of the cluster that answer as voters (`host:port`, sorted), and how many are required for voting.
    /// `None` ends voting.
    pub fn propose(&mut self, reachable: Option<(Vec<String>, usize)>, view: &mut View<'_>) {
        self.candidates.update(&self.voter_set, reachable, view.now);
        self.advance(view);
    }

    /// The pair's durable voter set; empty if no brokers of the cluster vote.
    pub fn voter_set(&self) -> &VoterSet {
        &self.voter_set
    }

    /// Switches to the voter set in `node.state`.
    pub(super) fn apply_voter_set(&mut self, view: &View<'_>) {
        if self.voter_set == view.state.electorate {
            return;
        }
        self.voter_set.clone_from(&view.state.electorate);
        let decide_themselves = self.voter_set.seats.is_empty();
        self.isolation = self.settings.isolation.filter(|_| decide_themselves);
        self.arbitration = Arbitration::default();
    }

    /// The voter set that should replace the current one, if any.
    fn wanted_voter_set(&self) -> Option<VoterSet> {
        let peer_version = self.partner_hello().map_or(0, |it| it.electorate.version);
        // A configured arbiter is never replaced by the cluster's voters.
        let follows_cluster = self.settings.isolation.is_some();
        self.candidates
            .next_set(&self.voter_set, follows_cluster, peer_version)
    }

    /// Changes the voter set once no other broker could claim. An in-sync replica is first asked to step out.
    pub(super) fn change_voter_set_if_due(&mut self, view: &mut View<'_>) {
        let Role::Active(active) = self.role else {
            return;
        };
        let Some(wanted) = self.wanted_voter_set().filter(|_| self.writing.is_none()) else {
            return;
        };
        if active.progress >= Progress::Counting {
            // A replica that is about to be handed over to stays in.
            if let Some(link) = self.partner
                && !self.stopping
                && !std::mem::replace(&mut self.step_out_sent, true)
            {
                send(link, Message::StepOut, view);
            }
            return;
        }
        let lease = self.leased_until().filter(|_| self.is_arbitrated());
        if !active.may_be_in && lease.is_none_or(|until| until > view.now) {
            view.state.electorate = wanted;
            self.write(AfterWrite::ChangeVoterSet, view);
        }
    }

    /// The new voter set is durable. No other broker knows it yet, so this one starts with a lease.
    pub(super) fn on_voter_set_written(&mut self, view: &mut View<'_>) {
        let is_sole = self.active().is_none_or(|active| !active.may_be_in);
        assert!(is_sole, "§7: only a sole broker changes the voter set");
        self.apply_voter_set(view);
        self.candidates.restart_absence_timer();
        self.arbitration.hold(view.now.after(HELD));
        let seats = self.voter_set.seats.clone();
        view.orders.push(Order::Tell(HaEvent::Votes { seats }));
        self.broadcast_hello(view);
    }

    /// C10: the peer may have changed the voter set without this broker. Raises the version above any that the peer
    /// wrote.
    pub(super) fn override_voter_set(&mut self, view: &mut View<'_>) {
        let version = &mut view.state.electorate.version;
        *version = version.saturating_add(FORCED_VERSION_STEP);
        self.write(AfterWrite::OverrideVoterSet, view);
    }

    pub(super) fn on_override_written(&mut self, view: &mut View<'_>) {
        self.apply_voter_set(view);
        self.arbitration.force(view.now);
    }

    /// Two active brokers have met. If one changed its voter set during the split brain, no arbiter decides for both, so
    /// the older set gives way. Returns whether this rule applies: a peer of the first level does not know it.
    pub(super) fn resolve_by_voter_set(&mut self, link: LinkId, view: &mut View<'_>) -> bool {
        let peer = self.links.get(&link);
        let peer = peer.filter(|peer| peer.level > Level::FIRST);
        let hello = peer.and_then(|peer| peer.hello.as_ref());
        let Some(hello) = hello.filter(|hello| hello.electorate != self.voter_set) else {
            return false;
        };
        let epoch = hello.epoch;
        let own = (
            self.voter_set.version,
            view.state.epoch,
            self.settings.primary,
            view.state.broker_id,
        );
        if own < (hello.electorate.version, epoch, hello.primary, hello.broker) {
            view.orders.push(Order::Tell(HaEvent::GivesWay { epoch }));
            view.orders.push(Order::Cease);
            self.step_down(view);
        }
        true
    }

    /// The voter set is about to change: gives up the right to take over, and joins again on the active broker's next
    /// `Hello`.
    pub(super) fn on_step_out(&mut self, view: &mut View<'_>) {
        if let (Role::Joining { .. } | Role::Replica { .. }, Some(link)) =
            (&self.role, self.partner)
        {
            send(link, Message::Leave, view);
            self.role = Role::Idle;
        }
    }
}
