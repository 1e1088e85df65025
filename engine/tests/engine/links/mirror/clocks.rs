// SPDX-License-Identifier: Apache-2.0
//! MQTT's state at sites whose clocks differ or step.

use hind_model::client_session::SessionExpiry;
use hind_model::message::Qos;

use super::*;
use crate::harness::client::{attach, published};

const DAY: u64 = 86_400_000;
const DEVICE: u64 = 3;

fn sites() -> [Broker; 2] {
    [1, 2].map(|it| site(it, &Default::default(), Some(mirror())))
}

#[test]
fn a_site_whose_clock_is_ahead_keeps_the_copy_of_a_session_for_its_whole_interval() {
    let [mut main, mut spare] = sites();
    spare.now.wall += 10 * DAY;
    let mut for_a_week = attach("c");
    for_a_week.expiry = SessionExpiry(7 * 86_400);
    main.attach(DEVICE, for_a_week);
    main.subscribe(DEVICE, 1, "c", "t", Qos::AtLeastOnce);
    main.lose(DEVICE);
    main.link_to(&mut spare);
    spare.pass(7 * DAY);
    assert_eq!(
        spare.attach(DEVICE, attach("c")),
        ["attached 0 present [t] []"]
    );
}

#[test]
fn a_retained_message_from_the_future_is_replaced_and_deleted_at_the_other_site() {
    let [mut main, mut spare] = sites();
    main.link_to(&mut spare);
    for (body, ahead) in [("wrong", DAY), ("next", 0), ("", 0)] {
        let timestamp = main.now.wall + ahead;
        main.retain(
            1,
            Message {
                timestamp,
                ..published("t", body, Qos::AtLeastOnce)
            },
        );
        main.exchange_with(&mut spare);
        let retained = spare.node.engine().state().retained.of("t");
        assert_eq!(
            retained.map_or(0, |it| it.body.len()),
            body.len() as u64,
            "{body}"
        );
    }
}
