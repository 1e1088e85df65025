// SPDX-License-Identifier: Apache-2.0
//! The links of a session: attaching, the three kinds of endpoint, and their termini [AMQP 2.6].

pub(crate) mod attach;
pub(crate) mod coordinator;
pub(crate) mod filter;
mod filter_expression;
pub(crate) mod receiver;
pub(crate) mod resume;
pub(crate) mod sender;
mod stream;
pub(crate) mod terminus;
