// SPDX-License-Identifier: Apache-2.0
//! Sessions and their windows.

use hind_amqp::codec::{Begin, End, Flow, Transfer};
use hind_model::command::{Command, SessionCommand};
use hind_model::id::SessionId;

use crate::driver::{
    Driver, begin, detach, flow, frame, message, open, part, receives_from, sends_to, text, ticket,
    transfer, transferred,
};

const END: End<'_> = End { error: None };

/// A frame that ends its session, because its handle is not attached.
fn error() -> Vec<u8> {
    frame(0, &detach(9, true))
}

#[test]
fn amqp_2_5_1_begin_is_answered_with_its_channel() {
    let mut driver = Driver::new().open(&open());
    for (channel, remote) in [(0, 3), (1, 0), (2, 65_535)] {
        driver.sends_frame_on(remote, &begin());
        let answer = format!(
            "begin channel={channel} remote-channel={remote} next-outgoing-id=0 incoming-window=2147483647 \
                outgoing-window=2147483647"
        );
        driver.expects([&*answer]);
    }
    driver.sends_frame_on(3, &END);
    driver.completes_all();
    driver.expects(["end channel=0 !error"]);
    driver.sends_frame_on(7, &begin());
    driver.expects(["begin channel=0 remote-channel=7"]);
}

#[test]
fn amqp_2_7_2_an_unsolicited_begin_with_a_remote_channel_closes() {
    let mut driver = Driver::new().open(&open());
    let remote_channel = Some(0);
    driver.sends_frame(&Begin {
        remote_channel,
        ..begin()
    });
    driver.expects_close("amqp:invalid-field");
}

#[test]
fn amqp_2_5_5_a_channel_has_one_session() {
    let mut driver = Driver::begun();
    driver.sends_frame(&begin());
    driver.expects_close("amqp:illegal-state");
}

#[test]
fn amqp_2_5_5_a_frame_without_a_session_closes() {
    for frame in [
        frame(1, &sends_to("orders", 0)),
        frame(1, &flow()),
        frame(1, &transfer(0)),
        frame(1, &END),
    ] {
        let mut driver = Driver::begun();
        driver.writes(&frame);
        driver.expects_close("amqp:illegal-state");
    }
}

#[test]
fn amqp_2_5_2_end_is_answered_and_frees_the_channel() {
    let mut driver = Driver::receiving();
    driver.deliver(0, message("unsettled"));
    driver.expects(["transfer"]);
    driver.sends_frame(&END);
    // The engine takes back what was not settled.
    let Command::Session(SessionId(1), SessionCommand::Close(ticket)) = driver.asked_one() else {
        panic!("expected the session to be closed");
    };
    driver.expects([]);
    driver.done(ticket);
    driver.expects(["end channel=0 !error"]);
    let mut driver = driver.begin(&begin());
    driver.attach(&sends_to("orders", 0));
}

#[test]
fn amqp_2_5_5_a_channel_may_be_used_again_at_once() {
    let mut driver = Driver::begun();
    driver.writes(&[frame(0, &END), frame(0, &begin())].concat());
    driver.completes_all();
    driver.expects(["begin channel=1 remote-channel=0", "end channel=0"]);
    driver.attach(&sends_to("orders", 0));
}

#[test]
fn amqp_2_5_3_both_may_end_at_once() {
    let mut driver = Driver::begun();
    driver.writes(&[error(), frame(0, &END)].concat());
    driver.completes_all();
    driver.expects(["end error=amqp:session:unattached-handle"]);
    driver.begin(&begin());
}

#[test]
fn amqp_2_5_4_after_an_error_the_session_discards_until_end() {
    let mut driver = Driver::sending();
    driver.sends_frame_on(1, &begin());
    driver.completes_all();
    driver.expects(["begin"]);
    let lost = transferred(&transfer(0), &text("lost"));
    driver.writes(&[error(), lost, frame(0, &flow())].concat());
    driver.expects(["end channel=0 error=amqp:session:unattached-handle"]);
    assert!(driver.submitted_sends().is_empty());
    driver.sends_frame_on(1, &receives_from("orders", 0));
    driver.completes_all();
    driver.expects(["attach channel=1"]);
    driver.sends_frame(&END);
    driver.expects([]);
    driver.begin(&begin());
}

