// SPDX-License-Identifier: Apache-2.0
//! The bridge in the place of an Artemis broker in recorded connections, with the target's frames as they were and mutated.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use hind_core::cluster::node_from_topology;
use hind_core::codec::packet::queue::CreateQueue;
use hind_core::codec::{Body, Packet};
use hind_model::command::{Command, ConsumerCommand, Deliveries};
use hind_model::id::DeliveryId;
use hind_model::outgoing::{Forward, Report};
use hind_test_driver::fuzz::Random;

use super::{Bridge, SENDS, accepted, cluster_bridge, core_bridge, reports};
use crate::fuzz::mutate;
use crate::recordings::{self, Recording};

const CLUSTER_BRIDGE: &str = "cluster_bridge";
const CORE_BRIDGE: &str = "core_bridge";
const MUTATED_RUNS: u64 = 1_500;

/// A recorded connection, whose target scales down at its end.
struct Replay {
    recording: Recording,
    /// The packet of each frame, and its channel.
    packets: Vec<(i64, Packet)>,
    address: String,
    forward: Forward,
}

impl Replay {
    fn of(name: &str) -> Self {
        let recording = recordings::between_brokers(name);
        let decode = |bytes: &[u8]| {
            let frame = recordings::frame(bytes).expect("a frame");
            (
                frame.channel,
                Packet::decode(&frame, recording.version).expect("a packet"),
            )
        };
        let packets: Vec<_> = recording
            .frames
            .iter()
            .map(|it| decode(&it.bytes))
            .collect();
        let target = packets.iter().find_map(|(_, packet)| match packet {
            Packet::DisconnectV3(disconnect) => disconnect.node_id.clone(),
            _ => None,
        });
        let target = target.expect("the target stops").0;
        let address = packets.iter().find_map(|(_, packet)| match packet {
            Packet::ClusterTopology(it) if it.node_id == target => {
                node_from_topology(*it.clone()).active
            }
            _ => None,
        });
        let forward = match name {
            CLUSTER_BRIDGE => cluster_bridge(&target, ""),
            _ => Forward {
                forwarding_address: Some("bridge.out".into()),
                ..core_bridge()
            },
        };
        Self {
            recording,
            packets,
            address: address.expect("the target's connector").to_string(),
            forward,
        }
    }

    /// Plays the target's frames as `change` returns them. Delivers a message for each send that Artemis had confirmed.
    fn run(&self, mut change: impl FnMut(&[u8]) -> Vec<u8>) -> Bridge {
        let mut bridge = Bridge::dial_address(&self.address, self.forward.clone());
        let mut frames = Vec::from_iter(self.recording.frames.iter().zip(&self.packets));
        // Artemis asks for its sessions without waiting for the topology.
        frames.sort_by_key(|(_, (_, packet))| !matches!(packet, Packet::ClusterTopology(_)));
        for (recorded, packet) in frames {
            match packet {
                _ if !recorded.from_client => bridge.writes(&change(&recorded.bytes)),
                (SENDS, Packet::Send(_) | Packet::SendContinuation(_)) => bridge.deliver_small(1),
                _ => {}
            }
        }
        bridge
    }

    fn count(&self, is_counted: impl Fn(&(i64, Packet)) -> bool) -> usize {
        self.packets.iter().filter(|it| is_counted(it)).count()
    }
}

/// The requests with which a bridge opens, as text and without the name of the notification queue.
fn opening<'a>(packets: impl Iterator<Item = &'a Packet>) -> Vec<String> {
    let mut queue = String::from("\0");
    let mut requests = Vec::new();
    for packet in packets {
        let text = match packet {
            Packet::CreateQueue(create) => {
                queue.clone_from(&create.name.0);
                assert!(queue.starts_with("notif."));
                format!("{:?}", CreateQueue::clone(create))
            }
            Packet::Send(send) => match (
                send.message.head.properties().get("_AMQ_OperationName"),
                &send.message,
            ) {
                (Some(operation), message) => {
                    let Body::Text(Some(parameters)) =
                        Body::of(hind_core::codec::message_kind::TEXT, &message.body)
                    else {
                        panic!("expected parameters");
                    };
                    let resource = message.head.properties().get("_AMQ_ResourceName");
                    format!(
                        "{:?} {resource:?} {operation:?} {}",
                        message.head.address(),
                        parameters.to_text_lossy()
                    )
                }
                _ => continue,
            },
            Packet::BindingQuery(_) | Packet::CreateConsumer(_) | Packet::StartSession(()) => {
                format!("{packet:?}")
            }
            _ => continue,
        };
        requests.push(text.replace(&queue, "notif"));
    }
    requests
}

fn consumer_commands(commands: &[Command]) -> Vec<ConsumerCommand> {
    let of_consumer = |command: &Command| match command {
        Command::Consumer(_, command) => Some(command.clone()),
        _ => None,
    };
    commands.iter().filter_map(of_consumer).collect()
}

#[test]
fn the_bridge_opens_as_artemis_does_and_understands_all_that_its_target_sent() {
    for name in [CLUSTER_BRIDGE, CORE_BRIDGE] {
        let replay = Replay::of(name);
        let mut bridge = replay.run(<[u8]>::to_vec);
        let recorded = opening(replay.packets.iter().map(|(_, packet)| packet));
        assert!(!recorded.is_empty());
        assert_eq!(opening(bridge.packets().iter()), recorded);

        let commands = bridge.asked();
        let sends =
            replay.count(|it| matches!(it, (SENDS, Packet::Send(_) | Packet::SendContinuation(_))));
        let all = Deliveries::UpTo(DeliveryId(sends as u64));
        assert_eq!(accepted(&consumer_commands(&commands)).last(), Some(&all));
        let reports = reports(&commands);
        let notifications = reports
            .iter()
            .filter(|it| matches!(it, Report::Notification(_)));
        assert_eq!(
            notifications.count(),
            replay.count(|it| matches!(it.1, Packet::Receive(_)))
        );
        let established = |it: &Report| {
            matches!(
                it,
                Report::Established {
                    node_id: Some(_),
                    is_hind: false
                }
            )
        };
        assert!(reports.iter().any(established));
        assert!(matches!(
            reports.last(),
            Some(Report::Leaving {
                scale_down_to: Some(_)
            })
        ));
    }
}

/// A failure prints its seed.
#[test]
fn mutated_input_never_panics_or_acknowledges_an_unsent_message() {
    let replays = [CLUSTER_BRIDGE, CORE_BRIDGE].map(Replay::of);
    let mut acknowledging = 0;
    for seed in 0..MUTATED_RUNS {
        let run = || {
            let mut random = Random::new(seed);
            let mut bridge = replays[seed as usize % 2].run(|frame| match random.below(24) {
                0 | 1 => mutate(frame, &mut random),
                2 => frame.repeat(2),
                3 => Vec::new(),
                _ => frame.to_vec(),
            });
            bridge.passes(Duration::from_secs(60));
            assert!(!bridge.is_open(), "a time limit has ended it");
            let (sent, accepted) = (bridge.sent(), accepted(&bridge.consumer_commands()));
            for Deliveries::One(id) | Deliveries::UpTo(id) in &accepted {
                assert!(sent.contains(&id.0.cast_signed()));
            }
            !accepted.is_empty()
        };
        let result = catch_unwind(AssertUnwindSafe(run));
        acknowledging += u64::from(result.unwrap_or_else(|_| panic!("seed {seed}")));
    }
    assert!(
        acknowledging > MUTATED_RUNS / 10,
        "{acknowledging} runs got as far as an acknowledgement"
    );
}
