// SPDX-License-Identifier: Apache-2.0
//! Messages in one transfer and in several.

use bytes::Bytes;
use hind_amqp::Options;
use hind_amqp::codec::{Attach, DeliveryState, Open, Role, TargetOrCoordinator, Transfer};
use hind_model::command::{Command, DownloadCommand, UploadCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{DownloadId, LargeId};
use hind_model::message::{Kind, LargeBody, Message};

use crate::driver::{
    Driver, begin, detach, link, message, open, part, receives_from, sends_to, target, text,
    ticket, transfer,
};

const MORE: bool = true;

/// A message in two parts.
fn halves(body: &str) -> (Vec<u8>, Vec<u8>) {
    let mut first = text(body);
    let second = first.split_off(first.len() / 2);
    (first, second)
}

fn first(id: u32) -> Transfer<'static> {
    let more = MORE;
    Transfer {
        more,
        ..transfer(id)
    }
}

fn body(driver: &mut Driver) -> String {
    let send = driver.submitted_send();
    let body = send.message.body.inline().expect("in memory");
    String::from_utf8_lossy(body).into_owned()
}

#[test]
fn amqp_2_6_12_a_message_is_stored_then_accepted() {
    let mut driver = Driver::sending();
    driver.sends(&transfer(0), &text("hello"));
    let send = driver.submitted_send();
    let body = send.message.body.inline().expect("in memory");
    assert_eq!(
        (&*send.message.address, &body[..]),
        ("orders", &b"hello"[..])
    );
    driver.expects([]);
    driver.done(send.ticket);
    driver.expects(["disposition role=receiver first=0 settled state=accepted"]);
    // The tag may be used again.
    driver.sends(&transfer(1), &text("again"));
    driver.completes_all();
    driver.expects(["disposition first=1 settled state=accepted"]);
}

#[test]
fn amqp_3_2_a_settled_transfer_of_nothing_is_no_message() {
    let mut driver = Driver::sending();
    let settled = true;
    let nothing = Transfer {
        settled,
        ..transfer(0)
    };
    driver.sends(&nothing, &[]);
    assert!(
        !driver
            .asked()
            .iter()
            .any(|it| matches!(it, Command::Send(..)))
    );
    driver.sends(&transfer(1), &text("a message"));
    assert_eq!(body(&mut driver), "a message");
}

#[test]
fn amqp_2_6_12_a_settled_message_is_not_answered() {
    let mut driver = Driver::sending();
    let settled = true;
    driver.sends(
        &Transfer {
            settled,
            ..transfer(0)
        },
        &text("x"),
    );
    let send = driver.submitted_send();
    assert_eq!(send.ticket, None);
    driver.expects([]);
}

#[test]
fn amqp_2_7_5_a_message_may_come_in_parts() {
    let mut driver = Driver::sending();
    let (one, two) = halves("a message");
    driver.sends(&first(0), &one);
    let more = MORE;
    driver.sends(&Transfer { more, ..part() }, &two[..1]);
    assert!(driver.submitted_sends().is_empty());
    driver.sends(&part(), &two[1..]);
    let send = driver.submitted_send();
    assert_eq!(send.message.body.len(), 9);
    driver.done(send.ticket);
    driver.expects(["disposition first=0 state=accepted"]);
}

#[test]
fn amqp_2_7_5_the_parts_of_a_message_agree() {
    let (delivery_id, delivery_tag, message_format) = (Some(1), Some(&b"other"[..]), Some(1));
    for other in [
        Transfer {
            delivery_id,
            ..part()
        },
        Transfer {
            delivery_tag,
            ..part()
        },
        Transfer {
            message_format,
            ..part()
        },
    ] {
        let mut driver = Driver::sending();
        driver.sends(&first(0), &text("x"));
        driver.sends(&other, &[]);
        driver.expects(["detach closed error=amqp:invalid-field"]);
        assert!(driver.submitted_sends().is_empty());
    }
    // Later transfers may repeat the fields of the first.
    let mut driver = Driver::sending();
    driver.sends(&first(0), &text("x"));
    driver.sends(&transfer(0), &[]);
    driver.submitted_send();
}

#[test]
fn amqp_2_7_5_the_first_transfer_must_have_id_and_tag() {
    let (delivery_id, delivery_tag, message_format) = (None, None, None);
    for lacking in [
        Transfer {
            delivery_id,
            ..transfer(0)
        },
        Transfer {
            delivery_tag,
            ..transfer(0)
        },
    ] {
        let mut driver = Driver::sending();
        driver.sends(&lacking, &text("x"));
        driver.expects(["detach closed error=amqp:invalid-field"]);
    }
    let mut driver = Driver::sending();
    let omitted = Transfer {
        message_format,
        ..transfer(0)
    };
    driver.sends(&omitted, &text("x"));
    assert_eq!(body(&mut driver), "x");
}

