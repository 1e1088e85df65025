// SPDX-License-Identifier: Apache-2.0
//! Commands that connect, against a broker of our own.

use crate::ports::free_ports;
use crate::program::{Done, Place, run};
use crate::run::{Running, place};
use crate::time_limit::TimeLimit;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// A broker, and commands that know where it is.
struct Served {
    place: Place,
    broker: Running,
}

impl Served {
    fn start() -> Self {
        let (place, [port]) = (place(&["--allow-anonymous"]), free_ports());
        let xml = place.read("i/etc/broker.xml");
        let xml = xml.replace("127.0.0.1:0", &format!("127.0.0.1:{port}"));
        place.write("i/etc/broker.xml", &xml);
        let broker = Running::start(&place, &[]);
        Self { place, broker }
    }

    fn url(&self) -> String {
        format!("tcp://127.0.0.1:{}", self.broker.port)
    }

    /// A command that works, and what it printed behind the line with the URL.
    fn do_it(&self, line: &str) -> String {
        let done = self.try_it(line);
        assert_eq!(
            (done.status, done.err.as_str()),
            (0, ""),
            "{line}: {done:?}"
        );
        let first = format!("Connection brokerURL = {}\n", self.url());
        done.out
            .strip_prefix(&first)
            .unwrap_or(&done.out)
            .to_owned()
    }

    fn try_it(&self, line: &str) -> Done {
        let url = self.url();
        let words: Vec<&str> = line.split(' ').chain(["--url", &url]).collect();
        self.place.hind(&words)
    }
}

#[test]
fn messages_are_sent_browsed_and_consumed() {
    let served = Served::start();
    let sent = served.do_it("producer --destination q --message-count 2500");
    assert!(
        sent.contains("Producer ActiveMQQueue[q], thread=0 Produced: 2500 messages\n"),
        "{sent}"
    );
    let done = served.try_it("browser --destination q --message-count 3 --filter count>1");
    assert!(
        done.status == 0 && done.err.contains("has more than the 3 messages shown"),
        "{done:?}"
    );
    let browsed = done.out;
    assert!(
        browsed.contains("thread=0 browsing test message: 2\n"),
        "{browsed}"
    );
    assert!(
        browsed.contains("thread=0 browsed: 3 messages\n"),
        "{browsed}"
    );
    let consumed = served.do_it("consumer --destination q --message-count 1500");
    assert!(consumed.contains("Received 1000\n"), "{consumed}");
    let rest = served.do_it("consumer --destination q --break-on-null --receive-timeout 300 --json --message-count 9999");
    let bodies: Vec<String> = rest.lines().map(body).collect();
    assert_eq!(
        bodies.len(),
        1000,
        "what was consumed does not come again, and the rest is there"
    );
    assert_eq!(
        (bodies[0].as_str(), bodies[999].as_str()),
        ("test message: 1500", "test message: 2499")
    );
}

fn body(line: &str) -> String {
    let message: serde_json::Value = serde_json::from_str(line).expect("an object a line");
    message["body"].as_str().expect("a text").to_owned()
}

#[test]
fn large_messages_are_moved_part_by_part() {
    let served = Served::start();
    served.do_it("producer --destination from --message-count 3 --message-size 3000000");
    served.do_it("producer --destination from --message-count 1 --message small");
    let url = served.url();
    let line = format!(
        "transfer --source-url {url} --target-url {url} --source-queue from --target-queue to --receive-timeout 200"
    );
    let words: Vec<&str> = line.split(' ').collect();
    let done = served.place.hind(&words);
    assert_eq!(done.status, 0, "{done:?}");
    assert!(
        done.out.ends_with("Transferred a total of 4 messages\n"),
        "{done:?}"
    );
    let moved = served.do_it("browser --destination to --json");
    let sizes: Vec<Option<i64>> = moved
        .lines()
        .map(|line| {
            serde_json::from_str::<serde_json::Value>(line).expect("an object")["largeSize"]
                .as_i64()
        })
        .collect();
    assert_eq!(
        sizes,
        [Some(3_000_000), Some(3_000_000), Some(3_000_000), None]
    );
    let left = served.do_it("browser --destination from --json");
    assert_eq!(left, "");
}

