// SPDX-License-Identifier: Apache-2.0
//! What port 8161 serves: Jolokia, metrics, health and the console. It turns a complete HTTP request into a response; the
//! sockets are in `hind-web-server`.
#![forbid(unsafe_code)]

pub mod access;
mod alarms;
mod bridges;
pub mod broker;
mod broker_connections;
pub mod console;
mod cookies;
mod finding_counts;
pub mod health;
pub mod host;
pub mod jolokia;
pub mod login;
pub mod mbean;
pub mod metrics;
pub mod reply;
mod security;
mod session;
pub mod site;
pub mod status;

/// A request with its whole body.
pub type Request = http::Request<bytes::Bytes>;
/// A response with its whole body.
pub type Response = http::Response<bytes::Bytes>;
