// SPDX-License-Identifier: Apache-2.0
//! Stopping and starting sessions, session metadata, producer credit, and flushing a consumer.

use hind_engine::notice::Notice;
use hind_ha::input::{DiskUsage, Input};
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::{
    AddressFullPolicy, AddressSettingsOverrides, DiskFullPolicy, PageFullPolicy,
};
use hind_model::command::*;
use hind_model::id::*;
use hind_model::security::user::Identity;

use crate::harness::broker::*;
use crate::harness::paging::small;
use crate::harness::resources::{existing, queue, temporary};
use crate::paging::basics::{one_by_one, paging};

/// A second session of the same connection.
const OTHER: SessionId = SessionId(2);

impl Broker {
    fn steer(&mut self, client: u64, session: SessionId, command: SessionCommand) {
        self.ask(client, Command::Session(session, command));
    }

    fn open_other(&mut self, client: u64) {
        let identity = Identity {
            user: "a".into(),
            roles: Default::default(),
            is_member: false,
            seat: None,
        };
        let open = SessionCommand::Open {
            identity,
            client_id: None,
        };
        self.steer(client, OTHER, open);
    }

    fn say(&mut self, client: u64, session: SessionId, value: &str, unique: bool) -> String {
        self.told(client);
        let metadata = Metadata {
            key: "jms-client-id".into(),
            value: value.into(),
            unique,
            ticket: Some(Ticket(7)),
        };
        self.steer(
            client,
            session,
            SessionCommand::Metadata(Box::new(metadata)),
        );
        self.told(client).concat()
    }

    /// Asks for room; what the client is told at once.
    fn room(&mut self, client: u64, address: &str, ticket: u64) -> Vec<String> {
        self.room_for(client, address, ticket, false)
    }

    fn room_for(&mut self, client: u64, address: &str, ticket: u64, patient: bool) -> Vec<String> {
        self.told(client);
        let room = SessionCommand::Room {
            address: address.into(),
            patient,
            ticket: Ticket(ticket),
        };
        self.steer(client, SESSION, room);
        self.told(client)
    }

    fn flush(&mut self, client: u64, consumer: u64, ticket: u64) {
        let flush = ConsumerCommand::Flush(Ticket(ticket));
        self.ask(client, Command::Consumer(ConsumerId(consumer), flush));
    }

    fn credit(&mut self, client: u64, consumer: u64, command: ConsumerCommand) {
        self.ask(client, Command::Consumer(ConsumerId(consumer), command));
    }
}

/// At most one message in memory, and then that.
fn full_at_one(policy: AddressFullPolicy) -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        max_size_messages: Some(Some(1)),
        address_full_policy: Some(policy),
        ..AddressSettingsOverrides::default()
    }
}

#[test]
fn a_stopped_session_is_given_nothing_after_the_answer_and_everything_after_its_start() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.open_other(1);
    for name in ["q", "r"] {
        broker.create(1, queue(name));
    }
    broker.consume_with(1, 1, "q", None, existing);
    broker.consume_with(1, 2, "r", None, |open| {
        existing(open);
        open.session = OTHER;
    });
    broker.told(1);
    broker.steer(1, SESSION, SessionCommand::Stop(Some(Ticket(90))));
    broker.send(1, message("q", "x"), Some(Anycast));
    broker.send(1, message("r", "y"), Some(Anycast));
    let told = broker.told(1);
    assert_eq!(told[0], "done 90");
    assert!(
        told.contains(&"2 y #1".to_owned()),
        "another session goes on"
    );
    assert!(!told.contains(&"1 x #1".to_owned()));
    broker.consume_with(1, 3, "q", None, existing);
    assert_eq!(
        broker.told(1).len(),
        1,
        "one that comes later is stopped, too"
    );
    broker.steer(1, SESSION, SessionCommand::Start);
    assert_eq!(broker.told(1), ["1 x #1"]);
}

#[test]
fn a_client_id_that_must_be_unique_is_reserved_until_its_last_session_ends() {
    let mut broker = Broker::with(&[]);
    for client in 1..=3 {
        broker.connect(client, "a");
        broker.open_other(client);
    }
    assert_eq!(broker.say(1, SESSION, "me", true), "done 7");
    assert_eq!(broker.say(1, SESSION, "me", true), "done 7", "said again");
    assert_eq!(broker.say(1, OTHER, "me", false), "done 7");
    let refused = "refused AMQ229038: Metadata value me is in use by another session";
    assert_eq!(broker.say(2, SESSION, "me", true), refused);
    broker.steer(1, SESSION, SessionCommand::Close(None));
    assert_eq!(broker.say(2, SESSION, "me", true), refused);
    broker.input(Input::Disconnected(ConnectionId(1)));
    assert_eq!(broker.say(2, SESSION, "me", true), "done 7");
    assert_eq!(broker.say(2, SESSION, "you", true), "done 7");
    assert_eq!(broker.say(3, SESSION, "me", true), "done 7", "free again");
}

