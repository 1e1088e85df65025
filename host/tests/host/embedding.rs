// SPDX-License-Identifier: Apache-2.0
//! An example of embedding the broker: start it, send and receive a message, and stop it.

use std::error::Error;
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;

use hind_acceptors::auth::login_modules::Open;
use hind_acceptors::broker::{Broker, BrokerHandle, Ending};
use hind_acceptors::startup::assembly;

/// Port 0 selects a free port.
pub const BROKER_XML: &str = r#"
<configuration xmlns="urn:activemq">
  <core xmlns="urn:activemq:core">
    <name>embedded</name>
    <security-enabled>false</security-enabled>
    <max-disk-usage>-1</max-disk-usage>
    <journal-file-size>1M</journal-file-size>
    <acceptors>
      <acceptor name="stomp">tcp://127.0.0.1:0?protocols=STOMP</acceptor>
    </acceptors>
    <addresses>
      <address name="orders"><anycast><queue name="orders"/></anycast></address>
    </addresses>
  </core>
</configuration>"#;

#[test]
fn an_embedded_broker_delivers_a_message_and_stops() -> Result<(), Box<dyn Error>> {
    let instance = tempfile::tempdir()?;
    let broker = start(instance.path())?;

    // Waits until the acceptors are open.
    let (_name, address) = broker.addresses().pop().ok_or("the broker has failed")?;
    assert_eq!(send_and_receive(address, "one coffee")?, "one coffee");

    broker.stop();
    assert_eq!(broker.wait(), Ending::Stopped);
    Ok(())
}

/// Starts a broker whose data directories are below `instance`.
fn start(instance: &Path) -> Result<BrokerHandle, Box<dyn Error>> {
    let mut read_file = |_name: &str| Ok(BROKER_XML.to_owned());
    let no_variables = |_name: &str| None;
    let settings = hind_config::load("broker.xml", &mut read_file, &no_variables)
        .map_err(|errors| format!("{errors:?}"))?
        .settings;

    // `Open` admits every client. Implement `Authenticator` to check logins.
    let mut options = assembly::options(&settings, instance, Arc::new(Open))
        .map_err(|errors| format!("{errors:?}"))?;
    // Signals belong to the embedding program.
    options.signals = false;

    Ok(Broker::start(options, assembly::node(&settings)?)?)
}

/// A minimal STOMP client: sends `body` to the queue `orders`, and returns the body that the queue delivers.
pub fn send_and_receive(address: SocketAddr, body: &str) -> io::Result<String> {
    let mut stream = BufReader::new(TcpStream::connect(address)?);
    let mut exchange = |frames: &str, expected: &str| {
        stream.get_mut().write_all(frames.as_bytes())?;
        let mut reply = Vec::new();
        stream.read_until(0, &mut reply)?;
        let reply = String::from_utf8_lossy(&reply);
        match reply.trim_start().split_once("\n\n") {
            Some((head, body)) if head.starts_with(expected) => {
                Ok(body.trim_end_matches('\0').to_owned())
            }
            _ => Err(io::Error::other(format!(
                "expected {expected}, got {reply:?}"
            ))),
        }
    };
    exchange(
        "CONNECT\naccept-version:1.2\nhost:embedded\n\n\0",
        "CONNECTED",
    )?;
    let send = format!("SEND\ndestination:orders\npersistent:true\nreceipt:1\n\n{body}\0");
    exchange(&send, "RECEIPT")?;
    exchange("SUBSCRIBE\ndestination:orders\nid:1\n\n\0", "MESSAGE")
}