#[test]
fn late_events_of_an_ended_session_do_not_reach_the_next_on_its_channel() {
    let mut driver = Driver::sending();
    driver.sends(&transfer(0), &text("of the first"));
    let first = driver.submitted_send();
    driver.writes(&[error(), frame(0, &END), frame(0, &begin())].concat());
    driver.expects(["end", "begin channel=1"]);
    let close = driver.asked();
    driver.attach(&sends_to("orders", 0));
    driver.sends(&transfer(0), &text("of the second"));
    driver.done(first.ticket);
    driver.expects([]);
    let second = driver.submitted_send();
    driver.done(second.ticket);
    driver.expects(["disposition channel=1 first=0 state=accepted"]);
    driver.done(ticket(&close[0]));
    driver.sends_frame_on(1, &begin());
    driver.expects(["begin channel=0"]);
}

#[test]
fn amqp_2_5_6_our_window_opens_again() {
    let mut driver = Driver::sending();
    for id in 0..700 {
        let settled = true;
        driver.sends(
            &Transfer {
                settled,
                ..transfer(id)
            },
            &text("x"),
        );
    }
    driver.expects([]);
    driver.completes_all();
    driver.expects(["flow next-incoming-id=700 incoming-window=2147483647"]);
}

#[test]
fn amqp_2_5_6_transfers_stay_within_the_clients_incoming_window() {
    let incoming_window = 2;
    let small = Begin {
        incoming_window,
        ..begin()
    };
    let mut driver = Driver::new().open(&open()).begin(&small);
    driver.attach(&receives_from("orders", 0));
    driver.sends_frame(&Flow {
        handle: Some(0),
        link_credit: Some(10),
        incoming_window,
        ..flow()
    });
    for body in ["a", "b", "c", "d", "e", "f"] {
        driver.deliver(0, message(body));
    }
    driver.expects(["transfer body=a", "transfer body=b"]);
    let has_seen = |next_incoming_id| Flow {
        next_incoming_id: Some(next_incoming_id),
        incoming_window,
        ..flow()
    };
    driver.sends_frame(&has_seen(2));
    driver.expects(["transfer body=c", "transfer body=d"]);
    // The client has seen only one of them, so the window allows one more.
    driver.sends_frame(&has_seen(3));
    driver.expects(["transfer body=e"]);
    driver.sends_frame(&has_seen(3));
    driver.expects([]);
    driver.sends_frame(&has_seen(5));
    driver.expects(["transfer body=f"]);
}

#[test]
fn amqp_2_5_6_a_flow_before_our_begin_counts_from_the_first_transfer() {
    let mut driver = Driver::new().open(&open());
    let credit = Flow {
        next_incoming_id: None,
        incoming_window: 3,
        handle: Some(0),
        link_credit: Some(10),
        ..flow()
    };
    let attach = frame(0, &receives_from("orders", 0));
    driver.writes(&[frame(0, &begin()), attach, frame(0, &credit)].concat());
    driver.completes_all();
    driver.expects(["begin", "attach"]);
    for body in ["a", "b", "c", "d"] {
        driver.deliver(0, message(body));
    }
    driver.expects(["transfer body=a", "transfer body=b", "transfer body=c"]);
}

