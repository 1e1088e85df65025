// SPDX-License-Identifier: Apache-2.0
//! What an operator does to queues and addresses: pause, resume, empty, delete, change.

use hind_engine::engine::{Engine, Turn};
use hind_engine::queue::QueueUpdate;
use hind_ha::effect::Effects;
use hind_ha::input::Input;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Refusal;
use hind_model::id::*;

use crate::harness::broker::*;
use crate::harness::paging::bodies;
use crate::load::settle_down;
use crate::paging::basics::{one_by_one, paging};

impl Broker {
    /// An operator does something; what comes of it.
    pub(crate) fn operate<T>(&mut self, action: impl FnOnce(&mut Engine, &mut Turn<'_>) -> T) -> T {
        let mut effects = Effects::default();
        let done = self.node.operate(self.now, &mut effects, action);
        self.carry_out(effects);
        done.expect("it serves")
    }

    pub(crate) fn queue_id(&self, name: &str) -> QueueId {
        let queues = &self.node.engine().state().queues;
        queues.named(name).expect("there").id()
    }

    pub(crate) fn address_id(&self, name: &str) -> AddressId {
        let addresses = &self.node.engine().state().addresses;
        addresses.id(name).expect("there")
    }

    /// Sends durable messages in one turn.
    pub(crate) fn send_at_once(
        &mut self,
        client: u64,
        address: &str,
        numbers: std::ops::Range<u32>,
    ) {
        let send = |number| {
            let send = Send {
                message: message(address, &format!("m{number}")).into(),
                routing: Some(Anycast),
                transaction: None,
                retain: false,
                packet: None,
                upload: None,
                ticket: None,
            };
            Command::Send(SESSION, send)
        };
        self.input(Input::Client(
            ConnectionId(client),
            numbers.map(send).collect(),
        ));
    }

    fn let_disk_go_on(&mut self) {
        self.hold_disk = false;
        self.complete_disk();
    }

    fn memory(&self) -> u64 {
        self.node.engine().state().memory().bytes
    }
}

#[test]
fn a_paused_queue_takes_messages_and_delivers_them_when_it_is_resumed() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    let queue = broker.queue_id("q");
    broker.operate(|engine, turn| engine.pause_queue(queue, false, turn));
    broker.send(1, message("q", "one"), Some(Anycast));
    let mut light = message("q", "two");
    light.durable = false;
    broker.send(1, light, Some(Anycast));
    assert_eq!(broker.told(1), ["done 1", "done 2", "done 3"]);
    broker.operate(|engine, turn| engine.resume_queue(queue, turn));
    assert_eq!(broker.told(1), ["1 one #1", "1 two #2"]);
}

#[test]
fn a_pause_survives_a_restart_only_if_it_is_persisted() {
    for persist in [false, true] {
        let mut broker = Broker::with(&[]);
        broker.connect(1, "a");
        broker.send(1, message("q", "one"), Some(Anycast));
        let queue = broker.queue_id("q");
        broker.operate(|engine, turn| engine.pause_queue(queue, persist, turn));
        broker.crash_and_restart();
        broker.connect(2, "a");
        broker.consume(2, 1, "q", Some(Anycast));
        assert_eq!(broker.told(2).len(), if persist { 1 } else { 2 });
        broker.operate(|engine, turn| engine.resume_queue(queue, turn));
        broker.crash_and_restart();
        broker.connect(3, "a");
        broker.consume(3, 1, "q", Some(Anycast));
        assert_eq!(broker.told(3).len(), 2, "resumed for good");
    }
}

#[test]
fn a_paused_address_holds_all_its_queues_those_to_come_included() {
    for persist in [false, true] {
        let mut broker = Broker::with(&[]);
        broker.connect(1, "a");
        broker.consume(1, 1, "news", Some(Multicast));
        let address = broker.address_id("news");
        broker.operate(|engine, turn| engine.pause_address(address, persist, turn));
        broker.consume(1, 2, "news", Some(Multicast));
        broker.send(1, message("news", "one"), Some(Multicast));
        assert_eq!(broker.told(1), ["done 1", "done 2", "done 3"]);
        broker.operate(|engine, turn| engine.resume_address(address, turn));
        assert_eq!(broker.told(1), ["1 one #1", "2 one #1"]);
    }
}

#[test]
fn a_long_queue_is_emptied_a_portion_a_turn_and_keeps_what_consumers_have_and_what_comes_meanwhile()
{
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.connect(1, "a");
    broker.send_at_once(1, "q", 0..10_000);
    broker.consume_with(1, 1, "q", Some(Anycast), one_by_one);
    assert_eq!(broker.told(1).len(), 2);
    let queue = broker.queue_id("q");
    broker.hold_disk = true;
    let gone = broker.operate(|engine, turn| engine.purge_queue(queue, turn));
    assert_eq!(gone, 9_999);
    assert!(broker.count("q") > 5_000, "one turn is short");
    broker.let_disk_go_on();
    broker.send_at_once(1, "q", 10_000..10_002);
    settle_down(&mut broker);
    broker.is_checked = true;
    assert_eq!(broker.count("q"), 3);
    assert_eq!(broker.counters("q").killed, 9_999);
    assert_eq!(broker.drain(1, 1), Vec::<String>::new());
    broker.crash_and_restart();
    broker.connect(2, "a");
    broker.consume(2, 1, "q", Some(Anycast));
    assert_eq!(broker.drain(2, 1), ["m0", "m10000", "m10001"]);
}

