// SPDX-License-Identifier: Apache-2.0
//! The engine: owns the subsystems and passes each input to the one that handles it.
//!
//! A function takes only the subsystems that it uses, so its signature shows what it can change. Work that spans subsystems,
//! such as closing a session, is done here.

/// Lends an engine's parts to a [`Router`](crate::routing::Router). A method would borrow the other subsystems too.
macro_rules! router {
    ($engine:ident) => {
        crate::routing::Router {
            store: &mut $engine.store,
            clients: &mut $engine.clients,
            pages: &mut $engine.pages,
            cluster: &mut $engine.cluster,
            flow: &mut $engine.flow,
            own: &mut $engine.routing,
        }
    };
}

/// Lends an engine's subsystems to a management call.
macro_rules! managed {
    ($engine:ident) => {
        crate::management::Managed {
            router: router!($engine),
            purges: &mut $engine.purges,
            deployment: &mut $engine.deployment,
            deletions: &mut $engine.deletions,
            transactions: &mut $engine.transactions,
            bridges: &mut $engine.bridges,
            sites: &$engine.sites,
            streams: &$engine.consumers.streams,
        }
    };
}

mod api;
mod compaction;
mod connection;
mod deferred;
mod disk;
mod dispatch;
mod facts;

mod mirror;
mod mqtt;
mod outgoing;
mod pending_closes;
mod query;
mod reload;
mod rights;
mod runs;
mod scale_down;
mod send;
mod session;
pub mod summary;
mod task_list;
mod tasks;
mod traces;

use std::collections::BTreeSet;

use hind_model::command::{Command, ConsumerCommand, SessionCommand, Settle, TransactionCommand};
use hind_model::id::{ConnectionId, ConsumerId, QueueId, TransactionId};
use hind_model::terminus::TerminusCommand;

use crate::audit_log::commands::audit_command;
use crate::bindings::delete_address::AddressDeletions;
use crate::bindings::duplicate_names::rename_duplicates;
use crate::bindings::temporary::delete_temporary_addresses;
use crate::clients::Clients;
use crate::clients::session::Session;
use crate::clients::session::connection_names::ConnectionNames;
use crate::clients::session::metadata::MetadataCounts;
use crate::cluster::Cluster;
use crate::delivery::Consumers;
use crate::delivery::consumer::{close_consumer, make_exclusive};
use crate::delivery::settle::{decline_delivery, settle_by_delivery, try_reject, try_settle};
use crate::delivery::terminus::Termini;
use crate::flow_control::FlowControl;
use crate::gate::{Gate, Held};
use crate::history::names::resolve_alias;
use crate::history::retention::Retention;
use crate::journal::record::Record;
use crate::journal::{Liveness, Position};
use crate::keys::{ConsumerKey, SessionKey};
use crate::large_message::{LargeMessages, delete_large};
use crate::lifetime::scan::Scans;
use crate::links::bridge::Bridges;
use crate::links::federation::Sites;
use crate::links::mirror::Mirrors;
use crate::links::mirror::site::completeness::{note_empty_start, review_completeness};
use crate::links::scale_down::ScaleDowns;
use crate::management::Management;
use crate::management::drift::Drift;
use crate::management::facts::NodeRequest;
use crate::mqtt::MqttSessions;
use crate::mqtt::attach::restart_client_sessions;
use crate::mqtt::roaming::Roaming;
use crate::paging::store::make_visible;
use crate::paging::{Depager, PageStore};
use crate::queue::Queue;
use crate::queue_operation::Purges;
use crate::routing::RoutingState;
use crate::routing::cluster::members::restore_members;
use crate::routing::deploy::Deployment;
use crate::settings::{ClusteredSettings, Settings};
use crate::state::State;
use crate::store::Store;
use crate::transaction::Transactions;
use crate::transaction::keep::{count_attempt, keep_on_rollback};
use crate::transaction::withdraw::withdraw_deliveries;
use deferred::{ClosingSession, Deferred};
use tasks::Shares;

pub use crate::turn::Turn;
pub use deferred::command_size;

