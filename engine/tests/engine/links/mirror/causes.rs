// SPDX-License-Identifier: Apache-2.0
//! The stages for the causes that `why` names at mirrors. Each returns a broker with the queue to ask for.

use super::dual::Dual;
use super::*;

pub(crate) fn sync() -> (Broker, String) {
    let mut source = site(
        1,
        &Default::default(),
        Some(Mirror {
            sync: true,
            ..mirror()
        }),
    );
    source.connect(3, "a");
    source.send(3, message("q", "m"), Some(Anycast));
    source.pass(2_000);
    (source, "q".to_owned())
}

pub(crate) fn stalled() -> (Broker, String) {
    let mut source = site(1, &Default::default(), Some(mirror()));
    source.attach_mirror("frozen");
    source.send_many(1, "q", 0..1);
    source.pass(10_000);
    (source, queue_name("dr").to_string())
}

pub(crate) fn differs() -> (Broker, String) {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "q", 0..2);
    source.link_to(&mut target);
    source.open_reader(3, "q");
    target.result("queue.q", "removeAllMessages", "");
    target.open_reader(3, "q");
    source.compare_with(&mut target);
    (source, "q".to_owned())
}

pub(crate) fn standby() -> (Broker, String) {
    let (mut source, mut target) = one_way(&Default::default());
    source.send_many(1, "q", 0..2);
    source.mirror_to(&mut target);
    (target, "q".to_owned())
}

pub(crate) fn orphan() -> (Broker, String) {
    let (mut upstream, queue) = (
        site(1, &Default::default(), None),
        "federation.f.policy.p.address.news.node.gone",
    );
    upstream.create_queue_on(queue, "news", "MULTICAST");
    upstream.send_many(1, "news", 0..2);
    (upstream, queue.to_owned())
}

fn dual_with_messages() -> Dual {
    let mut sites = Dual::new();
    sites.main.send_many(1, "q", 0..2);
    sites.run();
    sites
}

pub(crate) fn catching_up() -> (Broker, String) {
    let mut sites = dual_with_messages();
    sites.restart();
    (sites.main, "q".to_owned())
}

pub(crate) fn paused() -> (Broker, String) {
    let mut sites = dual_with_messages();
    sites
        .spare
        .result("broker", "switchSite", super::disasters::EXCLUSIVE);
    sites.run();
    sites.main.open_reader(3, "q");
    (sites.main, "q".to_owned())
}

pub(crate) fn left_to_other_site() -> (Broker, String) {
    let mut sites = dual_with_messages();
    sites.spare.federate(3, "q");
    (sites.spare, "q".to_owned())
}
