// SPDX-License-Identifier: Apache-2.0
//! Element for element, `create` writes the broker.xml that `artemis create` of 2.44.0 wrote with the same flags.
//! The only additions are a pair's `whilePassive=closed`, which asks for Artemis's behaviour, and `cluster-password-sent-to`.

use super::broker_xml::broker_xml;
use super::plan::Plan;
use super::tests::arguments;

/// The cluster credentials of the recorded files.
const CLUSTER_USER: &str = "--cluster-user cu --cluster-password cp";

macro_rules! recorded {
    ($name:literal) => {
        include_str!(concat!(
            "../../../../../config/tests/data/created/",
            $name,
            ".xml"
        ))
    };
}

/// Every element with its depth, its attributes and its text; comments and white space do not count.
fn elements(text: &str) -> Vec<String> {
    let document = roxmltree::Document::parse(text).expect("well-formed");
    let nodes = document.descendants().filter(roxmltree::Node::is_element);
    nodes
        .map(|node| {
            let attributes = node.attributes();
            let attributes: Vec<String> = attributes
                .map(|attribute| format!(" {}={}", attribute.name(), attribute.value()))
                .collect();
            let text: String = node
                .children()
                .filter_map(|child| child.text().filter(|_| child.is_text()))
                .map(str::trim)
                .collect();
            let depth = node.ancestors().count();
            let name = node.tag_name().name();
            format!("{depth} {name}{}: {text}", attributes.concat())
        })
        .collect()
}

#[test]
fn clusters_and_pairs_are_written_as_by_the_java_tool() {
    let rows = [
        ("", recorded!("default")),
        ("--ping 10.0.0.1", recorded!("ping")),
        ("--clustered", recorded!("clustered")),
        (
            "--static-cluster tcp://h1:61616,tcp://h2:61616 --message-load-balancing STRICT --max-hops 2",
            recorded!("static-cluster"),
        ),
        ("--replicated", recorded!("replicated")),
        ("--replicated --backup", recorded!("replicated-backup")),
        (
            "--replicated --slave --staticCluster tcp://h1:61616 --host 0.0.0.0",
            recorded!("replicated-static-backup"),
        ),
        ("--shared-store", recorded!("shared-store")),
        (
            "--shared-store --backup --failover-on-shutdown --static-cluster tcp://h1:61616",
            recorded!("shared-store-backup"),
        ),
    ];
    for (flags, expected) in rows {
        compare(&format!("{flags} {CLUSTER_USER}"), expected);
    }
    let guessed = [
        (
            "--shared-store --failover-on-shutdown --name n1 --max-hops 0 --message-load-balancing OFF_WITH_REDISTRIBUTION",
            recorded!("shared-store-failover"),
        ),
        (
            "--clustered --ping 10.0.0.1,10.0.0.2 --port-offset 10 --host h",
            recorded!("clustered-ping"),
        ),
    ];
    for (flags, expected) in guessed {
        compare(flags, expected);
    }
}

fn compare(flags: &str, expected: &str) {
    let arguments = arguments(&format!("{flags} --no-autotune"));
    let plan = Plan::new(&arguments, "/i".into()).expect("valid");
    let written = broker_xml(&plan).replace(";whilePassive=closed", "");
    let (mut ours, theirs) = (elements(&written), elements(expected));
    let sent_to = ours.extract_if(.., |it| {
        it.ends_with(" cluster-password-sent-to: configured")
    });
    assert_eq!(
        sent_to.count(),
        expected.matches("<discovery-groups>").count(),
        "{flags}"
    );
    for (ours, theirs) in ours.iter().zip(&theirs) {
        assert_eq!(ours, theirs, "{flags}");
    }
    assert_eq!(ours.len(), theirs.len(), "{flags}");
}
