// SPDX-License-Identifier: Apache-2.0
//! Credit of links, in both directions.

use std::time::Duration;

use hind_amqp::Options;
use hind_amqp::codec::{Begin, Flow, Transfer};
use hind_model::command::{Command, ConsumerCommand, Credit, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::Ticket;

use crate::driver::{
    Driver, begin, flow, frame, message, open, opened, receives_from, sends_to, text, ticket,
    transfer,
};

/// The client's flow frame for the link with handle 0.
fn credit(delivery_count: u32, link_credit: u32) -> Flow<'static> {
    Flow {
        handle: Some(0),
        delivery_count: Some(delivery_count),
        link_credit: Some(link_credit),
        ..flow()
    }
}

/// The changes of credit that were submitted to the engine.
fn given(driver: &mut Driver) -> Vec<i64> {
    let commands = driver.asked().into_iter();
    commands
        .filter_map(|command| match command {
            Command::Consumer(_, ConsumerCommand::Credit(credit)) => Some(credit.messages),
            _ => None,
        })
        .collect()
}

/// The engine confirms that it has delivered all available messages.
fn flushed(driver: &mut Driver) {
    let commands = driver.asked();
    let flush = commands.last();
    assert!(
        matches!(flush, Some(Command::Consumer(_, ConsumerCommand::Flush(_)))),
        "{commands:?}"
    );
    driver.done(flush.and_then(ticket));
}

#[test]
fn amqp_2_6_7_a_sender_gets_credit_and_more_in_time() {
    let mut driver = Driver::begun();
    let mut attach = sends_to("orders", 0);
    attach.initial_delivery_count = Some(50);
    driver.sends_frame(&attach);
    driver.completes_all();
    driver.expects(["attach", "flow delivery-count=50 link-credit=1000"]);
    for id in 0..700 {
        assert!(driver.frames().is_empty());
        let settled = true;
        driver.sends(
            &Transfer {
                settled,
                ..transfer(id)
            },
            &text("x"),
        );
        driver.completes_all();
    }
    driver.expects(["flow delivery-count=750 link-credit=1000"]);
}

#[test]
fn credit_waits_until_the_address_has_capacity() {
    let mut driver = Driver::begun();
    driver.sends_frame(&sends_to("orders", 0));
    let target = driver.asked_one();
    driver.done(ticket(&target));
    driver.expects(["attach"]);
    let Command::Session(
        _,
        SessionCommand::Room {
            address, ticket, ..
        },
    ) = driver.asked_one()
    else {
        panic!("expected a question for room");
    };
    assert_eq!(&*address, "orders");
    // If the engine refuses the request, credit is granted and each message is refused by itself.
    driver.refuse(Some(ticket), Refusal::AddressFull(address));
    driver.expects(["flow link-credit=1000"]);
}

/// A client with a credit of three that has sent one message to a full address, and the ticket of the request for
/// capacity.
fn refused(options: Options) -> (Driver, Option<Ticket>) {
    let credits = 3;
    let low_credits = 1;
    let idle_time_out = None;
    let options = Options {
        credits,
        low_credits,
        idle_time_out,
        ..options
    };
    let mut driver = Driver::with(options).open(&open()).begin(&begin());
    driver.attach(&sends_to("orders", 0));
    driver.frames();
    driver.sends(&transfer(0), &text("x"));
    let send = driver.submitted_send();
    driver.refuse(send.ticket, Refusal::AddressFull("orders".into()));
    let room = driver.asked().iter().find_map(ticket);
    (driver, room)
}

#[test]
fn amqp_2_6_7_a_full_address_drains_the_credit() {
    let (mut driver, room) = refused(Options::default());
    driver.expects([
        "flow delivery-count=1 link-credit=2 drain",
        "disposition state=rejected(amqp:resource-limit-exceeded)",
    ]);
    // One more message was in flight.
    driver.sends(&transfer(1), &text("x"));
    let send = driver.submitted_send();
    driver.refuse(send.ticket, Refusal::AddressFull("orders".into()));
    driver.expects(["disposition state=rejected(amqp:resource-limit-exceeded)"]);
    driver.sends_frame(&credit(3, 0));
    assert!(driver.frames().is_empty());
    assert!(driver.asked().is_empty());
    driver.done(room);
    driver.expects(["flow delivery-count=3 link-credit=3 !drain"]);
    driver.passes(Duration::from_secs(600));
    assert!(driver.frames().is_empty());
}

#[test]
fn a_client_that_ignores_a_drain_continues_when_the_address_has_capacity() {
    let (mut driver, room) = refused(Options::default());
    driver.frames();
    driver.done(room);
    driver.expects(["flow delivery-count=1 link-credit=3 !drain"]);
}

#[test]
fn a_client_that_keeps_its_credit_for_too_long_loses_its_link() {
    let drain_time_out = Some(Duration::from_secs(5));
    let (mut driver, _) = refused(Options {
        drain_time_out,
        ..Options::default()
    });
    driver.frames();
    driver.passes(Duration::from_secs(4));
    assert!(driver.frames().is_empty());
    driver.passes(Duration::from_secs(1));
    driver.expects(["detach closed error=amqp:link:detach-forced"]);
}

#[test]
fn credit_is_not_drained_if_the_acceptor_disables_draining() {
    let drain_when_full = false;
    let (mut driver, _) = refused(Options {
        drain_when_full,
        ..Options::default()
    });
    driver.expects(["disposition state=rejected(amqp:resource-limit-exceeded)"]);
}

