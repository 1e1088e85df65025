// SPDX-License-Identifier: Apache-2.0
//! The log lines for the start and stop of the broker and for the engine's notices. They keep the ids and key words of
//! Artemis 2.44's `ActiveMQServerLogger`, but name the product Hind.

use std::fmt;
use std::time::Duration;

use hind_engine::journal::LateTail;
use hind_engine::notice::Notice;
use hind_ha::input::DiskUsage;
use hind_model::address::routing_type::RoutingType;

use super::catalogue::{acceptors, journal, messages, peers, server};
use super::limit_lines;
#[doc(hidden)]
pub use super::line::Line;

#[doc(hidden)]
pub use crate::compat::lines::*;

/// The kind of journal in use (AMQ221013).
pub fn journal(persistent: bool) -> Line {
    journal::KIND.line(if persistent {
        "Using Hind Journal"
    } else {
        "Using no Journal: persistence is off, messages do not survive a restart"
    })
}

/// A supported protocol (AMQ221043).
pub fn protocol(module: &str, key: &str) -> Line {
    server::PROTOCOL_FOUND.line(format!(
        "Protocol module found: [{module}]. Adding protocol support for: {key}"
    ))
}

/// An acceptor has started to listen (AMQ221020).
pub fn listening(host: &str, port: u16, protocols: &str) -> Line {
    acceptors::STARTED.line(format!(
        "Started EPOLL Acceptor at {host}:{port} for protocols [{protocols}]"
    ))
}

/// Management or a lock coordinator has stopped an acceptor.
pub fn acceptor_stopped(name: &str) -> Line {
    Line::server_info(format!(
        "Stopped acceptor {name}: it accepts no clients until management or its lock coordinator starts it"
    ))
}

/// An acceptor that kept its socket while it was stopped has been started again.
pub fn acceptor_started(name: &str) -> Line {
    Line::server_info(format!("Started acceptor {name}: it accepts clients again"))
}

/// A reload has closed an acceptor that was changed in broker.xml or removed from it.
pub fn acceptor_removed(name: &str) -> Line {
    Line::server_info(format!(
        "Closed acceptor {name}: it was changed in broker.xml or removed from it"
    ))
}

/// An acceptor that a reload has added waits for the next change of its lock.
pub fn acceptor_waits(name: &str, lock: &str) -> Line {
    Line::server_info(format!(
        "Acceptor {name} stays closed until the lock coordinator {lock} next acquires its lock"
    ))
}

/// An acceptor cannot listen (AMQ224104).
pub fn not_listening(name: &str, host: &str, port: u16, error: &dyn fmt::Display) -> Line {
    acceptors::START_FAILED.line(format!(
        "Error starting the Acceptor {name} at {host}:{port}: {error}"
    ))
}

/// The last line of a broker (AMQ221002).
pub fn stopped(version: &str, node_id: &str, uptime: Duration) -> Line {
    server::STOPPED.line(format!(
        "Hind Message Broker version {version} [{node_id}] stopped, uptime {}",
        hind_model::time::format_uptime(uptime)
    ))
}

/// Turns the engine's [`Notice`]s into log lines.
#[derive(Debug)]
pub struct Announcer {
    /// The broker's name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// Its node id, once known.
    pub node_id: String,
    /// The latest measurement of the disk.
    pub disk: Option<DiskUsage>,
}

