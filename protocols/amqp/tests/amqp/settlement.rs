// SPDX-License-Identifier: Apache-2.0
//! Settle modes, dispositions and outcomes.

use hind_amqp::codec::{
    Attach, DeliveryState, Disposition, ErrorCondition, Modified, Outcome, Received, Role, Source,
    Symbol, Transfer, Value,
};
use hind_model::command::{Command, ConsumerCommand, Outcome as EngineOutcome, Settling};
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
    driver.frames();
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
fn engine_outcome(outcome: Outcome<'_>) -> EngineOutcome {
    let mut driver = holding(1);
    driver.sends_frame(&settles(0, 0, outcome));
    driver.expects([]);
    let settled = driver.submitted_settles();
    let [(1, engine_outcome)] = settled[..] else {
        panic!("expected the delivery to be settled: {settled:?}");
    };
    engine_outcome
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
        driver.sends_frame(&Attach {
            snd_settle_mode: mode,
            ..receives_from("orders", 0)
        });
        let commands = driver.completes_all();
        assert_eq!(opened(&commands).settling, settling);
        let answer = driver.only_frame();
        let mode = mode.map(|mode| mode.to_string());
        assert_eq!(answer.get("snd-settle-mode"), mode.as_deref());
        driver.grants(0, 1);
        driver.deliver(0, message("x"));
        driver.expects([sent]);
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
        assert_eq!(driver.submitted_sends().len(), usize::from(is_taken));
        match is_taken {
            true => driver.expects([]),
            false => driver.expects(["detach closed error=amqp:invalid-field"]),
        }
    }
}

#[test]
fn amqp_2_8_3_second_waits_for_the_sender_to_settle() {
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        rcv_settle_mode: SECOND,
        ..sends_to("orders", 0)
    });
    driver.completes_all();
    driver.expects(["attach rcv-settle-mode=1", "flow link-credit=1000"]);
    for id in 0..1_000 {
        driver.sends(&transfer(id), &text("x"));
        driver.completes_all();
        let accepted = format!("disposition role=receiver first={id} !settled state=accepted");
        driver.expects([&*accepted]);
    }
    // Unsettled messages hold their credit until the client has settled them.
    let settled = Disposition {
        role: Role::Sender,
        state: None,
        ..settles(0, 699, Outcome::Accepted)
    };
    driver.sends_frame(&settled);
    driver.completes_all();
    driver.expects(["flow delivery-count=1000 link-credit=700"]);
}

