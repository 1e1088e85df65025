// SPDX-License-Identifier: Apache-2.0
//! From the protocol header to the close of a connection.

use std::sync::Arc;
use std::time::Duration;

use hind_amqp::Options;
use hind_amqp::codec::{
    Begin, Close, Flow, Frame, FrameKind, Open, ProtocolHeader, ProtocolId, Symbols,
};
use hind_model::command::{Command, SessionCommand};
use hind_model::event::{Event, Refusal};
use hind_model::id::ConsumerId;
use hind_model::protocol::Close as Closing;
use hind_model::topology::Topology;

use crate::driver::{
    Driver, begin, flow, frame, message, open, receives_from, sends_to, text, transfer, transferred,
};

const CLOSE: Close<'_> = Close { error: None };

fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A connection that has received these bytes instead of an open frame.
fn refused_before_open(bytes: &[u8]) -> Driver {
    let mut driver = Driver::new().authenticated();
    driver.writes(bytes);
    driver
}

#[test]
fn amqp_2_2_a_header_is_answered_with_the_same() {
    let mut driver = Driver::new();
    driver.expects([]);
    driver.writes(b"AMQP\0\x01\0");
    driver.expects([]);
    driver.writes(b"\0");
    driver.accept_login();
    driver.expects(["AMQP 0 1.0.0"]);
}

#[test]
fn amqp_2_2_another_header_is_answered_with_ours_and_closed() {
    for header in [
        &b"AMQP\0\x01\x01\0"[..],
        b"AMQP\0\0\x09\x01",
        b"AMQP\x01\x01\0\0",
        b"HTTP/1.1",
        b"GET",
    ] {
        let mut driver = Driver::new();
        driver.writes(header);
        driver.expects(["AMQP 0 1.0.0"]);
        assert!(driver.violation.is_some(), "{header:?}");
    }
}

#[test]
fn amqp_2_2_a_client_that_must_log_in_gets_the_sasl_header() {
    let mut driver = Driver::new();
    driver.header(ProtocolId::Amqp);
    let (user, subject) = (None, None);
    let ticket = Some(driver.login().ticket);
    driver.refuse(ticket, Refusal::NotAuthenticated { user, subject });
    driver.expects(["AMQP 3 1.0.0"]);
    assert!(matches!(driver.close, Some(Closing::Refused(_))));

    let mut driver = Driver::new();
    driver.header(ProtocolId::Tls);
    driver.expects(["AMQP 3 1.0.0"]);
    assert!(matches!(driver.close, Some(Closing::Refused(_))));
}

#[test]
fn amqp_2_3_1_a_broken_frame_head_closes() {
    for head in [
        [0, 0, 0, 7, 2, 0, 0, 0],
        [0, 0, 0, 8, 1, 0, 0, 0],
        [0, 0, 0, 8, 3, 0, 0, 0],
        [0, 0, 0, 8, 2, 2, 0, 0],
        [0, 0, 0, 8, 2, 1, 0, 0],
    ] {
        refused_before_open(&head).expects_close("amqp:connection:framing-error");
        let mut driver = Driver::begun();
        driver.writes(&head);
        driver.expects_close("amqp:connection:framing-error");
    }
}

#[test]
fn amqp_2_3_2_a_frame_begins_with_a_performative() {
    for body in [&[0, 0x53, 0x99, 0x45][..], &[0x45], &[0, 0x53, 0x41, 0x45]] {
        let mut driver = Driver::begun();
        let mut out = bytes::BytesMut::new();
        Frame::write(FrameKind::Amqp, 0, &mut out, |out| {
            out.extend_from_slice(body)
        });
        driver.writes(&out);
        driver.expects_close("amqp:connection:framing-error");
    }
}

#[test]
fn amqp_2_8_15_a_malformed_performative_closes() {
    let mut cut_off = frame(1, &begin());
    cut_off.truncate(cut_off.len() - 3);
    cut_off[3] -= 3;
    let no_windows = [
        0, 0, 0, 16, 2, 0, 0, 1, 0, 0x53, 0x11, 0xc0, 3, 2, 0x40, 0x43,
    ];
    for (bytes, condition) in [
        (&cut_off[..], "amqp:decode-error"),
        (&no_windows, "amqp:invalid-field"),
    ] {
        let mut driver = Driver::begun();
        driver.writes(bytes);
        driver.expects_close(condition);
    }
}