#[test]
fn amqp_2_8_10_sequence_numbers_wrap() {
    let mut driver = Driver::new().open(&open());
    let late = u32::MAX - 1;
    driver.sends_frame(&Begin {
        next_outgoing_id: late,
        ..begin()
    });
    let mut attach = sends_to("orders", 0);
    attach.initial_delivery_count = Some(late);
    driver.sends_frame(&attach);
    driver.completes_all();
    driver.expects([
        "begin",
        "attach",
        "flow next-incoming-id=4294967294 delivery-count=4294967294 link-credit=1000",
    ]);
    for id in 0..5 {
        driver.sends(&transfer(late.wrapping_add(id)), &text("x"));
    }
    driver.completes_all();
    driver.expects([
        "disposition first=4294967294 state=accepted",
        "disposition first=4294967295 state=accepted",
        "disposition first=0 state=accepted",
        "disposition first=1 state=accepted",
        "disposition first=2 state=accepted",
    ]);
    let (handle, echo) = (Some(0), true);
    driver.sends_frame(&Flow {
        handle,
        echo,
        next_outgoing_id: 3,
        ..flow()
    });
    driver.expects(["flow next-incoming-id=3 delivery-count=3 link-credit=995"]);
}

#[test]
fn amqp_2_5_6_a_flow_sets_the_next_incoming_id() {
    let mut driver = Driver::begun();
    driver.sends_frame(&Flow {
        next_outgoing_id: 100,
        echo: true,
        ..flow()
    });
    driver.expects(["flow next-incoming-id=100"]);
}

#[test]
fn amqp_2_7_4_echo_is_answered_without_echo() {
    let mut driver = Driver::receiving();
    driver.attach(&sends_to("orders", 1));
    let echo = true;
    driver.sends_frame(&Flow { echo, ..flow() });
    driver.expects(["flow !handle !delivery-count !link-credit !available !drain !echo"]);
    driver.deliver(0, message("x"));
    for (handle, state) in [
        (0, "flow handle=0 delivery-count=1 link-credit=9 !echo"),
        (1, "flow handle=1 delivery-count=0 link-credit=1000 !echo"),
    ] {
        driver.frames();
        driver.sends_frame(&Flow {
            echo,
            handle: Some(handle),
            ..flow()
        });
        driver.completes_all();
        driver.expects([state]);
    }
}

#[test]
fn amqp_2_7_2_a_handle_beyond_ours_closes() {
    let mut driver = Driver::begun();
    driver.sends_frame(&sends_to("orders", 65_536));
    driver.expects_close("amqp:connection:framing-error");
}

#[test]
fn amqp_2_7_2_no_more_links_than_the_client_has_handles() {
    let handle_max = Some(0);
    let one = Begin {
        handle_max,
        ..begin()
    };
    let mut driver = Driver::new().open(&open()).begin(&one);
    driver.attach(&sends_to("orders", 0));
    driver.sends_frame(&sends_to("orders", 1));
    driver.expects(["end error=amqp:not-allowed"]);
}

#[test]
fn a_continuation_without_a_first_transfer_does_not_end_the_session() {
    let mut driver = Driver::sending();
    driver.sends(&part(), &text("x"));
    driver.expects(["detach closed error=amqp:invalid-field"]);
}

#[test]
fn an_unsent_message_of_a_detached_link_leaves_no_gap_in_the_delivery_ids() {
    let mut driver = Driver::receiving();
    driver.attach(&receives_from("orders", 1));
    driver.grants(1, 10);
    driver.sends_frame(&Flow {
        incoming_window: 1,
        ..flow()
    });
    for (handle, body) in [(0, "a"), (1, "never"), (0, "b")] {
        driver.deliver(handle, message(body));
    }
    driver.sends_frame(&detach(1, true));
    driver.sends_frame(&flow());
    driver.expects([
        "transfer delivery-id=0 body=a",
        "transfer delivery-id=1 body=b",
    ]);
}

#[test]
fn amqp_2_6_2_a_message_for_a_detaching_link_does_not_reach_the_next_with_its_handle() {
    let mut driver = Driver::receiving();
    driver.attach(&receives_from("orders", 1));
    driver.grants(1, 10);
    driver.sends_frame(&Flow {
        incoming_window: 0,
        ..flow()
    });
    driver.deliver(0, message("waits"));
    driver.sends_frame(&detach(1, true));
    driver.deliver(1, message("crosses the detach"));
    driver.completes_all();
    driver.expects(["detach handle=1"]);
    driver.attach(&receives_from("invoices", 1));
    driver.sends_frame(&flow());
    driver.expects(["transfer handle=0 body=waits"]);
}
