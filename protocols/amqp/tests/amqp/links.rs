// SPDX-License-Identifier: Apache-2.0
//! Attaching and detaching links.

use hind_amqp::codec::{Attach, Flow, Role, Source, Symbols, Value};
use hind_model::command::{Command, ConsumerCommand, ResourceCommand, Settling};
use hind_model::event::{Answer, Event, QueueFacts, Refusal};
use hind_model::id::ConsumerId;
use hind_model::security::permissions::Permission;

use crate::driver::{
    Driver, detach, flow, frame, link, map, message, opened, receives, receives_from, resources,
    selector, sends_to, source, subscription, text, ticket, transfer, transferred,
};

/// The durable subscription `c.link`.
fn subscribes(handle: u32) -> Attach<'static> {
    let source = Source {
        address: Some(Value::String("news")),
        durable: Some(2),
        capabilities: Symbols(vec!["topic"]),
        ..source()
    };
    receives(source, handle)
}

/// The engine refuses this attach.
fn refused(attach: &Attach<'_>, refusal: Refusal) -> Driver {
    let mut driver = Driver::begun();
    driver.sends_frame(attach);
    let command = driver.asked_one();
    driver.refuse(ticket(&command), refusal);
    driver
}

#[test]
fn amqp_2_6_3_attach_is_answered_with_its_counterpart() {
    let mut driver = Driver::begun();
    driver.sends_frame(&sends_to("orders", 7));
    driver.sends_frame(&receives_from("orders", 4));
    driver.expects([]);
    driver.completes_all();
    driver.expects([
        "attach name=link handle=0 role=receiver target.address=orders !initial-delivery-count",
        "attach name=link handle=1 role=sender source.address=orders initial-delivery-count=0",
        "flow handle=0",
    ]);
}

#[test]
fn amqp_2_6_3_a_refused_link_has_no_terminus_and_is_detached() {
    let missing = || Refusal::AddressMissing("orders".into());
    let mut driver = refused(&sends_to("orders", 0), missing());
    driver.expects([
        "attach role=receiver !target",
        "detach closed error=amqp:not-found",
    ]);
    driver.sends_frame(&detach(0, true));
    driver.attach(&sends_to("others", 0));
    let mut driver = refused(&receives_from("orders", 0), missing());
    driver.expects([
        "attach role=sender !source",
        "detach closed error=amqp:not-found",
    ]);
    // A sender without a target asks to recover one, which is not supported.
    let initial_delivery_count = Some(0);
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        initial_delivery_count,
        ..link(Role::Sender, 0)
    });
    driver.expects(["attach !target", "detach closed error=amqp:not-found"]);
}

#[test]
fn amqp_2_8_15_without_permission_there_is_no_link() {
    for (attach, permission, answer) in [
        (
            sends_to("orders", 0),
            Permission::Send,
            "attach role=receiver !target",
        ),
        (
            receives_from("orders", 0),
            Permission::Consume,
            "attach role=sender !source",
        ),
    ] {
        let refusal = Refusal::NotAuthorized {
            user: "u".into(),
            permission,
            address: "orders".into(),
            queue: None,
        };
        let mut driver = refused(&attach, refusal);
        driver.expects([answer, "detach closed error=amqp:unauthorized-access"]);
    }
}

#[test]
fn amqp_2_8_a_value_outside_a_restricted_type_is_an_invalid_field() {
    let snd_settle_mode = Some(3);
    let rcv_settle_mode = Some(2);
    let durable = Some(3);
    for attach in [
        Attach {
            snd_settle_mode,
            ..receives_from("orders", 0)
        },
        Attach {
            rcv_settle_mode,
            ..receives_from("orders", 0)
        },
        receives(
            Source {
                durable,
                ..source()
            },
            0,
        ),
    ] {
        let mut driver = Driver::begun();
        driver.sends_frame(&attach);
        driver.expects([
            "attach !source !snd-settle-mode !rcv-settle-mode",
            "detach closed error=amqp:invalid-field",
        ]);
    }
}

