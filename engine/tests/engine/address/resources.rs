// SPDX-License-Identifier: Apache-2.0
//! Queues and addresses that clients create and query explicitly, as Core clients do.

use hind_engine::journal::record::{QueueRecord, Record};
use hind_engine::journal::{Content, Replay, Storage};
use hind_engine::notice::Notice;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::*;
use hind_model::event::{AddressFacts, Answer, Event, QueueFacts};
use hind_model::id::*;
use hind_model::security::permissions::Permission;

use crate::clients::access::secured;
use crate::harness::broker::*;
use crate::harness::pairs::Pair;
use crate::harness::resources::*;

/// A subscription that several consumers share.
fn shared(name: &str, durable: bool) -> CreateQueue {
    CreateQueue {
        address: "t".into(),
        routing: Some(Multicast),
        durable,
        shared: true,
        ..queue(name)
    }
}

impl Broker {
    fn answer(&mut self, client: u64, command: ResourceCommand) -> Answer {
        self.events.clear();
        self.resource(client, command);
        match self.events.pop() {
            Some((_, Event::Answer(_, answer))) => *answer,
            other => panic!("{other:?}"),
        }
    }

    fn queue_facts(&mut self, queue: &str) -> QueueFacts {
        let queue = queue.into();
        match self.answer(1, ResourceCommand::QueryQueue { queue }) {
            Answer::Queue(facts) => facts,
            other => panic!("{other:?}"),
        }
    }

    fn address_facts(&mut self, address: &str) -> AddressFacts {
        let address = address.into();
        match self.answer(1, ResourceCommand::QueryAddress { address }) {
            Answer::Address(facts) => facts,
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_queue_that_is_made_is_there_after_a_crash_with_what_was_chosen_about_it() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    let mut chosen = queue("q");
    chosen.filter = "colour = 'blue'".to_owned();
    chosen.options.max_consumers = Some(Some(2));
    broker.hold_disk = true;
    broker.told(1);
    broker.resource(1, ResourceCommand::CreateQueue(Box::new(chosen)));
    assert_eq!(broker.told(1), [""; 0], "not before it is durable");
    broker.complete_disk();
    assert_eq!(broker.told(1), ["done 1"]);
    broker.crash_and_restart();
    broker.connect(1, "a");
    let facts = broker.queue_facts("q");
    assert!(facts.exists && facts.durable && !facts.auto_created && !facts.temporary);
    assert_eq!(&*facts.filter, "colour = 'blue'");
    assert_eq!(facts.options.max_consumers, Some(2));
    assert_eq!((&*facts.address, facts.routing), ("q", Anycast));
}

#[test]
fn a_queue_that_exists_is_refused_and_a_shared_one_is_as_good_if_it_is_the_same() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    assert_eq!(broker.create(1, queue("q")), "done");
    assert_eq!(
        broker.create(1, queue("q")),
        "refused AMQ229019: Queue q already exists"
    );
    assert_eq!(broker.create(1, shared("sub", true)), "done");
    assert_eq!(broker.create(1, shared("sub", true)), "done");
    let other_filter = CreateQueue {
        filter: "a = 1".to_owned(),
        ..shared("sub", true)
    };
    let other_address = CreateQueue {
        address: "u".into(),
        ..shared("sub", true)
    };
    for other in [other_filter, other_address] {
        assert!(broker.create(1, other).starts_with("refused AMQ229082"));
    }
}

#[test]
fn what_cannot_be_made_is_refused_and_leaves_nothing() {
    let closed = AddressSettingsOverrides {
        auto_create_addresses: Some(false),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("closed.#", closed)]);
    broker.connect(1, "a");
    let mut bad_filter = queue("q");
    bad_filter.filter = "a = ".to_owned();
    assert!(
        broker
            .create(1, bad_filter)
            .starts_with("refused AMQ229020")
    );
    assert!(broker.create(1, queue("")).starts_with("refused AMQ229216"));
    assert_eq!(
        broker.create(1, queue("closed.q")),
        "refused AMQ229203: Address Does Not Exist: closed.q"
    );
    for name in ["q", "closed.q"] {
        assert!(!broker.queue_facts(name).exists, "{name}");
        assert!(!broker.address_facts(name).exists, "{name}");
    }
}

#[test]
fn an_fqqn_names_address_and_queue() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    assert_eq!(broker.create(1, queue("orders::eu")), "done");
    let facts = broker.queue_facts("orders::eu");
    assert_eq!((&*facts.address, &*facts.name), ("orders", "eu"));
    assert!(broker.queue_facts("eu").exists);
}

