// SPDX-License-Identifier: Apache-2.0
//! `why`, and the commands that it recommends, against a running broker.

use std::time::{Duration, Instant};

use serde_json::Value;

use crate::program::{Done, Place, run};
use crate::run::{Running, place};

struct Served {
    place: Place,
    broker: Running,
}

impl Served {
    fn start(change: impl FnOnce(String) -> String) -> Self {
        let place = place(&["--allow-anonymous"]);
        place.write("i/etc/broker.xml", &change(place.read("i/etc/broker.xml")));
        let broker = Running::start(&place, &[]);
        Self { place, broker }
    }

    fn url(&self) -> String {
        format!("tcp://127.0.0.1:{}", self.broker.port)
    }

    fn hind(&self, words: &[&str]) -> Done {
        self.place.hind(&[words, &["--url", &self.url()]].concat())
    }

    fn create(&self, queue: &str) {
        let options = ["--anycast", "--auto-create-address", "--silent"];
        let done = self.hind(&[&["queue", "create", "--name", queue], &options[..]].concat());
        assert_eq!(done.status, 0, "{done:?}");
    }

    /// The cause and remedy of each finding.
    fn findings(&self, queue: &str) -> Vec<(String, String)> {
        let done = self.hind(&["why", queue, "--json"]);
        let report: Value = serde_json::from_str(&done.out).expect(&done.err);
        let findings = report["findings"].as_array().expect("findings");
        assert_eq!(done.status, i32::from(!findings.is_empty()), "{done:?}");
        let text = |it: &Value| it.as_str().expect("a text").to_owned();
        let both = |it: &Value| (text(&it["cause"]), text(&it["remedy"]));
        findings.iter().map(both).collect()
    }

