// SPDX-License-Identifier: Apache-2.0
//! A producer on one node of a simulated cluster. It sends in bursts, and resends what has a duplicate id after a lost
//! connection.

use std::collections::BTreeMap;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{Command, Send, TransactionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConnectionId, Ticket, TransactionId, UploadId};
use hind_model::message::properties::{DUPLICATE_ID, GROUP_ID};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::protocol::UploadWindow;

use super::Hosts;
use super::model::{self, Fate, Model, Sent};
use super::places::{AUTO, BRIDGE_OUT, COLOURS, GROUPED, ORDERS, SORTED, TIGHT, TOPIC};
use super::session::{self, SESSION};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;
use crate::simulator::settings::LARGE_FROM;

/// The ticket of an upload's end. Any other ticket is the uid of a message plus one.
const UPLOADED: Ticket = Ticket(0);
/// The most requests without a reply.
const WINDOW: usize = 24;

#[derive(Debug, Default)]
pub(super) struct Producer {
    pub connection: Option<ConnectionId>,
    number: usize,
    node: usize,
    /// The messages of each request without a reply.
    pending: BTreeMap<Ticket, Vec<usize>>,
    /// The message whose body is being uploaded.
    uploading: Option<usize>,
    /// The messages to send again on the next connection.
    in_doubt: Vec<usize>,
    is_blocked: bool,
}

impl Producer {
    pub fn new(number: usize, node: usize) -> Self {
        Self {
            number,
            node,
            ..Self::default()
        }
    }

    /// Whether it waits for nothing from its broker.
    pub fn is_idle(&self) -> bool {
        self.pending.is_empty() && self.uploading.is_none()
    }

