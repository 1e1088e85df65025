// SPDX-License-Identifier: Apache-2.0
//! The client of a witness or a set of voters, with a persistent connection to each.

use std::io;
use std::pin::Pin;
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_connections::connector::dialer::Dialer;
use hind_connections::socket::Socket;
use hind_ha::arbiter::{Answer, Asked, Question};
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::codec::{decode_reply, encode_question, greeting, take_frame};
use hind_ha::quorum::proposer::{Next, Proposer};
use hind_ha::quorum::voter::{Asker, Reply};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::VOTE_TIMEOUT;

/// How long a hand-over waits for the remaining voters after a majority has answered.
const LINGER: Duration = Duration::from_millis(100);

/// Sends a request to all voters, and combines their replies into one answer.
pub(super) struct Client {
    member: Greeting,
    dialer: Dialer,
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
    question: watch::Sender<Step>,
    replies: mpsc::UnboundedReceiver<VoterReply>,
}

/// Whether the request makes the peer active, after which this broker may exit at once.
fn hands_over(asked: &Asked) -> bool {
    matches!(&asked.question, Question::Set { value, .. } if value.holder != asked.broker)
}

/// The number of a step, and its encoded request.
type Step = (u64, Bytes);
/// The index of the voter, the number of the step, and the reply if one came.
type VoterReply = (usize, u64, Option<Reply>);

impl Client {
    /// A client of these voters; with `None`, of those that each request names.
    pub fn new(member: &Greeting, addresses: Option<&Vec<String>>, dialer: &Dialer) -> Self {
        // A backup may ask for the first time at a failover, which should not depend on the resolver.
        for address in addresses.into_iter().flatten() {
            dialer.resolver().prefetch(address);
        }
        Self {
            member: member.clone(),
            dialer: dialer.clone(),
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
        self.dialer
            .resolver()
            .resolve_some(addresses, majority)
            .await;
        let begin = || (version, Session::new(addresses, &self.member, &self.dialer));
        let (_, session) = self.last_session.get_or_insert_with(begin);
        timeout(VOTE_TIMEOUT, session.ask(asked)).await.ok()?
    }
}

impl Session {
    fn new(addresses: &[String], member: &Greeting, dialer: &Dialer) -> Self {
        let question = watch::Sender::new((0, Bytes::new()));
        // Bounded by the steps: each voter replies once to each.
        let (sender, replies) = mpsc::unbounded_channel();
        for (number, address) in addresses.iter().enumerate() {
            let link = VoterLink::new(number, address, member, dialer);
            tokio::spawn(link.run(question.subscribe(), sender.clone()));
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

/// The connection to one voter.
pub(super) struct VoterLink {
    number: usize,
    address: String,
    greeting: Bytes,
    dialer: Dialer,
    /// Taken during a request, so that a cancelled request closes the connection.
    socket: Option<Socket>,
}

impl VoterLink {
    pub fn new(number: usize, address: &str, member: &Greeting, dialer: &Dialer) -> Self {
        Self {
            number,
            address: address.to_owned(),
            greeting: greeting(member),
            dialer: dialer.clone(),
            socket: None,
        }
    }

    /// Sends the latest step whenever it changes, until the session is dropped.
    async fn run(
        mut self,
        mut question: watch::Receiver<Step>,
        sender: mpsc::UnboundedSender<VoterReply>,
    ) {
        while question.changed().await.is_ok() {
            let (step, question) = question.borrow_and_update().clone();
            let reply = timeout(VOTE_TIMEOUT, self.ask(step, &question)).await;
            if sender
                .send((self.number, step, reply.ok().flatten()))
                .is_err()
            {
                return;
            }
        }
    }

    /// `None`: it does not answer, or does not vote.
    pub async fn ask(&mut self, step: u64, question: &[u8]) -> Option<Reply> {
        let mut socket = match self.socket.take().and_then(open) {
            Some(socket) => socket,
            None => self.connect().await.ok()?,
        };
        socket.write_all(question).await.ok()?;
        socket.flush().await.ok()?;
        let mut read = BytesMut::new();
        let (of, reply) = loop {
            if let Some(fields) = take_frame(&mut read).ok()? {
                break decode_reply(&fields)?;
            }
            if socket.read_buf(&mut read).await.ok()? == 0 {
                return None;
            }
        };
        self.socket = Some(socket);
        (of == step).then_some(reply)
    }

    async fn connect(&self) -> io::Result<Socket> {
        let mut socket = self.dialer.connect(&self.address).await?;
        socket.write_all(&self.greeting).await?;
        Ok(socket)
    }
}

/// The connection, if it is still open. A voter sends nothing unasked, so any input means that it has closed.
fn open(mut socket: Socket) -> Option<Socket> {
    let mut byte = [0; 1];
    let cx = &mut Context::from_waker(Waker::noop());
    let read = Pin::new(&mut socket).poll_read(cx, &mut ReadBuf::new(&mut byte));
    read.is_pending().then_some(socket)
}