impl Announcer {
    /// The lines for a notice; some notices have none.
    pub fn lines(&mut self, notice: Notice) -> Vec<Line> {
        match notice {
            Notice::Recovering { read, total } if !is_tenth(read, total) => Vec::new(),
            // Logged when the broker becomes active, as in Artemis.
            Notice::Identified { node_id } => {
                self.node_id = node_id;
                Vec::new()
            }
            Notice::Active => vec![self.routing_line(notice), self.identity()],
            Notice::Reconfiguring => [
                "security settings",
                "address settings",
                "diverts",
                "addresses",
                "bridges",
            ]
            .map(|what| server::RELOADING.line(format!("Reloading configuration: {what}")))
            .to_vec(),
            Notice::Configuration(event) => vec![super::configuration_lines::line(*event)],
            Notice::History(event) => vec![super::history_lines::line(*event)],
            Notice::Site(event) => vec![super::site_lines::line(*event)],
            Notice::Bridge(name, event) => vec![super::bridge_lines::line(&name, event)],
            Notice::ScaleDown(event) => super::scale_down_lines::lines(event),
            Notice::Audit(logger, text) => vec![Line::audit(logger, text)],
            Notice::Plugin(text) => vec![Line {
                logger: super::line::Logger::Plugin,
                ..Line::server_info(text)
            }],
            notice => {
                let limit = limit_lines::line(&notice, self.disk);
                vec![limit.unwrap_or_else(|| self.routing_line(notice))]
            }
        }
    }

    fn identity(&self) -> Line {
        server::VERSION.line(format!(
            "Hind Message Broker version {} [{}, nodeID={}]",
            self.version, self.name, self.node_id
        ))
    }

    /// Notices about addresses, queues and routing.
    fn routing_line(&self, notice: Notice) -> Line {
        match notice {
            Notice::AddressDeployed { address, routing } => messages::ADDRESS_DEPLOYED.line(format!(
                "Deploying address {address} supporting {}",
                routing_list(&routing)
            )),
            Notice::QueueDeployed {
                routing,
                queue,
                address,
            } => messages::QUEUE_DEPLOYED.line(format!(
                "Deploying {} queue {queue} on address {address}",
                routing_word(routing)
            )),
            Notice::QueueAutoDeleted { queue, id, address, messages } => {
                let lost = match messages {
                    0 => String::new(),
                    count => format!(". Its messages are deleted with it: {count} (auto-delete-queues-message-count)"),
                };
                messages::QUEUE_AUTO_DELETED.line(format!("Auto removing queue {queue} with queueID={id} on address={address}{lost}"))
            }
            Notice::AddressAutoDeleted(address) => messages::ADDRESS_AUTO_DELETED.line(format!("Auto removing address {address}")),
            Notice::ScheduleIgnored { address, property } => messages::SCHEDULE_IGNORED.line(format!(
                "A message sent to address {address} has the property {property} of ActiveMQ Classic, which has no effect: the \
                 message is delivered once, and at once unless it has a delay. Send one message for each delivery, with \
                 AMQ_SCHEDULED_DELAY (logged once per address)"
            )),
            Notice::Unrouted { address } => messages::UNROUTED.line(format!(
                "Messages sent to address {address} match no queue, so they are acknowledged and dropped. If that is not \
                 intended, create a queue or set send-to-dla-on-no-route (logged once per address)"
            )),
            Notice::RemoteQueueIgnored { node_id, queue, why } => messages::REMOTE_QUEUE_IGNORED.line(format!(
                "Queue {queue} of cluster node {node_id} gets no messages from this broker: {why} (logged once per connection)"
            )),
            Notice::KeptPublicationsFull { messages: count } => peers::KEPT_PUBLICATIONS_FULL.line(format!(
                "This broker has kept {count} publications for subscriptions that it may not know, and keeps no more. A subscription \
                 that only its peer or an absent cluster node has will miss further messages; start that broker, or replace it. \
                 If a spare is gone for good, run `hind manage broker forgetAbsentBrokers`"
            )),
            Notice::KeptPublicationsWait { messages: count } => peers::KEPT_PUBLICATIONS_WAIT.line(format!(
                "A further broker of this replicated set is absent, so this broker keeps {count} publications from the split brain. \
                 Subscriptions that missed them get them only when that broker is back. Start it; if it is gone for good, run `hind manage broker forgetAbsentBrokers`"
            )),
            Notice::UnreadableSkipped { queue, count } => messages::UNREADABLE_SKIPPED.line(format!(
                "A browser or management operation skipped {count} messages of queue {queue}, because their page file is damaged \
                 or cannot be read. The result is incomplete; check the disk and try again (logged once a minute per queue)"
            )),
            Notice::DuplicateQueueRenamed { queue, address, renamed, messages: count } => messages::DUPLICATE_QUEUE_RENAMED.line(format!(
                "The journal has two queues named {queue}. The newer one, on address {address} with {count} messages, is now named \
                 {renamed} and still receives messages. If it is not needed, consume or move its messages and delete it"
            )),
            Notice::MessagesNotMoved {
                queue,
                count,
                reason,
            } => messages::NOT_MOVED.line(format!(
                "A management operation left {count} messages on queue {queue}: {reason}. Correct that and repeat the operation, \
                 or move the messages elsewhere."
            )),
            other => self.delivery_line(other),
        }
    }

