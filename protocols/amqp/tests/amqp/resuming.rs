// SPDX-License-Identifier: Apache-2.0
//! Retained termini, and the deliveries that are resumed on their links.

use hind_amqp::codec::{
    Attach, Disposition, Open, Outcome, Role, Symbol, TargetOrCoordinator, Transfer,
};
use hind_model::command::{Command, Outcome as EngineOutcome, Subscription};
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::{ConsumerId, DeliveryId};
use hind_model::terminus::{End, Resumed, Tag, TerminusAttach, TerminusCommand};

use crate::driver::{
    Driver, begin, detach, map, message, open, receives_from, sends_to, settles, text, transfer,
};

/// The link with `rcv-settle-mode` second and this expiry.
pub fn retained<'a>(mut attach: Attach<'a>, policy: &'a str, timeout: u32) -> Attach<'a> {
    let expiry = (Some(Symbol(policy)), Some(timeout));
    if let Some(source) = &mut attach.source {
        (source.expiry_policy, source.timeout) = expiry;
    } else if let Some(TargetOrCoordinator::Target(target)) = &mut attach.target {
        (target.expiry_policy, target.timeout) = expiry;
    }
    attach.rcv_settle_mode = Some(1);
    attach
}

fn tag(text: &str) -> Tag {
    text.as_bytes().into()
}

impl Driver {
    /// The terminus commands that are submitted while the engine completes all commands.
    fn termini(&mut self) -> Vec<TerminusCommand> {
        let all = self.completes_all().into_iter();
        all.filter_map(|command| match command {
            Command::Terminus(_, command) => Some(command),
            _ => None,
        })
        .collect()
    }

    /// Attaches a link for which the engine has this retained state. Returns the engine's request.
    fn resumes(
        &mut self,
        attach: &Attach<'_>,
        found: impl FnOnce(usize) -> Resumed,
    ) -> TerminusAttach {
        self.sends_frame(attach);
        let Some(TerminusCommand::Attach(asked)) = self.termini().pop() else {
            panic!("expected a question for the terminus");
        };
        self.expects([]);
        let answer = Box::new(Answer::Terminus(found(asked.room)));
        self.notify(Event::Answer(asked.ticket, answer));
        self.completes_all();
        *asked
    }
}

/// A sender that has resumed its link, on which the deliveries `a` and `b` were accepted.
fn sender() -> Driver {
    let mut driver = Driver::begun();
    let unsettled = vec![tag("a"), tag("b")];
    driver.resumes(&retained(sends_to("orders", 0), "never", 0), |_| Resumed {
        unsettled,
        ..Resumed::default()
    });
    driver.expects([
        "attach unsettled=[a:accepted,b:accepted] target.timeout=60",
        "flow",
    ]);
    driver
}

fn sender_settles(number: u32) -> Disposition<'static> {
    Disposition {
        role: Role::Sender,
        ..settles(number, number, Outcome::Accepted)
    }
}

#[test]
fn amqp_3_5_6_the_answer_says_how_long_a_terminus_is_kept() {
    for (policy, timeout, granted, seconds) in [
        ("link-detach", 5, "link-detach", 5),
        ("session-end", u32::MAX, "session-end", 3600),
        ("never", 0, "connection-close", 60),
    ] {
        let mut driver = Driver::begun();
        let attach = retained(receives_from("orders", 0), policy, timeout);
        let asked = driver.resumes(&attach, |_| Resumed::default());
        assert_eq!(asked.expiry.timeout.as_secs(), seconds);
        driver.expects([&*format!(
            "attach source.expiry-policy={granted} source.timeout={seconds}"
        )]);
    }
}

#[test]
fn the_attach_of_a_jms_client_retains_no_terminus() {
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        rcv_settle_mode: None,
        ..retained(receives_from("orders", 0), "never", 0)
    });
    assert_eq!(driver.termini(), []);
    driver.expects(["attach !unsettled !source.timeout"]);
}

