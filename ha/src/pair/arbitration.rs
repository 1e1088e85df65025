// SPDX-License-Identifier: Apache-2.0
//! Failover with an arbiter. `ha/PROTOCOL.md`, §5.
//!
//! A broker in the register's in-sync set may become the holder once the previous holder's lease has expired. The holder
//! serves while its lease runs. The replica renews that lease too, so an in-sync pair does not need its arbiter. Without
//! a renewal from either, the holder suspends client traffic.

use std::time::Duration;

use hind_model::time::Instant;

use super::order::{Order, View};
use super::peer_rules::is_replaced_by;
use super::{Active, AfterWrite, HaEvent, Pair, Progress, Role, send};
use crate::arbiter::{Answer, Question, Register};
use crate::event::Integrity;
use crate::identity::{BrokerId, Mark};
use crate::lease::GRANTED;
use crate::peer::{Message, PeerRole, Rank};

/// The pause after an unanswered request.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How often a broker that may not claim reads the register.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The purpose of a request to the arbiter.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Purpose {
    /// C1, C4: learn which broker may claim.
    Read,
    /// C2: become active.
    Claim,
    /// C7: renew the lease.
    Renew,
    /// C5: remove the lost replica from the in-sync set.
    Shrink,
    /// C8: add the replica to the in-sync set.
    Count,
    /// C9: make the replica the holder.
    HandOver,
}

#[derive(Debug)]
struct Pending {
    at: Instant,
    purpose: Purpose,
    value: Option<Register>,
}

/// A broker's requests to its arbiter, and what it has learnt from them.
///
/// *Invariants*: one request is in flight at a time. A broker does not join its peer while its own claim is unanswered,
/// because the claim may still be granted, unless the voter set has changed.
#[derive(Debug, Default)]
pub(super) struct Arbitration {
    asked: Option<Pending>,
    /// The register's last known value.
    known: Option<Register>,
    /// The end of the lease from the arbiter.
    held_until: Option<Instant>,
    renew_at: Instant,
    /// The earliest time for any request other than a renewal.
    again_at: Instant,
    /// The last request was not answered.
    silent: bool,
    /// The voters answer, but no majority can store a change.
    cannot_store: bool,
    /// C10: an operator has forced this broker to claim.
    forced: bool,
    /// The epoch in which the peer is to serve after a hand-over.
    hand_over_epoch: Option<u64>,
    /// C4: the wait for the peer has been logged.
    has_logged_wait: bool,
    /// D4: this broker claims in place of a peer that has lost its data, and has logged that.
    replaces_peer: bool,
    /// D15: the last request is a read under another id, to which this broker's own lease is foreign.
    is_anonymous: bool,
}

impl Arbitration {
    /// The end of the lease from the arbiter.
    pub fn held_until(&self) -> Option<Instant> {
        self.held_until
    }

    /// C10: claims as soon as no other broker holds the lease.
    pub fn force(&mut self, now: Instant) {
        self.forced = true;
        self.again_at = now;
    }

    /// Ignores the answer to the request in flight.
    pub fn give_up(&mut self) {
        self.asked = None;
    }

    /// Assumes a lease until `until`, before which no other broker can ask this arbiter.
    pub fn hold(&mut self, until: Instant) {
        self.held_until = Some(until);
    }
}

impl Pair {
    /// Whether an arbiter decides which broker is active.
    pub(super) fn is_arbitrated(&self) -> bool {
        self.isolation.is_none()
    }

    /// C1: the journal is recovered. L4: grants from before the restart are forgotten, so a full lease is waited out.
    pub(super) fn start_arbitration(&mut self, view: &mut View<'_>) {
        self.granted_until = view.now.after(GRANTED);
        if view.state.mark != Mark::Sole {
            view.orders.push(Order::Tell(HaEvent::StandsBy));
        }
        self.broadcast_hello(view);
        self.react_to_peer_role(view);
        self.query_arbiter(view);
    }

