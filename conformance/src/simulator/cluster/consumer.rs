// SPDX-License-Identifier: Apache-2.0
//! A consumer of one queue on one node of a simulated cluster. It comes and goes, and leaves deliveries unacknowledged.

use std::collections::{BTreeMap, VecDeque};

use bytes::BytesMut;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::{
    Command, ConsumerCommand, Credit, Deliveries, DownloadCommand, DownloadOpen, Outcome,
    ResourceCommand, Settle, Subscription,
};
use hind_model::event::{Delivery, Event, Refusal};
use hind_model::id::{ConnectionId, DeliveryId, DownloadId, Ticket};
use hind_model::message::Value;

use super::Hosts;
use super::model::{self, Arrival, Model};
use super::places::{self, AUTO, COLOURS, SORTED, Stage};
use super::session::{self, CONSUMER, SESSION};
use crate::simulator::check::Violation;
use crate::simulator::clock::MILLISECOND;

/// The tickets of creating, consuming from and deleting the queue. Acknowledgements have higher ones.
const CREATED: Ticket = Ticket(0);
const OPENED: Ticket = Ticket(1);
const DELETED: Ticket = Ticket(2);

/// What a consumer is to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Duty {
    /// Come and go at random.
    Roam,
    /// Stay, and acknowledge everything.
    Drain,
    /// Stay away.
    Leave,
}

#[derive(Debug)]
pub(super) struct Consumer {
    pub connection: Option<ConnectionId>,
    pub place: usize,
    pub node: usize,
    pub duty: Duty,
    /// The broker has confirmed the consumer.
    pub is_open: bool,
    /// It acknowledges nothing on this connection.
    is_stalled: bool,
    colour: Option<&'static str>,
    /// The large bodies that are being read, by delivery.
    downloads: BTreeMap<DeliveryId, (Arrival, BytesMut)>,
    /// The acknowledgements without a reply, oldest first.
    acknowledged: VecDeque<(Ticket, Arrival)>,
}

impl Consumer {
    pub fn new(place: usize, node: usize) -> Self {
        Self {
            connection: None,
            place,
            node,
            duty: Duty::Roam,
            is_open: false,
            is_stalled: false,
            colour: None,
            downloads: BTreeMap::new(),
            acknowledged: VecDeque::new(),
        }
    }

    /// Whether it waits for nothing from its broker.
    pub fn is_idle(&self) -> bool {
        self.downloads.is_empty() && self.acknowledged.is_empty()
    }

    /// Whether its queue exists, or is for it to create.
    pub fn has_queue(&self, hosts: &Hosts, model: &Model) -> bool {
        let place = &model.places[self.place];
        if place.node.is_none_or(|it| it == self.node) {
            return place.stage != Stage::Deleted;
        }
        let broker = (hosts.node(self.node)).filter(|_| place.stage != Stage::Planned);
        broker.is_some_and(|it| it.engine().state().queues.named(&place.queue).is_some())
    }

    /// Connects or disconnects. Returns the nanoseconds until its next step.
    pub fn step(&mut self, hosts: &mut Hosts, model: &mut Model) -> u64 {
        let is_roaming = self.duty == Duty::Roam;
        match self.connection {
            Some(_) if is_roaming => {
                self.disconnect(hosts);
                let place = &mut model.places[self.place];
                // The queues of a federated address share a link, which may end with a deleted one.
                let is_federated = hosts.layout.sites.is_some();
                let is_on_one_node =
                    place.is_subscription() && place.node != hosts.layout.leaver && !is_federated;
                if is_on_one_node && place.stage == Stage::Known && hosts.random.chance(8) {
                    place.stage = Stage::Deleting;
                }
            }
            None if self.duty != Duty::Leave
                && self.has_queue(hosts, model)
                && (!is_roaming || hosts.random.chance(60)) =>
            {
                self.connect(hosts, model);
            }
            _ => {}
        }
        match is_roaming {
            true => hosts.random.pick(&[2, 50, 400, 1_500, 1_500]) * MILLISECOND,
            false => 100 * MILLISECOND,
        }
    }