/// The message engine of one node: the owner of the subsystems, to which it passes every input.
///
/// Each subsystem keeps its own state private. Its methods take the layers below it as arguments, so their signatures
/// show what they can change.
///
/// *Invariants*: durable state changes only by appending a record and applying it; every event for a client waits at the
/// gate for the last position that the client has caused.
#[derive(Debug)]
pub struct Engine {
    store: Store,
    clients: Clients,
    routing: RoutingState,
    pages: PageStore,
    depager: Depager,
    retention: Retention,
    flow: FlowControl,
    purges: Purges,
    cluster: Cluster,
    deployment: Deployment,
    deletions: AddressDeletions,
    consumers: Consumers,
    large: LargeMessages,
    transactions: Transactions,
    termini: Termini,
    mqtt_sessions: MqttSessions,
    roaming: Roaming,
    bridges: Bridges,
    sites: Sites,
    mirrors: Mirrors,
    scale_downs: ScaleDowns,
    management: Management,
    metadata: MetadataCounts,
    connection_names: ConnectionNames,
    scans: Scans,
    deferred: Deferred,
    shares: Shares,
    /// The disk has failed.
    failed: bool,
}

impl Engine {
    /// An empty engine, to be filled by [`Engine::replay`] and started by [`Engine::start`].
    pub fn new(settings: Settings, seed: u64) -> Self {
        Self::clustered(settings.into(), seed)
    }

    /// Like [`Engine::new`], with bridges and cluster connections.
    pub fn clustered(settings: ClusteredSettings, seed: u64) -> Self {
        Self {
            management: Management::new(&settings.management),
            routing: RoutingState::new(settings.wildcard),
            cluster: Cluster::new(settings.wildcard),
            store: Store::new(settings, seed),
            clients: Clients::default(),
            pages: PageStore::default(),
            depager: Depager::default(),
            retention: Retention::default(),
            flow: FlowControl::default(),
            purges: Purges::default(),
            deployment: Deployment::default(),
            deletions: AddressDeletions::default(),
            consumers: Consumers::default(),
            large: LargeMessages::default(),
            transactions: Transactions::default(),
            termini: Termini::default(),
            mqtt_sessions: MqttSessions::default(),
            roaming: Roaming::default(),
            bridges: Bridges::default(),
            sites: Sites::default(),
            mirrors: Mirrors::default(),
            scale_downs: ScaleDowns::default(),
            metadata: MetadataCounts::default(),
            connection_names: ConnectionNames::default(),
            scans: Scans::default(),
            deferred: Deferred::default(),
            shares: Shares::default(),

            failed: false,
        }
    }

    /// Applies a record that was read from the journal.
    pub fn replay(&mut self, record: &Record, live: &mut Liveness) {
        self.store.state_mut().apply(record, live);
    }

    /// Applies a record from the active broker. It may leave work for [`Engine::continue_following`].
    pub fn follow(&mut self, record: &Record, live: &mut Liveness) {
        self.store.state_mut().follow(record, live);
    }

    /// Whether [`Engine::follow`] has left work.
    pub fn has_following_work(&self) -> bool {
        self.store.state().has_deleted_backlog()
    }

    /// Does one turn's share of the work that [`Engine::follow`] has left: frees messages of deleted queues.
    pub fn continue_following(&mut self, live: &mut Liveness) {
        self.store.state_mut().clear_deleted_backlog(live);
    }

    /// Call on a replica that is in sync: drops records that refer to deleted resources.
    #[doc(hidden)]
    pub fn followed_in_sync(&mut self, live: &mut Liveness) {
        self.store.state_mut().remove_orphans_of_replica(live);
    }

    /// Call after the last intact record of a damaged journal was replayed: see [`State::restore_bindings`].
    pub fn salvaged(&mut self, removed: &BTreeSet<QueueId>) {
        self.store.state_mut().restore_bindings(removed, |_| None);
    }

    /// Call after the last record was replayed: drops records that refer to deleted resources.
    pub fn replayed(&mut self, live: &mut Liveness) {
        self.store.state_mut().remove_orphans(live);
    }

    /// Starts to serve from a replayed journal that is durable up to `durable`: deploys the configured addresses, queues
    /// and diverts, and makes the recovered messages deliverable.
    pub fn start(&mut self, durable: Position, turn: &mut Turn<'_>) {
        self.unmetered(|engine| engine.start_serving(durable, turn));
    }

