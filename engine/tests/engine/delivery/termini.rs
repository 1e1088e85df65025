// SPDX-License-Identifier: Apache-2.0
//! Termini that outlive their links, and the deliveries that are resumed there.

use std::time::Duration;

use hind_engine::terminus::*;
use hind_ha::Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::command::*;
use hind_model::event::{Answer, Event};
use hind_model::id::*;

use crate::harness::broker::*;

const LINK: ConsumerId = ConsumerId(1);
const NOTHING: [&str; 0] = [];

/// The link `l` to `q`, whose terminus is kept for ten seconds after its session.
fn target(unsettled: &[&str]) -> TerminusAttach {
    TerminusAttach {
        session: SESSION,
        link: "l".into(),
        end: End::Target("q".into()),
        expiry: Expiry {
            policy: ExpiryPolicy::SessionEnd,
            timeout: Duration::from_secs(10),
        },
        unsettled: unsettled.iter().map(|it| (tag(it), None)).collect(),
        is_incomplete: false,
        room: 100,
        ticket: Ticket(0),
    }
}

/// The same from `q`.
fn source(routing: RoutingType) -> TerminusAttach {
    let mut open = consumer_of("q", Some(routing), Ticket(0));
    open.credit = Credit::messages(0);
    TerminusAttach {
        end: End::Source(Box::new(open)),
        ..target(&[])
    }
}

/// The same, by a client that holds these deliveries.
fn holding(tags: Tags, held: &[(u64, Option<Outcome>)]) -> TerminusAttach {
    let unsettled = held
        .iter()
        .map(|(id, outcome)| (tags.of(DeliveryId(*id)).into(), *outcome))
        .collect();
    TerminusAttach {
        unsettled,
        ..source(Anycast)
    }
}

fn tag(text: &str) -> Tag {
    text.as_bytes().into()
}

impl Broker {
    fn terminus(&mut self, client: u64, command: TerminusCommand) {
        self.ask(client, Command::Terminus(LINK, command));
    }

    fn attach_link(&mut self, client: u64, attach: TerminusAttach) -> Resumed {
        self.terminus(client, TerminusCommand::Attach(Box::new(attach)));
        self.resumed(client).expect("an answer")
    }

    fn resumed(&mut self, client: u64) -> Option<Resumed> {
        let at = self.events.iter().rposition(|(to, _)| to.0 == client)?;
        match &self.events.remove(at).1 {
            Event::Answer(_, answer) if let Answer::Terminus(it) = &**answer => Some(it.clone()),
            other => panic!("expected a terminus: {other:?}"),
        }
    }

    /// What comes for so much credit.
    fn flow(&mut self, client: u64, messages: i64) -> Vec<String> {
        let credit = ConsumerCommand::Credit(Credit::messages(messages));
        self.ask(client, Command::Consumer(LINK, credit));
        self.told(client)
    }

    fn transfer(&mut self, client: u64, name: &str) -> Vec<String> {
        let send = Send {
            message: message("q", name).into(),
            routing: Some(Anycast),
            transaction: None,
            retain: false,
            packet: None,
            upload: None,
            ticket: Some(Ticket(0)),
        };
        self.terminus(
            client,
            TerminusCommand::Send(SESSION, tag(name), Box::new(send)),
        );
        self.told(client)
    }

    fn cut_off(&mut self, client: u64) {
        self.input(Input::Disconnected(ConnectionId(client)));
    }
}

/// Three connections of one user.
fn clients(settings: Settings) -> Broker {
    let mut broker = Broker::start(settings);
    (1..=3).for_each(|client| broker.connect(client, "u"));
    broker
}

/// The first of them has been given `a`, `b` and `c` over that link.
fn given_three(attach: TerminusAttach) -> (Broker, Tags) {
    let mut broker = clients(Settings::default());
    let tags = broker.attach_link(1, attach).tags;
    for body in ["a", "b", "c"] {
        broker.send(3, message("q", body), None);
    }
    broker.told(3);
    assert_eq!(broker.flow(1, 3), ["1 a #1", "1 b #2", "1 c #3"]);
    (broker, tags)
}

