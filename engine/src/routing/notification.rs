// SPDX-License-Identifier: Apache-2.0
//! Management notifications: messages about broker events, sent to `management-notification-address` (manual, chapter
//! Management).

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::security::permissions::Permission;
use hind_model::settings::DivertDeployment;

use super::{Router, Target};
use crate::audit::AuditLogger;
use crate::audit_log::audit;
use crate::clients::Clients;
use crate::cluster::notification::{BINDING_UPDATED, CONSUMER_CREATED, TYPE, fqqn};
use crate::cluster::outbound::cluster_name;
use crate::keys::ConsumerKey;
use crate::notice::Notice;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::facts::{Binding, Subscriber};
use crate::turn::Turn;

/// The acceptor factory class by which management consoles recognise a TCP acceptor.
pub(crate) const FACTORY: &str =
    "org.apache.activemq.artemis.core.remoting.impl.netty.NettyAcceptorFactory";
const TIMESTAMP: &str = "_AMQ_NotifTimestamp";

impl Router<'_> {
    /// Sends `BINDING_ADDED` or `BINDING_REMOVED`.
    pub(super) fn notify_of_binding(&mut self, queue: &Binding, added: bool, turn: &mut Turn<'_>) {
        let Some(to) = self.store.notification_address() else {
            return;
        };
        let mut properties = queue_properties(self.store, queue, false, &queue.record.filter);
        let number = i64::try_from(queue.record.id.0).unwrap_or(i64::MAX);
        properties.push("_AMQ_Binding_ID", Value::Long(number));
        if added {
            properties.push("_AMQ_Binding_Type", Value::Int(0));
        } else if queue.record.filter.is_empty() {
            properties.push("_AMQ_FilterString", Value::Null);
        }
        let kind = if added {
            "BINDING_ADDED"
        } else {
            "BINDING_REMOVED"
        };
        self.notify(to, kind, properties, turn);
    }

    /// Sends `BINDING_UPDATED` for a queue that has another filter.
    pub(super) fn notify_of_filter(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        let queue = Binding::of(self.store.state(), id);
        if let (Some(to), Some(queue)) = (self.store.notification_address(), queue) {
            let properties = queue_properties(self.store, &queue, false, &queue.record.filter);
            self.notify(to, BINDING_UPDATED, properties, turn);
        }
    }

    /// Sends `BINDING_ADDED` for a new divert. Artemis reports neither the diverts of its start nor the removal of one.
    pub(crate) fn notify_of_divert(&mut self, divert: &DivertDeployment, turn: &mut Turn<'_>) {
        let Some(to) = self.store.notification_address() else {
            return;
        };
        let routing_name = divert.routing_name.as_ref().unwrap_or(&divert.name);
        let number = i64::try_from(self.store.new_id(turn)).unwrap_or(i64::MAX);
        let mut properties =
            binding_properties(&divert.address, routing_name, &divert.name, &divert.filter);
        properties.push("_AMQ_Binding_ID", Value::Long(number));
        properties.push("_AMQ_Binding_Type", Value::Int(2));
        self.notify(to, "BINDING_ADDED", properties, turn);
    }

    /// Sends `CONSUMER_CREATED` or `CONSUMER_CLOSED`.
    pub(super) fn notify_of_consumer(
        &mut self,
        (client, id): ConsumerKey,
        consumer: &Subscriber,
        kind: &str,
        turn: &mut Turn<'_>,
    ) {
        let Some(to) = self.store.notification_address() else {
            return;
        };
        // Artemis shows an FQQN only in these cases, and programs filter on the address.
        let shows_fqqn = match self.clients.get(client).map(|it| it.facts.protocol) {
            Some("AMQP") => false,
            Some("STOMP") => true,
            _ => consumer.queue.record.routing == RoutingType::Anycast,
        };
        let is_qualified = consumer.is_qualified && kind == CONSUMER_CREATED && shows_fqqn;
        let mut properties = queue_properties(
            self.store,
            &consumer.queue,
            is_qualified,
            &consumer.selector,
        );
        let count = i32::try_from(consumer.consumers).unwrap_or(i32::MAX);
        let number = i64::try_from(id.0).unwrap_or(i64::MAX);
        properties.push("_AMQ_ConsumerCount", Value::Int(count));
        properties.push("_AMQ_ConsumerName", Value::Long(number));
        add_client_properties(self.clients, client, consumer.session, &mut properties);
        if kind == CONSUMER_CREATED {
            properties.push("_AMQ_CertSubjectDN", Value::Text("unavailable"));
        } else if consumer.selector.is_empty() {
            properties.push("_AMQ_FilterString", Value::Null);
        }
        self.notify(to, kind, properties, turn);
    }

    /// Sends `SESSION_CREATED` after a session has opened, or `SESSION_CLOSED` before it is removed.
    pub(crate) fn notify_of_session(
        &mut self,
        client: ConnectionId,
        session: SessionId,
        opened: bool,
        turn: &mut Turn<'_>,
    ) {
        let to = self.store.notification_address();
        let Some(to) = to.filter(|_| !self.clients.role(client).is_outgoing()) else {
            return;
        };
        let mut properties = PropertiesBuilder::default();
        let address = &self.store.settings().management.notification_address;
        properties.push("_AMQ_Address", Value::Text(address));
        properties.push("_AMQ_Distance", Value::Int(0));
        properties.push("_AMQ_ConnectionName", Value::Text(&client.to_string()));
        let connection = self.clients.get(client);
        let protocol = connection.map_or("", |it| it.facts.protocol);
        properties.push("_AMQ_Protocol_Name", Value::Text(protocol));
        add_client_properties(self.clients, client, session, &mut properties);
        let kind = if opened {
            "SESSION_CREATED"
        } else {
            "SESSION_CLOSED"
        };
        self.notify(to, kind, properties, turn);
    }

    /// Audits a denied permission, and sends `SECURITY_PERMISSION_VIOLATION`.
    pub(super) fn notify_of_denied(
        &mut self,
        user: &str,
        permission: Permission,
        address: &str,
        turn: &mut Turn<'_>,
    ) {
        if self.store.settings().audit.base {
            let text = format!(
                "AMQ601264: User {user} gets security check failure, reason = AMQ229032: User: {user} does not have \
                 permission='{permission}' on address {address}"
            );
            turn.notices.push(Notice::Audit(AuditLogger::Base, text));
        }
        let Some(to) = self.store.notification_address() else {
            return;
        };
        let mut properties = PropertiesBuilder::default();
        properties.push("_AMQ_Address", Value::Text(address));
        properties.push("_AMQ_CheckType", Value::Text(permission.name()));
        properties.push("_AMQ_User", Value::Text(user));
        self.notify(to, "SECURITY_PERMISSION_VIOLATION", properties, turn);
    }

    /// Audits a failed login, and sends `SECURITY_AUTHENTICATION_VIOLATION`.
    pub(crate) fn notify_of_failed_login(
        &mut self,
        client: ConnectionId,
        user: Option<&str>,
        turn: &mut Turn<'_>,
    ) {
        let what = || {
            let refusal = Refusal::NotAuthenticated {
                user: user.map(str::to_owned),
                subject: None,
            };
            format!("failed authentication on connection {client}, reason: {refusal}")
        };
        audit(
            self.store,
            self.clients,
            AuditLogger::Resource,
            601_716,
            client,
            what,
            turn,
        );
        let Some(to) = self.store.notification_address() else {
            return;
        };
        let remote = self.clients.get(client).map(|of| of.facts.remote());
        let mut properties = PropertiesBuilder::default();
        properties.push("_AMQ_User", user.map_or(Value::Null, Value::Text));
        properties.push("_AMQ_CertSubjectDN", Value::Text("unavailable"));
        let remote = remote.as_deref().unwrap_or("null");
        properties.push("_AMQ_RemoteAddress", Value::Text(remote));
        self.notify(to, "SECURITY_AUTHENTICATION_VIOLATION", properties, turn);
    }

    /// Sends `ACCEPTOR_STARTED` or `ACCEPTOR_STOPPED` for the configured acceptor with index `place`.
    pub(crate) fn notify_of_acceptor(&mut self, place: usize, started: bool, turn: &mut Turn<'_>) {
        let acceptors = &self.store.settings().management.acceptors;
        let (Some(to), Some(acceptor)) = (self.store.notification_address(), acceptors.get(place))
        else {
            return;
        };
        let parameter = |name| acceptor.parameters.get(name).map_or("", String::as_str);
        let mut properties = PropertiesBuilder::default();
        properties.push("factory", Value::Text(FACTORY));
        properties.push("host", Value::Text(parameter("host")));
        let port = parameter("port").parse().unwrap_or_default();
        properties.push("port", Value::Int(port));
        let kind = if started {
            "ACCEPTOR_STARTED"
        } else {
            "ACCEPTOR_STOPPED"
        };
        self.notify(to, kind, properties, turn);
    }

    /// Sends a notification about the start or stop of a bridge, cluster connection or broadcast group.
    pub(crate) fn notify_of_component(&mut self, kind: &str, name: &str, turn: &mut Turn<'_>) {
        if let Some(to) = self.store.notification_address() {
            let mut properties = PropertiesBuilder::default();
            properties.push("name", Value::Text(name));
            self.notify(to, kind, properties, turn);
        }
    }

    /// Sends `CONSUMER_SLOW`.
    pub(crate) fn notify_of_slow_consumer(
        &mut self,
        (client, id): ConsumerKey,
        queue: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let (Some(to), Some(queue)) = (self.store.notification_address(), self.store.queue(queue))
        else {
            return;
        };
        let Some(consumer) = queue.consumers().get(&(client, id)) else {
            return;
        };
        let count = i32::try_from(queue.consumers().len()).unwrap_or(i32::MAX);
        let number = i64::try_from(id.0).unwrap_or(i64::MAX);
        let mut properties = PropertiesBuilder::default();
        properties.push("_AMQ_ConsumerCount", Value::Int(count));
        properties.push("_AMQ_Address", Value::Text(queue.address_name()));
        properties.push("_AMQ_ConnectionName", Value::Text(&client.to_string()));
        properties.push("_AMQ_ConsumerName", Value::Long(number));
        add_client_properties(self.clients, client, consumer.session, &mut properties);
        self.notify(to, "CONSUMER_SLOW", properties, turn);
    }

    pub(super) fn notify(
        &mut self,
        address: AddressId,
        kind: &str,
        mut properties: PropertiesBuilder,
        turn: &mut Turn<'_>,
    ) {
        let wall = turn.wall();
        properties.push(TYPE, Value::Text(kind));
        let now = i64::try_from(wall.stamp()).unwrap_or(i64::MAX);
        properties.push(TIMESTAMP, Value::Long(now));
        let name = self
            .store
            .settings()
            .management
            .notification_address
            .clone();
        let mut message = Message::new(name, Kind::Default, Bytes::from_static(&[0; 4]));
        message.priority = 0;
        message.timestamp = wall.stamp();
        message.properties = properties.finish();
        let plan = self.plan_own(message, Target::address(address), turn);
        self.commit(plan, Change::new(None, false), turn);
    }
}

