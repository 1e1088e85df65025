// SPDX-License-Identifier: Apache-2.0
//! The whole broker as one value: storage, activation and engine, driven by whichever host owns it.

use std::collections::VecDeque;

use hind_engine::engine::{Engine, Turn};
use hind_engine::notice::Notice;
use hind_engine::storage::record::BranchStart;
use hind_engine::storage::request::{Completion, Request};
use hind_engine::storage::{Branch, LateTail, Level, Manifest, Position, Storage};
use hind_engine::work;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::outgoing::OutgoingId;
use hind_model::settings::Clustered;
use hind_model::time::{Instant, Now};

use crate::activation::{scale_down, stage::Stage};
use crate::effect::Effects;
use crate::identity::NodeState;
use crate::input::{Input, Operation};
use crate::integrity::{Checkpoint, Integrity, Scrub, Startup};
use crate::members::membership::{self, Membership};
use crate::node_request;
use crate::pair::{Pair, Progress, Role};
use crate::query::Queries;
use crate::replication::Replication;
use crate::shared_store::Store;

pub use hind_model::ha::NodeSettings as Settings;
/// The node's settings with those of the cluster.
pub type ClusteredSettings = Clustered<Settings>;

/// The invariant behind each `expect` on `Node::identity`.
pub(crate) const IDENTIFIED: &str = "a node has its identity before it replays its journal";

/// Randomness for names and ids, from the host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seed(pub u128);

/// One broker.
///
/// The host calls [`Node::handle`] with whatever arrives and carries out the [`Effects`]; it calls it with
/// [`Input::Time`] no later than [`Node::deadline`].
///
/// *Invariants*: nothing is answered or delivered unless the [`Stage`] serves; the gate never opens past what is stored.
#[derive(Debug)]
pub struct Node {
    pub(crate) settings: ClusteredSettings,
    pub(crate) seed: Seed,
    pub(crate) storage: Storage,
    pub(crate) engine: Engine,
    pub(crate) identity: Option<NodeState>,
    pub(crate) activation: Stage,
    /// The reason for each write of `node.state` that is in flight, in order.
    writers: VecDeque<Writer>,
    /// Set for a broker of a replicated pair.
    pub(crate) replication: Option<Replication>,
    /// Set for a broker with a shared store.
    pub(crate) store: Option<Store>,
    /// The other nodes of its cluster, and its links to them.
    pub(crate) membership: Membership,
    /// Late tails that the disk is copying, in order.
    pub(crate) late_tails: VecDeque<LateTail>,
    pub(crate) startup: Startup,
    pub(crate) checkpoint: Checkpoint,
    pub(crate) scrub: Scrub,
    pub(crate) queries: Queries,
    /// The engine's budget in each turn, in units of [`work`].
    pub(crate) work_budget: u64,
}

/// The reason for a write of `node.state`, which decides what follows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Writer {
    /// A node without a peer that takes an epoch.
    Claim,
    /// The pair's state machine.
    Pair,
    /// A node that has set the end of its log aside.
    Tail,
    /// An orderly stop.
    Mark,
    /// The store rises to a higher format level.
    Level,
}

impl Node {
    /// A node without bridges or cluster connections that has not started.
    pub fn new(settings: Settings, seed: Seed) -> Self {
        Self::clustered(settings.into(), seed)
    }

    /// A node that has not started.
    pub fn clustered(settings: ClusteredSettings, seed: Seed) -> Self {
        Self {
            storage: Storage::new(settings.journal.clone()),
            engine: Self::new_engine(&settings, seed),
            identity: None,
            activation: Stage::Idle,
            writers: VecDeque::new(),
            replication: settings.pair.clone().map(|pair| {
                Replication::new(
                    Pair::new(pair).with_network_check(settings.fails_over_by_network_check),
                )
            }),
            store: settings.store.clone().map(Store::new),
            membership: Membership::new(&settings),
            late_tails: VecDeque::new(),
            startup: Startup::default(),
            checkpoint: Checkpoint::default(),
            scrub: Scrub::default(),
            queries: Queries::default(),
            work_budget: work::BUDGET,
            settings,
            seed,
        }
    }

