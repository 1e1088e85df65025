// SPDX-License-Identifier: Apache-2.0
//! Sends, confirmations, settlement and credit of an established bridge.

use bytes::Bytes;
use hind_core::codec::Packet;
use hind_core::codec::packet::connection::code;
use hind_core::codec::packet::producer::ProducerCredits;
use hind_model::command::{Command, ConsumerCommand, Credit, Deliveries, DownloadCommand};
use hind_model::event::Event;
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, LargeId};
use hind_model::message::LargeBody;
use hind_model::outgoing::{Forward, Order};
use hind_model::protocol::Close;

use super::{Bridge, CALL_TIMEOUT, SENDS, accepted, core_bridge, ids};

const fn up_to(delivery: u64) -> Deliveries {
    Deliveries::UpTo(DeliveryId(delivery))
}

fn with_window(bytes: u64) -> Bridge {
    let forward = Forward {
        producer_window: Some(bytes),
        ..core_bridge()
    };
    Bridge::established(forward, false)
}

fn credit_requests(packets: &[Packet]) -> Vec<ProducerCredits> {
    let request = |packet: &Packet| match packet {
        Packet::RequestProducerCredits(request) => Some(request.clone()),
        _ => None,
    };
    packets.iter().filter_map(request).collect()
}

impl Bridge {
    /// Delivers a message whose body is a file of 6 bytes, and returns its download.
    fn deliver_large(&mut self) -> DownloadId {
        self.deliver(
            "q",
            LargeBody {
                id: LargeId(1),
                size: 6,
            },
        );
        match self.asked().first() {
            Some(Command::Download(id, DownloadCommand::Open(_))) => *id,
            other => panic!("expected a download: {other:?}"),
        }
    }

    fn read(&mut self, download: DownloadId, window: &'static [u8]) {
        self.notify(Event::Window(download, Bytes::from_static(window)));
    }

    /// Answers the command that closes the consumer.
    #[track_caller]
    fn consumer_closes(&mut self) {
        match self.consumer_commands().last() {
            Some(ConsumerCommand::Close(ticket)) => self.done(*ticket),
            other => panic!("expected the consumer to close: {other:?}"),
        }
    }
}

#[test]
fn a_message_is_acknowledged_when_confirmed_and_its_credit_returns_when_that_is_durable() {
    let mut bridge = Bridge::established(core_bridge(), false);
    bridge.deliver_small(4);
    assert_eq!(bridge.sent(), [1, 2, 3, 4]);
    bridge.confirm(&[2, 3, 9, 2]);
    assert_eq!(bridge.asked(), [], "the first is not confirmed");
    bridge.confirm(&[1]);
    let [ConsumerCommand::Settle(settle)] = bridge.consumer_commands()[..] else {
        panic!("expected one settlement and no credit");
    };
    assert_eq!(settle.deliveries, up_to(3));
    bridge.done(settle.ticket);
    let commands = bridge.consumer_commands();
    assert!(matches!(
        commands[..],
        [ConsumerCommand::Credit(Credit {
            messages: 3,
            bytes: 1..
        })]
    ));
    bridge.confirm(&[4]);
    let commands = bridge.consumer_commands();
    assert!(
        matches!(commands[..], [ConsumerCommand::Settle(it)] if it.ticket.is_none()),
        "no sync for less than a batch"
    );
}

#[test]
fn a_lost_connection_acknowledges_the_confirmed_messages_and_releases_the_others() {
    let mut bridge = Bridge::established(core_bridge(), false);
    bridge.deliver_small(3);
    bridge.confirm(&[2]);
    assert!(!bridge.breaks());
    let commands = bridge.consumer_commands();
    assert_eq!(accepted(&commands), [Deliveries::One(DeliveryId(2))]);
    assert!(matches!(commands.last(), Some(ConsumerCommand::Close(_))));
}

#[test]
fn a_refused_message_stays_and_the_attempt_ends_when_the_other_sends_are_answered() {
    for answers_all in [true, false] {
        let mut bridge = Bridge::established(core_bridge(), false);
        bridge.deliver_small(4);
        bridge.refuse_send(2, code::SECURITY_EXCEPTION, "AMQ229032");
        bridge.deliver_small(1);
        // The confirmation of the refused send is a second answer, and does not count.
        bridge.confirm(&[1, 2, 3]);
        assert!(bridge.is_open());
        let mut expected = vec![up_to(1), Deliveries::One(DeliveryId(3))];
        if answers_all {
            bridge.confirm(&[4]);
            expected.push(Deliveries::One(DeliveryId(4)));
        } else {
            bridge.passes(CALL_TIMEOUT);
        }
        assert_eq!(bridge.reason(), "the target refused a message: AMQ229032");
        assert_eq!(accepted(&bridge.consumer_commands()), expected);
        assert_eq!(bridge.sent(), [1, 2, 3, 4]);
    }
}