#[test]
fn amqp_2_4_1_open_is_answered_with_open() {
    let mut driver = Driver::new().authenticated();
    driver.sends_frame(&open());
    driver.expects([]);
    driver.completes_all();
    driver.expects([
        "open channel=0 container-id=node max-frame-size=131072 channel-max=65535 idle-time-out=30000 \
            offered-capabilities=[sole-connection-for-container,DELAYED_DELIVERY,SHARED-SUBS,ANONYMOUS-RELAY]",
    ]);
}

#[test]
fn amqp_2_4_1_the_first_frame_is_open() {
    let mut driver = refused_before_open(&frame(0, &begin()));
    assert!(driver.asked().is_empty());
    driver.expects(["open", "close channel=0 error=amqp:illegal-state"]);
}

#[test]
fn amqp_2_4_6_a_second_open_closes() {
    let mut driver = Driver::new().open(&open());
    driver.sends_frame(&open());
    driver.expects_close("amqp:illegal-state");
}

#[test]
fn amqp_2_4_1_our_open_fits_into_the_frames_of_the_client() {
    let backup = format!("{}.example:61616", "a-long-name.".repeat(15));
    let topology = Topology {
        is_here: true,
        backup: Some(backup.into()),
        ..Topology::default()
    };
    for (max_frame_size, has_room) in [(None, true), (Some(512), false)] {
        let mut driver = Driver::new();
        driver.notify(Event::Topology(Arc::new(topology.clone())));
        let mut driver = driver.authenticated();
        driver.sends_frame(&Open {
            max_frame_size,
            ..open()
        });
        driver.completes_all();
        let opened = driver.only_frame();
        assert_eq!(opened.get("properties").is_some(), has_room, "{opened}");
        let length = opened.to_string().len();
        assert!(has_room || length < 512, "{length}");
    }
}

#[test]
fn amqp_2_7_1_an_open_with_a_container_id_alone_is_enough() {
    let mut driver = Driver::new().open(&open());
    driver.sends_frame_on(65_535, &begin());
    driver.expects(["begin remote-channel=65535"]);
    driver.sends_frame_on(65_535, &receives_from("orders", 0));
    driver.completes_all();
    driver.expects(["attach"]);
    let credit = Flow {
        handle: Some(0),
        link_credit: Some(1),
        ..flow()
    };
    driver.sends_frame_on(65_535, &credit);
    // One frame, whatever the length of the message, and no heartbeats.
    driver.deliver(0, message(&"x".repeat(1_000_000)));
    driver.expects(["transfer !more"]);
    driver.sends_frame_on(65_535, &flow());
    driver.passes(millis(59_000));
    driver.expects([]);
}

#[test]
fn amqp_2_4_2_pipelined_frames_are_answered_in_order() {
    let mut driver = Driver::new();
    let header = ProtocolHeader(ProtocolId::Amqp).bytes();
    let frames = [
        header.to_vec(),
        frame(0, &open()),
        frame(0, &begin()),
        frame(0, &sends_to("orders", 0)),
    ];
    driver.writes(&frames.concat());
    driver.accept_login();
    driver.completes_all();
    driver.expects(["AMQP 0 1.0.0", "open", "begin", "attach", "flow handle=0"]);

    let mut driver = Driver::new();
    driver.writes(&[&header[..], &frame(0, &open()), &frame(0, &CLOSE)].concat());
    driver.accept_login();
    driver.completes_all();
    driver.expects(["AMQP 0 1.0.0", "open", "close !error"]);
    assert_eq!(driver.close, Some(Closing::Orderly));
}

#[test]
fn amqp_2_4_3_close_is_answered_and_nothing_follows_it() {
    let mut driver = Driver::receiving();
    driver.sends_frame(&CLOSE);
    let commands = driver.asked();
    assert!(matches!(
        commands.last(),
        Some(Command::Session(_, SessionCommand::Close(Some(_))))
    ));
    driver.deliver(0, message("late"));
    driver.expects([]);
    driver.done(commands.last().and_then(crate::driver::ticket));
    driver.expects(["close channel=0 !error"]);
    assert_eq!(driver.close, Some(Closing::Orderly));
    driver.deliver(0, message("later"));
    driver.notify(Event::Stopping);
    driver.sends_frame(&begin());
    driver.passes(millis(100_000));
    driver.expects([]);
}

