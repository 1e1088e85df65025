// SPDX-License-Identifier: Apache-2.0
//! The owners of MQTT sessions and XA branches through compaction, format levels and merges; and the names of new queues.

use hind_engine::journal::Level;
use hind_ha::Settings;
use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::*;
use hind_model::message::Qos;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::rights::{AccessRules, OwnershipPolicy};
use hind_model::settings::Matches;

use crate::harness::broker::*;
use crate::harness::client::attach;
use crate::harness::merge::{available, heal};
use crate::harness::pairs::{self, Pair};
use crate::harness::xa::{IN, WORK, xid};
use crate::work_budget::MANY;

const CLIENT: u64 = 40;

/// Under `t`, the users `a` and `b` may do the same, and `cleaner` may also delete. Only `cleaner` may consume from `out`.
fn secured(mut settings: Settings, ownership: OwnershipPolicy) -> Settings {
    use Permission::*;
    let mut security = Matches::new(WildcardSyntax::default(), None);
    for (pattern, of_users) in [
        ("#", &[][..]),
        ("orders.#", &[]),
        ("t.#", &[CreateAddress, CreateDurableQueue, Send, Consume]),
        ("t.x::provided", &[CreateDurableQueue, Consume]),
        ("out", &[CreateAddress, CreateDurableQueue, Send]),
    ] {
        let mut granted = Permissions::default();
        for permission in Permission::ALL {
            granted.grant(*permission, "admin");
            if !of_users.is_empty() {
                granted.grant(*permission, "cleaner");
            }
        }
        for user in ["a", "b"] {
            of_users.iter().for_each(|it| granted.grant(*it, user));
        }
        security.insert(pattern, granted).expect("a valid match");
    }
    security.set_access(AccessRules {
        ownership,
        ..AccessRules::default()
    });
    (settings.engine.security, settings.engine.security_enabled) = (security, true);
    settings
}

impl Broker {
    /// What a new connection of the user is told at once.
    fn visit(&mut self, user: &str, action: impl FnOnce(&mut Self)) -> String {
        self.connect(CLIENT, user);
        action(self);
        let told = self.told(CLIENT).join("; ");
        self.lose(CLIENT);
        told
    }

    fn resume_unit(&mut self) {
        self.session(
            CLIENT,
            ClientSessionCommand::Attach(Box::new(attach("unit"))),
        );
    }

    fn request_xa(&mut self, command: XaCommand) {
        let ticket = self.ticket();
        self.ask(CLIENT, Command::Xa(SESSION, command, ticket));
    }

    /// `a` leaves a session, and a prepared branch with so many messages.
    fn leave_owned(&mut self, messages: u64) {
        self.visit("a", |it| {
            it.resume_unit();
            it.subscribe(CLIENT, 1, "unit", "t.x", Qos::AtLeastOnce);
            it.request_xa(XaCommand::Start(xid("owned"), WORK));
            for _ in 0..messages {
                it.send_in(CLIENT, message("out", "x"), Some(Anycast), IN);
            }
            it.request_xa(XaCommand::End {
                xid: xid("owned"),
                failed: false,
            });
            it.request_xa(XaCommand::Prepare(xid("owned")));
            it.pass(10);
        });
    }

    /// Whether the user is shown the branch, and gets the session.
    fn access_of(&mut self, user: &str) -> [bool; 2] {
        let listed = self.visit(user, |it| it.request_xa(XaCommand::Recover));
        let resumed = self.visit(user, Self::resume_unit);
        assert!(
            listed.contains("Branches")
                && (resumed.contains("present") || resumed.contains("belongs to another user")),
            "{listed} {resumed}"
        );
        [
            !listed.contains("Branches([])"),
            resumed.contains("present"),
        ]
    }

    /// A broker without a peer on a copy of this one's journal.
    fn alone(&self) -> Self {
        let mut copy = Self::start(secured(Settings::default(), OwnershipPolicy::Permissions));
        (copy.files, copy.manifest, copy.state) = (
            self.files.clone(),
            self.manifest.clone(),
            self.state.clone(),
        );
        copy.crash_and_restart();
        copy
    }
}

#[test]
fn each_policy_admits_its_users_to_a_session_and_a_branch() {
    for (policy, admitted) in [
        (OwnershipPolicy::None, &["a", "admin", "cleaner", "b"][..]),
        (OwnershipPolicy::Permissions, &["a", "admin", "cleaner"]),
        (OwnershipPolicy::Strict, &["a", "admin"]),
    ] {
        for user in ["a", "admin", "cleaner", "b"] {
            let mut broker = Broker::start(secured(Settings::default(), policy));
            broker.leave_owned(1);
            broker.assert_level(if policy == OwnershipPolicy::None {
                2
            } else {
                5
            });
            assert_eq!(
                broker.access_of(user),
                [admitted.contains(&user); 2],
                "{policy:?} {user}"
            );
        }
    }
}

#[test]
fn what_was_stored_without_an_owner_goes_to_a_user_who_could_have_created_it() {
    let mut earlier = Broker::start(secured(Settings::default(), OwnershipPolicy::None));
    earlier.leave_owned(1);
    let mut broker = earlier.alone();
    assert_eq!(
        ["stranger", "b", "a"].map(|it| broker.access_of(it)),
        [[false, false], [true, true], [true, false]]
    );
}

