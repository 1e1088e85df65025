// SPDX-License-Identifier: Apache-2.0
//! Clients that hold messages without acknowledging them, whether they are connected or not.

use hind_model::finding::Cause;

use super::report::Report;
use super::wording::{counted, duration, excerpt};
use super::{STUCK_AFTER, Subject};
use crate::age::millis_between;
use crate::keys::ConsumerKey;
use crate::mqtt_state::ClientSession;
use crate::queue::consumer::Consumer;

/// A consumer that still receives is reported after this many ms without settling. Clients acknowledge in batches.
const RECEIVING_STUCK_AFTER: u64 = 30_000;
/// The most MQTT sessions whose packets are searched.
const SESSIONS_MAX: usize = 10;

impl<'a> Subject<'a> {
    /// How many of the queue's messages a consumer has not settled. Those of an MQTT client are in its session.
    pub(super) fn held_by(&self, consumer: &Consumer) -> usize {
        let packets = self.session_of(consumer).into_iter();
        let packets = packets.flat_map(|it| it.packets.unacknowledged());
        let packets = packets.take(self.examined_max());
        consumer.unsettled.len() + packets.filter(|it| it.queue == self.queue.id()).count()
    }

    /// A consumer that holds messages and meets a condition, with their number.
    pub(super) fn holder(
        &self,
        wanted: impl Fn(&Consumer) -> bool,
    ) -> Option<(ConsumerKey, &'a Consumer, usize)> {
        let has_packets = |it: &ClientSession| it.packets.unacknowledged().next().is_some();
        let consumers = self.consumers().filter(|(_, it)| {
            wanted(it) && (!it.unsettled.is_empty() || self.session_of(it).is_some_and(has_packets))
        });
        let consumers = consumers.take(SESSIONS_MAX);
        let mut holders = consumers.map(|(key, it)| (key, it, self.held_by(it)));
        holders.find(|(.., held)| *held > 0)
    }

    /// For how many ms a consumer that holds messages has settled none.
    pub(super) fn unanswered_for(&self, consumer: &Consumer) -> u64 {
        self.age(
            consumer
                .unanswered_since
                .or(consumer.last_progress())
                .unwrap_or(consumer.opened_at),
        )
    }

    fn session_of(&self, consumer: &Consumer) -> Option<&'a ClientSession> {
        self.store.client_sessions().get(consumer.client_session?)
    }

    /// The MQTT session whose own subscription this queue is. Its name is the client id, a dot and the address.
    pub(super) fn subscriber(&self) -> Option<&'a ClientSession> {
        let (sessions, name) = (self.store.client_sessions(), self.queue.name());
        let client_id = name
            .strip_suffix(&**self.queue.address_name())?
            .strip_suffix('.')?;
        let session = sessions.of_client(client_id)?;
        let mut subscriptions = sessions
            .subscriptions_by_filter(session.id)
            .take(self.examined_max());
        subscriptions.any(|it| it.queue == *name).then_some(session)
    }
}

/// Reports a connected consumer that does not acknowledge.
pub(super) fn check_connected(of: Subject<'_>, report: &mut Report) {
    let is_late = |it: &Consumer| {
        of.unanswered_for(it)
            >= if of.is_idle(it) {
                STUCK_AFTER
            } else {
                RECEIVING_STUCK_AFTER
            }
    };
    if let Some((key, consumer, held)) = of.holder(is_late) {
        let text = format!(
            "The consumer on {} has received {} and has acknowledged nothing for {}.{}",
            of.connection(key.0),
            counted(held, "message"),
            duration(of.unanswered_for(consumer)),
            if of.closing_deletes(key.0) {
                ""
            } else {
                " Closing its connection returns them to the queue."
            }
        );
        report.add(Cause::Unacknowledged, text, of.release(key.0));
    }
}

/// Reports the MQTT sessions that a queue without consumers keeps its messages for.
pub(super) fn check_offline(of: Subject<'_>, report: &mut Report) {
    let messages = counted(of.messages, "message");
    let sharing = of.store.client_sessions().sharing(of.queue.name());
    let text = match of.subscriber().filter(|it| it.connection.is_none()) {
        Some(session) => {
            let since = match session.left {
                0 => String::new(),
                at => format!(" for {}", duration(of.wall.age_of(at))),
            };
            let end = match session.ends_at {
                Some(at) => format!(
                    "expires in {}",
                    duration(millis_between(of.now.monotonic, at))
                ),
                None => "never expires".to_owned(),
            };
            let client = excerpt(&session.client_id);
            format!(
                "The MQTT client {client} has been offline{since}. Its session keeps {messages} here, and {end}."
            )
        }
        None if sharing > 0 => format!(
            "The shared subscription has {}, all offline. It keeps {messages} for them.",
            counted(sharing, "MQTT session")
        ),
        None => return,
    };
    let remedy = "Let the client reconnect with the same client id, and without a clean start.";
    report.add_if(of.messages > 0, Cause::SessionOffline, text, remedy);
}

/// Reports deliveries that are reserved for a client that has disconnected.
pub(super) fn check_absent(of: Subject<'_>, report: &mut Report) {
    let (queue, sessions) = (of.queue, of.store.client_sessions());
    let delivering = queue.delivering().all.messages;
    if delivering == 0 || report.has(Cause::SessionOffline) {
        return;
    }
    let entries = queue.entries().take(of.examined_max());
    let mut owners = entries.filter_map(|(id, _)| Some(sessions.sent_before(queue.id(), id)?.0));
    let offline =
        (sessions.sharing(queue.name()) > 0).then(|| owners.find(|it| it.connection.is_none()));
    if let Some(session) = offline.flatten() {
        let text = format!(
            "Messages were in flight to the MQTT client {} when it went offline. No other subscriber gets them while its \
             session lasts.",
            excerpt(&session.client_id)
        );
        let remedy = "Let the client reconnect with the same client id, and without a clean start.";
        return report.add(Cause::SessionOffline, text, remedy);
    }
    let is_explained = report.has(Cause::OpenTransaction) || report.has(Cause::PreparedTransaction);
    let attached: usize = of.consumers().map(|(_, it)| it.unsettled.len()).sum();
    let is_exact = queue.consumers().len() <= of.examined_max() && !of.is_flowing();
    if queue.has_sources() && !is_explained && is_exact && delivering > attached as u64 {
        let text = format!(
            "An AMQP link has detached with {} unsettled. They are kept until it resumes or its terminus expires.",
            counted(delivering - attached as u64, "message")
        );
        report.add(
            Cause::Unacknowledged,
            text,
            "Let the client resume the link, or close it.",
        );
    }
}
