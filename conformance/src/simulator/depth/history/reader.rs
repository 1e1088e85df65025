// SPDX-License-Identifier: Apache-2.0
//! A STOMP client that reads one history as a stream, again and again, and checks that it gets no gap and no repetition.

use std::collections::VecDeque;

use hind_model::history::stream::{OFFSET, Start, StreamOptions};

use super::ADDRESSES;
use super::ledger::{Ledger, is_selected};
use crate::simulator::check::Violation;
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{Message, Model, Shade};
use crate::simulator::depth::stomp::frame::{Decoder, Frame, Version};
use crate::simulator::depth::stomp::uid_of;
use crate::simulator::network::LinkId;
use crate::simulator::random::Random;

/// The number of readers with a name. Each address also has one without.
const NAMED: usize = 2;
/// The receipt of SUBSCRIBE. That of an ACK is the offset.
const SUBSCRIBED: &str = "subscribed";

/// One connection of a reader, with its subscription.
#[derive(Debug)]
struct Reading {
    link: LinkId,
    decoder: Decoder,
    start: Start,
    selector: Option<Shade>,
    /// An earlier offset would be a repetition, or before the start.
    floor: u64,
    /// From this offset on it must get every message; `None` until the broker has placed it.
    owed: Option<u64>,
    is_subscribed: bool,
    /// The offsets of its unacknowledged messages, each with the id that ACK must name.
    unanswered: VecDeque<(u64, String)>,
}

/// A reader of one address.
#[derive(Debug)]
pub struct Reader {
    number: usize,
    /// The index in [`ADDRESSES`].
    pub address: usize,
    /// The selector of a named reader, which never changes.
    named: Option<Option<Shade>>,
    /// The offsets after the last acknowledgement that it has sent, and after the last confirmed one.
    acknowledged: u64,
    confirmed: u64,
    /// While it reads all that is left: where its next connection goes on.
    pub sweeps_from: Option<u64>,
    reading: Option<Reading>,
}

impl Reader {
    /// The readers of a run.
    pub fn all(random: &mut Random) -> Vec<Self> {
        let reader = |number| {
            let is_named = number >= ADDRESSES.len();
            Self {
                number,
                address: if is_named {
                    random.index(ADDRESSES.len())
                } else {
                    number
                },
                named: is_named.then(|| any_selector(random)),
                acknowledged: 0,
                confirmed: 0,
                sweeps_from: None,
                reading: None,
            }
        };
        (0..ADDRESSES.len() + NAMED).map(reader).collect()
    }

    /// Its current network link.
    pub fn link(&self) -> Option<LinkId> {
        self.reading.as_ref().map(|it| it.link)
    }

    /// Returns CONNECT and SUBSCRIBE for a new network link.
    pub fn connect(&mut self, link: LinkId, ledger: &Ledger, cx: &mut Context<'_>) -> Vec<u8> {
        let (start, selector) = match (self.named, self.sweeps_from) {
            (Some(selector), _) => (Start::First, selector),
            (None, Some(0)) => (Start::First, None),
            (None, Some(offset)) => (Start::Offset(offset), None),
            (None, None) => (any_start(ledger, cx), any_selector(cx.random)),
        };
        let seen = ledger.seen_end();
        let (floor, owed, counter) = match start {
            _ if self.named.is_some() => (self.confirmed, Some(self.acknowledged), "stream.named"),
            Start::First => (0, Some(0), "stream.from_first"),
            Start::Offset(offset) => (offset, Some(offset), "stream.from_offset"),
            Start::Last => (seen.saturating_sub(1), None, "stream.from_last"),
            Start::Next => (seen, None, "stream.from_next"),
            Start::Time(_) | Start::Age(_) => (0, None, "stream.from_time"),
        };
        cx.counters.hit(counter);
        self.reading = Some(Reading {
            link,
            decoder: Decoder::default(),
            start,
            selector,
            floor,
            owed,
            is_subscribed: false,
            unanswered: VecDeque::new(),
        });
        let options = StreamOptions {
            start,
            consumer: self.named.map(|_| format!("reader{}", self.number)),
            ..StreamOptions::default()
        };
        let connect = Frame::new("CONNECT")
            .with("accept-version", "1.2")
            .with("host", "simulated")
            .with("login", "client")
            .with("passcode", "secret");
        let subscribe = Frame::new("SUBSCRIBE")
            .with("destination", options.name(ADDRESSES[self.address]))
            .with("id", "stream")
            .with("ack", "client-individual")
            .with("consumer-window-size", cx.random.pick(&[1, 2_000, 100_000]))
            .with_some("selector", selector.map(|it| format!("shade = '{it}'")))
            .with("receipt", SUBSCRIBED);
        self.trace(cx, '>', &subscribe);
        [connect, subscribe]
            .map(|it| it.encode(Version::V12))
            .concat()
    }

