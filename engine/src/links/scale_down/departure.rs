// SPDX-License-Identifier: Apache-2.0
//! This node's own scale-down, stage by stage.
//!
//! Every step can be repeated, so after a lost connection the stages begin again at [`Stage::Queues`].

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, PreparedId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::scale_down::{Destination, Step};
use hind_model::time::Instant;

use super::drain::Drain;
use super::link::{Dialer, LinkState, Target, TargetLink};
use super::steps::{self, IdPosition};
use super::{Parts, ScaleDownEnd, clients, stored};
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::history::lag::unread_histories;
use crate::journal::record::StoredTarget;
use crate::links::bridge::Endpoint;
use crate::mqtt::roaming::SessionHandOver;
use crate::notice::Notice;
use crate::notice::scale_down::ScaleDownEvent;
use crate::queue::Queue;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::State;
use crate::store::Store;
use crate::transaction::scaled_down::forget_handed_over;
use crate::turn::Turn;

/// No further round of addresses begins after this time without a target.
const SEARCH: Duration = Duration::from_secs(10);
/// How long clients may take to leave, and cluster bridges to forward another message.
const GRACE: Duration = Duration::from_secs(5);
/// The hand-over fails after this time without progress.
const STALL: Duration = Duration::from_secs(60);
/// It also fails when more connections than this are lost without a message moving.
const LOSSES_MAX: u32 = 10;
const LOG_PERIOD: Duration = Duration::from_secs(10);
const TICK: Duration = Duration::from_millis(100);
/// The most queues that one step creates.
const QUEUES_MAX: usize = 256;
/// The most passes over the rest. A queue of notifications gets new messages from every pass.
const PASSES_MAX: u32 = 8;

/// What the scale-down waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Stage {
    /// A target. Until then nothing has changed.
    Target,
    /// The clients to leave, and the Core bridges to finish.
    Clients,
    /// The MQTT sessions to move.
    Sessions,
    /// The target to create the queues after this one.
    Queues(QueueId),
    /// The target to prepare the XA branches; it has been asked for this one.
    Branches(Option<PreparedId>),
    /// The target to take the producers' duplicate ids. They come early, as the producers are failing over to it.
    ProducerIds(IdPosition),
    /// The backlog of the queues after this one to move. Members keep sending, so that little piles up at them.
    Backlog(QueueId),
    /// The cluster bridges to forward what they can; they had this many messages.
    Forwarding(u64),
    /// All bridges to finish.
    Bridges,
    /// The rest of the queues after this one to move. The pass is repeated if it has found any message.
    Rest { after: QueueId, is_repeated: bool },
    /// The target to take the duplicate ids of bridges.
    BridgeIds(IdPosition),
    /// The announcement to be sent.
    Announcement,
    /// Nothing.
    Ended { is_complete: bool },
}

/// This node's scale-down.
#[derive(Debug)]
pub(super) struct Departure {
    stage: Stage,
    pub link: TargetLink,
    /// The connector that an operator has named, or the address of the target before a restart.
    first: Option<Endpoint>,
    /// The node stops afterwards.
    pub stops: bool,
    /// Messages from members are no longer taken.
    pub is_closed: bool,
    drain: Option<Drain>,
    sessions: Option<SessionHandOver>,
    dismissed: OrderedSet<ConnectionId>,
    moved: u64,
    branches: u64,
    passes: u32,
    progress: Progress,
    due: Instant,
}

/// When the hand-over last got further.
#[derive(Debug)]
struct Progress {
    at: Instant,
    /// The position in the large body that is being read.
    chunk: u64,
    /// The link's lost connections: at the last look, and when a message last moved.
    losses: u32,
    losses_at_move: u32,
    /// The number of queues that were left out, at the last look.
    left_out: usize,
    /// A queue was left out for a stall, and no message has moved since.
    has_stalled: bool,
    logged: Instant,
}

impl Departure {
    /// `target` is set if an earlier run has begun the hand-over.
    pub fn new(first: Option<Endpoint>, target: Option<Arc<str>>, turn: &mut Turn<'_>) -> Self {
        let now = turn.now.monotonic;
        log(ScaleDownEvent::Began, turn);
        Self {
            stage: Stage::Target,
            link: TargetLink::new(target, now),
            first,
            stops: false,
            is_closed: false,
            drain: None,
            sessions: None,
            dismissed: OrderedSet::new(),
            moved: 0,
            branches: 0,
            passes: 0,
            progress: Progress {
                at: now,
                chunk: 0,
                losses: 0,
                losses_at_move: 0,
                left_out: 0,
                has_stalled: false,
                logged: now,
            },
            due: now,
        }
    }