    /// Notices about messages that were not delivered, and about transactions that timed out.
    fn delivery_line(&self, notice: Notice) -> Line {
        match notice {
            Notice::DeadLettered {
                queue,
                address,
                message,
                attempts,
            } => messages::DEAD_LETTERED.line(format!(
                "Sending message {message} to Dead Letter Address {address} from {queue} after {attempts} \
                 attempts"
            )),
            Notice::DroppedAfterAttempts {
                queue,
                message,
                attempts,
                dead_letter_address: None,
            } => messages::NO_DEAD_LETTER_ADDRESS.line(format!(
                "Sending message {message} to Dead Letter Address, but there is no Dead Letter Address \
                 configured for queue {queue} so dropping it after {attempts} attempts (logged once per address)"
            )),
            Notice::DroppedAfterAttempts {
                queue,
                message,
                attempts,
                dead_letter_address: Some(address),
            } => messages::DEAD_LETTER_ADDRESS_UNBOUND.line(format!(
                "Sending message {message} to Dead Letter Address {address}, but it has no bindings so \
                 dropping it; from {queue} after {attempts} attempts (logged once per address)"
            )),
            Notice::DroppedExpired {
                queue,
                expiry_address: None,
            } => messages::NO_EXPIRY_ADDRESS.line(format!(
                "Messages are being expired on queue {queue}, but there is no Expiry Address configured so \
                 messages will be dropped. (logged once per address)"
            )),
            Notice::DroppedExpired {
                queue,
                expiry_address: Some(address),
            } => messages::EXPIRY_ADDRESS_UNBOUND.line(format!(
                "Message has expired. No bindings for Expiry Address {address} so dropping it; from \
                 {queue} (logged once per address)"
            )),
            Notice::TransactionTimedOut {
                client,
                transaction,
            } => messages::TRANSACTION_TIMED_OUT.line(format!(
                "transaction with xid {client}:{transaction} timed out and is rolled back (connection \
                 {client})"
            )),
            Notice::BranchTimedOut { xid } => messages::TRANSACTION_TIMED_OUT.line(format!(
                "transaction with xid {xid} timed out and is rolled back"
            )),
            other => self.state_line(other),
        }
    }

