// SPDX-License-Identifier: Apache-2.0
//! A STOMP 1.2 client.

use bytes::BytesMut;

use super::{Headers, Login, Message, Purpose, Received, Reply, Unit, Wire, properties};
use crate::simulator::depth::stomp::frame::{Decoder, Frame, Version};

#[derive(Debug)]
pub struct Stomp {
    login: Login,
    decoder: Decoder,
    /// The `ack` header of each delivery, by tag.
    deliveries: Vec<String>,
}

fn write(frame: &Frame, out: &mut BytesMut) {
    out.extend_from_slice(&frame.encode(Version::V12));
}

fn routing(is_topic: bool) -> &'static str {
    if is_topic { "MULTICAST" } else { "ANYCAST" }
}

/// The id of a request that sends a message, and its frame.
fn send(message: &Message) -> (u64, Frame) {
    let mut frame = Frame::new("SEND")
        .with("destination", &message.destination)
        .with("destination-type", routing(message.is_topic))
        .with("persistent", message.is_durable)
        .with("priority", message.priority)
        .with("content-length", message.size)
        .with_some("expires", message.expires)
        .with_some("AMQ_SCHEDULED_TIME", message.due)
        .with_some("JMSXGroupID", message.group);
    frame.headers.extend(
        message
            .properties()
            .map(|(name, value)| (name.to_owned(), value)),
    );
    frame.body = message.body();
    (message.uid as u64, frame)
}

fn received(frame: Frame) -> Received {
    let header = |name| frame.header(name).map(str::to_owned);
    let is_set = |name| frame.header(name) == Some("true");
    let headers = Headers {
        is_durable: is_set("persistent"),
        priority: header("priority")
            .and_then(|it| it.parse().ok())
            .unwrap_or(4),
        group: header("JMSXGroupID").or(header("_AMQ_GROUP_ID")),
        expires: header("expires")
            .and_then(|it| it.parse().ok())
            .filter(|it| *it > 0),
        attempts: if is_set("redelivered") {
            1..=u32::MAX
        } else {
            0..=0
        },
        properties: properties(header),
    };
    Received {
        body: frame.body,
        headers: Some(headers),
    }
}

impl Stomp {
    pub fn open(login: Login, out: &mut BytesMut) -> Self {
        let connect = Frame::new("CONNECT")
            .with("accept-version", "1.2")
            .with("host", "simulated");
        write(
            &connect.with("login", login.user).with("passcode", "secret"),
            out,
        );
        if let Purpose::Consume {
            name,
            selector,
            is_topic,
            window,
            ..
        } = &login.purpose
        {
            let subscribe = Frame::new("SUBSCRIBE")
                .with("id", 0)
                .with("destination", name)
                .with("subscription-type", routing(*is_topic))
                .with("ack", "client-individual")
                .with("consumer-window-size", window * 200)
                .with_some("selector", selector.as_ref());
            write(&subscribe.with("receipt", "ready"), out);
        }
        Self {
            login,
            decoder: Decoder::default(),
            deliveries: Vec::new(),
        }
    }

    fn request(&self, frames: Vec<(u64, Frame)>, commits: bool, out: &mut BytesMut) {
        if self.login.unit == Unit::Single {
            return frames
                .into_iter()
                .for_each(|(id, it)| write(&it.with("receipt", id), out));
        }
        let id = frames[0].0;
        write(&Frame::new("BEGIN").with("transaction", id), out);
        for (_, frame) in frames {
            write(&frame.with("transaction", id), out);
        }
        let end = Frame::new(if commits { "COMMIT" } else { "ABORT" });
        write(&end.with("transaction", id).with("receipt", id), out);
    }
}

impl Wire for Stomp {
    fn send(&mut self, messages: &[Message], commits: bool, out: &mut BytesMut) {
        self.request(messages.iter().map(send).collect(), commits, out);
    }

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut) {
        let frame = Frame::new("ACK").with("id", &self.deliveries[tag as usize]);
        self.request(vec![(tag, frame)], true, out);
    }

    fn process(&mut self, tag: u64, result: &Message, out: &mut BytesMut) {
        let frame = Frame::new("ACK").with("id", &self.deliveries[tag as usize]);
        self.request(vec![(tag, frame), send(result)], true, out);
    }

    fn read(&mut self, input: &mut BytesMut, _: &mut BytesMut) -> Result<Vec<Reply>, String> {
        let mut replies = Vec::new();
        self.decoder.feed(&input.split());
        while let Some(frame) = self.decoder.next(Version::V12)? {
            let receipt = frame.header("receipt-id").and_then(|it| it.parse().ok());
            match &*frame.command {
                "CONNECTED" if matches!(self.login.purpose, Purpose::Produce) => {
                    replies.push(Reply::Ready)
                }
                "RECEIPT" => replies.push(receipt.map_or(Reply::Ready, Reply::Done)),
                "MESSAGE" => {
                    let tag = self.deliveries.len() as u64;
                    self.deliveries
                        .push(frame.header("ack").ok_or("no ack header")?.to_owned());
                    replies.push(Reply::Delivery(tag, received(frame)));
                }
                "ERROR" => {
                    let why = format!(
                        "{} {}",
                        frame.summary(),
                        String::from_utf8_lossy(&frame.body)
                    );
                    replies.extend(receipt.map(|it| Reply::Refused(it, why.clone())));
                    replies.push(Reply::Failed(why));
                }
                _ => {}
            }
        }
        Ok(replies)
    }
}
