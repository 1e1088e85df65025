// SPDX-License-Identifier: Apache-2.0
//! The limits of memory, pages and disk, and their log lines.

use bytes::Bytes;
use hind_engine::journal::large_message::{CHUNK, Chunks};
use hind_engine::notice::{Notice, PageLimit};
use hind_ha::Settings;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides, PageFullPolicy};
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::{LargeBody, Original};

use crate::harness::broker::*;
use crate::harness::large_messages;
use crate::harness::paging::*;
use crate::large_message::bodies;
use crate::paging::basics::*;

/// Pages whatever comes after the third message, until the limit is reached.
fn bounded(policy: PageFullPolicy) -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        page_full_policy: Some(Some(policy)),
        ..small()
    }
}

impl Broker {
    /// Notices about limits since the last look, as short words.
    fn limits_noticed(&mut self) -> Vec<String> {
        let words = |notice| {
            Some(match notice {
                Notice::GlobalFull(fill) => format!("all full with {}", fill.global_messages),
                Notice::GlobalNotFull(fill) => format!("all roomy with {}", fill.global_messages),
                Notice::PageLimitReached { address, limit } => format!("{address} at {limit:?}"),
                Notice::PageLimitReleased { address } => format!("{address} may page again"),
                Notice::AddressBlocked { address, .. } => format!("{address} blocked"),
                Notice::AddressBlockedByDisk { address } => format!("{address} blocked by disk"),
                Notice::AddressUnblocked { address, .. } => format!("{address} unblocked"),
                Notice::AddressDropping { address, .. } => format!("{address} drops"),
                Notice::PageReadsHeld {
                    queue, messages, ..
                } => format!("{queue} holds {messages}"),
                _ => return None,
            })
        };
        self.noticed().into_iter().filter_map(words).collect()
    }
}

#[test]
fn page_limit_bytes_allows_as_many_pages_as_fit_and_the_beginning_of_one_more() {
    for (limit, pages_max) in [(4_500, 3), (4_499, 2), (100, 0)] {
        let settings = AddressSettingsOverrides {
            page_limit_bytes: Some(Some(limit)),
            ..bounded(PageFullPolicy::Fail)
        };
        let mut broker = Broker::with(&[("q", settings)]);
        broker.connect(1, "a");
        broker.send_many(1, "q", 0..200);
        let all = broker.count("q");
        let name = "q".to_owned();
        let of = broker.node.engine().state().addresses.named(&name);
        let pages = broker
            .node
            .engine()
            .state()
            .pages
            .of(of.expect("there").record.id);
        let bytes = pages.expect("pages").bytes;
        let size = bytes / (all - 3);
        assert!(bytes > pages_max * 1_500, "{limit}: {bytes}");
        assert!(bytes - size <= pages_max * 1_500, "{limit}: {bytes}");
        let said = PageLimit::Bytes {
            pages: pages_max + 1,
            pages_max,
            limit,
            page_size: 1_500,
        };
        assert_eq!(broker.limits_noticed(), [format!("q at {said:?}")]);
        assert_eq!(
            broker.told(1).last().map(String::as_str),
            Some("refused AMQ229102: Address \"q\" is full.")
        );
    }
}

#[test]
fn page_limit_messages_counts_those_of_the_queue_that_has_most() {
    let settings = AddressSettingsOverrides {
        page_limit_messages: Some(Some(10)),
        ..bounded(PageFullPolicy::Drop)
    };
    let mut broker = Broker::with(&[("#", settings)]);
    for client in 1..=3 {
        broker.connect(client, "a");
    }
    for (client, name) in [(1, "slow"), (2, "fast")] {
        broker.consume_with(client, 1, "news", Some(Multicast), |open| {
            open.subscription = Subscription::Named {
                queue: name.into(),
                durable: true,
                shared: false,
            };
            open.credit = Credit::messages(if name == "slow" { 3 } else { 100 });
        });
    }
    let mut fast = Vec::new();
    for start in (0..13).step_by(2) {
        broker.send_many(3, "news", start..(start + 2).min(13));
        fast.extend(broker.drain(2, 1));
    }
    assert_eq!(fast, bodies(0..13));
    let said = PageLimit::Messages {
        queue: "slow".into(),
        messages: 10,
        limit: 10,
    };
    assert_eq!(broker.limits_noticed(), [format!("news at {said:?}")]);
    broker.send_many(3, "news", 13..20);
    assert_eq!(broker.limits_noticed(), ["news drops"]);
    assert_eq!((broker.count("slow"), broker.drain(2, 1).len()), (13, 0));
    broker.ask(
        1,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Credit(Credit::messages(1))),
    );
    assert_eq!(broker.drain(1, 1), bodies(0..4));
    assert_eq!(broker.limits_noticed(), ["news may page again"]);
    broker.send_many(3, "news", 20..22);
    assert_eq!(
        (broker.count("slow"), broker.drain(2, 1)),
        (10, bodies(20..21))
    );
}

