// SPDX-License-Identifier: Apache-2.0
//! The connections on which voters with closed ports have offered their votes to this broker or witness.

use std::time::Duration;

use bytes::Bytes;
use hind_ha::quorum::offer::Request;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::Frames;

const HEARTBEAT: Duration = Duration::from_secs(1);
/// Either side closes the connection of an offer after a silence of this length.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(3);
/// The most questions that wait for one connection. A further one gets no answer.
const QUESTIONS_MAX: usize = 256;

/// The fields of a question, and where those of its answer go.
type Question = (Bytes, oneshot::Sender<Bytes>);

/// The open offers, which the vote server's limit on connections bounds.
///
/// *Invariant*: an address stands for one voter. While two processes make offers for it, neither is used.
#[derive(Debug, Default)]
pub(super) struct Offers(Mutex<Vec<Offer>>);

/// One connection on which a voter answers.
#[derive(Clone, Debug)]
pub struct Offer {
    address: String,
    run: u64,
    questions: mpsc::Sender<Question>,
}

impl Offer {
    /// Sends the fields of a question, and returns those of the answer; `None` if the voter gives none.
    pub async fn ask(&self, question: Bytes) -> Option<Bytes> {
        let (sender, answer) = oneshot::channel();
        self.questions.try_send((question, sender)).ok()?;
        answer.await.ok().filter(|fields| !fields.is_empty())
    }
}

impl Offers {
    /// The newest offer of the voter with this address.
    pub fn find(&self, address: &str) -> Option<Offer> {
        let offers = self.0.lock();
        let open = offers.iter().filter(|it| !it.questions.is_closed());
        let mut named = open.filter(|it| it.address == address);
        let newest = named.next_back()?;
        named.all(|it| it.run == newest.run).then(|| newest.clone())
    }

    /// Serves the connection of an offer until it ends. `brokers` gives the content of each heartbeat.
    pub async fn serve(
        &self,
        mut frames: Frames,
        (address, run): (String, u64),
        brokers: impl Fn() -> Vec<String>,
    ) -> Option<()> {
        let mut questions = self.add(address, run);
        let mut heartbeat = interval(HEARTBEAT);
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            let (request, asker) = tokio::select! {
                _ = heartbeat.tick() => (Request::Brokers(brokers()), None),
                Some((fields, asker)) = questions.recv() => (Request::Question(fields), Some(asker)),
                // A voter sends nothing unasked, so it has closed the connection.
                _ = frames.receive() => return None,
            };
            if asker.as_ref().is_some_and(oneshot::Sender::is_closed) {
                continue;
            }
            let request = request.encode();
            let answer = timeout(SILENCE_MAX, frames.exchange(&request)).await;
            let answer = answer.ok()??;
            if let Some(asker) = asker {
                // Its request may have timed out.
                let _ = asker.send(answer);
            }
        }
    }

    fn add(&self, address: String, run: u64) -> mpsc::Receiver<Question> {
        let (questions, receiver) = mpsc::channel(QUESTIONS_MAX);
        let mut offers = self.0.lock();
        offers.retain(|it| !it.questions.is_closed());
        offers.push(Offer {
            address,
            run,
            questions,
        });
        receiver
    }
}
