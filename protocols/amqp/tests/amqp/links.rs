// SPDX-License-Identifier: Apache-2.0
//! Attaching and detaching links.

use hind_amqp::codec::{Attach, Flow, Role, Source, Symbols, Value};
use hind_model::command::{Command, ConsumerCommand, ResourceCommand, Settling};
use hind_model::event::{Answer, Event, QueueFacts, Refusal};
use hind_model::id::ConsumerId;
use hind_model::security::permissions::Permission;

use crate::talk::{
    Talk, detach, flow, frame, link, map, message, opened, receives, receives_from, resources,
    selector, sends_to, source, subscription, text, ticket, transfer, transferred,
};

/// A subscription that stays, called `c.link`.
fn subscribes(handle: u32) -> Attach<'static> {
    let source = Source {
        address: Some(Value::String("news")),
        durable: Some(2),
        capabilities: Symbols(vec!["topic"]),
        ..source()
    };
    receives(source, handle)
}

/// The engine refuses what the client has asked for with this attach.
fn refused(attach: &Attach<'_>, refusal: Refusal) -> Talk {
    let mut talk = Talk::begun();
    talk.says(attach);
    let command = talk.asked_one();
    talk.refuse(ticket(&command), refusal);
    talk
}

#[test]
fn amqp_2_6_3_attach_is_answered_with_its_counterpart() {
    let mut talk = Talk::begun();
    talk.says(&sends_to("orders", 7));
    talk.says(&receives_from("orders", 4));
    talk.hears([]);
    talk.agrees();
    talk.hears([
        "attach name=link handle=0 role=receiver target.address=orders !initial-delivery-count",
        "attach name=link handle=1 role=sender source.address=orders initial-delivery-count=0",
        "flow handle=0",
    ]);
}

#[test]
fn amqp_2_6_3_a_refused_link_has_no_terminus_and_is_detached() {
    let missing = || Refusal::AddressMissing("orders".into());
    let mut talk = refused(&sends_to("orders", 0), missing());
    talk.hears([
        "attach role=receiver !target",
        "detach closed error=amqp:not-found",
    ]);
    talk.says(&detach(0, true));
    talk.attach(&sends_to("others", 0));
    let mut talk = refused(&receives_from("orders", 0), missing());
    talk.hears([
        "attach role=sender !source",
        "detach closed error=amqp:not-found",
    ]);
    // A sender without target asks for one that the broker remembers. It remembers none.
    let initial_delivery_count = Some(0);
    let mut talk = Talk::begun();
    talk.says(&Attach {
        initial_delivery_count,
        ..link(Role::Sender, 0)
    });
    talk.hears(["attach !target", "detach closed error=amqp:not-found"]);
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
        let mut talk = refused(&attach, refusal);
        talk.hears([answer, "detach closed error=amqp:unauthorized-access"]);
    }
}

#[test]
fn amqp_2_8_a_value_that_is_no_choice_is_an_invalid_field() {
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
        let mut talk = Talk::begun();
        talk.says(&attach);
        talk.hears([
            "attach !source !snd-settle-mode !rcv-settle-mode",
            "detach closed error=amqp:invalid-field",
        ]);
    }
}

#[test]
fn amqp_2_7_3_a_sender_says_where_it_counts_from() {
    let mut talk = Talk::begun();
    talk.says(&Attach {
        initial_delivery_count: None,
        ..sends_to("orders", 0)
    });
    talk.hears(["attach !target", "detach closed error=amqp:invalid-field"]);
    talk.attach(&Attach {
        initial_delivery_count: Some(5),
        ..receives_from("orders", 1)
    });
}

#[test]
fn amqp_2_7_3_a_handle_in_use_ends_the_session() {
    let mut talk = Talk::sending();
    let name = "another";
    talk.says(&Attach {
        name,
        ..receives_from("orders", 0)
    });
    talk.hears(["end error=amqp:session:handle-in-use"]);
}

/// As go-amqp 1.7 says it, when the last message of its credit arrives while the receiver closes.
#[test]
fn amqp_2_7_4_credit_behind_the_clients_own_detach_is_passed_over() {
    let mut talk = Talk::receiving();
    let credit = Flow {
        handle: Some(0),
        delivery_count: Some(0),
        link_credit: Some(1),
        ..flow()
    };
    talk.says(&detach(0, true));
    talk.says(&credit);
    talk.agrees();
    talk.says(&credit);
    talk.hears(["detach handle=0 closed !error"]);
    talk.attach(&receives_from("orders", 0));
    talk.says(&Flow {
        echo: true,
        ..credit
    });
    talk.hears(["flow handle=0 link-credit=1"]);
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
        let mut talk = Talk::sending();
        talk.writes(&frame);
        talk.hears(["end error=amqp:session:unattached-handle"]);
    }
}

#[test]
fn amqp_2_6_4_detach_is_answered_and_the_handle_is_free() {
    for mut talk in [Talk::sending(), Talk::receiving()] {
        talk.says(&detach(0, false));
        talk.agrees();
        talk.hears(["detach handle=0 !closed !error"]);
        talk.attach(&sends_to("others", 0));
    }
}

