// SPDX-License-Identifier: Apache-2.0
//! The state of a simulated MQTT client: its connection, and the session state that outlives it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::known::Known;
use super::model::Origin;
use super::packet::{self, Connect, Decoder, Version};
use super::subscription::SubscriptionId;
use super::will::{self, Will};
use super::{CLIENTS, KEEP_ALIVE, MqttModel, NEVER, TopicGroup};
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{
    ConnectionNumber, Fate, Message, PlaceId, Sending, Shade, Uid,
};
use crate::simulator::network::{End, LinkId};

/// The place of every topic that only MQTT clients use.
pub const ELSEWHERE: PlaceId = PlaceId(usize::MAX);

/// The state of the client's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Stage {
    /// Not connected.
    Away,
    /// CONNECT was sent; ends with CONNACK.
    Connecting,
    /// The client may send any packet.
    Connected,
    /// DISCONNECT was sent, or came; ends with the end of the link.
    Leaving,
}

/// An outgoing QoS 1 or 2 message whose exchange is incomplete.
#[derive(Clone, Debug)]
pub(super) struct Outgoing {
    pub id: u16,
    pub uid: Uid,
    pub qos: u8,
    pub retain: bool,
    /// PUBREC has arrived, so only PUBREL is resent.
    pub released: bool,
}

/// A request that waits for its SUBACK or UNSUBACK.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Asked {
    Subscribe(SubscriptionId),
    Unsubscribe(TopicGroup),
}

/// The result of one step of the client.
#[derive(Debug, Default)]
pub struct ClientOutput {
    /// The bytes to send.
    pub bytes: Vec<u8>,
    /// The client breaks its network link after sending them.
    pub breaks: bool,
}

/// A simulated MQTT client that works at the byte level.
#[derive(Debug)]
pub struct Client {
    /// Its index among the MQTT clients. The last one only checks the retained messages.
    pub number: usize,
    /// The state of its connection.
    pub stage: Stage,
    /// Its current network link.
    pub link: Option<LinkId>,
    /// What it knows of its session at the broker.
    pub known: Known,
    /// For the client that checks retained messages: what it has received, by topic. `None` clears the topic.
    pub found: Vec<(String, Option<Uid>)>,
    pub(super) version: Version,
    pub(super) connection: Option<ConnectionNumber>,
    pub(super) decoder: Decoder,
    /// Its subscriptions, by topic group.
    pub(super) subscriptions: BTreeMap<TopicGroup, SubscriptionId>,
    pub(super) outgoing: VecDeque<Outgoing>,
    /// Messages of QoS 2 that were received and are not released.
    pub(super) incoming: BTreeMap<u16, Option<Uid>>,
    pub(super) last_id: u16,
    /// Deliveries that are not answered: identifier and QoS.
    pub(super) unanswered: VecDeque<(u16, u8)>,
    /// Identifiers of deliveries that came over this connection and are not done with.
    pub(super) open: BTreeSet<u16>,
    pub(super) asked: BTreeMap<u16, Asked>,
    pub(super) aliases: BTreeMap<u16, String>,
    pub(super) receive_maximum: u16,
    /// Session Expiry Interval of this connection, in seconds.
    pub(super) expiry: u32,
    pub(super) clean: bool,
    /// A clean start was asked for and has not been confirmed: until it is, nothing else is asked for.
    pub(super) starts_over: bool,
    /// The session was there before this connection.
    pub(super) resumed: bool,
    pub(super) before: Known,
    /// When CONNECT was sent.
    pub(super) began: u64,
    /// When it last received something.
    pub(super) last_received: u64,
    /// When it last sent something.
    pub last_sent: u64,
    /// DISCONNECT without a will was sent.
    pub(super) disconnected_without_will: bool,
    /// When it sent DISCONNECT, with its will or without.
    pub(super) disconnect_sent: Option<u64>,
    /// The will of this connection.
    pub(super) will: Option<usize>,
    /// It left in order, and its session with it.
    ended: bool,
}

/// What a client asks for in its CONNECT.
#[derive(Clone, Copy, Debug)]
pub struct ConnectOptions {
    pub clean: bool,
    pub expiry: u32,
    pub with_will: bool,
}