#[test]
fn amqp_2_8_7_a_tag_has_at_most_32_octets() {
    for (length, is_taken) in [(32, true), (33, false)] {
        let mut driver = Driver::sending();
        let delivery_tag = Some(&[7; 33][..length]);
        driver.sends(
            &Transfer {
                delivery_tag,
                ..transfer(0)
            },
            &text("x"),
        );
        assert_eq!(driver.submitted_sends().len(), usize::from(is_taken));
        assert_eq!(driver.frames().len(), usize::from(!is_taken));
    }
}

#[test]
fn amqp_2_8_15_a_relayed_message_without_to_fails_a_precondition() {
    let anonymous = TargetOrCoordinator::Target(Box::new(target()));
    let mut driver = Driver::begun();
    driver.attach(&Attach {
        target: Some(anonymous),
        initial_delivery_count: Some(0),
        ..link(Role::Sender, 0)
    });
    driver.sends(&transfer(0), &text("x"));
    driver.expects([
        "disposition settled state=rejected(amqp:precondition-failed[delivery-tag:tag])",
    ]);
    let to_orders = b"\0\x53\x73\xc0\x0b\x03\x40\x40\xa1\x06orders";
    driver.sends(&transfer(1), &[to_orders, &text("x")[..]].concat());
    assert_eq!(&*driver.submitted_send().message.address, "orders");
}

#[test]
fn amqp_2_8_18_a_message_that_fits_neither_memory_nor_a_file_detaches() {
    let options = Options {
        large_message_bytes_min: None,
        small_message_bytes_max: 1_000,
        ..Options::default()
    };
    let mut driver = Driver::with(options).open(&open()).begin(&begin());
    driver.attach(&sends_to("orders", 0));
    driver.sends(&first(0), &text(&"x".repeat(900)));
    driver.sends(&part(), &[0; 100]);
    driver.expects(["detach closed error=amqp:link:message-size-exceeded"]);
    assert!(driver.submitted_sends().is_empty());
    // The limit covers all links together; complete and aborted messages do not count.
    driver.attach(&sends_to("orders", 1));
    driver.attach(&sends_to("orders", 2));
    let on = |handle, transfer| Transfer { handle, ..transfer };
    driver.sends(&on(1, first(1)), &text(&"x".repeat(900)));
    driver.sends(&on(2, first(2)), &[0; 100]);
    driver.expects(["detach handle=2 closed error=amqp:link:message-size-exceeded"]);
    driver.sends(&on(1, part()), &[]);
    assert_eq!(driver.submitted_sends().len(), 1);
}

#[test]
fn amqp_2_7_5_one_settled_part_settles_the_message() {
    for (one, two, is_answered) in [
        (true, false, false),
        (false, true, false),
        (false, false, true),
    ] {
        let mut driver = Driver::sending();
        let settled = one;
        driver.sends(
            &Transfer {
                settled,
                ..first(0)
            },
            &text("x"),
        );
        let settled = two;
        driver.sends(&Transfer { settled, ..part() }, &[]);
        let send = driver.submitted_send();
        assert_eq!(send.ticket.is_some(), is_answered);
    }
}

#[test]
fn amqp_2_6_14_the_parts_of_two_links_may_alternate() {
    let mut driver = Driver::sending();
    driver.attach(&sends_to("others", 1));
    let ((a, b), (c, d)) = (halves("to orders"), halves("to others"));
    let handle = 1;
    driver.sends(&first(0), &a);
    driver.sends(&Transfer { handle, ..first(1) }, &c);
    driver.sends(&part(), &b);
    assert_eq!(body(&mut driver), "to orders");
    driver.sends(&Transfer { handle, ..part() }, &d);
    assert_eq!(body(&mut driver), "to others");
}

#[test]
fn amqp_2_7_5_an_aborted_message_is_discarded() {
    for more in [false, true] {
        let mut driver = Driver::sending();
        let aborted = true;
        let abort = Transfer {
            more,
            aborted,
            ..part()
        };
        driver.sends(&first(0), &text("gone"));
        driver.sends(&abort, &text("gone as well"));
        driver.sends(&transfer(1), &text("next"));
        assert_eq!(body(&mut driver), "next");
        driver.expects([]);
    }
}

