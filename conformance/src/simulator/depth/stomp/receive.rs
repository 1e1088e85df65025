// SPDX-License-Identifier: Apache-2.0
//! The STOMP client's handling of the broker's frames.

use super::frame::{Frame, Version};
use super::{Client, Context, Expected, Stage};
use crate::simulator::check::Violation;
use crate::simulator::depth::limits::PRESSED;
use crate::simulator::depth::model::{AckMode, Message, Model, QUEUES, TOPIC, Uid};

impl Client {
    /// Handles bytes from the broker.
    ///
    /// # Errors
    /// They are not STOMP, or the broker violated a guarantee.
    pub fn receive(&mut self, bytes: &[u8], cx: &mut Context<'_>) -> Result<(), Violation> {
        if self.heart_beat.on_receive(cx.now, bytes) {
            cx.counters.hit("event.beat");
        }
        self.decoder.feed(bytes);
        loop {
            let version = if self.stage == Stage::Connecting {
                Version::V10
            } else {
                self.version
            };
            match self.decoder.next(version) {
                Ok(Some(frame)) => self.frame(&frame, cx)?,
                Ok(None) => return Ok(()),
                Err(what) => return Err(Violation::new("protocol", what)),
            }
        }
    }

    /// Whether the link ended inside a MESSAGE frame, where no ERROR can follow, for a valid reason: the body is
    /// damaged, or the client has timed out.
    pub fn is_broken_off(&self, model: &Model, now: u64) -> bool {
        let Some(frame) = self.decoder.unfinished(self.version) else {
            return false;
        };
        let message = uid_of(&frame).and_then(|uid| model.messages.get(uid.0));
        self.heart_beat.has_timed_out(now) || message.is_some_and(|message| message.body_damaged)
    }

    fn frame(&mut self, frame: &Frame, cx: &mut Context<'_>) -> Result<(), Violation> {
        let number = self.number;
        cx.trace.line(
            cx.now,
            format_args!("c{number}"),
            format_args!("< {}", frame.summary()),
        );
        match frame.command.as_str() {
            "CONNECTED" => self.connected(frame),
            "MESSAGE" => self.message(frame, cx),
            "RECEIPT" => self.receipted(frame, cx),
            "ERROR" => self.error(frame, cx),
            other => Err(broken(format!("a frame {other}"))),
        }
    }

    fn connected(&mut self, frame: &Frame) -> Result<(), Violation> {
        let version = frame.header("version").unwrap_or("1.0");
        if version != self.version.to_string() {
            return Err(broken(format!(
                "{version} was agreed on instead of {}",
                self.version
            )));
        }
        if self.version > Version::V10 {
            self.heart_beat.agreed(frame.header("heart-beat"))?;
        }
        self.stage = Stage::Connected;
        Ok(())
    }

    fn receipted(&mut self, frame: &Frame, cx: &mut Context<'_>) -> Result<(), Violation> {
        let name = frame.header("receipt-id").unwrap_or_default();
        let Some(expected) = self.expected.remove(name) else {
            return Err(broken(format!("a receipt {name:?} nobody asked for")));
        };
        cx.counters.hit("event.receipt");
        match expected {
            Expected::Sent(uid) => cx.model.sent(uid),
            Expected::Acknowledged(id, uids) => cx.model.acknowledged(id, &uids),
            Expected::Subscribed(id) => cx.model.subscribed(id),
            Expected::Unsubscribed(id) => cx.model.unsubscribed(id),
            Expected::Committed(number) => cx.model.committed(number),
            Expected::Left => {
                cx.model.ended(self.connection(), true);
                self.stage = Stage::Leaving;
            }
            Expected::Nothing => {}
        }
        Ok(())
    }

    fn error(&mut self, frame: &Frame, cx: &mut Context<'_>) -> Result<(), Violation> {
        let expected = self.stage == Stage::Refused || cx.ending;
        self.stage = Stage::Refused;
        cx.counters.hit("event.error");
        if expected {
            return Ok(());
        }
        let message = frame.header("message").unwrap_or_default();
        if message.contains("AMQ229014") && self.heart_beat.has_timed_out(cx.now) {
            cx.counters.hit("event.missed");
            return Ok(());
        }
        if message.contains("AMQ229025") {
            // A durable subscription is not deleted while a client that vanished still counts as consuming from it.
            return Ok(());
        }
        let answers = frame.header("receipt-id");
        let answered = answers.and_then(|name| self.expected.get(name));
        if message.contains("AMQ229017") && matches!(answered, Some(Expected::Unsubscribed(_))) {
            // The broker may have processed the same UNSUBSCRIBE late, from an earlier link that vanished.
            return Ok(());
        }
        if message.contains("AMQ229102") && self.is_refused(frame, message, cx) {
            cx.counters.hit("event.refused_full");
            return Ok(());
        }
        let body = String::from_utf8_lossy(&frame.body);
        Err(broken(format!(
            "refused without a reason: {message} {body}"
        )))
    }