#[test]
fn a_temporary_queue_outlives_its_consumers_and_goes_with_its_connection_and_its_address() {
    let closed = AddressSettingsOverrides {
        auto_create_addresses: Some(false),
        auto_create_queues: Some(false),
        auto_delete_addresses: Some(false),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", closed)]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    assert_eq!(broker.create(2, temporary("reply")), "done");
    assert!(broker.queue_facts("reply").temporary);
    broker.consume_with(2, 1, "reply", None, existing);
    broker.ask(
        2,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
    );
    broker.ask(2, Command::Session(SESSION, SessionCommand::Close(None)));
    broker.send(1, message("reply", "x"), Some(Anycast));
    assert_eq!(broker.queue_len("reply"), Some(1));
    broker.consume_with(1, 1, "reply", None, existing);
    broker.told(1);
    broker.input(Input::Disconnected(ConnectionId(2)));
    assert!(broker.told(1)[0].starts_with("Detached"));
    assert!(!broker.queue_facts("reply").exists);
    assert!(!broker.address_facts("reply").exists);
}

#[test]
fn a_consumer_learns_of_the_deletion_of_its_queue_after_the_reply_that_has_opened_it() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    assert_eq!(broker.create(2, temporary("reply")), "done");
    broker.hold_disk = true;
    broker.send(1, message("orders", "x"), Some(Anycast));
    broker.consume_with(1, 1, "reply", None, existing);
    broker.input(Input::Disconnected(ConnectionId(2)));
    broker.hold_disk = false;
    broker.complete_disk();
    let told = broker.told(1);
    assert!(
        told.len() == 3 && told[2].starts_with("Detached"),
        "{told:?}"
    );
}

#[test]
fn temporary_queues_and_their_addresses_do_not_survive_a_crash() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.create(1, temporary("reply"));
    broker.crash_and_restart();
    broker.connect(1, "a");
    assert!(!broker.queue_facts("reply").exists);
    assert!(!broker.address_facts("reply").exists);
}

#[test]
fn a_producer_blocked_on_a_temporary_address_continues_when_it_is_deleted() {
    let settings = AddressSettingsOverrides {
        max_size_messages: Some(Some(1)),
        address_full_policy: Some(AddressFullPolicy::Block),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("reply", settings)]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    broker.create(2, temporary("reply"));
    broker.send(1, message("reply", "x"), None);
    broker.send(1, message("reply", "y"), None);
    assert!(
        broker
            .told(1)
            .contains(&"Blocked(AddressFull(\"reply\"))".to_owned())
    );
    broker.input(Input::Disconnected(ConnectionId(2)));
    assert_eq!(broker.told(1), ["Unblocked"]);
}

#[test]
fn a_shared_subscription_that_is_not_durable_goes_with_its_last_consumer() {
    let mut broker = Broker::with(&[]);
    for client in 1..=3 {
        broker.connect(client, "a");
    }
    broker.create(2, shared("sub", false));
    broker.create(3, shared("sub", false));
    broker.consume_with(2, 1, "sub", None, existing);
    broker.consume_with(3, 1, "sub", None, existing);
    broker.input(Input::Disconnected(ConnectionId(2)));
    assert!(broker.queue_facts("sub").exists);
    broker.input(Input::Disconnected(ConnectionId(3)));
    assert!(!broker.queue_facts("sub").exists);
    broker.connect(4, "a");
    broker.create(4, shared("never used", false));
    broker.input(Input::Disconnected(ConnectionId(4)));
    assert!(!broker.queue_facts("never used").exists);
}

#[test]
fn a_queue_that_does_not_exist_is_described_as_its_use_would_make_it() {
    let settings = AddressSettingsOverrides {
        default_max_consumers: Some(Some(7)),
        auto_create_queues: Some(false),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("a.#", settings)]);
    broker.connect(1, "a");
    let facts = broker.queue_facts("a.b::c");
    assert!(!facts.exists && facts.durable && !facts.settings.auto_create_queues);
    assert_eq!((&*facts.address, &*facts.name), ("a.b", "c"));
    assert_eq!(facts.options.max_consumers, Some(7));
    assert_eq!(facts.routing, Multicast);
    assert_eq!(&*broker.queue_facts("a.b").name, "a.b");
}