#[test]
fn amqp_2_8_11_another_message_format_is_rejected() {
    let message_format = Some(0x0100_0000);
    let other = Transfer {
        message_format,
        ..transfer(0)
    };
    let mut driver = Driver::sending();
    driver.sends(&other, b"whatever that is");
    let more = MORE;
    driver.sends(
        &Transfer {
            more,
            delivery_id: Some(1),
            ..other.clone()
        },
        b"whatever",
    );
    driver.sends(&part(), b" that is");
    driver.expects([
        "disposition first=0 settled state=rejected(amqp:not-implemented)",
        "disposition first=1 settled state=rejected(amqp:not-implemented)",
    ]);
    let settled = true;
    driver.sends(
        &Transfer {
            settled,
            delivery_id: Some(2),
            ..other
        },
        b"whatever",
    );
    driver.expects(["detach closed error=amqp:not-implemented"]);
    assert!(driver.submitted_sends().is_empty());
}

#[test]
fn amqp_2_8_15_a_full_address_rejects() {
    let full = || Refusal::AddressFull("orders".into());
    let mut driver = Driver::sending();
    driver.sends(&transfer(0), &text("x"));
    let send = driver.submitted_send();
    driver.refuse(send.ticket, full());
    driver.expects([
        "flow drain",
        "disposition settled state=rejected(amqp:resource-limit-exceeded)",
    ]);

    let parameters = [
        ("amqpUseModifiedForTransientDeliveryErrors", "true"),
        ("amqpDrainOnTransientDeliveryErrors", "false"),
    ];
    let options = Options::parse(parameters).expect("valid parameters");
    let mut driver = Driver::with(options).open(&open()).begin(&begin());
    driver.attach(&sends_to("orders", 0));
    driver.sends(&transfer(0), &text("x"));
    let send = driver.submitted_send();
    driver.refuse(send.ticket, full());
    driver.expects(["disposition settled state=modified(delivery-failed)"]);
}

#[test]
fn amqp_3_2_a_message_that_cannot_be_read_is_rejected() {
    let mut out_of_order = text("x");
    out_of_order.extend([0, 0x53, 0x70, 0x45]);
    for (id, payload) in [&b"no section"[..], &out_of_order, &text("x")[..4]]
        .iter()
        .enumerate()
    {
        let mut driver = Driver::sending();
        let id = id as u32;
        driver.sends(&transfer(id), payload);
        driver.expects(["disposition settled state=rejected(amqp:decode-error)"]);
        let settled = true;
        driver.sends(
            &Transfer {
                settled,
                ..transfer(id + 1)
            },
            payload,
        );
        driver.expects(["detach closed error=amqp:decode-error"]);
        assert!(driver.submitted_sends().is_empty());
    }
}

#[test]
fn amqp_2_6_13_a_resumed_delivery_that_we_do_not_know_is_ignored() {
    let tag_without_state = [0xa0, 3, b't', b'a', b'g', 0x40];
    let unsettled = Some(crate::driver::map(1, &tag_without_state));
    let mut driver = Driver::begun();
    driver.sends_frame(&Attach {
        unsettled,
        ..sends_to("orders", 0)
    });
    driver.completes_all();
    driver.expects(["attach !unsettled", "flow"]);
    let resume = true;
    driver.sends(
        &Transfer {
            resume,
            ..transfer(0)
        },
        &text("old"),
    );
    driver.sends(&Transfer { resume, ..first(1) }, &text("old, too"));
    driver.sends(&part(), &[]);
    driver.expects([]);
    driver.sends(&transfer(2), &text("anew"));
    assert_eq!(body(&mut driver), "anew");
}

#[test]
fn amqp_2_6_14_a_large_message_goes_out_in_parts() {
    let small = Open {
        max_frame_size: Some(512),
        ..open()
    };
    let mut driver = Driver::new().open(&small).begin(&begin());
    for handle in [0, 1] {
        driver.attach(&receives_from("orders", handle));
    }
    driver.grants(0, 10);
    driver.grants(1, 10);
    driver.deliver(1, message("before"));
    driver.deliver(0, message(&"x".repeat(1_000)));
    driver.deliver(1, message("behind"));
    driver.expects([
        "transfer handle=1 delivery-id=0 delivery-tag=00000000 message-format=0 !more",
        "transfer handle=0 delivery-id=1 delivery-tag=00000001 message-format=0 more",
        "transfer handle=0 !delivery-id !delivery-tag !message-format more",
        "transfer handle=0 !more",
        "transfer handle=1 delivery-id=2 delivery-tag=00000002",
    ]);
}

