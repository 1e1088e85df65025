// SPDX-License-Identifier: Apache-2.0
//! A site is lost, returns intact, restored or empty, or hands over.

use hind_model::message::Qos;

use super::dual::Dual;
use super::*;
use crate::harness::client::attach;

const FORCED: &str = "[true,false,0]";
const PLANNED: &str = "[false,false,20000]";
pub(super) const EXCLUSIVE: &str = "[false,true,20000]";

fn send_expiring(site: &mut Broker, address: &str) {
    let expiration = site.now.wall + 20_000;
    site.send(
        1,
        Message {
            expiration,
            ..message(address, "m0")
        },
        Some(Anycast),
    );
}

fn subscribe(site: &mut Broker, topic: &str) {
    site.attach(3, attach("c"));
    site.subscribe(3, 1, "c", topic, Qos::AtLeastOnce);
    site.lose(3);
    site.rest();
}

#[test]
fn a_returning_site_acts_on_new_and_unmirrored_messages_and_on_old_ones_after_a_takeover() {
    let mut sites = Dual::new();
    for address in ["old", "replies.unmirrored"] {
        send_expiring(&mut sites.main, address);
    }
    sites.run();
    sites.restart();
    let main = &mut sites.main;
    send_expiring(main, "new");
    main.idle(70);
    assert_eq!(
        ["old", "replies.unmirrored", "new"].map(|it| main.queue_len(it).unwrap_or(0)),
        [1, 0, 0]
    );
    assert_eq!(main.result("broker", "takeOverMirrors", ""), "1");
    main.idle(70);
    assert_eq!(main.queue_len("old").unwrap_or(0), 0);
}

#[test]
fn an_empty_site_adopts_the_messages_of_its_former_node_and_keeps_all_subscriptions() {
    let mut sites = Dual::new();
    send_expiring(&mut sites.main, "orders");
    subscribe(&mut sites.main, "t");
    sites.run();
    sites.spare.restart();
    sites.main = site(3, &Default::default(), Some(mirror()));
    sites.main.idle(8);
    subscribe(&mut sites.main, "u");
    sites.connect();
    assert_eq!(sites.lengths("orders"), [Some(1); 2]);
    sites.main.idle(70);
    sites.run();
    assert_eq!(sites.lengths("orders"), [Some(0); 2]);
    for site in [&mut sites.main, &mut sites.spare] {
        let told = site.attach(4, attach("c")).concat();
        assert!(told.contains("[t, u]") || told.contains("[u, t]"), "{told}");
    }
}

#[test]
fn a_client_that_visits_the_other_site_keeps_the_subscription_that_the_filter_leaves_out() {
    let mut sites = Dual::with(&Mirror {
        address_filter: "shared".into(),
        ..mirror()
    });
    for topic in ["shared", "local"] {
        subscribe(&mut sites.main, topic);
    }
    sites.run();
    assert_eq!(sites.lengths("c.local"), [Some(0), None]);
    subscribe(&mut sites.spare, "shared");
    sites.run();
    assert_eq!(sites.lengths("c.local"), [Some(0), None]);
    let told = sites.main.attach(4, attach("c")).concat();
    assert!(told.contains("local") && told.contains("shared"), "{told}");
}

