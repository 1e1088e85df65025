// SPDX-License-Identifier: Apache-2.0
//! Expiry and dead letters.

mod expiry;
mod undelivered;
