// SPDX-License-Identifier: Apache-2.0
//! What addresses that page take of the memory that all addresses share, and what they leave to others.

use hind_engine::notice::Notice;
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::Outcome;
use hind_model::event::Event;
use hind_model::message::properties::Value;

use crate::harness::broker::*;
use crate::harness::paging::*;

/// All addresses together may have so much; pages are large.
fn scarce(global_max_bytes: u64) -> Broker {
    let mut settings = hind_ha::Settings::default();
    settings.engine.global_max_bytes = Some(global_max_bytes);
    let large_pages = AddressSettingsOverrides {
        max_size_messages: Some(Some(3)),
        page_size_bytes: Some(1 << 20),
        ..AddressSettingsOverrides::default()
    };
    let _ = settings.engine.address_settings.insert("#", large_pages);
    Broker::start(settings)
}

fn send_sized(broker: &mut Broker, queue: &str, number: u32, size: usize) {
    let sent = message(queue, &format!("m{number}"));
    let sent = with_property(sent, "more", Value::Text(&"-".repeat(size)));
    broker.send(1, sent, routing(queue));
}

/// All addresses together may have so much; `calls` cannot page, the others have no limit of their own.
fn shared(global_max_bytes: u64) -> Broker {
    let mut settings = hind_ha::Settings::default();
    settings.engine.global_max_bytes = Some(global_max_bytes);
    let block = AddressSettingsOverrides {
        address_full_policy: Some(AddressFullPolicy::Block),
        ..AddressSettingsOverrides::default()
    };
    let _ = settings.engine.address_settings.insert("calls", block);
    Broker::start(settings)
}

/// The addresses that have begun to page since the last look.
fn began_to_page(broker: &mut Broker) -> Vec<String> {
    let notices = broker.noticed().into_iter();
    let began = notices.filter_map(|notice| match notice {
        Notice::PagingStarted { address, .. } => Some(address.to_string()),
        _ => None,
    });
    began.collect()
}

#[test]
fn addresses_without_consumers_page_and_leave_memory_for_others() {
    const ALL: u64 = 400_000;
    for (idle, orders_page) in [(1, 0), (30, 1)] {
        let mut broker = shared(ALL);
        broker.is_checked = false;
        broker.connect(1, "a");
        for queue in 0..idle {
            (0..200).for_each(|number| {
                send_sized(&mut broker, &format!("idle{queue}"), number, 2_000);
            });
        }
        let held = broker.node.engine().state().memory().bytes;
        let (least, most) = (ALL / 8 * 3, ALL / 4 * 3 + 3_000);
        assert!((least..most).contains(&held), "{held} by {idle}");
        assert_eq!(began_to_page(&mut broker).len(), idle);
        broker.told(1);
        let busy = [(1, "calls"), (2, "orders")];
        for (consumer, name) in busy {
            broker.consume(1, consumer, name, routing(name));
        }
        for round in 0..50 {
            for (consumer, name) in busy {
                (0..5).for_each(|number| send_sized(&mut broker, name, 5 * round + number, 2_000));
                let mut events = broker.events.iter();
                let waits = events.any(|(_, event)| matches!(event, Event::Blocked(_)));
                assert!(!waits, "{name} in {round}");
                let expected = bodies(5 * round..5 * round + 5);
                assert_eq!(broker.drain(1, consumer), expected, "{name}");
            }
        }
        assert_eq!(began_to_page(&mut broker).len(), orders_page, "{idle} idle");
        broker.consume(1, 3, "idle0", routing("idle0"));
        assert_eq!(broker.drain(1, 3), bodies(0..200));
    }
}

#[test]
fn queues_that_read_pages_at_once_share_an_eighth_and_one_message_each() {
    const ALL: u64 = 400_000;
    const QUEUES: u64 = 50;
    let mut broker = scarce(ALL);
    broker.is_checked = false;
    broker.connect(1, "a");
    // What nobody takes fills the memory that addresses which page share.
    let mut number = 0;
    while broker.pages_left() == 0 {
        send_sized(&mut broker, &format!("idle{}", number / 3), 0, 2_000);
        number += 1;
    }
    let names: Vec<String> = (0..QUEUES).map(|queue| format!("q{queue}")).collect();
    for number in 0..20 {
        for name in &names {
            send_sized(&mut broker, name, number, 2_000);
        }
    }
    broker.told(1);
    let before = broker.node.engine().state().memory().bytes;
    for (consumer, name) in (1..).zip(&names) {
        broker.consume(1, consumer, name, routing(name));
    }
    let read = broker.node.engine().state().memory().bytes - before;
    let message = 2_600;
    assert!(read >= QUEUES * 2_000, "each gets on: {read}");
    assert!(read <= ALL / 8 + (QUEUES + 1) * message, "{read}");
    let mut got = vec![Vec::new(); names.len()];
    while let told = broker.told(1)
        && !told.is_empty()
    {
        for line in told {
            let words: Vec<&str> = line.split(' ').collect();
            if let [consumer, body, delivery] = words[..] {
                let [consumer, delivery] = [consumer, delivery.trim_start_matches('#')]
                    .map(|it| it.parse().expect("a number"));
                got[consumer as usize - 1].push(body.to_owned());
                broker.settle(1, consumer, delivery, Outcome::Accepted);
            }
        }
    }
    assert!(got.iter().all(|of_one| *of_one == bodies(0..20)), "{got:?}");
}

#[test]
fn a_page_that_was_closed_and_put_on_the_disk_in_one_turn_is_not_begun_anew() {
    let mut broker = scarce(800_000);
    broker.connect(1, "a");
    let send = |broker: &mut Broker, queue: &str, numbers: std::ops::Range<u32>, size| {
        numbers.for_each(|number| send_sized(broker, queue, number, size));
    };
    send(&mut broker, "older", 0..4, 10);
    send(&mut broker, "larger", 0..50, 900);
    // More than may wait in memory: it is written.
    send(&mut broker, "larger", 50..51, 45_000);
    send(&mut broker, "larger", 51..52, 10);
    // The same of the other one, and now the log has too much that is in no page on the disk: the larger page is closed
    // with what it still has in memory. The next turn hears that it stands on the disk.
    broker.hold_disk = true;
    broker.page_answers = Some(Vec::new());
    let mut sent = 4;
    while !broker.has_sealed_pages() {
        send(&mut broker, "older", sent..sent + 1, 900);
        sent += 1;
        broker.answer_pages();
    }
    broker.hold_disk = false;
    broker.page_answers = None;
    broker.complete_disk();
    broker.told(1);
    for (consumer, name, sent) in [(1, "larger", 52), (2, "older", sent)] {
        broker.consume(1, consumer, name, routing(name));
        assert_eq!(broker.drain(1, consumer), bodies(0..sent), "{name}");
    }
}