#[test]
fn an_address_is_full_when_its_bytes_or_its_messages_reach_a_limit_whichever_comes_first() {
    // Each message weighs some hundred bytes.
    for (bytes, messages, taken) in [
        (None, Some(2), 2..=2),
        (Some(2_000), None, 3..=6),
        (Some(2_000), Some(2), 2..=2),
        (Some(2_000), Some(100), 3..=6),
        (Some(0), None, 0..=0),
        (None, Some(0), 0..=0),
    ] {
        let settings = |policy| AddressSettingsOverrides {
            address_full_policy: Some(policy),
            max_size_bytes: Some(bytes),
            max_size_messages: Some(messages),
            ..AddressSettingsOverrides::default()
        };
        let mut broker = Broker::with(&[
            ("fail", settings(AddressFullPolicy::Fail)),
            ("drop", settings(AddressFullPolicy::Drop)),
            ("page", settings(AddressFullPolicy::Page)),
        ]);
        broker.connect(1, "a");
        for address in ["fail", "drop", "page"] {
            broker.consume_with(1, 1, address, Some(Anycast), |open| {
                open.credit = Credit::messages(0);
            });
            broker.send_many(1, address, 0..20);
            let in_memory = broker.queue_len(address).expect("there");
            assert!(taken.contains(&in_memory), "{address}: {in_memory}");
        }
        assert_eq!(broker.count("page"), 20);
    }
}

#[test]
fn page_limits_are_in_force_again_after_a_restart_and_are_none_without_a_policy() {
    let limit = |policy| AddressSettingsOverrides {
        page_limit_messages: Some(Some(10)),
        page_full_policy: Some(policy),
        ..small()
    };
    let mut broker = Broker::with(&[
        ("q", limit(Some(PageFullPolicy::Fail))),
        ("free", limit(None)),
    ]);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..20);
    broker.send_many(1, "free", 0..20);
    assert_eq!((broker.count("q"), broker.count("free")), (13, 20));
    broker.crash_and_restart();
    assert_eq!(broker.limits_noticed().len(), 1);
    broker.connect(1, "a");
    broker.send_many(1, "q", 20..22);
    assert_eq!(broker.count("q"), 13);
}

#[test]
fn the_global_limit_is_logged_when_it_is_reached_and_when_it_is_cleared() {
    let mut settings = Settings::default();
    settings.engine.global_max_messages = Some(8);
    let drop = AddressSettingsOverrides {
        address_full_policy: Some(AddressFullPolicy::Drop),
        ..AddressSettingsOverrides::default()
    };
    let _ = settings.engine.address_settings.insert("#", drop);
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..7);
    assert_eq!(broker.limits_noticed(), [""; 0]);
    broker.send_many(1, "q", 7..20);
    assert_eq!(broker.limits_noticed(), ["all full with 8", "q drops"]);
    broker.told(1);
    broker.consume_with(1, 1, "q", Some(Anycast), one_by_one);
    for _ in 0..3 {
        broker.drain(1, 1);
        let more = ConsumerCommand::Credit(Credit::messages(1));
        broker.ask(1, Command::Consumer(ConsumerId(1), more));
    }
    let more = ConsumerCommand::Credit(Credit::messages(100));
    broker.ask(1, Command::Consumer(ConsumerId(1), more));
    broker.drain(1, 1);
    assert_eq!(broker.limits_noticed(), ["all roomy with 5"]);
    broker.input(Input::Disconnected(ConnectionId(1)));
    broker.connect(1, "a");
    broker.send_many(1, "q", 20..40);
    assert_eq!(broker.limits_noticed(), [""; 0], "not twice in a minute");
}

