// SPDX-License-Identifier: Apache-2.0
//! What all outgoing connections share: a [`Client`] behind the host's [`Connection`] interface.

use std::fmt;

use bytes::BytesMut;
use hind_model::command::Command;
use hind_model::event::Event;
use hind_model::ha::NodeId;
use hind_model::outgoing::{OutgoingId, Report};
use hind_model::protocol::{Close, Connection, Outbound, PeerViolation};
use hind_model::random::Random;
use hind_model::run::{self, Run, RunOrder, RunReport};
use hind_model::site::SiteCommand;
use hind_model::text::shortened;
use hind_model::time::{Instant, Now};

use crate::admission::{self, ANSWER, ASK, REFUSED};
use crate::client::{Client, Incoming};
use crate::codec::Packet;
use crate::codec::packet::connection::{Exception, code};

/// The result of a step of a [`Job`]: an error ends the connection.
pub(super) type JobResult = Result<(), Close>;

/// What is specific to one kind of outgoing connection.
pub(super) trait Job: Send + fmt::Debug {
    /// Handles something that the other broker has sent.
    fn incoming(&mut self, incoming: Incoming, cx: &mut Context<'_>) -> JobResult;

    /// Handles an event of this broker, other than [`Event::Stopping`].
    fn event(&mut self, event: Event, cx: &mut Context<'_>) -> JobResult;

    /// Follows each read, event and deadline: the place for work that is done once for a batch.
    fn proceed(&mut self, _: &mut Context<'_>) -> JobResult {
        Ok(())
    }

    /// When [`Job::proceed`] must be called at the latest.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Whether the other broker's bytes must stay unread until the next event.
    fn must_wait(&self) -> bool {
        false
    }

    /// The connection ends, for whatever reason. This is the last call.
    fn end(&mut self, _: &mut Context<'_>) {}
}

/// The client, the time and the output buffers, as a [`Job`] needs them.
pub(super) struct Context<'a> {
    pub id: OutgoingId,
    pub client: &'a mut Client,
    pub now: Now,
    pub out: &'a mut Outbound,
}

impl Context<'_> {
    /// Has the engine name the messages of this connection, if the other broker takes names.
    pub fn name_transfers(&mut self) {
        if let Some(node) = self
            .client
            .hind_node_id()
            .filter(|_| self.client.names_transfers())
        {
            self.out
                .commands
                .push(Command::Site(SiteCommand::NamesTransfers(node.into())));
        }
    }

    /// Reports to the node.
    pub fn report(&mut self, report: Report) {
        let command = Command::Outgoing(self.id, Box::new(report));
        self.out.commands.push(command);
    }
}

/// One outgoing connection. It keeps the time limits, and is silent once it has ended.
#[derive(Debug)]
pub(super) struct Link<J> {
    id: OutgoingId,
    client: Client,
    job: J,
    /// The other broker's bytes stay unread until the node has admitted its run.
    awaits_admission: bool,
    has_ended: bool,
}

impl<J: Job> Link<J> {
    /// Reports [`Report::Opened`], and then lets `start` create the job.
    pub fn open(
        id: OutgoingId,
        mut client: Client,
        now: Now,
        out: &mut Outbound,
        start: impl FnOnce(&mut Context<'_>) -> J,
    ) -> Self {
        let mut cx = Context {
            id,
            client: &mut client,
            now,
            out,
        };
        cx.report(Report::Opened);
        let job = start(&mut cx);
        Self {
            id,
            client,
            job,
            awaits_admission: false,
            has_ended: false,
        }
    }

    fn step(
        &mut self,
        now: Now,
        out: &mut Outbound,
        act: impl FnOnce(&mut J, &mut Context<'_>) -> JobResult,
    ) {
        if self.has_ended {
            return;
        }
        let mut cx = Context {
            id: self.id,
            client: &mut self.client,
            now,
            out,
        };
        let step = act(&mut self.job, &mut cx).and_then(|()| self.job.proceed(&mut cx));
        if let Err(close) = step {
            self.has_ended = true;
            self.job.end(&mut cx);
            out.close = Some(close);
        }
    }
}

/// Handles metadata under [`run::KEY`]. Returns whether the node must now admit the other broker.
fn run_metadata(data: &str, cx: &mut Context<'_>) -> Result<bool, Close> {
    match (data, Run::parse(data)) {
        (_, Some(run)) => {
            admission::report(RunReport::States(run, None), cx.out);
            return Ok(true);
        }
        (ASK, _) => cx.client.send_run(ANSWER, &mut cx.out.bytes),
        (ANSWER, _) => admission::report(RunReport::Answers, cx.out),
        (REFUSED, _) => {
            admission::report(RunReport::Refused, cx.out);
            return Err(failed(run::REFUSED));
        }
        _ => {}
    }
    Ok(false)
}

/// Ends a connection for this reason.
pub(super) fn failed(reason: impl fmt::Display) -> Close {
    Close::Refused(reason.to_string())
}

/// Ends a connection whose login or session the other broker has refused.
pub(super) fn session_refused(exception: &Exception, cx: &mut Context<'_>) -> Close {
    let text = refusal_text(exception);
    let codes = [code::SECURITY_EXCEPTION, code::CLUSTER_SECURITY_EXCEPTION];
    if codes.contains(&exception.code) {
        cx.report(Report::LoginRefused(text.clone()));
    }
    failed(format!("the target refused the session: {text}"))
}

/// The other broker's reason for a refusal, cut to a length that suits the log.
pub(super) fn refusal_text(exception: &Exception) -> String {
    const CHARACTERS_MAX: usize = 1_000;
    match exception.message.as_deref() {
        Some(text) if !text.is_empty() => shortened(text, CHARACTERS_MAX).into_owned(),
        _ => format!("error code {}", exception.code),
    }
}

/// A generator for the names of an attempt's sessions and queues, which must differ from all others at the other broker.
pub(super) fn unique_names(node_id: NodeId, id: OutgoingId, now: Now) -> Random {
    let (OutgoingId::Node(attempt) | OutgoingId::Engine(attempt)) = id;
    let node = u128::from_be_bytes(node_id.0);
    let parts = [(node >> 64) as u64, node as u64, attempt, now.wall];
    let mix = |seed: u64, part: u64| Random::new(seed ^ part).number();
    Random::new(parts.into_iter().fold(0, mix))
}

impl<J: Job> Connection for Link<J> {
    fn receive(
        &mut self,
        now: Now,
        input: &mut BytesMut,
        out: &mut Outbound,
    ) -> Result<(), PeerViolation> {
        let mut waits = self.awaits_admission;
        self.step(now, out, |job, cx| {
            while !job.must_wait()
                && !waits
                && let Some(incoming) = cx.client.next(now.monotonic, input).map_err(failed)?
            {
                match incoming {
                    Incoming::Connected(Ok(())) => cx.client.subscribe(&mut cx.out.bytes),
                    Incoming::Connected(Err(refusal)) => return Err(session_refused(&refusal, cx)),
                    Incoming::Cluster(Packet::AddMetadata(it)) if it.key == run::KEY => {
                        waits = run_metadata(&it.data, cx)?;
                    }
                    incoming => job.incoming(incoming, cx)?,
                }
            }
            Ok(())
        });
        self.awaits_admission = waits;
        if self.has_ended {
            input.clear();
        }
        Ok(())
    }

    fn event(&mut self, now: Now, event: Event, out: &mut Outbound) {
        self.awaits_admission &= !matches!(event, Event::Run(_));
        self.step(now, out, |job, cx| match event {
            Event::Stopping => Err(Close::Orderly),
            Event::Run(order) => match *order {
                RunOrder::Admit(_) => Ok(()),
                RunOrder::Ask => {
                    cx.client.send_run(ASK, &mut cx.out.bytes);
                    Ok(())
                }
                RunOrder::Refuse | RunOrder::Drop => Err(failed(run::NOT_KEPT)),
            },
            event => job.event(event, cx),
        });
    }

    fn deadline(&self) -> Option<Instant> {
        let client = self.client.deadline();
        let deadline = self.job.deadline().map_or(client, |job| job.min(client));
        (!self.has_ended).then_some(deadline)
    }

    fn expire(&mut self, now: Now, out: &mut Outbound) {
        self.step(now, out, |_, cx| {
            let expired = cx.client.expire(now.monotonic, &mut cx.out.bytes);
            expired.map_err(failed)
        });
    }

    fn paused(&self) -> bool {
        !self.has_ended && (self.awaits_admission || self.job.must_wait())
    }

    fn disconnected(&mut self, now: Now, out: &mut Outbound) -> bool {
        if !std::mem::replace(&mut self.has_ended, true) {
            self.job.end(&mut Context {
                id: self.id,
                client: &mut self.client,
                now,
                out,
            });
        }
        false
    }
}