    /// Notices about the configuration, large messages and the journal.
    fn state_line(&self, notice: Notice) -> Line {
        match notice {
            Notice::BadFilter { queue, why } => messages::INVALID_FILTER.line(format!(
                "Invalid filter: {why} (queue {queue} receives no messages until its filter is corrected)"
            )),
            Notice::Reconfigured => {
                server::RELOADED.line("Configuration reload completed")
            }
            Notice::AddressUndeployed { address } => {
                messages::ADDRESS_UNDEPLOYED.line(format!("Undeploying address {address}"))
            }
            Notice::QueueUndeployed { queue } => {
                messages::QUEUE_UNDEPLOYED.line(format!("Undeploying queue {queue}"))
            }
            Notice::SlowConsumer {
                queue,
                client,
                consumer,
                expected,
                actual,
            } => messages::SLOW_CONSUMER.line(format!(
                "Consumer {client}:{consumer} attached to queue '{queue}' identified as 'slow.' Expected \
                 consumption rate: {}.{:03} msgs/second; actual consumption rate: {}.{:03} msgs/second.",
                expected / 1_000,
                expected % 1_000,
                actual / 1_000,
                actual % 1_000
            )),
            Notice::AcknowledgementOverdue { queue, client, timeout } => messages::ACKNOWLEDGEMENT_OVERDUE.line(format!(
                "Consumer {client} has held a message of queue {queue} for more than its acknowledgement-timeout of {timeout:?}. \
                 Its connection is closed, and its messages return to the queue; find out why the application does not acknowledge."
            )),
            Notice::BodyLost {
                queue,
                message,
                body,
                why,
            } => messages::LARGE_BODY_LOST.line(format!(
                "Large message {message} on queue {queue} is lost: cannot read its body, file number {body} in the \
                 large-messages directory: {why}. The message was removed from the queue; check the disk."
            )),
            Notice::NotInflated {
                queue,
                message,
                why,
            } => messages::NOT_INFLATED.line(format!(
                "Cannot inflate compressed message {message} on queue {queue}: {why}. The consumer receives the \
                 compressed bytes; send such messages without compressLargeMessage, or consume them over Core."
            )),
            Notice::BodySetAside { file } => {
                messages::LARGE_BODY_SET_ASIDE.line(format!("The damaged body of a large message is kept as {file}; delete it when you no longer need it."))
            }
            Notice::Recovering { read, total } => journal::LOADING.line(format!(
                "{}% loaded ({read} of {total} journal files)",
                (read * 100).checked_div(total).unwrap_or(100)
            )),
            Notice::Recovered {
                messages,
                records,
                torn: 0,
            } => Line::server_info(format!(
                "Journal loaded: {messages} messages, {records} records"
            )),
            Notice::Recovered {
                messages,
                records,
                torn,
            } => journal::TORN_TAIL.line(format!(
                "Journal loaded: {messages} messages, {records} records; {torn} bytes of an unfinished write at its end \
                 were cut. That is expected after a crash; if there was none, check the disk."
            )),
            Notice::LateTail { tail, copy } => late_tail(&tail, copy),
            Notice::Damaged(why) => journal::INITIALISATION_FAILED.line(format!(
                "Failure in initialisation: the journal cannot be used: {why}"
            )),
            Notice::StorageFailed(why) => journal::CRITICAL_IO_ERROR.line(format!(
                "Critical IO Error, shutting down the server. {why}"
            )),
            Notice::Active => server::ACTIVE.line("Server is now active"),
            other => Line::server_info(format!("{other:?}")),
        }
    }
}

fn late_tail(tail: &LateTail, copy: Result<String, String>) -> Line {
    let files: Vec<_> = tail.segments.iter().map(|it| it.file_name()).collect();
    let copy = match copy {
        Ok(directory) => format!(
            "A copy is in hind-aside/{directory} in the journal directory; delete it when you no longer need it."
        ),
        Err(error) => format!("No copy could be kept: {error}."),
    };
    journal::LATE_TAIL.line(format!(
        "Late tail in {}: records {} to {} of epoch {} were written after another broker had taken over the journal, \
         and are not applied. {copy}",
        files.join(", "),
        tail.first.0,
        tail.last.0,
        tail.branch.epoch
    ))
}

/// Whether `read` completes another tenth of a journal that is long enough for progress lines.
fn is_tenth(read: u64, total: u64) -> bool {
    let tenths = |read: u64| (read * 10).checked_div(total);
    total >= 10 && tenths(read) != tenths(read.saturating_sub(1))
}

fn routing_word(routing: RoutingType) -> &'static str {
    match routing {
        RoutingType::Anycast => "ANYCAST",
        RoutingType::Multicast => "MULTICAST",
    }
}

