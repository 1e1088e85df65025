// SPDX-License-Identifier: Apache-2.0
//! The channels that exist without a session: pings and topology subscription (0), session creation (1) and the introduction of
//! cluster members (3).

use hind_model::command::Command;
use hind_model::event::Refusal;
use hind_model::id::Ticket;
use hind_model::protocol::{Login, Outbound};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use crate::channel::Channel;
use crate::cluster;
use crate::codec::packet::cluster::ClusterConnectReply;
use crate::codec::packet::connection::{Exception, code};
use crate::codec::packet::replication::BackupRegistrationFailed;
use crate::codec::packet::session::{CreateSession, CreateSessionResponse};
use crate::codec::packet::topology::CheckForFailoverReply;
use crate::codec::{Packet, Version, channel};
use crate::connection::Connection;
use crate::context::send_packet;
use crate::greeting;
use crate::refusal;
use crate::session::Session;
use crate::topology::Subscription;

/// The ticket of a login. No request of a session uses it.
pub(crate) const LOGIN: Ticket = Ticket(0);
/// The maximum number of sessions on one connection.
const SESSIONS_MAX: usize = 10_000;

impl Connection {
    /// Handles a packet on channel 0: a ping or a topology subscription.
    pub(crate) fn handle_control_channel(&mut self, now: Now, packet: &Packet, out: &mut Outbound) {
        match packet {
            Packet::Ping(ping) => {
                self.ttl.ping(now, ping);
                send_packet(packet, channel::CONTROL, self.version, out);
                self.each_session(out, Session::confirm_all);
            }
            Packet::AddMetadata(metadata) if greeting::is_greeting(metadata) => {
                let answer = greeting::packet(&self.node_id);
                send_packet(&answer, channel::CONTROL, self.version, out);
            }
            Packet::SubscribeTopology(subscribe) => {
                if let Some(version) = subscribe.client_version.0 {
                    self.version = Version::spoken_with(version);
                    self.has_version = true;
                }
                self.subscription = match subscribe.cluster_connection {
                    true => Subscription::Member,
                    false => Subscription::Client,
                };
                self.send_topology(now, out);
                if self.is_passive() {
                    self.disconnect_and_unblock(out);
                }
            }
            _ => {}
        }
    }