    /// Connects or sends. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts, model: &mut Model) -> u64 {
        let Some(id) = self.connection else {
            self.reconnect(hosts, model);
            return 30 * MILLISECOND;
        };
        if self.is_blocked || self.uploading.is_some() || self.pending.len() >= WINDOW {
            return hosts.random.between(1, 40) * MILLISECOND;
        }
        let commands = if hosts.layout.has_large_messages && hosts.random.chance(8) {
            self.upload(hosts, model)
        } else if hosts.layout.has_transactions && hosts.random.chance(25) {
            self.transaction(hosts, model)
        } else {
            let count = hosts.random.between(1, 5);
            let uids: Vec<_> = (0..count).map(|_| self.draw(hosts, model, true)).collect();
            let sends = uids.into_iter().map(|uid| self.confirmed(model, uid));
            sends.map(|it| Command::Send(SESSION, it)).collect()
        };
        hosts.submit(id, commands);
        match hosts.random.chance(80) {
            true => hosts.random.between(20_000, 400_000),
            false => hosts.random.between(5, 900) * MILLISECOND,
        }
    }

    fn reconnect(&mut self, hosts: &mut Hosts, model: &mut Model) {
        self.connection = session::open(hosts, self.node);
        let Some(id) = self.connection else { return };
        for uid in std::mem::take(&mut self.in_doubt) {
            model.messages[uid].is_resent = true;
            hosts.counters.hit("cluster.resent_by_client");
            let send = self.confirmed(model, uid);
            hosts.submit(id, vec![Command::Send(SESSION, send)]);
        }
    }

    /// Makes a new message.
    fn draw(&self, hosts: &mut Hosts, model: &mut Model, may_be_resent: bool) -> usize {
        let (layout, random) = (&hosts.layout, &mut hosts.random);
        let bridged = if layout.has_bridge && self.node == 0 {
            6
        } else {
            0
        };
        let address = random.weighted(&[
            (5, ORDERS),
            (2, TIGHT),
            (2, SORTED),
            (2, AUTO),
            (4, TOPIC),
            (bridged, BRIDGE_OUT),
            (3 * u64::from(layout.has_grouping), GROUPED),
        ]);
        let is_durable = random.chance(90);
        // An address that is deleted forgets its duplicate ids.
        let may_be_resent =
            may_be_resent && is_durable && address != AUTO && layout.keeps_all_ids();
        let sent = Sent {
            producer: self.number,
            node: self.node,
            address,
            colour: random.pick(&COLOURS),
            // New groups keep appearing, and each lasts through several faults.
            group: (address == GROUPED).then(|| model.messages.len() / 60 + random.index(4)),
            size: match layout.has_large_messages && random.chance(3) {
                true => random.between(LARGE_FROM - 200, LARGE_FROM + 200) as usize,
                false => random.index(300),
            },
            is_durable,
            has_duplicate_id: may_be_resent && random.chance(30),
            is_resent: false,
            is_commit_interrupted: false,
            fate: Fate::InDoubt,
            processes_ended: model.processes_ended,
        };
        let what = format_args!("sends {} to {address}", model.messages.len());
        hosts
            .trace
            .line(hosts.now, format_args!("to {}", self.node), what);
        model.send(layout, sent)
    }

    /// The send of a message with a request for its confirmation.
    fn confirmed(&mut self, model: &Model, uid: usize) -> Send {
        let ticket = Ticket(uid as u64 + 1);
        self.pending.insert(ticket, vec![uid]);
        Send {
            ticket: Some(ticket),
            ..send(model, uid)
        }
    }

    fn transaction(&mut self, hosts: &mut Hosts, model: &mut Model) -> Vec<Command> {
        let count = hosts.random.between(1, 10);
        let uids: Vec<_> = (0..count).map(|_| self.draw(hosts, model, false)).collect();
        let ticket = Ticket(uids[0] as u64 + 1);
        let id = TransactionId(ticket.0);
        let mut commands = vec![Command::Transaction(id, TransactionCommand::Begin(SESSION))];
        for uid in &uids {
            let send = Send {
                transaction: Some(id),
                ..send(model, *uid)
            };
            commands.push(Command::Send(SESSION, send));
        }
        let end = if hosts.random.chance(85) {
            self.pending.insert(ticket, uids);
            hosts.counters.hit("cluster.commit");
            TransactionCommand::Commit(Some(ticket))
        } else {
            for uid in uids {
                model.messages[uid].fate = Fate::Refused;
            }
            TransactionCommand::Rollback(None)
        };
        commands.push(Command::Transaction(id, end));
        commands
    }

    fn upload(&mut self, hosts: &mut Hosts, model: &mut Model) -> Vec<Command> {
        let uid = self.draw(hosts, model, false);
        let size = hosts.random.between(LARGE_FROM, 6 * LARGE_FROM) as usize;
        model.messages[uid].size = size;
        self.uploading = Some(uid);
        let send = send(model, uid);
        let mut window = UploadWindow::new(UploadId(uid as u64));
        vec![
            window.begin(SESSION, &send.message, send.routing, None),
            window.append(model::body(uid, size)),
            window.end(send.message.durable, UPLOADED),
        ]
    }

    /// Handles an event of its broker.
    pub fn event(
        &mut self,
        event: &Event,
        hosts: &mut Hosts,
        model: &mut Model,
    ) -> Result<(), Violation> {
        match event {
            Event::Done(UPLOADED) => self.send_uploaded(hosts, model),
            Event::Refused(Some(UPLOADED), _) => self.uploading = None,
            Event::Done(ticket) => self.conclude(*ticket, Fate::Confirmed, hosts, model),
            Event::Refused(_, Refusal::Stopping) | Event::Stopping => self.disconnect(hosts, model),
            Event::Refused(Some(ticket), refusal) if is_expected(refusal) => {
                self.conclude(*ticket, Fate::Refused, hosts, model);
            }
            Event::Refused(None, refusal) if is_expected(refusal) => {}
            // The rest of an upload whose beginning was refused.
            Event::Refused(None, Refusal::Unknown(_)) if self.uploading.is_some() => {}
            Event::Refused(_, refusal) => {
                let what = format!("node {} refuses a producer: {refusal}", self.node);
                return Err(Violation::new("refusal", what));
            }
            Event::Blocked(_) => self.is_blocked = true,
            Event::Unblocked => self.is_blocked = false,
            _ => {}
        }
        Ok(())
    }

    fn send_uploaded(&mut self, hosts: &mut Hosts, model: &Model) {
        if let (Some(uid), Some(id)) = (self.uploading.take(), self.connection) {
            let mut send = self.confirmed(model, uid);
            send.upload = Some(UploadId(uid as u64));
            std::sync::Arc::make_mut(&mut send.message).body = Bytes::new().into();
            hosts.submit(id, vec![Command::Send(SESSION, send)]);
        }
    }

    fn conclude(&mut self, ticket: Ticket, fate: Fate, hosts: &mut Hosts, model: &mut Model) {
        for uid in self.pending.remove(&ticket).unwrap_or_default() {
            let what = format_args!("{uid} is {fate:?}");
            hosts
                .trace
                .line(hosts.now, format_args!("to {}", self.node), what);
            let sent = &mut model.messages[uid];
            if fate == Fate::Confirmed || !sent.is_resent {
                // Otherwise the first attempt may have succeeded.
                sent.fate = fate;
            }
        }
    }

    /// Ends its connection, or learns that it has ended.
    pub fn disconnect(&mut self, hosts: &mut Hosts, model: &mut Model) {
        if let Some(id) = self.connection.take() {
            hosts.disconnect(id);
        }
        for uid in self.pending.values().filter(|it| it.len() > 1).flatten() {
            model.messages[*uid].is_commit_interrupted = true;
        }
        let unanswered = std::mem::take(&mut self.pending).into_values().flatten();
        (self.in_doubt).extend(unanswered.filter(|uid| model.messages[*uid].has_duplicate_id));
        (self.uploading, self.is_blocked) = (None, false);
    }
}

fn is_expected(refusal: &Refusal) -> bool {
    match refusal {
        Refusal::AddressFull(address) => &**address == TIGHT,
        Refusal::LimitReached(limit) => limit.contains("grouping handler"),
        Refusal::Incomplete => true,
        _ => false,
    }
}

fn send(model: &Model, uid: usize) -> Send {
    let sent = &model.messages[uid];
    let mut message = Message::new(
        sent.address.into(),
        Kind::Bytes,
        model::body(uid, sent.size),
    );
    let mut properties = PropertiesBuilder::default();
    properties.push("uid", Value::Long(uid as i64));
    properties.push("colour", Value::Text(sent.colour));
    if let Some(group) = sent.group {
        properties.push(GROUP_ID, Value::Text(&group.to_string()));
    }
    if sent.has_duplicate_id {
        properties.push(DUPLICATE_ID, Value::Text(&uid.to_string()));
    }
    message.properties = properties.finish();
    message.durable = sent.is_durable;
    let routing = match sent.address {
        TOPIC => RoutingType::Multicast,
        _ => RoutingType::Anycast,
    };
    session::send(message, routing)
}
