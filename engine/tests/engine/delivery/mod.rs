// SPDX-License-Identifier: Apache-2.0
//! Browsers, slow consumers and resumed deliveries.

mod browsing;
mod slow_consumers;
mod termini;
