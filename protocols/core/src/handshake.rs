// SPDX-License-Identifier: Apache-2.0
//! How a connection begins, and how sessions are created on it: channels 0 and 1.

use std::sync::Arc;

use hind_model::command::Command;
use hind_model::event::Refusal;
use hind_model::id::Ticket;
use hind_model::protocol::{Login, Outbound};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;
use hind_model::topology::{Member, Topology};

use crate::channel::Channel;
use crate::cluster::{self, Subscription};
use crate::codec::packet::cluster::ClusterConnectReply;
use crate::codec::packet::connection::{Exception, code};
use crate::codec::packet::replication::BackupRegistrationFailed;
use crate::codec::packet::session::{CreateSession, CreateSessionResponse};
use crate::codec::packet::topology::CheckForFailoverReply;
use crate::codec::{Packet, Version, channel};
use crate::connection::Connection;
use crate::context::say;
use crate::refusal;
use crate::session::Session;

/// The ticket of a login: no request of a session has it.
pub(crate) const LOGIN: Ticket = Ticket(0);
/// How many sessions one connection may have.
const SESSIONS_MAX: usize = 10_000;

impl Connection {
    /// Life signs and topology.
    pub(crate) fn control(&mut self, now: Now, packet: &Packet, out: &mut Outbound) {
        match packet {
            Packet::Ping(ping) => {
                self.life.ping(now, ping);
                say(packet, channel::CONTROL, self.version, out);
                self.each_session(out, Session::confirm_all);
                if self.subscription.is_found_to_listen(now.monotonic) {
                    self.subscription = Subscription::Listener;
                    self.tell_changes(&[], self.others(), out);
                }
            }
            Packet::SubscribeTopology(subscribe) => {
                if let Some(version) = subscribe.client_version.0 {
                    self.version = Version::spoken_with(version);
                    self.has_version = true;
                }
                self.subscription = match subscribe.cluster_connection {
                    true => Subscription::Cluster,
                    false => Subscription::Newcomer(now.monotonic),
                };
                self.tell_topology(now, out);
                if self.is_served_elsewhere() {
                    self.say_farewell(out);
                }
            }
            _ => {}
        }
    }

    /// The first answer: the client waits for the last part of it.
    fn tell_topology(&self, now: Now, out: &mut Outbound) {
        let Some(topology) = &self.topology else {
            let alone = cluster::alone(&self.node_id, now, self.version);
            return say_control(&alone, self.version, out);
        };
        let others = match self.subscription.is_of_cluster() {
            true => self.others(),
            false => &[],
        };
        let own = cluster::member(
            &cluster::own(topology),
            others.is_empty(),
            &self.options.reach,
            self.version,
        );
        say_control(&own, self.version, out);
        for (number, other) in (1..).zip(others) {
            let other = cluster::member(
                other,
                number == others.len(),
                &self.options.reach,
                self.version,
            );
            say_control(&other, self.version, out);
        }
    }

    /// Something has changed about who serves the node, or about the others; or this is the first that is heard of it.
    pub(crate) fn learn(&mut self, topology: Arc<Topology>, out: &mut Outbound) {
        let known = self.topology.as_ref();
        if known.is_some_and(|known| known.event > topology.event) {
            return;
        }
        let is_news = known.is_none_or(|known| known.event < topology.event);
        self.node_id = Arc::clone(&topology.node_id);
        if is_news && self.subscription != Subscription::None && topology.active.is_some() {
            let news = cluster::member(
                &cluster::own(&topology),
                false,
                &self.options.reach,
                self.version,
            );
            say_control(&news, self.version, out);
        }
        if self.subscription.is_of_cluster() {
            self.tell_changes(self.others(), &topology.members, out);
        }
        self.topology = Some(topology);
    }

    /// The other nodes of the cluster.
    fn others(&self) -> &[Member] {
        self.topology.as_ref().map_or(&[], |it| &it.members)
    }

    /// What has become of the other nodes, to somebody who knew them as `before`.
    fn tell_changes(&self, before: &[Member], after: &[Member], out: &mut Outbound) {
        for news in cluster::changes(before, after) {
            let news = cluster::member(&news, false, &self.options.reach, self.version);
            say_control(&news, self.version, out);
        }
    }

    /// It calls for a session: a client, which is not to go to other nodes.
    fn take_for_client(&mut self, out: &mut Outbound) {
        match self.subscription {
            Subscription::Listener => self.tell_changes(self.others(), &[], out),
            Subscription::Newcomer(_) => {}
            _ => return,
        }
        self.subscription = Subscription::OwnNode;
    }

    pub(crate) fn is_served_elsewhere(&self) -> bool {
        self.topology.as_ref().is_some_and(|it| !it.is_here)
    }

    /// Sessions are created, looked for, and their broker is checked.
    pub(crate) fn sessions(&mut self, now: Now, packet: Packet, out: &mut Outbound) {
        self.closing.called(now.monotonic);
        self.take_for_client(out);
        if self.is_served_elsewhere() || self.closing.has_begun() {
            // A client that comes back asks here before it asks for the topology.
            return match packet {
                Packet::CheckForFailover(check) if check.node_id.is_none() => {
                    self.decline(now, out)
                }
                _ => self.say_farewell(out),
            };
        }
        match packet {
            Packet::CreateSession(create) => self.create_session(create, out),
            Packet::ReattachSession(wanted) => self.reattach(wanted, out),
            Packet::CheckForFailover(_) => self.answer_failover_check(true, out),
            _ => {}
        }
    }