impl Client {
    /// A client that has never connected.
    pub fn new(number: usize) -> Self {
        Self {
            number,
            stage: Stage::Away,
            link: None,
            known: Known::default(),
            found: Vec::new(),
            version: match number % 2 {
                0 => Version::V311,
                _ => Version::V5,
            },
            connection: None,
            decoder: Decoder::default(),
            subscriptions: BTreeMap::new(),
            outgoing: VecDeque::new(),
            incoming: BTreeMap::new(),
            last_id: 0,
            unanswered: VecDeque::new(),
            open: BTreeSet::new(),
            asked: BTreeMap::new(),
            aliases: BTreeMap::new(),
            receive_maximum: u16::MAX,
            expiry: 0,
            clean: false,
            starts_over: false,
            resumed: false,
            before: Known::default(),
            began: 0,
            last_received: 0,
            last_sent: 0,
            disconnected_without_will: false,
            disconnect_sent: None,
            will: None,
            ended: false,
        }
    }

    /// What it asked for of its session: a clean start, and how long it is kept.
    pub fn asks(&self) -> (bool, u32) {
        (self.clean, self.expiry)
    }

    /// Whether it has no session.
    pub fn has_ended(&self) -> bool {
        self.ended || !self.known.possible
    }

    /// Whether this is the client that only checks the retained messages.
    pub fn checks_retained(&self) -> bool {
        self.number == CLIENTS
    }

    /// Whether all its requests and all its deliveries are acknowledged.
    pub fn is_settled(&self) -> bool {
        self.outgoing.is_empty() && self.unanswered.is_empty() && self.asked.is_empty()
    }

    /// A new link is up: CONNECT.
    pub fn connect(
        &mut self,
        link: LinkId,
        connection: ConnectionNumber,
        options: ConnectOptions,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let ConnectOptions {
            clean,
            expiry,
            with_will,
        } = options;
        mqtt_model.observe(cx.model);
        self.link = Some(link);
        self.connection = Some(connection);
        self.stage = Stage::Connecting;
        self.decoder = Decoder::default();
        let crashes = cx.model.crashes;
        let is_over = self.known.is_over(cx.now, crashes, mqtt_model);
        if is_over {
            self.forget(mqtt_model, cx);
        }
        let in_doubt = !is_over && self.known.may_be_over(cx.now);
        let clean = clean || self.starts_over || in_doubt;
        let expiry = match (self.version, clean) {
            (Version::V5, _) => expiry,
            (Version::V311, true) => 0,
            (Version::V311, false) => NEVER,
        };
        (self.clean, self.expiry) = (clean, expiry);
        self.starts_over = clean;
        self.before = self.known;
        self.known.connecting(clean, expiry);
        if clean {
            self.end_subscriptions(mqtt_model);
        }
        (self.began, self.last_received, self.last_sent) = (cx.now, cx.now, cx.now);
        self.disconnected_without_will = false;
        self.disconnect_sent = None;
        self.ended = false;
        for will in mqtt_model.wills_of(self.number) {
            will.on_reconnect(cx.now, clean);
        }
        cx.counters.hit("mqtt_out.connect");
        cx.counters.hit(match self.version {
            Version::V311 => "mqtt.connect_v311",
            Version::V5 => "mqtt.connect_v5",
        });
        self.receive_maximum = match self.version {
            Version::V311 => u16::MAX,
            Version::V5 => cx.random.pick(&[2, 5, 20, u16::MAX]),
        };
        let will = with_will.then(|| self.will(connection, mqtt_model, cx));
        let aliases = cx.random.pick(&[0, 0, 1, 8]);
        Connect {
            client: format!("mq{}", self.number),
            clean,
            keep_alive: KEEP_ALIVE,
            will,
            expiry,
            receive_maximum: self.receive_maximum,
            aliases,
        }
        .encode(self.version)
    }