#[test]
fn a_restored_site_neither_deletes_nor_revives_a_queue() {
    let mut sites = Dual::new();
    for name in ["ended", "kept"] {
        sites.main.create_queue_on(name, "news", "MULTICAST");
    }
    sites.spare.send_many(1, "orders", 0..2);
    sites.run();
    let restore = sites.spare.back_up();
    sites.main.result("broker", "destroyQueue", r#"["ended"]"#);
    sites.run();
    sites.main.restart();
    restore(&mut sites.spare);
    sites
        .spare
        .result("broker", "destroyQueue", r#"["orders"]"#);
    sites.spare.result("broker", "destroyQueue", r#"["kept"]"#);
    sites.connect();
    assert_eq!(sites.lengths("orders"), [Some(2); 2]);
    assert!(sites.spare.mirror_notices().contains(&MirrorNotice::Behind));
    assert_eq!(
        (sites.lengths("ended"), sites.lengths("kept")),
        ([None; 2], [Some(0); 2])
    );
    sites.spare.result("broker", "destroyQueue", r#"["kept"]"#);
    sites.run();
    assert_eq!(sites.lengths("kept"), [None; 2]);
}

#[test]
fn a_site_that_has_lost_an_idle_queue_gets_its_filter_although_a_message_comes_first() {
    for is_restored in [false, true] {
        let mut sites = Dual::new();
        let restore = sites.spare.back_up();
        let queue = r#"["{\"name\":\"plain\",\"address\":\"news\",\"routing-type\":\"MULTICAST\",\"filter-string\":\"colour IS NULL\"}"]"#;
        sites.main.result("broker", "createQueue", queue);
        sites.run();
        sites.main.restart();
        publish(&mut sites.main, "m0");
        assert_eq!(sites.main.consume_all("plain"), ["m0"]);
        match is_restored {
            true => restore(&mut sites.spare),
            false => sites.spare = site(3, &Default::default(), Some(mirror())),
        }
        sites.connect();
        let filters = [&mut sites.main, &mut sites.spare]
            .map(|it| it.result("queue.plain", "getFilter", "[]"));
        assert!(
            filters.iter().all(|it| it.contains("colour")),
            "{is_restored}: {filters:?}"
        );
    }
}

#[test]
fn the_tombstone_in_a_restored_copy_does_not_delete_a_renewed_queue() {
    let mut sites = Dual::new();
    sites.main.create_queue_on("q", "news", "MULTICAST");
    sites.main.result("broker", "destroyQueue", r#"["q"]"#);
    let restore = sites.main.back_up();
    sites.main.create_queue_on("q", "news", "MULTICAST");
    sites.main.send_many(1, "news", 0..2);
    sites.run();
    sites.spare.restart();
    restore(&mut sites.main);
    sites.connect();
    assert_eq!(sites.lengths("q"), [Some(2); 2]);
}

#[test]
fn a_restart_is_not_taken_for_a_restore() {
    let mut sites = Dual::new();
    sites.main.send_many(1, "q", 0..2);
    sites.run();
    sites.restart();
    sites.main.result("broker", "destroyQueue", r#"["q"]"#);
    assert_eq!(sites.acts_on(), ["new"; 2]);
    sites.connect();
    assert_eq!(sites.acts_on(), ["own"; 2]);
    assert_eq!(sites.lengths("q"), [None; 2]);
}

#[test]
fn a_planned_switch_waits_for_consumers_and_goes_on_as_before_after_its_timeout() {
    let mut sites = Dual::new();
    sites.main.send_many(1, "q", 0..1);
    sites.main.open_reader(3, "q");
    let mut held = sites.main.take_deliveries(3);
    sites
        .spare
        .result("broker", "switchSite", "[false,false,4000]");
    sites.run();
    sites.main.send_many(1, "q", 1..2);
    assert!(sites.main.take_deliveries(3).is_empty());
    sites.run();
    assert_eq!(sites.spare.site_status("switch.phase"), "failed");
    assert!(
        sites
            .spare
            .site_status("switch.detail")
            .ends_with("the queue q.")
    );
    held.extend(sites.main.take_deliveries(3));
    assert_eq!(
        (held.len(), sites.acts_on()),
        (2, ["own"; 2].map(String::from))
    );

    sites.spare.result("broker", "switchSite", EXCLUSIVE);
    sites.run();
    sites.main.send_many(1, "q", 2..3);
    sites.main.accept_all(3, &held);
    sites.run();
    assert_eq!(sites.spare.site_status("switch.phase"), "done");
    assert_eq!(sites.acts_on(), ["none", "all"]);
    assert!(sites.main.take_deliveries(3).is_empty());
    assert_eq!(sites.spare.consume_all("q"), numbered([2]));
}

#[test]
fn of_two_forced_switches_one_wins_and_standing_by_returns_each_site_to_its_own_messages() {
    let mut sites = Dual::new();
    sites.restart();
    for site in [&mut sites.main, &mut sites.spare] {
        site.result("broker", "switchSite", FORCED);
    }
    assert_eq!(sites.acts_on(), ["all"; 2]);
    sites.connect();
    let mut roles = sites.acts_on();
    roles.sort();
    assert_eq!(roles, ["all", "none"]);
    sites.main.result("broker", "switchSite", PLANNED);
    sites.run();
    assert_eq!(sites.main.result("broker", "standByForMirrors", ""), "1");
    sites.run();
    assert_eq!(sites.acts_on(), ["own"; 2]);
}

#[test]
fn a_takeover_ends_when_the_other_site_has_meanwhile_returned_each_site_to_its_own_messages() {
    let mut sites = Dual::new();
    sites.run();
    for site in [&mut sites.main, &mut sites.spare] {
        site.result("broker", "switchSite", FORCED);
    }
    sites.main.result("broker", "standByForMirrors", "");
    sites.run();
    assert_eq!(sites.acts_on(), ["own"; 2]);
}

#[test]
fn a_forced_switch_suspends_sync_across_a_restart_until_the_other_site_has_caught_up() {
    let mut sites = Dual::with(&Mirror {
        sync: true,
        ..mirror()
    });
    sites.restart();
    sites.spare.result("broker", "switchSite", FORCED);
    sites.spare.restart();
    sites.spare.send_many(1, "q", 0..4);
    sites.spare.take("q", is_even);
    let figures = |site: &mut Broker| {
        ["sync", "leftBehind", "exact"].map(|it| site.site_status(&format!("site.outgoing.{it}")))
    };
    assert_eq!(figures(&mut sites.spare), ["suspended", "2", "true"]);
    sites.connect();
    assert_eq!(figures(&mut sites.spare), ["on", "0", "true"]);
}

#[test]
fn a_federation_takes_the_messages_of_the_other_site_unless_that_has_one_too() {
    let mut sites = Dual::new();
    for queue in ["one", "both"] {
        sites.main.send_many(1, queue, 0..1);
    }
    sites.run();
    sites.main.federate(3, "both");
    sites.spare.federate(3, "both");
    sites.spare.federate(4, "one");
    sites.run();
    assert_eq!(
        [3, 4].map(|it| sites.spare.take_deliveries(it).len()),
        [0, 1]
    );
}

#[test]
fn a_deletion_that_the_mirror_leaves_out_is_not_repeated_from_its_tombstone() {
    let narrow = Mirror {
        address_filter: "news".into(),
        ..mirror()
    };
    let mut sites = Dual {
        main: site(1, &Default::default(), Some(narrow)),
        spare: site(2, &Default::default(), Some(mirror())),
    };
    sites.spare.create_queue_on("q", "q", "ANYCAST");
    sites.spare.send_many(1, "q", 0..2);
    sites.connect();
    sites.main.result("broker", "destroyQueue", r#"["q"]"#);
    sites.spare.result("broker", "compareMirror", r#"["dr"]"#);
    sites.run();
    assert_eq!(sites.lengths("q"), [Some(2); 2]);
}

#[test]
fn a_wider_filter_brings_the_deletions_that_the_narrow_one_has_left_out() {
    let (mut source, mut target) = one_way(&Default::default());
    source.create_queue_on("ended", "news", "MULTICAST");
    source.meet(&mut target);
    for (filter, length) in [("!replies,!news", Some(0)), ("!replies", None)] {
        source.sites = sites(Mirror {
            address_filter: filter.into(),
            ..mirror()
        });
        source.restart();
        if length.is_some() {
            source.result("broker", "destroyQueue", r#"["ended"]"#);
            // The target's last event is then newer than the deletion.
            source.send_many(1, "orders", 0..1);
        }
        source.meet(&mut target);
        assert_eq!(target.queue_len("ended"), length);
    }
}

fn publish(site: &mut Broker, body: &str) {
    site.send(1, message("news", body), Some(Multicast));
}

#[test]
fn what_an_empty_site_publishes_alone_reaches_each_subscription_once() {
    let mut sites = Dual::new();
    for name in ["away", "back"] {
        sites.main.create_queue_on(name, "news", "MULTICAST");
    }
    sites.run();
    sites.spare.restart();
    sites.main = site(3, &Default::default(), Some(mirror()));
    sites.main.idle(60);
    sites.main.restart();
    publish(&mut sites.main, "m0");
    for name in ["back", "new"] {
        sites.main.create_queue_on(name, "news", "MULTICAST");
    }
    publish(&mut sites.main, "m1");
    sites.connect();
    publish(&mut sites.main, "m2");
    sites.run();
    assert_eq!(
        ["away", "back", "new"].map(|it| sites.lengths(it)),
        [3, 3, 2].map(|it| [Some(it); 2])
    );
    assert_eq!(sites.main.consume_all("away"), numbered([0, 1, 2]));
}

#[test]
fn a_returning_site_publishes_to_the_subscriptions_of_its_absence_and_not_to_those_that_it_has_ended()
 {
    let mut sites = Dual::new();
    sites.spare.create_queue_on("ended", "news", "MULTICAST");
    sites.run();
    sites.restart();
    sites
        .spare
        .create_queue_on("meanwhile", "news", "MULTICAST");
    sites.main.result("broker", "destroyQueue", r#"["ended"]"#);
    publish(&mut sites.main, "m0");
    sites.connect();
    assert_eq!(
        ["ended", "meanwhile"].map(|it| sites.lengths(it)),
        [[None; 2], [Some(1); 2]]
    );
}
