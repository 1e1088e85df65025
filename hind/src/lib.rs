// SPDX-License-Identifier: Apache-2.0
//! Runs Hind, a message broker that replaces Apache ActiveMQ Artemis, inside your program or test.
//!
//! Load a [`Config`], start a [`Broker`], connect clients to its [`Addresses`], and stop it:
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let xml = r#"<configuration xmlns="urn:activemq"><core xmlns="urn:activemq:core">
//!     <security-enabled>false</security-enabled>
//!     <acceptors><acceptor name="all">tcp://127.0.0.1:0</acceptor></acceptors>
//! </core></configuration>"#;
//! let folder = tempfile::tempdir()?;
//! let broker = hind::Broker::start(hind::Config::from_xml(xml, &folder)?)?;
//! let address = broker.addresses()?.get("all").ok_or("no such acceptor")?;
//! let client = std::net::TcpStream::connect(address)?; // Core, AMQP, MQTT, STOMP or OpenWire
//! broker.stop()?;
//! # Ok(())
//! # }
//! ```
//!
//! # Differences from `hind run`
//!
//! The process belongs to your program. The broker installs no signal handler and no logger, changes no resource limit or
//! allocator setting, and never exits the process: its critical analyzer only logs. Log lines are `tracing` events.
//!
//! It does not start the web server, reload a changed `broker.xml`, obey `hind stop`, or import Artemis's data.
//!
//! # Async programs
//!
//! The broker has its own threads and Tokio runtime. Every method may be called from async code, but blocks the calling thread.
//! That is harmless in a test. In a server, use `spawn_blocking`.
#![forbid(unsafe_code)]
#![warn(missing_docs)]

mod addresses;
mod broker;
mod config;
mod error;
mod runner;

pub use addresses::Addresses;
pub use broker::Broker;
pub use config::Config;
pub use error::{Error, ErrorKind};
