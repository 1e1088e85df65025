// SPDX-License-Identifier: Apache-2.0
//! `data print`, `data exp` and `data compact` on the golden data.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::Stdio;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use flate2::Compression;
use flate2::write::ZlibEncoder;
use roxmltree::{Document, Node};
use serde_json::json;

use super::stomp::Stomp;
use super::{check, files, golden, instance, levels, pair};
use crate::program::{Done, Place, run};
use crate::run::Running;

fn single() -> Place {
    instance(&golden().join("level-2/single"), "", 0)
}

/// An instance with the golden configuration and no data.
fn empty() -> Place {
    let place = single();
    fs::remove_dir_all(place.path("i/data")).expect("deleted");
    place
}

pub(super) fn data(place: &Place, words: &[&str]) -> Done {
    let done = place.artemis(&[&["data"], words].concat());
    assert_eq!(done.status, 0, "{done:?}");
    done
}

fn refusal(place: &Place, words: &[&str]) -> String {
    let done = place.artemis(&[&["data"], words].concat());
    assert_eq!(done.status, 1, "{done:?}");
    done.err
}

fn elements<'a, 'x>(node: Node<'a, 'x>, name: &str) -> Vec<Node<'a, 'x>> {
    node.descendants()
        .filter(|it| it.has_tag_name(name))
        .collect()
}

/// A message of an export.
#[derive(Clone, PartialEq, Debug)]
struct Exported {
    /// By name: the type and the value.
    properties: BTreeMap<String, String>,
    body: Vec<u8>,
}

/// The messages of each queue, in order.
fn queues(xml: &str) -> BTreeMap<String, Vec<Exported>> {
    let document = Document::parse(xml).expect("well-formed");
    let attribute = |node: Node<'_, '_>, name| node.attribute(name).expect(name).to_owned();
    let mut queues = BTreeMap::<String, Vec<Exported>>::new();
    for message in elements(document.root(), "message") {
        let properties = elements(message, "property").into_iter().map(|it| {
            let typed = format!("{} {}", attribute(it, "type"), attribute(it, "value"));
            (attribute(it, "name"), typed)
        });
        let sections = elements(message, "body")[0]
            .text()
            .expect("white space at least");
        let sections = sections.split_whitespace();
        let exported = Exported {
            properties: properties.collect(),
            body: sections
                .flat_map(|it| URL_SAFE.decode(it).expect("Base64"))
                .collect(),
        };
        for queue in elements(message, "queue") {
            queues
                .entry(attribute(queue, "name"))
                .or_default()
                .push(exported.clone());
        }
    }
    queues
}

/// The export of an empty broker that has imported these elements.
fn exported_again(elements: &str) -> String {
    let place = empty();
    place.write(
        "in.xml",
        &format!("<activemq-journal>{elements}</activemq-journal>"),
    );
    let mut broker = Running::start(&place, &[]);
    let file = place.path("in.xml").display().to_string();
    let url = format!("tcp://127.0.0.1:{}", broker.port);
    data(&place, &["imp", "--input", &file, "--url", &url]);
    broker.kill();
    data(&place, &["exp"]).out
}

fn core_text(text: &str) -> Vec<u8> {
    let units = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    let length = u32::try_from(units.len()).expect("short");
    [&[1][..], &length.to_be_bytes(), &units].concat()
}

/// Whether a body is this text, as a text or as bytes.
fn has_text(message: &Exported, text: &str) -> bool {
    message.body == text.as_bytes() || message.body == core_text(text)
}

fn largest_file(place: &Place, directory: &str) -> PathBuf {
    let all = files(&place.path(directory)).into_iter();
    let (name, _) = all
        .max_by_key(|(_, content)| content.len())
        .expect("a file");
    place.path(directory).join(name)
}

#[test]
fn print_lists_every_kind_of_data_and_safe_hides_that_of_users() {
    let place = single();
    let (all, safe) = (
        data(&place, &["print"]).out,
        data(&place, &["print", "--safe"]).out,
    );
    for shown in [
        "queue \"paged.kept\"",
        " messages=15",
        " page=",
        " large=",
        "prepared ",
        "retained ",
        "mqtt-session ",
        "divert ",
        "duplicate-id ",
    ] {
        assert!(all.contains(shown) && safe.contains(shown), "{shown}");
    }
    for private in [
        "by Core",
        "grün",
        "a_string",
        "colour = 'red'",
        "\"d-1\"",
        "client-id",
    ] {
        assert!(
            all.contains(private) && !safe.contains(private),
            "{private}"
        );
    }
    let paged = data(&place, &["print", "--skip-bindings", "--skip-journal"]).out;
    assert!(
        paged.lines().skip(2).all(|it| it.contains(" page=")),
        "{paged}"
    );
    assert!(
        !data(&place, &["print", "--max-pages", "0"])
            .out
            .contains(" page=")
    );
}

