// SPDX-License-Identifier: Apache-2.0
//! Credit of links, in both directions.

use std::time::Duration;

use hind_amqp::Options;
use hind_amqp::codec::{Begin, Flow, Transfer};
use hind_model::command::{Command, ConsumerCommand, Credit, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::Ticket;

use crate::talk::{
    Talk, begin, flow, frame, message, open, opened, receives_from, sends_to, text, ticket,
    transfer,
};

/// What a client says of the credit of the link of handle 0.
fn credit(delivery_count: u32, link_credit: u32) -> Flow<'static> {
    Flow {
        handle: Some(0),
        delivery_count: Some(delivery_count),
        link_credit: Some(link_credit),
        ..flow()
    }
}

/// Credit that the engine was told of, added to what there was.
fn given(talk: &mut Talk) -> Vec<i64> {
    let commands = talk.asked().into_iter();
    commands
        .filter_map(|command| match command {
            Command::Consumer(_, ConsumerCommand::Credit(credit)) => Some(credit.messages),
            _ => None,
        })
        .collect()
}

/// Lets the engine say that it has delivered what there is, or what it still had.
fn flushed(talk: &mut Talk) {
    let commands = talk.asked();
    let flush = commands.last();
    assert!(
        matches!(flush, Some(Command::Consumer(_, ConsumerCommand::Flush(_)))),
        "{commands:?}"
    );
    talk.done(flush.and_then(ticket));
}

#[test]
fn amqp_2_6_7_a_sender_gets_credit_and_more_in_time() {
    let mut talk = Talk::begun();
    let mut attach = sends_to("orders", 0);
    attach.initial_delivery_count = Some(50);
    talk.says(&attach);
    talk.agrees();
    talk.hears(["attach", "flow delivery-count=50 link-credit=1000"]);
    for id in 0..700 {
        assert!(talk.said().is_empty());
        let settled = true;
        talk.sends(
            &Transfer {
                settled,
                ..transfer(id)
            },
            &text("x"),
        );
        talk.agrees();
    }
    talk.hears(["flow delivery-count=750 link-credit=1000"]);
}

#[test]
fn credit_waits_until_there_is_room() {
    let mut talk = Talk::begun();
    talk.says(&sends_to("orders", 0));
    let target = talk.asked_one();
    talk.done(ticket(&target));
    talk.hears(["attach"]);
    let Command::Session(
        _,
        SessionCommand::Room {
            address, ticket, ..
        },
    ) = talk.asked_one()
    else {
        panic!("expected a question for room");
    };
    assert_eq!(&*address, "orders");
    // An address that refuses does so message by message.
    talk.refuse(Some(ticket), Refusal::AddressFull(address));
    talk.hears(["flow link-credit=1000"]);
}

/// A client that has sent one message, with credit for three, to an address that is full. What it waits for.
fn refused(options: Options) -> (Talk, Option<Ticket>) {
    let credits = 3;
    let low_credits = 1;
    let idle_time_out = None;
    let options = Options {
        credits,
        low_credits,
        idle_time_out,
        ..options
    };
    let mut talk = Talk::with(options).open(&open()).begin(&begin());
    talk.attach(&sends_to("orders", 0));
    talk.said();
    talk.sends(&transfer(0), &text("x"));
    let send = talk.asked_send();
    talk.refuse(send.ticket, Refusal::AddressFull("orders".into()));
    let room = talk.asked().iter().find_map(ticket);
    (talk, room)
}

#[test]
fn amqp_2_6_7_a_full_address_takes_the_credit_back() {
    let (mut talk, room) = refused(Options::default());
    talk.hears([
        "flow delivery-count=1 link-credit=2 drain",
        "disposition state=rejected(amqp:resource-limit-exceeded)",
    ]);
    // One more was on its way.
    talk.sends(&transfer(1), &text("x"));
    let send = talk.asked_send();
    talk.refuse(send.ticket, Refusal::AddressFull("orders".into()));
    talk.hears(["disposition state=rejected(amqp:resource-limit-exceeded)"]);
    talk.says(&credit(3, 0));
    assert!(talk.said().is_empty());
    assert!(talk.asked().is_empty());
    talk.done(room);
    talk.hears(["flow delivery-count=3 link-credit=3 !drain"]);
    talk.passes(Duration::from_secs(600));
    assert!(talk.said().is_empty());
}

#[test]
fn a_client_that_keeps_its_credit_goes_on_when_there_is_room() {
    let (mut talk, room) = refused(Options::default());
    talk.said();
    talk.done(room);
    talk.hears(["flow delivery-count=1 link-credit=3 !drain"]);
}

#[test]
fn a_client_that_keeps_its_credit_for_too_long_loses_its_link() {
    let drain_time_out = Some(Duration::from_secs(5));
    let (mut talk, _) = refused(Options {
        drain_time_out,
        ..Options::default()
    });
    talk.said();
    talk.passes(Duration::from_secs(4));
    assert!(talk.said().is_empty());
    talk.passes(Duration::from_secs(1));
    talk.hears(["detach closed error=amqp:link:detach-forced"]);
}

#[test]
fn credit_stays_if_the_acceptor_says_so() {
    let drain_when_full = false;
    let (mut talk, _) = refused(Options {
        drain_when_full,
        ..Options::default()
    });
    talk.hears(["disposition state=rejected(amqp:resource-limit-exceeded)"]);
}

