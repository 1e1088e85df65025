// SPDX-License-Identifier: Apache-2.0
//! The kinds of disk fault, and the queue of faults that wait for an operation.

use std::fmt;

use hind_engine::journal::request::Request;

use super::What;
use super::exhaustion::{RequestKind, Resource};
use super::file::Losses;
use crate::simulator::counters::Counters;

/// A kind of disk fault.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fault {
    /// One operation takes hundreds of milliseconds.
    Slow,
    /// A write fails: some of it was written.
    FailedWrite,
    /// A sync fails: everything is written, nothing is synced, and a later sync proves nothing (fsyncgate).
    FailedSync,
    /// A read fails while the broker starts.
    FailedRead,
    /// There is no room for another segment.
    Full,
    /// ENOSPC or EMFILE at the next request of this kind.
    Exhausted(Resource, RequestKind),
    /// The disk exceeds the broker's usage limit, which is reported before any request fails.
    NearlyFull,
    /// One bit of synced data flips while the broker is down.
    BitFlip,
    /// Power fails during a write.
    Torn,
    /// One bit of a sealed page is flipped when it is read.
    PageFlipped,
    /// A sealed page has been cut short when it is read.
    PageCut,
    /// A sealed page cannot be read, this once.
    PageUnreadable,
    /// One bit of a large-message file is flipped when it is read.
    BodyFlipped,
    /// The body of a large message has been cut short when it is read.
    BodyCut,
    /// The file of the body of a large message is not there any more when it is read.
    BodyGone,
    /// The next few reads of pages, or of large bodies, fail.
    ReadErrors,
    /// The directory of pages, or of large bodies, is an empty mount point for a while.
    VolumeAway,
}

impl Fault {
    /// Every kind that a run may meet.
    pub const ALL: [Self; 8] = [
        Self::Slow,
        Self::FailedWrite,
        Self::FailedSync,
        Self::FailedRead,
        Self::Full,
        Self::NearlyFull,
        Self::BitFlip,
        Self::Torn,
    ];

    /// The kinds that fail or interrupt a request.
    pub const ERRORS: [Self; 5] = [
        Self::FailedWrite,
        Self::FailedSync,
        Self::FailedRead,
        Self::Full,
        Self::Torn,
    ];

    /// The kinds that damage pages.
    pub const OF_PAGES: [Self; 3] = [Self::PageFlipped, Self::PageCut, Self::PageUnreadable];

    /// The kinds that damage the bodies of large messages.
    pub const OF_BODIES: [Self; 3] = [Self::BodyFlipped, Self::BodyCut, Self::BodyGone];

    /// The kinds that keep intact files from being read for a while.
    pub const OUTAGES: [Self; 2] = [Self::ReadErrors, Self::VolumeAway];

    /// Its counter.
    pub fn counter(self) -> &'static str {
        match self {
            Self::Slow => "fault.slow",
            Self::FailedWrite => "fault.failed_write",
            Self::FailedSync => "fault.failed_sync",
            Self::FailedRead => "fault.failed_read",
            Self::Full => "fault.full",
            Self::Exhausted(Resource::Space, _) => "fault.no_space",
            Self::Exhausted(Resource::Descriptors, _) => "fault.no_descriptor",
            Self::NearlyFull => "fault.nearly_full",
            Self::BitFlip => "fault.bit_flip",
            Self::Torn => "fault.torn",
            Self::PageFlipped => "fault.page_flipped",
            Self::PageCut => "fault.page_cut",
            Self::PageUnreadable => "fault.page_unreadable",
            Self::BodyFlipped => "fault.body_flipped",
            Self::BodyCut => "fault.body_cut",
            Self::BodyGone => "fault.body_gone",
            Self::ReadErrors => "fault.read_errors",
            Self::VolumeAway => "fault.volume_away",
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Slow => "slow",
            Self::FailedWrite => "write failed",
            Self::FailedSync => "fdatasync failed",
            Self::FailedRead => "read failed",
            Self::Full | Self::Exhausted(Resource::Space, _) => "no space left on device",
            Self::Exhausted(Resource::Descriptors, _) => "too many open files",
            Self::NearlyFull => "nearly full",
            Self::BitFlip => "bit flip",
            Self::Torn => "power lost while writing",
            Self::PageFlipped => "bit flip in a page",
            Self::PageCut => "page cut short",
            Self::PageUnreadable => "page not readable",
            Self::BodyFlipped => "bit flip in the body of a large message",
            Self::BodyCut => "body of a large message cut short",
            Self::BodyGone => "body of a large message gone",
            Self::ReadErrors => "reads fail",
            Self::VolumeAway => "volume not mounted",
        })
    }
}

