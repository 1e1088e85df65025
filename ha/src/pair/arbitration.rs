// SPDX-License-Identifier: Apache-2.0
//! Who goes on when the two cannot see each other, where a third party decides. `docs/ha-protocol.md`, §5.
//!
//! Whoever is named in the arbiter's register as one that holds everything may become its holder, when the lease of the one
//! before is over. The holder serves for as long as its lease runs; its replica renews it as well, so that a pair that is whole
//! does not need its arbiter. Without either it answers nobody until it has a lease again.

use std::time::Duration;

use hind_model::time::Instant;

use super::order::{Order, View};
use super::{Active, AfterWrite, HaEvent, Pair, Progress, Role, send};
use crate::arbiter::{Answer, Question, Register};
use crate::identity::{BrokerId, Mark};
use crate::integrity::Integrity;
use crate::lease::GRANTED;
use crate::peer::{Message, PeerRole, Rank};

/// The pause after a question that was not answered.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// How often a broker that may not serve looks whether that has changed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Why the arbiter is asked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Purpose {
    /// To know who may serve.
    Read,
    /// To serve.
    Claim,
    /// To go on serving.
    Renew,
    /// Because the replica is gone: nobody else is to hold everything.
    Shrink,
    /// Because the replica holds everything.
    Count,
    /// Because the other one is to serve.
    HandOver,
}

#[derive(Debug)]
struct Pending {
    at: Instant,
    purpose: Purpose,
    value: Option<Register>,
}

/// What one half of a pair knows of its arbiter.
///
/// *Invariants*: one question at a time; nobody follows another one while its own claim is not answered, because it may still
/// be granted, unless those whom it asks vote no more.
#[derive(Debug, Default)]
pub(super) struct Arbitration {
    asked: Option<Pending>,
    /// What stood in the register when it was heard of last.
    known: Option<Register>,
    /// Until when the arbiter lets nobody else serve.
    held_until: Option<Instant>,
    renew_at: Instant,
    /// When to ask for anything else, at the earliest.
    again_at: Instant,
    /// It did not answer last time.
    silent: bool,
    /// An operator wants this one to serve although it may lack something.
    forced: bool,
    /// The epoch in which the other one is to serve.
    hand_over_epoch: Option<u64>,
    /// That this one has to wait has been said.
    has_logged_wait: bool,
    /// That this one claims in place of a peer that has lost its data has been said.
    replaces_peer: bool,
}

impl Arbitration {
    /// Until when the arbiter lets nobody else serve.
    pub fn held_until(&self) -> Option<Instant> {
        self.held_until
    }

    /// An operator wants this one to serve: it claims as soon as nobody else has a lease.
    pub fn force(&mut self, now: Instant) {
        self.forced = true;
        self.again_at = now;
    }

    /// Whatever is answered to the question that is on its way counts no more.
    pub fn give_up(&mut self) {
        self.asked = None;
    }

    /// Nobody else can ask it before that.
    pub fn hold(&mut self, until: Instant) {
        self.held_until = Some(until);
    }
}

impl Pair {
    /// Whether a third party decides.
    pub(super) fn is_arbitrated(&self) -> bool {
        self.isolation.is_none()
    }

    /// C1: the log is recovered. What this one granted before it came up is forgotten, and so waited out.
    pub(super) fn start_arbitration(&mut self, view: &mut View<'_>) {
        self.granted_until = view.now.after(GRANTED);
        if view.state.mark != Mark::Sole {
            view.orders.push(Order::Tell(HaEvent::StandsBy));
        }
        self.broadcast_hello(view);
        self.react_to_peer_role(view);
        self.query_arbiter(view);
    }

    /// C6: the active one is gone. What it was granted is waited out.
    pub(super) fn poll_after_loss(&mut self, counted: bool, now: Instant) {
        let until = self.granted_until.max(now);
        self.arbitration.again_at = until;
        if counted {
            self.role = Role::Probing { until };
        }
    }

    /// Another one says that it serves: the arbiter knows.
    pub(super) fn renew_at_once(&mut self) {
        self.arbitration.renew_at = Instant::default();
    }

    /// C10: the arbiter's word is still needed, which it does not give while another one serves.
    pub(super) fn force_claim(&mut self, view: &mut View<'_>) {
        if !self.voter_set.seats.is_empty() {
            return self.override_voter_set(view);
        }
        self.arbitration.force(view.now);
        self.query_arbiter(view);
    }

    /// Another one serves, and this one follows it: an operator's word is of no use any more.
    pub(super) fn cancel_force(&mut self) {
        self.arbitration.forced = false;
    }