    pub const fn has_ended(&self) -> bool {
        matches!(self.stage, Stage::Ended { .. })
    }

    /// Whether the store-and-forward queues are this hand-over's too.
    pub const fn takes_all(&self) -> bool {
        self.is_closed && !matches!(self.stage, Stage::Forwarding(_))
    }

    pub fn due(&self) -> Option<Instant> {
        (!self.has_ended()).then_some(self.due)
    }

    /// Takes the next steps, and returns the end if that has come now.
    pub fn proceed(
        &mut self,
        parts: &mut Parts<'_>,
        stuck: &mut Vec<ConnectionId>,
        turn: &mut Turn<'_>,
    ) -> Option<ScaleDownEnd> {
        if self.has_ended() {
            return None;
        }
        let now = turn.now.monotonic;
        if self.due <= now {
            self.due = now.after(TICK);
            self.dismiss_clients(parts, stuck, turn);
            if matches!(self.stage, Stage::Forwarding(_)) {
                let router = &mut parts.router;
                router.cluster.resume_drains(router.store.state());
            }
        }
        self.watch(parts.router.store, parts.router.clients, turn);
        self.pass_stalled_queue(parts, now);
        if let Some(reason) = self.failure(parts.router.store.settings(), now) {
            self.link.left_out.log(parts.router.store.state(), turn);
            self.fail(reason, parts.dialer, turn);
        } else if self.link.state == LinkState::Down {
            self.connect(parts, now);
        }
        while self.link.state == LinkState::Idle && self.advance(parts, turn) {
            self.progress.at = now;
            if parts.router.store.is_exhausted() {
                self.due = now;
                break;
            }
        }
        let Stage::Ended { is_complete } = self.stage else {
            return None;
        };
        if let Some(drain) = self.drain.take() {
            drain.end(parts.router.store, turn.wall());
        }
        let stops = self.stops;
        Some(ScaleDownEnd { is_complete, stops })
    }

    /// The broker stops serving, after the scale-down or in the middle of it.
    pub fn shut_down(
        &mut self,
        store: &Store,
        clients: &Clients,
        dialer: &mut Dialer,
        turn: &mut Turn<'_>,
    ) {
        match (&self.stage, &self.link.target) {
            (Stage::Ended { is_complete: true }, Some(it)) => {
                clients::name_target(store, clients, it, turn)
            }
            (Stage::Ended { .. }, _) => {}
            _ => self.fail("this broker is no longer active".to_owned(), dialer, turn),
        }
    }

    fn fail(&mut self, reason: String, dialer: &mut Dialer, turn: &mut Turn<'_>) {
        self.stage = Stage::Ended { is_complete: false };
        self.link.close(dialer, turn);
        let moved = self.moved;
        log(ScaleDownEvent::Failed { reason, moved }, turn);
    }

    /// Follows the step that is under way, and the loss of its connection.
    fn watch(&mut self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        let (progress, now) = (&mut self.progress, turn.now.monotonic);
        let moved =
            (self.drain.as_mut()).map_or(0, |it| it.proceed(store, clients, &self.link, turn));
        self.moved += moved;
        let machine = self.link.connection.and_then(|it| clients.get(it));
        let downloads = machine.into_iter().flat_map(|it| it.downloads.values());
        let chunk = downloads.map(|it| it.next).sum();
        if std::mem::replace(&mut progress.chunk, chunk) != chunk || moved > 0 {
            progress.at = now;
        }
        if moved > 0 {
            (self.link.left_out.refusals, progress.has_stalled) = (0, false);
        }
        let left_out = self.link.left_out.len();
        if std::mem::replace(&mut progress.left_out, left_out) != left_out || moved > 0 {
            progress.losses_at_move = self.link.losses;
        }
        if now.since(progress.logged) >= LOG_PERIOD && self.stage != Stage::Target {
            progress.logged = now;
            log(ScaleDownEvent::Progress { moved: self.moved }, turn);
        }
        if let Some(drain) = self.drain.take_if(|_| self.link.state != LinkState::Busy) {
            drain.end(store, turn.wall());
        }
        let is_lost = std::mem::replace(&mut progress.losses, self.link.losses) != self.link.losses;
        if is_lost && !matches!(self.stage, Stage::Target | Stage::Clients | Stage::Sessions) {
            self.stage = Stage::Queues(QueueId(0));
        }
    }