/// The faults that wait for a matching operation, and counters of those that have occurred.
#[derive(Clone, Default, Debug)]
pub struct Armed {
    waiting: Vec<Fault>,
    /// The faults that have occurred.
    pub hits: Counters,
}

impl Armed {
    /// Makes the next matching operation fail with this fault.
    pub fn arm(&mut self, fault: Fault) {
        self.waiting.push(fault);
    }

    /// How often this fault waits.
    pub fn count(&self, fault: Fault) -> usize {
        self.waiting.iter().filter(|it| **it == fault).count()
    }

    /// Cancels every fault that has not occurred.
    pub fn disarm(&mut self) {
        self.waiting.clear();
    }

    /// Whether a fault of this kind still waits.
    pub fn is_armed(&self, fault: Fault) -> bool {
        self.waiting.contains(&fault)
    }

    /// Counts a fault that was met.
    pub fn hit(&mut self, fault: Fault) {
        self.hits.hit(fault.counter());
        if let Fault::Exhausted(_, kind) = fault {
            self.hits.hit(kind.counter());
        }
    }

    /// The [`Fault::Exhausted`] that waits for this kind of request, if there is one.
    pub(super) fn exhaustion(&mut self, request: &Request) -> Option<Fault> {
        let kind = RequestKind::of(request);
        let resources = [Resource::Space, Resource::Descriptors];
        self.first(&resources.map(|resource| Fault::Exhausted(resource, kind)))
    }

    pub(super) fn slow(&mut self) -> bool {
        let slow = self.take(Fault::Slow);
        if slow {
            self.hit(Fault::Slow);
        }
        slow
    }

    /// The fault that spoils this operation, if one waits for its kind.
    pub(super) fn failure(&mut self, creates: bool, what: &What) -> Option<Fault> {
        let requests = match what {
            What::Group(group) => group.as_slice(),
            What::Other(request) => std::slice::from_ref(request),
        };
        if let Some(fault) = requests.iter().find_map(|it| self.exhaustion(it)) {
            return Some(fault);
        }
        let writes = matches!(what, What::Group(group)
            if group.iter().any(|request| matches!(request, Request::Batch(_))))
            || matches!(
                what,
                What::Other(Request::SetAside { .. } | Request::Cut { .. })
            );
        let reads = matches!(
            what,
            What::Other(Request::ReadSegment(_) | Request::ReadState | Request::ListSegments)
        );
        let of_this_kind = [
            (creates, Fault::Full),
            (writes, Fault::FailedWrite),
            (writes, Fault::FailedSync),
            (reads, Fault::FailedRead),
        ];
        of_this_kind
            .into_iter()
            .find(|(applies, fault)| *applies && self.take(*fault))
            .map(|(_, fault)| fault)
    }

    /// The first of these faults that waits, to spoil an operation about pages or large messages.
    pub(super) fn first(&mut self, faults: &[Fault]) -> Option<Fault> {
        faults.iter().copied().find(|fault| self.take(*fault))
    }

    /// Counts what a power loss did to unsynced writes, once per power loss and kind.
    pub(super) fn lost(&mut self, losses: Losses) {
        for (happened, counter) in [
            (losses.lost, "loss.lost"),
            (losses.torn, "loss.torn"),
            (losses.reordered, "loss.reordered"),
        ] {
            if happened > 0 {
                self.hits.hit(counter);
            }
        }
    }

    fn take(&mut self, fault: Fault) -> bool {
        let place = self.waiting.iter().position(|waiting| *waiting == fault);
        if let Some(place) = place {
            self.waiting.remove(place);
        }
        place.is_some()
    }
}