    /// Runs a remedy as an operator would: pasted into a shell.
    fn paste(&self, remedy: &str) {
        let line = format!(r#"hind() {{ "$0" "$@"; }}; {remedy} --url {}"#, self.url());
        let words = ["-c", &line, env!("CARGO_BIN_EXE_hind")];
        let done = run(self.place.command("bash".as_ref(), &words));
        assert_eq!(done.status, 0, "{remedy}: {done:?}");
    }
}

#[test]
fn a_pasted_remedy_removes_its_cause_whatever_the_queue_is_called() {
    let served = Served::start(|xml| xml);
    for name in ["orders", "it's $(false) \"q\"", "it's\u{202e}reversed"] {
        served.create(name);
        assert_eq!(served.findings(name), []);
        served.hind(&["queue", "pause", "--name", name]);
        served.hind(&["manage", &format!("queue.{name}"), "disable"]);
        let shown = served.hind(&["why", name]).out;
        assert!(
            shown.contains("\npaused: ") && !shown.contains('\u{202e}'),
            "{shown}"
        );
        let findings = served.findings(name);
        let causes = findings.iter().map(|(cause, _)| cause.as_str());
        assert!(causes.eq(["paused", "disabled"]), "{findings:?}");
        findings.iter().for_each(|(_, remedy)| served.paste(remedy));
        assert_eq!(served.findings(name), []);
    }
    let shown = served.hind(&["why", "red\u{1b}[31m\nline"]).out;
    assert!(shown.contains(r"no queue red\u001b[31m\nline."), "{shown}");
    let missing = ("missing".to_owned(), "hind why orders".to_owned());
    assert_eq!(served.findings("ordres"), [missing]);
    served.paste(&served.findings("invoices")[0].1);
    assert_eq!(served.findings("invoices"), []);
    let count = served.hind(&[
        "manage",
        "queue.orders",
        "countMessages",
        r#"[""]"#,
        "--json",
    ]);
    assert_eq!(count.out, "{\"result\":0}\n");
    let refused = served.hind(&["manage", "broker", "listQueues", "{"]);
    assert!(
        refused.status == 1 && refused.err.contains("JSON array"),
        "{refused:?}"
    );
}

#[test]
fn the_command_works_while_a_full_disk_blocks_producers() {
    let limit = "<min-disk-free>1000000GB</min-disk-free><journal-min-files>";
    let served = Served::start(|xml| xml.replace("<journal-min-files>", limit));
    let deadline = Instant::now() + Duration::from_secs(30);
    while served.findings("DLQ").is_empty() {
        assert!(Instant::now() < deadline, "the disk is never measured");
    }
    assert_eq!(served.findings("DLQ")[0].0, "disk-full");
}

#[test]
fn without_a_queue_all_that_needs_attention_is_listed() {
    let served = Served::start(|xml| xml);
    served.create("orders");
    let done = served.hind(&["why"]);
    assert!(
        done.status == 0 && done.out.contains("Nothing needs attention."),
        "{done:?}"
    );
    served.hind(&["queue", "pause", "--name", "orders"]);
    let done = served.hind(&["why"]);
    assert!(
        done.status == 1 && done.out.contains("\nQueue orders, paused: "),
        "{done:?}"
    );
}

#[test]
fn a_route_follows_the_properties_and_creates_nothing() {
    let served = Served::start(|xml| xml);
    let filtered = [
        "--filter",
        "total > 100",
        "--anycast",
        "--auto-create-address",
        "--silent",
    ];
    served.hind(&[&["queue", "create", "--name", "orders"], &filtered[..]].concat());
    for (total, status, line) in [
        (
            "total=101",
            0,
            "yes   queue orders: It gets the message. It has no consumer.",
        ),
        (
            "total='101'",
            1,
            "no    queue orders: Its filter does not match: total > 100",
        ),
    ] {
        let done = served.hind(&["route", "orders", "--property", total]);
        assert!(done.status == status && done.out.contains(line), "{done:?}");
    }
    let done = served.hind(&["route", "new", "--anycast"]);
    assert!(
        done.out.contains("queue new: It would be created"),
        "{done:?}"
    );
    assert_eq!(served.findings("new")[0].0, "missing");
}

#[test]
fn why_and_route_name_the_patterns_that_leave_a_queue_out() {
    let sites = r##"<broker-connections>
        <amqp-connection name="east" uri="tcp://127.0.0.1:1" auto-start="false"><federation>
          <local-queue-policy name="pull"><include address-match="#" queue-match="work.*"/></local-queue-policy>
          <remote-queue-policy name="push"><include address-match="#" queue-match="pay.#"/>
            <exclude address-match="#" queue-match="pay.cash"/></remote-queue-policy></federation></amqp-connection>
        <amqp-connection name="dr" uri="tcp://127.0.0.1:1" auto-start="false"><mirror address-filter="pay."/></amqp-connection>
        </broker-connections></core>"##;
    let served = Served::start(|xml| xml.replace("</core>", sites));
    for queue in ["work.eu.print", "work.scan", "pay.cash"] {
        served.create(queue);
    }
    for (command, text, is_shown) in [
        (
            "why work.eu.print",
            r#"east brings no messages for this queue: policy pull includes only queue "work.*""#,
            true,
        ),
        (
            "why work.eu.print",
            r#"The mirror dr does not copy this queue. Its address-filter "pay.""#,
            true,
        ),
        ("why work.eu.print", "Nothing holds up", false),
        ("why work.scan", "brings no messages", false),
        ("why pay.cash", "mirror", false),
        (
            "route pay.cash",
            r#"site east: It leaves the message here: policy push excludes queue "pay.cash""#,
            true,
        ),
        (
            "route pay.new --anycast",
            "site east: Policy push selects the message",
            true,
        ),
        ("route pay.new --anycast", "yes   mirror dr", true),
        ("route work.scan", "no    mirror dr", true),
    ] {
        let out = served.hind(&Vec::from_iter(command.split(' '))).out;
        assert_eq!(out.contains(text), is_shown, "{command}: {out}");
    }
}