#[test]
fn amqp_2_7_3_a_sender_without_initial_delivery_count_is_refused() {
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        initial_delivery_count: None,
        ..sends_to("orders", 0)
    });
    driver.expects(["attach !target", "detach closed error=amqp:invalid-field"]);
    driver.attach(&Attach {
        initial_delivery_count: Some(5),
        ..receives_from("orders", 1)
    });
}

#[test]
fn amqp_2_7_3_a_handle_in_use_ends_the_session() {
    let mut driver = Driver::sending();
    let name = "another";
    driver.sends_frame(&Attach {
        name,
        ..receives_from("orders", 0)
    });
    driver.expects(["end error=amqp:session:handle-in-use"]);
}

/// go-amqp 1.7 does this when the last message of its credit arrives while the receiver closes.
#[test]
fn amqp_2_7_4_credit_after_the_clients_own_detach_is_ignored() {
    let mut driver = Driver::receiving();
    let credit = Flow {
        handle: Some(0),
        delivery_count: Some(0),
        link_credit: Some(1),
        ..flow()
    };
    driver.sends_frame(&detach(0, true));
    driver.sends_frame(&credit);
    driver.completes_all();
    driver.sends_frame(&credit);
    driver.expects(["detach handle=0 closed !error"]);
    driver.attach(&receives_from("orders", 0));
    driver.sends_frame(&Flow {
        echo: true,
        ..credit
    });
    driver.expects(["flow handle=0 link-credit=1"]);
}

#[test]
fn amqp_2_8_17_a_handle_that_is_not_attached_ends_the_session() {
    let mut other = transfer(0);
    other.handle = 9;
    let handle = Some(9);
    for frame in [
        frame(0, &Flow { handle, ..flow() }),
        transferred(&other, &text("x")),
        frame(0, &detach(9, false)),
    ] {
        let mut driver = Driver::sending();
        driver.writes(&frame);
        driver.expects(["end error=amqp:session:unattached-handle"]);
    }
}

#[test]
fn amqp_2_6_4_detach_is_answered_and_the_handle_is_free() {
    for mut driver in [Driver::sending(), Driver::receiving()] {
        driver.sends_frame(&detach(0, false));
        driver.completes_all();
        driver.expects(["detach handle=0 !closed !error"]);
        driver.attach(&sends_to("others", 0));
    }
}

#[test]
fn amqp_2_6_4_a_link_may_be_reattached_with_other_settings() {
    let mut driver = Driver::receiving();
    let red = selector("colour='red'");
    let filter = Some(map(1, &red));
    let changed = receives(
        Source {
            address: Some(Value::String("orders")),
            filter,
            ..source()
        },
        0,
    );
    // With the same handle, and without waiting for an answer.
    driver.writes(&[frame(0, &detach(0, false)), frame(0, &changed)].concat());
    let commands = driver.completes_all();
    assert_eq!(opened(&commands).selector, "colour='red'");
    driver.expects([
        "detach handle=0 !closed",
        "attach handle=1 source.filter=[jms-selector:selector(colour='red')] !unsettled",
    ]);
    driver.grants(0, 1);
    driver.deliver(1, message("red"));
    driver.expects(["transfer handle=1 body=red"]);
}

#[test]
fn amqp_2_6_6_a_closing_detach_is_answered_with_one() {
    for (closed, answer) in [(true, "detach closed"), (false, "detach !closed")] {
        let mut driver = Driver::begun();
        driver.attach(&subscribes(0));
        driver.sends_frame(&detach(0, closed));
        let deleted = resources(driver.completes_all());
        driver.expects([answer]);
        let queue = "c.link".into();
        let delete = ResourceCommand::DeleteQueue { queue };
        assert_eq!(deleted, if closed { vec![delete] } else { vec![] });
    }
}

#[test]
fn amqp_2_6_6_a_closed_link_may_be_closed_again() {
    let mut driver = Driver::receiving();
    let deleted = Refusal::QueueMissing("orders".into());
    driver.notify(Event::Detached(ConsumerId(0), deleted));
    driver.expects(["detach closed error=amqp:resource-deleted"]);
    // The client has detached the link meanwhile, and attaches it again in order to close it.
    driver.sends_frame(&detach(0, false));
    driver.expects([]);
    driver.attach(&receives_from("orders", 0));
    driver.sends_frame(&detach(0, true));
    driver.completes_all();
    driver.expects(["detach closed !error"]);
}