    /// Acknowledges some of its oldest messages, or else sends a heart-beat.
    pub fn step(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let Some(reading) = &mut self.reading else {
            return Vec::new();
        };
        let count = match self.sweeps_from {
            Some(_) => usize::MAX,
            None => cx.random.pick(&[0, 1, 3, 50]),
        };
        let count = count.min(reading.unanswered.len());
        let mut bytes = b"\n".to_vec();
        for (offset, id) in Vec::from_iter(reading.unanswered.drain(..count)) {
            self.acknowledged = self.acknowledged.max(offset + 1);
            let receipt = self.named.map(|_| offset);
            let ack = Frame::new("ACK")
                .with("id", id)
                .with_some("receipt", receipt);
            self.trace(cx, '>', &ack);
            bytes.extend(ack.encode(Version::V12));
        }
        bytes
    }

    /// Handles bytes from the broker.
    ///
    /// # Errors
    /// They are not STOMP, or the broker violated a guarantee.
    pub fn receive(
        &mut self,
        bytes: &[u8],
        ledger: &mut Ledger,
        cx: &mut Context<'_>,
    ) -> Result<(), Violation> {
        let Some(mut reading) = self.reading.take() else {
            return Ok(());
        };
        reading.decoder.feed(bytes);
        while let Some(frame) =
            (reading.decoder.next(Version::V12)).map_err(|it| self.broken(&it))?
        {
            self.trace(cx, '<', &frame);
            match (frame.command.as_str(), frame.header("receipt-id")) {
                ("CONNECTED", _) => {}
                ("MESSAGE", _) => self.message(&mut reading, &frame, ledger, cx)?,
                ("RECEIPT", Some(SUBSCRIBED)) => {
                    reading.is_subscribed = true;
                    if matches!(reading.start, Start::Last | Start::Next) {
                        reading.owed.get_or_insert(ledger.extent.next());
                    }
                }
                ("RECEIPT", Some(offset)) => {
                    let offset: u64 = offset.parse().map_err(|_| self.broken(offset))?;
                    self.confirmed = self.confirmed.max(offset + 1);
                }
                ("ERROR", _) if cx.ending || self.may_be_refused(&frame) => {}
                _ => return Err(self.broken(&format!("got {}", frame.summary()))),
            }
        }
        self.reading = Some(reading);
        Ok(())
    }

    /// Whether an error is a timeout, or says that the broker still has this reader's previous connection.
    fn may_be_refused(&self, error: &Frame) -> bool {
        let text = error.header("message").unwrap_or_default();
        text.contains("AMQ229014") || text.contains(&format!("reader{}", self.number))
    }

