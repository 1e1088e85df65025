// SPDX-License-Identifier: Apache-2.0
//! The tickets with a fixed meaning. [`Requests`](crate::requests::Requests) issues all others.

use hind_model::id::Ticket;

/// The ticket of a command whose result, even a refusal, is ignored.
pub(crate) const UNREPORTED: Ticket = Ticket(0);

/// The ticket of a login.
pub(crate) const LOGIN: Ticket = Ticket(1);