#[test]
fn a_topic_gives_each_subscriber_a_copy() {
    let served = Served::start();
    let url = served.url();
    let words = [
        "consumer",
        "--destination",
        "topic://news",
        "--message-count",
        "2",
        "--json",
        "--url",
        &url,
    ];
    let mut consumers = Vec::new();
    for _ in 0..2 {
        let mut command = served
            .place
            .command(env!("CARGO_BIN_EXE_hind").as_ref(), &words);
        consumers.push(command.spawn().expect("it starts"));
    }
    // A late subscriber misses earlier messages, so keep sending until both have theirs.
    let patience = Instant::now() + Duration::from_secs(60);
    while consumers
        .iter_mut()
        .any(|consumer| consumer.try_wait().expect("a child").is_none())
    {
        assert!(Instant::now() < patience, "the consumers got nothing");
        served.do_it("producer --destination topic://news --message-count 1 --non-persistent");
    }
    for consumer in consumers {
        let output = consumer.wait_with_output().expect("ended");
        assert_eq!(String::from_utf8_lossy(&output.stdout).lines().count(), 2);
    }
}

#[test]
fn a_load_is_measured_and_written_down() {
    let served = Served::start();
    let report = served.place.path("report.json");
    let log = served.place.path("latencies.hdr");
    let line = format!(
        "perf client --message-count 3000 --max-pending 50 --json {} --hdr {} queue://load",
        report.display(),
        log.display()
    );
    let printed = served.do_it(&line);
    for expected in [
        "--- result:              success",
        "--- total received:         3000",
    ] {
        assert!(printed.contains(expected), "{printed}");
    }
    let samples: serde_json::Value =
        serde_json::from_str(&served.place.read("report.json")).expect("a list");
    let summary = samples
        .as_array()
        .and_then(|samples| samples.last())
        .expect("a summary");
    assert_eq!(
        (&summary["totalSent"], &summary["totalSendTime"]["count"]),
        (&3000.into(), &3000.into())
    );
    let log = served.place.read("latencies.hdr");
    assert!(
        log.starts_with("#[Histogram log format version 1.3]\n"),
        "{log}"
    );
    assert!(log.contains("\nTag=transfer,"), "{log}");
    let rated = served.do_it("perf producer --duration 1 --rate 200 --max-pending 10 queue://load");
    assert!(
        rated.contains("--- aggregated delay send time: mean: "),
        "{rated}"
    );
}

/// A proxy to `port` that breaks its first connection instead of forwarding the client's write number `cut`. Returns its
/// own port, and a channel that reports the break.
fn breaking_proxy(port: u16, cut: usize) -> (u16, mpsc::Receiver<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let own_port = listener.local_addr().expect("bound").port();
    let (report, broken) = mpsc::channel();
    std::thread::spawn(move || {
        let mut writes = cut;
        for mut client in listener.incoming().flatten() {
            let mut broker = TcpStream::connect(("127.0.0.1", port)).expect("the broker listens");
            let mut from = broker.try_clone().expect("a socket");
            let mut to = client.try_clone().expect("a socket");
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
            let mut buffer = [0; 65_536];
            for number in 0.. {
                let length = client.read(&mut buffer).unwrap_or(0);
                if length > 0 && number == writes {
                    report.send(()).expect("the test waits");
                }
                if length == 0 || number == writes || broker.write_all(&buffer[..length]).is_err() {
                    break;
                }
            }
            // Either side may have closed already.
            let _ = (
                client.shutdown(Shutdown::Both),
                broker.shutdown(Shutdown::Both),
            );
            writes = usize::MAX;
        }
    });
    (own_port, broken)
}

#[test]
fn producer_and_consumer_survive_a_broken_connection_at_every_request() {
    let served = Served::start();
    for cut in 0.. {
        let mut breaks = 0;
        for command in ["producer", "consumer"] {
            let (port, broken) = breaking_proxy(served.broker.port, cut);
            let url = format!(
                "tcp://127.0.0.1:{port}?initialConnectAttempts=-1&reconnectAttempts=-1&retryInterval=10"
            );
            let queue = format!("q{cut}");
            let words = [
                command,
                "--destination",
                &queue,
                "--message-count",
                "1",
                "--url",
                &url,
            ];
            let done = served.place.hind(&words);
            assert_eq!(done.status, 0, "{command}, write {cut}: {done:?}");
            breaks += broken.try_iter().count();
        }
        if breaks == 0 {
            assert!(cut > 4, "only {cut} writes were broken");
            return;
        }
    }
}