    fn connect(&mut self, hosts: &mut Hosts, model: &Model) {
        self.connection = session::open(hosts, self.node);
        let Some(id) = self.connection else { return };
        let (place, random) = (&model.places[self.place], &mut hosts.random);
        let is_roaming = self.duty == Duty::Roam;
        self.is_stalled = is_roaming && random.chance(15);
        self.colour = (is_roaming && place.address == SORTED).then(|| random.pick(&COLOURS));
        let mut open = session::consumer(&place.queue, random.pick(&[1, 5, 50]), OPENED);
        open.selector = places::selector(self.colour);
        if place.address == AUTO {
            (open.routing, open.subscription) =
                (Some(RoutingType::Anycast), Subscription::Temporary);
        }
        let commands = match place.stage {
            Stage::Planned => {
                let (names, filter) = (
                    (place.address, &*place.queue),
                    places::selector(place.colour),
                );
                let create = session::create_queue(names, RoutingType::Multicast, filter, CREATED);
                vec![create, session::consume(open)]
            }
            Stage::Created | Stage::Known => vec![session::consume(open)],
            Stage::Deleting | Stage::Deleted => {
                let queue = place.queue.clone();
                vec![Command::Resource(
                    SESSION,
                    ResourceCommand::DeleteQueue { queue },
                    DELETED,
                )]
            }
        };
        let (queue, stage, colour) = (&place.queue, place.stage, self.colour);
        self.note(
            hosts,
            format_args!("comes to {queue} ({stage:?}) for {colour:?}"),
        );
        hosts.submit(id, commands);
    }

    /// Ends its connection, or learns that it has ended.
    pub fn disconnect(&mut self, hosts: &mut Hosts) {
        if let Some(id) = self.connection.take() {
            self.note(hosts, format_args!("leaves place {}", self.place));
            hosts.disconnect(id);
        }
        self.is_open = false;
        self.downloads.clear();
        self.acknowledged.clear();
    }

    /// Handles an event of its broker.
    pub fn event(
        &mut self,
        event: &Event,
        hosts: &mut Hosts,
        model: &mut Model,
    ) -> Result<(), Violation> {
        match event {
            Event::Done(CREATED) => model.places[self.place].stage = Stage::Created,
            Event::Done(OPENED) => self.is_open = true,
            Event::Done(DELETED) | Event::Refused(Some(DELETED), Refusal::QueueMissing(_)) => {
                model.places[self.place].stage = Stage::Deleted;
                hosts.counters.hit("cluster.unsubscribed");
                self.disconnect(hosts);
            }
            Event::Done(ticket) => {
                let at = self.acknowledged.iter().position(|(it, _)| it == ticket);
                let (_, arrival) = (at.and_then(|at| self.acknowledged.remove(at)))
                    .expect("a reply has the ticket of a request");
                self.note(hosts, format_args!("has consumed {}", arrival.uid));
                model.consume(arrival)?;
            }
            Event::Deliver(delivery) => self.receive(delivery, hosts, model)?,
            Event::Window(id, window) => self.window(DeliveryId(id.0), window, hosts, model)?,
            // The broker may still be closing its previous connection.
            Event::Refused(Some(DELETED), Refusal::QueueInUse(_))
            | Event::Refused(_, Refusal::Stopping)
            | Event::Stopping => self.disconnect(hosts),
            Event::Refused(..) | Event::Detached(..) | Event::DownloadFailed(_) => {
                let queue = &model.places[self.place].queue;
                let what = format!(
                    "the consumer of {queue} on node {} gets {event:?}",
                    self.node
                );
                return Err(Violation::new("refusal", what));
            }
            _ => {}
        }
        Ok(())
    }