    /// Asks what there is to ask.
    pub(super) fn query_arbiter(&mut self, view: &mut View<'_>) {
        if !self.is_arbitrated() || self.arbitration.asked.is_some() {
            return;
        }
        if view.is_blank() {
            // There is nothing that it could serve, and maybe no node id to ask for.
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
            // From now on it may be so, whether there is an answer or not: A2.
            active.may_be_in = true;
        }
        let question = match &value {
            Some(value) => Question::Set {
                expected: self.arbitration.known.clone(),
                value: value.clone(),
            },
            None => Question::Read,
        };
        let at = view.now;
        self.arbitration.asked = Some(Pending { at, purpose, value });
        view.orders.push(Order::Arbiter(at, question));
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

    /// Why the active one wants an epoch of its own: the replica is gone, or knows a higher epoch than this one's.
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

    /// With the replica in the set, if there is one. A value that stands there already is changed all the same: a claim that
    /// was made on it, and given up, is void from then on.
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

    /// What an arbiter is told that has lost what it knew. A replica that is still reading does not count.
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

    /// The highest epoch that the arbiter has spoken of.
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

    /// The arbiter has answered the question of that moment, or will not.
    pub fn arbitrated(&mut self, asked: Instant, answer: Answer, view: &mut View<'_>) {
        let pending = self.arbitration.asked.take_if(|it| it.at == asked);
        let Some(Pending { at, purpose, value }) = pending else {
            // The request was given up, or went to an earlier voter set.
            return;
        };
        match answer {
            Answer::Unknown => self.on_no_answer(purpose, view),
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
                self.arbitration.known = register;
                self.on_register_reported(purpose, leased, view);
            }
        }
        self.advance(view);
    }

    fn on_no_answer(&mut self, purpose: Purpose, view: &mut View<'_>) {
        let again = view.now.after(RETRY_INTERVAL);
        self.arbitration.again_at = again;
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

    /// Something else stands there than was expected, or this was only a look.
    fn on_register_reported(
        &mut self,
        purpose: Purpose,
        leased: Option<Duration>,
        view: &mut View<'_>,
    ) {
        match &self.role {
            Role::Petitioning => {
                self.role = Role::Idle;
                // Whoever serves by now says so; what it said before may be long ago.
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

    /// Whether this one may serve, and when it may ask for that.
    fn evaluate_claim(&mut self, leased: Option<Duration>, view: &mut View<'_>) {
        if self.writing.is_some() || !matches!(self.role, Role::Idle | Role::Probing { .. }) {
            // It follows another one by now.
            return;
        }
        let (me, now) = (view.state.broker_id, view.now);
        let (may, was_last) = match &self.arbitration.known {
            Some(register) => (
                register.in_sync.contains(&me),
                register.holder == me && self.served_last(view),
            ),
            // This node id is new to the arbiter, or it has lost what it knew. Whoever held everything once may lack what the
            // other one has accepted since.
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
        let free = leased.map_or(now, |leased| now.after(leased));
        // Nobody but the holder itself has granted anything to the one before.
        let at = if was_last {
            free
        } else {
            free.max(self.granted_until)
        };
        if at <= now {
            self.role = Role::Petitioning;
        } else {
            self.role = Role::Probing { until: at };
        }
        self.arbitration.again_at = at;
    }

    /// What this one holds ends with what it accepted itself. A claim that took effect after it had given up waiting does not
    /// make it the last one.
    fn served_last(&self, view: &View<'_>) -> bool {
        let last = view.state.history.last();
        last.is_some_and(|entry| view.state.broker_id.has_entered(entry.branch))
    }

    /// Both look for the active one, and the other one holds no more than this one.
    fn outranks_other(&self, view: &View<'_>) -> bool {
        let peer = self.partner.and_then(|link| self.links.get(&link));
        let hello = peer.and_then(|peer| peer.hello.as_ref());
        let hello =
            hello.filter(|hello| hello.role == PeerRole::Idle && view.state.mark == Mark::In);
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
        if !self.arbitration.has_logged_wait {
            self.arbitration.has_logged_wait = true;
            if !view.is_blank() {
                let epoch = self.registered_epoch();
                view.orders
                    .push(Order::Tell(HaEvent::WaitsForPeer { epoch }));
            }
        }
    }

    /// C7: a later request of this one has taken effect already, or another one serves.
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

    /// C9: this one has resigned, durably, and the arbiter is to know before the other one does.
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

    /// C9: the one that served has stopped, and with it whatever this one had granted.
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

    /// When there is something to ask.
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

    /// The arbiter is there, so that a hand-over can succeed.
    pub(super) fn arbiter_answers(&self) -> bool {
        !self.arbitration.silent
    }

    /// The replica may be counted in: nothing under way says that it is gone.
    pub(super) fn is_shrink_pending(&self) -> bool {
        let asked = self.arbitration.asked.as_ref();
        asked.is_some_and(|asked| asked.purpose == Purpose::Shrink)
    }

    /// The epoch that the other one knows, if that is higher than the one in which this one serves alone.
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

/// Whether something else than its lease is to be asked for.
fn wants_change(active: &Active) -> bool {
    match active.progress {
        Progress::None => active.may_be_in,
        progress => progress == Progress::Counting,
    }
}