    fn start_serving(&mut self, durable: Position, turn: &mut Turn<'_>) {
        self.store.gate_mut().open_to(durable);
        self.store.record_start(turn.now);
        let is_empty = self.store.state().highest_id() == 0;
        self.replayed(turn.storage.live());
        self.store.resume_ids(turn);
        self.store.state_mut().refresh_address_settings();
        self.large.find_files(&mut self.store, turn);
        self.store.state_mut().recount();
        self.store.state_mut().reserve_acknowledged();
        self.store.restore_replaced_values(turn);
        self.store.state_mut().release_all(turn.wall());
        self.pages.start_paging(&mut self.store, turn);
        for queue in Vec::from_iter(self.store.queues().by_id().map(Queue::id)) {
            self.store.set_alarm(queue);
            // A last-value queue may still hold messages that were replaced before the restart.
            let found = self.store.queue(queue);
            if found.is_some_and(|queue| queue.options().last_value) {
                self.store.mark_dirty(queue);
            }
        }
        rename_duplicates(&mut self.store, turn);
        self.cluster.restore_shared(&mut self.store, turn);
        self.mirrors.restore(&mut self.store, turn);
        if is_empty {
            note_empty_start(&mut self.store, &self.sites.settings, turn);
        }
        self.deploy_mirrors(turn);

        restart_client_sessions(&mut self.store, turn);
        // The clients may have gone on at another site meanwhile.
        self.store.mirrors_mut().mqtt.clear();
        self.consumers.resume_copies(self.store.state());
        delete_temporary_addresses(&mut self.store, turn);

        restore_members(&mut router!(self), turn);
        review_completeness(&mut self.store, &mut self.cluster, turn);
        self.roaming.restore(&mut router!(self), turn);
        self.cluster.start_grouping(&mut self.store, turn);
        Drift::warn_of_overrides(self.store.state(), turn);
        self.routing.system_topics.statistics.started = turn.now.monotonic;
        self.deployment.deploy_all(&mut router!(self), turn);
        self.publish_facts(turn);
        self.transactions
            .large_commits
            .resume(&mut self.store, &mut self.clients, true);
        self.store.close_long_transactions(turn);
        self.bridges.start(&mut router!(self), turn);
        self.deploy_bridges(turn);
        self.publish_facts(turn);
        self.scans.start(&self.store, turn.now.monotonic);
        let facts = &self.store.settings().management;
        self.management.sampler.start(facts, turn.now.monotonic);
    }

    /// Handles a client's command: now, or in a later turn if the work budget has ended.
    pub fn command(&mut self, from: ConnectionId, command: Command, turn: &mut Turn<'_>) {
        if self.failed || !self.clients.contains(from) {
            return;
        }
        match self.deferred.must_wait(&self.store, &self.clients, from) {
            true => self.deferred.push(from, command),
            false => self.execute(from, command, turn),
        }
    }

    fn execute(&mut self, from: ConnectionId, mut command: Command, turn: &mut Turn<'_>) {
        if self.store.settings().address_settings.has_history() {
            resolve_alias(&self.store, &mut command);
        }
        self.publish_facts(turn);
        let before = self.begin_command();
        let Some(command) = self.await_mirror(from, command, turn) else {
            return;
        };
        if self.store.settings().cluster.grouping.is_none() {
            self.dispatch_command(from, command, turn);
        } else if let Some(command) = self.await_group(from, command, turn) {
            self.dispatch_command(from, command, turn);
        }
        self.end_command(from, before, turn);
    }

    /// Returns the work that was done before the command.
    #[inline]
    fn begin_command(&mut self) -> u64 {
        let before = self.store.work().done();
        self.store.spend(1);
        before
    }

    #[inline]
    fn end_command(&mut self, from: ConnectionId, before: u64, turn: &mut Turn<'_>) {
        self.publish_facts(turn);
        let excess = (self.store.work().done() - before).saturating_sub(self.store.work().budget());
        if excess > 0 {
            self.deferred.add_debt(from, excess);
        }
    }