#[test]
fn a_long_body_goes_to_a_file_as_it_comes() {
    let mut driver = Driver::sending();
    let payload = text(&"x".repeat(200_000));
    let (one, two) = payload.split_at(110_000);
    driver.sends(&first(0), one);
    let commands = driver.asked();
    let is_begun = matches!(
        commands[..],
        [
            Command::Upload(_, UploadCommand::Begin(_)),
            Command::Upload(_, UploadCommand::Append(_)),
        ]
    );
    assert!(is_begun, "{commands:?}");
    driver.sends(&part(), two);
    let commands = driver.asked();
    assert!(matches!(
        &commands[0],
        Command::Upload(_, UploadCommand::Append(_))
    ));
    driver.done(ticket(&commands[1]));
    let send = driver.submitted_send();
    assert!(send.upload.is_some());
    driver.done(send.ticket);
    driver.expects(["disposition first=0 state=accepted"]);
    // A client that detaches in mid-message leaves no file behind.
    driver.sends(&first(1), one);
    driver.asked();
    driver.sends_frame(&detach(0, true));
    assert_eq!(
        driver.asked(),
        [Command::Upload(
            hind_model::id::UploadId(2),
            UploadCommand::Abort
        )]
    );
}

#[test]
fn a_long_message_that_is_refused_as_it_ends_leaves_its_link_alone() {
    let mut driver = Driver::sending();
    let payload = text(&"x".repeat(200_000));
    let (one, two) = payload.split_at(110_000);
    driver.sends(&first(0), one);
    let commands = driver.asked();
    let Command::Upload(_, UploadCommand::Begin(begin)) = &commands[0] else {
        panic!("{commands:?}");
    };
    driver.sends(&part(), two);
    let end = ticket(&driver.asked()[1]);
    driver.refuse(begin.ticket, Refusal::AddressFull("orders".into()));
    driver.expects([
        "flow drain",
        "disposition first=0 settled state=rejected(amqp:resource-limit-exceeded)",
    ]);
    driver.asked();
    driver.sends(&transfer(1), &text("next"));
    assert!(driver.asked().is_empty(), "the engine has yet to answer");
    driver.refuse(end, Refusal::Unknown("upload"));
    assert_eq!(body(&mut driver), "next");
    driver.expects([]);
}

#[test]
fn amqp_2_6_12_a_message_has_its_outcome_even_if_its_link_is_gone() {
    let mut driver = Driver::sending();
    driver.sends(&transfer(0), &text("one"));
    driver.sends(&transfer(1), &text("two"));
    let sends = driver.submitted_sends();
    driver.sends_frame(&detach(0, true));
    driver.expects(["detach handle=0"]);
    driver.attach(&sends_to("invoices", 0));
    driver.done(sends[0].ticket);
    driver.refuse(sends[1].ticket, Refusal::AddressFull("orders".into()));
    driver.expects([
        "disposition first=0 settled state=accepted",
        "disposition first=1 settled state=rejected(amqp:resource-limit-exceeded)",
    ]);
}

#[test]
fn a_body_in_a_file_goes_out_as_it_is_read() {
    let (id, size) = (LargeId(1), 6);
    let large = Message::new("orders".into(), Kind::Bytes, LargeBody { id, size });
    let mut driver = Driver::receiving();
    driver.deliver(0, large);
    driver.deliver(0, message("behind"));
    let windows = driver.asked().into_iter();
    let next = windows.filter(|it| matches!(it, Command::Download(_, DownloadCommand::Next)));
    assert_eq!(next.count(), 2);
    let window = |window| Event::Window(DownloadId(1), Bytes::from_static(window));
    driver.frames();
    driver.notify(window(b"abc"));
    driver.notify(window(b"def"));
    let output = driver.frames();
    let payload: Vec<_> = output
        .iter()
        .flat_map(|output| output.payload.to_vec())
        .collect();
    assert!(payload.windows(6).any(|six| six == b"abcdef"));
    assert!(
        output
            .last()
            .is_some_and(|last| last.is("transfer delivery-id=1 body=behind"))
    );
}

#[test]
fn a_refused_message_is_rejected_once_however_many_transfers_follow() {
    let txn_id = &[7; 8];
    let outcome = None;
    let state = Some(DeliveryState::Transactional { txn_id, outcome });
    let mut driver = Driver::sending();
    driver.sends(&Transfer { state, ..first(0) }, &text("x"));
    driver.sends(&part(), &[]);
    driver.expects(["disposition first=0 state=rejected(amqp:transaction:unknown-id)"]);
    driver.sends(&transfer(1), &text("next"));
    assert_eq!(body(&mut driver), "next");
}