#[test]
fn amqp_2_4_3_close_may_come_on_any_channel() {
    let mut driver = Driver::begun();
    driver.sends_frame_on(5, &CLOSE);
    driver.completes_all();
    driver.expects(["close channel=0 !error"]);
}

#[test]
fn amqp_2_4_3_our_close_waits_for_the_reply_until_a_timeout() {
    let mut driver = Driver::begun();
    driver.sends_frame(&open());
    driver.expects(["close error=amqp:illegal-state"]);
    driver.passes(millis(1_900));
    assert_eq!(driver.close, None);
    driver.passes(millis(100));
    assert!(matches!(driver.close, Some(Closing::Refused(_))));
    driver.expects([]);
}

#[test]
fn amqp_2_4_4_both_may_close_at_once() {
    let mut driver = Driver::new().open(&follows_redirects());
    driver.notify(Event::Stopping);
    driver.sends_frame(&CLOSE);
    driver.expects(["close error=amqp:connection:forced"]);
    assert!(driver.close.is_some());
}

#[test]
fn a_dismissed_client_is_closed_with_the_reason_of_the_dismissal() {
    for mut driver in [Driver::new().open(&follows_redirects()), Driver::begun()] {
        driver.notify(Event::Dismissed("too slow"));
        driver.notify(Event::Stopping);
        driver.passes(millis(2_000));
        assert_eq!(driver.close, Some(Closing::Refused("too slow".into())));
    }
}

#[test]
fn amqp_2_4_6_after_an_error_frames_are_discarded_until_close() {
    let mut driver = Driver::sending();
    let frames = [
        frame(0, &open()),
        transferred(&transfer(0), &text("lost")),
        frame(0, &CLOSE),
        transferred(&transfer(1), &text("lost, too")),
    ];
    driver.writes(&frames.concat());
    driver.expects(["close error=amqp:illegal-state"]);
    assert!(driver.close.is_some() && driver.asked().is_empty());
}

#[test]
fn amqp_2_4_5_the_idle_timeout_closes() {
    let mut driver = Driver::begun();
    driver.passes(millis(59_999));
    driver.expects([]);
    driver.passes(millis(1));
    driver.expects_close("amqp:resource-limit-exceeded");
}

#[test]
fn amqp_2_4_5_the_announced_idle_timeout_is_half_of_ours() {
    for (parameter, announced) in [
        ("60000", "open idle-time-out=30000"),
        ("0", "open !idle-time-out"),
    ] {
        let options = Options::parse([("amqpIdleTimeout", parameter)]);
        let mut driver = Driver::with(options.expect("a valid parameter")).authenticated();
        driver.sends_frame(&open());
        driver.completes_all();
        driver.expects([announced]);
    }
}

#[test]
fn amqp_2_4_5_empty_frames_keep_the_connection() {
    let mut driver = Driver::begun();
    for channel in [0_u16, 7, 0, 65_535] {
        driver.passes(millis(59_000));
        let [high, low] = channel.to_be_bytes();
        driver.writes(&[0, 0, 0, 8, 2, 0, high, low]);
    }
    driver.expects([]);
}

#[test]
fn amqp_2_4_5_heartbeats_are_sent_within_the_clients_idle_timeout() {
    let idle = |idle_time_out| Open {
        idle_time_out,
        ..open()
    };
    let mut driver = Driver::new().open(&idle(Some(1_000)));
    for _ in 0..3 {
        driver.passes(millis(500));
        driver.expects(["empty channel=0"]);
    }
    // Any other frame counts as a heartbeat.
    driver.passes(millis(400));
    let mut driver = driver.begin(&begin());
    driver.passes(millis(400));
    driver.expects([]);
    driver.passes(millis(100));
    driver.expects(["empty"]);
    driver.sends_frame(&open());
    driver.expects(["close"]);
    driver.passes(millis(1_000));
    driver.expects([]);
    for never in [None, Some(0)] {
        let mut driver = Driver::new().open(&idle(never));
        driver.passes(millis(50_000));
        driver.expects([]);
    }
}