    /// Leaves out a queue whose address blocks at the target. If the next one stalls too, the whole target is taken to be full.
    fn pass_stalled_queue(&mut self, parts: &mut Parts<'_>, now: Instant) {
        let is_stalled = now.since(self.progress.at) >= STALL && !self.progress.has_stalled;
        let drain = self.drain.as_ref().filter(|_| is_stalled);
        if let Some(queue) = drain.and_then(|it| parts.router.store.queue(it.queue)) {
            self.link
                .left_out
                .refused(Arc::clone(queue.name()), stall(), true);
            (self.progress.at, self.progress.has_stalled) = (now, true);
            self.link.hang_up(parts.dialer);
            self.link.losses += 1;
        }
    }

    /// Why the hand-over cannot go on, if it cannot.
    fn failure(&self, settings: &ClusteredSettings, now: Instant) -> Option<String> {
        let (idle, link) = (now.since(self.progress.at), &self.link);
        let last_error = || link.last_error.as_deref().unwrap_or("no answer");
        if settings.cluster.user.is_none() {
            Some("<cluster-user> and <cluster-password> have their defaults".to_owned())
        } else if link.target.is_none()
            && (idle >= STALL || idle >= SEARCH && link.is_between_rounds())
        {
            Some(format!("no target was reached ({})", last_error()))
        } else if link.losses - self.progress.losses_at_move > LOSSES_MAX
            || idle >= STALL && link.state == LinkState::Down
        {
            Some(last_error().to_owned())
        } else {
            (idle >= STALL).then(stall)
        }
    }

    fn connect(&mut self, parts: &mut Parts<'_>, now: Instant) {
        let bridges = &*parts.bridges;
        let settings = parts.router.store.settings().cluster.scale_down.as_ref();
        let wanted = self.link.wanted.clone();
        let addresses = |target: Option<&Target>| {
            let first = target.map(|it| &it.endpoint).or(self.first.as_ref());
            let mut all = Vec::from_iter(first.cloned());
            all.extend(
                wanted
                    .iter()
                    .flat_map(|it| bridges.endpoints_of_node(parts.router.store, it)),
            );
            if target.is_none() {
                all.extend(bridges.scale_down_endpoints(parts.router.store.settings()));
            }
            all
        };
        // The target's backup may have taken over, and need not name the group.
        let group = settings.and_then(|it| it.group_name.clone());
        let group = group.filter(|_| wanted.is_none());
        self.link
            .connect(parts.router.store, parts.dialer, group, addresses, now);
    }

    /// Dismisses the clients, also those that have opened a session late, and ends [`Stage::Clients`].
    fn dismiss_clients(
        &mut self,
        parts: &mut Parts<'_>,
        stuck: &mut Vec<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        if self.stage == Stage::Target {
            // After a restart, the target may already have messages of a Core bridge's queue.
            if self.link.wanted.is_some() {
                parts.bridges.stop_all(&mut parts.router, false, turn);
            }
            return;
        }
        let has_clients = clients::dismiss(
            parts.router.store,
            parts.router.clients,
            &mut self.dismissed,
            turn,
        );
        if self.stage != Stage::Clients {
            return;
        }
        let has_bridges = parts.bridges.stop_all(&mut parts.router, false, turn);
        let is_late = turn.now.monotonic.since(self.progress.at) >= GRACE;
        if has_clients && is_late {
            stuck.extend(clients::applications(
                parts.router.store,
                parts.router.clients,
            ));
        } else if !has_clients
            && (!has_bridges || is_late)
            && !parts.router.clients.has_settlements()
        {
            self.stage = Stage::Sessions;
        }
    }