    /// Replaces the default work budget. The simulator uses small ones, so that ordinary commands take several turns.
    #[must_use]
    pub fn with_work_budget(self, work_budget: u64) -> Self {
        Self {
            work_budget,
            ..self
        }
    }

    pub(crate) fn new_engine(settings: &ClusteredSettings, seed: Seed) -> Engine {
        let low = u64::try_from(seed.0 & u128::from(u64::MAX)).expect("masked to 64 bits");
        let (base, cluster) = (settings.engine.clone(), settings.cluster.clone());
        Engine::clustered(Clustered { base, cluster }, low)
    }

    /// Runs a turn with one input.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Effects) {
        self.handle_all(now, [input], effects);
    }

    /// Runs a turn with these inputs, in order. It produces one batch for the disk and one round of deliveries.
    pub fn handle_all(
        &mut self,
        now: Now,
        inputs: impl IntoIterator<Item = Input>,
        effects: &mut Effects,
    ) {
        self.begin_turn();
        // L2: the lease of a suspended process may have expired, so it is checked before any input.
        let is_lease_expired =
            |replication: &Replication| replication.pair.is_lease_expired(now.monotonic);
        if self.replication.as_ref().is_some_and(is_lease_expired) {
            self.decide(now, effects, Pair::tick);
        }
        for input in inputs {
            self.step(now, input, effects);
        }
        self.advance_repairs(now, effects);
        self.begin_queries(now, effects);
        self.finish(now, effects);
        let requests = self.engine.take_node_requests();
        if !requests.is_empty() {
            for request in requests {
                node_request::run(self, request, now, effects);
            }
            self.finish(now, effects);
        }
        self.end_queries();
        membership::advance_links(self, now.monotonic, effects);
        self.checkpoint_if_due(now.monotonic, effects);
        self.scrub_if_due(now.monotonic, effects);
    }

    fn begin_turn(&mut self) {
        self.engine.begin_turn(self.work_budget);
        if let Some(replication) = &self.replication {
            self.engine.set_pair_level(replication.pair.level());
        }
    }

    fn step(&mut self, now: Now, input: Input, effects: &mut Effects) {
        match input {
            Input::Start => self.start(now, effects),
            Input::Disk(completion) => self.disk(now, completion, effects),
            Input::Operator(Operation::Stop) => self.stop(now, effects),
            Input::Operator(Operation::Force) => match &mut self.store {
                Some(store) => store.force(),
                None if self
                    .replication
                    .as_mut()
                    .is_some_and(|replication| replication.repairs.abandon()) =>
                {
                    Integrity::RepairsAbandoned.log(effects);
                }
                None => self.decide(now, effects, Pair::force),
            },
            Input::Store(event) => self.on_store_event(now, event, effects),
            Input::Peer(link, event) => self.peer(now, link, event, effects),
            Input::Arbiter(asked, answer) => {
                self.decide(now, effects, |pair, view| {
                    pair.arbitrated(asked, answer, view)
                });
            }
            Input::Voters(voters) => {
                self.decide(now, effects, |pair, view| pair.propose(voters, view));
            }
            Input::Member(member) => membership::on_member(self, member, now.monotonic, effects),
            Input::Join(user, connections) => membership::join(self, &user, &connections, effects),
            Input::ClusteredConfiguration(anew) => {
                self.engine.configure_cluster(anew.cluster);
                self.step(now, Input::Configuration(Box::new(anew.base)), effects);
            }
            Input::Query(request) => self.queries.waiting.push_back(*request),
            Input::HostState(state) => self.engine.set_host_state(*state),
            Input::Lock(name, state) => self.engine.set_lock_state(name, state),
            Input::Reached(address, is_there) => {
                membership::on_reachability(self, address, is_there, effects)
            }
            Input::Discovered(group, address, is_there) => {
                self.membership.discovered(&group, &address, is_there);
                self.engine.discovered(&group, address, is_there);
            }
            Input::Client(_, commands) if Membership::is_sender(&commands) => {
                membership::on_link_commands(self, commands, now.monotonic, effects);
            }
            Input::OutgoingEnded(OutgoingId::Node(number), reason) => {
                membership::on_link_end(self, number, reason, now.monotonic, effects);
            }
            Input::Connected(_)
            | Input::OutgoingEnded(OutgoingId::Engine(_), _)
            | Input::Introduced(..)
            | Input::Rejected(..)
            | Input::Client(..)
            | Input::Disconnected(_)
            | Input::DiskUsage(_)
            | Input::DiskSpace(_)
            | Input::Configuration(_)
            | Input::Managed(..)
            | Input::Time => {
                if matches!(input, Input::Time) {
                    self.decide(now, effects, Pair::tick);
                }
                let input = match &mut self.replication {
                    Some(replication) => replication.defer_if_frozen(input),
                    None => Some(input),
                };
                if let Some(input) = input {
                    self.client_input(now, input, effects);
                }
            }
        }
    }

    pub(crate) fn client_input(&mut self, now: Now, input: Input, effects: &mut Effects) {
        match input {
            input if self.activation.serves() => self.serve(now, input, effects),
            // The engine counts the clients that have yet to leave.
            input @ (Input::Disconnected(_) | Input::Managed(..))
                if self.activation.has_ceased() =>
            {
                self.serve(now, input, effects);
            }
            Input::Configuration(settings) => self.engine.configure(*settings),
            // The node stopped serving just before this client connected.
            Input::Connected(client) => effects.events.push((client, Event::Stopping)),
            // The rest concerns clients, which a passive node does not have, or is reported again periodically.
            _ => {}
        }
    }

    /// Runs `action` on the engine in a turn of its own. Returns `None` without calling it unless the node serves.
    pub fn operate<T>(
        &mut self,
        now: Now,
        effects: &mut Effects,
        action: impl FnOnce(&mut Engine, &mut Turn<'_>) -> T,
    ) -> Option<T> {
        if !self.activation.serves() {
            return None;
        }
        self.begin_turn();
        let done = action(&mut self.engine, &mut turn(now, &mut self.storage, effects));
        self.finish(now, effects);
        Some(done)
    }

    /// When [`Input::Time`] is due at the latest, as things stand at `now`.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        let engine = self
            .is_running_jobs()
            .then(|| self.engine.deadline(now))
            .flatten();
        let pair = self
            .replication
            .as_ref()
            .and_then(|replication| replication.pair.deadline());
        let repair = self
            .replication
            .as_ref()
            .and_then(|replication| replication.repairs.retry_at);
        let is_replica = matches!(self.activation, Stage::Standing | Stage::Arriving { .. });
        let lags = (self.replication.as_ref()).is_some_and(|replication| replication.stream.lags);
        let has_work = lags || self.engine.has_following_work();
        let following = (is_replica && has_work).then_some(now.monotonic);
        let all = [
            engine,
            following,
            (!self.queries.waiting.is_empty()).then_some(now.monotonic),
            pair,
            repair,
            self.membership.deadline(),
            self.checkpoint.due,
            self.scrub.due,
        ];
        all.into_iter().flatten().min()
    }

    /// Whether the engine's background jobs run: the node serves, and is not frozen.
    pub fn is_running_jobs(&self) -> bool {
        let replication = self.replication.as_ref();
        self.activation.serves() && !replication.is_some_and(Replication::is_frozen)
    }

    /// Bytes not yet handled or stored, here or by the replica: a host stops reading from clients while they are too many.
    pub fn backlog(&self) -> u64 {
        let here = self.storage.backlog() + self.engine.large_backlog();
        let feed = self
            .replication
            .as_ref()
            .and_then(|replication| replication.feed.as_ref());
        // The same buffers wait for both disks.
        feed.map_or(here, |feed| here.max(feed.backlog())) + self.engine.deferred_bytes()
    }

    /// Takes the connections that the host is to stop (true) or resume reading from, because many of their commands wait.
    pub fn take_throttles(&mut self) -> impl Iterator<Item = (ConnectionId, bool)> {
        self.engine.take_throttles()
    }

    /// An estimate of the memory that messages, bindings and connections take, in bytes.
    pub fn footprint(&self) -> u64 {
        const CONNECTION: u64 = 2_048;
        let state = self.engine.state();
        let bindings = state.queues.weight() + state.addresses.weight();
        state.memory().bytes + bindings + CONNECTION * self.engine.client_count() as u64
    }

    /// The engine.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// The storage.
    pub fn storage(&self) -> &Storage {
        &self.storage
    }

    /// The content of `node.state`, once it has been read.
    pub fn identity(&self) -> Option<&NodeState> {
        self.identity.as_ref()
    }

    /// The broker's role, if it is in a replicated pair.
    pub fn role(&self) -> Option<&Role> {
        self.replication
            .as_ref()
            .map(|replication| replication.pair.role())
    }

    /// The stage of the node's life cycle.
    pub fn activation(&self) -> &Stage {
        &self.activation
    }

    fn start(&mut self, now: Now, effects: &mut Effects) {
        // A stop can precede the start.
        assert!(
            matches!(self.activation, Stage::Idle | Stage::Ended),
            "`Input::Start` comes once"
        );
        self.queries.since = now.wall;
        membership::update_searches(self, effects);
        if self.store.is_some() {
            self.await_lock(effects);
        } else if self.settings.journal.persistence {
            self.activation = Stage::ReadingState;
            effects.disk.push(Request::ReadState);
        } else {
            self.set_identity(self.first_identity(), effects);
            self.claim(now, effects);
        }
    }

    pub(crate) fn serve(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let engine = &mut self.engine;
        let turn = &mut turn(now, &mut self.storage, effects);
        match input {
            Input::Connected(client) => {
                engine.connected(client);
                if matches!(self.activation, Stage::Stopping) {
                    turn.events.push((client, Event::Stopping));
                }
            }
            Input::Introduced(client, facts) => engine.set_connection_facts(client, facts, turn),
            Input::Rejected(client, user) => engine.login_failed(client, user.as_deref(), turn),
            Input::Client(client, commands) => {
                commands
                    .into_iter()
                    .for_each(|command| engine.command(client, command, turn));
            }
            Input::Disconnected(client) => engine.disconnected(client, turn),
            Input::DiskUsage(usage) => engine.disk_usage(usage.total, usage.free, turn),
            Input::DiskSpace(space) => engine.disk_space(space, turn),
            Input::Configuration(settings) => engine.reconfigure(*settings, turn),
            Input::Managed(ticket, answer) => engine.host_answered(ticket, *answer, turn),
            Input::OutgoingEnded(OutgoingId::Engine(number), reason) => {
                engine.outgoing_ended(number, reason, turn)
            }
            Input::Time => engine.expire(turn),
            Input::Start
            | Input::Disk(_)
            | Input::Operator(_)
            | Input::Peer(..)
            | Input::Arbiter(..)
            | Input::Voters(_)
            | Input::Member(_)
            | Input::Join(..)
            | Input::Lock(..)
            | Input::HostState(_)
            | Input::Query(_)
            | Input::Reached(..)
            | Input::OutgoingEnded(OutgoingId::Node(_), _)
            | Input::Discovered(..)
            | Input::ClusteredConfiguration(_)
            | Input::Store(_) => {
                unreachable!("`step` handles the inputs that are not the engine's")
            }
        }
    }

    /// The end of every step: deliveries, the batch for the disk, and what an immediate store makes visible.
    fn finish(&mut self, now: Now, effects: &mut Effects) {
        membership::publish_topology(self, effects);
        if !self.activation.serves() {
            if self.replication.is_some() {
                self.finish_passive(now, effects);
            }
            if !self.activation.serves() {
                return;
            }
        }
        let frozen = self
            .replication
            .as_ref()
            .is_some_and(Replication::is_frozen);
        loop {
            if !frozen {
                self.engine
                    .finish(&mut turn(now, &mut self.storage, effects));
            }
            let durable = self.durable();
            if durable <= self.engine.gate().durable() {
                break;
            }
            self.engine
                .durable(durable, &mut turn(now, &mut self.storage, effects));
        }
        self.assert_gate();
        if let Some(batch) = self.storage.take_batch() {
            self.ship(&batch, effects);
            self.write_batch(batch, effects);
        }
        let asked = self.storage.asked().collect();
        self.ask_disk(asked, effects);
        self.release_deferred_deletes(effects);
        if self.replication.is_some() {
            self.confirm_merge(effects);
            self.advance_feed(now, effects);
            if frozen && self.storage.stored() == self.storage.appended() {
                self.decide(now, effects, Pair::drained);
            }
        }
        self.end_if_stopped(effects);
    }

    /// The invariants `gate` and `one_serving` of `docs/internals/ha-protocol.md`, §10, as far as one serving broker can check them.
    fn assert_gate(&self) {
        let open_to = self.engine.gate().durable();
        assert!(
            open_to <= self.storage.stored(),
            "§10 gate: the gate never passes the stored position"
        );
        match self.role() {
            Some(Role::Active(active) | Role::Frozen { active, .. }) => assert!(
                active.progress < Progress::Counting || open_to <= active.replicated,
                "A1: a replica that is counted in has every acknowledged record"
            ),
            // Without persistence a node serves without asking its pair.
            Some(_) if self.settings.journal.persistence => assert!(
                matches!(self.activation, Stage::Stopping),
                "§10 one_serving: a broker of a pair takes clients only while it is the active one"
            ),
            Some(_) | None => {}
        }
    }

    /// The position up to which the gate may open.
    pub(crate) fn durable(&self) -> Position {
        let stored = self.storage.stored();
        let gate_limit = self.replication.as_ref().and_then(Replication::gate_limit);
        gate_limit.map_or(stored, |gate_limit| gate_limit.min(stored))
    }

    fn finish_passive(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Standing | Stage::Arriving { .. } => self.finish_replica(now, effects),
            Stage::Parting { .. } => self.end_if_left(effects),
            _ => {}
        }
    }

    fn disk(&mut self, now: Now, completion: Completion, effects: &mut Effects) {
        let of_file = matches!(completion, Completion::Page(_) | Completion::Large(_));
        let completion = match of_file {
            true => self.answered(now, completion, effects),
            false => Some(completion),
        };
        let Some(completion) = completion else { return };
        match completion {
            Completion::Stored(position) => {
                let asked = self.storage.on_stored(position);
                self.note_files(effects);
                self.ask_disk(asked, effects);
            }
            Completion::State(state) => self.state_read(state, effects),
            Completion::Manifest(manifest) => self.startup.manifest = manifest,
            Completion::Part(_, part) => self.segment_scrubbed(now, &part, effects),
            Completion::Segments(segments) => self.listed(segments, effects),
            Completion::Segment(segment, content) if self.activation.serves() => {
                self.feed_segment(now, segment, &content, effects);
            }
            Completion::Segment(_, content) if matches!(self.activation, Stage::Rejoining(_)) => {
                self.tail_read(&content, effects);
            }
            Completion::SetAside(directory) => self.tail_copied(directory, effects),
            Completion::CopiedAside(copy) => self.late_tail_copied(copy, effects),
            Completion::Cut => self.tail_cut(effects),
            Completion::Dropped => {}
            Completion::Segment(segment, content) => self.replay(segment, content, effects),
            Completion::Synced => self.recovered_is_synced(now, effects),
            Completion::StateWritten => {
                let writer = self.writers.pop_front();
                match writer.expect("each `StateWritten` answers a `WriteState`") {
                    Writer::Claim => self.claimed(now, effects),
                    Writer::Pair => self.pair_written(now, effects),
                    Writer::Tail => self.tail_listed(effects),
                    Writer::Mark => self.end(true, effects),
                    Writer::Level => {}
                }
            }
            Completion::Page(_) | Completion::Large(_) => {
                self.file_answered(now, completion, effects)
            }
            Completion::Failed(why) => {
                effects.notices.push(Notice::StorageFailed(why));
                self.fail_storage(now, effects);
            }
        }
    }

    /// The disk has answered about a page or a large body.
    pub(crate) fn file_answered(
        &mut self,
        now: Now,
        completion: Completion,
        effects: &mut Effects,
    ) {
        if !self.activation.serves() {
            // Once another broker serves, not even the last answers are for the engine: it has missed some.
            return self.files_listed(completion, effects);
        }
        let turn = &mut turn(now, &mut self.storage, effects);
        match completion {
            Completion::Page(completion) => self.engine.page_completed(completion, turn),
            Completion::Large(completion) => self.engine.large_completed(completion, turn),
            _ => unreachable!("only pages and large bodies are the engine's files"),
        }
        if let Some(page) = self.engine.unknown_format() {
            self.refuse_page(now, page, effects);
        }
    }

    fn recovered_is_synced(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Syncing => {}
            Stage::Ended => return,
            _ => unreachable!("A6: a broker takes part only after its recovered journal is synced"),
        }
        if self.replication.is_some() {
            self.stand_by(now, effects);
        } else {
            self.claim(now, effects);
        }
    }

    /// Takes the next epoch; durable before anything is written in it.
    fn claim(&mut self, now: Now, effects: &mut Effects) {
        let recovered = self.storage.branch().map_or(0, |branch| branch.epoch);
        let first = self.storage.appended().next();
        let identity = self.identity.as_mut().expect(IDENTIFIED);
        let highest_id = self.engine.state().highest_id();
        let branch = identity.enter_alone(first, highest_id, recovered);
        self.activation = Stage::Claiming { branch };
        if self.settings.journal.persistence {
            self.write_state(Writer::Claim, effects);
        } else {
            self.claimed(now, effects);
        }
    }

    /// Writes `node.state`, with the current manifest.
    pub(crate) fn write_state(&mut self, writer: Writer, effects: &mut Effects) {
        let manifest = match (&self.startup.salvaged, &self.activation) {
            // A damaged journal must still be found damaged at the next start.
            (Some(_), _) | (None, Stage::Rejoining(_)) => self.checkpoint.written,
            (None, _) => self.storage.manifest(),
        };
        self.write_state_with(manifest, writer, effects);
    }

    /// Writes `node.state`, after this manifest with a copy of the state.
    pub(crate) fn write_state_with(
        &mut self,
        manifest: Manifest,
        writer: Writer,
        effects: &mut Effects,
    ) {
        let state = self
            .identity
            .as_ref()
            .expect(IDENTIFIED)
            .encode_at(self.checkpoint.level);
        self.write_manifest(manifest, Some(&state), effects);
        self.writers.push_back(writer);
        effects.disk.push(Request::WriteState(state));
    }

    fn claimed(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Claiming { branch } => self.begin(now, branch, effects),
            Stage::Ended => {}
            _ => unreachable!("only the end of the node interrupts a claim"),
        }
    }

    /// Begins to serve in this epoch. The whole journal is stored.
    pub(crate) fn begin(&mut self, now: Now, branch: Branch, effects: &mut Effects) {
        let identity = self.identity.as_ref().expect(IDENTIFIED);
        let durable: Position = self.storage.appended();
        assert_eq!(
            self.storage.stored(),
            durable,
            "A6: a broker stores its whole journal before it serves"
        );
        assert!(
            branch.epoch <= identity.epoch,
            "§2: an epoch is in node.state before its first record"
        );
        assert!(
            self.startup.salvaged.is_none(),
            "D3: a broker never serves from a damaged journal"
        );
        if self.replication.is_none() && self.store.is_none() {
            self.storage.allow_level(Level::HIGHEST);
        }
        let entry = identity.history.last();
        self.storage.start(BranchStart {
            branch,
            in_sync: vec![identity.broker_id.0],
            forced: entry.is_some_and(|entry| entry.forced),
        });
        self.activation = Stage::Serving;
        self.engine.set_node_id(identity.node_id.to_string());
        self.engine
            .start(durable, &mut turn(now, &mut self.storage, effects));
        self.sign(effects);
        membership::announce_standalone(self, branch.epoch, effects);
        scale_down::begin_or_open(self, now, effects);
    }
}

pub(crate) fn turn<'a>(now: Now, storage: &'a mut Storage, effects: &'a mut Effects) -> Turn<'a> {
    Turn {
        now,
        storage,
        events: &mut effects.events,
        notices: &mut effects.notices,
    }
}
