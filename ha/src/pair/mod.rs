// SPDX-License-Identifier: Apache-2.0
//! The state machine of one broker of a replicated pair: it decides whether the broker serves, replicates or waits.
//! `ha/PROTOCOL.md`, §4 to §6. After the loss of the link, `arbitration` decides if there is an arbiter, and
//! `isolation` otherwise.
//!
//! ```text
//!                 ┌──────── SOLE, consent, hand-over, proof of death ────────┐
//! Starting ─▶ Idle ─ the other is active ─▶ Joining ─▶ Replica ─▶ Probing ─▶ Claiming ─▶ Active
//!              ▲ ▲ └─▶ Merging ─▶ starts again              │          │                    │  │
//!              │ └────────────── link lost ──────────────┴──────────┘                    │  │
//!              └─── starts again ─── HandedOver ◀─ Frozen ◀─ stop, failback ─────────────┘  │
//!              └─── starts again ─── met an active one of a higher epoch, or may not serve ─┘
//!
//! With an arbiter: Idle, Probing ─▶ Petitioning ─▶ Claiming
//! ```
//!
//! A set can have further brokers, which wait in `Idle` as spares (§17).
//!
//! The machine knows positions but no records; [`crate::replication`] moves those. It never relies on another host's
//! clock. A transition that has to be durable first takes effect in [`Pair::written`].

mod active;
mod arbitration;
mod clones;
mod data_loss;
mod files;
mod handshake;
mod heartbeat;
mod invariants;
mod isolation;
mod known_brokers;
mod lease;
mod level;
mod lifecycle;
mod link;
mod link_events;
mod min_in_sync;
mod network_check;
mod options;
mod order;
mod pair_record;
mod partner;
mod passive;
mod peer_lookup;
mod peer_rules;
mod port;
mod probe;
mod refusal_log;
mod role;
mod set_size;
mod spares;
mod stall;
mod status;
mod topology;
mod voter_change;

use std::collections::VecDeque;
use std::time::Duration;

use hind_engine::journal::{Branch, Level, PeerSynced, Position};
use hind_model::ordered::OrderedMap;
use hind_model::time::Instant;

#[doc(hidden)]
pub use crate::event::StallEvent;
pub use crate::event::{CheckEvent, HaEvent};
use crate::identity::VoterSet;
use crate::peer::{LinkId, Loss, Message, PeerRequest};
use crate::policy::IsolationPolicy;
use crate::quorum::Candidates;
pub use active::{Active, Progress};
use arbitration::Arbitration;
use data_loss::Damage;
pub use hind_model::ha::PairSettings;
use known_brokers::KnownBrokers;
use link::Peer;
use network_check::Check;
#[doc(hidden)]
pub use options::PairOptions;
pub use order::{Order, View};
use pair_record::PairRecord;
pub(crate) use partner::Source;
use port::Port;
use probe::Probe;
use refusal_log::RefusalLog;
pub use role::{AfterHandOver, Role};
use set_size::SetSize;
use spares::{Admission, Reservation};
use topology::ClientTopology;

#[doc(hidden)]
pub use crate::compat::pair::*;

/// The step that follows when `node.state` is durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum AfterWrite {
    Join { from: Position },
    Consent { to: LinkId, epoch: u64 },
    Serve(Branch),
    Count,
    Counted,
    Shrink { branch: Branch },
    HandOver { epoch: u64 },
    StepDown,
    ChangeVoterSet,
    OverrideVoterSet,
    Nothing,
}

/// The state machine of one broker of a replicated pair.
///
/// *Invariants*: one write of `node.state` is in flight at a time, and messages that read or change that state are queued
/// meanwhile; only an active broker acknowledges; the right to take over is volatile and ends with its link.
#[derive(Debug)]
pub struct Pair {
    settings: PairSettings,
    options: PairOptions,
    role: Role,
    links: OrderedMap<LinkId, Peer>,
    /// The link to the other broker of the pair: of an active broker, to the one that has the replica's place.
    partner: Option<LinkId>,
    reservation: Option<Reservation>,
    /// The wait as a spare has been logged.
    was_spare: bool,
    port: Port,
    known: KnownBrokers,
    size: SetSize,
    writing: Option<AfterWrite>,
    /// Messages that arrived during a write of `node.state`.
    held: VecDeque<(LinkId, Message)>,
    /// The end of the last lease granted to the peer.
    granted_until: Instant,
    /// The isolation policy in force; `None` while an arbiter or voters decide.
    isolation: Option<IsolationPolicy>,
    /// The durable voter set.
    voter_set: VoterSet,
    /// The brokers of the cluster that could vote.
    candidates: Candidates,
    /// [`Message::StepOut`] has been sent to the replica.
    step_out_sent: bool,
    /// The state of the requests to the arbiter, if there is one.
    arbitration: Arbitration,
    pair_record: PairRecord,
    /// The running test of whether the peer's process is dead.
    probe: Option<Probe>,
    /// Under `available`: when this broker becomes active if it finds no peer.
    no_peer_until: Option<Instant>,
    refusals: RefusalLog,
    /// An operator has asked for an orderly stop.
    stopping: bool,
    /// The topology last published to clients.
    client_topology: ClientTopology,
    /// The level of the pair as the log last stated it.
    reported_level: Level,
    /// The pair has been in sync since this broker started.
    was_in_sync: bool,
    /// M11: this broker has restarted, and another may have served meanwhile.
    has_returned: bool,
    torn_tail: Option<peer_lookup::TornTail>,
    /// The level of this broker's store.
    store_level: Level,
    /// The first position in the journal.
    oldest: Position,
    /// This broker offers failover by network check.
    offers_check: bool,
    check: Option<Check>,
    /// This replica is counted in, and has yet to send [`Message::Counted`].
    owes_counted: bool,
    /// Until when a starting broker waits for its peer before it decides alone.
    lookup_until: Option<Instant>,
    hold: clones::Hold,
    damage: Option<Damage>,
    peer_synced: PeerSynced,
    /// How long the oldest unfinished disk operation has taken, as the host has last reported it.
    disk_wait: Duration,
    has_withdrawn: bool,
}