    /// Orders a step, or moves to the next stage. Returns false if there is nothing to do for now.
    fn advance(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) -> bool {
        if self.stage == Stage::Sessions && !self.move_sessions(parts, turn) {
            return false;
        }
        let start = IdPosition::default;
        parts.router.store.spend(1);
        self.stage = match self.stage.clone() {
            Stage::Target => self.found_target(parts.router.store, turn),
            Stage::Clients | Stage::Ended { .. } => return false,
            Stage::Sessions => Stage::Queues(QueueId(0)),
            Stage::Queues(after) => {
                self.create_queues(parts.router.store, parts.router.clients, after, turn)
            }
            Stage::Branches(prepared) => self.prepare_branch(parts, prepared, turn),
            Stage::ProducerIds(at) => {
                (self.send_ids(parts.router.store, parts.router.clients, at, false, turn))
                    .map_or(Stage::Backlog(QueueId(0)), Stage::ProducerIds)
            }
            Stage::Backlog(after) => match self.drain_next(parts, after, turn) {
                Some((queue, _)) => Stage::Backlog(queue),
                None => {
                    self.is_closed = true;
                    Stage::Forwarding(u64::MAX)
                }
            },
            Stage::Forwarding(before) => {
                match parts.bridges.cluster_backlog(parts.router.store.state())
                    + redirect_backlog(parts.router.store.state(), parts.router.cluster)
                    + parts
                        .router
                        .cluster
                        .drain_backlog(parts.router.store.state())
                {
                    0 => Stage::Bridges,
                    left if left < before => Stage::Forwarding(left),
                    _ if turn.now.monotonic.since(self.progress.at) >= GRACE => Stage::Bridges,
                    _ => return false,
                }
            }
            Stage::Bridges => match parts.bridges.stop_all(&mut parts.router, true, turn) {
                true => return false,
                false => {
                    self.passes = 1;
                    REST
                }
            },
            Stage::Rest { after, is_repeated } => match self.drain_next(parts, after, turn) {
                Some((after, has_messages)) => Stage::Rest {
                    after,
                    is_repeated: is_repeated || has_messages,
                },
                None if is_repeated && self.passes < PASSES_MAX => {
                    self.passes += 1;
                    REST
                }
                None => Stage::BridgeIds(start()),
            },
            Stage::BridgeIds(at) => {
                match self.send_ids(parts.router.store, parts.router.clients, at, true, turn) {
                    Some(at) => Stage::BridgeIds(at),
                    None => self.announce(parts, turn),
                }
            }
            Stage::Announcement => self.complete(parts, turn),
        };
        true
    }

    fn target(&self) -> &Target {
        self.link
            .target
            .as_ref()
            .expect("an idle link has a target")
    }

    fn found_target(&mut self, store: &mut Store, turn: &mut Turn<'_>) -> Stage {
        let Target {
            node_id, endpoint, ..
        } = self.target();
        let (target, address) = (Arc::clone(node_id), Arc::clone(&endpoint.address));
        let stored = StoredTarget {
            node_id: Arc::clone(&target),
            address: Arc::clone(&address),
        };
        stored::put(
            store,
            Arc::clone(store.node_id()),
            stored,
            self.link.connection,
            turn,
        );
        log(ScaleDownEvent::Connected { target, address }, turn);
        self.due = turn.now.monotonic;
        Stage::Clients
    }

    /// Returns whether the sessions have moved, or cannot.
    fn move_sessions(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) -> bool {
        let (target, now) = (Arc::clone(&self.target().node_id), turn.now.monotonic);
        let sessions = self
            .sessions
            .get_or_insert_with(|| SessionHandOver::begin(parts.roaming, now));
        let is_over = sessions.proceed(parts.roaming, &mut parts.router, &target, turn);
        self.progress.at = sessions.progress_at;
        if parts.router.store.is_exhausted() {
            self.due = now;
        }
        is_over
    }

    /// Empty durable queues are created too: a subscription must go on collecting messages.
    fn create_queues(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        after: QueueId,
        turn: &mut Turn<'_>,
    ) -> Stage {
        let queues = store.queues();
        let all = std::iter::successors(queues.next_after(after), |it| queues.next_after(it.id()));
        let portion = Vec::from_iter(all.take(QUEUES_MAX));
        let Some(last) = portion.last().map(|it| it.id()) else {
            return Stage::Branches(None);
        };
        let durable = portion
            .into_iter()
            .filter(|it| it.is_durable() && steps::is_lasting(store.settings(), it));
        let step = Step::Create(durable.map(steps::definition).collect());
        self.link.begin(store, clients, step, turn);
        Stage::Queues(last)
    }

    fn prepare_branch(
        &mut self,
        parts: &mut Parts<'_>,
        prepared: Option<PreparedId>,
        turn: &mut Turn<'_>,
    ) -> Stage {
        if let Some(branch) = prepared {
            forget_handed_over(&mut parts.router, branch, turn);
            self.branches += 1;
        }
        let in_doubt = parts
            .router
            .store
            .prepared()
            .of_clients()
            .find(|(it, _)| it.heuristic.is_none());
        let Some((id, xid)) = in_doubt.map(|(it, _)| (it.id, it.xid.clone())) else {
            return Stage::ProducerIds(IdPosition::default());
        };
        let step = Step::Prepare(xid, steps::branch_messages(parts.router.store, id));
        self.link
            .begin(parts.router.store, parts.router.clients, step, turn);
        Stage::Branches(Some(id))
    }