    fn dispatch_command(&mut self, from: ConnectionId, command: Command, turn: &mut Turn<'_>) {
        if self.store.settings().audit.base || self.store.settings().audit.resource {
            audit_command(&self.store, &self.clients, from, &command, turn);
        }
        match command {
            Command::Session(
                id,
                SessionCommand::Open {
                    identity,
                    client_id,
                },
            ) => {
                self.open_session(from, id, Session::new(identity, client_id), turn);
            }
            Command::Session(id, SessionCommand::Close(ticket)) => {
                let lost = false;
                self.close_session_for_client(from, ClosingSession { id, lost, ticket }, turn);
            }
            Command::Session(id, SessionCommand::Lose) => {
                let (lost, ticket) = (true, None);
                self.close_session_for_client(from, ClosingSession { id, lost, ticket }, turn);
            }
            Command::Session(id, command) => self.session_command(from, id, command, turn),
            Command::ClientSession(id, command) => self.mqtt_command(from, id, command, turn),
            Command::Send(session, send) if send.message.properties.mark().is_some() => {
                self.mirror_event(from, session, send, turn)
            }
            Command::Send(_, send) if self.scale_downs.ignores(&send) => {}
            Command::Send(session, send) => self.send(from, session, send, turn),
            Command::Upload(id, command) => {
                self.large
                    .upload(&mut router!(self), from, id, command, turn)
            }
            Command::Download(id, command) => {
                self.large
                    .download(&mut self.store, &mut self.clients, from, id, command, turn)
            }
            Command::Consumer(id, command) => self.consumer_command(from, id, command, turn),
            Command::Terminus(id, command) => self.terminus_command((from, id), command, turn),
            Command::Transaction(id, command) => self.transaction_command(from, id, command, turn),
            Command::Xa(session, command, ticket) => self.transactions.xa(
                &mut router!(self),
                SessionKey::new(from, session),
                command,
                ticket,
                turn,
            ),
            Command::Rights(rights) => self.change_rights(from, *rights, turn),
            Command::GivenName(name) => self.note_given_name(from, name),
            Command::CommonName(name) => self.note_common_name(from, name),
            // The node takes these itself.
            Command::Run(_) => {}
            Command::Peer(session, role) => {
                self.clients.set_role(&self.store, from, session, role);
                self.sites.declared(
                    &self.clients,
                    SessionKey::new(from, session),
                    turn.now.monotonic,
                );
            }
            Command::Meet(member) => self.management.request_of_node(NodeRequest::Meet(member)),
            Command::MeetInGroup(member, group) => {
                (self.management).request_of_node(NodeRequest::MeetInGroup(*member, group))
            }
            Command::Outgoing(id, report) => self.outgoing_report(from, id, *report, turn),
            Command::Site(command) => self.site_command(from, command, turn),
            Command::Advisory(command) => self.routing.advisories.handle(
                &mut self.store,
                &mut self.clients,
                from,
                command,
                turn,
            ),
            Command::Resource(session, resource, ticket) => {
                router!(self).resource(&mut self.deletions, from, session, &resource, ticket, turn)
            }
        }
    }

    /// Reports that the journal is durable up to `position`, and carries out the effects that waited for it.
    pub fn durable(&mut self, position: Position, turn: &mut Turn<'_>) {
        self.store.gate_mut().open_to(position);
        if let Some((tracer, ..)) = self.store.tracer() {
            tracer.durable(position, turn.now);
        }
        self.run_step(task_list::GATE, Self::release_held, turn);
    }

    fn release_held(&mut self, turn: &mut Turn<'_>) {
        while let Some(held) = self.store.next_released() {
            match held {
                Held::NextReply(to) => self.clients.release_reply(&mut self.store, to, turn),
                Held::Reply(to, event) => turn.events.push((to, event)),
                Held::Enqueue(queue, message) => self.store.make_ready(queue, message, turn.now),
                Held::Paged(place) => make_visible(&mut self.store, place),
                Held::Consumer(key, queue) => {
                    self.consumers
                        .activate_consumer(&mut self.store, key, queue, turn)
                }
                Held::Flush(key, ticket) => {
                    self.consumers
                        .begin_flush(&mut self.store, &self.clients, key, ticket)
                }
                Held::LargeMessage(body) => delete_large(&self.store, body, turn),
            }
        }
    }

    /// Reports a disk failure: nothing more is acknowledged or delivered.
    pub fn storage_failed(&mut self, turn: &mut Turn<'_>) {
        self.failed = true;
        self.store.gate_mut().shut_for_ever();
        self.stop(turn);
    }

    /// Addresses, queues and messages.
    pub fn state(&self) -> &State {
        self.store.state()
    }

    /// The effects that wait for durability.
    pub fn gate(&self) -> &Gate {
        self.store.gate()
    }

