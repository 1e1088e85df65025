// SPDX-License-Identifier: Apache-2.0
//! The contract's cases for `journal.manifest` and the reads of the scrub.

use bytes::Bytes;
use hind_engine::journal::Content;
use hind_engine::journal::request::{Completion, Request, Segment};

use super::{Case, Expectation, stores, write};

fn writes(bytes: &'static str) -> Expectation {
    Expectation::Ask(Request::WriteManifest(bytes.into()), Vec::new())
}

fn reads(bytes: Option<&'static str>) -> Expectation {
    Expectation::Ask(
        Request::ReadManifest,
        vec![Completion::Manifest(bytes.map(Bytes::from))],
    )
}

pub(super) fn cases() -> Vec<Case> {
    let (segment, offset, length) = (Segment(1), 2, 3);
    let empty = Content::of(segment, Bytes::new());
    vec![
        Case {
            title: "a shorter write of the manifest → keeps what follows it, also after a restart",
            steps: vec![
                reads(None),
                writes("old, state"),
                writes("new"),
                Expectation::Restart,
                reads(Some("new, state")),
            ],
        },
        Case {
            title: "a segment that does not exist → reads as empty, and stops nothing",
            steps: vec![
                Expectation::Ask(
                    Request::ReadSegment(segment),
                    vec![Completion::Segment(segment, empty)],
                ),
                stores(vec![write(1, 0, &[b"record"])], true, 1),
                Expectation::Ask(
                    Request::ReadPart {
                        segment,
                        offset,
                        length,
                    },
                    vec![Completion::Part(segment, Ok("cor".into()))],
                ),
            ],
        },
    ]
}