#[test]
fn producer_credit_is_by_address_and_keeps_the_order() {
    let mut bridge = with_window(2_000);
    for address in ["a", "b", "a", "c"] {
        bridge.deliver(address, Bytes::from(vec![0; 3_000]));
    }
    let packets = bridge.packets();
    assert_eq!(ids(&packets), [1, 2]);
    let [for_a, for_b] = &credit_requests(&packets)[..] else {
        panic!("expected a request for each address: {packets:?}");
    };
    bridge.grant(for_b.clone());
    assert_eq!(bridge.packets(), []);
    bridge.grant(for_a.clone());
    assert_eq!(bridge.sent(), [3, 4]);
}

#[test]
fn refused_credit_ends_the_attempt() {
    let mut bridge = with_window(2_000);
    bridge.deliver_small(2);
    let request = credit_requests(&bridge.packets()).remove(0);
    bridge.target_sends(SENDS, &Packet::ProducerFailCredits(request));
    bridge.confirm(&[1]);
    assert_eq!(bridge.reason(), "the address q is full at the target");
    assert_eq!(accepted(&bridge.consumer_commands()), [up_to(1)]);
}

#[test]
fn without_duplicate_detection_one_message_is_in_flight() {
    let forward = Forward {
        duplicate_detection: false,
        ..core_bridge()
    };
    let mut bridge = Bridge::established(forward, false);
    bridge.deliver_small(3);
    assert_eq!(bridge.sent(), [1]);
    bridge.confirm(&[1]);
    assert_eq!(bridge.sent(), [2]);
}

#[test]
fn artemis_gets_the_last_part_of_a_large_message_after_it_has_confirmed_the_others() {
    for is_stored in [true, false] {
        let mut bridge = Bridge::established(core_bridge(), false);
        let download = bridge.deliver_large();
        bridge.deliver_small(1);
        bridge.read(download, b"abc");
        bridge.read(download, b"def");
        let packets = bridge.packets();
        assert!(
            matches!(&packets[..], [Packet::SendLarge(_), Packet::SendContinuation(it)] if it.body == "abc")
        );
        if !is_stored {
            bridge.refuse_send(1, code::IO_ERROR, "disk");
            assert!(bridge.reason().ends_with("disk"));
            assert_eq!(bridge.packets(), [Packet::CloseSession(())]);
            assert_eq!(accepted(&bridge.consumer_commands()), []);
            continue;
        }
        bridge.confirm(&[1]);
        assert_eq!(accepted(&bridge.consumer_commands()), []);
        let packets = bridge.packets();
        assert!(
            matches!(&packets[..], [Packet::SendContinuation(it), Packet::Send(_)] if it.body == "def" && it.total.is_some())
        );
        bridge.confirm(&[2]);
        assert_eq!(accepted(&bridge.consumer_commands()), [up_to(1)]);
    }
}

#[test]
fn hind_confirms_a_large_message_once_and_is_always_asked_for_credit() {
    let mut bridge = Bridge::established(core_bridge(), true);
    let download = bridge.deliver_large();
    bridge.read(download, b"abc");
    bridge.read(download, b"def");
    let request = credit_requests(&bridge.packets()).remove(0);
    bridge.grant(request);
    assert!(matches!(&bridge.packets()[0], Packet::SendContinuation(it) if it.body == "def"));
    bridge.confirm(&[1]);
    assert_eq!(accepted(&bridge.consumer_commands()), [up_to(1)]);
}

#[test]
fn a_paused_bridge_releases_what_it_has_not_sent_and_resumes_with_a_new_consumer() {
    let mut bridge = Bridge::established(core_bridge(), false);
    bridge.deliver_small(1);
    bridge.order(Order::Pause(true));
    bridge.deliver_small(1);
    assert_eq!(bridge.asked(), []);
    bridge.confirm(&[1]);
    bridge.order(Order::Pause(false));
    bridge.deliver_small(1);
    bridge.consumer_closes();
    assert_eq!(bridge.asked_open().0, ConsumerId(2));
    bridge.deliver_to(ConsumerId(2), "q", Bytes::new());
    assert_eq!(bridge.sent(), [1, 4]);
}

#[test]
fn finishing_waits_for_confirmations_and_for_durable_acknowledgements() {
    let mut bridge = Bridge::established(core_bridge(), false);
    bridge.deliver_small(1);
    bridge.order(Order::Finish);
    bridge.deliver_small(1);
    assert_eq!((bridge.sent(), bridge.asked()), (vec![1], vec![]));
    bridge.confirm(&[1]);
    assert!(bridge.is_open());
    bridge.consumer_closes();
    assert_eq!(bridge.close, Some(Close::Orderly));
    assert_eq!(bridge.packets(), [Packet::CloseSession(())]);
}