#[test]
fn the_management_address_is_described_as_an_existing_queue() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    assert!(broker.queue_facts("activemq.management").exists);
}

#[test]
fn an_address_lists_its_queues_and_with_wildcards_those_of_all_that_match() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for name in ["news.sport", "news.world", "other", "news.#"] {
        broker.create(1, queue(name));
    }
    let mut list = |address| {
        let facts = broker.address_facts(address);
        let queues: Vec<String> = facts.queues.iter().map(|name| name.to_string()).collect();
        (facts.exists, facts.routing, queues.join(" "))
    };
    assert_eq!(
        list("news.sport"),
        (true, vec![Anycast], "news.sport".to_owned())
    );
    let all = "news.sport news.world news.#".to_owned();
    assert_eq!(list("news.#"), (true, vec![Anycast], all));
    let matching = "news.sport news.world news.#".to_owned();
    assert_eq!(list("news.*"), (false, vec![], matching));
    assert_eq!(list("nothing"), (false, vec![], String::new()));
}

#[test]
fn an_address_is_made_and_given_further_routing_types() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for (routing, expected) in [
        (vec![], vec![Multicast]),
        (vec![Anycast], vec![Multicast, Anycast]),
        (vec![], vec![Multicast, Anycast]),
    ] {
        let command = ResourceCommand::CreateAddress {
            address: "x".into(),
            routing,
            auto_created: false,
        };
        broker.told(1);
        broker.resource(1, command);
        assert!(broker.told(1)[0].starts_with("done"));
        assert_eq!(broker.address_facts("x").routing, expected);
    }
}

#[test]
fn a_consumer_of_an_existing_queue_makes_none() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for missing in ["q", "q::r"] {
        broker.consume_with(1, 1, missing, Some(Anycast), existing);
        let refused = format!("refused AMQ229017: Queue {missing} does not exist");
        assert_eq!(broker.told(1), [refused]);
    }
    broker.create(1, shared("sub", true));
    broker.send(1, message("t", "x"), Some(Multicast));
    for (consumer, name) in [(1, "sub"), (2, "t::sub"), (3, "u::sub")] {
        broker.consume_with(1, consumer, name, None, existing);
    }
    let told = broker.told(1);
    assert_eq!(told[2], "1 x #1", "{told:?}");
    assert!(told.last().expect("told").starts_with("refused"));
}

#[test]
fn each_way_to_make_or_read_a_queue_needs_its_own_permission() {
    use Permission::*;
    let mut broker = secured(&[
        ("made", "bob", &[CreateDurableQueue, CreateAddress]),
        ("reply", "bob", &[CreateNonDurableQueue, CreateAddress]),
        ("seen", "bob", &[Browse]),
    ]);
    assert_eq!(broker.create(2, queue("made")), "done");
    assert_eq!(broker.create(2, temporary("reply")), "done");
    let refused = |permission: &str, name: &str| {
        format!(
            "refused AMQ229213: User: bob does not have permission='{permission}' for queue {name} on address {name}"
        )
    };
    assert_eq!(
        broker.create(2, temporary("made")),
        refused("CREATE_NON_DURABLE_QUEUE", "made")
    );
    assert_eq!(
        broker.create(2, queue("reply")),
        refused("CREATE_DURABLE_QUEUE", "reply")
    );
    broker.create(1, queue("seen"));
    broker.consume_with(2, 1, "seen", None, existing);
    assert_eq!(broker.told(2), [refused("CONSUME", "seen")]);
    broker.consume_with(2, 1, "seen", None, |open| {
        existing(open);
        open.browse = true;
    });
    assert!(broker.told(2)[0].starts_with("done"));
}

#[test]
fn attaching_to_an_address_creates_it_or_is_refused_at_once() {
    let closed = AddressSettingsOverrides {
        auto_create_addresses: Some(false),
        auto_create_queues: Some(false),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("closed.#", closed)]);
    broker.connect(1, "a");
    broker.told(1);
    let mut target = |address: &str| {
        let address = address.into();
        let routing = Some(Anycast);
        broker.resource(1, ResourceCommand::Target { address, routing });
        broker.told(1).concat()
    };
    assert!(target("open").starts_with("done"));
    assert!(target("activemq.management").starts_with("done"));
    let refused = target("closed.one");
    assert!(refused.contains("AMQ229203"), "{refused}");
    assert!(broker.address_facts("open").exists);
}