    /// C6: the active broker is lost. Reads the register once the last grant to it has expired.
    pub(super) fn poll_after_loss(&mut self, counted: bool, now: Instant) {
        let until = self.granted_until.max(now);
        self.arbitration.again_at = until;
        if counted {
            self.role = Role::Probing { until };
        }
    }

    /// A5: the peer claims to be active too. The renewal shows which broker is the holder.
    pub(super) fn renew_at_once(&mut self) {
        self.arbitration.renew_at = Instant::default();
    }

    /// C10: a forced broker still needs the arbiter, which refuses while another broker holds the lease.
    pub(super) fn force_claim(&mut self, view: &mut View<'_>) {
        if !self.voter_set.seats.is_empty() {
            return self.override_voter_set(view);
        }
        self.arbitration.force(view.now);
        self.query_arbiter(view);
    }

    /// This broker joins an active peer, which makes a force pointless.
    pub(super) fn cancel_force(&mut self) {
        self.arbitration.forced = false;
    }

    /// Sends the next request to the arbiter, if one is due.
    pub(super) fn query_arbiter(&mut self, view: &mut View<'_>) {
        if !self.is_arbitrated() || self.arbitration.asked.is_some() {
            return;
        }
        if view.is_blank() {
            // This broker has nothing to serve, and maybe no node id to ask about.
            self.arbitration.again_at = view.now.after(POLL_INTERVAL);
            return;
        }
        let Some(purpose) = self.purpose(view) else {
            return;
        };
        let value = self.proposal(purpose, view);
        if purpose == Purpose::Claim {
            assert!(
                self.may_claim(view),
                "C2: only a member of the in-sync set claims, except by force or D4"
            );
        }
        if purpose == Purpose::Count
            && let Some(active) = self.active()
        {
            // A2: the request may take effect even if it is never answered.
            active.may_be_in = true;
        }
        let question = match &value {
            Some(value) => Question::Set {
                expected: self.arbitration.known.clone(),
                value: value.clone(),
            },
            None => Question::Read,
        };
        let in_sync = self.arbitration.known.as_ref().map(|it| &it.in_sync[..]);
        self.arbitration.is_anonymous =
            purpose == Purpose::Read && self.doubts_own_lease(in_sync.unwrap_or_default(), view);
        let at = view.now;
        debug_assert!(
            self.arbitration.asked.is_none(),
            "one request to the arbiter is in flight at a time"
        );
        if let (Some(known), Some(value)) = (&self.arbitration.known, &value) {
            debug_assert!(
                value.epoch > known.epoch
                    || value.epoch == known.epoch && value.holder == known.holder,
                "§10 one_holder: a new holder of the register has a higher epoch"
            );
        }
        self.arbitration.asked = Some(Pending { at, purpose, value });
        view.orders.push(Order::Arbiter(at, question));
    }

    /// The sender of the request that was just ordered, for the broker with the id `own`.
    pub(crate) fn sender_of(&self, question: &Question, own: BrokerId) -> BrokerId {
        match question {
            Question::Read if self.arbitration.is_anonymous => BrokerId(own.0.map(|it| !it)),
            _ => own,
        }
    }

    /// C2, C10 and D4. An empty register names no in-sync set.
    fn may_claim(&self, view: &View<'_>) -> bool {
        let arbitration = &self.arbitration;
        let known = arbitration.known.as_ref();
        known.is_none_or(|register| register.in_sync.contains(&view.state.broker_id))
            || arbitration.forced
            || arbitration.replaces_peer
    }

    fn purpose(&self, view: &View<'_>) -> Option<Purpose> {
        let arbitration = &self.arbitration;
        let may_ask = arbitration.again_at <= view.now && self.writing.is_none();
        match &self.role {
            Role::Idle | Role::Probing { .. } if may_ask => Some(Purpose::Read),
            Role::Petitioning if may_ask => Some(Purpose::Claim),
            Role::HandedOver(_) if may_ask && arbitration.hand_over_epoch.is_some() => {
                Some(Purpose::HandOver)
            }
            Role::Active(_) if may_ask && self.shrink_above(view).is_some() => {
                Some(Purpose::Shrink)
            }
            Role::Active(active) if may_ask && active.progress == Progress::Counting => {
                Some(Purpose::Count)
            }
            Role::Active(_) | Role::Frozen { .. } if arbitration.renew_at <= view.now => {
                Some(Purpose::Renew)
            }
            _ => None,
        }
    }

