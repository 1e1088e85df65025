// SPDX-License-Identifier: Apache-2.0
//! The end of an MQTT session at a mirror's target.

use hind_model::message::Qos;

use super::*;
use crate::harness::client::attach;

const DEVICE: u64 = 3;

/// A source and a target that have the session of the client `c`.
fn with_session() -> (Broker, Broker) {
    let (mut source, mut target) = one_way(&Default::default());
    source.attach(DEVICE, attach("c"));
    source.subscribe(DEVICE, 1, "c", "t", Qos::AtLeastOnce);
    source.lose(DEVICE);
    source.greet(&mut target);
    for _ in 0..15 {
        source.pass(200);
        target.pass(200);
        source.exchange_with(&mut target);
    }
    target.lose(IN);
    assert!(has_session(&target));
    (source, target)
}

fn has_session(site: &Broker) -> bool {
    let state = site.node.engine().state();
    state.client_sessions.of_client("c").is_some()
}

fn end_session(source: &mut Broker) {
    let clean = Attach {
        clean: true,
        expiry: hind_model::client_session::SessionExpiry::AT_ONCE,
        ..attach("c")
    };
    source.attach(DEVICE, clean);
    source.lose(DEVICE);
    source.rest();
}

#[test]
fn a_target_that_is_restored_before_the_next_checkpoint_gets_its_deletions_again() {
    let (mut source, mut target) = with_session();
    let restore = target.back_up();
    end_session(&mut source);
    source.mirror_to(&mut target);
    assert!(!has_session(&target));
    restore(&mut target);
    // The link has ended before its next status.
    source.events.clear();
    let attached = SiteCommand::MirrorTarget(target.node_id().into(), Dialect::Level5);
    source.ask(LINK, Command::Site(attached));
    target.accept_link();
    source.exchange_with(&mut target);
    assert_eq!(
        (has_session(&target), target.queue_len("c.t")),
        (false, None)
    );
}