#[test]
fn emptying_a_queue_with_pages_spares_what_a_consumer_has_of_them_also_after_a_crash() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..40);
    broker.consume_with(1, 1, "q", Some(Anycast), |open| {
        open.credit = Credit::messages(5)
    });
    assert_eq!(broker.told(1).len(), 46);
    let queue = broker.queue_id("q");
    let gone = broker.operate(|engine, turn| engine.purge_queue(queue, turn));
    assert_eq!(gone, 35);
    settle_down(&mut broker);
    assert_eq!(broker.count("q"), 5);
    broker.send_many(1, "q", 40..42);
    broker.crash_and_restart();
    broker.connect(2, "a");
    broker.consume(2, 1, "q", Some(Anycast));
    let mut left = bodies(0..5);
    left.extend(bodies(40..42));
    assert_eq!(broker.drain(2, 1), left);
}

#[test]
fn a_long_queue_is_gone_at_once_and_leaves_the_memory_a_portion_a_turn() {
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.connect(1, "a");
    broker.send_at_once(1, "q", 0..10_000);
    let full = broker.memory();
    broker.hold_disk = true;
    let queue = "q".into();
    let delete = ResourceCommand::DeleteQueue { queue };
    broker.ask(1, Command::Resource(SESSION, delete, Ticket(9)));
    assert_eq!(broker.queue_len("q"), None);
    assert!(broker.memory() > full / 3, "one turn is short");
    broker.let_disk_go_on();
    assert_eq!(broker.told(1), ["done 9"]);
    broker.is_checked = true;
    broker.send(1, message("q", "new"), Some(Anycast));
    settle_down(&mut broker);
    assert!(broker.memory() < 1_000, "{}", broker.memory());
    broker.crash_and_restart();
    assert_eq!(broker.count("q"), 1);
}

#[test]
fn a_queue_that_is_emptied_without_consumers_takes_nothing_while_there_are_none() {
    let purged = AddressSettingsOverrides {
        default_purge_on_no_consumers: Some(true),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", purged)]);
    broker.connect(1, "a");
    broker.send(1, message("q", "one"), Some(Anycast));
    assert_eq!(broker.count("q"), 0);
    broker.consume_with(1, 1, "q", Some(Anycast), one_by_one);
    broker.send_many(1, "q", 0..3);
    assert_eq!(broker.count("q"), 3);
    broker.ask(
        1,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
    );
    assert_eq!(broker.count("q"), 0);
}

#[test]
fn a_queue_is_changed_for_good_and_only_to_what_it_can_be() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for consumer in 1..=2 {
        broker.consume(1, consumer, "q", Some(Anycast));
    }
    let queue = broker.queue_id("q");
    let max = |max| QueueUpdate {
        options: QueueOptionsOverrides {
            max_consumers: Some(Some(max)),
            ..QueueOptionsOverrides::default()
        },
        ..QueueUpdate::default()
    };
    let mut update =
        |update| broker.operate(|engine, turn| engine.update_queue(queue, update, turn));
    assert_eq!(update(max(1)), Err(Refusal::MaxConsumers("q".into())));
    let multicast = QueueUpdate {
        routing: Some(Multicast),
        ..QueueUpdate::default()
    };
    assert_eq!(
        update(multicast),
        Err(Refusal::RoutingTypeMismatch("q".into()))
    );
    let bad = QueueUpdate {
        filter: Some("1 +".into()),
        ..QueueUpdate::default()
    };
    assert!(matches!(update(bad), Err(Refusal::InvalidSelector(_))));
    assert_eq!(update(max(2)), Ok(()));
    broker.crash_and_restart();
    let queues = &broker.node.engine().state().queues;
    assert_eq!(
        queues.named("q").expect("there").options.max_consumers,
        Some(2)
    );
}

#[test]
fn the_auto_delete_options_of_a_queue_override_those_of_its_address() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for queue in ["stays", "goes"] {
        broker.consumers(1, queue, 1..=1);
        broker.close(1, 1);
    }
    let stays = broker.queue_id("stays");
    let update = QueueUpdate {
        options: QueueOptionsOverrides {
            auto_delete: Some(Some(false)),
            ..QueueOptionsOverrides::default()
        },
        ..QueueUpdate::default()
    };
    let end = broker.operate(|engine, turn| engine.update_queue(stays, update, turn));
    assert_eq!(end, Ok(()));
    broker.pass(60_000);
    assert_eq!(
        (broker.queue_len("stays"), broker.queue_len("goes")),
        (Some(0), None)
    );
}
