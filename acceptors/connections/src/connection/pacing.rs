// SPDX-License-Identifier: Apache-2.0
//! Connects a connection to its [`Pacer`](super::pacer::Pacer): timer, heartbeats, and the end of a slowed connection.

use std::future::poll_fn;
use std::task::{Context, Poll, ready};

use hind_ha::input::Input;
use hind_model::command::Command;
use hind_model::time::Now;

use super::pacer::TICK;
use super::wire::Wire;
use super::{Connection, End, LINGER, Registration, close_gracefully};

impl Registration {
    pub(super) fn submit(&self, commands: Vec<Command>) {
        if !commands.is_empty() {
            self.context.turn.submit(Input::Client(self.id, commands));
        }
    }
}

impl Connection {
    /// Passes the machine's commands to the node: directly, unless a limit may apply.
    #[inline]
    pub(super) fn submit(&mut self) {
        if self.commands.is_empty() {
            return;
        }
        let Registration { pacer, context, .. } = &self.registration;
        match pacer.is_bypassed(&context.rates) || self.is_dialled {
            true => self.registration.submit(std::mem::take(&mut self.commands)),
            false => self.pace(),
        }
    }

    /// Records that the client is active, if it has commands for the node.
    #[inline]
    pub(super) fn note_commands(&self, now: Now) {
        if !self.commands.is_empty() {
            self.registration.mailbox.traffic.note_command(now.wall);
        }
    }

    /// Submits the new and the held commands that the user's rate allows.
    #[inline(never)]
    pub(super) fn pace(&mut self) {
        let (now, commands) = (self.now(), std::mem::take(&mut self.commands));
        let Registration { pacer, context, .. } = &mut self.registration;
        let limit_credit = |credit| self.machine.limit_credit(credit);
        let mut ready = pacer.pass(commands, &context.rates, now, limit_credit);
        // The rest of a broken socket's input is read at the user's rate, however long that takes.
        if pacer.is_holding() && self.drain.postpone(now) {
            ready.extend(pacer.stop_consumers());
        }
        self.registration.submit(ready);
    }

    /// Handles the connection's timer while commands are held. Call it before the machine checks its own deadline.
    pub(super) fn expire_held(&mut self, now: Now) -> Result<(), End> {
        if self.registration.pacer.is_full() || self.permits.exhausted() {
            let is_due = self
                .machine
                .deadline()
                .is_some_and(|at| at <= now.monotonic);
            if is_due || now.monotonic.since(self.kept_alive) >= TICK {
                self.kept_alive = now.monotonic;
                self.drive(|machine, out| machine.keep_alive(now, out))?;
            }
        }
        self.pace();
        Ok(())
    }

    /// Closes the socket, and stays registered until the held commands are passed on. Otherwise a client could escape its
    /// rate by reconnecting.
    pub(super) async fn close_and_release(mut self: Box<Self>, may_write: bool, end: End) -> End {
        let stop = self.registration.pacer.stop_consumers();
        self.registration.submit(stop);
        let wire = std::mem::replace(&mut self.wire, Wire::Lost);
        let closing = close_gracefully(wire, std::mem::take(&mut self.outbox));
        let closing = async move {
            if may_write {
                // Whether the peer has taken its last bytes changes nothing any more.
                let _ = tokio::time::timeout(LINGER, closing).await;
            }
        };
        let releasing = async move { poll_fn(|cx| self.poll_release(cx)).await };
        tokio::join!(closing, releasing);
        end
    }

    fn poll_release(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        while self.registration.pacer.is_holding() {
            let now = self.now();
            let Registration {
                pacer,
                mailbox,
                context,
                ..
            } = &mut self.registration;
            self.events.clear();
            if mailbox.poll_any(cx).is_ready() {
                mailbox.take(&mut self.events);
                pacer.notice(&self.events, now.monotonic);
                continue;
            }
            ready!(self.alarm.poll(cx, context.clock, pacer.deadline()));
            self.pace();
        }
        Poll::Ready(())
    }
}
