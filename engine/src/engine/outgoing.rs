// SPDX-License-Identifier: Apache-2.0
//! The inputs about connections that this broker makes to others.

use std::sync::Arc;

use hind_model::ha::cluster::Peers;
use hind_model::id::ConnectionId;
use hind_model::outgoing::{OutgoingId, Report};
use hind_model::site::mirror::is_mirror_queue;
use hind_model::site::{BrokerConnection, SiteCommand, SiteSettings};
use hind_model::uuid::Uuid;

use super::Engine;
use crate::keys::{LinkAttempt, SessionKey};
use crate::links::inquiry;
use crate::links::scale_down::Dialer;
use crate::management::bridge_deployments;
use crate::turn::Turn;

impl Engine {
    /// Handles what the machine of a link between sites reports or asks.
    #[cold]
    pub(super) fn site_command(
        &mut self,
        from: ConnectionId,
        command: SiteCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            SiteCommand::MaySend(session, address, ticket) if is_mirror_queue(&address) => {
                let result = (self.mirrors).attach(
                    &mut self.store,
                    &mut self.clients,
                    SessionKey::new(from, session),
                    &address,
                    turn,
                );
                self.clients
                    .answer(&mut self.store, from, Some(ticket), result, turn);
            }
            SiteCommand::MirrorTarget(node, dialect) => {
                if let Some(connection) = self.bridges.site_of(from) {
                    self.mirrors.attached(
                        &mut self.store,
                        &connection.name,
                        from,
                        node,
                        dialect,
                        turn,
                    );
                }
            }
            SiteCommand::MirrorStatus(node, status) => {
                self.mirrors
                    .status_received(&mut router!(self), from, &node, &status, turn)
            }
            SiteCommand::MirrorReply(reply) => {
                self.mirrors.replied(&mut self.store, from, &reply, turn)
            }
            SiteCommand::TakesReach => self.clients.federated.set_takes_reach(from),
            SiteCommand::Reach(text) => {
                self.routing
                    .carriers
                    .state(&mut self.store, from, &text, turn.now.monotonic);
            }
            SiteCommand::Downstream(upstream) => {
                let settings = &self.sites.settings;
                (self.bridges).accept_downstream(
                    &mut router!(self),
                    from,
                    upstream,
                    settings,
                    turn,
                );
            }
            SiteCommand::NamesTransfers(node) => {
                if let Some(client) = self
                    .clients
                    .get_mut(from)
                    .filter(|_| Uuid::parse(&node).is_some())
                {
                    client.naming_peer = Some(node);
                }
            }
            SiteCommand::Receipts(bytes) => {
                inquiry::receive(&mut router!(self), &self.sites, from, &bytes, turn)
            }
            SiteCommand::Adopt(..) => {
                self.sites
                    .command(&mut self.store, &mut self.clients, from, command, turn);
                inquiry::note_upstream(&mut router!(self), &self.sites, from);
            }
            command => self
                .sites
                .command(&mut self.store, &mut self.clients, from, command, turn),
        }
    }

    /// Reports that the attempt [`OutgoingId::Engine`] with this number has ended, or could not be made.
    pub fn outgoing_ended(&mut self, number: u64, reason: String, turn: &mut Turn<'_>) {
        match Dialer::has_made(number) {
            true => self.scale_downs.ended(number, &reason, turn.now.monotonic),
            false => self.bridges.ended(&mut router!(self), number, reason, turn),
        }
    }

    /// Reports that a discovery group has found a broker, or has lost it. A passive engine takes it too.
    pub fn discovered(&mut self, group: &Arc<str>, address: Arc<str>, is_there: bool) {
        self.bridges.discovered(group, address, is_there);
    }

    /// How each deployed Core bridge finds its target.
    pub fn bridge_peers(&self) -> impl Iterator<Item = &Peers> {
        let sites = self.bridges.sites().map(|(_, _, it)| &it.peers);
        (self.bridges.configured().map(|(_, _, it)| &it.peers)).chain(sites)
    }

    /// Takes the connections to other sites for the next [`Engine::start`] or [`Engine::reconfigure`].
    #[doc(hidden)]
    pub fn configure_sites(&mut self, settings: Arc<SiteSettings>) {
        let stays = |old: &Arc<BrokerConnection>| {
            old.policies.is_empty()
                || settings
                    .connections
                    .iter()
                    .any(|it| it.uri == old.uri && it.policies == old.policies)
        };
        if !self.sites.settings.connections.iter().all(stays) {
            self.clients.federated.forget_lasting();
        }
        self.sites.settings = settings;
    }

    /// What [`Engine::configure_sites`] has set.
    #[doc(hidden)]
    pub fn site_settings(&self) -> Arc<SiteSettings> {
        Arc::clone(&self.sites.settings)
    }

    /// Starts and stops the connections to other sites after [`Engine::set_lock_state`].
    #[doc(hidden)]
    pub fn follow_locks(&mut self, turn: &mut Turn<'_>) {
        let holds = |name: &Arc<str>| self.management.holds_lock(name);
        let lacks_lock =
            |it: &&Arc<BrokerConnection>| !it.lock_coordinator.as_ref().is_none_or(holds);
        let unlocked = self.sites.settings.connections.iter().filter(lacks_lock);
        self.store
            .mirrors_mut()
            .set_unlocked(unlocked.map(|it| Arc::clone(&it.name)).collect());
        self.bridges.follow_locks(&mut router!(self), &holds, turn);
    }

    /// Handles a report from the machine of an outgoing connection.
    #[cold]
    pub(super) fn outgoing_report(
        &mut self,
        from: ConnectionId,
        id: OutgoingId,
        report: Report,
        turn: &mut Turn<'_>,
    ) {
        self.mark_outgoing(from);
        match id {
            // The node takes these itself.
            OutgoingId::Node(_) => {}
            OutgoingId::Engine(number) if Dialer::has_made(number) => {
                self.scale_downs.report(
                    &mut self.store,
                    LinkAttempt {
                        number,
                        connection: from,
                    },
                    report,
                    turn,
                );
            }
            OutgoingId::Engine(number) => {
                let established = match &report {
                    Report::Established { node_id, .. } => Some(node_id.clone()),
                    _ => None,
                };
                self.bridges.report(
                    &mut router!(self),
                    LinkAttempt {
                        number,
                        connection: from,
                    },
                    report,
                    turn,
                );
                if let Some(node) = established
                    && let Some(connection) = self.bridges.site_of(from)
                {
                    self.sites
                        .established(from, connection, node, turn.now.monotonic);
                    inquiry::note_upstream(&mut router!(self), &self.sites, from);
                }
            }
        }
    }

    /// From now on the connection does not count as a client.
    pub(super) fn mark_outgoing(&mut self, id: ConnectionId) {
        if self.clients.mark_outgoing(id) {
            self.management.uncount_connection();
        }
    }

    /// Deploys the configured bridges, those that operators have created, and the connections to other sites.
    pub(super) fn deploy_bridges(&mut self, turn: &mut Turn<'_>) {
        let wanted = bridge_deployments(&self.store, turn);
        let mqtt = &self.sites.settings.mqtt_bridges;
        self.bridges
            .deploy_all(&mut router!(self), wanted, mqtt, turn);
        let wanted = &self.sites.settings;
        self.bridges.deploy_sites(&mut router!(self), wanted, turn);
        self.follow_locks(turn);
    }
}