impl Pair {
    /// A machine in [`Role::Starting`].
    pub fn new(settings: PairSettings) -> Self {
        Self {
            client_topology: ClientTopology::default(),
            isolation: settings.isolation,
            settings,
            options: PairOptions::default(),
            voter_set: VoterSet::default(),
            candidates: Candidates::default(),
            step_out_sent: false,
            role: Role::Starting,
            links: OrderedMap::new(),
            partner: None,
            reservation: None,
            was_spare: false,
            was_in_sync: false,
            has_returned: false,
            torn_tail: None,
            port: Port::default(),
            known: KnownBrokers::default(),
            size: SetSize::default(),
            writing: None,
            held: VecDeque::new(),
            granted_until: Instant::default(),
            arbitration: Arbitration::default(),
            pair_record: PairRecord::default(),
            probe: None,
            no_peer_until: None,
            refusals: RefusalLog::default(),
            stopping: false,
            reported_level: Level::HIGHEST,
            store_level: Level::FIRST,
            oldest: Position(1),
            offers_check: false,
            check: None,
            owes_counted: false,
            lookup_until: None,
            hold: clones::Hold::default(),
            damage: None,
            peer_synced: PeerSynced::default(),
            disk_wait: Duration::ZERO,
            has_withdrawn: false,
        }
    }

    /// Replaces the default options.
    #[doc(hidden)]
    #[must_use]
    pub fn with_options(self, options: PairOptions) -> Self {
        Self { options, ..self }
    }

    /// The broker's current role.
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Whether it acknowledges and delivers.
    pub fn serves(&self) -> bool {
        matches!(self.role, Role::Active(_) | Role::Frozen { .. })
    }

    /// Whether an acknowledgement needs the replica's disk too.
    pub fn needs_peer(&self) -> bool {
        match &self.role {
            Role::Active(active) | Role::Frozen { active, .. } => active.needs_peer(),
            _ => false,
        }
    }

    /// The link to the other broker of the pair.
    pub fn partner(&self) -> Option<LinkId> {
        self.partner
    }

    /// Whether messages of this link wait for a write of `node.state`; its `Hello` may be among them.
    pub fn holds_back(&self, link: LinkId) -> bool {
        let peer = self.links.get(&link);
        let may_join = peer.is_some_and(|peer| peer.admission == Admission::Open);
        may_join && self.held.iter().any(|(from, _)| *from == link)
    }

    /// If the peer is the active broker: when the last heartbeat that it answered was sent.
    pub fn served_elsewhere(&self) -> Option<Instant> {
        let follows =
            matches!(self.role, Role::Replica { .. } | Role::Merging { .. }) || self.is_spare();
        let peer = self.links.get(&self.partner.filter(|_| follows)?)?;
        Some(peer.heartbeats.last_answered())
    }