#[test]
fn amqp_2_6_13_a_delivery_that_was_sent_before_is_marked_as_resumed() {
    let mut driver = Driver::begun();
    let mut attach = retained(receives_from("orders", 0), "session-end", 5);
    attach.unsettled = Some(map(2, b"\xa0\x01a\0\x53\x24\x45\xa0\x01b\x40"));
    let asked = driver.resumes(&attach, |_| Resumed {
        unsettled: vec![tag("b")],
        last: DeliveryId(1),
        ..Resumed::default()
    });
    assert_eq!(
        asked.unsettled,
        [(tag("a"), Some(EngineOutcome::Accepted)), (tag("b"), None)]
    );
    driver.grants(0, 10);
    driver.deliver(0, message("old"));
    driver.deliver(0, message("new"));
    driver.expects([
        "attach unsettled=[b:Null]",
        "transfer delivery-tag=00000000000000000000000000000001 resume state=received(0,0) body=old",
        "transfer delivery-tag=00000000000000000000000000000002 !resume !state body=new",
    ]);
}

#[test]
fn amqp_3_4_6_a_resumed_accepted_delivery_is_settled_and_not_stored_again() {
    let mut driver = sender();
    for (number, name, settled) in [(0, b"a", true), (1, b"b", false), (2, b"c", false)] {
        let resumed = Transfer {
            delivery_tag: Some(name),
            resume: true,
            settled,
            ..transfer(number)
        };
        driver.sends(&resumed, &text("x"));
    }
    driver.expects(["disposition first=1 !settled state=accepted"]);
    driver.sends_frame(&sender_settles(1));
    let settled = |name| Command::Terminus(ConsumerId(0), TerminusCommand::Settle(tag(name)));
    assert_eq!(driver.asked(), ["a", "b"].map(settled));
}

#[test]
fn a_tag_is_remembered_until_its_sender_settles_and_a_terminus_until_its_link_is_closed() {
    for closed in [false, true] {
        let mut driver = sender();
        driver.sends(&transfer(0), &text("x"));
        assert!(
            matches!(&driver.termini()[..], [TerminusCommand::Send(_, it, _)] if *it == tag("tag"))
        );
        driver.sends_frame(&sender_settles(0));
        driver.sends_frame(&detach(0, closed));
        assert_eq!(
            driver.termini(),
            [
                TerminusCommand::Settle(tag("tag")),
                TerminusCommand::Detach { closed }
            ]
        );
    }
}

#[test]
fn amqp_2_8_18_a_link_that_is_attached_elsewhere_is_stolen() {
    let mut driver = sender();
    driver.notify(Event::Detached(ConsumerId(0), Refusal::LinkStolen));
    driver.expects(["detach closed error=amqp:link:stolen"]);
}

#[test]
fn amqp_2_7_3_a_map_that_does_not_fit_is_incomplete_and_nothing_new_is_taken() {
    let small = Open {
        max_frame_size: Some(512),
        ..open()
    };
    let mut driver = Driver::new().open(&small).begin(&begin());
    let asked = driver.resumes(&retained(sends_to("orders", 0), "never", 0), |room| {
        Resumed {
            unsettled: (0..room).map(|n| tag(&format!("{n:32}"))).collect(),
            is_incomplete: true,
            ..Resumed::default()
        }
    });
    assert!((2..10).contains(&asked.room));
    driver.expects(["attach incomplete-unsettled", "flow"]);
    driver.sends(&transfer(0), &text("x"));
    driver.expects(["detach closed error=amqp:illegal-state"]);
}

#[test]
fn amqp_2_7_3_the_keys_of_an_unsettled_map_are_tags() {
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        unsettled: Some(map(1, b"\x40\x40")),
        ..retained(sends_to("orders", 0), "never", 0)
    });
    driver.expects(["attach !target", "detach closed error=amqp:invalid-field"]);
}

#[test]
fn a_sender_that_does_not_wait_for_outcomes_leaves_no_tags_and_keeps_its_credit() {
    let mut driver = sender();
    for number in 0..1500 {
        driver.sends(&transfer(number), &text("x"));
        driver.sends_frame(&sender_settles(number));
        assert_eq!(
            driver.termini().pop(),
            Some(TerminusCommand::Settle(tag("tag")))
        );
    }
}

#[test]
fn amqp_3_5_6_a_durable_subscription_outlives_the_time_out_of_its_deliveries() {
    let mut attach = retained(receives_from("news", 0), "link-detach", 60);
    attach.source.as_mut().expect("a source").durable = Some(2);
    let mut driver = Driver::begun();
    let End::Source(open) = driver.resumes(&attach, |_| Resumed::default()).end else {
        panic!("expected a source");
    };
    assert!(matches!(
        open.subscription,
        Subscription::Named { durable: true, .. }
    ));
    driver.expects(["attach source.expiry-policy=never source.timeout=60"]);
}