    /// If the active broker needs a new epoch as sole, the epoch to exceed: 0 after the loss of the replica, or the
    /// higher epoch of an idle peer.
    fn shrink_above(&self, view: &View<'_>) -> Option<u64> {
        match &self.role {
            Role::Active(active) if active.may_be_in && active.progress == Progress::None => {
                Some(0)
            }
            _ => self.surpassed_by_idle(view),
        }
    }

    fn proposal(&self, purpose: Purpose, view: &View<'_>) -> Option<Register> {
        let me = view.state.broker_id;
        let known = self.arbitration.known.as_ref();
        let next = |seen: u64| view.state.next_epoch(seen.max(self.registered_epoch()));
        match purpose {
            Purpose::Read => None,
            Purpose::Claim => Some(Register {
                epoch: next(0),
                holder: me,
                in_sync: vec![me],
            }),
            Purpose::Shrink => Some(Register {
                epoch: next(self.shrink_above(view).expect("C5: a shrink has a reason")),
                holder: me,
                in_sync: vec![me],
            }),
            Purpose::Count => Some(self.register_with_replica(view)),
            Purpose::HandOver => Some(Register {
                epoch: self
                    .arbitration
                    .hand_over_epoch
                    .expect("C9: the hand-over's epoch is durable first"),
                holder: self.peer_id().unwrap_or(me),
                in_sync: self.both_ids(me),
            }),
            Purpose::Renew => Some(
                known
                    .cloned()
                    .unwrap_or_else(|| self.restored_register(view)),
            ),
        }
    }

    /// C8: the register with both brokers in sync. If it already lists both, the epoch is raised, which voids any claim
    /// that the peer made on the old value.
    fn register_with_replica(&self, view: &View<'_>) -> Register {
        let me = view.state.broker_id;
        let in_sync = self.both_ids(me);
        let known = self.arbitration.known.as_ref();
        let next = || view.state.next_epoch(0);
        let epoch = known.map_or_else(next, |register| {
            register
                .epoch
                .saturating_add(u64::from(register.in_sync == in_sync))
        });
        Register {
            epoch,
            holder: me,
            in_sync,
        }
    }

    /// The value for an arbiter that has lost its register. A replica that is still catching up is left out.
    fn restored_register(&self, view: &View<'_>) -> Register {
        let me = view.state.broker_id;
        let may_be_in = matches!(&self.role, Role::Active(active) | Role::Frozen { active, .. } if active.may_be_in);
        Register {
            epoch: view.state.next_epoch(0),
            holder: me,
            in_sync: if may_be_in {
                self.both_ids(me)
            } else {
                vec![me]
            },
        }
    }

    /// The epoch in the register, as far as it is known.
    pub(super) fn registered_epoch(&self) -> u64 {
        let known = self.arbitration.known.as_ref();
        known.map_or(0, |register| register.epoch)
    }

    fn peer_id(&self) -> Option<BrokerId> {
        self.broker_at(self.partner?)
    }

    fn both_ids(&self, me: BrokerId) -> Vec<BrokerId> {
        let mut both: Vec<_> = self.peer_id().into_iter().chain([me]).collect();
        both.sort_unstable();
        both
    }

    /// The arbiter's answer to the request that was sent at `asked`.
    pub fn arbitrated(&mut self, asked: Instant, answer: Answer, view: &mut View<'_>) {
        if let Answer::Identity(identity) = answer {
            self.on_identity(asked, identity, view);
            return self.advance(view);
        }
        let pending = self.arbitration.asked.take_if(|it| it.at == asked);
        let Some(Pending { at, purpose, value }) = pending else {
            // The request was given up, or went to an earlier voter set.
            return;
        };
        match answer {
            Answer::Unknown | Answer::Identity(_) => self.on_no_answer(purpose, view),
            Answer::Done { trusted } => {
                self.note_arbiter_reachable(view);
                if let Some(value) = value {
                    if value.holder == view.state.broker_id {
                        self.arbitration.held_until = Some(at.after(trusted));
                        self.arbitration.renew_at = at.after(trusted / 3);
                    }
                    let epoch = value.epoch;
                    self.arbitration.known = Some(value);
                    self.on_set_accepted(purpose, epoch, view);
                }
            }
            Answer::Stands { register, leased } => {
                self.note_arbiter_reachable(view);
                if register.is_none() {
                    self.pair_record.store_again();
                }
                self.arbitration.known = register;
                self.on_register_reported(purpose, leased, view);
            }
        }
        self.advance(view);
    }