    /// When [`Pair::tick`] must be called at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        let heartbeats = self.links.values().map(|peer| peer.heartbeats.deadline());
        let probe = self.probe.as_ref().and_then(|probe| probe.next);
        let own = match &self.role {
            Role::Active(active) if self.writing.is_none() => active.alone_at,
            Role::Probing { until } if self.writing.is_none() && !self.is_arbitrated() => {
                Some(*until)
            }
            Role::Idle if self.writing.is_none() => self.no_peer_until,
            _ => None,
        };
        let reserved = self.reservation.as_ref().map(|it| it.until);
        heartbeats
            .chain(probe)
            .chain(reserved.filter(|_| self.serves() && self.writing.is_none()))
            .chain(self.port.deadline())
            .chain(own.and_then(|at| self.after_check(at)))
            .chain(self.lookup_until.filter(|_| self.writing.is_none()))
            .chain(self.serves_until())
            .chain(self.next_query_at())
            .chain(self.disconnect_clients_at())
            .min()
    }

    /// Handles timeouts and sends heartbeats. Call it at [`Pair::deadline`].
    pub fn tick(&mut self, view: &mut View<'_>) {
        let now = view.now;
        self.end_provisional_links(view);
        self.stop_if_lease_expired(view);
        let silent = self
            .links
            .iter()
            .filter(|(_, it)| it.heartbeats.is_silent(now));
        for link in silent.map(|(link, _)| *link).collect::<Vec<_>>() {
            view.orders.push(Order::Peer(PeerRequest::HangUp(link)));
            self.on_link_lost(link, Loss::Broken, view);
        }
        let asks = self.asks_lease();
        for (link, peer) in &mut self.links {
            let lease = asks && self.partner == Some(*link);
            if let Some(beat) = peer.heartbeats.due(now, lease) {
                send(*link, beat, view);
            }
        }
        self.probe_again(view);
        self.advance(view);
    }

    /// Runs the transitions that are due by time, or that waited for a write.
    fn advance(&mut self, view: &mut View<'_>) {
        if self.has_withdrawn {
            return;
        }
        self.choose_partner(view);
        self.run_due_transitions(view);
        self.ask_about_pair_record(view);
        self.refresh_hellos(view);
        self.report_spare(view);
        if self.serves() {
            self.known
                .announce(&self.settings.address, &self.links, view);
            self.review_set_size();
        }
        self.review_return(view.state);
        self.update_port(view);
        self.assert_invariants(view);
    }

    fn run_due_transitions(&mut self, view: &mut View<'_>) {
        self.settle_check(view);
        self.adopt_new_epoch(view);
        self.confirm_counted(view);
        self.end_lookup_if_due(view);
        self.change_voter_set_if_due(view);
        if self.is_arbitrated() {
            self.suspend_or_resume(view);
            self.fail_back_if_due(view);
            self.count_if_due(view);
            self.query_arbiter(view);
            return;
        }
        if self.writing.is_none() {
            self.shrink_if_due(view);
            self.count_if_due(view);
            self.take_over_if_due(view);
            self.raise_epoch_if_below(view);
            self.activate_if_no_peer(view);
        }
    }

    /// `node.state` is durable as it was when [`Order::Write`] was given.
    pub fn written(&mut self, view: &mut View<'_>) {
        let then = self.writing.take();
        let then = then.expect("§2: each call of `written` answers one `Order::Write`");
        match then {
            AfterWrite::Join { from } => self.join(from, view),
            AfterWrite::Consent { to, epoch } => self.consent(to, epoch, view),
            AfterWrite::Serve(branch) => self.serve(branch, view),
            // A3: the register is next, and the reply to that request sends `CountedIn`.
            AfterWrite::Count if self.is_arbitrated() => {}
            AfterWrite::Count => self.count_in(view),
            AfterWrite::Counted => self.marked_in(view),
            AfterWrite::Shrink { branch } => self.continue_alone(branch, view),
            AfterWrite::HandOver { epoch } => self.hand_over(epoch, view),
            AfterWrite::StepDown => self.restart(view),
            AfterWrite::ChangeVoterSet => self.on_voter_set_written(view),
            AfterWrite::OverrideVoterSet => self.on_override_written(view),
            AfterWrite::Nothing => {}
        }
        while self.writing.is_none()
            && let Some((link, message)) = self.held.pop_front()
        {
            self.on_message(link, message, view);
        }
        self.advance(view);
    }

    /// Restarts as a passive broker, or stops if that was requested: the peer may be active.
    fn restart(&mut self, view: &mut View<'_>) {
        if self.stopping {
            self.end(view);
        } else {
            view.orders.push(Order::StartAgain);
        }
    }

    fn end(&mut self, view: &mut View<'_>) {
        if !matches!(self.role, Role::Ended) {
            self.role = Role::Ended;
            view.orders.push(Order::Stop);
        }
    }

    /// The state of a link on which a message has arrived.
    fn link_mut(&mut self, link: LinkId) -> &mut Peer {
        let peer = self.links.get_mut(&link);
        peer.expect("§3: messages of a closed link are dropped")
    }

    fn write(&mut self, then: AfterWrite, view: &mut View<'_>) {
        assert_eq!(
            self.writing, None,
            "§2: one write of node.state is in flight at a time"
        );
        self.writing = Some(then);
        view.orders.push(Order::Write);
    }
}

fn send(link: LinkId, message: Message, view: &mut View<'_>) {
    view.orders
        .push(Order::Peer(PeerRequest::Say(link, message)));
}
