// SPDX-License-Identifier: Apache-2.0
//! A STOMP client that sends, consumes, and calls management operations.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};

use super::text;

pub struct Stomp {
    socket: BufReader<TcpStream>,
    has_reply_queue: bool,
}

impl Stomp {
    pub fn connect(port: u16) -> Self {
        let mut stomp = Self {
            socket: BufReader::new(super::connect(port)),
            has_reply_queue: false,
        };
        let login = json!({"accept-version": "1.2", "host": "x", "login": "a", "passcode": "a"});
        stomp.write("CONNECT", &login, "");
        stomp.read("CONNECTED");
        stomp
    }

    /// Sends a persistent message to a queue, and waits for the receipt.
    pub fn send(&mut self, headers: &Value, body: &str) {
        let mut headers = headers.clone();
        headers["destination-type"] = "ANYCAST".into();
        headers["persistent"] = "true".into();
        headers["receipt"] = "sent".into();
        self.write("SEND", &headers, body);
        self.read("RECEIPT");
    }

    /// The next `count` messages of a queue.
    pub fn consume(&mut self, queue: &str, count: usize) -> Value {
        self.subscribe(queue);
        (0..count).map(|_| self.read("MESSAGE")).collect()
    }

    /// The result of a management operation, which must succeed.
    pub fn manage(&mut self, resource: &str, operation: &str, parameters: &Value) -> Value {
        // A cluster would spread the replies over all queues of one name.
        let broker = self.socket.get_ref().peer_addr().expect("connected");
        let replies = format!("results.{}", broker.port());
        if !std::mem::replace(&mut self.has_reply_queue, true) {
            self.subscribe(&replies);
        }
        let headers = json!({
            "destination": "activemq.management",
            "reply-to": replies,
            "_AMQ_ResourceName": resource,
            "_AMQ_OperationName": operation,
        });
        self.write("SEND", &headers, &parameters.to_string());
        let reply = self.read("MESSAGE");
        assert_eq!(reply["_AMQ_OperationSucceeded"], "true", "{reply}");
        match text(&reply["body"]) {
            "" => Value::Null,
            body => serde_json::from_str::<Value>(body).expect("JSON")[0].take(),
        }
    }

    fn subscribe(&mut self, queue: &str) {
        let headers = json!({"id": queue, "destination": queue, "subscription-type": "ANYCAST"});
        self.write("SUBSCRIBE", &headers, "");
    }

    fn write(&mut self, command: &str, headers: &Value, body: &str) {
        let headers = headers.as_object().expect("an object").iter();
        let lines = headers.map(|(name, value)| format!("{name}:{}\n", text(value)));
        let frame = format!("{command}\n{}\n{body}\0", lines.collect::<String>());
        let socket = self.socket.get_mut();
        socket.write_all(frame.as_bytes()).expect("sent");
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        let read = self.socket.read_line(&mut line).expect("a line");
        assert!(read > 0, "the broker closed the connection");
        line.trim_end_matches('\n').to_owned()
    }

    /// The next frame as an object of its headers and `body`.
    fn read(&mut self, expected: &str) -> Value {
        let mut command = self.line();
        while command.is_empty() {
            command = self.line();
        }
        let mut frame = json!({});
        while let Some((name, value)) = self.line().split_once(':') {
            frame[name] = value.into();
        }
        let length = frame["content-length"].as_str();
        let mut body = vec![0; length.map_or(0, |it| it.parse().expect("a length"))];
        self.socket.read_exact(&mut body).expect("a body");
        self.socket.read_until(0, &mut body).expect("a NUL");
        body.pop();
        frame["body"] = String::from_utf8(body).expect("UTF-8").into();
        assert_eq!(command, expected, "{frame}");
        frame
    }
}