#[test]
fn attaching_to_an_anycast_address_that_cannot_have_a_queue_is_refused() {
    let closed = AddressSettingsOverrides {
        auto_create_queues: Some(false),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("closed.#", closed)]);
    broker.connect(1, "a");
    let subscription = CreateQueue {
        routing: Some(Multicast),
        ..queue("taken")
    };
    broker.resource(1, ResourceCommand::CreateQueue(Box::new(subscription)));
    broker.told(1);
    for (address, routing, is_granted) in [
        ("closed.queue", Some(Anycast), false),
        ("closed.queue", None, false),
        ("closed.topic", Some(Multicast), true),
        ("closed.topic", None, true),
        ("taken", Some(Anycast), false),
        ("taken", None, true),
    ] {
        let target = ResourceCommand::Target {
            address: address.into(),
            routing,
        };
        broker.resource(1, target);
        let told = broker.told(1).concat();
        assert_eq!(
            told.starts_with("done"),
            is_granted,
            "{address} {routing:?}: {told}"
        );
    }
}

/// Appends to the journal what version 0.4.0 could write: a second queue `q`, with a copy of the last message.
fn store_second_queue(broker: &mut Broker) -> QueueId {
    let id = QueueId(broker.node.engine().state().next_free_id());
    let (mut queue, mut last) = (None, None);
    let mut replay = Replay::new(broker.files.keys().copied().collect());
    while let Some(segment) = replay.next_segment() {
        let content = Content::of(segment, broker.files[&segment].clone().into());
        let read = replay.segment(segment, content, &mut |_, _, record| match record {
            Record::Queue(it) if &*it.name == "q" => queue = Some(QueueRecord { id, ..it }),
            Record::Message(it) => last = Some(it),
            _ => {}
        });
        read.expect("an intact segment");
    }
    let mut storage = Storage::new(broker.settings.journal.clone());
    replay.finish(&mut storage).expect("an intact journal");
    let mut copy = last.expect("a message");
    std::sync::Arc::make_mut(&mut copy.message).id = MessageId(id.0 + 1);
    copy.routes[0].queue = id;
    storage.append(&Record::Queue(queue.expect("a queue")), false, true);
    storage.append(&Record::Message(copy), false, true);
    for write in &storage.take_batch().expect("a batch").writes {
        let (size, bytes) = (
            broker.settings.journal.file_size as usize,
            write.pieces.concat(),
        );
        let file = broker
            .files
            .entry(write.segment)
            .or_insert_with(|| vec![0; size]);
        file[write.offset as usize..][..bytes.len()].copy_from_slice(&bytes);
    }
    id
}

#[test]
fn two_stored_queues_of_one_name_are_both_reachable_also_after_a_failover() {
    let mut pair = Pair::start();
    pair.pass(500);
    pair.kill(1);
    pair.pass(1_000);
    pair.brokers[0].connect(1, "a");
    pair.brokers[0].send_many(1, "q", 0..2);
    let renamed = format!("q.duplicate-{}", store_second_queue(&mut pair.brokers[0]));
    let notice = Notice::DuplicateQueueRenamed {
        queue: "q".into(),
        address: "q".into(),
        renamed: renamed.as_str().into(),
        messages: 1,
    };
    pair.start_alone(0);
    pair.pass(5_000);
    let noticed = pair.brokers[0].noticed();
    assert!(
        noticed.contains(&notice),
        "{noticed:?} {:?}",
        pair.brokers[0].ha_events
    );
    pair.restart(1);
    if !pair.is_linked() {
        pair.connect();
    }
    pair.pass(5_000);
    let events = pair.brokers.each_ref().map(|it| &it.ha_events);
    assert_eq!(pair.digest(0), pair.digest(1), "{events:?}");
    for broker in &pair.brokers {
        assert_eq!((broker.count("q"), broker.count(&renamed)), (2, 1));
    }
    pair.kill(0);
    let backup = &mut pair.brokers[1];
    assert!(!backup.noticed().contains(&notice), "renamed only once");
    backup.connect(1, "admin");
    backup.consume(1, 1, "replies", Some(Anycast));
    backup.told(1);
    assert_eq!(
        backup.attribute(&format!("queue.{renamed}"), "MessageCount"),
        "[1]"
    );
    backup.consume_with(1, 2, "q", None, existing);
    assert_eq!(backup.drain(1, 2), ["m0", "m1"]);
    backup.consume_with(1, 3, &renamed, None, existing);
    assert_eq!(backup.drain(1, 3), ["m1"]);
}
