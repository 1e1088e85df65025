// SPDX-License-Identifier: Apache-2.0
//! One module for each command of the program.

pub(crate) mod activation;
pub(crate) mod address;
pub(crate) mod browser;
pub(crate) mod check;
pub(crate) mod completion;
pub(crate) mod consumer;
pub(crate) mod create;
pub(crate) mod data;
pub(crate) mod kill;
pub(crate) mod lock;
pub(crate) mod man;
pub(crate) mod mask;
pub(crate) mod perf;
pub(crate) mod perf_journal;
pub(crate) mod producer;
pub(crate) mod pwd;
pub(crate) mod queue;
pub(crate) mod run;
pub(crate) mod shell;
pub(crate) mod stop;
pub(crate) mod transfer;
pub(crate) mod user;
pub(crate) mod version;
pub(crate) mod witness;
