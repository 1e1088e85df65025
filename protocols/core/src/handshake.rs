// SPDX-License-Identifier: Apache-2.0
//! The channels that exist without a session: pings and topology subscription (0), session creation (1) and the introduction of
//! cluster members (3).

use hind_model::command::Command;
use hind_model::protocol::Outbound;
use hind_model::run;
use hind_model::security::rights::PeerRole;
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::Now;

use crate::channel::Channel;
use crate::cluster;
use crate::codec::connect::{self, Plain};
use crate::codec::packet::cluster::ClusterConnectReply;
use crate::codec::packet::connection::{Exception, code};
use crate::codec::packet::replication::BackupRegistrationFailed;
use crate::codec::packet::session::{CreateSession, CreateSessionResponse};
use crate::codec::packet::topology::{CheckForFailover, CheckForFailoverReply};
use crate::codec::{Frame, Malformed, Packet, Version, channel};
use crate::connection::Connection;
use crate::context::send_packet;
use crate::greeting;
use crate::login::Pending;
use crate::session::Session;
use crate::topology::Subscription;

/// The maximum number of sessions on one connection.
const SESSIONS_MAX: usize = 10_000;

impl Connection {
    /// Handles a packet on channel 0: a ping or a topology subscription.
    pub(crate) fn handle_control_channel(&mut self, now: Now, packet: &Packet, out: &mut Outbound) {
        match packet {
            Packet::Ping(ping) => {
                self.ttl.ping(now, ping);
                self.has_pinged = true;
                send_packet(packet, channel::CONTROL, self.version, out);
                self.each_session(out, Session::confirm_all);
            }
            Packet::AddMetadata(metadata) if greeting::is_greeting(metadata) => {
                let answer = greeting::packet(&self.node_id);
                send_packet(&answer, channel::CONTROL, self.version, out);
                if metadata.data == greeting::TRANSFERS {
                    let agreement = greeting::metadata(greeting::TRANSFERS, String::new());
                    send_packet(&agreement, channel::CONTROL, self.version, out);
                }
            }
            Packet::AddMetadata(metadata) if metadata.key == run::KEY => {
                self.run_metadata(metadata, out);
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
                if self.must_log_in() {
                    return self.send_placeholder(out);
                }
                self.send_topology(now, out);
                if self.is_passive() {
                    self.disconnect_and_unblock(out);
                }
            }
            _ => {}
        }
    }

    /// Handles a packet on channel 1: session creation, reattachment or the failover check.
    pub(crate) fn handle_session_channel(
        &mut self,
        now: Now,
        frame: &Frame,
        out: &mut Outbound,
    ) -> Result<(), Malformed> {
        self.closing.record_call(now.monotonic);
        let sends_away = self.sends_away();
        match Packet::decode(frame, self.version)? {
            Packet::CheckForFailover(check) => {
                let is_checked = self.before_login.hides_topology && !sends_away;
                let credentials = connect::credentials(frame)?;
                // The clients that send credentials here never ask to reattach.
                self.may_be_reattached &= credentials.is_none();
                // The federation of Artemis 2.57 sends empty credentials here, and its real ones with the session.
                match credentials.filter(|it| *it != Plain::default()) {
                    Some(Plain { user, password }) if is_checked && !self.has_connected => {
                        self.log_in(Pending::Connect(check), Credentials { user, password }, out);
                    }
                    _ => self.check_for_failover(now, &check, out),
                }
            }
            _ if sends_away => self.disconnect_and_unblock(out),
            Packet::CreateSession(create) => self.create_session(create, out),
            Packet::ReattachSession(wanted) => self.reattach(wanted, out),
            _ => {}
        }
        Ok(())
    }

    /// Answers a failover check, which a reconnecting client makes before it subscribes to the topology.
    pub(crate) fn check_for_failover(
        &mut self,
        now: Now,
        check: &CheckForFailover,
        out: &mut Outbound,
    ) {
        match (self.sends_away(), &check.node_id) {
            (false, _) => self.answer_failover_check(true, out),
            (true, None) => self.decline(now, out),
            (true, Some(_)) => self.disconnect_and_unblock(out),
        }
    }

    /// Whether this broker answers a call by disconnecting the client. A passive broker names the active one only after a login.
    fn sends_away(&self) -> bool {
        self.closing.has_begun() || self.is_passive() && !self.must_log_in()
    }

    pub(crate) fn answer_failover_check(&self, ok_to_failover: bool, out: &mut Outbound) {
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
                let credentials = self.resolved(Credentials {
                    user: Some(connect.user),
                    password: Some(connect.password),
                });
                let is_right = self.options.cluster_user.as_ref() == Some(&credentials);
                let guard = self.password_guard.as_ref();
                self.is_member = guard.map_or(is_right, |it| it.admits(&credentials, is_right));
                let authorized = self.is_member;
                self.has_cluster_login = authorized;
                if authorized {
                    self.reveal_topology(self.read_at, out);
                }
                if self.is_passive() && self.subscription != Subscription::None && authorized {
                    // A reply would make the member take this broker for the active one.
                    return self.disconnect_and_unblock(out);
                }
                let reply = Packet::ClusterConnectReply(ClusterConnectReply { authorized });
                if authorized {
                    return self.confirm_login((reply, channel::CLUSTER), None, out);
                }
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
        self.log_in(Pending::Session(create), credentials, out);
    }

    /// The pending login has succeeded: opens the session.
    pub(crate) fn logged_in(&mut self, identity: Identity, out: &mut Outbound) {
        let Some(Pending::Session(create)) = self.login.take() else {
            return;
        };
        let Some(channel) = Channel::new(create.channel, create.confirmation_window) else {
            return;
        };
        let number = create.channel as u32;
        // Before the response, so that the client knows the backup as soon as it has a session.
        self.reveal_topology(self.read_at, out);
        let known_as = self.offer_reattachment(&create.name, out);
        let user = (!identity.is_member && !self.is_member).then(|| identity.user.clone());
        let mut session = Session::open(channel, &create, identity, &mut self.cx(out).0);
        session.known_as = known_as;
        session.login_expiry = self.expiries.for_new_session();
        if self.has_cluster_login || self.subscription == Subscription::Member {
            out.commands
                .push(Command::Peer(session.id(), PeerRole::Cluster));
        }
        self.sessions.insert(number, session);
        let created = CreateSessionResponse {
            version: Version::NEWEST.number(),
        };
        let created = Packet::CreateSessionResponse(created);
        self.confirm_login((created, channel::SESSION), user, out);
    }

    pub(crate) fn refuse_session(&mut self, code: i32, text: String, out: &mut Outbound) {
        let exception = Packet::Exception(Exception::to(None, code, text));
        send_packet(&exception, channel::SESSION, self.version, out);
    }
}