#[test]
fn amqp_2_6_4_a_link_comes_back_changed() {
    let mut talk = Talk::receiving();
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
    talk.writes(&[frame(0, &detach(0, false)), frame(0, &changed)].concat());
    let commands = talk.agrees();
    assert_eq!(opened(&commands).selector, "colour='red'");
    talk.hears([
        "detach handle=0 !closed",
        "attach handle=1 source.filter=[jms-selector:selector(colour='red')] !unsettled",
    ]);
    talk.gives(0, 1);
    talk.deliver(1, message("red"));
    talk.hears(["transfer handle=1 body=red"]);
}

#[test]
fn amqp_2_6_6_a_closing_detach_is_answered_with_one() {
    for (closed, answer) in [(true, "detach closed"), (false, "detach !closed")] {
        let mut talk = Talk::begun();
        talk.attach(&subscribes(0));
        talk.says(&detach(0, closed));
        let deleted = resources(talk.agrees());
        talk.hears([answer]);
        let queue = "c.link".into();
        let delete = ResourceCommand::DeleteQueue { queue };
        assert_eq!(deleted, if closed { vec![delete] } else { vec![] });
    }
}

#[test]
fn amqp_2_6_6_a_closed_link_may_be_closed_again() {
    let mut talk = Talk::receiving();
    let deleted = Refusal::QueueMissing("orders".into());
    talk.tell(Event::Detached(ConsumerId(0), deleted));
    talk.hears(["detach closed error=amqp:resource-deleted"]);
    // The client has detached it in the meantime. It says by another attach that it closes it.
    talk.says(&detach(0, false));
    talk.hears([]);
    talk.attach(&receives_from("orders", 0));
    talk.says(&detach(0, true));
    talk.agrees();
    talk.hears(["detach closed !error"]);
}

#[test]
fn amqp_2_6_5_what_was_under_way_to_a_broken_link_is_discarded() {
    let mut talk = Talk::sending();
    let mut untagged = transfer(0);
    untagged.delivery_tag = None;
    talk.sends(&untagged, &text("x"));
    talk.sends(&transfer(1), &text("x"));
    talk.sends(&transfer(2), &text("x"));
    talk.hears(["detach handle=0 closed error=amqp:invalid-field"]);
    assert!(talk.asked_sends().is_empty());
    talk.says(&detach(0, true));
    talk.hears([]);
    talk.sends(&transfer(3), &text("x"));
    talk.hears(["end error=amqp:session:unattached-handle"]);
}

#[test]
fn a_link_that_is_sent_to_before_it_is_there_leaves_nothing_behind() {
    let mut talk = Talk::begun();
    talk.says(&receives_from("orders", 0));
    talk.sends(&transfer(0), &text("x"));
    talk.says(&detach(0, true));
    talk.agrees();
    talk.hears([
        "attach role=sender",
        "detach handle=0 closed error=amqp:link:transfer-limit-exceeded",
    ]);
    talk.attach(&sends_to("others", 0));
}

#[test]
fn amqp_2_8_15_a_subscription_in_use_is_locked() {
    let mut talk = refused(
        &receives_from("orders", 0),
        Refusal::MaxConsumers("orders".into()),
    );
    talk.hears(["attach !source", "detach closed error=amqp:resource-locked"]);

    let mut talk = Talk::begun();
    talk.says(&subscribes(0));
    let query = talk.asked_one();
    talk.done(ticket(&query));
    let open = talk.asked_one();
    talk.refuse(ticket(&open), Refusal::SubscriptionInUse("c.link".into()));
    let query = talk.asked_one();
    let ticket = ticket(&query).expect("a question");
    let subscribed = QueueFacts {
        consumers: 1,
        ..subscription()
    };
    let answer = Answer::Queue(subscribed);
    talk.tell(Event::Answer(ticket, Box::new(answer)));
    talk.hears(["attach !source", "detach closed error=amqp:resource-locked"]);
}

#[test]
fn who_leaves_before_the_link_is_there_is_answered_twice() {
    let mut talk = Talk::begun();
    talk.says(&receives_from("orders", 0));
    talk.says(&detach(0, true));
    let commands = talk.agrees();
    talk.hears(["attach", "detach closed !error"]);
    let last = commands.last();
    assert!(matches!(
        last,
        Some(Command::Consumer(_, ConsumerCommand::Close(Some(_))))
    ));
    talk.deliver(0, message("late"));
    talk.hears([]);
}

#[test]
fn amqp_2_7_3_a_message_above_max_message_size_stays_on_its_queue() {
    let mut talk = Talk::receiving();
    talk.deliver(0, message("fits"));
    let max_message_size = Some(talk.said_one().payload.len() as u64);
    for snd_settle_mode in [None, Some(1)] {
        let mut talk = Talk::begun();
        let asked = talk.attach(&Attach {
            max_message_size,
            snd_settle_mode,
            ..receives_from("orders", 0)
        });
        assert_eq!(opened(&asked).settling, Settling::ByDelivery);
        talk.gives(0, 10);
        talk.deliver(0, message("fits"));
        talk.hears(["transfer body=fits"]);
        assert_eq!(
            talk.asked_settles().len(),
            usize::from(snd_settle_mode.is_some())
        );
        talk.deliver(0, message("fits!"));
        talk.hears(["detach closed error=amqp:link:message-size-exceeded"]);
        assert!(matches!(
            talk.asked_one(),
            Command::Consumer(_, ConsumerCommand::Close(_))
        ));
    }
}
