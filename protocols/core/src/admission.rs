// SPDX-License-Identifier: Apache-2.0
//! The exchange of [runs](hind_model::run) between two Hind brokers, as metadata on channel 0.

use std::sync::Arc;

use hind_model::command::Command;
use hind_model::protocol::Outbound;
use hind_model::run::{self, Run, RunOrder, RunReport};

use crate::codec::packet::session::AddMetadata;
use crate::codec::{Packet, channel};
use crate::connection::Connection;
use crate::context::send_packet;
use crate::greeting;

/// The data under [`run::KEY`] that is no statement.
pub(crate) const ASK: &str = "ask";
pub(crate) const ANSWER: &str = "answer";
pub(crate) const REFUSED: &str = "refused";

pub(crate) fn packet(data: &str) -> Packet {
    greeting::metadata(run::KEY, data.to_owned())
}

pub(crate) fn report(report: RunReport, out: &mut Outbound) {
    out.commands.push(Command::Run(Box::new(report)));
}

/// What the accepted connection of a broker that has stated its run waits for.
#[derive(Debug)]
pub(crate) enum Admission {
    /// The first login.
    Login(Run),
    /// The node's order. These replies to logins are withheld until then, each with its channel.
    Order(Vec<(Packet, i64)>),
    /// Nothing: it is admitted.
    Done,
}

impl Connection {
    /// Handles metadata under [`run::KEY`].
    pub(crate) fn run_metadata(&mut self, metadata: &AddMetadata, out: &mut Outbound) {
        match (self.admission.as_deref(), &*metadata.data) {
            (None, statement) => {
                self.admission = Run::parse(statement).map(|it| Box::new(Admission::Login(it)));
            }
            (Some(Admission::Done), ASK) => {
                send_packet(&packet(ANSWER), channel::CONTROL, self.version, out);
            }
            (Some(Admission::Done), ANSWER) => report(RunReport::Answers, out),
            _ => {}
        }
    }

    /// Sends the reply to a successful login, or withholds it. `user` is `None` for a member of the cluster.
    pub(crate) fn confirm_login(
        &mut self,
        (reply, channel): (Packet, i64),
        user: Option<Arc<str>>,
        out: &mut Outbound,
    ) {
        match self.admission.as_deref_mut() {
            None | Some(Admission::Done) => {
                send_packet(&reply, channel, self.version, out);
            }
            // A broker logs in once on each channel before it has a reply.
            Some(Admission::Order(replies)) if replies.iter().any(|it| it.1 == channel) => {}
            Some(Admission::Order(replies)) => replies.push((reply, channel)),
            Some(Admission::Login(run)) => {
                report(RunReport::States(run.clone(), user), out);
                self.admission = Some(Box::new(Admission::Order(vec![(reply, channel)])));
            }
        }
    }

    pub(crate) fn run_order(&mut self, order: RunOrder, out: &mut Outbound) {
        let version = self.version;
        let mut send = |data: &str| send_packet(&packet(data), channel::CONTROL, version, out);
        match order {
            RunOrder::Admit(own) => {
                send(&own.to_string());
                let before = self.admission.replace(Box::new(Admission::Done));
                if let Some(Admission::Order(replies)) = before.map(|it| *it) {
                    for (reply, channel) in replies {
                        send_packet(&reply, channel, version, out);
                    }
                }
            }
            RunOrder::Ask => {
                send(ASK);
            }
            RunOrder::Refuse => {
                send(REFUSED);
                self.close(run::NOT_KEPT.to_owned(), out);
            }
            RunOrder::Drop => self.close(run::NOT_KEPT.to_owned(), out),
        }
    }
}
