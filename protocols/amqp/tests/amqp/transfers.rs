// SPDX-License-Identifier: Apache-2.0
//! Messages in one frame and in many.

use bytes::Bytes;
use hind_amqp::Options;
use hind_amqp::codec::{Attach, DeliveryState, Open, Role, TargetOrCoordinator, Transfer};
use hind_model::command::{Command, DownloadCommand, UploadCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::{DownloadId, LargeId};
use hind_model::message::{Kind, LargeBody, Message};

use crate::talk::{
    Talk, begin, detach, link, message, open, part, receives_from, sends_to, target, text, ticket,
    transfer,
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

fn body(talk: &mut Talk) -> String {
    let send = talk.asked_send();
    let body = send.message.body.inline().expect("in memory");
    String::from_utf8_lossy(body).into_owned()
}

#[test]
fn amqp_2_6_12_a_message_is_stored_then_accepted() {
    let mut talk = Talk::sending();
    talk.sends(&transfer(0), &text("hello"));
    let send = talk.asked_send();
    let body = send.message.body.inline().expect("in memory");
    assert_eq!(
        (&*send.message.address, &body[..]),
        ("orders", &b"hello"[..])
    );
    talk.hears([]);
    talk.done(send.ticket);
    talk.hears(["disposition role=receiver first=0 settled state=accepted"]);
    // The tag may be used again.
    talk.sends(&transfer(1), &text("again"));
    talk.agrees();
    talk.hears(["disposition first=1 settled state=accepted"]);
}

#[test]
fn amqp_3_2_a_settled_transfer_of_nothing_is_no_message() {
    let mut talk = Talk::sending();
    let settled = true;
    let nothing = Transfer {
        settled,
        ..transfer(0)
    };
    talk.sends(&nothing, &[]);
    assert!(
        !talk
            .asked()
            .iter()
            .any(|it| matches!(it, Command::Send(..)))
    );
    talk.sends(&transfer(1), &text("a message"));
    assert_eq!(body(&mut talk), "a message");
}

#[test]
fn amqp_2_6_12_a_settled_message_is_not_answered() {
    let mut talk = Talk::sending();
    let settled = true;
    talk.sends(
        &Transfer {
            settled,
            ..transfer(0)
        },
        &text("x"),
    );
    let send = talk.asked_send();
    assert_eq!(send.ticket, None);
    talk.hears([]);
}

#[test]
fn amqp_2_7_5_a_message_may_come_in_parts() {
    let mut talk = Talk::sending();
    let (one, two) = halves("a message");
    talk.sends(&first(0), &one);
    let more = MORE;
    talk.sends(&Transfer { more, ..part() }, &two[..1]);
    assert!(talk.asked_sends().is_empty());
    talk.sends(&part(), &two[1..]);
    let send = talk.asked_send();
    assert_eq!(send.message.body.len(), 9);
    talk.done(send.ticket);
    talk.hears(["disposition first=0 state=accepted"]);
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
        let mut talk = Talk::sending();
        talk.sends(&first(0), &text("x"));
        talk.sends(&other, &[]);
        talk.hears(["detach closed error=amqp:invalid-field"]);
        assert!(talk.asked_sends().is_empty());
    }
    // Whoever says the same again says nothing wrong.
    let mut talk = Talk::sending();
    talk.sends(&first(0), &text("x"));
    talk.sends(&transfer(0), &[]);
    talk.asked_send();
}

#[test]
fn amqp_2_7_5_the_first_transfer_says_id_and_tag() {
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
        let mut talk = Talk::sending();
        talk.sends(&lacking, &text("x"));
        talk.hears(["detach closed error=amqp:invalid-field"]);
    }
    let mut talk = Talk::sending();
    let unsaid = Transfer {
        message_format,
        ..transfer(0)
    };
    talk.sends(&unsaid, &text("x"));
    assert_eq!(body(&mut talk), "x");
}

#[test]
fn amqp_2_8_7_a_tag_has_at_most_32_octets() {
    for (length, is_taken) in [(32, true), (33, false)] {
        let mut talk = Talk::sending();
        let delivery_tag = Some(&[7; 33][..length]);
        talk.sends(
            &Transfer {
                delivery_tag,
                ..transfer(0)
            },
            &text("x"),
        );
        assert_eq!(talk.asked_sends().len(), usize::from(is_taken));
        assert_eq!(talk.said().len(), usize::from(!is_taken));
    }
}