fn routing_list(routing: &[RoutingType]) -> String {
    let words: Vec<_> = routing.iter().copied().map(routing_word).collect();
    format!("[{}]", words.join(", "))
}

#[cfg(test)]
mod tests {
    use hind_model::id::{ConnectionId, MessageId, TransactionId};

    use super::*;

    fn announcer() -> Announcer {
        Announcer {
            name: "b".to_owned(),
            version: "1".to_owned(),
            node_id: String::new(),
            disk: Some(DiskUsage {
                total: 10 << 30,
                free: 512 << 20,
            }),
        }
    }

    #[test]
    fn notices_become_the_lines_that_operators_search_for() {
        let table = [
            (
                Notice::QueueDeployed {
                    routing: RoutingType::Anycast,
                    queue: "DLQ".into(),
                    address: "DLQ".into(),
                },
                "AMQ221003: Deploying ANYCAST queue DLQ on address DLQ",
            ),
            (
                Notice::AddressDeployed {
                    address: "X".into(),
                    routing: vec![RoutingType::Anycast, RoutingType::Multicast],
                },
                "AMQ221080: Deploying address X supporting [ANYCAST, MULTICAST]",
            ),
            (Notice::Active, "AMQ221007: Server is now active"),
            (
                Notice::DroppedExpired {
                    queue: "q".into(),
                    expiry_address: None,
                },
                "AMQ222147: Messages are being expired on queue q, but there is no Expiry Address configured so \
                 messages will be dropped. (logged once per address)",
            ),
            (
                Notice::DroppedExpired {
                    queue: "q".into(),
                    expiry_address: Some("EXP".into()),
                },
                "AMQ222146: Message has expired. No bindings for Expiry Address EXP so dropping it; from q (logged once \
                 per address)",
            ),
            (
                Notice::DroppedAfterAttempts {
                    queue: "q".into(),
                    message: MessageId(7),
                    attempts: 10,
                    dead_letter_address: None,
                },
                "AMQ222150: Sending message 7 to Dead Letter Address, but there is no Dead Letter Address configured \
                 for queue q so dropping it after 10 attempts (logged once per address)",
            ),
            (
                Notice::DroppedAfterAttempts {
                    queue: "q".into(),
                    message: MessageId(7),
                    attempts: 10,
                    dead_letter_address: Some("DLQ".into()),
                },
                "AMQ222148: Sending message 7 to Dead Letter Address DLQ, but it has no bindings so dropping it; from \
                 q after 10 attempts (logged once per address)",
            ),
            (
                Notice::TransactionTimedOut {
                    client: ConnectionId(3),
                    transaction: TransactionId(1),
                },
                "AMQ222103: transaction with xid 3:1 timed out and is rolled back (connection 3)",
            ),
        ];
        for (notice, text) in table {
            let lines = announcer().lines(notice);
            assert_eq!(lines.first().expect("is worth a line").text, text);
        }
    }

    #[test]
    fn the_node_id_is_logged_when_the_broker_becomes_active() {
        let mut announcer = announcer();
        let node_id = "n-1".to_owned();
        assert_eq!(announcer.lines(Notice::Identified { node_id }), []);
        assert_eq!(
            announcer.lines(Notice::Active)[1].text,
            "AMQ221001: Hind Message Broker version 1 [b, nodeID=n-1]"
        );
    }

    #[test]
    fn recovery_logs_every_tenth_of_a_long_journal_and_nothing_of_a_short_one() {
        let logged = |total| {
            let read = 1..=total;
            read.flat_map(|read| announcer().lines(Notice::Recovering { read, total }))
                .map(|line| line.text)
                .collect::<Vec<_>>()
        };
        assert_eq!(logged(3), [""; 0]);
        let long = logged(250);
        assert_eq!(long.len(), 10);
        assert_eq!(long[0], "AMQ221014: 10% loaded (25 of 250 journal files)");
        assert_eq!(long[9], "AMQ221014: 100% loaded (250 of 250 journal files)");
    }
}