#[test]
fn a_producer_goes_on_with_a_broker_that_was_killed_and_came_back() {
    let mut served = Served::start();
    let url = format!("{}?reconnectAttempts=-1&retryInterval=50", served.url());
    let words = [
        "producer",
        "--destination",
        "q",
        "--message-count",
        "300",
        "--sleep",
        "5",
        "--url",
        &url,
    ];
    let mut producer = served
        .place
        .command(env!("CARGO_BIN_EXE_hind").as_ref(), &words);
    let (mut producer, _limit) = TimeLimit::spawn(&mut producer);
    while !served
        .try_it("browser --destination q --json")
        .out
        .contains("test message: 20")
    {
        let ended = producer.try_wait().expect("it is ours");
        assert_eq!(ended, None, "it has messages left to send");
    }
    served.broker.kill();
    served.broker = Running::start(&served.place, &[]);
    let output = producer.wait_with_output().expect("ended");
    assert!(output.status.success(), "{output:?}");
    let rest = served.do_it("browser --destination q --json");
    let bodies: Vec<String> = rest.lines().map(body).collect();
    let expected: Vec<String> = (0..300)
        .map(|number| format!("test message: {number}"))
        .collect();
    assert_eq!(bodies, expected, "every message once, in order");
}

#[test]
fn an_instance_knows_its_own_broker() {
    let mut served = Served::start();
    let port = served.broker.port;
    let words = ["producer", "--message-count", "1"];
    let done = run(served
        .place
        .command(&served.place.path("i/bin/artemis"), &words));
    assert_eq!((done.status, done.err.as_str()), (0, ""), "{done:?}");
    assert!(
        done.out
            .starts_with(&format!("Connection brokerURL = tcp://127.0.0.1:{port}\n")),
        "{done:?}"
    );
    served.broker.kill();
}

/// What Artemis 2.44 wrote by `consumer --data`, but for the number of messages.
const EXPORTED: &str = r#"<?xml version="1.0"?>
<messages>
   <message id="603" priority="7" expiration="0" timestamp="1797525062119" type="text" user-id="3f879063-fa37-11f1-ab33-02fc00000001">
      <properties>
         <property name="_AMQ_ROUTING_TYPE" value="1" type="byte"/>
         <property name="count" value="0" type="long"/>
         <property name="ThreadSent" value="Producer ActiveMQQueue[jaddr::jq], thread=0" type="simple-string"/>
      </properties>
      <body>
         <![CDATA[test message: 0]]>
      </body>
   </message>
</messages>"#;

#[test]
fn messages_go_to_a_file_and_come_back_as_they_were() {
    let served = Served::start();
    served.place.write("artemis.xml", EXPORTED);
    let sent = served.do_it("producer --destination q --data artemis.xml");
    assert_eq!(sent, "Sent 1 Messages.\n");
    served.do_it("producer --destination q --message-count 1 --message ]]>&<\u{1F980}");
    served.do_it("producer --destination q --message-count 1 --message-size 250000");
    let without_ids = |line: &str| {
        let mut message: serde_json::Value = serde_json::from_str(line).expect("an object");
        message["messageID"].take();
        message
    };
    let before = served.do_it("browser --destination q --json");
    let before: Vec<_> = before.lines().map(without_ids).collect();
    assert_eq!(
        (&before[0]["priority"], &before[0]["properties"]["count"]),
        (&7.into(), &0.into())
    );
    assert_eq!(
        before[0]["userID"],
        "ID:3f879063-fa37-11f1-ab33-02fc00000001"
    );
    served.do_it("consumer --destination q --message-count 3 --data all.xml");
    assert_eq!(served.do_it("browser --destination q --json"), "");
    served.do_it("producer --destination q --data all.xml");
    let after = served.do_it("browser --destination q --json");
    let after: Vec<_> = after.lines().map(without_ids).collect();
    assert_eq!(after, before);
}

/// As `data exp` of Artemis writes it.
const JOURNAL: &str = r#"<?xml version="1.0"?>
<activemq-journal>
   <bindings>
      <address-binding routing-types="MULTICAST" name="news" id="2"/>
      <queue-binding address="news" filter-string="" name="mine" id="3" routing-type="MULTICAST"/>
      <queue-binding address="news" filter-string="" name="yours" id="4" routing-type="MULTICAST"/>
   </bindings>
   <messages>
      <message id="9" priority="4" expiration="0" timestamp="1" type="text">
         <properties/>
         <queues><queue name="mine"/></queues>
         <body><![CDATA[AQAAAARhAGIA]]></body>
      </message>
   </messages>
</activemq-journal>"#;

#[test]
fn an_export_of_artemis_is_imported_queue_by_queue() {
    let served = Served::start();
    served.place.write("exp.dmp", JOURNAL);
    assert_eq!(served.do_it("data imp"), "Imported 1 messages\n");
    let mine = served.do_it("browser --destination news::mine --json");
    assert_eq!(mine.lines().map(body).collect::<Vec<_>>(), ["ab"]);
    assert_eq!(served.do_it("browser --destination news::yours --json"), "");
}