#[test]
fn amqp_2_8_3_an_unsettled_outcome_is_settled_by_the_broker() {
    for (mode, answer) in [(FIRST, "0"), (SECOND, "1")] {
        let mut driver = Driver::begun();
        driver.sends_frame(&Attach {
            rcv_settle_mode: mode,
            ..receives_from("orders", 0)
        });
        driver.completes_all();
        assert_eq!(driver.only_frame().get("rcv-settle-mode"), Some(answer));
        driver.grants(0, 1);
        driver.deliver(0, message("x"));
        driver.frames();
        let settled = false;
        driver.sends_frame(&Disposition {
            settled,
            ..settles(0, 0, Outcome::Accepted)
        });
        driver.expects([]);
        driver.completes_all();
        driver.expects(["disposition role=sender first=0 settled state=accepted"]);
        // A delivery's first outcome is final.
        driver.sends_frame(&settles(0, 0, Outcome::Released));
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn amqp_2_7_6_a_disposition_settles_a_range_across_links() {
    let mut driver = Driver::receiving();
    driver.attach(&receives_from("others", 1));
    driver.grants(1, 10);
    for handle in [0, 1].repeat(5) {
        driver.deliver(handle, message("x"));
    }
    driver.sends_frame(&settles(2, 7, Outcome::Accepted));
    let accepted = (3..=8).map(|id| (id, EngineOutcome::Accepted));
    assert_eq!(driver.submitted_settles(), accepted.collect::<Vec<_>>());
    // Settled and unknown deliveries are ignored.
    let last = None;
    driver.sends_frame(&Disposition {
        last,
        ..settles(1, 1, Outcome::Accepted)
    });
    assert_eq!(driver.submitted_settles(), [(2, EngineOutcome::Accepted)]);
    driver.sends_frame(&settles(1, 3_000_000_000, Outcome::Released));
    assert_eq!(driver.submitted_settles(), []);
    driver.sends_frame(&settles(0, 2_000_000_000, Outcome::Released));
    let rest = [
        (1, EngineOutcome::Released),
        (9, EngineOutcome::Released),
        (10, EngineOutcome::Released),
    ];
    assert_eq!(driver.submitted_settles(), rest);
    // A disposition with the role sender does not affect the deliveries that the client has received.
    let role = Role::Sender;
    let mut driver = holding(1);
    driver.sends_frame(&Disposition {
        role,
        ..settles(0, 0, Outcome::Accepted)
    });
    assert!(driver.asked().is_empty());
}

#[test]
fn amqp_2_7_6_unsettled_messages_of_a_detached_link_return_to_the_queue() {
    let mut driver = holding(3);
    driver.sends_frame(&detach(0, false));
    let close = driver.asked_one();
    assert!(matches!(
        close,
        Command::Consumer(_, ConsumerCommand::Close(Some(_)))
    ));
    driver.sends_frame(&settles(0, 2, Outcome::Accepted));
    assert!(driver.asked().is_empty());
    driver.expects([]);
}

#[test]
fn amqp_3_4_2_accepted_takes_the_message_away() {
    assert_eq!(engine_outcome(Outcome::Accepted), EngineOutcome::Accepted);
}

#[test]
fn amqp_3_4_3_rejected_goes_to_the_dead_letters() {
    let error = ErrorCondition {
        condition: Symbol("amqp:decode-error"),
        description: None,
        info: None,
    };
    assert_eq!(
        engine_outcome(Outcome::Rejected(Some(error))),
        EngineOutcome::Rejected
    );
    assert_eq!(
        engine_outcome(Outcome::Rejected(None)),
        EngineOutcome::Rejected
    );
}

#[test]
fn amqp_3_4_4_released_comes_again_unchanged() {
    assert_eq!(engine_outcome(Outcome::Released), EngineOutcome::Released);
}

#[test]
fn amqp_3_4_5_modified_changes_the_message() {
    assert_eq!(engine_outcome(modified(true, false)), EngineOutcome::Failed);
    assert_eq!(
        engine_outcome(modified(false, false)),
        EngineOutcome::Released
    );
}

#[test]
fn amqp_3_4_5_undeliverable_here_goes_to_another_consumer() {
    let mut driver = holding(1);
    driver.sends_frame(&settles(0, 0, modified(false, true)));
    let commands = driver.asked();
    let [
        Command::Consumer(_, ConsumerCommand::Decline(DeliveryId(1))),
        Command::Consumer(_, ConsumerCommand::Settle(settle)),
    ] = &commands[..]
    else {
        panic!("expected the delivery to be declined first: {commands:?}");
    };
    assert_eq!(settle.outcome, EngineOutcome::Released);
}

#[test]
fn amqp_3_4_1_received_decides_nothing() {
    let mut driver = holding(1);
    let received = Received {
        section_number: 0,
        section_offset: 100,
    };
    driver.sends_frame(&Disposition {
        settled: false,
        state: Some(DeliveryState::Received(received)),
        ..settles(0, 0, Outcome::Accepted)
    });
    assert!(driver.asked().is_empty());
    driver.expects([]);
    driver.sends_frame(&settles(0, 0, Outcome::Accepted));
    assert_eq!(driver.submitted_settles(), [(1, EngineOutcome::Accepted)]);
}

#[test]
fn amqp_3_5_3_settling_without_an_outcome_applies_the_default() {
    let released = [0, 0x53, 0x26, 0x45];
    let accepted = [0, 0x53, 0x24, 0x45];
    for (asked, announced, engine_outcome) in [
        (
            None,
            "attach source.default-outcome=modified(delivery-failed)",
            EngineOutcome::Failed,
        ),
        (
            Some(released),
            "attach source.default-outcome=released",
            EngineOutcome::Released,
        ),
        (
            Some(accepted),
            "attach source.default-outcome=accepted",
            EngineOutcome::Accepted,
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
        driver.sends_frame(&receives(source, 0));
        driver.completes_all();
        driver.expects([announced]);
        driver.grants(0, 1);
        driver.deliver(0, message("x"));
        let state = None;
        driver.sends_frame(&Disposition {
            state,
            ..settles(0, 0, Outcome::Accepted)
        });
        assert_eq!(driver.submitted_settles(), [(1, engine_outcome)]);
    }
}