#[test]
fn amqp_2_8_15_a_message_to_nowhere_lacks_a_precondition() {
    let to_anybody = TargetOrCoordinator::Target(Box::new(target()));
    let mut talk = Talk::begun();
    talk.attach(&Attach {
        target: Some(to_anybody),
        initial_delivery_count: Some(0),
        ..link(Role::Sender, 0)
    });
    talk.sends(&transfer(0), &text("x"));
    talk.hears(["disposition settled state=rejected(amqp:precondition-failed[delivery-tag:tag])"]);
    let to_orders = b"\0\x53\x73\xc0\x0b\x03\x40\x40\xa1\x06orders";
    talk.sends(&transfer(1), &[to_orders, &text("x")[..]].concat());
    assert_eq!(&*talk.asked_send().message.address, "orders");
}

#[test]
fn amqp_2_8_18_what_can_neither_be_held_nor_filed_is_too_long() {
    let options = Options {
        large_message_bytes_min: None,
        small_message_bytes_max: 1_000,
        ..Options::default()
    };
    let mut talk = Talk::with(options).open(&open()).begin(&begin());
    talk.attach(&sends_to("orders", 0));
    talk.sends(&first(0), &text(&"x".repeat(900)));
    talk.sends(&part(), &[0; 100]);
    talk.hears(["detach closed error=amqp:link:message-size-exceeded"]);
    assert!(talk.asked_sends().is_empty());
    // So are messages on several links together; what has come or been given up does not count.
    talk.attach(&sends_to("orders", 1));
    talk.attach(&sends_to("orders", 2));
    let on = |handle, transfer| Transfer { handle, ..transfer };
    talk.sends(&on(1, first(1)), &text(&"x".repeat(900)));
    talk.sends(&on(2, first(2)), &[0; 100]);
    talk.hears(["detach handle=2 closed error=amqp:link:message-size-exceeded"]);
    talk.sends(&on(1, part()), &[]);
    assert_eq!(talk.asked_sends().len(), 1);
}

#[test]
fn amqp_2_7_5_one_settled_part_settles_the_message() {
    for (one, two, is_answered) in [
        (true, false, false),
        (false, true, false),
        (false, false, true),
    ] {
        let mut talk = Talk::sending();
        let settled = one;
        talk.sends(
            &Transfer {
                settled,
                ..first(0)
            },
            &text("x"),
        );
        let settled = two;
        talk.sends(&Transfer { settled, ..part() }, &[]);
        let send = talk.asked_send();
        assert_eq!(send.ticket.is_some(), is_answered);
    }
}

#[test]
fn amqp_2_6_14_the_parts_of_two_links_may_alternate() {
    let mut talk = Talk::sending();
    talk.attach(&sends_to("others", 1));
    let ((a, b), (c, d)) = (halves("to orders"), halves("to others"));
    let handle = 1;
    talk.sends(&first(0), &a);
    talk.sends(&Transfer { handle, ..first(1) }, &c);
    talk.sends(&part(), &b);
    assert_eq!(body(&mut talk), "to orders");
    talk.sends(&Transfer { handle, ..part() }, &d);
    assert_eq!(body(&mut talk), "to others");
}

#[test]
fn amqp_2_7_5_an_aborted_message_is_discarded() {
    for more in [false, true] {
        let mut talk = Talk::sending();
        let aborted = true;
        let abort = Transfer {
            more,
            aborted,
            ..part()
        };
        talk.sends(&first(0), &text("gone"));
        talk.sends(&abort, &text("gone as well"));
        talk.sends(&transfer(1), &text("next"));
        assert_eq!(body(&mut talk), "next");
        talk.hears([]);
    }
}

#[test]
fn amqp_2_8_11_another_message_format_is_rejected() {
    let message_format = Some(0x0100_0000);
    let other = Transfer {
        message_format,
        ..transfer(0)
    };
    let mut talk = Talk::sending();
    talk.sends(&other, b"whatever that is");
    let more = MORE;
    talk.sends(
        &Transfer {
            more,
            delivery_id: Some(1),
            ..other.clone()
        },
        b"whatever",
    );
    talk.sends(&part(), b" that is");
    talk.hears([
        "disposition first=0 settled state=rejected(amqp:not-implemented)",
        "disposition first=1 settled state=rejected(amqp:not-implemented)",
    ]);
    let settled = true;
    talk.sends(
        &Transfer {
            settled,
            delivery_id: Some(2),
            ..other
        },
        b"whatever",
    );
    talk.hears(["detach closed error=amqp:not-implemented"]);
    assert!(talk.asked_sends().is_empty());
}