#[test]
fn the_export_of_every_level_has_each_queue_in_order_and_changes_no_file() {
    for level in levels() {
        let place = instance(&level.join("single"), "", 0);
        let before = files(&place.path("i/data"));
        data(&place, &["print"]);
        let done = data(&place, &["exp", "log-interval", "0"]);
        assert!(before == files(&place.path("i/data")));
        let queues = queues(&done.out);
        let numbers = (1..20).filter(|it| it % 3 != 0);
        let paged = numbers.map(|it| format!("paged {it:02} {}", ".".repeat(40)));
        let expected = Vec::from_iter(paged.chain(["late 1", "late 2"].map(String::from)));
        assert_eq!(queues["paged.kept"].len(), expected.len());
        assert!(
            queues["paged.kept"]
                .iter()
                .zip(&expected)
                .all(|(it, text)| has_text(it, text))
        );
        assert_eq!(
            queues["core.large"][0].body,
            core_text(&"large by Core ".repeat(100))
        );
        assert_eq!(queues["amqp"][0].body, core_text("by AMQP"));
        assert_eq!(
            queues["amqp"][1].body,
            "large by AMQP ".repeat(200).as_bytes()
        );
        assert!(has_text(&queues["large"][0], &"0123456789".repeat(13200)));
        assert_eq!(queues["core"][0].properties["a_short"], "short 16");
        assert_eq!(queues["$sys.mqtt.retain.state.kept"][0].body, b"current");
        for queue in ["scheduled", "delayed"] {
            assert!(
                queues[queue][0]
                    .properties
                    .contains_key("_AMQ_SCHED_DELIVERY")
            );
        }
        for warning in [
            "prepared XA branches",
            "delivery counts",
            "MQTT sessions",
            "settings",
            "queues have attributes",
        ] {
            assert!(done.err.contains(warning), "{warning}: {}", done.err);
        }
    }
}

#[test]
fn an_export_of_named_queues_has_only_those_and_their_addresses() {
    let place = single();
    let all = data(&place, &["exp"]).out;
    let names = |xml: &str, element| {
        let document = Document::parse(xml).expect("well-formed");
        let named = elements(document.root(), element).into_iter();
        Vec::from_iter(named.map(|it| it.attribute("name").expect("a name").to_owned()))
    };
    for name in names(&all, "queue-binding") {
        let done = data(&place, &["exp", "--queue", &name]);
        let mut expected = queues(&all);
        expected.retain(|queue, _| *queue == name);
        assert!(queues(&done.out) == expected, "{name}");
        assert!(
            names(&done.out, "queue-binding")
                .iter()
                .all(|it| *it == name)
        );
        assert_eq!(names(&done.out, "address-binding").len(), 1, "{name}");
        assert!(!done.err.contains("not found"), "{done:?}");
    }
    // The pages of other queues do not matter.
    fs::remove_dir_all(place.path("i/data/paging")).expect("deleted");
    let words = [
        "exp",
        "--queue",
        "core",
        "--queue=amqp",
        "--queue",
        "core",
        "--queue",
        "Core",
    ];
    let done = data(&place, &words);
    assert_eq!(names(&done.out, "queue-binding"), ["amqp", "core"]);
    assert!(
        done.err.contains("queue \"Core\" was not found"),
        "{done:?}"
    );
}

#[test]
fn a_compressed_body_is_exported_inflated_and_a_damaged_one_as_it_is() {
    let body = Vec::from_iter((0..300_007_u32).map(|at| (at % 251) as u8));
    let deflated = |level| {
        let mut encoder = ZlibEncoder::new(Vec::new(), level);
        encoder.write_all(&body).expect("written");
        encoder.finish().expect("written")
    };
    let (small, large) = (deflated(Compression::fast()), deflated(Compression::none()));
    let damaged = large[..large.len() - 1].to_vec();
    let messages = [&small, &large, &damaged].map(|stored| {
        format!(
            r#"<message type="bytes"><property name="_AMQ_LARGE_COMPRESSED" value="true" type="boolean"/>
            <property name="_AMQ_LARGE_SIZE" value="300007" type="long"/>
            <queue name="q"/><body><![CDATA[{}]]></body></message>"#,
            URL_SAFE.encode(stored)
        )
    });
    let exported = &queues(&exported_again(&messages.concat()))["q"];
    for message in &exported[..2] {
        assert!(message.body == body);
        assert_eq!(message.properties.get("_AMQ_LARGE_COMPRESSED"), None);
    }
    assert!(exported[2].body == damaged);
    assert_eq!(
        exported[2].properties["_AMQ_LARGE_COMPRESSED"],
        "boolean true"
    );
    assert_eq!(exported[2].properties["_AMQ_LARGE_SIZE"], "long 300007");
}

