// SPDX-License-Identifier: Apache-2.0
//! Settle modes, dispositions and outcomes.

use hind_amqp::codec::{
    Attach, DeliveryState, Disposition, ErrorCondition, Modified, Outcome, Received, Role, Source,
    Symbol, Transfer, Value,
};
use hind_model::command::{Command, ConsumerCommand, Outcome as Fate, Settling};
use hind_model::id::DeliveryId;

use crate::driver::{
    Driver, detach, message, opened, receives, receives_from, sends_to, settles, source, text,
    transfer,
};

const FIRST: Option<u8> = Some(0);
const SECOND: Option<u8> = Some(1);

/// A client with `count` unsettled messages. Their ids are 0, 1, 2 … on the wire and 1, 2, 3 … in the engine.
fn holding(count: u32) -> Driver {
    let mut driver = Driver::receiving();
    for _ in 0..count {
        driver.deliver(0, message("x"));
    }
    driver.said();
    driver
}

fn modified(delivery_failed: bool, undeliverable_here: bool) -> Outcome<'static> {
    Outcome::Modified(Modified {
        delivery_failed,
        undeliverable_here,
        message_annotations: None,
    })
}

/// The engine's outcome when a client settles its only delivery with `outcome`.
fn fate(outcome: Outcome<'_>) -> Fate {
    let mut driver = holding(1);
    driver.says(&settles(0, 0, outcome));
    driver.hears([]);
    let settled = driver.asked_settles();
    let [(1, fate)] = settled[..] else {
        panic!("expected the delivery to be settled: {settled:?}");
    };
    fate
}

#[test]
fn amqp_2_7_3_messages_are_sent_settled_as_the_receiver_asked() {
    for (mode, settling, sent) in [
        (Some(1), Settling::BySending, "transfer settled"),
        (Some(0), Settling::ByDelivery, "transfer !settled"),
        (Some(2), Settling::ByDelivery, "transfer !settled"),
        (None, Settling::ByDelivery, "transfer !settled"),
    ] {
        let mut driver = Driver::begun();
        driver.says(&Attach {
            snd_settle_mode: mode,
            ..receives_from("orders", 0)
        });
        let commands = driver.agrees();
        assert_eq!(opened(&commands).settling, settling);
        let answer = driver.said_one();
        let mode = mode.map(|mode| mode.to_string());
        assert_eq!(answer.get("snd-settle-mode"), mode.as_deref());
        driver.gives(0, 1);
        driver.deliver(0, message("x"));
        driver.hears([sent]);
    }
}

#[test]
fn amqp_2_7_5_a_message_cannot_ask_for_second_on_a_link_of_first() {
    for (settled, is_taken) in [(true, true), (false, false)] {
        let mut driver = Driver::sending();
        driver.sends(
            &Transfer {
                settled,
                rcv_settle_mode: SECOND,
                ..transfer(0)
            },
            &text("x"),
        );
        assert_eq!(driver.asked_sends().len(), usize::from(is_taken));
        match is_taken {
            true => driver.hears([]),
            false => driver.hears(["detach closed error=amqp:invalid-field"]),
        }
    }
}

#[test]
fn amqp_2_8_3_second_waits_for_the_sender_to_settle() {
    let mut driver = Driver::begun();
    driver.says(&Attach {
        rcv_settle_mode: SECOND,
        ..sends_to("orders", 0)
    });
    driver.agrees();
    driver.hears(["attach rcv-settle-mode=1", "flow link-credit=1000"]);
    for id in 0..1_000 {
        driver.sends(&transfer(id), &text("x"));
        driver.agrees();
        let accepted = format!("disposition role=receiver first={id} !settled state=accepted");
        driver.hears([&*accepted]);
    }
    // Unsettled messages hold their credit until the client has settled them.
    let settled = Disposition {
        role: Role::Sender,
        state: None,
        ..settles(0, 699, Outcome::Accepted)
    };
    driver.says(&settled);
    driver.agrees();
    driver.hears(["flow delivery-count=1000 link-credit=700"]);
}

