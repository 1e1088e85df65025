// SPDX-License-Identifier: Apache-2.0
//! Tests of the step that follows from the replies of a round.

use super::*;
use Condition::{Failing, Running, Suspended};

const ALONE: Own<'static> = Own {
    address: "b",
    replica: Backup::Absent,
    backup: None,
    chosen: None,
    is_overdue: false,
};
const IN_SYNC_AT_A: Own<'static> = Own {
    replica: Backup::InSync,
    backup: Some("backup at a"),
    ..ALONE
};

fn free(count: u32) -> Reply {
    Reply {
        count,
        ..Reply::default()
    }
}

fn full(condition: Condition) -> Reply {
    Reply {
        condition,
        refusal: "full".to_owned(),
        ..free(1)
    }
}

fn needy(reply: Reply) -> Reply {
    Reply {
        lacks_backup: true,
        ..reply
    }
}

fn step<const N: usize>(own: Own<'_>, replies: [(&str, Reply); N]) -> BackupAction {
    let replies = replies.map(|(host, reply)| {
        let address = format!("backup at {host}");
        (host.to_owned(), Reply { address, ..reply })
    });
    next_step(own, &replies.into())
}

fn request<const N: usize>(hosts: [&str; N]) -> BackupAction {
    BackupAction::Request(hosts.map(str::to_owned).into())
}

fn retire(host: &str, ask: Ask) -> BackupAction {
    BackupAction::Retire(vec![(host.to_owned(), ask)])
}

#[test]
fn the_host_with_the_fewest_backups_is_asked_first_and_then_the_next_in_the_ring() {
    let replies = [
        ("a", free(0)),
        ("c", free(1)),
        ("d", free(0)),
        ("e", full(Condition::None)),
    ];
    assert_eq!(step(ALONE, replies), request(["d", "a", "c"]));
}

#[test]
fn a_host_that_has_the_data_is_asked_first_and_one_whose_backup_fails_is_not() {
    let replies = [("a", full(Suspended)), ("c", free(0)), ("d", full(Failing))];
    assert_eq!(step(ALONE, replies), request(["a", "c"]));
}

#[test]
fn a_running_or_connected_backup_prevents_a_request_unless_it_never_connects() {
    let replies = [("a", full(Running)), ("c", free(0))];
    assert_eq!(step(ALONE, replies.clone()), BackupAction::Keep);
    assert_eq!(step(IN_SYNC_AT_A, [("c", free(0))]), BackupAction::Keep);
    let overdue = Own {
        is_overdue: true,
        ..ALONE
    };
    assert_eq!(step(overdue, replies), request(["c"]));
}

#[test]
fn a_surplus_backup_is_suspended_and_is_released_only_when_the_other_is_in_sync() {
    let beside = |own, condition| step(own, [("a", full(Running)), ("c", full(condition))]);
    assert_eq!(beside(IN_SYNC_AT_A, Running), retire("c", Ask::Suspend));
    assert_eq!(beside(IN_SYNC_AT_A, Suspended), retire("c", Ask::Release));
    let copying = Own {
        replica: Backup::Copying,
        ..IN_SYNC_AT_A
    };
    let not_yet_replaced = Own {
        backup: Some("backup at c"),
        ..IN_SYNC_AT_A
    };
    for own in [copying, not_yet_replaced] {
        assert_eq!(beside(own, Suspended), retire("c", Ask::Suspend));
    }
}

#[test]
fn a_backup_moves_to_a_node_without_one_if_that_frees_a_place() {
    let beside = |at_a| step(IN_SYNC_AT_A, [("a", at_a), ("c", needy(free(0)))]);
    assert_eq!(beside(full(Running)), BackupAction::Move("c".to_owned()));
    assert_eq!(beside(needy(full(Running))), BackupAction::Keep);
    let has_room = Reply {
        condition: Running,
        ..free(1)
    };
    assert_eq!(beside(has_room), BackupAction::Keep);
    let moving = Own {
        chosen: Some("c"),
        ..IN_SYNC_AT_A
    };
    let replies = [("a", full(Running)), ("c", full(Running))];
    assert_eq!(step(moving, replies), retire("a", Ask::Suspend));
}