#[test]
fn the_queue_of_an_mqtt_subscription_of_artemis_gets_hinds_name_and_filter() {
    let management =
        "(AMQAddress = 'activemq.management') OR (AMQAddress = 'activemq.notifications')";
    let (plain, wide) = (
        format!("NOT ({management})"),
        format!("NOT ({management} OR (AMQAddress LIKE '$%'))"),
    );
    let cases = [
        ("a.b", "c.a.b", &*plain, "c.a.b", ""),
        ("a.*", "c.a/+", &plain, "c.a.*", ""),
        ("#", "c.#", &wide, "c.#", "AMQAddress NOT LIKE '$%'"),
        ("a.b", "d.a/b", "colour = 'red'", "d.a/b", "colour = 'red'"),
    ];
    let elements_of = cases.map(|(address, name, filter, ..)| {
        format!(
            r#"<queue-binding address="{address}" name="{name}" filter-string="{filter}" routing-type="MULTICAST"/>
            <message><property name="colour" value="red"/><queue name="{name}"/></message>"#
        )
    });
    let xml = exported_again(&elements_of.concat());
    let document = Document::parse(&xml).expect("well-formed");
    let bindings = elements(document.root(), "queue-binding");
    for (.., name, filter) in cases {
        let binding = bindings
            .iter()
            .find(|it| it.attribute("name") == Some(name));
        assert_eq!(
            binding.expect(name).attribute("filter-string"),
            Some(filter)
        );
        assert_eq!(queues(&xml)[name].len(), 1, "{name}");
    }
}

#[test]
fn hind_imports_its_own_export() {
    let (from, to) = (single(), empty());
    let file = from.path("export.xml").display().to_string();
    data(&from, &["exp", "--output", &file]);
    let mut broker = Running::start(&to, &[]);
    let url = format!("tcp://127.0.0.1:{}", broker.port);
    let done = data(&to, &["imp", "--input", &file, "--url", &url]);
    assert!(done.err.contains("retained MQTT messages"), "{done:?}");
    broker.kill();
    let bodies = |xml: &str| {
        let mut queues = queues(xml);
        queues.retain(|name, _| !name.starts_with("$sys.mqtt."));
        let bodies = |all: Vec<Exported>| Vec::from_iter(all.into_iter().map(|it| it.body));
        Vec::from_iter(queues.into_iter().map(|(name, all)| (name, bodies(all))))
    };
    assert!(bodies(&from.read("export.xml")) == bodies(&data(&to, &["exp"]).out));
}

#[test]
fn a_failed_import_leaves_the_messages_that_it_had_committed() {
    let from = single();
    let xml = data(&from, &["exp"]).out;
    let (fourth, _) = xml.match_indices("<message ").nth(3).expect("four");
    let file = from.path("cut.xml").display().to_string();
    let first_three = queues(&format!("{}</messages></activemq-journal>", &xml[..fourth]));
    let count = |queues: BTreeMap<String, Vec<Exported>>| queues.into_values().flatten().count();
    let copies = count(first_three);
    let within = fourth + "<message ".len();
    for (end, options, expected) in [
        (within, &[][..], 0),
        (within, &["--commit-interval", "1"], copies),
        (within, &["--commit-interval", "1", "--transaction"], 0),
        (fourth, &["--transaction"], 0),
    ] {
        from.write("cut.xml", &xml[..end]);
        let to = empty();
        let mut broker = Running::start(&to, &[]);
        let port = broker.port.to_string();
        let words = [
            "imp",
            "--input",
            &file,
            "--host",
            "127.0.0.1",
            "--port",
            &port,
        ];
        let error = refusal(&to, &[&words, options].concat());
        assert!(error.contains("cut.xml"), "{error}");
        broker.kill();
        let imported = count(queues(&data(&to, &["exp"]).out));
        assert_eq!(imported, expected, "{options:?}");
    }
}