    fn on_no_answer(&mut self, purpose: Purpose, view: &mut View<'_>) {
        let again = view.now.after(RETRY_INTERVAL);
        self.arbitration.again_at = again;
        if purpose == Purpose::Count {
            // C8: an arbiter that cannot store still renews. The renewal also shows whether it is silent.
            self.arbitration.renew_at = view.now;
            return;
        }
        self.arbitration.renew_at = again;
        if !self.arbitration.silent {
            self.arbitration.silent = true;
            view.orders.push(Order::Tell(HaEvent::ArbiterSilent));
        }
        if purpose == Purpose::HandOver {
            self.send_hand_over(view);
        }
    }

    fn note_arbiter_reachable(&mut self, view: &mut View<'_>) {
        if self.arbitration.silent {
            self.arbitration.silent = false;
            view.orders.push(Order::Tell(HaEvent::ArbiterAnswers));
        }
    }

    fn on_set_accepted(&mut self, purpose: Purpose, epoch: u64, view: &mut View<'_>) {
        match purpose {
            Purpose::Claim if matches!(self.role, Role::Petitioning) => {
                let before = view.state.epoch;
                self.claim(epoch - 1, view);
                let forced = std::mem::take(&mut self.arbitration.forced);
                if forced {
                    view.state.current_epoch_mut().forced = true;
                    view.orders
                        .push(Order::Tell(HaEvent::Forced { epoch: before }));
                }
            }
            // Only a new voter set can be in the course of being written. It voids this answer, and the shrink is repeated.
            Purpose::Shrink if matches!(self.role, Role::Active(_)) && self.writing.is_none() => {
                let first = view.end.next();
                let branch = view.state.enter_alone(first, view.highest_id, epoch - 1);
                self.write(AfterWrite::Shrink { branch }, view);
            }
            Purpose::Count => {
                let link = self.partner;
                if let Some(active) = self.active()
                    && active.progress == Progress::Counting
                {
                    assert!(
                        active.may_be_in,
                        "A2: `may_be_in` is set when the count-in is sent"
                    );
                    let link = link.expect("A3: a replica that is being counted in has a link");
                    active.progress = Progress::Told;
                    let epoch = view.state.epoch;
                    send(link, Message::CountedIn { epoch }, view);
                }
            }
            Purpose::HandOver => self.send_hand_over(view),
            // A renewal, or the role has changed since the request.
            _ => {}
        }
    }

    /// The arbiter has returned its register: after a read, or after a `Set` that expected another value.
    fn on_register_reported(
        &mut self,
        purpose: Purpose,
        leased: Option<Duration>,
        view: &mut View<'_>,
    ) {
        match &self.role {
            Role::Petitioning => {
                self.role = Role::Idle;
                // The peer's last `Hello` may be old. If it is active by now, it answers with a new one.
                if let Some(link) = self.partner {
                    let rank = self.rank(view);
                    send(link, Message::Ask(rank), view);
                }
                self.evaluate_claim(leased, view);
            }
            Role::Idle | Role::Probing { .. } => self.evaluate_claim(leased, view),
            Role::Active(_) | Role::Frozen { .. } => self.adopt(view),
            Role::HandedOver(_) if purpose == Purpose::HandOver => self.send_hand_over(view),
            // The role has changed since the request.
            _ => {}
        }
    }