    /// Sends the next duplicate ids, and returns their end. Artemis has no way to take those of bridges, which are binary.
    fn send_ids(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        mut position: IdPosition,
        of_bridges: bool,
        turn: &mut Turn<'_>,
    ) -> Option<IdPosition> {
        if of_bridges && !self.target().is_hind {
            return None;
        }
        let mut ids = steps::next_ids(store.state(), &mut position, of_bridges)?;
        if clients.naming_peer(self.link.connection).is_none() {
            steps::remove_incarnations(&mut ids);
        }
        self.link.begin(store, clients, Step::Remember(ids), turn);
        Some(position)
    }

    /// Looks at the queue after this one, and begins to drain it if it has messages to hand over. Returns its id, and whether it has.
    fn drain_next(
        &mut self,
        parts: &mut Parts<'_>,
        after: QueueId,
        turn: &mut Turn<'_>,
    ) -> Option<(QueueId, bool)> {
        let state = parts.router.store.state();
        let queue = state.queues().next_after(after)?;
        let id = queue.id();
        let has_messages =
            state.message_count(id) > 0 && !self.link.left_out.contains(queue.name());
        if let Some(destination) = has_messages
            .then(|| self.destination(parts, queue))
            .flatten()
        {
            self.drain = Drain::begin(
                parts.router.store,
                parts.router.clients,
                &mut self.link,
                id,
                destination,
                turn,
            );
        }
        Some((id, self.drain.is_some()))
    }

    fn destination(&self, parts: &Parts<'_>, queue: &Queue) -> Option<Destination> {
        let (router, target) = (&parts.router, self.target());
        if steps::is_lasting(router.store.settings(), queue) {
            return Some(steps::namesake(router.store.settings(), queue));
        }
        let node = queue.name().rsplit('.').next()?;
        if !matches!(self.stage, Stage::Rest { .. })
            || !is_store_and_forward(router.store.settings(), queue.name())
        {
            None
        } else if *node == *target.node_id {
            Some(Destination::Target)
        } else if target.is_hind && stored::target_of(router.store.state(), node).is_none() {
            Some(Destination::ThirdNode)
        } else {
            // That node has scaled down, or the target is Artemis, which would pass a message on to only one of its queues.
            let mut members = router.cluster.members.iter();
            let (id, _) = members.find(|(_, it)| it.queue == queue.id())?;
            Some(Destination::Replaced(Arc::new(steps::queues_of(
                router,
                *id,
                &target.node_id,
                router.clients.naming_peer(self.link.connection).is_some(),
            ))))
        }
    }

    /// A node that keeps a queue has not scaled down: the members must go on holding that queue's messages for it.
    fn announce(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) -> Stage {
        let left_out = self.link.left_out.log(parts.router.store.state(), turn);
        if left_out > 0 {
            self.fail(
                format!("the target does not take {left_out} of the queues (HIND5503)"),
                parts.dialer,
                turn,
            );
            return self.stage.clone();
        }
        self.link.begin(
            parts.router.store,
            parts.router.clients,
            Step::Announce,
            turn,
        );
        Stage::Announcement
    }

    fn complete(&mut self, parts: &mut Parts<'_>, turn: &mut Turn<'_>) -> Stage {
        let unread = unread_histories(parts.router.store);
        let state = parts.router.store.state();
        let durable = state.queues().by_id().filter(|it| it.is_durable());
        let kept = durable.map(|it| state.message_count(it.id())).sum();
        let event = match &unread[..] {
            [] => ScaleDownEvent::Done {
                target: Arc::clone(&self.target().node_id),
                moved: self.moved,
                branches: self.branches,
                kept,
            },
            all @ [first, ..] => ScaleDownEvent::HistoriesKept {
                moved: self.moved,
                histories: all.len(),
                first: Arc::clone(first),
            },
        };
        log(event, turn);
        stored::remove(
            parts.router.store,
            &Arc::clone(parts.router.store.node_id()),
            turn,
        );
        self.link.close(parts.dialer, turn);
        Stage::Ended { is_complete: true }
    }
}

/// The beginning of a pass over the rest.
const REST: Stage = Stage::Rest {
    after: QueueId(0),
    is_repeated: false,
};

/// The messages that wait for members that have scaled down.
fn redirect_backlog(state: &State, cluster: &Cluster) -> u64 {
    let members = cluster.members.values();
    let departed = members.filter(|it| stored::target_of(state, &it.node_id).is_some());
    departed.map(|it| state.message_count(it.queue)).sum()
}

fn stall() -> String {
    format!(
        "the target has taken nothing for {} s; it may be full",
        STALL.as_secs()
    )
}

fn log(event: ScaleDownEvent, turn: &mut Turn<'_>) {
    turn.notices.push(Notice::ScaleDown(event));
}
