// SPDX-License-Identifier: Apache-2.0
//! Authentication and authorization: credentials, identities, SASL exchanges and permissions.

#[doc(hidden)]
pub mod bearer;
#[doc(hidden)]
pub mod certificate;
#[doc(hidden)]
pub mod client_ids;
pub mod exchange;
#[doc(hidden)]
pub mod login;
pub mod permissions;
#[doc(hidden)]
pub mod rates;
#[doc(hidden)]
pub mod rights;
pub mod user;