    /// C1, C2: decides whether this broker may claim, and when.
    fn evaluate_claim(&mut self, leased: Option<Duration>, view: &mut View<'_>) {
        if self.writing.is_some() || !matches!(self.role, Role::Idle | Role::Probing { .. }) {
            // This broker is joining its peer by now.
            return;
        }
        let (me, now) = (view.state.broker_id, view.now);
        let (may, was_last) = match &self.arbitration.known {
            Some(register) => (
                register.in_sync.contains(&me),
                register.holder == me && self.served_last(view),
            ),
            // The arbiter does not know this node id, or has lost its register. A broker that was in sync once may lack
            // what its peer has accepted since.
            None => {
                let is_sole = view.state.mark == Mark::Sole;
                (is_sole || self.outranks_other(view), is_sole)
            }
        };
        let known = self.arbitration.known.as_ref();
        let replaces_peer = !may && self.replaces_peer(known.map_or(&[], |it| &it.in_sync), view);
        if replaces_peer && !std::mem::replace(&mut self.arbitration.replaces_peer, true) {
            view.orders
                .push(Order::Tell(HaEvent::Integrity(Integrity::PeerLostData)));
        }
        if !may && !replaces_peer && !self.arbitration.forced {
            self.role = Role::Idle;
            self.arbitration.again_at = now.after(POLL_INTERVAL);
            self.log_waiting_once(view);
            return;
        }
        let is_own_lease = self.arbitration.is_anonymous && was_last && leased.is_some();
        self.on_own_lease(is_own_lease, view);
        let free = leased.map_or(now, |leased| now.after(leased));
        // L4: the last holder has no grants of its own to wait out.
        let mut at = if was_last {
            free
        } else {
            free.max(self.granted_until)
        };
        at = match is_own_lease {
            // The lease is watched for a renewal, and the peer may end the doubt.
            true => now.after(RETRY_INTERVAL),
            false => at.max(self.hold.until),
        };
        // H7: a granted claim would exclude the peer, although this broker cannot serve.
        if self.reported_wait().is_some() {
            at = at.max(now.after(RETRY_INTERVAL));
        }
        if at <= now {
            self.role = Role::Petitioning;
        } else {
            self.role = Role::Probing { until: at };
        }
        self.arbitration.again_at = at;
    }

    /// Whether this broker entered the last epoch of its history. A claim that took effect after it was given up does not
    /// count.
    pub(super) fn served_last(&self, view: &View<'_>) -> bool {
        let last = view.state.history.last();
        last.is_some_and(|entry| view.state.broker_id.has_entered(entry.branch))
    }

    /// Whether both brokers are idle, and this one has the higher rank.
    fn outranks_other(&self, view: &View<'_>) -> bool {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        let hello = peer.and_then(|peer| peer.hello.as_ref());
        let hello =
            hello.filter(|hello| hello.role == PeerRole::Idle && view.state.mark == Mark::In);
        let hello =
            hello.filter(|it| self.peer_rules(view).may_ask(it) && !is_replaced_by(it, view));
        hello.is_some_and(|hello| {
            let theirs = Rank {
                mark: hello.mark as u8,
                epoch: hello.epoch,
                end: hello.end,
                primary: hello.primary,
                broker: hello.broker,
            };
            self.rank(view) > theirs
        })
    }

    fn log_waiting_once(&mut self, view: &mut View<'_>) {
        if !self.arbitration.has_logged_wait && !self.is_spare() {
            self.arbitration.has_logged_wait = true;
            if !view.is_blank() {
                let epoch = self.registered_epoch();
                view.orders
                    .push(Order::Tell(HaEvent::WaitsForPeer { epoch }));
            }
        }
    }