#[test]
fn session_metadata_is_bounded() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    let long = "x".repeat(100_000);
    let refused = "refused limit reached: metadata of one session";
    assert_eq!(broker.say(1, SESSION, &long, false), refused);
}

#[test]
fn producer_credit_is_granted_refused_or_delayed_by_the_policy_of_the_address() {
    let fail = full_at_one(AddressFullPolicy::Fail);
    let page = AddressSettingsOverrides {
        page_limit_messages: Some(Some(1)),
        page_full_policy: Some(Some(PageFullPolicy::Fail)),
        ..small()
    };
    let mut broker = Broker::with(&[
        ("block", full_at_one(AddressFullPolicy::Block)),
        ("fail", fail),
        ("drop", full_at_one(AddressFullPolicy::Drop)),
        ("page", small()),
        ("paged-out", page),
    ]);
    broker.connect(1, "a");
    broker.connect(2, "b");
    for name in ["block", "fail", "drop", "page", "paged-out", "unheard-of"] {
        let held_back = ["block", "fail", "paged-out"].contains(&name);
        let room = if held_back { "done 7" } else { "ample 7" };
        assert_eq!(broker.room(1, name, 7), [room], "{name}");
        broker.send_many(1, name, 0..1);
    }
    broker.send_many(1, "page", 1..9);
    broker.send_many(1, "paged-out", 1..9);
    broker.noticed();
    assert_eq!(broker.room(1, "page", 7), ["ample 7"]);
    assert_eq!(broker.room(1, "drop", 7), ["ample 7"]);
    for name in ["fail", "paged-out"] {
        let refused = format!("refused AMQ229102: Address \"{name}\" is full.");
        assert_eq!(broker.room(1, name, 7), [refused]);
    }
    assert_eq!(broker.room_for(1, "fail", 9, true), [""; 0]);
    assert!(broker.noticed().is_empty(), "nobody is held back there");
    broker.consume(2, 2, "fail", Some(Anycast));
    broker.settle(2, 2, 1, Outcome::Accepted);
    assert_eq!(broker.told(1), ["done 9"]);
    assert_eq!(broker.room(1, "block", 8), [""; 0]);
    let said = broker.noticed();
    assert!(matches!(said[..], [Notice::AddressBlocked { .. }]));
    broker.consume(2, 1, "block", Some(Anycast));
    broker.settle(2, 1, 1, Outcome::Accepted);
    assert_eq!(broker.told(1), ["done 8"]);
}

#[test]
fn producer_credit_is_granted_while_earlier_sends_are_still_being_stored() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.create(1, queue("q"));
    broker.told(1);
    broker.hold_disk = true;
    let sent = broker.send(1, message("q", "x"), Some(Anycast));
    assert_eq!(broker.room(1, "q", 90), ["ample 90"]);
    broker.complete_disk();
    assert_eq!(broker.told(1), [format!("done {sent}")]);
}

#[test]
fn a_waiting_credit_request_is_answered_once_whatever_happens_to_address_session_or_client() {
    let mut broker = Broker::with(&[("reply", full_at_one(AddressFullPolicy::Block))]);
    for client in 1..=4 {
        broker.connect(client, "a");
    }
    broker.create(4, temporary("reply"));
    broker.send_many(1, "reply", 0..1);
    for client in 1..=3 {
        assert_eq!(broker.room(client, "reply", client), [""; 0]);
    }
    broker.steer(2, SESSION, SessionCommand::Close(None));
    assert_eq!(broker.told(2), ["refused no such session"]);
    broker.input(Input::Disconnected(ConnectionId(3)));
    broker.input(Input::Disconnected(ConnectionId(4)));
    assert_eq!(broker.told(1), ["done 1"]);
    assert_eq!(broker.told(2), [""; 0]);
    assert_eq!(broker.told(3), [""; 0]);
}

