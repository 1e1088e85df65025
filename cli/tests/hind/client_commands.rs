// SPDX-License-Identifier: Apache-2.0
//! Commands that connect, against what Artemis 2.44 answered to the same commands of the Java program, and judged by what
//! that program printed.

use crate::program::{Done, Place};
use crate::recorded_broker::RecordedBroker;
use hind_core::codec::{Packet, Value};

fn lines(done: &Done) -> Vec<&str> {
    done.out.lines().collect()
}

#[test]
fn a_producer_prints_and_sends_what_artemis_does() {
    let broker = RecordedBroker::start("v136_cli_producer");
    let words = [
        "producer",
        "--url",
        &broker.url,
        "--destination",
        "q1",
        "--message-count",
        "3",
    ];
    let done = Place::new().hind(&words);
    assert_eq!((done.status, done.err.as_str()), (0, ""), "{done:?}");
    let lines = lines(&done);
    assert_eq!(
        lines[..4],
        [
            &format!("Connection brokerURL = {}", broker.url),
            "Producer ActiveMQQueue[q1], thread=0 Started to calculate elapsed time ...",
            "",
            "Producer ActiveMQQueue[q1], thread=0 Produced: 3 messages",
        ]
    );
    assert!(lines[4].starts_with("Producer ActiveMQQueue[q1], thread=0 Elapsed time in second : "));
    let received = broker.received();
    let sent: Vec<_> = received
        .iter()
        .filter_map(|packet| match packet {
            Packet::Send(send) => Some(send),
            _ => None,
        })
        .collect();
    assert_eq!(sent.len(), 3);
    for (number, send) in sent.iter().enumerate() {
        assert!(send.requires_response && send.message.head.is_durable());
        let properties = send.message.head.properties();
        assert_eq!(properties.get("count"), Some(Value::Long(number as i64)));
        assert_eq!(properties.get("_AMQ_ROUTING_TYPE"), Some(Value::Byte(1)));
    }
    assert!(received.contains(&Packet::CloseSession(())));
}

#[test]
fn a_consumer_prints_what_artemis_does_and_acknowledges_what_it_counted() {
    let broker = RecordedBroker::start("v136_cli_consumer_c002");
    let words = [
        "consumer",
        "--url",
        &broker.url,
        "--destination",
        "q1",
        "--message-count",
        "2",
        "--verbose",
    ];
    let done = Place::new().hind(&words);
    assert_eq!((done.status, done.err.as_str()), (0, ""), "{done:?}");
    let lines = lines(&done);
    assert_eq!(
        lines[1..4],
        [
            "Consumer:: filter = null",
            "Consumer ActiveMQQueue[q1], thread=0 wait 3000ms until 2 messages are consumed",
            "Consumer ActiveMQQueue[q1], thread=0 Received test message: 0",
        ]
    );
    assert!(lines[4].starts_with("JMS Message ID:ID:"), "{lines:?}");
    assert_eq!(
        lines.last(),
        Some(&"Consumer ActiveMQQueue[q1], thread=0 Consumer thread finished")
    );
    let received = broker.received();
    let acknowledged = received.iter().filter_map(|packet| match packet {
        Packet::Acknowledge(done) => Some(done.message_id),
        _ => None,
    });
    // [C] the recorded queue had the messages 28, 29 and one more.
    assert_eq!(acknowledged.max(), Some(29));
}

#[test]
fn messages_are_lines_of_json_if_asked_for() {
    let broker = RecordedBroker::start("v136_cli_consumer_c002");
    let words = [
        "consumer",
        "--url",
        &broker.url,
        "--destination",
        "q1",
        "--message-count",
        "1",
        "--json",
    ];
    let done = Place::new().hind(&words);
    let message: serde_json::Value = serde_json::from_str(&done.out).expect("one object");
    assert_eq!(message["body"], "test message: 0");
    assert_eq!(message["properties"]["count"], 0);
}

#[test]
fn what_cannot_be_reached_is_one_line_and_a_failure() {
    let done = Place::new().hind(&["producer", "--url", "tcp://127.0.0.1:1"]);
    assert_eq!(done.status, 1);
    assert!(
        done.err
            .starts_with("AMQ219007: Cannot connect to server(s)."),
        "{done:?}"
    );
    assert_eq!(done.err.lines().count(), 1);
    for protocol in ["amqp", "OpenWire"] {
        let done = Place::new().hind(&["browser", "--protocol", protocol]);
        assert_eq!(done.status, 1);
        assert!(
            done.err.contains("is not supported by this command yet"),
            "{done:?}"
        );
    }
}

#[test]
fn management_commands_ask_what_artemis_asks_and_print_its_answer() {
    for (recording, words, expected) in [
        (
            "v136_cli_queue_create_c002",
            vec![
                "queue",
                "create",
                "--name",
                "qx",
                "--address",
                "addr1",
                "--anycast",
                "--durable",
                "--silent",
            ],
            "Queue [name=qx, address=addr1, routingType=ANYCAST, durable=true, purgeOnNoConsumers=false, autoCreateAddress=false, exclusive=false, lastValue=false, lastValueKey=null, nonDestructive=false, consumersBeforeDispatch=0, delayBeforeDispatch=-1, autoCreateAddress=false] created successfully.",
        ),
        (
            "v136_cli_queue_delete_c002",
            vec!["queue", "delete", "--name", "qx"],
            "Queue qx deleted successfully.",
        ),
        (
            "v136_cli_check_node_c002",
            vec!["check", "node"],
            "Running NodeCheck\nChecking that the node is started ... success",
        ),
    ] {
        let broker = RecordedBroker::start(recording);
        let done = Place::new().hind(&[words.as_slice(), &["--url", &broker.url]].concat());
        assert_eq!((done.status, done.err.as_str()), (0, ""), "{done:?}");
        let expected = format!("Connection brokerURL = {}\n{expected}\n", broker.url);
        assert!(done.out.starts_with(&expected), "{}", done.out);
        broker.received();
    }
}

#[test]
fn a_shell_follows_a_script_and_tells_whether_a_line_failed() {
    let place = Place::new();
    place.write("good", "# a comment\nversion\n\nexit\nnosuch\n");
    place.write("bad", "nosuch\nmask 'se cret'\n");
    for (script, status, printed) in [
        ("good", 0, "ActiveMQ Artemis home: "),
        ("bad", 1, "result: "),
    ] {
        let mut command = place.command(env!("CARGO_BIN_EXE_hind").as_ref(), &["shell"]);
        command.stdin(std::fs::File::open(place.path(script)).expect("written"));
        let done = crate::program::run(command);
        assert_eq!(done.status, status, "{done:?}");
        assert!(done.out.contains(printed), "{done:?}");
    }
}