#[test]
fn amqp_2_8_3_an_unsettled_outcome_is_settled_by_the_broker() {
    for (mode, answer) in [(FIRST, "0"), (SECOND, "1")] {
        let mut driver = Driver::begun();
        driver.says(&Attach {
            rcv_settle_mode: mode,
            ..receives_from("orders", 0)
        });
        driver.agrees();
        assert_eq!(driver.said_one().get("rcv-settle-mode"), Some(answer));
        driver.gives(0, 1);
        driver.deliver(0, message("x"));
        driver.said();
        let settled = false;
        driver.says(&Disposition {
            settled,
            ..settles(0, 0, Outcome::Accepted)
        });
        driver.hears([]);
        driver.agrees();
        driver.hears(["disposition role=sender first=0 settled state=accepted"]);
        // A delivery's first outcome is final.
        driver.says(&settles(0, 0, Outcome::Released));
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn amqp_2_7_6_a_disposition_settles_a_range_across_links() {
    let mut driver = Driver::receiving();
    driver.attach(&receives_from("others", 1));
    driver.gives(1, 10);
    for handle in [0, 1].repeat(5) {
        driver.deliver(handle, message("x"));
    }
    driver.says(&settles(2, 7, Outcome::Accepted));
    let accepted = (3..=8).map(|id| (id, Fate::Accepted));
    assert_eq!(driver.asked_settles(), accepted.collect::<Vec<_>>());
    // Settled and unknown deliveries are ignored.
    let last = None;
    driver.says(&Disposition {
        last,
        ..settles(1, 1, Outcome::Accepted)
    });
    assert_eq!(driver.asked_settles(), [(2, Fate::Accepted)]);
    driver.says(&settles(1, 3_000_000_000, Outcome::Released));
    assert_eq!(driver.asked_settles(), []);
    driver.says(&settles(0, 2_000_000_000, Outcome::Released));
    let rest = [
        (1, Fate::Released),
        (9, Fate::Released),
        (10, Fate::Released),
    ];
    assert_eq!(driver.asked_settles(), rest);
    // A disposition with the role sender does not affect the deliveries that the client has received.
    let role = Role::Sender;
    let mut driver = holding(1);
    driver.says(&Disposition {
        role,
        ..settles(0, 0, Outcome::Accepted)
    });
    assert!(driver.asked().is_empty());
}

#[test]
fn amqp_2_7_6_unsettled_messages_of_a_detached_link_return_to_the_queue() {
    let mut driver = holding(3);
    driver.says(&detach(0, false));
    let close = driver.asked_one();
    assert!(matches!(
        close,
        Command::Consumer(_, ConsumerCommand::Close(Some(_)))
    ));
    driver.says(&settles(0, 2, Outcome::Accepted));
    assert!(driver.asked().is_empty());
    driver.hears([]);
}

#[test]
fn amqp_3_4_2_accepted_takes_the_message_away() {
    assert_eq!(fate(Outcome::Accepted), Fate::Accepted);
}

#[test]
fn amqp_3_4_3_rejected_goes_to_the_dead_letters() {
    let error = ErrorCondition {
        condition: Symbol("amqp:decode-error"),
        description: None,
        info: None,
    };
    assert_eq!(fate(Outcome::Rejected(Some(error))), Fate::Rejected);
    assert_eq!(fate(Outcome::Rejected(None)), Fate::Rejected);
}

#[test]
fn amqp_3_4_4_released_comes_again_unchanged() {
    assert_eq!(fate(Outcome::Released), Fate::Released);
}

#[test]
fn amqp_3_4_5_modified_changes_the_message() {
    assert_eq!(fate(modified(true, false)), Fate::Failed);
    assert_eq!(fate(modified(false, false)), Fate::Released);
}

#[test]
fn amqp_3_4_5_undeliverable_here_goes_to_another_consumer() {
    let mut driver = holding(1);
    driver.says(&settles(0, 0, modified(false, true)));
    let commands = driver.asked();
    let [
        Command::Consumer(_, ConsumerCommand::Decline(DeliveryId(1))),
        Command::Consumer(_, ConsumerCommand::Settle(settle)),
    ] = &commands[..]
    else {
        panic!("expected the delivery to be declined first: {commands:?}");
    };
    assert_eq!(settle.outcome, Fate::Released);
}

#[test]
fn amqp_3_4_1_received_decides_nothing() {
    let mut driver = holding(1);
    let received = Received {
        section_number: 0,
        section_offset: 100,
    };
    driver.says(&Disposition {
        settled: false,
        state: Some(DeliveryState::Received(received)),
        ..settles(0, 0, Outcome::Accepted)
    });
    assert!(driver.asked().is_empty());
    driver.hears([]);
    driver.says(&settles(0, 0, Outcome::Accepted));
    assert_eq!(driver.asked_settles(), [(1, Fate::Accepted)]);
}

#[test]
fn amqp_3_5_3_settling_without_an_outcome_applies_the_default() {
    let released = [0, 0x53, 0x26, 0x45];
    let accepted = [0, 0x53, 0x24, 0x45];
    for (asked, told, fate) in [
        (
            None,
            "attach source.default-outcome=modified(delivery-failed)",
            Fate::Failed,
        ),
        (
            Some(released),
            "attach source.default-outcome=released",
            Fate::Released,
        ),
        (
            Some(accepted),
            "attach source.default-outcome=accepted",
            Fate::Accepted,
        ),
    ] {
        let asked = asked.as_ref().map(|it| match Value::read(it) {
            Ok(Value::Described(outcome)) => outcome,
            other => panic!("{other:?}"),
        });
        let source = Source {
            address: Some(Value::String("orders")),
            default_outcome: asked,
            ..source()
        };
        let mut driver = Driver::begun();
        driver.says(&receives(source, 0));
        driver.agrees();
        driver.hears([told]);
        driver.gives(0, 1);
        driver.deliver(0, message("x"));
        let state = None;
        driver.says(&Disposition {
            state,
            ..settles(0, 0, Outcome::Accepted)
        });
        assert_eq!(driver.asked_settles(), [(1, fate)]);
    }
}
