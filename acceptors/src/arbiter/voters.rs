// SPDX-License-Identifier: Apache-2.0
//! Asks one witness, or those who vote, over connections that are kept.

use std::io;
use std::pin::Pin;
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_ha::arbiter::codec::{decode_reply, encode_question, greeting, take_frame};
use hind_ha::arbiter::voter::{Asker, Reply};
use hind_ha::arbiter::voters::{Next, Voters};
use hind_ha::arbiter::{Answer, Asked, Question};
use hind_ha::peer::codec::Greeting;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, ReadBuf};
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;

use super::PATIENCE;
use crate::connector::dialer::Dialer;
use crate::socket::Socket;

/// How long the last of them may take where it would do to have most.
const LINGER: Duration = Duration::from_millis(100);

/// Whoever votes.
pub(super) struct Client {
    member: Greeting,
    dialer: Dialer,
    /// They do, whatever the question says.
    fixed: Option<Vec<String>>,
    /// Those of the last question, by the version of their list.
    polled: Option<(u64, Poll)>,
}

/// The ways to some seats.
struct Poll {
    voters: Voters,
    seats: usize,
    /// The latest step, for everybody.
    question: watch::Sender<Step>,
    /// What each of them makes of it.
    replies: mpsc::UnboundedReceiver<Heard>,
}

/// The other one is to serve, and this one may end as soon as that is known.
fn hands_over(asked: &Asked) -> bool {
    matches!(&asked.question, Question::Set { value, .. } if value.holder != asked.broker)
}

/// Its number, and what to send.
type Step = (u64, Bytes);
/// The seat, the number of the step, and its answer if there is one.
type Heard = (usize, u64, Option<Reply>);

impl Client {
    /// Asks these seats; `None`: those that the question names.
    pub fn new(member: &Greeting, seats: Option<&Vec<String>>, dialer: &Dialer) -> Self {
        // A backup may ask for the first time at a failover, which should not depend on the resolver.
        for address in seats.into_iter().flatten() {
            dialer.resolver().prefetch(address);
        }
        Self {
            member: member.clone(),
            dialer: dialer.clone(),
            fixed: seats.cloned(),
            polled: None,
        }
    }

    /// `None`: nobody knows what has become of the question. Must be called inside a runtime.
    pub async fn ask(&mut self, asked: &Asked) -> Option<Answer> {
        let version = asked.electorate.version;
        self.polled.take_if(|(polled, _)| *polled != version);
        let seats = self.fixed.as_ref().unwrap_or(&asked.electorate.seats);
        let majority = seats.len() / 2 + 1;
        self.dialer.resolver().resolve_some(seats, majority).await;
        let begin = || (version, Poll::new(seats, &self.member, &self.dialer));
        let (_, poll) = self.polled.get_or_insert_with(begin);
        timeout(PATIENCE, poll.ask(asked)).await.ok()?
    }
}

impl Poll {
    fn new(seats: &[String], member: &Greeting, dialer: &Dialer) -> Self {
        let question = watch::Sender::new((0, Bytes::new()));
        // Bounded by the steps: each is answered once by each.
        let (heard, replies) = mpsc::unbounded_channel();
        for (number, address) in seats.iter().enumerate() {
            let way = Way::new(number, address, member, dialer);
            tokio::spawn(way.keep(question.subscribe(), heard.clone()));
        }
        Self {
            voters: Voters::new(seats.len()),
            seats: seats.len(),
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
            let mut missing = self.seats;
            ask = loop {
                let (seat, of, reply) = self.replies.recv().await?;
                if of != step {
                    // Others had been enough for that one.
                    continue;
                }
                missing -= 1;
                match self.voters.heard(seat, reply) {
                    Next::Wait => {}
                    Next::Ask(next) => break next,
                    Next::Answer(answer) => {
                        if hands_over(asked) {
                            // Whoever has not heard of it keeps the other one waiting for the end of this one's lease.
                            let _ = timeout(LINGER, self.hear_out(step, missing)).await;
                        }
                        return Some(answer);
                    }
                }
            };
        }
    }

    /// The rest answers, too.
    async fn hear_out(&mut self, step: u64, mut missing: usize) {
        while missing > 0
            && let Some((_, of, _)) = self.replies.recv().await
        {
            missing -= usize::from(of == step);
        }
    }
}

/// The way to one seat.
pub(super) struct Way {
    number: usize,
    address: String,
    greeting: Bytes,
    dialer: Dialer,
    /// Not there while a question is on its way that nobody waits for any more.
    socket: Option<Socket>,
}

impl Way {
    pub fn new(number: usize, address: &str, member: &Greeting, dialer: &Dialer) -> Self {
        Self {
            number,
            address: address.to_owned(),
            greeting: greeting(member),
            dialer: dialer.clone(),
            socket: None,
        }
    }

    /// Puts one step after the other, the latest first, for as long as somebody may ask.
    async fn keep(
        mut self,
        mut question: watch::Receiver<Step>,
        heard: mpsc::UnboundedSender<Heard>,
    ) {
        while question.changed().await.is_ok() {
            let (step, question) = question.borrow_and_update().clone();
            let reply = timeout(PATIENCE, self.ask(step, &question)).await;
            if heard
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

/// The connection if it still is one: nothing comes from a seat that was not asked for, but the end.
fn open(mut socket: Socket) -> Option<Socket> {
    let mut byte = [0; 1];
    let cx = &mut Context::from_waker(Waker::noop());
    let read = Pin::new(&mut socket).poll_read(cx, &mut ReadBuf::new(&mut byte));
    read.is_pending().then_some(socket)
}
