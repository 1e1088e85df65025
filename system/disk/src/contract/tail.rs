// SPDX-License-Identifier: Apache-2.0
//! The contract's cases for setting records aside and truncating the journal.

use hind_engine::journal::request::{Completion, Request, Segment};

use super::{Case, Expectation, lists, stores, write};

fn cuts(segment: u64, offset: u64) -> Expectation {
    let segment = Segment(segment);
    Expectation::Ask(Request::Cut { segment, offset }, vec![Completion::Cut])
}

fn sets_aside(from: u64, name: &str) -> Expectation {
    let request = Request::SetAside {
        from: Segment(from),
        directory: "oldreplica".into(),
    };
    Expectation::Ask(request, vec![Completion::SetAside(name.into())])
}

fn drops(name: &str) -> Expectation {
    Expectation::Ask(Request::DropAside(name.into()), vec![Completion::Dropped])
}

/// Three segments.
fn log() -> Expectation {
    let writes = vec![
        write(1, 0, &[b"first"]),
        write(2, 0, &[b"second"]),
        write(3, 0, &[b"third"]),
    ];
    stores(writes, true, 3)
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            title: "a log cut within a segment → ends there, also after a restart",
            steps: vec![
                log(),
                cuts(2, 3),
                lists(&[1, 2]),
                Expectation::Begins(2, b"sec"),
                Expectation::Lasts(2, 3),
                Expectation::Restart,
                lists(&[1, 2]),
                Expectation::Begins(1, b"first"),
                Expectation::Lasts(2, 3),
            ],
        },
        Case {
            title: "a log cut at the start of a segment → ends before it",
            steps: vec![
                log(),
                cuts(2, 0),
                lists(&[1]),
                Expectation::Begins(1, b"first"),
            ],
        },
        Case {
            title: "a log cut at its first byte → is empty, and so is an empty one",
            steps: vec![log(), cuts(1, 0), lists(&[]), cuts(1, 0), lists(&[])],
        },
        Case {
            title: "what was cut or released before → is in no file that is made afterwards",
            steps: vec![
                log(),
                Expectation::Ask(Request::Release(Segment(1)), Vec::new()),
                cuts(3, 0),
                stores(vec![write(3, 0, &[b"3"]), write(4, 0, &[b"4"])], true, 4),
                Expectation::Begins(3, b"3\0\0\0"),
                Expectation::Begins(4, b"4\0\0\0"),
                Expectation::Restart,
                lists(&[2, 3, 4]),
                Expectation::Begins(2, b"second"),
                Expectation::Begins(3, b"3\0\0\0"),
            ],
        },
        Case {
            title: "a segment that is not there → cannot be cut within",
            steps: vec![
                log(),
                Expectation::Fails(Request::Cut {
                    segment: Segment(4),
                    offset: 9,
                }),
            ],
        },
        Case {
            title: "segments set aside → stay, and get another directory each time",
            steps: vec![
                log(),
                sets_aside(2, "oldreplica.1"),
                sets_aside(3, "oldreplica.2"),
                lists(&[1, 2, 3]),
                Expectation::Restart,
                sets_aside(1, "oldreplica.3"),
                Expectation::Begins(2, b"second"),
            ],
        },
        Case {
            title: "segments set aside and dropped → are gone, once and twice, and their directory's name is free",
            steps: vec![
                log(),
                sets_aside(2, "oldreplica.1"),
                drops("oldreplica.1"),
                drops("oldreplica.1"),
                Expectation::Restart,
                sets_aside(3, "oldreplica.1"),
                lists(&[1, 2, 3]),
            ],
        },
    ]
}
