// SPDX-License-Identifier: Apache-2.0
//! The client of a witness or a set of voters, with a persistent connection to each.

use std::time::Duration;

use bytes::Bytes;
use hind_ha::arbiter::{Answer, Asked, Question};
use hind_ha::quorum::codec::encode_question;
use hind_ha::quorum::proposer::{Next, Proposer};
use hind_ha::quorum::voter::{Asker, Reply};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::VOTE_TIMEOUT;
use super::voter_link::{Access, VoterLink};

/// How long a hand-over waits for the remaining voters after a majority has answered.
const LINGER: Duration = Duration::from_millis(100);

/// Sends a request to all voters, and combines their replies into one answer.
pub(super) struct Client {
    access: Access,
    /// The configured voters, which override those of the request.
    fixed: Option<Vec<String>>,
    /// The connections for the last request, with the version of their voter set.
    last_session: Option<(u64, Session)>,
}

/// The connections to one voter set.
struct Session {
    voters: Proposer,
    size: usize,
    /// The latest step, which every connection sends.
    question: watch::Sender<NumberedRequest>,
    replies: mpsc::UnboundedReceiver<VoterReply>,
}

/// Whether the request makes the peer active, after which this broker may exit at once.
fn hands_over(asked: &Asked) -> bool {
    matches!(&asked.question, Question::Set { value, .. } if value.holder != asked.broker)
}

/// The number of a step, and its encoded request.
type NumberedRequest = (u64, Bytes);
/// The index of the voter, the number of the step, and the reply if one came.
type VoterReply = (usize, u64, Option<Reply>);

impl Client {
    /// A client of these voters; with `None`, of those that each request names.
    pub fn new(access: Access, addresses: Option<&Vec<String>>) -> Self {
        // A backup may ask for the first time at a failover, which should not depend on the resolver.
        for address in addresses.into_iter().flatten() {
            access.dialer.resolver().prefetch(address);
        }
        Self {
            access,
            fixed: addresses.cloned(),
            last_session: None,
        }
    }

    /// `None`: the request failed, and may or may not have taken effect. Must be called inside a runtime.
    pub async fn ask(&mut self, asked: &Asked) -> Option<Answer> {
        let version = asked.electorate.version;
        self.last_session.take_if(|(known, _)| *known != version);
        let addresses = self.fixed.as_ref().unwrap_or(&asked.electorate.seats);
        let majority = hind_ha::quorum::majority(addresses.len());
        let resolver = self.access.dialer.resolver();
        resolver.resolve_some(addresses, majority).await;
        let begin = || (version, Session::new(addresses, &self.access));
        let (_, session) = self.last_session.get_or_insert_with(begin);
        timeout(VOTE_TIMEOUT, session.ask(asked)).await.ok()?
    }
}

impl Session {
    fn new(addresses: &[String], access: &Access) -> Self {
        let question = watch::Sender::new((0, Bytes::new()));
        // Bounded by the steps: each voter replies once to each.
        let (sender, replies) = mpsc::unbounded_channel();
        for number in 0..addresses.len() {
            let link = VoterLink::new(number, addresses, access);
            tokio::spawn(send_steps(
                number,
                link,
                question.subscribe(),
                sender.clone(),
            ));
        }
        Self {
            voters: Proposer::new(addresses.len()),
            size: addresses.len(),
            question,
            replies,
        }
    }

    async fn ask(&mut self, asked: &Asked) -> Option<Answer> {
        let asker = Asker {
            node: asked.node,
            broker: asked.broker,
            electorate: asked.electorate.version,
        };
        let mut ask = self.voters.begin(asked.clone());
        loop {
            let step = self.question.borrow().0 + 1;
            let question = encode_question(step, asker, &ask);
            self.question.send_replace((step, question));
            let mut missing = self.size;
            ask = loop {
                let (voter, of, reply) = self.replies.recv().await?;
                if of != step {
                    // A late reply to an earlier step.
                    continue;
                }
                missing -= 1;
                match self.voters.on_reply(voter, reply) {
                    Next::Wait => {}
                    Next::Ask(next) => break next,
                    Next::Answer(answer) => {
                        if hands_over(asked) {
                            // A voter that misses the hand-over makes the peer wait until this broker's lease expires.
                            let _ = timeout(LINGER, self.await_remaining(step, missing)).await;
                        }
                        return Some(answer);
                    }
                }
            };
        }
    }

    /// Waits for the `missing` replies to `step`.
    async fn await_remaining(&mut self, step: u64, mut missing: usize) {
        while missing > 0
            && let Some((_, of, _)) = self.replies.recv().await
        {
            missing -= usize::from(of == step);
        }
    }
}

/// Sends the latest step to one voter whenever it changes, until the session is dropped.
async fn send_steps(
    number: usize,
    mut link: VoterLink,
    mut question: watch::Receiver<NumberedRequest>,
    sender: mpsc::UnboundedSender<VoterReply>,
) {
    while question.changed().await.is_ok() {
        let (step, question) = question.borrow_and_update().clone();
        let reply = timeout(VOTE_TIMEOUT, link.ask(step, &question)).await;
        if sender.send((number, step, reply.ok().flatten())).is_err() {
            return;
        }
    }
}
