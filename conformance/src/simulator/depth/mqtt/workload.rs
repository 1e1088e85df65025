// SPDX-License-Identifier: Apache-2.0
//! The random workload of the MQTT clients.

use super::client::{Client, ClientOutput};
use super::packet::Version;
use super::subscription::Stage;
use super::{MqttModel, NEVER, SECOND, TopicGroup};
use crate::simulator::depth::context::Context;

/// Messages that a client has under way at most.
const OUTGOING_MAX: usize = 12;

/// An action that the workload can choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Action {
    Publish,
    Answer,
    Subscribe,
    SubscribeAgain,
    Unsubscribe,
    Ping,
    Leave,
    LeaveWithWill,
    Break,
}

/// What a client asks for of its session when it connects.
pub fn session(client: &Client, cx: &mut Context<'_>) -> (bool, u32) {
    let clean = cx.random.chance(12);
    let expiry = cx
        .random
        .weighted(&[(1, 0), (2, 1), (2, 2), (3, 100), (4, NEVER)]);
    // Without a clean start nothing is known of when an older session would have ended.
    match client.version {
        Version::V311 => (clean, 0),
        Version::V5 => (clean, expiry),
    }
}

/// Performs one random action of a connected client.
pub fn step(client: &mut Client, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) -> ClientOutput {
    let bytes = match choose(client, mqtt_model, cx) {
        Action::Publish => publish(client, mqtt_model, cx),
        Action::Answer => client.answer(cx),
        Action::Subscribe => subscribe(client, false, mqtt_model, cx),
        Action::SubscribeAgain => subscribe(client, true, mqtt_model, cx),
        Action::Unsubscribe => unsubscribe(client, mqtt_model, cx),
        Action::Ping => client.ping(cx),
        Action::Leave => client.leave(false, false, cx),
        Action::LeaveWithWill => client.leave(true, false, cx),
        Action::Break => {
            cx.counters.hit("mqtt.break");
            return ClientOutput {
                breaks: true,
                ..ClientOutput::default()
            };
        }
    };
    ClientOutput {
        bytes,
        breaks: false,
    }
}

fn choose(client: &Client, mqtt_model: &MqttModel, cx: &mut Context<'_>) -> Action {
    let when = |condition: bool, weight: u64| if condition { weight } else { 0 };
    let live = live(client, mqtt_model);
    let room = client.outgoing.len() < OUTGOING_MAX;
    let missing = live.len() < TopicGroup::ALL.len();
    cx.random.weighted(&[
        (when(room, 90), Action::Publish),
        (when(!client.unanswered.is_empty(), 150), Action::Answer),
        (when(missing, 30), Action::Subscribe),
        (when(!live.is_empty(), 4), Action::SubscribeAgain),
        (when(!live.is_empty(), 2), Action::Unsubscribe),
        (3, Action::Ping),
        (2, Action::Leave),
        (1, Action::LeaveWithWill),
        (2, Action::Break),
    ])
}

/// The topic groups that the client is subscribed to, as far as it knows.
fn live(client: &Client, mqtt_model: &MqttModel) -> Vec<TopicGroup> {
    let live = client.subscriptions.iter();
    live.filter(|(_, id)| mqtt_model.subscriptions[id.0].stage != Stage::Over)
        .map(|(group, _)| *group)
        .collect()
}

fn publish(client: &mut Client, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) -> Vec<u8> {
    let random = &mut *cx.random;
    let qos = random.weighted(&[(2, 0), (4, 1), (4, 2)]);
    let size = match random.below(100) {
        0 => random.between(6_000, 20_000),
        1..10 => random.between(1_000, 6_000),
        _ => random.between(0, 300),
    } as usize;
    let number = client.number;
    let (topic, qos, retain) = match random.below(10) {
        0..4 => ("news/all".to_owned(), qos, false),
        // One QoS for each topic: of two, what is sent again with QoS 1 would be retained in place of a later one of QoS 2,
        // which is not taken again.
        4..6 => (
            format!("home/{number}"),
            1 + (number % 2) as u8,
            random.chance(60),
        ),
        6..8 => (format!("jobs/{number}"), qos, false),
        _ => (format!("odds/{number}"), qos, false),
    };
    client.publish(&topic, qos, retain, size, mqtt_model, cx)
}

/// Subscribes to a new topic group or, with `again`, to a current one. Only persistent sessions join shared
/// subscriptions, because others would lose messages in flight.
fn subscribe(
    client: &mut Client,
    again: bool,
    mqtt_model: &mut MqttModel,
    cx: &mut Context<'_>,
) -> Vec<u8> {
    let live = live(client, mqtt_model);
    let lasts = client.expiry > 0;
    let fitting = TopicGroup::ALL.iter().copied();
    let fitting: Vec<TopicGroup> = fitting
        .filter(|group| live.contains(group) == again && (lasts || !group.is_shared()))
        .collect();
    match fitting.is_empty() {
        true => client.ping(cx),
        false => {
            let group = cx.random.pick(&fitting);
            client.subscribe(group, mqtt_model, cx)
        }
    }
}

fn unsubscribe(client: &mut Client, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) -> Vec<u8> {
    let group = cx.random.pick(&live(client, mqtt_model));
    client.unsubscribe(group, mqtt_model, cx)
}

/// The client only takes what comes, and finishes what it has begun.
pub fn drain(client: &mut Client, mqtt_model: &mut MqttModel, cx: &mut Context<'_>) -> Vec<u8> {
    if client.checks_retained() && client.subscriptions.is_empty() {
        return client.subscribe(TopicGroup::Home, mqtt_model, cx);
    }
    let mut bytes = Vec::new();
    while !client.unanswered.is_empty() {
        bytes.extend(client.answer(cx));
    }
    if bytes.is_empty() && cx.now > client.last_sent + SECOND / 4 {
        bytes = client.ping(cx);
    }
    bytes
}