    fn message(
        &self,
        reading: &mut Reading,
        frame: &Frame,
        ledger: &mut Ledger,
        cx: &mut Context<'_>,
    ) -> Result<(), Violation> {
        let uid = uid_of(frame).filter(|uid| uid.0 < cx.model.messages.len());
        let (Some(uid), Some(offset), Some(id)) = (uid, offset_of(frame), frame.header("ack"))
        else {
            return Err(self.broken(&format!("got {}", frame.summary())));
        };
        let message = &cx.model.messages[uid.0];
        if frame.body != Message::body(uid, message.sending.size) {
            return Err(self.broken(&format!("got {uid} with a damaged body")));
        }
        if !is_selected(message, reading.selector) {
            return Err(self.broken(&format!("got {uid} against its selector")));
        }
        ledger.delivered(cx.model, offset, uid)?;
        let is_early =
            matches!(reading.start, Start::Time(at) if ledger.extent.is_before(offset, at));
        if (offset < reading.floor || is_early) && !cx.model.forked {
            let Reading { start, floor, .. } = reading;
            return Err(self.broken(&format!(
                "got {offset} again, or before {start}; it is at {floor}"
            )));
        }
        if let Some(owed) = reading.owed_from(ledger) {
            ledger.passed(self.number, owed..offset, reading.selector);
        }
        cx.counters.hit(match (self.named, reading.selector) {
            (Some(_), _) if offset < self.acknowledged => "stream.unconfirmed_again",
            (Some(_), _) if offset > 0 && reading.floor == self.confirmed => "stream.resumed",
            (_, Some(_)) => "stream.selected",
            _ => "stream.message",
        });
        (reading.floor, reading.owed) = (offset + 1, Some(offset + 1));
        reading.unanswered.push_back((offset, id.to_owned()));
        Ok(())
    }

    /// Whether it has got all that its subscription owes it.
    pub fn has_caught_up(&self, ledger: &Ledger, model: &Model) -> bool {
        let Some(reading) = self.reading.as_ref().filter(|it| it.is_subscribed) else {
            return false;
        };
        let extent = &ledger.extent;
        let left = reading
            .owed_from(ledger)
            .unwrap_or(extent.end)
            .max(extent.first)..extent.end;
        model.forked || ledger.first_owed(model, left, reading.selector).is_none()
    }

    /// Resets the reader after its network link has ended.
    pub fn disconnected(&mut self, model: &Model) {
        let Some(reading) = self.reading.take() else {
            return;
        };
        // The broker ends the connection inside a body that turns out to be damaged.
        let is_damaged = |frame: &Frame| {
            let message = uid_of(frame).and_then(|uid| model.messages.get(uid.0));
            message.is_some_and(|it| it.body_damaged)
        };
        let broken_off = reading.decoder.unfinished(Version::V12).filter(is_damaged);
        if let (Some(from), Some(offset)) = (
            &mut self.sweeps_from,
            broken_off.as_ref().and_then(offset_of),
        ) {
            *from = offset + 1;
        }
    }

    fn trace(&self, cx: &mut Context<'_>, way: char, frame: &Frame) {
        let (number, offset) = (self.number, frame.header(OFFSET).unwrap_or_default());
        let what = format_args!("{way} {} {offset}", frame.summary());
        cx.trace.line(cx.now, format_args!("reader{number}"), what);
    }

    fn broken(&self, what: &str) -> Violation {
        let (number, address) = (self.number, ADDRESSES[self.address]);
        Violation::new("stream", format!("reader{number} of {address} {what}"))
    }
}

impl Reading {
    /// The offset from which it must get every message, if that is known.
    fn owed_from(&self, ledger: &Ledger) -> Option<u64> {
        match self.start {
            Start::Time(at) => self.owed.max(Some(ledger.extent.first_since(at))),
            _ => self.owed,
        }
    }
}

fn offset_of(frame: &Frame) -> Option<u64> {
    frame.header(OFFSET)?.parse().ok()
}

fn any_selector(random: &mut Random) -> Option<Shade> {
    random.pick(&[None, None, None, Some(Shade::Light), Some(Shade::Dark)])
}

fn any_start(ledger: &Ledger, cx: &mut Context<'_>) -> Start {
    let offset = cx.random.between(0, ledger.seen_end());
    let time = clock::wall(cx.random.between(cx.now / 2, cx.now));
    let starts = [
        Start::First,
        Start::Last,
        Start::Next,
        Start::Offset(offset),
        Start::Time(time),
    ];
    cx.random.pick(&starts)
}