#[test]
fn amqp_2_7_1_a_frame_longer_than_ours_closes() {
    let mut driver = Driver::begun();
    driver.writes(&131_072_u32.to_be_bytes());
    driver.expects([]);
    let mut driver = Driver::begun();
    driver.writes(&131_073_u32.to_be_bytes());
    driver.expects_close("amqp:connection:framing-error");
}

#[test]
fn amqp_2_7_1_no_frame_is_longer_than_the_client_takes() {
    let small = Open {
        max_frame_size: Some(512),
        ..open()
    };
    let mut driver = Driver::new().open(&small).begin(&begin());
    driver.attach(&receives_from("orders", 0));
    driver.grants(0, 10);
    driver.deliver(0, message(&"x".repeat(1_300)));
    let output = driver.frames();
    let payload: usize = output.iter().map(|part| part.payload.len()).sum();
    let frames = output.iter().filter(|part| part.payload.len() < 512 - 8);
    assert!(payload > 1_300 && frames.count() == output.len());
    let more = output.iter().map(|part| part.is("transfer more"));
    assert_eq!(more.collect::<Vec<_>>(), [true, true, true, false]);
}

#[test]
fn amqp_2_7_1_a_max_frame_size_below_512_closes() {
    let max_frame_size = Some(511);
    let mut driver = refused_before_open(&frame(
        0,
        &Open {
            max_frame_size,
            ..open()
        },
    ));
    driver.expects(["open", "close error=amqp:invalid-field"]);
}

#[test]
fn amqp_2_7_1_a_channel_beyond_ours_closes() {
    let mut driver = refused_before_open(&frame(1, &open()));
    driver.expects(["open", "close error=amqp:connection:framing-error"]);
}

#[test]
fn amqp_2_7_1_no_more_sessions_than_the_client_has_channels() {
    let channel_max = Some(0);
    let one = Open {
        channel_max,
        ..open()
    };
    let mut driver = Driver::new().open(&one).begin(&begin());
    driver.sends_frame_on(1, &begin());
    driver.expects_close("amqp:not-allowed");
}

#[test]
fn amqp_2_7_1_unknown_capabilities_are_ignored() {
    let desired_capabilities = Symbols(vec!["x"]);
    let mut driver = Driver::new().authenticated();
    driver.sends_frame(&Open {
        desired_capabilities: desired_capabilities.clone(),
        ..open()
    });
    driver.completes_all();
    let opened = driver.only_frame();
    assert!(opened.get("offered-capabilities") != Some("x") && opened.is("open"));
    let mut driver = driver.begin(&Begin {
        desired_capabilities: desired_capabilities.clone(),
        ..begin()
    });
    let mut attach = sends_to("orders", 0);
    attach.desired_capabilities = desired_capabilities;
    driver.sends_frame(&attach);
    driver.completes_all();
    driver.expects(["attach !offered-capabilities", "flow"]);
}

#[test]
fn amqp_2_8_16_an_operator_closes_and_detaches_with_forced() {
    let mut driver = Driver::receiving();
    let why = Refusal::Unknown("consumer: it was closed by management");
    driver.notify(Event::Detached(ConsumerId(0), why));
    driver.expects(["detach handle=0 closed error=amqp:link:detach-forced"]);
    let mut driver = Driver::new().open(&follows_redirects());
    driver.notify(Event::Stopping);
    driver.expects_close("amqp:connection:forced");
}

fn served_elsewhere() -> Event {
    Event::Topology(Arc::new(Topology {
        active: Some("there.example:5672".into()),
        ..Topology::default()
    }))
}

/// The open frame of Qpid JMS, which follows redirects.
fn follows_redirects() -> Open<'static> {
    Open {
        desired_capabilities: Symbols(vec!["sole-connection-for-container"]),
        ..open()
    }
}

const REDIRECT: &str = "close error=amqp:connection:redirect \
    info=[hostname:there.example,network-host:there.example,port:5672,scheme:amqp]";

