// SPDX-License-Identifier: Apache-2.0
//! What one half has acknowledged alone goes to the other one, which serves, before the first follows it: M2 to M10.
//!
//! ```text
//! gives way                          serves
//!    Tail ────────────────────────▶    how much of it is here already?
//!    ◀──────────────────────── Known
//!    Rescue, Rescue, … ───────────▶    ordinary changes, which pass its gate
//!    ◀─────────────────── Merged(n)    so many are here for good
//!    Rescue (nothing) ────────────▶
//!    ◀─────────────────── Merged(all)  the log of the first is cut, and it follows
//! ```
//!
//! Until then the log of the first is as it was: whatever breaks, everything is begun again, and what had come stays known.

mod large_body;
mod receiver;
mod sender;

pub(super) use receiver::IncomingMerge;
pub(super) use sender::OutgoingMerge;