    /// C7: the register differs from the expected value. Either an earlier request of this broker took effect late, or
    /// another broker is the holder.
    fn adopt(&mut self, view: &mut View<'_>) {
        let me = view.state.broker_id;
        let both = self.both_ids(me);
        let known = self.arbitration.known.as_ref();
        let lacks_replica = known.is_some_and(|register| register.in_sync != both);
        if let Some(register) = known
            && register.holder != me
        {
            let epoch = register.epoch;
            view.orders.push(Order::Tell(HaEvent::GivesWay { epoch }));
            view.orders.push(Order::Cease);
            match &mut self.writing {
                Some(then) => {
                    *then = AfterWrite::StepDown;
                    self.role = Role::Starting;
                }
                None => self.step_down(view),
            }
            return;
        }
        self.arbitration.renew_at = view.now;
        self.arbitration.again_at = view.now;
        if let Some(active) = self.active()
            && active.progress >= Progress::Told
            && lacks_replica
        {
            active.progress = Progress::Counting;
        }
    }

    /// C9: the hand-over is durable here. The arbiter learns of it before the peer does.
    pub(super) fn hand_over_by_arbiter(&mut self, epoch: u64, view: &mut View<'_>) {
        self.arbitration.hand_over_epoch = Some(epoch);
        self.arbitration.again_at = view.now;
        self.query_arbiter(view);
    }

    fn send_hand_over(&mut self, view: &mut View<'_>) {
        let epoch = self.arbitration.hand_over_epoch.take();
        if let (Some(epoch), Some(link)) = (epoch, self.partner) {
            send(link, Message::HandOver { epoch }, view);
        }
    }

    /// C9: the active broker has stopped serving, which voids this broker's grants to it.
    pub(super) fn take_over_by_arbiter(&mut self, epoch: u64, view: &mut View<'_>) {
        let me = view.state.broker_id;
        self.granted_until = view.now;
        self.arbitration.known = Some(Register {
            epoch,
            holder: me,
            in_sync: self.both_ids(me),
        });
        self.arbitration.again_at = view.now;
        self.role = Role::Petitioning;
        self.query_arbiter(view);
    }

    /// When the next request to the arbiter is due.
    pub(super) fn next_query_at(&self) -> Option<Instant> {
        let arbitration = &self.arbitration;
        if !self.is_arbitrated() || arbitration.asked.is_some() {
            return None;
        }
        match &self.role {
            Role::Idle | Role::Probing { .. } | Role::Petitioning if self.writing.is_none() => {
                Some(arbitration.again_at)
            }
            Role::Active(active) if self.writing.is_none() && wants_change(active) => {
                Some(arbitration.again_at.min(arbitration.renew_at))
            }
            Role::Active(_) | Role::Frozen { .. } => Some(arbitration.renew_at),
            Role::HandedOver(_)
                if self.writing.is_none() && arbitration.hand_over_epoch.is_some() =>
            {
                Some(arbitration.again_at)
            }
            _ => None,
        }
    }

    /// Whether the arbiter answered the last request, so that a hand-over can succeed.
    pub(super) fn arbiter_answers(&self) -> bool {
        !self.arbitration.silent
    }

    /// The host's report on the disks of the voters.
    pub(crate) fn know_arbiter_stores(&mut self, stores: bool) {
        self.arbitration.cannot_store = !stores;
    }

    /// Whether a shrink or a claim can succeed.
    pub(super) fn arbiter_can_decide(&self) -> bool {
        self.arbiter_answers() && !self.arbitration.cannot_store
    }

    /// Whether a shrink is in flight, which a count-in must not overtake.
    pub(super) fn is_shrink_pending(&self) -> bool {
        let asked = self.arbitration.asked.as_ref();
        asked.is_some_and(|asked| asked.purpose == Purpose::Shrink)
    }

    /// A5: the idle peer's epoch, if it is higher than the one in which this broker serves alone.
    pub(super) fn surpassed_by_idle(&self, view: &View<'_>) -> Option<u64> {
        let Role::Active(active) = &self.role else {
            return None;
        };
        let link = self.partner.filter(|_| active.progress == Progress::None)?;
        let hello = self.links.get(&link)?.hello.as_ref()?;
        let is_below = hello.role == PeerRole::Idle && hello.epoch > view.state.epoch;
        (is_below && !active.may_be_in).then_some(hello.epoch)
    }
}

/// Whether the in-sync set has to change.
fn wants_change(active: &Active) -> bool {
    match active.progress {
        Progress::None => active.may_be_in,
        progress => progress == Progress::Counting,
    }
}