#[test]
fn amqp_3_4_6_outcomes_count_what_both_hold_comes_again_and_the_rest_anew() {
    let (mut broker, tags) = given_three(source(Anycast));
    broker.cut_off(1);
    let held = [(1, Some(Outcome::Accepted)), (2, None), (9, None)];
    let resumed = broker.attach_link(2, holding(tags, &held));
    assert_eq!(resumed.unsettled, [tags.of(DeliveryId(2)).into()]);
    assert_eq!((resumed.tags, resumed.last), (tags, DeliveryId(3)));
    assert_eq!(broker.flow(2, 1), ["1 b #2"]);
    assert_eq!(broker.flow(2, 9), ["1 c #4"]);
    broker.settle(2, 1, 2, Outcome::Accepted);
    broker.crash_and_restart();
    assert_eq!(broker.queue_len("q"), Some(1));
}

#[test]
fn amqp_3_5_6_the_time_runs_from_what_the_policy_names() {
    let steps: [fn(&mut Broker); 3] = [
        |broker| broker.terminus(1, TerminusCommand::Detach { closed: false }),
        |broker| broker.ask(1, Command::Session(SESSION, SessionCommand::Close(None))),
        |broker| broker.cut_off(1),
    ];
    let policies = [
        ExpiryPolicy::LinkDetach,
        ExpiryPolicy::SessionEnd,
        ExpiryPolicy::ConnectionClose,
    ];
    for (last, policy) in policies.into_iter().enumerate() {
        let mut attach = source(Anycast);
        attach.expiry.policy = policy;
        let (mut broker, _) = given_three(attach);
        broker.consume(2, 2, "q", None);
        broker.told(2);
        for step in &steps[..=last] {
            broker.pass(20_000);
            step(&mut broker);
        }
        broker.pass(9_999);
        assert_eq!(broker.told(2), NOTHING, "{policy:?}");
        broker.pass(1);
        assert_eq!(broker.told(2), ["2 a #1", "2 b #2", "2 c #3"], "{policy:?}");
    }
}

#[test]
fn amqp_3_5_6_a_subscription_collects_until_it_expires_and_its_time_begins_anew() {
    let (mut broker, _) = given_three(source(Multicast));
    let queues = |broker: &Broker| broker.node.engine().state().queues.iter().count();
    broker.cut_off(1);
    broker.send(3, message("q", "d"), None);
    broker.pass(9_000);
    broker.attach_link(2, source(Multicast));
    assert_eq!(
        broker.flow(2, 9),
        [
            "1 a #4 again 1",
            "1 b #5 again 1",
            "1 c #6 again 1",
            "1 d #7"
        ]
    );
    broker.cut_off(2);
    broker.pass(9_000);
    assert_eq!(queues(&broker), 1);
    broker.pass(1_000);
    assert_eq!(queues(&broker), 0);
}

#[test]
fn a_link_that_is_closed_or_comes_back_for_something_else_keeps_nothing() {
    let ends: [fn(&mut Broker); 2] = [
        |broker| {
            broker.terminus(1, TerminusCommand::Detach { closed: true });
            broker.ask(1, Command::Consumer(LINK, ConsumerCommand::Close(None)));
        },
        |broker| {
            let mut attach = source(Anycast);
            if let End::Source(open) = &mut attach.end {
                open.address = "other".into();
            }
            broker.attach_link(3, attach);
        },
    ];
    for end in ends {
        let (mut broker, _) = given_three(source(Anycast));
        broker.consume(2, 2, "q", None);
        broker.told(2);
        end(&mut broker);
        assert_eq!(broker.told(2).len(), 3);
    }
}

