// SPDX-License-Identifier: Apache-2.0
//! Which broker of a shared store listens during a takeover.

use super::*;

#[test]
fn only_the_successor_listens_during_a_stop_and_a_failback() {
    let mut set = Set::<3>::serving(true);
    assert_eq!(set.listens(), [false; 3]);
    // A client that has not left keeps the lock with its broker.
    set.brokers[PRIMARY].connect(1, "client");
    set.stop(PRIMARY);
    set.settle();
    assert_eq!(
        (set.holder, set.listens()),
        (Some(PRIMARY), [false, true, false])
    );
    set.kill(PRIMARY);
    set.settle();
    set.brokers[BACKUP].connect(1, "client");
    set.pass(BACKUP, SERVICE_MS);
    set.start(PRIMARY);
    set.settle();
    assert_eq!(
        (set.holder, set.listens()),
        (Some(BACKUP), [true, false, false])
    );
}

#[test]
fn after_a_kill_the_backup_listens_before_it_serves() {
    let mut pair = Pair::serving(false);
    pair.kill(PRIMARY);
    pair.look(BACKUP);
    let expected = [
        HostCommand::Ajar,
        HostCommand::Listen(true),
        HostCommand::Open,
    ];
    assert_eq!(pair.brokers[BACKUP].host_commands, expected);
}

#[test]
fn a_successor_closes_its_ports_again_if_the_primary_returns_first() {
    for order in [[PRIMARY, BACKUP], [BACKUP, PRIMARY]] {
        let mut pair = Pair::serving(true);
        pair.brokers[PRIMARY].connect(1, "client");
        pair.stop(PRIMARY);
        pair.look(BACKUP);
        assert!(pair.listens()[BACKUP]);
        pair.kill(PRIMARY);
        pair.start(PRIMARY);
        order.into_iter().for_each(|side| pair.look(side));
        assert!(
            pair.serves()[PRIMARY] && !pair.listens()[BACKUP],
            "{order:?}"
        );
    }
}
