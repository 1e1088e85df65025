// SPDX-License-Identifier: Apache-2.0
//! The whole broker as one value: storage, activation and engine, driven by whichever host owns it.
//!
//! The node owns the stage, the identity and the gate, and calls the machines below it with the parts that each needs. A
//! machine never calls back: it returns what is to follow.

mod disk;
mod files;
mod hold;
mod pairing;
mod request;
mod shutdown;
mod start;
mod status;
mod withdrawal;

use std::collections::VecDeque;
use std::sync::Arc;

use hind_engine::engine::{Engine, Turn};
use hind_engine::garbage::Garbage;
use hind_engine::journal::checksum::BodyChecksum;
use hind_engine::journal::{Position, Storage};
use hind_engine::management::drift::FileReport;
use hind_engine::management::facts::NodeRequest;
use hind_engine::work;
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::outgoing::OutgoingId;
use hind_model::site::SiteSettings;
use hind_model::time::{Instant, Now};
use hind_model::trace::{Sampler, Span};

use crate::activation::late_tail::LateTails;
use crate::activation::probation::Probation;
use crate::activation::scale_down;
use crate::activation::stage::Stage;
use crate::archive::Archiver;
use crate::effect::Effects;
use crate::identity::NodeState;
use crate::input::{Input, Operation};
use crate::integrity::{Checkpoint, Integrity, Scrub, Startup, UnavailableFiles};
use crate::members::{Membership, Own};
use crate::pair::{Pair, PairOptions, Progress, Role};
use crate::query::Queries;
use crate::replication::Replication;
use crate::settings::new_engine;
use crate::shared_store::Store;

pub use crate::settings::{ClusteredSettings, Seed, Settings};

/// The invariant behind each `expect` on `Node::replication`.
const PAIRED: &str = "only a broker of a replicated pair replicates";

/// One broker.
///
/// The host calls [`Node::handle`] with whatever arrives and carries out the [`Effects`]; it calls it with
/// [`Input::Time`] no later than [`Node::deadline`].
///
/// *Invariants*: nothing is answered or delivered unless the [`Stage`] serves; the gate never opens past what is stored.
#[derive(Debug)]
pub struct Node {
    settings: ClusteredSettings,
    seed: Seed,
    storage: Storage,
    engine: Engine,
    identity: Option<NodeState>,
    activation: Stage,
    /// The reason for each write of `node.state` that is in flight, in order.
    writers: VecDeque<Writer>,
    /// Set for a broker of a replicated pair.
    replication: Option<Replication>,
    /// Set once a replicated broker has withdrawn because its disk hangs.
    probation: Option<Probation>,
    /// Set for a broker with a shared store.
    store: Option<Store>,
    /// The client input that is held back, while the node is frozen.
    held: Option<VecDeque<Input>>,
    /// The other nodes of its cluster, and its links to them.
    membership: Membership,
    late_tails: LateTails,
    startup: Startup,
    checkpoint: Checkpoint,
    scrub: Scrub,
    unavailable: UnavailableFiles,
    archiver: Archiver,
    queries: Queries,
    /// The host's last report on the configuration files.
    files: Option<Arc<FileReport>>,
    /// When the node started, in ms since 1970.
    started_at: u64,
    /// The engine's budget in each turn, in units of [`work`].
    work_budget: u64,
}