#[test]
fn amqp_2_8_15_a_full_address_rejects() {
    let full = || Refusal::AddressFull("orders".into());
    let mut talk = Talk::sending();
    talk.sends(&transfer(0), &text("x"));
    let send = talk.asked_send();
    talk.refuse(send.ticket, full());
    talk.hears([
        "flow drain",
        "disposition settled state=rejected(amqp:resource-limit-exceeded)",
    ]);

    let parameters = [
        ("amqpUseModifiedForTransientDeliveryErrors", "true"),
        ("amqpDrainOnTransientDeliveryErrors", "false"),
    ];
    let options = Options::parse(parameters).expect("valid parameters");
    let mut talk = Talk::with(options).open(&open()).begin(&begin());
    talk.attach(&sends_to("orders", 0));
    talk.sends(&transfer(0), &text("x"));
    let send = talk.asked_send();
    talk.refuse(send.ticket, full());
    talk.hears(["disposition settled state=modified(delivery-failed)"]);
}

#[test]
fn amqp_3_2_a_message_that_cannot_be_read_is_rejected() {
    let mut out_of_order = text("x");
    out_of_order.extend([0, 0x53, 0x70, 0x45]);
    for (id, payload) in [&b"no section"[..], &out_of_order, &text("x")[..4]]
        .iter()
        .enumerate()
    {
        let mut talk = Talk::sending();
        let id = id as u32;
        talk.sends(&transfer(id), payload);
        talk.hears(["disposition settled state=rejected(amqp:decode-error)"]);
        let settled = true;
        talk.sends(
            &Transfer {
                settled,
                ..transfer(id + 1)
            },
            payload,
        );
        talk.hears(["detach closed error=amqp:decode-error"]);
        assert!(talk.asked_sends().is_empty());
    }
}

#[test]
fn amqp_2_6_13_a_resumed_delivery_that_we_do_not_know_is_ignored() {
    let tag_without_state = [0xa0, 3, b't', b'a', b'g', 0x40];
    let unsettled = Some(crate::talk::map(1, &tag_without_state));
    let mut talk = Talk::begun();
    talk.says(&Attach {
        unsettled,
        ..sends_to("orders", 0)
    });
    talk.agrees();
    talk.hears(["attach !unsettled", "flow"]);
    let resume = true;
    talk.sends(
        &Transfer {
            resume,
            ..transfer(0)
        },
        &text("old"),
    );
    talk.sends(&Transfer { resume, ..first(1) }, &text("old, too"));
    talk.sends(&part(), &[]);
    talk.hears([]);
    talk.sends(&transfer(2), &text("anew"));
    assert_eq!(body(&mut talk), "anew");
}

#[test]
fn amqp_2_6_14_a_large_message_goes_out_in_parts() {
    let small = Open {
        max_frame_size: Some(512),
        ..open()
    };
    let mut talk = Talk::new().open(&small).begin(&begin());
    for handle in [0, 1] {
        talk.attach(&receives_from("orders", handle));
    }
    talk.gives(0, 10);
    talk.gives(1, 10);
    talk.deliver(1, message("before"));
    talk.deliver(0, message(&"x".repeat(1_000)));
    talk.deliver(1, message("behind"));
    talk.hears([
        "transfer handle=1 delivery-id=0 delivery-tag=00000000 message-format=0 !more",
        "transfer handle=0 delivery-id=1 delivery-tag=00000001 message-format=0 more",
        "transfer handle=0 !delivery-id !delivery-tag !message-format more",
        "transfer handle=0 !more",
        "transfer handle=1 delivery-id=2 delivery-tag=00000002",
    ]);
}