#[test]
fn the_owners_of_a_session_and_a_large_branch_outlast_compaction_and_a_crash() {
    let mut settings = secured(Settings::default(), OwnershipPolicy::Permissions);
    settings.journal.file_size = 8_192;
    let mut broker = Broker::start(settings);
    broker.limit_work();
    broker.leave_owned(MANY);
    assert!(
        broker.node.engine().state().prepared.len() > 1,
        "the branch has parts"
    );
    let last = *broker.files.keys().next_back().expect("a segment");
    broker.connect(1, "admin");
    broker.consume_with(1, 1, "churn", Some(Anycast), |it| {
        (it.settling, it.credit) = (Settling::BySending, Credit::messages(1_000))
    });
    for _ in 0..200 {
        broker.send(1, message("churn", &"x".repeat(3_000)), Some(Anycast));
    }
    assert!(!broker.files.contains_key(&last));
    broker.crash_and_restart();
    assert_eq!(
        ["b", "a"].map(|it| broker.access_of(it)),
        [[false; 2], [true; 2]]
    );
}

#[test]
fn owners_wait_in_memory_until_the_backup_supports_their_level() {
    let mut pair = Pair::with(|it| secured(pairs::settings(it), OwnershipPolicy::Permissions));
    for (level, stored) in [(Level(4), 2), (Level(5), 5)] {
        pair.kill(1);
        pair.level = level;
        pair.restart(1);
        pair.pass(500);
        if level == Level(4) {
            pair.brokers[0].leave_owned(1);
        }
        pair.pass(500);
        assert_eq!(pair.brokers[0].access_of("b"), [false; 2]);
        pair.brokers.iter().for_each(|it| it.assert_level(stored));
        assert_eq!(pair.digest(0), pair.digest(1));
    }
    assert_eq!(pair.brokers[0].alone().access_of("b"), [false; 2]);
}

#[test]
fn a_merge_after_a_split_brain_brings_the_owners() {
    for side in 0..2 {
        let mut pair = Pair::with(|it| secured(available(it), OwnershipPolicy::Permissions));
        pair.brokers[0].attach(1, attach("earlier"));
        pair.pass(500);
        pair.cut();
        pair.pass(5_000);
        pair.brokers[side].leave_owned(1);
        pair.brokers[1 - side].visit("admin", |it| {
            _ = it.send(CLIENT, message("memory", "x"), Some(Anycast))
        });
        let active = heal(&mut pair);
        let mut broker = pair.brokers[active].alone();
        assert_eq!(
            ["b", "a"].map(|it| broker.access_of(it)),
            [[false; 2], [true; 2]]
        );
    }
}

#[test]
fn a_queue_gets_a_scoped_name_only_if_another_user_may_need_its_plain_one() {
    for (user, name, routing, is_scoped) in [
        ("a", "work", Anycast, [false, true, true]),
        ("a", "orders.eu", Multicast, [false, true, true]),
        ("a", "billing", Multicast, [false, false, true]),
        ("a", "orders.t.x", Multicast, [false, false, true]),
        ("a", "t.y", Anycast, [false; 3]),
        ("a", "provided", Anycast, [false; 3]),
        (
            "a",
            "6f1c1f0e-8a52-4b0b-9d3e-0c5a1b2c3d4e",
            Multicast,
            [false; 3],
        ),
        ("admin", "orders.eu", Anycast, [false; 3]),
    ] {
        for (policy, is_scoped) in OwnershipPolicy::ALL.into_iter().zip(is_scoped) {
            let mut broker = Broker::start(secured(Settings::default(), policy));
            broker.visit(user, |it| {
                _ = it.consume(CLIENT, 1, &format!("t.x::{name}"), Some(routing))
            });
            let found = [name, &format!("{name}@t.x")].map(|it| broker.queue_len(it).is_some());
            assert_eq!(found, [!is_scoped, is_scoped], "{policy:?} {name}");
        }
    }
}

#[test]
fn after_a_restart_a_plain_name_means_the_scoped_queue_unless_the_user_may_read_that_address() {
    let mut broker = Broker::start(secured(Settings::default(), OwnershipPolicy::Permissions));
    broker.visit("a", |it| {
        _ = it.send(CLIENT, message("t.x::work", "job"), Some(Anycast))
    });
    broker.crash_and_restart();
    let gets_job = [
        ("a", "work"),
        ("b", "work"),
        ("admin", "work"),
        ("admin", "t.x::work"),
        ("a", "work"),
    ]
    .map(|(user, name)| {
        broker
            .visit(user, |it| _ = it.consume(CLIENT, 1, name, Some(Anycast)))
            .contains("job")
    });
    assert_eq!(gets_job, [true, true, false, true, true]);
}

#[test]
fn a_consumer_creates_no_second_queue_with_the_name_of_a_subscription() {
    let mut broker = Broker::start(Settings::default());
    broker.visit("a", |it| {
        _ = it.send(CLIENT, message("topic::work", "kept"), Some(Multicast))
    });
    let told = broker.visit("a", |it| _ = it.consume(CLIENT, 1, "work", Some(Anycast)));
    assert_eq!(
        (&*told, broker.queue_len("work")),
        ("refused AMQ229019: Queue work already exists", Some(1))
    );
}