    fn consumer_command(
        &mut self,
        from: ConnectionId,
        id: ConsumerId,
        command: ConsumerCommand,
        turn: &mut Turn<'_>,
    ) {
        let (router, consumers) = (&mut router!(self), &mut self.consumers);
        match command {
            ConsumerCommand::Open(mut open) => {
                router.resolve_source(from, &mut open);
                consumers.open_consumer(router, from, id, &open, turn)
            }
            ConsumerCommand::Reopen(mut open) => {
                router.resolve_source(from, &mut open);
                consumers.reopen_consumer(router.store, router.clients, from, id, &open, turn)
            }
            ConsumerCommand::Credit(credit) => {
                consumers.add_credit(router.store, router.clients, from, id, credit, turn)
            }
            ConsumerCommand::SetCredit(credit) => {
                consumers.set_credit(router.store, router.clients, from, id, credit, turn)
            }
            ConsumerCommand::Flush(ticket) => {
                consumers.flush_consumer(router.store, router.clients, from, id, ticket, turn)
            }
            ConsumerCommand::Settle(settle) => self.settle(from, id, settle, turn),
            ConsumerCommand::Reject(reject) => {
                let result = try_reject(router, (from, id), &reject, turn);
                router
                    .clients
                    .answer(router.store, from, reject.ticket, result, turn);
            }
            ConsumerCommand::Exclusive => make_exclusive(router.store, router.clients, (from, id)),
            ConsumerCommand::KeepOnRollback => {
                keep_on_rollback(router.store, router.clients, (from, id))
            }
            ConsumerCommand::CountAttempt(delivery) => {
                count_attempt(router.store, router.clients, (from, id), delivery)
            }
            ConsumerCommand::Decline(delivery) => {
                decline_delivery(router.store, router.clients, from, id, delivery)
            }
            ConsumerCommand::SettleByDelivery => {
                settle_by_delivery(router.store, router.clients, (from, id))
            }
            ConsumerCommand::Close(ticket) => {
                close_consumer(router, &mut self.purges, (from, id), false, turn);
                router
                    .clients
                    .answer(router.store, from, ticket, Ok(()), turn);
            }
        }
    }

    /// Applies a consumer's outcome to deliveries, or adds it to a transaction.
    fn settle(&mut self, from: ConnectionId, id: ConsumerId, settle: Settle, turn: &mut Turn<'_>) {
        let result = match settle.transaction {
            Some(transaction) => self.transactions.settle_in_transaction(
                &mut router!(self),
                (from, id),
                transaction,
                settle,
                turn,
            ),
            None => try_settle(&mut router!(self), from, id, settle, turn),
        };
        self.clients
            .answer(&mut self.store, from, settle.ticket, result, turn);
    }

    /// Handles a command for the terminus of a link.
    fn terminus_command(
        &mut self,
        link: ConsumerKey,
        command: TerminusCommand,
        turn: &mut Turn<'_>,
    ) {
        let (router, termini) = (&mut router!(self), &mut self.termini);
        match command {
            TerminusCommand::Attach(attach) => termini.attach_terminus(
                router,
                &mut self.purges,
                &mut self.consumers,
                link,
                &attach,
                turn,
            ),
            TerminusCommand::Send(session, tag, send) => {
                self.send_to_target(link, session, tag, *send, turn)
            }
            TerminusCommand::Settle(tag) => termini.settle(link, &tag),
            TerminusCommand::Detach { closed: true } => {
                termini.close_terminus(router, &mut self.purges, link, turn)
            }
            TerminusCommand::Detach { closed: false } => {
                termini.suspend(router, &mut self.purges, link, false, turn)
            }
        }
    }

    fn transaction_command(
        &mut self,
        from: ConnectionId,
        id: TransactionId,
        command: TransactionCommand,
        turn: &mut Turn<'_>,
    ) {
        let (router, transactions) = (&mut router!(self), &mut self.transactions);
        let timeout = Some(router.store.settings().transaction_timeout);
        match command {
            TransactionCommand::Begin(session) => transactions.begin(
                router.store,
                router.clients,
                SessionKey::new(from, session),
                id,
                timeout,
                turn,
            ),
            TransactionCommand::BeginUntimed(session) => transactions.begin(
                router.store,
                router.clients,
                SessionKey::new(from, session),
                id,
                None,
                turn,
            ),
            TransactionCommand::Fail(why) => {
                transactions.fail_transaction(router.clients, from, id, why)
            }
            TransactionCommand::Withdraw(deliveries) => {
                withdraw_deliveries(router.store, router.clients, from, id, &deliveries)
            }
            TransactionCommand::Commit(ticket) => {
                transactions.commit_transaction(router, from, id, ticket, turn)
            }
            TransactionCommand::Rollback(ticket) => {
                transactions.rollback_transaction(router, from, id, ticket, turn)
            }
        }
    }
}