    fn receive(
        &mut self,
        delivery: &Delivery,
        hosts: &mut Hosts,
        model: &mut Model,
    ) -> Result<(), Violation> {
        let message = &delivery.message;
        let uid = message.carries("uid").and_then(|it| it.as_integer());
        let arrival = Arrival {
            uid: uid.map_or(usize::MAX, |it| it as usize),
            place: self.place,
            node: self.node,
            id: message.id,
        };
        let (uid, queue) = (arrival.uid, &model.places[self.place].queue);
        self.note(
            hosts,
            format_args!("gets {uid} from {queue} as {}", message.id),
        );
        let is_first = model.deliver(arrival)?;
        let sent = &model.messages[uid];
        if message.durable != sent.is_durable
            || message.carries("colour") != Some(Value::Text(sent.colour))
            || self.colour.is_some_and(|it| it != sent.colour)
        {
            let what = format!("arrived as {message:?}");
            return Err(model.violation("content", uid, self.place, &what));
        }
        if is_first && sent.node != self.node {
            count_crossing(hosts, model, arrival, message.body.large().is_some());
        }
        hosts
            .counters
            .add("cluster.redelivered", (!is_first).into());
        let Some(body) = message.body.large() else {
            let body = message.body.inline().expect("it is not large");
            return self.complete(delivery.delivery, arrival, body, hosts, model);
        };
        let (consumer, delivery) = (CONSUMER, delivery.delivery);
        self.downloads.insert(delivery, (arrival, BytesMut::new()));
        let open = DownloadCommand::Open(DownloadOpen {
            body,
            consumer,
            delivery,
        });
        let commands = [open, DownloadCommand::Next];
        let commands = commands.map(|it| Command::Download(DownloadId(delivery.0), it));
        self.submit(hosts, commands.into());
        Ok(())
    }

    fn window(
        &mut self,
        delivery: DeliveryId,
        window: &[u8],
        hosts: &mut Hosts,
        model: &mut Model,
    ) -> Result<(), Violation> {
        let download = self.downloads.remove(&delivery);
        let (arrival, mut body) = download.expect("a window belongs to a download");
        body.extend_from_slice(window);
        if body.len() >= model.messages[arrival.uid].size {
            return self.complete(delivery, arrival, &body, hosts, model);
        }
        self.downloads.insert(delivery, (arrival, body));
        let next = Command::Download(DownloadId(delivery.0), DownloadCommand::Next);
        self.submit(hosts, vec![next]);
        Ok(())
    }

    /// Checks the whole body, and acknowledges the delivery.
    fn complete(
        &mut self,
        delivery: DeliveryId,
        arrival: Arrival,
        body: &[u8],
        hosts: &mut Hosts,
        model: &mut Model,
    ) -> Result<(), Violation> {
        if body != model::body(arrival.uid, model.messages[arrival.uid].size) {
            let what = format!("has another body of {} bytes", body.len());
            return Err(model.violation("content", arrival.uid, self.place, &what));
        }
        if self.is_stalled {
            return Ok(());
        }
        let ticket = Ticket(DELETED.0 + 1 + delivery.0);
        self.acknowledged.push_back((ticket, arrival));
        model.acknowledge(arrival);
        let settle = ConsumerCommand::Settle(Settle {
            deliveries: Deliveries::One(delivery),
            outcome: Outcome::Accepted,
            transaction: None,
            ticket: Some(ticket),
        });
        let commands = [settle, ConsumerCommand::Credit(Credit::messages(1))];
        self.submit(
            hosts,
            commands.map(|it| Command::Consumer(CONSUMER, it)).into(),
        );
        Ok(())
    }

    fn submit(&self, hosts: &mut Hosts, commands: Vec<Command>) {
        if let Some(id) = self.connection {
            hosts.submit(id, commands);
        }
    }

    fn note(&self, hosts: &mut Hosts, what: std::fmt::Arguments<'_>) {
        hosts
            .trace
            .line(hosts.now, format_args!("from {}", self.node), what);
    }
}

/// Counts a message that has arrived on another node than it was sent to.
fn count_crossing(hosts: &mut Hosts, model: &Model, arrival: Arrival, is_large: bool) {
    use hind_model::ha::cluster::MessageLoadBalancing::OffWithRedistribution;
    let (sent, layout) = (&model.messages[arrival.uid], &hosts.layout);
    let is_two_hops = layout.is_chain() && sent.node.abs_diff(arrival.node) == 2;
    hosts.counters.hit(match sent.address {
        places::BRIDGE_OUT => "crossed.by_bridge",
        _ if is_two_hops => "crossed.two_hops",
        places::TOPIC => "crossed.to_subscription",
        places::GROUPED => "crossed.to_group",
        _ if layout.balancing == OffWithRedistribution => "crossed.by_redistribution",
        _ => "crossed.to_queue",
    });
    hosts.counters.add("cluster.large_crossed", is_large.into());
}