/// The properties that notifications about a queue have in common. `filter` is the queue's, or a consumer's selector.
fn queue_properties(
    store: &Store,
    queue: &Binding,
    is_qualified: bool,
    filter: &str,
) -> PropertiesBuilder {
    let cluster_name = cluster_name(store, &queue.record.name);
    let qualified = is_qualified.then(|| fqqn(&queue.address, &queue.record.name));
    let address = qualified.as_deref().unwrap_or(&queue.address);
    binding_properties(address, queue.routing_name(), &cluster_name, filter)
}

fn binding_properties(
    address: &str,
    routing_name: &str,
    cluster_name: &str,
    filter: &str,
) -> PropertiesBuilder {
    let mut properties = PropertiesBuilder::default();
    properties.push("_AMQ_Address", Value::Text(address));
    properties.push("_AMQ_RoutingName", Value::Text(routing_name));
    properties.push("_AMQ_ClusterName", Value::Text(cluster_name));
    properties.push("_AMQ_Distance", Value::Int(0));
    if !filter.is_empty() {
        properties.push("_AMQ_FilterString", Value::Text(filter));
    }
    properties
}

fn add_client_properties(
    clients: &Clients,
    client: ConnectionId,
    id: SessionId,
    properties: &mut PropertiesBuilder,
) {
    let Some(of) = clients.get(client) else {
        return;
    };
    let name = format!("{client}-{id}");
    properties.push("_AMQ_SessionName", Value::Text(&name));
    properties.push("_AMQ_RemoteAddress", Value::Text(&of.facts.remote()));
    if let Some(session) = of.sessions.get(&id) {
        let user = Value::Text(&session.identity.user);
        properties.push(
            "_AMQ_User",
            session.given_name.as_deref().map_or(user, Value::Text),
        );
        properties.push("_AMQ_ValidatedUser", user);
        if let Some(client_id) = &session.client_id {
            properties.push("_AMQ_Client_ID", Value::Text(client_id));
        }
    }
}
