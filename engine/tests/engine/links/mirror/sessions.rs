// SPDX-License-Identifier: Apache-2.0
//! The end of an MQTT session at a mirror's target.

use hind_model::message::Qos;
use hind_model::site::mirror::Traits;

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
fn a_target_keeps_a_session_that_has_moved_until_its_queue_is_deleted() {
    let (mut source, mut target) = with_session();
    end_session(&mut source);
    let events = source.mirror_events();
    let find = |action| {
        let mut all = events.iter();
        all.find(|it| MirrorEvent::of(it).is_some_and(|it| it.action == action))
    };
    let (deletion, end) = find(Action::DeleteQueue)
        .zip(find(Action::Session))
        .expect("the events of an end");
    // In a move, the session ends first.
    let mut moved = MirrorEvent::of(end).expect("an event");
    moved.id = MirrorEvent::of(deletion).expect("an event").id - 1;
    for extension in &mut moved.extension.iter_mut() {
        extension.traits = extension.traits.with(Traits::MOVED, true);
    }
    target.apply_events(&[moved.wrap(&MirrorEvent::unwrap(end))]);
    target.restart();
    assert!(has_session(&target));
    target.apply_events(std::slice::from_ref(deletion));
    assert_eq!(
        (has_session(&target), target.queue_len("c.t")),
        (false, None)
    );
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