#[test]
fn on_a_full_disk_producer_credit_follows_the_disk_full_policy() {
    let policy = |policy| AddressSettingsOverrides {
        disk_full_policy: Some(Some(policy)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[
        ("fail", policy(DiskFullPolicy::Fail)),
        ("drop", policy(DiskFullPolicy::Drop)),
    ]);
    broker.connect(1, "a");
    let used = |free| Input::DiskUsage(DiskUsage { total: 100, free });
    broker.input(used(1));
    assert_eq!(broker.room(1, "drop", 1), ["ample 1"]);
    assert!(broker.room(1, "fail", 2)[0].starts_with("refused"));
    assert_eq!(broker.room(1, "q", 3), [""; 0]);
    broker.input(used(90));
    assert!(broker.told(1).contains(&"ample 3".to_owned()));
}

#[test]
fn setting_the_credit_replaces_the_previous_credit() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.create(1, queue("q"));
    broker.consume_with(1, 1, "q", None, |open| {
        existing(open);
        open.credit = Credit::messages(5);
    });
    broker.credit(1, 1, ConsumerCommand::SetCredit(Credit::messages(0)));
    broker.told(1);
    broker.send_many(1, "q", 0..2);
    assert_eq!(broker.told(1).len(), 2, "sent and not delivered");
    broker.credit(1, 1, ConsumerCommand::SetCredit(Credit::messages(1)));
    assert_eq!(broker.told(1), ["1 m0 #1"]);
}

#[test]
fn a_flush_is_answered_behind_everything_that_the_consumer_takes_from_pages_too() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..100);
    broker.consume_with(1, 1, "q", None, |open| open.credit = Credit::messages(0));
    broker.told(1);
    broker.flush(1, 1, 90);
    assert_eq!(broker.told(1), ["done 90"], "as far as its credit goes");
    for number in 0..100 {
        broker.credit(1, 1, ConsumerCommand::Credit(Credit::messages(1)));
        broker.flush(1, 1, 91);
        let delivery = number + 1;
        let expected = [format!("1 m{number} #{delivery}"), "done 91".to_owned()];
        assert_eq!(broker.told(1), expected);
        broker.settle(1, 1, delivery, Outcome::Accepted);
        broker.told(1);
    }
    broker.credit(1, 1, ConsumerCommand::Credit(Credit::messages(1)));
    broker.flush(1, 1, 92);
    assert_eq!(broker.told(1), ["done 92"], "nothing is left");
}

#[test]
fn a_selector_gets_its_message_from_far_behind_in_pages_before_the_flush_ends() {
    let mut broker = paging();
    broker.connect(1, "a");
    for number in 0..60 {
        let mut message = message("q", &format!("m{number}"));
        message.priority = if number == 55 { 9 } else { 4 };
        broker.send(1, message, Some(Anycast));
    }
    // Holds what is in memory, so that reading in order does not go on.
    broker.consume_with(1, 1, "q", None, one_by_one);
    broker.consume_with(1, 2, "q", None, |open| {
        open.selector = "AMQPriority = 9".to_owned();
        open.credit = Credit::messages(0);
    });
    broker.told(1);
    broker.credit(1, 2, ConsumerCommand::Credit(Credit::messages(2)));
    broker.flush(1, 2, 90);
    assert_eq!(broker.told(1), ["2 m55 #1", "done 90"]);
}

#[test]
fn a_flush_waits_for_what_its_own_client_has_sent_before() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.create(1, queue("q"));
    broker.consume_with(1, 1, "q", None, existing);
    broker.told(1);
    broker.hold_disk = true;
    let ticket = broker.send(1, message("q", "x"), Some(Anycast));
    broker.flush(1, 1, 90);
    assert_eq!(broker.told(1), [""; 0]);
    broker.complete_disk();
    let told = [format!("done {ticket}"), "1 x #1".into(), "done 90".into()];
    assert_eq!(broker.told(1), told);
}

#[test]
fn a_flush_of_a_consumer_that_cannot_be_given_anything_is_answered_at_once() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..1);
    broker.steer(1, SESSION, SessionCommand::Stop(None));
    broker.consume(1, 1, "q", None);
    broker.told(1);
    broker.flush(1, 1, 90);
    broker.flush(1, 5, 91);
    assert_eq!(broker.told(1), ["done 90", "refused no such consumer"]);
}

#[test]
fn a_message_that_a_consumer_declines_comes_to_others_and_never_back() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.send(1, message("q", "x"), Some(Anycast));
    broker.consume(1, 1, "q", None);
    broker.told(1);
    broker.ask(
        1,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Decline(DeliveryId(1))),
    );
    let ticket = broker.settle(1, 1, 1, Outcome::Released);
    assert_eq!(broker.told(1), [format!("done {ticket}")]);
    broker.send(1, message("q", "y"), Some(Anycast));
    assert!(broker.told(1).contains(&"1 y #2".to_owned()));
    broker.connect(2, "a");
    broker.consume(2, 7, "q", None);
    assert!(broker.told(2).contains(&"7 x #1".to_owned()));
}
