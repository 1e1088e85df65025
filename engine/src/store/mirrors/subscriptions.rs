// SPDX-License-Identifier: Apache-2.0
//! What a site that may lack subscriptions tells the other site with each publication. FORMAT.md, "Missed subscriptions".

use crate::journal::layout::Reader;
use crate::journal::layout::Sink;
use bytes::BytesMut;
use hind_model::site::mirror::{MirrorEvent, Part};

/// Whether a node knows the subscriptions of the other site. The numbers are sent.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) enum Completeness {
    #[default]
    Complete = 0,
    /// The node may lack those that the other site has created in its absence.
    Outdated = 1,
    /// The node has lost data, and may lack any.
    Lost = 2,
}

impl Completeness {
    pub fn from_number(number: i64) -> Self {
        match number {
            0 => Self::Complete,
            1 => Self::Outdated,
            _ => Self::Lost,
        }
    }
}

/// The subscriptions that a site has considered for a publication, whether or not they have taken it.
#[derive(Debug)]
pub(crate) struct KnownSubscriptions {
    pub has_lost_data: bool,
    /// The highest id that the site had received from the other one when it was last complete.
    pub received: u64,
    /// The sorted hashes of the queue names.
    pub names: Vec<u64>,
}

impl KnownSubscriptions {
    pub fn of(event: &MirrorEvent<'_>) -> Option<Self> {
        let mut from = Reader(event.addendum.get(Part::Subscriptions)?);
        Some(Self {
            has_lost_data: from.bits(1)? == 1,
            received: from.u64()?,
            names: from.list(8, Reader::u64)?,
        })
    }

    pub fn write(&self, addendum: &mut BytesMut) {
        let mut out = Vec::new();
        out.u8(self.has_lost_data.into());
        out.u64(self.received);
        out.count(self.names.len());
        self.names.iter().for_each(|it| out.u64(*it));
        Part::Subscriptions.write(&out, addendum);
    }
}