    /// Whether an "address is full" error concerns an address that may refuse messages. If the error identifies the
    /// message, that message must never be delivered.
    fn is_refused(&mut self, frame: &Frame, message: &str, cx: &mut Context<'_>) -> bool {
        let refused = frame.header("receipt-id").unwrap_or_default();
        if let Some(Expected::Sent(uid)) = self.expected.get(refused) {
            let uid = *uid;
            self.expected.remove(refused);
            cx.model.refused(uid);
        }
        cx.model.cut_short(self.connection());
        let pressed = message.contains(QUEUES[PRESSED.0]);
        let place = pressed.then_some(PRESSED);
        let limits = cx.model.limits.as_ref();
        limits.is_some_and(|limits| limits.refuses(place)) && (pressed || message.contains(TOPIC))
    }

    fn message(&mut self, frame: &Frame, cx: &mut Context<'_>) -> Result<(), Violation> {
        cx.counters.hit("event.message");
        let uid = read_uid(frame, cx)?;
        self.check_content(frame, uid, cx)?;
        if cx.model.messages[uid.0].of_mqtt {
            cx.counters.hit("mqtt.to_stomp");
        }
        let name = frame.header("subscription").unwrap_or_default();
        if let Some(end) = self.given_up.get(name) {
            cx.counters.hit("event.given_up");
            let queue = frame.header("_AMQ_ORIG_QUEUE").unwrap_or_default();
            let place = cx.model.place_named(queue);
            return cx.model.given_up(uid, place, *end, cx.now);
        }
        let Some(held) = self.subscriptions.iter_mut().find(|held| held.name == name) else {
            return Err(broken(format!(
                "{uid} for an unknown subscription {name:?}"
            )));
        };
        let redelivered = frame.header("redelivered") == Some("true");
        if redelivered {
            cx.counters.hit("event.redelivered");
        }
        let mine = cx.model.delivered(held.id, uid, redelivered, cx.now)?;
        if mine && held.mode != AckMode::Auto {
            let token = if self.version == Version::V12 {
                "ack"
            } else {
                "message-id"
            };
            let token = frame
                .header(token)
                .ok_or_else(|| broken(format!("no {token} header")))?;
            held.unanswered.push((uid, token.to_owned()));
        }
        Ok(())
    }

    /// Checks that the body and the headers are as they were sent.
    fn check_content(&self, frame: &Frame, uid: Uid, cx: &Context<'_>) -> Result<(), Violation> {
        let sending = &cx.model.messages[uid.0].sending;
        if frame.body != Message::body(uid, sending.size) {
            return Err(broken(format!(
                "{uid} came with a damaged body of {} bytes",
                frame.body.len()
            )));
        }
        if cx.model.messages[uid.0].of_mqtt {
            return Ok(());
        }
        let priority = sending.priority.to_string();
        let persistent = sending.persistent.to_string();
        let shade = sending.shade.to_string();
        for (name, value) in [
            ("priority", priority),
            ("persistent", persistent),
            ("shade", shade),
        ] {
            if frame.header(name) != Some(&value) {
                return Err(broken(format!(
                    "{uid} came with {name} {:?}",
                    frame.header(name)
                )));
            }
        }
        if self.version > Version::V10
            && frame
                .header("note")
                .is_some_and(|note| note != "one:two\\three\nfour")
        {
            return Err(broken(format!(
                "{uid} came with note {:?}",
                frame.header("note")
            )));
        }
        Ok(())
    }
}

/// The message that a MESSAGE frame carries.
pub fn uid_of(frame: &Frame) -> Option<Uid> {
    match frame.header("uid") {
        Some(text) => text.parse().ok().map(Uid),
        None => Message::read_uid(&frame.body),
    }
}

fn read_uid(frame: &Frame, cx: &Context<'_>) -> Result<Uid, Violation> {
    match uid_of(frame) {
        Some(uid) if uid.0 < cx.model.messages.len() => Ok(uid),
        _ => Err(broken(format!("a message nobody sent: {frame:?}"))),
    }
}

fn broken(what: String) -> Violation {
    Violation::new("protocol", what)
}