#[test]
fn control_characters_reach_neither_the_xml_nor_the_terminal() {
    let place = empty();
    let mut broker = Running::start(&place, &[]);
    let headers = json!({
        "destination": "odd", "name\u{1b}[2J": "plain",
        "escape": "\u{1b}[2J", "csi": "\u{9b}<\t&", "null": "_AMQ_NULL",
    });
    Stomp::connect(broker.port).send(&headers, "\u{1b}[2J");
    broker.kill();
    let (exported, printed) = (data(&place, &["exp"]), data(&place, &["print"]));
    for text in [&exported.out, &exported.err, &printed.out] {
        assert!(!text.contains(['\u{1b}', '\u{9b}']), "{text:?}");
    }
    let properties = &queues(&exported.out)["odd"][0].properties;
    assert_eq!(properties["name\\u001b[2J"], "simple-string plain");
    assert_eq!(
        properties["escape"],
        format!("bytes {}", URL_SAFE.encode("\u{1b}[2J"))
    );
    assert_eq!(
        properties["null"],
        format!("bytes {}", URL_SAFE.encode("_AMQ_NULL"))
    );
    assert_eq!(properties["csi"], "simple-string \u{9b}<\t&");
    assert!(
        exported.err.contains("Warning: 2 text properties"),
        "{exported:?}"
    );
}

#[test]
fn an_export_names_the_messages_of_damaged_files_keeps_the_rest_and_fails() {
    let place = single();
    let body = largest_file(&place, "i/data/large-messages");
    let mut content = fs::read(&body).expect("read");
    *content.last_mut().expect("not empty") ^= 1;
    fs::write(body, content).expect("written");
    fs::remove_dir_all(place.path("i/data/paging")).expect("deleted");
    let done = place.artemis(&["data", "exp"]);
    assert_eq!(done.status, 1, "{}", done.err);
    for named in [
        "of queue \"large\": hind-large-",
        "of queue \"paged.kept\": hind-page-",
        "The export is incomplete",
    ] {
        assert!(done.err.contains(named), "{named}: {}", done.err);
    }
    let queues = queues(&done.out);
    assert!(queues.contains_key("core.large") && !queues.contains_key("large"));
    assert!(refusal(&place, &["print"]).contains("paged messages cannot be read"));
}

#[test]
fn a_closed_pipe_ends_the_output_quietly() {
    let place = single();
    for name in ["print", "exp"] {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let mut command = place.command(&place.path("i/bin/artemis"), &["data", name]);
        command.stdout(Stdio::from(writer));
        let done = run(command);
        assert!(done.status == 0 && !done.err.contains("pipe"), "{done:?}");
    }
}

#[test]
fn a_running_broker_a_damaged_journal_and_artemis_data_are_refused_with_advice() {
    let place = single();
    let assert_refused = |advice: &str| {
        for name in ["print", "exp", "compact"] {
            let text = refusal(&place, &[name]);
            assert!(text.contains(advice), "{name}: {text}");
        }
    };
    assert!(refusal(&place, &["exp", "--jdbc", "--jdbc-user", "a"]).contains("no JDBC store"));
    let mut broker = Running::start(&place, &[]);
    assert_refused("Stop the broker first");
    broker.kill();
    place.write("i/data/journal/hind-data-1.hjn", "damaged");
    assert_refused("data recover");
    fs::remove_dir_all(place.path("i/data/journal")).expect("deleted");
    fs::create_dir(place.path("i/data/journal")).expect("created");
    place.write("i/data/journal/activemq-data-1.amq", "");
    assert_refused("Start the broker once to import it");
    assert_eq!(files(&place.path("i/data/journal")).len(), 1);
}

#[test]
fn compaction_of_every_level_shrinks_the_journal_and_keeps_the_node_and_all_its_state() {
    let segments = |place: &Place| {
        let all = files(&place.path("i/data/journal")).into_iter();
        all.filter(|(name, _)| name.extension().is_some_and(|it| it == "hjn"))
            .count()
    };
    // Without the epoch and the sizes, which change.
    let listing = |place: &Place| {
        let listing = data(place, &["print"]).out;
        let (node, rest) = listing.split_once(" epoch=").expect("a node");
        Vec::from_iter(
            [node]
                .into_iter()
                .chain(rest.lines().skip(2))
                .map(String::from),
        )
    };
    for level in levels() {
        let place = instance(&level.join("single"), "", 0);
        let (count, before) = (segments(&place), listing(&place));
        for _ in 0..2 {
            data(&place, &["compact"]);
            assert!(segments(&place) < count);
            assert_eq!(listing(&place), before);
        }
        let broker = Running::start(&place, &[]);
        check(&level.join("single.json"), &place, broker.port);
    }
}

#[test]
fn a_broker_of_a_pair_is_exported_and_not_compacted() {
    for (place, _) in pair(&golden().join("level-2")) {
        let journal = || {
            let mut all = files(&place.path("i/data/journal"));
            all.retain(|(name, _)| {
                !name.starts_with("server.lock") && !name.starts_with("serverlock.1")
            });
            all
        };
        let before = journal();
        assert!(refusal(&place, &["compact"]).contains("replicated pair"));
        assert!(!queues(&data(&place, &["exp"]).out).is_empty());
        assert!(before == journal());
    }
}
