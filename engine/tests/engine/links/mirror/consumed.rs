// SPDX-License-Identifier: Apache-2.0
//! What was consumed at the target of a one-way mirror stays consumed.

use super::repair::{purge, repairs};
use super::*;

#[test]
fn a_restarted_target_gets_back_what_was_purged_or_deleted_but_not_what_was_consumed() {
    for (of_all, is_deleted) in [
        (AddressSettingsOverrides::default(), true),
        (small(), false),
    ] {
        let (mut source, mut target) = one_way(&of_all);
        source.send_many(1, "orders", 0..300);
        source.mirror_to(&mut target);
        let taken = Vec::from_iter(target.take("orders", is_even).iter().map(|it| body(it)));
        assert!(taken.len() > 1);
        match is_deleted {
            true => drop(target.result("broker", "destroyQueue", r#"["orders"]"#)),
            false => purge(&mut target, "orders"),
        }
        target.restart();
        source.link_to(&mut target);
        let mut left = numbered(0..300);
        left.retain(|it| !taken.contains(it));
        assert_eq!(target.consume_all("orders"), left);
        repairs(&mut source);
        source.compare_with(&mut target);
        assert_eq!((repairs(&mut source), target.count("orders")), (vec![], 0));
    }
}

#[test]
fn standing_by_after_a_takeover_brings_everything_back_once() {
    let (mut source, mut target) = one_way(&AddressSettingsOverrides::default());
    source.send_many(1, "orders", 0..6);
    source.mirror_to(&mut target);
    target.take("orders", is_even);
    target.result("broker", "takeOverMirrors", "");
    target.consume_all("orders");
    target.result("broker", "standByForMirrors", "");
    target.restart();
    source.link_to(&mut target);
    assert_eq!(target.consume_all("orders"), numbered(0..6));
    source.compare_with(&mut target);
    assert_eq!(target.count("orders"), 0);
}

#[test]
fn a_one_way_target_gets_a_deletion_whose_event_was_purged() {
    let (mut source, mut target) = one_way(&AddressSettingsOverrides::default());
    source.create_queue_on("old", "old", "ANYCAST");
    source.greet(&mut target);
    source.exchange_with(&mut target);
    source.result("broker", "destroyQueue", r#"["old"]"#);
    purge(&mut source, &queue_name("dr"));
    let has_queue = |site: &mut Broker| site.result("broker", "getQueueNames", "").contains("old");
    assert!(has_queue(&mut target));
    source.exchange_with(&mut target);
    assert!(!has_queue(&mut target));
}