#[test]
fn amqp_2_8_16_a_backup_redirects_to_the_active_broker() {
    let mut driver = Driver::new();
    driver.notify(served_elsewhere());
    driver.header(ProtocolId::Amqp);
    driver.sends_frame(&follows_redirects());
    let output = driver.frames();
    assert!(output[1].is("open") && output[1].get("properties").is_some());
    assert!(output[2].is(REDIRECT), "{}", output[2]);
}

#[test]
fn amqp_2_8_16_a_broker_that_hands_over_redirects_its_clients() {
    let mut driver = Driver::new().open(&follows_redirects());
    driver.notify(served_elsewhere());
    driver.notify(Event::Stopping);
    driver.expects([REDIRECT]);
}

#[test]
fn the_failover_list_names_the_backup_first_and_then_the_other_brokers_of_the_node() {
    let mut driver = Driver::with(Options::default());
    driver.notify(Event::Topology(Arc::new(Topology {
        backup: Some("b:1".into()),
        is_here: true,
        ..Topology::default()
    })));
    driver.notify(Event::OtherBrokers(["c:1".into(), "b:1".into()].into()));
    let mut driver = driver.authenticated();
    driver.sends_frame(&follows_redirects());
    driver.completes_all();
    let [b, c] =
        ["b", "c"].map(|it| format!("[hostname:{it},network-host:{it},port:1,scheme:amqp]"));
    let opened = driver.only_frame();
    let properties = opened.get("properties").unwrap_or_default();
    assert!(
        properties.contains(&format!("failover-server-list:[{b},{c}]")),
        "{opened}"
    );
}

#[test]
fn amqp_2_8_16_failover_list_and_redirect_have_the_scheme_of_the_connector() {
    for (peer_has_tls, scheme) in [(false, "amqp"), (true, "amqps")] {
        let mut driver = Driver::with(Options {
            peer_has_tls,
            ..Options::default()
        });
        driver.notify(Event::Topology(Arc::new(Topology {
            backup: Some("there.example:5672".into()),
            is_here: true,
            ..Topology::default()
        })));
        let mut driver = driver.authenticated();
        driver.sends_frame(&follows_redirects());
        driver.completes_all();
        let there = format!(
            "[hostname:there.example,network-host:there.example,port:5672,scheme:{scheme}]"
        );
        let opened = driver.only_frame();
        let properties = opened.get("properties").unwrap_or_default();
        assert!(
            properties.contains(&format!("failover-server-list:[{there}]")),
            "{opened}"
        );
        driver.notify(served_elsewhere());
        driver.notify(Event::Stopping);
        driver.expects([&format!(
            "close error=amqp:connection:redirect info={there}"
        )]);
    }
}

#[test]
fn a_client_that_does_not_follow_redirects_is_dropped_without_a_close() {
    let mut driver = Driver::new();
    driver.notify(served_elsewhere());
    driver.header(ProtocolId::Amqp);
    driver.sends_frame(&open());
    driver.expects(["AMQP 0 1.0.0"]);
    assert!(matches!(driver.close, Some(Closing::Refused(_))));
    for has_heir in [false, true] {
        let mut driver = Driver::begun();
        if has_heir {
            driver.notify(served_elsewhere());
        }
        driver.notify(Event::Stopping);
        driver.expects([]);
        assert!(matches!(driver.close, Some(Closing::Refused(_))));
    }
}

#[test]
fn two_connections_of_a_container_are_refused_if_one_wants_to_be_the_only_one() {
    let desired_capabilities = Symbols(vec!["sole-connection-for-container"]);
    let mut driver = Driver::new().authenticated();
    driver.sends_frame(&Open {
        desired_capabilities,
        ..open()
    });
    let commands = driver.asked();
    let ticket = commands.iter().find_map(crate::driver::ticket);
    driver.refuse(ticket, Refusal::MetadataInUse("c".into()));
    let output = driver.frames();
    let properties = output[0].get("properties").unwrap_or_default();
    assert!(properties.contains("amqp:connection-establishment-failed:true"));
    let close = "close error=amqp:invalid-field info=[invalid-field:container-id]";
    assert!(output[1].is(close), "{}", output[1]);
}