/// The reason for a write of `node.state`, which decides what follows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Writer {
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
    /// The file is restored from its copy in the manifest.
    Repair,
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
            engine: new_engine(&settings, seed),
            identity: None,
            activation: Stage::Idle,
            writers: VecDeque::new(),
            replication: settings.pair.clone().map(|pair| {
                Replication::new(
                    Pair::new(pair).with_network_check(settings.fails_over_by_network_check),
                )
            }),
            probation: None,
            store: settings
                .store
                .clone()
                .map(|it| Store::new(it, !scale_down::replaces_failover(&settings))),
            held: None,
            membership: Membership::new(&settings),
            late_tails: LateTails::default(),
            startup: Startup::default(),
            checkpoint: Checkpoint::default(),
            scrub: Scrub::default(),
            unavailable: UnavailableFiles::default(),
            archiver: Archiver::default(),
            queries: Queries::default(),
            files: None,
            started_at: 0,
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

    /// Replaces the default options of a replicated broker that has not started.
    #[doc(hidden)]
    #[must_use]
    pub fn with_pair_options(self, options: PairOptions) -> Self {
        let replication = self.replication.map(|it| it.with_options(options));
        Self {
            replication,
            ..self
        }
    }

    /// Sets the connections to other sites of a node that has not started. It makes them whenever it is active.
    #[doc(hidden)]
    #[must_use]
    pub fn with_sites(mut self, sites: Arc<SiteSettings>) -> Self {
        self.engine.configure_sites(sites);
        self
    }

    /// See [`Engine::start_tracing`].
    #[doc(hidden)]
    pub fn start_tracing(&mut self, sampler: Sampler, seed: u64) {
        self.engine.start_tracing(sampler, seed);
    }

    /// See [`Engine::finished_spans`].
    #[doc(hidden)]
    pub fn finished_spans(&mut self) -> Option<&mut Vec<Span>> {
        self.engine.finished_spans()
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
            |replication: &Replication| replication.pair().is_lease_expired(now.monotonic);
        if self.replication.as_ref().is_some_and(is_lease_expired) {
            self.decide(now, effects, Pair::tick);
        }
        self.follow_store_lease(now, effects);
        for input in inputs {
            match self.probation {
                None => self.step(now, input, effects),
                Some(_) => self.step_withdrawn(now, input, effects),
            }
        }
        self.follow_store_lease(now, effects);
        if self.probation.is_some() {
            return self.finish_withdrawn(now, effects);
        }
        self.advance_repairs(now, effects);
        self.answer_queries(now, effects);
        self.finish(now, effects);
        if self.archiver.is_busy() {
            self.advance_archive(now, effects);
        }
        let requests = self.engine.take_node_requests();
        if !requests.is_empty() {
            for request in requests {
                self.run_request(request, now, effects);
            }
            self.finish(now, effects);
        }
        // After the requests, because `forgetAbsentBrokers` lowers the number.
        self.store_set_size(now, effects);
        self.collect_answers();
        self.advance_links(now, effects);
        self.checkpoint_if_due(now.monotonic, effects);
        self.scrub_if_due(now.monotonic, effects);
        (self.unavailable).advance(now.monotonic, &mut self.engine, effects);
    }

    #[inline]
    fn advance_links(&mut self, now: Now, effects: &mut Effects) {
        let is_serving = matches!(self.activation, Stage::Serving);
        let (membership, own) = self.membership();
        membership.advance_links(own, is_serving, now.monotonic, effects);
    }

    /// See [`Engine::swap_garbage`].
    #[doc(hidden)]
    pub fn swap_garbage(&mut self, empty: &mut Garbage) {
        self.engine.swap_garbage(empty);
    }

    /// See [`Storage::supply_checksums`].
    #[doc(hidden)]
    pub fn supply_checksums(&mut self, checksums: Vec<BodyChecksum>) {
        // Only a serving node takes a batch, which releases them.
        if self.activation.serves() {
            self.storage.supply_checksums(checksums);
        }
    }

    #[inline]
    fn begin_turn(&mut self) {
        self.engine.begin_turn(self.work_budget);
        self.pass_pair_state_to_engine();
    }

    fn has_merge_items(&self) -> bool {
        self.activation.serves()
            && self
                .replication
                .as_ref()
                .is_some_and(Replication::has_merge_items)
    }

    fn step(&mut self, now: Now, mut input: Input, effects: &mut Effects) {
        self.follow_runs(now, &mut input, effects);
        match input {
            Input::Start => self.start(now, effects),
            Input::Disk(completion) => self.disk(now, completion, effects),
            Input::Operator(Operation::Stop) => self.stop(now, effects),
            Input::Operator(Operation::Force) => self.force_activation(now, effects),
            Input::GiveUpFiles => {
                (self.unavailable).give_up(self.activation.serves(), &mut self.engine, effects)
            }
            Input::DiskWait(waited) => {
                self.decide(now, effects, |pair, view| pair.disk_waits(waited, view));
            }
            Input::ArbiterStores(stores) => {
                self.decide(now, effects, |pair, _| pair.know_arbiter_stores(stores));
            }
            Input::FailoverOnShutdown => {
                self.run_request(NodeRequest::FailOverOnShutdown(true), now, effects)
            }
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
            Input::Member(member) => {
                let (membership, own) = self.membership();
                membership.on_member(own, member, now.monotonic, effects);
            }
            Input::Join(user, connections) => {
                self.membership
                    .join(&user, &connections, &self.settings.policy);
                self.update_searches(effects);
            }
            Input::ClusteredConfiguration(anew) => {
                self.engine.configure_cluster(anew.cluster);
                self.step(now, Input::Configuration(Box::new(anew.base)), effects);
            }
            Input::SiteConfiguration(anew, sites) => {
                self.engine.configure_sites(sites);
                self.step(now, Input::ClusteredConfiguration(anew), effects);
            }
            Input::ArchivePart(part) => self.archiver.part_read(*part),
            Input::Files(report) => self.take_file_report(report, effects),
            Input::ClusterSeen(members) => self.engine.set_seen_members(members),
            Input::Query(request) => self.queries.push(*request),
            Input::HostState(state) => self.engine.set_host_state(*state),
            Input::Throttling(report) => self.engine.set_throttling(*report),
            Input::Findings(findings) => self.engine.set_host_findings(*findings),
            Input::Traffic(client, traffic) => self.engine.set_traffic(client, traffic),
            Input::ClientEvents(events) => self.engine.add_client_events(events),
            Input::Certificates(all) => self.engine.set_certificates(all),
            Input::Lock(name, state) => {
                self.engine.set_lock_state(name, state);
                if self.activation.serves() {
                    (self.engine).follow_locks(&mut effects.turn(now, &mut self.storage));
                }
            }
            Input::Reached(address, is_there) => {
                let (membership, own) = self.membership();
                membership.on_reachability(own, address, is_there, effects)
            }
            Input::Discovered(group, address, is_there) => {
                self.membership.discovered(&group, &address, is_there);
                self.engine.discovered(&group, address, is_there);
            }
            Input::Client(_, commands) if Membership::is_sender(&commands) => {
                let (membership, own) = self.membership();
                membership.on_link_commands(own, commands, now.monotonic, effects);
            }
            Input::OutgoingEnded(OutgoingId::Node(number), reason) => {
                let (membership, own) = self.membership();
                membership.on_link_end(own, number, reason, now.monotonic, effects);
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
            | Input::ConnectionRouter(_)
            | Input::Time => self.pass_to_engine(now, input, effects),
        }
    }

    /// Shows the membership what an input says about the brokers that are linked with this one.
    #[inline]
    fn follow_runs(&mut self, now: Now, input: &mut Input, effects: &mut Effects) {
        let (membership, own) = self.membership();
        match input {
            Input::Client(link, commands) => {
                membership.take_run_reports(own, *link, commands, now.monotonic, effects)
            }
            Input::Disconnected(link) => {
                membership.on_disconnect(own, *link, now.monotonic, effects)
            }
            _ => {}
        }
    }

    /// Gives an input to the engine, unless the broker is frozen. The node's own timers run first.
    #[inline]
    fn pass_to_engine(&mut self, now: Now, input: Input, effects: &mut Effects) {
        if matches!(input, Input::Time) {
            self.tick_pair(now, effects);
            self.tick_store(now, effects);
        }
        if let Some(input) = self.defer_if_frozen(input) {
            self.client_input(now, input, effects);
        }
    }

    fn tick_pair(&mut self, now: Now, effects: &mut Effects) {
        self.decide(now, effects, Pair::tick);
        self.exchange_files(effects);
        if self.has_merge_items() {
            self.apply_merge_items(now, effects);
        }
    }

    fn force_activation(&mut self, now: Now, effects: &mut Effects) {
        let waits = self.activation.serves() && self.unavailable.is_any_awaited();
        match (&mut self.store, &mut self.replication) {
            (Some(store), _) => store.force(effects),
            (None, Some(replication)) if waits && replication.pair().partner().is_none() => {
                replication.abandon_repairs();
                Integrity::RepairsAbandoned.log(effects);
                self.unavailable.give_up(true, &mut self.engine, effects);
            }
            (None, _) => self.decide(now, effects, Pair::force),
        }
    }

    fn membership(&mut self) -> (&mut Membership, Own<'_>) {
        let own = Own::new(self.identity.as_ref(), &self.engine);
        (&mut self.membership, own)
    }

    fn update_searches(&mut self, effects: &mut Effects) {
        let serves = self.activation.serves();
        self.membership
            .update_searches(&self.settings, serves, &self.engine, effects);
    }

    fn client_input(&mut self, now: Now, input: Input, effects: &mut Effects) {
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
        let done = action(&mut self.engine, &mut effects.turn(now, &mut self.storage));
        self.finish(now, effects);
        Some(done)
    }

    /// When [`Input::Time`] is due at the latest, as things stand at `now`.
    pub fn deadline(&self, now: Now) -> Option<Instant> {
        if let Some(probation) = &self.probation {
            return self.withdrawn_deadline(probation, now);
        }
        let engine = self
            .is_running_jobs()
            .then(|| self.engine.deadline(now))
            .flatten();
        let replication = self.replication.as_ref();
        let lags = replication.is_some_and(Replication::stream_lags);
        let has_work = lags || self.engine.has_following_work();
        let following = (self.activation.stands_by() && has_work).then_some(now.monotonic);
        let all = [
            engine,
            following,
            self.has_merge_items().then_some(now.monotonic),
            self.queries.has_waiting().then_some(now.monotonic),
            replication.and_then(Replication::deadline),
            (self.store.as_ref()).and_then(|it| it.deadline(&self.activation)),
            self.membership.deadline(),
            self.checkpoint.deadline(),
            self.scrub.deadline(),
            self.unavailable.deadline(),
            self.archiver
                .deadline(now.monotonic, &self.engine, &self.storage)
                .filter(|_| self.is_running_jobs()),
        ];
        all.into_iter().flatten().min()
    }

    /// Whether the engine's background jobs run: the node serves, and is not frozen.
    pub fn is_running_jobs(&self) -> bool {
        self.activation.serves() && !self.is_frozen()
    }

    /// Bytes not yet handled or stored, here or by the replica: a host stops reading from clients while they are too many.
    #[inline]
    pub fn backlog(&self) -> u64 {
        let here = self.storage.backlog() + self.engine.large_backlog();
        let there = self.replication.as_ref().map_or(0, Replication::backlog);
        // The same buffers wait for both disks.
        here.max(there) + self.engine.deferred_bytes() + self.held_backlog()
    }

    /// Takes the connections that the host is to stop (true) or resume reading from, because many of their commands wait.
    #[inline]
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
            .map(|replication| replication.pair().role())
    }

    /// The stage of the node's life cycle.
    pub fn activation(&self) -> &Stage {
        &self.activation
    }

    fn serve(&mut self, now: Now, input: Input, effects: &mut Effects) {
        let engine = &mut self.engine;
        let turn = &mut effects.turn(now, &mut self.storage);
        match input {
            Input::Connected(client) => {
                engine.connected(client);
                if matches!(self.activation, Stage::Stopping) {
                    turn.events.push((client, Event::Stopping));
                }
            }
            Input::Introduced(client, facts) => engine.set_connection_facts(client, facts, turn),
            Input::Rejected(client, user) => engine.login_failed(client, user.as_deref(), turn),
            Input::Client(client, commands) => engine.commands(client, commands, turn),
            Input::Disconnected(client) => engine.disconnected(client, turn),
            Input::DiskUsage(usage) => engine.disk_usage(usage.total, usage.free, turn),
            Input::DiskSpace(space) => engine.disk_space(space, turn),
            Input::Configuration(settings) => engine.reconfigure(*settings, turn),
            Input::Managed(ticket, answer) => engine.host_answered(ticket, *answer, turn),
            Input::OutgoingEnded(OutgoingId::Engine(number), reason) => {
                engine.outgoing_ended(number, reason, turn)
            }
            Input::ConnectionRouter(report) => engine.router_reported(*report, turn),
            Input::Time => engine.expire(turn),
            Input::Start
            | Input::Disk(_)
            | Input::Operator(_)
            | Input::GiveUpFiles
            | Input::DiskWait(_)
            | Input::ArbiterStores(_)
            | Input::ClusterSeen(_)
            | Input::FailoverOnShutdown
            | Input::Peer(..)
            | Input::Arbiter(..)
            | Input::Voters(_)
            | Input::Member(_)
            | Input::Join(..)
            | Input::Lock(..)
            | Input::HostState(_)
            | Input::Throttling(_)
            | Input::Findings(_)
            | Input::Traffic(..)
            | Input::Files(_)
            | Input::ClientEvents(_)
            | Input::Certificates(_)
            | Input::Query(_)
            | Input::ArchivePart(_)
            | Input::Reached(..)
            | Input::OutgoingEnded(OutgoingId::Node(_), _)
            | Input::Discovered(..)
            | Input::ClusteredConfiguration(_)
            | Input::SiteConfiguration(..)
            | Input::Store(_) => {
                unreachable!("`step` handles the inputs that are not the engine's")
            }
        }
    }

    /// The end of every step: deliveries, the batch for the disk, and what an immediate store makes visible.
    fn finish(&mut self, now: Now, effects: &mut Effects) {
        self.membership.publish_topology(&mut self.engine, effects);
        if !self.activation.serves() {
            if self.replication.is_some() {
                self.finish_passive(now, effects);
            }
            if !self.activation.serves() {
                return;
            }
        }
        let frozen = self.is_frozen();
        loop {
            if !frozen {
                self.engine
                    .finish(&mut effects.turn(now, &mut self.storage));
            }
            let durable = self.durable();
            if durable <= self.engine.gate().durable() {
                break;
            }
            self.engine
                .durable(durable, &mut effects.turn(now, &mut self.storage));
        }
        self.assert_gate();
        if let Some(batch) = self.storage.take_batch() {
            self.store_batch(batch, effects);
        }
        let asked = self.storage.asked().collect();
        self.ask_disk(asked, effects);
        if self.replication.is_some() {
            let published = effects.topology.as_ref().map(|it| it.event);
            self.finish_active(now, frozen, effects);
            // A count-in or a hand-over can begin there.
            if effects.topology.as_ref().map(|it| it.event) != published {
                self.membership.publish_topology(&mut self.engine, effects);
            }
        }
        self.end_if_stopped(effects);
    }

    /// The invariants `gate` and `one_serving` of `ha/PROTOCOL.md`, §10, as far as one serving broker can check them.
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
    fn durable(&self) -> Position {
        let stored = self.storage.stored();
        let Some(replication) = &self.replication else {
            return match self.is_frozen() {
                true => self.engine.gate().durable(),
                false => stored,
            };
        };
        // A9. A scale-down is what a backup does instead of waiting for a replica.
        if replication.pair().lacks_required_replica() && !self.engine.scales_down_without_clients()
        {
            return self.engine.gate().durable();
        }
        replication.durable(stored)
    }

    fn finish_passive(&mut self, now: Now, effects: &mut Effects) {
        match self.activation {
            Stage::Standing | Stage::Arriving { .. } => self.finish_replica(now, effects),
            Stage::Parting { .. } => self.end_if_left(effects),
            _ => {}
        }
    }
}
