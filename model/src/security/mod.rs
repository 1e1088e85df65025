// SPDX-License-Identifier: Apache-2.0
//! Authentication and authorization: credentials, identities, SASL exchanges and permissions.

pub mod exchange;
pub mod permissions;
#[doc(hidden)]
pub mod rates;
pub mod user;