    /// A will, which goes with the connection.
    fn will(
        &mut self,
        connection: ConnectionNumber,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> packet::Will {
        cx.counters.hit("mqtt.will");
        let qos = cx.random.pick(&[1, 2]);
        let delay = match self.version {
            Version::V311 => 0,
            Version::V5 => cx.random.pick(&[0, 0, 1, 2]),
        };
        let topic = format!("home/will{}", self.number);
        let uid = self.message(&topic, qos, 20, false, mqtt_model, cx);
        let message = &mut cx.model.messages[uid.0];
        message.fate = Fate::Doubtful;
        message.retried = true;
        let place = mqtt_model.wills.len();
        mqtt_model.wills.push(Will {
            uid,
            connection,
            delay: delay.min(self.expiry),
            accepted: false,
            is_of_clean_session: self.expiry == 0,
            survived_crash: false,
            crashes: cx.model.crashes,
            stage: will::Stage::Registered,
            last_received: cx.now,
        });
        let origin = Origin {
            client: self.number,
            qos,
            topic: topic.clone(),
            clears: false,
            will: Some(place),
        };
        mqtt_model.add(uid, origin);
        self.will = Some(place);
        packet::Will {
            topic,
            payload: Message::body(uid, 20),
            qos,
            delay,
        }
    }

    /// A message of this client, for the model.
    pub(super) fn message(
        &mut self,
        topic: &str,
        qos: u8,
        size: usize,
        clears: bool,
        mqtt_model: &mut MqttModel,
        cx: &mut Context<'_>,
    ) -> Uid {
        let is_news = TopicGroup::of(topic) == Some(TopicGroup::News);
        let connection = self.connection.expect("it acts while it has a link");
        let sending = Sending {
            place: (!is_news).then_some(ELSEWHERE),
            persistent: qos > 0,
            priority: 0,
            shade: Shade::Light,
            expires: None,
            due: None,
            duplicate_id: false,
            transaction: None,
            size,
        };
        let uid = cx.model.sending(connection, sending);
        let message = &mut cx.model.messages[uid.0];
        message.of_mqtt = true;
        if !is_news {
            message.copies.clear();
        }
        let origin = Origin {
            client: self.number,
            qos,
            topic: topic.to_owned(),
            clears,
            will: None,
        };
        mqtt_model.add(uid, origin);
        uid
    }

    /// Resets the connection state after the network link has ended.
    pub fn disconnected(&mut self, end: End, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) {
        mqtt_model.observe(cx.model);
        let (now, crashes) = (cx.now, cx.model.crashes);
        let was_connected = self.stage != Stage::Connecting;
        self.known
            .left(was_connected, self.last_received, now, crashes);
        if self.known.may_end() {
            self.end_subscriptions(mqtt_model);
            self.ended = self.stage == Stage::Leaving && end != End::Cut;
        }
        if !was_connected {
            mqtt_model.wills_of(self.number).for_each(Will::unanswered);
        }
        if let Some(will) = self.will.take() {
            let without_will = self.disconnected_without_will;
            let orderly = without_will && end == End::Served;
            let noticed = now + super::MISSED;
            mqtt_model.wills[will].lost(
                orderly,
                without_will,
                self.last_received,
                noticed,
                crashes,
            );
            // The broker's earlier packets may have arrived later than the will that the DISCONNECT triggered.
            mqtt_model.wills[will].last_received = self
                .last_received
                .min(self.disconnect_sent.unwrap_or(u64::MAX));
        }
        for asked in std::mem::take(&mut self.asked).into_values() {
            if let Asked::Unsubscribe(group) = asked {
                self.end_subscription(group, mqtt_model);
            }
        }
        self.stage = Stage::Away;
        self.link = None;
        self.connection = None;
        self.unanswered.clear();
        self.open.clear();
        self.aliases.clear();
    }

    /// Nothing is promised of the session's subscriptions any more.
    pub(super) fn end_subscriptions(&mut self, mqtt_model: &mut MqttModel) {
        for group in TopicGroup::ALL {
            self.end_subscription(group, mqtt_model);
        }
    }

    pub(super) fn end_subscription(&self, group: TopicGroup, mqtt_model: &mut MqttModel) {
        if let Some(id) = self.subscriptions.get(&group) {
            mqtt_model.end(*id);
        }
    }

    /// A packet identifier that nothing of this client has.
    pub(super) fn packet_id(&mut self) -> u16 {
        loop {
            self.last_id = self.last_id % 500 + 1;
            let id = self.last_id;
            let taken = self.outgoing.iter().any(|one| one.id == id);
            if !taken && !self.asked.contains_key(&id) {
                return id;
            }
        }
    }
}