#[test]
fn the_log_lines_of_an_address_that_fills_repeatedly_are_rate_limited() {
    let block = AddressSettingsOverrides {
        address_full_policy: Some(AddressFullPolicy::Block),
        ..small()
    };
    let mut broker = Broker::with(&[("q", block)]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    let rounds = |broker: &mut Broker| {
        for _ in 0..5 {
            broker.send_many(1, "q", 0..4);
            broker.consume(2, 1, "q", Some(Anycast));
            assert_eq!(broker.drain(2, 1).len(), 4);
            broker.ask(
                2,
                Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
            );
        }
        broker.limits_noticed()
    };
    assert_eq!(rounds(&mut broker), ["q blocked", "q unblocked"]);
    broker.pass(10_000);
    assert_eq!(rounds(&mut broker), ["q blocked", "q unblocked"]);
}

#[test]
fn an_address_blocked_by_the_disk_is_logged_once_until_it_is_unblocked() {
    let mut broker = Broker::with(&[]);
    let used = |broker: &mut Broker, percent: u64| {
        let (total, free) = (1_000, 1_000 - 10 * percent);
        broker.input(Input::DiskUsage(DiskUsage { total, free }));
        broker.limits_noticed()
    };
    for client in 1..=2 {
        broker.connect(client, "a");
    }
    broker.send_many(1, "q", 0..1);
    assert_eq!(used(&mut broker, 95), ["q blocked by disk"]);
    broker.send_many(2, "q", 1..2);
    broker.send_many(2, "p", 0..2);
    assert_eq!(broker.limits_noticed(), ["p blocked by disk"]);
    assert_eq!(used(&mut broker, 5), ["q unblocked", "p unblocked"]);
    assert_eq!(
        used(&mut broker, 95),
        ["q blocked by disk", "p blocked by disk"]
    );
}

#[test]
fn a_queue_whose_depaging_waits_for_acknowledgements_is_logged_once_a_minute() {
    let mut broker = Broker::with(&[("#", small())]);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..40);
    broker.told(1);
    broker.consume(1, 1, "q", Some(Anycast));
    assert_eq!(broker.limits_noticed(), ["q holds 4"]);
    broker.send_many(1, "q", 40..50);
    assert_eq!(broker.limits_noticed(), [""; 0]);
    broker.pass(60_000);
    broker.send_many(1, "q", 50..51);
    assert_eq!(broker.limits_noticed(), ["q holds 4"]);
    assert_eq!(broker.drain(1, 1), bodies(0..51));
    assert_eq!(broker.limits_noticed(), [""; 0]);
}

#[test]
fn what_uploads_collect_counts_as_memory_until_it_is_written_or_given_up() {
    let mut settings = Settings::default();
    settings.engine.global_max_bytes = Some(CHUNK as u64);
    let mut broker = Broker::start(settings);
    for client in 1..=2 {
        broker.connect(client, "a");
        large_messages::begin(&mut broker, client, 1, "q");
        assert_eq!(
            broker.node.engine().upload_buffer_bytes(),
            (client - 1) * CHUNK as u64
        );
        large_messages::append(&mut broker, client, 1, b"the beginning");
    }
    broker.send_many(1, "other", 0..1);
    assert_eq!(broker.limits_noticed(), ["all full with 0"]);
    assert_eq!((broker.count("other"), broker.pages_left()), (1, 1));
    broker.input(Input::Disconnected(ConnectionId(1)));
    assert_eq!(broker.node.engine().upload_buffer_bytes(), 0);
    assert_eq!(broker.limits_noticed().len(), 1, "there is room again");
}

