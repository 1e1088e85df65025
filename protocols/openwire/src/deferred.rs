// SPDX-License-Identifier: Apache-2.0
//! Sends that wait for a full address or disk, while the connection's other commands continue.

use std::collections::{BTreeMap, VecDeque};

use hind_model::command::{Command, Send, SessionCommand, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::{SessionId, Ticket};

use crate::codec::Header;
use crate::context::Context;
use crate::requests::{Lane, Purpose};

/// Reading pauses at this many deferred bytes, if the connection has consumers whose acknowledgements may free the address.
const BYTES_MAX_WITH_CONSUMERS: u64 = 2 * 1024 * 1024;
/// Reading pauses at this many deferred bytes otherwise.
const BYTES_MAX: u64 = 256 * 1024;
/// One grant of credit releases sends up to this many bytes, and at least one.
const RELEASED_BYTES_MAX: u64 = 64 * 1024;
/// What a command costs in addition to its message, in bytes.
const OVERHEAD: u64 = 512;

/// The deferred commands of a connection.
///
/// While the engine blocks the connection, every send first requests producer credit for its own address. A send to an address
/// with capacity thus gets through, and so does the commit of a transaction that frees the full one. A deferred send is not
/// confirmed, which is what stops a producer that sends synchronously or has a window.
///
/// *Invariant*: every lane begins with a send, for whose address one request for credit is pending.
#[derive(Debug, Default)]
pub(crate) struct DeferredSends {
    lanes: BTreeMap<Lane, VecDeque<Command>>,
    bytes: u64,
}

impl DeferredSends {
    /// Submits a send, or defers it.
    pub fn send(&mut self, lane: Lane, session: SessionId, send: Send, cx: &mut Context<'_>) {
        // An operator must be able to inspect and purge the queues that block producers.
        let needs_credit = cx.is_blocked && send.message.address != cx.options.management_address;
        if needs_credit && !self.lanes.contains_key(&lane) {
            request_credit(lane, session, &send, cx);
            self.lanes.insert(lane, VecDeque::new());
        }
        self.push_ordered(lane, Command::Send(session, send), cx);
    }

    /// Submits a command, or defers it if it would overtake a send of its lane.
    pub fn push_ordered(&mut self, lane: Lane, command: Command, cx: &mut Context<'_>) {
        match self.lanes.get_mut(&lane) {
            Some(commands) => {
                self.bytes += size(&command);
                commands.push_back(command);
            }
            None => cx.submit(command),
        }
    }

    /// Handles the reply to a lane's request for credit. After a refusal, the engine refuses the sends too.
    pub fn release(&mut self, lane: Lane, cx: &mut Context<'_>) {
        let Some(commands) = self.lanes.get_mut(&lane) else {
            return;
        };
        let (mut address, mut released) = (None, 0);
        while let Some(command) = commands.pop_front() {
            if let Command::Send(session, send) = &command {
                let granted = address.get_or_insert_with(|| send.message.address.clone());
                if *granted != send.message.address || released >= RELEASED_BYTES_MAX {
                    request_credit(lane, *session, send, cx);
                    return commands.push_front(command);
                }
            }
            released += size(&command);
            self.bytes -= size(&command);
            cx.submit(command);
        }
        self.lanes.remove(&lane);
    }

    /// Submits a lane without credit, because a rollback follows that discards its messages.
    pub fn flush(&mut self, lane: Lane, cx: &mut Context<'_>) {
        for command in self.lanes.remove(&lane).unwrap_or_default() {
            self.bytes -= size(&command);
            cx.submit(command);
        }
    }

    /// Discards the sends whose clients wait for a response, and fails their transactions. Returns one ticket for each.
    pub fn cancel_awaited(&mut self, cx: &mut Context<'_>) -> Vec<Ticket> {
        let mut tickets = Vec::new();
        let mut emptied = Vec::new();
        for (lane, commands) in &mut self.lanes {
            commands.retain(|command| {
                let Command::Send(_, send) = command else {
                    return true;
                };
                let Some(ticket) = send.ticket.filter(|it| cx.requests.is_awaited(*it)) else {
                    return true;
                };
                if let Some(id) = send.transaction {
                    let fail = TransactionCommand::Fail(Refusal::Incomplete);
                    cx.submit(Command::Transaction(id, fail));
                }
                self.bytes -= size(command);
                tickets.push(ticket);
                false
            });
            if !commands.iter().any(|it| matches!(it, Command::Send(..))) {
                emptied.push(*lane);
            }
        }
        for lane in emptied {
            self.flush(lane, cx);
        }
        tickets
    }

    pub fn is_empty(&self) -> bool {
        self.lanes.is_empty()
    }

    /// Whether reading must pause.
    pub fn is_full(&self, has_consumers: bool) -> bool {
        self.bytes
            >= if has_consumers {
                BYTES_MAX_WITH_CONSUMERS
            } else {
                BYTES_MAX
            }
    }
}

fn request_credit(lane: Lane, session: SessionId, send: &Send, cx: &mut Context<'_>) {
    let request = SessionCommand::Room {
        address: send.message.address.clone(),
        patient: false,
        ticket: cx
            .requests
            .expect(Header::default(), Purpose::Credit(lane), 1),
    };
    cx.submit(Command::Session(session, request));
}

fn size(command: &Command) -> u64 {
    match command {
        // Its body takes space on the disk.
        Command::Send(_, send) if send.upload.is_some() => BYTES_MAX,
        Command::Send(_, send) => OVERHEAD + send.message.size(),
        _ => OVERHEAD,
    }
}