#[test]
fn amqp_2_6_7_without_credit_nothing_is_sent() {
    let mut talk = Talk::begun();
    let commands = talk.attach(&receives_from("orders", 0));
    assert_eq!(opened(&commands).credit, Credit::messages(0));
    talk.says(&credit(0, 1));
    assert_eq!(given(&mut talk), [1]);
    talk.deliver(0, message("x"));
    talk.hears(["transfer"]);
}

#[test]
fn amqp_2_6_7_credit_counts_from_what_the_client_has_seen() {
    let mut talk = Talk::begun();
    talk.attach(&receives_from("orders", 0));
    talk.says(&credit(0, 5));
    assert_eq!(given(&mut talk), [5]);
    for _ in 0..5 {
        talk.deliver(0, message("x"));
    }
    // It has seen two of them and wants five more from there: three are on their way.
    talk.says(&credit(2, 5));
    assert_eq!(given(&mut talk), [2]);
    talk.says(&credit(5, 2));
    assert_eq!(given(&mut talk), [0_i64; 0]);
}

#[test]
fn amqp_2_6_7_the_most_credit_that_can_be_said_is_credit() {
    let mut talk = Talk::begun();
    talk.attach(&receives_from("orders", 0));
    talk.says(&credit(0, u32::MAX));
    assert_eq!(given(&mut talk), [i64::from(u32::MAX)]);
    talk.deliver(0, message("x"));
    talk.hears(["transfer body=x"]);
    talk.says(&Flow {
        drain: true,
        ..credit(1, u32::MAX)
    });
    talk.agrees();
    talk.hears(["flow delivery-count=0 link-credit=0 drain"]);
    talk.says(&credit(0, 2));
    assert_eq!(given(&mut talk), [2]);
}

#[test]
fn amqp_2_6_7_credit_before_our_attach_counts_from_our_first() {
    let mut talk = Talk::begun();
    let early = Flow {
        delivery_count: None,
        ..credit(0, 3)
    };
    talk.writes(&[frame(0, &receives_from("orders", 0)), frame(0, &early)].concat());
    let open = talk.asked_one();
    talk.done(ticket(&open));
    assert_eq!(given(&mut talk), [3]);
    talk.hears(["attach"]);
}

#[test]
fn amqp_2_6_7_drain_uses_the_credit_up() {
    let mut talk = Talk::begun();
    talk.attach(&receives_from("orders", 0));
    let drain = true;
    talk.says(&Flow {
        drain,
        ..credit(0, 10)
    });
    for body in ["a", "b", "c"] {
        talk.deliver(0, message(body));
    }
    flushed(&mut talk);
    talk.hears(["transfer body=a", "transfer body=b", "transfer body=c"]);
    flushed(&mut talk);
    talk.hears(["flow handle=0 delivery-count=10 link-credit=0 drain !echo"]);
    talk.says(&Flow {
        drain,
        ..credit(10, 2)
    });
    talk.agrees();
    talk.hears(["flow delivery-count=12 link-credit=0 drain"]);
}

#[test]
fn a_drain_ends_behind_the_messages_that_wait_for_room() {
    let incoming_window = 1;
    let small = Begin {
        incoming_window,
        ..begin()
    };
    let mut talk = Talk::new().open(&open()).begin(&small);
    talk.attach(&receives_from("orders", 0));
    let drain = true;
    talk.says(&Flow {
        drain,
        incoming_window,
        ..credit(0, 10)
    });
    for body in ["a", "b", "c"] {
        talk.deliver(0, message(body));
    }
    talk.agrees();
    talk.hears(["transfer body=a"]);
    talk.says(&Flow {
        next_incoming_id: Some(1),
        ..flow()
    });
    talk.hears([
        "transfer body=b",
        "transfer body=c",
        "flow delivery-count=10 link-credit=0 drain",
    ]);
}

#[test]
fn credit_that_comes_while_a_link_is_drained_is_not_forgotten() {
    let mut talk = Talk::begun();
    talk.attach(&receives_from("orders", 0));
    let drain = true;
    talk.says(&Flow {
        drain,
        ..credit(0, 10)
    });
    talk.says(&credit(0, 15));
    flushed(&mut talk);
    flushed(&mut talk);
    talk.hears(["flow delivery-count=10 link-credit=0 drain"]);
    assert_eq!(given(&mut talk), [5]);
}

#[test]
fn amqp_2_6_7_a_message_without_credit_detaches() {
    let mut talk = Talk::sending();
    for id in 0..1_000 {
        talk.sends(&transfer(id), &text("x"));
    }
    assert_eq!(talk.asked_sends().len(), 1_000);
    talk.hears([]);
    talk.sends(&transfer(1_000), &text("x"));
    talk.hears(["detach closed error=amqp:link:transfer-limit-exceeded"]);
    assert!(talk.asked_sends().is_empty());
}

#[test]
fn amqp_2_6_10_credit_0_stops_and_the_echo_says_when() {
    let mut talk = Talk::receiving();
    talk.deliver(0, message("a"));
    talk.says(&Flow {
        echo: true,
        ..credit(0, 0)
    });
    // The engine may have delivered something before it hears of that.
    talk.deliver(0, message("b"));
    talk.hears(["transfer body=a", "transfer body=b"]);
    flushed(&mut talk);
    talk.hears(["flow handle=0 delivery-count=2 link-credit=0 !drain !echo"]);
}