#[test]
fn a_long_body_goes_to_a_file_as_it_comes() {
    let mut talk = Talk::sending();
    let payload = text(&"x".repeat(200_000));
    let (one, two) = payload.split_at(110_000);
    talk.sends(&first(0), one);
    let commands = talk.asked();
    let is_begun = matches!(
        commands[..],
        [
            Command::Upload(_, UploadCommand::Begin(_)),
            Command::Upload(_, UploadCommand::Append(_)),
        ]
    );
    assert!(is_begun, "{commands:?}");
    talk.sends(&part(), two);
    let commands = talk.asked();
    assert!(matches!(
        &commands[0],
        Command::Upload(_, UploadCommand::Append(_))
    ));
    talk.done(ticket(&commands[1]));
    let send = talk.asked_send();
    assert!(send.upload.is_some());
    talk.done(send.ticket);
    talk.hears(["disposition first=0 state=accepted"]);
    // A client that goes in the middle leaves nothing on the disk.
    talk.sends(&first(1), one);
    talk.asked();
    talk.says(&detach(0, true));
    assert_eq!(
        talk.asked(),
        [Command::Upload(
            hind_model::id::UploadId(2),
            UploadCommand::Abort
        )]
    );
}

#[test]
fn a_long_message_that_is_refused_as_it_ends_leaves_its_link_alone() {
    let mut talk = Talk::sending();
    let payload = text(&"x".repeat(200_000));
    let (one, two) = payload.split_at(110_000);
    talk.sends(&first(0), one);
    let commands = talk.asked();
    let Command::Upload(_, UploadCommand::Begin(begin)) = &commands[0] else {
        panic!("{commands:?}");
    };
    talk.sends(&part(), two);
    let end = ticket(&talk.asked()[1]);
    talk.refuse(begin.ticket, Refusal::AddressFull("orders".into()));
    talk.hears([
        "flow drain",
        "disposition first=0 settled state=rejected(amqp:resource-limit-exceeded)",
    ]);
    talk.asked();
    talk.sends(&transfer(1), &text("next"));
    assert!(talk.asked().is_empty(), "the engine has yet to answer");
    talk.refuse(end, Refusal::Unknown("upload"));
    assert_eq!(body(&mut talk), "next");
    talk.hears([]);
}

#[test]
fn amqp_2_6_12_a_message_has_its_outcome_even_if_its_link_is_gone() {
    let mut talk = Talk::sending();
    talk.sends(&transfer(0), &text("one"));
    talk.sends(&transfer(1), &text("two"));
    let sends = talk.asked_sends();
    talk.says(&detach(0, true));
    talk.hears(["detach handle=0"]);
    talk.attach(&sends_to("invoices", 0));
    talk.done(sends[0].ticket);
    talk.refuse(sends[1].ticket, Refusal::AddressFull("orders".into()));
    talk.hears([
        "disposition first=0 settled state=accepted",
        "disposition first=1 settled state=rejected(amqp:resource-limit-exceeded)",
    ]);
}

#[test]
fn a_body_in_a_file_goes_out_as_it_is_read() {
    let (id, size) = (LargeId(1), 6);
    let large = Message::new("orders".into(), Kind::Bytes, LargeBody { id, size });
    let mut talk = Talk::receiving();
    talk.deliver(0, large);
    talk.deliver(0, message("behind"));
    let windows = talk.asked().into_iter();
    let next = windows.filter(|it| matches!(it, Command::Download(_, DownloadCommand::Next)));
    assert_eq!(next.count(), 2);
    let window = |window| Event::Window(DownloadId(1), Bytes::from_static(window));
    talk.said();
    talk.tell(window(b"abc"));
    talk.tell(window(b"def"));
    let said = talk.said();
    let payload: Vec<_> = said.iter().flat_map(|said| said.payload.to_vec()).collect();
    assert!(payload.windows(6).any(|six| six == b"abcdef"));
    assert!(
        said.last()
            .is_some_and(|last| last.is("transfer delivery-id=1 body=behind"))
    );
}

#[test]
fn what_is_refused_is_refused_once_however_many_parts_follow() {
    let txn_id = &[7; 8];
    let outcome = None;
    let state = Some(DeliveryState::Transactional { txn_id, outcome });
    let mut talk = Talk::sending();
    talk.sends(&Transfer { state, ..first(0) }, &text("x"));
    talk.sends(&part(), &[]);
    talk.hears(["disposition first=0 state=rejected(amqp:transaction:unknown-id)"]);
    talk.sends(&transfer(1), &text("next"));
    assert_eq!(body(&mut talk), "next");
}
