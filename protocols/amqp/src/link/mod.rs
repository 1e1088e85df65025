// SPDX-License-Identifier: Apache-2.0
//! The links of a session: attaching, resuming and the three kinds of endpoint [AMQP 2.6].

pub(crate) mod attach;
pub(crate) mod coordinator;
mod filter_expression;
pub(crate) mod receiver;
pub(crate) mod resume;
pub(crate) mod sender;
pub(crate) mod site_outcome;
mod stream;