#[test]
fn equal_xml_documents_import_equally_and_keep_their_address() {
    let served = Served::start();
    let text = JOURNAL.replace(
        "<properties/>",
        r#"<properties><property name="room" value="Küche" type="string"/></properties>"#,
    );
    let text = &text[text.find("<activemq-journal").expect("the root")..];
    let body = |other| text.replace("<![CDATA[AQAAAARhAGIA]]>", other).into_bytes();
    let utf_16 = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let latin_1 = format!("<?xml version='1.0' encoding='ISO-8859-1'?>{text}");
    let files: [Vec<u8>; 4] = [
        body("\n  AQAAAA&#82;hAGIA\n"),
        body("<![CDATA[AQAAA]]><![CDATA[ARhAGIA]]>"),
        utf_16.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        latin_1
            .chars()
            .map(|it| u8::try_from(it).expect("ISO-8859-1"))
            .collect(),
    ];
    for file in files {
        std::fs::write(served.place.path("exp.dmp"), file).expect("written");
        assert_eq!(served.do_it("data imp"), "Imported 1 messages\n");
    }
    let mine = served.do_it("browser --destination news::mine --json");
    assert_eq!(Vec::from_iter(mine.lines().map(self::body)), ["ab"; 4]);
    assert!(
        mine.matches("Küche").count() == 4 && !mine.contains("news::"),
        "{mine}"
    );
    assert_eq!(served.do_it("browser --destination news::yours --json"), "");
}

#[test]
fn a_file_that_is_no_export_is_refused() {
    let served = Served::start();
    let without_queue = "<messages><message id='1'/></messages>";
    for (text, why) in [
        ("", "no XML element"),
        ("Error: full", "no XML element"),
        ("<html/>", "root element"),
        (without_queue, "names no queue"),
    ] {
        served.place.write("exp.dmp", text);
        let done = served.try_it("data imp");
        assert!(done.status != 0 && done.err.contains(why), "{done:?}");
    }
}

/// What is expected is what Artemis 2.44 answered to the same commands in this order.
#[test]
fn queues_and_addresses_are_managed_as_with_artemis() {
    let served = Served::start();
    for (line, expected) in [
        (
            "address create --name a --anycast --multicast",
            "Address [name=a, routingTypes={MULTICAST,ANYCAST}, autoCreated=false] created successfully.\n",
        ),
        (
            "queue create --name q --address a --anycast --durable --silent",
            "Queue [name=q, address=a, routingType=ANYCAST, durable=true, purgeOnNoConsumers=false, autoCreateAddress=false, exclusive=false, lastValue=false, lastValueKey=null, nonDestructive=false, consumersBeforeDispatch=0, delayBeforeDispatch=-1, autoCreateAddress=false] created successfully.\n",
        ),
        (
            "producer --destination q --message-count 3 --json",
            "{\"produced\":3,",
        ),
        (
            "queue stat --queueName q --single-line-header",
            "|NAME|ADDRESS|CONSUMER_COUNT|MESSAGE_COUNT|MESSAGES_ADDED|DELIVERING_COUNT|MESSAGES_ACKED|SCHEDULED_COUNT|ROUTING_TYPE|INTERNAL|\n|q   |a      |0             |3            |3             |0               |0             |0              |ANYCAST     |false   |\n",
        ),
        (
            "check queue --name q --up --browse 3 --consume -1",
            "Running QueueCheck\nChecking that the queue q exists and is not paused ... success\nChecking that a consumer can browse 3 messages from the queue q ... success\nChecking that a consumer can consume the queue q ... success\nChecks run: 3, Failures: 0, Errors: 0, Skipped: 0, Time elapsed: ",
        ),
        (
            "check node --up --diskUsage 99 --fail-at-end",
            "Running NodeCheck\nChecking that the node is started ... success\n",
        ),
        (
            "check cluster",
            "*******************************************************************************************************************************\nnodeID                                   | primary                   | primary local time  | backup                   \nTime variance in the cluster is 0 milliseconds\n",
        ),
        ("queue purge --name q", "Queue q purged successfully.\n"),
        ("queue delete --name q", "Queue q deleted successfully.\n"),
        (
            "address delete --name a",
            "Address a deleted successfully.\n",
        ),
    ] {
        let printed = served.do_it(line);
        assert!(printed.starts_with(expected), "{line}: {printed}");
    }
    for (line, expected) in [
        (
            "queue delete --name nope",
            "Failed to delete queue nope. Reason: AMQ229017: Queue nope does not exist\n",
        ),
        (
            "address delete --name nope",
            "Failed to delete address nope. Reason: AMQ229203: Address Does Not Exist: nope\n",
        ),
    ] {
        let done = served.try_it(line);
        assert_eq!((done.status, done.err.as_str()), (1, expected), "{done:?}");
    }
}
