// SPDX-License-Identifier: Apache-2.0
//! A minimal STOMP client for the queue `orders`.

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

pub const TIMEOUT: Duration = Duration::from_secs(60);

pub struct Client(BufReader<TcpStream>);

impl Client {
    pub fn connect(broker: &hind::Broker) -> Self {
        Self::log_in(broker, "").expect("connected")
    }

    /// Logs in as the user `ada`.
    pub fn log_in(broker: &hind::Broker, password: &str) -> io::Result<Self> {
        let addresses = broker.addresses_within(TIMEOUT).map_err(io::Error::other)?;
        let stream = TcpStream::connect(addresses.get("all").expect("the acceptor"))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let mut client = Self(BufReader::new(stream));
        let frame = format!("CONNECT\naccept-version:1.2\nlogin:ada\npasscode:{password}\n\n\0");
        client.exchange(&frame, "CONNECTED")?;
        Ok(client)
    }

    pub fn send(&mut self, body: &str) {
        let frame = format!("SEND\ndestination:orders\npersistent:true\nreceipt:1\n\n{body}\0");
        self.exchange(&frame, "RECEIPT").expect("a receipt");
    }

    pub fn receive(&mut self) -> String {
        let frame = "SUBSCRIBE\ndestination:orders\nid:1\n\n\0";
        self.exchange(frame, "MESSAGE").expect("a message")
    }

    /// Sends a frame, and returns the body of the reply.
    fn exchange(&mut self, frame: &str, expected: &str) -> io::Result<String> {
        self.0.get_mut().write_all(frame.as_bytes())?;
        let mut reply = Vec::new();
        self.0.read_until(0, &mut reply)?;
        let reply = String::from_utf8_lossy(&reply);
        match reply.trim_start().split_once("\n\n") {
            Some((head, body)) if head.starts_with(expected) => {
                Ok(body.trim_end_matches('\0').to_owned())
            }
            _ => Err(io::Error::other(reply)),
        }
    }
}