    fn answer_failover_check(&self, ok_to_failover: bool, out: &mut Outbound) {
        let reply = Packet::CheckForFailoverReply(CheckForFailoverReply { ok_to_failover });
        say(&reply, channel::SESSION, self.version, out);
    }

    /// From 2.57 on, a client with credentials opens every connection with a failover check (its CONNECT). It tries its
    /// next address after a negative reply, but gives up after an exception.
    fn decline(&mut self, now: Now, out: &mut Outbound) {
        let knows_active = self.topology.as_ref().and_then(|it| it.redirect_target());
        if knows_active.is_some() && !self.closing.has_begun() {
            self.tell_topology(now, out);
            // The client closes the connection. A disconnect could overtake the reply inside the client.
            return self.answer_failover_check(false, out);
        }
        // A client that is reconnecting leaves this address only for a redirect.
        self.answer_failover_check(false, out);
        self.disconnect(out);
    }

    /// Members of the cluster introduce themselves.
    pub(crate) fn cluster(&mut self, packet: Packet, out: &mut Outbound) {
        match packet {
            Packet::ClusterConnect(connect) => {
                let shown = Credentials {
                    user: Some(connect.user),
                    password: Some(connect.password),
                };
                self.is_member = self.options.cluster_user.as_ref() == Some(&shown);
                let authorized = self.is_member;
                let reply = Packet::ClusterConnectReply(ClusterConnectReply { authorized });
                say(&reply, channel::CLUSTER, self.version, out);
            }
            Packet::NodeAnnounce(announced) if self.is_member => {
                let node = cluster::announced(*announced);
                out.commands.push(Command::Meet(node));
            }
            Packet::BackupRegistration(_) => {
                /// "Already replicating": the backup looks for another primary. It would wait for ever for one that is silent.
                const TAKEN: i32 = 2;
                let reply = BackupRegistrationFailed { code: TAKEN };
                let reply = Packet::BackupRegistrationFailed(reply);
                say(&reply, channel::CLUSTER, self.version, out);
            }
            Packet::QuorumVote(question) if self.is_member => {
                let topology = self.topology.as_ref();
                let members = topology.map_or(&[][..], |it| &it.members);
                if let Some(vote) = cluster::vote(&question, members) {
                    let reply = Packet::QuorumVoteReply(vote);
                    say(&reply, channel::CLUSTER, self.version, out);
                }
            }
            _ => {}
        }
    }

    fn create_session(&mut self, create: Box<CreateSession>, out: &mut Outbound) {
        if !Version::is_admitted(create.version) {
            let what = format!(
                "AMQ229010: Server and client versions incompatible: the client speaks {}, spoken here are {} to {}",
                create.version,
                Version::OLDEST.number(),
                Version::NEWEST.number()
            );
            return self.no_session(code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS, what, out);
        }
        // A client that recreates a session after a reconnect names the broker's version here, not its own.
        if !std::mem::replace(&mut self.has_version, true) {
            self.version = Version::spoken_with(create.version);
        }
        let is_free = u32::try_from(create.channel)
            .is_ok_and(|channel| !self.sessions.contains_key(&channel));
        if !is_free || Channel::new(create.channel, -1).is_none() {
            let what = format!("channel {} is not free for a session", create.channel);
            return self.no_session(code::ILLEGAL_STATE, what, out);
        }
        if self.sessions.len() >= SESSIONS_MAX {
            let what = format!("a connection may have {SESSIONS_MAX} sessions");
            return self.no_session(code::ILLEGAL_STATE, what, out);
        }
        let credentials = Credentials {
            user: create.username.clone(),
            password: create.password.clone(),
        };
        out.login = Some(Login {
            credentials,
            exchanged: None,
            takes_over: None,
            ticket: LOGIN,
        });
        self.login = Some(create);
    }

    /// The client of the session that is being created was let in.
    pub(crate) fn logged_in(&mut self, identity: Identity, out: &mut Outbound) {
        let Some(create) = self.login.take() else {
            return;
        };
        let Some(channel) = Channel::new(create.channel, create.confirmation_window) else {
            return;
        };
        let number = create.channel as u32;
        let session = Session::open(channel, &create, identity, &mut self.cx(out).0);
        self.sessions.insert(number, session);
        let created = CreateSessionResponse {
            version: Version::NEWEST.number(),
        };
        let created = Packet::CreateSessionResponse(created);
        say(&created, channel::SESSION, self.version, out);
    }

    /// It was not.
    pub(crate) fn not_logged_in(&mut self, refusal: &Refusal, out: &mut Outbound) {
        if self.login.take().is_some() {
            self.no_session(refusal::exception(refusal), refusal.to_string(), out);
        }
    }

    pub(crate) fn no_session(&mut self, code: i32, what: String, out: &mut Outbound) {
        let exception = Packet::Exception(Exception::to(None, code, what));
        say(&exception, channel::SESSION, self.version, out);
    }
}

fn say_control(packet: &Packet, version: Version, out: &mut Outbound) {
    say(packet, channel::CONTROL, version, out);
}
