// SPDX-License-Identifier: Apache-2.0
//! The merge after a split brain: the records that only the yielding broker acknowledged are added to the active broker.
//! `docs/internals/ha-protocol.md`, M2 to M10.
//!
//! ```text
//! yielding broker                    active broker
//!    Tail ────────────────────────▶    looks up the progress of an earlier merge
//!    ◀──────────────────────── Known
//!    Rescue, Rescue, … ───────────▶    ordinary changes, which pass its gate
//!    ◀─────────────────── Merged(n)    n items are durable
//!    Rescue (empty) ──────────────▶
//!    ◀─────────────────── Merged(all)  the yielding broker cuts its journal and joins
//! ```
//!
//! The yielding broker's journal is unchanged until the end. After any failure the merge starts again, and skips what the
//! active broker has.

mod large_body;
mod receiver;
mod sender;

pub(super) use receiver::IncomingMerge;
pub(super) use sender::OutgoingMerge;