    /// Handles a packet on channel 1: session creation, reattachment or the failover check.
    pub(crate) fn handle_session_channel(&mut self, now: Now, packet: Packet, out: &mut Outbound) {
        self.closing.record_call(now.monotonic);
        if self.is_passive() || self.closing.has_begun() {
            // A reconnecting client calls here before it subscribes to the topology.
            return match packet {
                Packet::CheckForFailover(check) if check.node_id.is_none() => {
                    self.decline(now, out)
                }
                _ => self.disconnect_and_unblock(out),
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
        send_packet(&reply, channel::SESSION, self.version, out);
    }

    /// From 2.57 on, a client with credentials opens every connection with a failover check (its CONNECT). It tries its
    /// next address after a negative reply, but gives up after an exception.
    fn decline(&mut self, now: Now, out: &mut Outbound) {
        let knows_active = self.topology.as_ref().and_then(|it| it.redirect_target());
        if knows_active.is_some() && !self.closing.has_begun() {
            self.send_topology(now, out);
            // The client closes the connection. A disconnect could overtake the reply inside the client.
            return self.answer_failover_check(false, out);
        }
        // A client that is reconnecting leaves this address only for a redirect.
        self.answer_failover_check(false, out);
        self.disconnect(out);
    }

    /// Handles a packet on channel 3, from a cluster member.
    pub(crate) fn handle_cluster_channel(&mut self, packet: Packet, out: &mut Outbound) {
        match packet {
            Packet::ClusterConnect(connect) => {
                let credentials = Credentials {
                    user: Some(connect.user),
                    password: Some(connect.password),
                };
                let is_right = self.options.cluster_user.as_ref() == Some(&credentials);
                let guard = self.password_guard.as_ref();
                self.is_member = guard.map_or(is_right, |it| it.admits(&credentials, is_right));
                let authorized = self.is_member;
                let reply = Packet::ClusterConnectReply(ClusterConnectReply { authorized });
                send_packet(&reply, channel::CLUSTER, self.version, out);
            }
            Packet::NodeAnnounce(announced) if self.is_member => {
                let group = announced.scale_down_group_name.as_deref().map(Into::into);
                let node = cluster::node_from_announce(*announced);
                out.commands.push(match group {
                    Some(group) => Command::MeetInGroup(Box::new(node), group),
                    None => Command::Meet(node),
                });
            }
            Packet::BackupRegistration(_) => {
                /// Makes the backup look for another primary. Without a response it would wait forever.
                const ALREADY_REPLICATING: i32 = 2;
                let reply = BackupRegistrationFailed {
                    code: ALREADY_REPLICATING,
                };
                let reply = Packet::BackupRegistrationFailed(reply);
                send_packet(&reply, channel::CLUSTER, self.version, out);
            }
            Packet::QuorumVote(question) if self.is_member => {
                let topology = self.topology.as_ref();
                let members = topology.map_or(&[][..], |it| &it.members);
                if let Some(vote) = cluster::vote(&question, members) {
                    let reply = Packet::QuorumVoteReply(vote);
                    send_packet(&reply, channel::CLUSTER, self.version, out);
                }
            }
            _ => {}
        }
    }

    fn create_session(&mut self, mut create: Box<CreateSession>, out: &mut Outbound) {
        if !Version::is_admitted(create.version) {
            let text = format!(
                "AMQ229010: Server and client versions incompatible: the client uses protocol version {}, and the broker supports {} to {}",
                create.version,
                Version::OLDEST.number(),
                Version::NEWEST.number()
            );
            return self.refuse_session(code::INCOMPATIBLE_CLIENT_SERVER_VERSIONS, text, out);
        }
        // A client that recreates a session after a reconnect names the broker's version here, not its own.
        if !std::mem::replace(&mut self.has_version, true) {
            self.version = Version::spoken_with(create.version);
        }
        let is_free = u32::try_from(create.channel)
            .is_ok_and(|channel| !self.sessions.contains_key(&channel));
        if !is_free || Channel::new(create.channel, -1).is_none() {
            let text = format!(
                "Cannot create a session on channel {}: the channel id is in use or invalid",
                create.channel
            );
            return self.refuse_session(code::ILLEGAL_STATE, text, out);
        }
        if self.sessions.len() >= SESSIONS_MAX {
            let text = format!(
                "Cannot create a session: the connection has reached its limit of {SESSIONS_MAX} sessions. Close unused sessions, or open another connection."
            );
            return self.refuse_session(code::ILLEGAL_STATE, text, out);
        }
        let credentials = Credentials {
            user: create.username.clone(),
            password: create.password.take(),
        };
        self.is_member_login = self.options.cluster_user.as_ref() == Some(&credentials);
        out.login = Some(Login {
            credentials,
            exchanged: None,
            takes_over: None,
            ticket: LOGIN,
        });
        self.login = Some(create);
    }

    /// The pending login has succeeded: opens the session.
    pub(crate) fn logged_in(&mut self, identity: Identity, out: &mut Outbound) {
        let Some(create) = self.login.take() else {
            return;
        };
        let Some(channel) = Channel::new(create.channel, create.confirmation_window) else {
            return;
        };
        let number = create.channel as u32;
        let mut session = Session::open(channel, &create, identity, &mut self.cx(out).0);
        session.login_expiry = self.expiries.for_new_session();
        self.sessions.insert(number, session);
        let created = CreateSessionResponse {
            version: Version::NEWEST.number(),
        };
        let created = Packet::CreateSessionResponse(created);
        send_packet(&created, channel::SESSION, self.version, out);
    }

    /// The pending login has failed.
    pub(crate) fn login_refused(&mut self, refusal: &Refusal, out: &mut Outbound) {
        if self.login.take().is_some() {
            self.refuse_session(refusal::exception(refusal), refusal.to_string(), out);
        }
    }

    pub(crate) fn refuse_session(&mut self, code: i32, text: String, out: &mut Outbound) {
        let exception = Packet::Exception(Exception::to(None, code, text));
        send_packet(&exception, channel::SESSION, self.version, out);
    }
}