#[test]
fn amqp_2_6_5_transfers_in_flight_to_a_detached_link_are_discarded() {
    let mut driver = Driver::sending();
    let mut untagged = transfer(0);
    untagged.delivery_tag = None;
    driver.sends(&untagged, &text("x"));
    driver.sends(&transfer(1), &text("x"));
    driver.sends(&transfer(2), &text("x"));
    driver.expects(["detach handle=0 closed error=amqp:invalid-field"]);
    assert!(driver.submitted_sends().is_empty());
    driver.sends_frame(&detach(0, true));
    driver.expects([]);
    driver.sends(&transfer(3), &text("x"));
    driver.expects(["end error=amqp:session:unattached-handle"]);
}

#[test]
fn a_transfer_to_a_link_that_is_still_attaching_leaves_nothing_behind() {
    let mut driver = Driver::begun();
    driver.sends_frame(&receives_from("orders", 0));
    driver.sends(&transfer(0), &text("x"));
    driver.sends_frame(&detach(0, true));
    driver.completes_all();
    driver.expects([
        "attach role=sender",
        "detach handle=0 closed error=amqp:link:transfer-limit-exceeded",
    ]);
    driver.attach(&sends_to("others", 0));
}

#[test]
fn amqp_2_8_15_a_subscription_in_use_is_locked() {
    let mut driver = refused(
        &receives_from("orders", 0),
        Refusal::MaxConsumers("orders".into()),
    );
    driver.expects(["attach !source", "detach closed error=amqp:resource-locked"]);

    let mut driver = Driver::begun();
    driver.sends_frame(&subscribes(0));
    let query = driver.asked_one();
    driver.done(ticket(&query));
    let open = driver.asked_one();
    driver.refuse(ticket(&open), Refusal::SubscriptionInUse("c.link".into()));
    let query = driver.asked_one();
    let ticket = ticket(&query).expect("a question");
    let subscribed = QueueFacts {
        consumers: 1,
        ..subscription()
    };
    let answer = Answer::Queue(subscribed);
    driver.notify(Event::Answer(ticket, Box::new(answer)));
    driver.expects(["attach !source", "detach closed error=amqp:resource-locked"]);
}

#[test]
fn a_detach_during_attaching_is_answered_with_attach_and_detach() {
    let mut driver = Driver::begun();
    driver.sends_frame(&receives_from("orders", 0));
    driver.sends_frame(&detach(0, true));
    let commands = driver.completes_all();
    driver.expects(["attach", "detach closed !error"]);
    let last = commands.last();
    assert!(matches!(
        last,
        Some(Command::Consumer(_, ConsumerCommand::Close(Some(_))))
    ));
    driver.deliver(0, message("late"));
    driver.expects([]);
}

#[test]
fn amqp_2_7_3_a_message_above_max_message_size_stays_on_its_queue() {
    let mut driver = Driver::receiving();
    driver.deliver(0, message("fits"));
    let max_message_size = Some(driver.only_frame().payload.len() as u64);
    for snd_settle_mode in [None, Some(1)] {
        let mut driver = Driver::begun();
        let asked = driver.attach(&Attach {
            max_message_size,
            snd_settle_mode,
            ..receives_from("orders", 0)
        });
        assert_eq!(opened(&asked).settling, Settling::ByDelivery);
        driver.grants(0, 10);
        driver.deliver(0, message("fits"));
        driver.expects(["transfer body=fits"]);
        assert_eq!(
            driver.submitted_settles().len(),
            usize::from(snd_settle_mode.is_some())
        );
        driver.deliver(0, message("fits!"));
        driver.expects(["detach closed error=amqp:link:message-size-exceeded"]);
        assert!(matches!(
            driver.asked_one(),
            Command::Consumer(_, ConsumerCommand::Close(_))
        ));
    }
}