#[test]
fn amqp_2_6_7_without_credit_nothing_is_sent() {
    let mut driver = Driver::begun();
    let commands = driver.attach(&receives_from("orders", 0));
    assert_eq!(opened(&commands).credit, Credit::messages(0));
    driver.sends_frame(&credit(0, 1));
    assert_eq!(given(&mut driver), [1]);
    driver.deliver(0, message("x"));
    driver.expects(["transfer"]);
}

#[test]
fn amqp_2_6_7_credit_counts_from_what_the_client_has_seen() {
    let mut driver = Driver::begun();
    driver.attach(&receives_from("orders", 0));
    driver.sends_frame(&credit(0, 5));
    assert_eq!(given(&mut driver), [5]);
    for _ in 0..5 {
        driver.deliver(0, message("x"));
    }
    // The client has seen two messages and grants five more from there; three are in flight.
    driver.sends_frame(&credit(2, 5));
    assert_eq!(given(&mut driver), [2]);
    driver.sends_frame(&credit(5, 2));
    assert_eq!(given(&mut driver), [0_i64; 0]);
}

#[test]
fn amqp_2_6_7_the_largest_link_credit_is_granted_in_full() {
    let mut driver = Driver::begun();
    driver.attach(&receives_from("orders", 0));
    driver.sends_frame(&credit(0, u32::MAX));
    assert_eq!(given(&mut driver), [i64::from(u32::MAX)]);
    driver.deliver(0, message("x"));
    driver.expects(["transfer body=x"]);
    driver.sends_frame(&Flow {
        drain: true,
        ..credit(1, u32::MAX)
    });
    driver.completes_all();
    driver.expects(["flow delivery-count=0 link-credit=0 drain"]);
    driver.sends_frame(&credit(0, 2));
    assert_eq!(given(&mut driver), [2]);
}

#[test]
fn amqp_2_6_7_credit_before_our_attach_counts_from_our_first() {
    let mut driver = Driver::begun();
    let early = Flow {
        delivery_count: None,
        ..credit(0, 3)
    };
    driver.writes(&[frame(0, &receives_from("orders", 0)), frame(0, &early)].concat());
    let open = driver.asked_one();
    driver.done(ticket(&open));
    assert_eq!(given(&mut driver), [3]);
    driver.expects(["attach"]);
}

#[test]
fn amqp_2_6_7_drain_uses_the_credit_up() {
    let mut driver = Driver::begun();
    driver.attach(&receives_from("orders", 0));
    let drain = true;
    driver.sends_frame(&Flow {
        drain,
        ..credit(0, 10)
    });
    for body in ["a", "b", "c"] {
        driver.deliver(0, message(body));
    }
    flushed(&mut driver);
    driver.expects(["transfer body=a", "transfer body=b", "transfer body=c"]);
    flushed(&mut driver);
    driver.expects(["flow handle=0 delivery-count=10 link-credit=0 drain !echo"]);
    driver.sends_frame(&Flow {
        drain,
        ..credit(10, 2)
    });
    driver.completes_all();
    driver.expects(["flow delivery-count=12 link-credit=0 drain"]);
}

#[test]
fn a_drain_is_confirmed_after_the_messages_that_wait_for_the_window() {
    let incoming_window = 1;
    let small = Begin {
        incoming_window,
        ..begin()
    };
    let mut driver = Driver::new().open(&open()).begin(&small);
    driver.attach(&receives_from("orders", 0));
    let drain = true;
    driver.sends_frame(&Flow {
        drain,
        incoming_window,
        ..credit(0, 10)
    });
    for body in ["a", "b", "c"] {
        driver.deliver(0, message(body));
    }
    driver.completes_all();
    driver.expects(["transfer body=a"]);
    driver.sends_frame(&Flow {
        next_incoming_id: Some(1),
        ..flow()
    });
    driver.expects([
        "transfer body=b",
        "transfer body=c",
        "flow delivery-count=10 link-credit=0 drain",
    ]);
}

#[test]
fn credit_that_comes_while_a_link_is_drained_is_not_forgotten() {
    let mut driver = Driver::begun();
    driver.attach(&receives_from("orders", 0));
    let drain = true;
    driver.sends_frame(&Flow {
        drain,
        ..credit(0, 10)
    });
    driver.sends_frame(&credit(0, 15));
    flushed(&mut driver);
    flushed(&mut driver);
    driver.expects(["flow delivery-count=10 link-credit=0 drain"]);
    assert_eq!(given(&mut driver), [5]);
}

#[test]
fn amqp_2_6_7_a_message_without_credit_detaches() {
    let mut driver = Driver::sending();
    for id in 0..1_000 {
        driver.sends(&transfer(id), &text("x"));
    }
    assert_eq!(driver.submitted_sends().len(), 1_000);
    driver.expects([]);
    driver.sends(&transfer(1_000), &text("x"));
    driver.expects(["detach closed error=amqp:link:transfer-limit-exceeded"]);
    assert!(driver.submitted_sends().is_empty());
}

#[test]
fn amqp_2_6_10_credit_0_stops_the_link_and_the_echo_confirms_it() {
    let mut driver = Driver::receiving();
    driver.deliver(0, message("a"));
    driver.sends_frame(&Flow {
        echo: true,
        ..credit(0, 0)
    });
    // The engine may deliver a message before it gets the new credit.
    driver.deliver(0, message("b"));
    driver.expects(["transfer body=a", "transfer body=b"]);
    flushed(&mut driver);
    driver.expects(["flow handle=0 delivery-count=2 link-credit=0 !drain !echo"]);
}
