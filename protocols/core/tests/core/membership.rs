// SPDX-License-Identifier: Apache-2.0
//! A membership link against the broker's own machine.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_core::{Options, outgoing};
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::outgoing::{Dial, OutgoingId, Report, Task, Timeouts};
use hind_model::protocol::{Connection, Outbound};
use hind_model::security::user::Credentials;
use hind_model::time::Now;
use hind_model::topology::{Member, Topology};
use hind_test_driver::START;

use crate::driver::Driver;

/// A link from the node `own` to the node `other`.
struct Link {
    machine: Box<dyn Connection>,
    out: Outbound,
    other: Driver,
}

fn credentials(password: &str) -> Credentials {
    Credentials {
        user: Some("cluster".to_owned()),
        password: Some(password.to_owned()),
    }
}

fn group_of(name: &str) -> Event {
    Event::ScaleDownGroups(Arc::new([(name.into(), "group".into())].into()))
}

fn topology(name: &str, event: i64, has_backup: bool) -> Event {
    Event::Topology(Arc::new(Topology {
        node_id: name.into(),
        event,
        active: Some(format!("{name}:1").into()),
        backup: has_backup.then(|| format!("{name}:2").into()),
        is_here: true,
        ..Topology::default()
    }))
}

impl Link {
    fn open(password: &str, to_pair: bool) -> Self {
        let dial = Dial {
            id: OutgoingId::Node(1),
            address: "other:1".into(),
            parameters: Arc::default(),
            credentials: credentials(password),
            timeouts: Timeouts {
                check_period: Duration::from_secs(30),
                connection_ttl: Some(Duration::from_secs(60)),
                call_timeout: Duration::from_secs(30),
            },
            task: Task::Membership,
        };
        let mut out = Outbound::default();
        let machine = outgoing::connection(&dial, &outgoing::Options::default(), START, &mut out);
        let mut other = Driver::with(Options {
            cluster_user: Some(credentials("secret")),
            ..Options::default()
        });
        other.notify(group_of("other"));
        other.notify(topology("other", 1, to_pair));
        let mut link = Self {
            machine,
            out,
            other,
        };
        link.machine.event(START, group_of("own"), &mut link.out);
        link.notify(topology("own", 1, false));
        link
    }

    /// Passes an event to the link, and bytes between the two ends until there are none.
    fn notify(&mut self, event: Event) {
        self.machine.event(START, event, &mut self.out);
        while let Some(bytes) = self.out.bytes.pop() {
            self.other.writes(&bytes);
            let mut answer: BytesMut = self.other.output_bytes();
            let received = self.machine.receive(START, &mut answer, &mut self.out);
            received.expect("a valid answer");
        }
    }

    /// The announcements that the other node has received since the last call.
    fn announced(&mut self) -> Vec<Member> {
        let announced = self.other.asked().into_iter().map(|command| match command {
            Command::MeetInGroup(member, group) if &*group == "group" => *member,
            other => panic!("expected an announcement: {other:?}"),
        });
        announced.collect()
    }

    fn reports(&mut self) -> Vec<String> {
        let reports = self.out.commands.drain(..).map(|command| match command {
            Command::Outgoing(_, report) => match *report {
                Report::TopologyInGroup(it, group) => format!("{} in {group}", it.node_id),
                Report::Established { node_id, .. } => format!("established {node_id:?}"),
                other => format!("{other:?}"),
            },
            other => panic!("expected a report: {other:?}"),
        });
        reports.collect()
    }
}

#[test]
fn the_nodes_learn_of_each_other_and_only_a_change_is_announced_again() {
    let mut link = Link::open("secret", false);
    let other = "other in group";
    assert_eq!(
        link.reports(),
        ["Opened", other, r#"established Some("other")"#, other]
    );
    let [own] = &link.announced()[..] else {
        panic!("one announcement");
    };
    assert_eq!(&*own.node_id, "own");
    link.notify(topology("own", 1, false));
    assert_eq!(link.announced(), []);
    link.notify(topology("own", 2, true));
    assert_eq!(link.announced()[0].backup.as_deref(), Some("own:2"));
}

#[test]
fn wrong_credentials_are_reported_and_end_the_link() {
    let mut link = Link::open("guess", false);
    assert!(
        link.reports()
            .iter()
            .any(|it| it.starts_with("LoginRefused"))
    );
    assert!(link.out.close.is_some());
    assert_eq!(link.announced(), []);
}

#[test]
fn a_silent_pair_is_given_up_long_before_the_connection_ttl() {
    for (to_pair, expected) in [(true, 5), (false, 60)] {
        let mut link = Link::open("secret", to_pair);
        let mut now = START;
        while let Some(monotonic) = link.machine.deadline() {
            now = Now { monotonic, ..now };
            link.machine.expire(now, &mut link.out);
        }
        assert_eq!(now.monotonic.since(START.monotonic).as_secs(), expected);
    }
}