#[test]
fn uploads_that_stall_hold_a_sixteenth_of_the_memory_together_and_the_rest_is_written_as_it_comes()
{
    let mut settings = Settings::default();
    settings.engine.global_max_bytes = Some(32 * CHUNK as u64);
    let mut broker = Broker::start(settings);
    let body = bodies::body(CHUNK + 5_000);
    for client in 1..=50 {
        broker.connect(client, "a");
        large_messages::begin(&mut broker, client, 1, "q");
        large_messages::append(&mut broker, client, 1, &body[..100]);
        let held = broker.node.engine().upload_buffer_bytes();
        assert_eq!(held, client.min(2) * CHUNK as u64);
    }
    assert_eq!(broker.large.files.len(), 48);
    for client in 1..=50 {
        large_messages::append(&mut broker, client, 1, &body[100..]);
        bodies::end(&mut broker, client, 1);
    }
    let mut files = broker.large.files.iter();
    let body_of = |(id, file): (&LargeId, &Vec<u8>)| {
        let size = body.len() as u64;
        let chunks = Chunks(LargeBody { id: *id, size });
        let chunk = |number| {
            let span = chunks.span(number);
            let from = span.offset as usize;
            let read = Bytes::copy_from_slice(&file[from..from + span.length as usize]);
            chunks.open(number, read).expect("whole")
        };
        (0..chunks.count()).flat_map(chunk).collect::<Vec<u8>>()
    };
    assert!(
        files.all(|file| body_of(file) == body),
        "the files are whole"
    );
    assert_eq!(broker.node.engine().upload_buffer_bytes(), 0);
}

#[test]
fn a_large_body_is_synced_unless_the_settings_say_otherwise() {
    for sync in [true, false] {
        let mut settings = Settings::default();
        settings.engine.sync_large_messages = sync;
        let mut broker = Broker::start(settings);
        broker.connect(1, "a");
        large_messages::begin(&mut broker, 1, 1, "q");
        large_messages::append(&mut broker, 1, 1, &bodies::body(200_000));
        let ticket = bodies::end(&mut broker, 1, 1);
        assert!(broker.told(1).contains(&format!("done {ticket}")));
        assert_eq!(broker.large.sealed.len(), usize::from(sync));
    }
}

#[test]
fn no_more_is_read_ahead_than_the_settings_say() {
    let by_messages = AddressSettingsOverrides {
        prefetch_page_messages: Some(Some(2)),
        max_read_page_messages: Some(Some(10)),
        ..small()
    };
    let by_bytes = AddressSettingsOverrides {
        prefetch_page_bytes: Some(Some(100)),
        ..small()
    };
    for (settings, ahead) in [(by_messages, 2..=2), (by_bytes, 1..=3)] {
        let mut broker = Broker::with(&[("q", settings)]);
        broker.connect(1, "a");
        broker.send_many(1, "q", 0..40);
        broker.told(1);
        broker.consume_with(1, 1, "q", Some(Anycast), |open| {
            open.credit = Credit::messages(5);
        });
        let ready = broker.queue_len("q").expect("there") - 5;
        assert!(ahead.contains(&ready), "{ready}");
        let more = ConsumerCommand::Credit(Credit::messages(100));
        broker.ask(1, Command::Consumer(ConsumerId(1), more));
        assert_eq!(broker.drain(1, 1), bodies(0..40));
    }
}