#[test]
fn outcomes_from_before_a_restart_are_not_taken_for_those_of_other_messages() {
    let (mut broker, tags) = given_three(source(Anycast));
    broker.pass(1);
    broker.crash_and_restart();
    for client in [4, 5] {
        broker.connect(client, "u");
        broker.attach_link(client, holding(tags, &[(1, Some(Outcome::Accepted))]));
        assert_eq!(broker.flow(client, 9).len(), 3);
    }
}

#[test]
fn amqp_2_6_13_after_an_incomplete_map_nothing_is_concluded_and_nothing_new_is_sent() {
    let (mut broker, tags) = given_three(source(Anycast));
    broker.send(3, message("q", "d"), None);
    let mut attach = holding(tags, &[(2, None)]);
    attach.is_incomplete = true;
    assert_eq!(broker.attach_link(2, attach).unsettled.len(), 3);
    assert_eq!(broker.flow(2, 9), ["1 b #2"]);
    broker.told(1);
    let mut attach = holding(tags, &[(1, None), (3, None)]);
    attach.room = 1;
    assert!(broker.attach_link(1, attach).is_incomplete);
    assert_eq!(broker.flow(1, 9), ["1 a #1", "1 c #3"]);
}

#[test]
fn amqp_2_6_13_a_target_says_what_it_has_accepted_when_that_is_durable() {
    let mut broker = clients(Settings::default());
    broker.attach_link(1, target(&[]));
    broker.transfer(1, "settled");
    broker.terminus(1, TerminusCommand::Settle(tag("settled")));
    broker.transfer(1, "forgotten");
    broker.hold_disk = true;
    broker.transfer(1, "in doubt");
    broker.cut_off(1);
    let attach = target(&["settled", "in doubt", "never came"]);
    broker.terminus(2, TerminusCommand::Attach(Box::new(attach)));
    assert_eq!(broker.resumed(2), None);
    broker.complete_disk();
    assert_eq!(
        broker.resumed(2).expect("an answer").unsettled,
        [tag("in doubt")]
    );
    let again = broker.attach_link(3, target(&["in doubt"]));
    assert_eq!(again.unsettled, [tag("in doubt")]);
}

#[test]
fn amqp_2_6_1_a_link_is_stolen_by_its_own_user_and_takes_nothing_after_that() {
    let mut broker = clients(Settings::default());
    broker.attach_link(1, target(&[]));
    broker.transfer(1, "a");
    broker.connect(4, "stranger");
    assert_eq!(broker.attach_link(4, target(&["a"])).unsettled, []);
    assert_eq!(broker.told(1), NOTHING);
    assert_eq!(
        broker.attach_link(2, target(&["a", "b"])).unsettled,
        [tag("a")]
    );
    let told = broker.transfer(1, "b");
    assert!(
        told[0].contains("LinkStolen") && told[1].starts_with("refused"),
        "{told:?}"
    );
    broker.terminus(1, TerminusCommand::Detach { closed: true });
    assert_eq!(broker.transfer(2, "b"), ["done 0"]);
    assert_eq!(broker.queue_len("q"), Some(2));
}

#[test]
fn termini_and_their_tags_are_bounded_and_what_is_refused_is_not_remembered() {
    let mut settings = Settings::default();
    settings.engine.limits.terminus_bytes = 1100;
    let mut broker = clients(settings);
    let refused = ["refused limit reached: termini that outlive their links"];
    broker.attach_link(1, target(&[]));
    assert_eq!(broker.transfer(1, "a"), ["done 0"]);
    assert_eq!(broker.transfer(1, "b"), refused);
    broker.terminus(2, TerminusCommand::Attach(Box::new(source(Anycast))));
    assert_eq!(broker.told(2), refused);
    assert_eq!(
        broker.attach_link(3, target(&["a", "b"])).unsettled,
        [tag("a")]
    );
    broker.cut_off(3);
    broker.pass(10_000);
    broker.attach_link(2, source(Anycast));
}