/// So many addresses, each with a queue that has one message, in a page on the disk.
fn one_message_each(queues: u64) -> Broker {
    let settings = AddressSettingsOverrides {
        max_size_messages: Some(Some(0)),
        page_size_bytes: Some(1),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", settings)]);
    broker.is_checked = false;
    broker.connect(1, "a");
    for queue in 0..queues {
        broker.send(1, message(&format!("q{queue}"), "x"), Some(Anycast));
    }
    broker.told(1);
    broker
}

#[test]
fn ten_thousand_queues_with_a_message_each_are_looked_at_a_few_times_each() {
    let queues = 10_000;
    let mut broker = one_message_each(queues);
    let all: Vec<_> = (0..queues)
        .map(|queue| open(&mut broker, queue, &format!("q{queue}")))
        .collect();
    let before = broker.node.engine().depage_checks();
    broker.input(Input::Client(ConnectionId(1), all));
    let looks = broker.node.engine().depage_checks() - before;
    let told = broker.told(1);
    let delivered = told.iter().filter(|it| it.ends_with(" x #1")).count() as u64;
    assert_eq!(delivered, queues);
    assert!(looks <= 8 * queues, "{looks} looks");
    let settle = |queue| {
        let settle = Settle {
            deliveries: Deliveries::One(DeliveryId(1)),
            outcome: Outcome::Accepted,
            transaction: None,
            ticket: None,
        };
        Command::Consumer(ConsumerId(queue), ConsumerCommand::Settle(settle))
    };
    let all = (0..queues).map(settle).collect();
    broker.input(Input::Client(ConnectionId(1), all));
    assert_eq!(broker.pages_left(), 0);
}

#[test]
fn a_queue_with_much_to_read_does_not_take_the_turns_of_others() {
    let settings = AddressSettingsOverrides {
        max_size_messages: Some(Some(0)),
        page_size_bytes: Some(1),
        max_read_page_bytes: Some(None),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", settings)]);
    broker.connect(1, "a");
    // More long queues than reads at a time.
    for queue in 0..10 {
        broker.send_many(1, &format!("long{queue}"), 0..50);
    }
    broker.send_many(1, "short", 0..1);
    let short = *broker.pages.keys().next_back().expect("pages");
    let opens: Vec<_> = (0..10)
        .map(|queue| (queue, format!("long{queue}")))
        .chain([(10, "short".to_owned())])
        .map(|(consumer, queue)| open(&mut broker, consumer, &queue))
        .collect();
    broker.input(Input::Client(ConnectionId(1), opens));
    assert_eq!(broker.reads.len(), 501);
    let place = broker.reads.iter().position(|page| *page == short);
    assert!(place <= Some(20), "{place:?}");
}

/// A command that opens a consumer with credit.
fn open(broker: &mut Broker, consumer: u64, queue: &str) -> Command {
    let open = ConsumerOpen {
        session: SESSION,
        address: queue.into(),
        routing: Some(Anycast),
        subscription: Subscription::Temporary,
        selector: String::new(),
        browse: false,
        no_local: false,
        priority: 0,
        credit: Credit::messages(1_000),
        settling: Settling::ByDelivery,
        retained: false,
        kept: None,
        ticket: broker.ticket(),
    };
    let open = ConsumerCommand::Open(Box::new(open));
    Command::Consumer(ConsumerId(consumer), open)
}

#[test]
fn addresses_and_queues_take_a_bounded_part_of_memory_and_then_new_ones_are_refused() {
    let mut settings = Settings::default();
    settings.engine.limits.binding_bytes = 15_000;
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    let made = |broker: &mut Broker, names: std::ops::Range<u32>| {
        let sent = names.map(|n| {
            broker.send(1, message(&format!("q{n}"), "x"), Some(Anycast));
            broker.told(1).join(" ")
        });
        let done = sent.filter(|told| !told.contains("refused"));
        done.count()
    };
    assert_eq!(made(&mut broker, 0..20), 10, "1.5 KiB each");
    assert_eq!(
        made(&mut broker, 0..10),
        10,
        "those that are there are used"
    );
    let refused = broker.send(1, message("one more", "x"), Some(Anycast));
    let told = broker.told(1);
    assert!(
        told[0].contains("addresses and queues"),
        "{refused}: {told:?}"
    );
}

#[test]
fn amqp_producers_have_a_second_limit_on_a_blocking_address() {
    let block = AddressSettingsOverrides {
        address_full_policy: Some(AddressFullPolicy::Block),
        max_size_bytes_reject_threshold: Some(Some(3_000)),
        ..small()
    };
    let mut broker = Broker::with(&[("q", block)]);
    broker.connect(1, "a");
    let mut send = |amqp: bool| {
        let mut sent = message("q", &"x".repeat(1_000));
        sent.original = amqp.then(|| Original::new(&[], &[], &[]));
        broker.send(1, sent, Some(Anycast));
        broker.told(1).concat().contains("AMQ229102")
    };
    let taken = (0..10).take_while(|_| !send(true)).count();
    assert!((2..=3).contains(&taken), "{taken} of 1,000 bytes each");
    assert!(!send(false), "it waits, and nothing of it is lost");
}

#[test]
fn subscriptions_of_one_address_count_against_the_memory_of_addresses_and_queues() {
    let mut settings = Settings::default();
    settings.engine.limits.binding_bytes = 15_000;
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    let routing = Some(Multicast);
    for consumer in 1..=20 {
        broker.consume(1, consumer, "t", routing);
    }
    let told = broker.told(1);
    assert!(told[10].starts_with("done"), "{told:?}");
    assert!(told[19].contains("addresses and queues"), "{told:?}");
}
