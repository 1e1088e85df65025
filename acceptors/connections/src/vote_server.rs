// SPDX-License-Identifier: Apache-2.0
//! The vote server of a broker or witness: its votes and its connections.
//!
//! A vote is synced to disk before it is answered. A voter with closed ports [offers](VoteServer::offer) its vote to the
//! vote servers of the others, which use it for their own broker and forward the questions of further ones.

mod frames;
mod offering;
mod offers;
mod own_address;
mod pair_file;
mod vote_file;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::codec::{decode_question, encode_reply};
use hind_ha::quorum::offer::{Purpose, fields_of, frame_of, take_greeting};
use hind_ha::quorum::pair_records;
use hind_logging::catalogue::arbiters;
use hind_model::topology::Topology;
use hind_system::clock::Clock;
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use crate::connector::proof::{Opening, Secret};
use crate::login_throttle::SharedThrottle;
use crate::member_proof;
use crate::socket::Socket;
pub use frames::Frames;
pub use offers::Offer;
use offers::Offers;
use own_address::OwnAddress;
pub use own_address::brokers;
use pair_file::PairFile;
use vote_file::VoteFile;
pub use vote_file::about;

/// The idle timeout of a connection. An active broker asks twice a second, a passive one once.
const IDLE: Duration = Duration::from_secs(60);
/// The time limit for the greeting, so that silent clients cannot use up [`CONNECTIONS_MAX`].
const GREETING: Duration = Duration::from_secs(2);
const CONNECTIONS_MAX: usize = 1_000;

/// The options of a [`VoteServer`].
#[derive(Clone, Debug)]
pub struct VoteServerOptions {
    /// The file of the vote state. Its folder must exist.
    pub path: PathBuf,
    /// The `cluster-user` and `cluster-password` that clients must send; `None` admits all.
    pub member: Option<Greeting>,
}

/// A voter and the file that stores its state.
#[derive(Debug)]
pub struct VoteServer {
    member: Option<Greeting>,
    votes: Arc<VoteFile>,
    pairs: Arc<PairFile>,
    connection_permits: Arc<Semaphore>,
    /// `None` in a witness, and in a broker that belongs to no replicated pair.
    own: Option<Arc<OwnAddress>>,
    offers: Offers,
    secret: Option<Secret>,
    /// Throttles guesses of the cluster password.
    pub throttle: Arc<SharedThrottle>,
}

impl VoteServer {
    /// Loads the vote state.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn open(options: VoteServerOptions, clock: Clock) -> io::Result<Self> {
        Ok(Self {
            secret: options.member.clone().map(Secret::new),
            member: options.member,
            throttle: Arc::default(),
            pairs: Arc::new(PairFile::open(&options.path)?),
            votes: Arc::new(VoteFile::open(options.path, clock)?),
            connection_permits: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
            own: None,
            offers: Offers::default(),
        })
    }

    /// Makes this the vote server of the broker that voter sets name by `address`.
    #[must_use]
    pub fn of_broker(
        mut self,
        address: Arc<str>,
        topology: watch::Receiver<Option<Arc<Topology>>>,
    ) -> Self {
        self.own = Some(Arc::new(OwnAddress::new(address, topology)));
        self
    }

    /// Whether `address` names this voter.
    pub fn is_own(&self, address: &str) -> bool {
        self.own.as_ref().is_some_and(|it| *it.address == *address)
    }

    /// Answers the fields of a question with those of this voter's answer, if it gives one. May be cancelled.
    pub async fn ask_own(&self, question: Bytes) -> Option<Bytes> {
        Some(fields_of(&self.answer(&question).await?))
    }

    /// Starts a test of the disk if one is due, as a broker's storage check does. Must be called inside a runtime.
    pub fn test_disk(&self) {
        self.votes.test();
    }

    /// Why votes cannot be stored, if the last write or test has failed.
    pub fn disk_fault(&self) -> Option<String> {
        self.votes.fault()
    }

    /// The connection on which the voter with this address answers, if it has made an offer.
    pub fn offer_of(&self, address: &str) -> Option<Offer> {
        self.offers.find(address)
    }

    /// Serves one connection until it ends; `read` holds the bytes received so far.
    pub async fn vote(self: Arc<Self>, socket: Socket, read: BytesMut) {
        let Ok(_permit) = self.connection_permits.try_acquire() else {
            return;
        };
        let mut frames = Frames { socket, read };
        match self.welcome(&mut frames).await {
            Some(Purpose::Ask) => self.answer_all(frames).await,
            Some(Purpose::Offer { address, run }) if !self.is_own(&address) => {
                let brokers = || self.brokers();
                self.offers.serve(frames, (address, run), brokers).await;
            }
            Some(Purpose::Forward(address)) => {
                self.forward_all(frames, &address).await;
            }
            Some(Purpose::Offer { .. }) | None => {}
        }
    }

    fn brokers(&self) -> Vec<String> {
        let all = self.own.iter();
        all.flat_map(|it| brokers(&it.topology.borrow())).collect()
    }

    async fn answer_all(&self, mut frames: Frames) {
        while let Ok(Some(question)) = timeout(IDLE, frames.receive()).await
            && let Some(answer) = self.answer(&question).await
            && frames.send(&answer).await.is_some()
        {}
    }

    /// Passes questions to the voter with this address, as long as it has an offer here and answers.
    async fn forward_all(&self, mut frames: Frames, address: &str) -> Option<()> {
        self.offer_of(address)?;
        let mut answer = Bytes::new();
        loop {
            let output = frame_of(&answer);
            let question = timeout(IDLE, frames.exchange(&output)).await.ok()??;
            if pair_records::decode_question(&question).is_none() {
                decode_question(&question)?;
            }
            answer = self.offer_of(address)?.ask(question).await?;
        }
    }

    /// Reads the greeting; `None` if there is none, or its credentials are wrong.
    async fn welcome(&self, frames: &mut Frames) -> Option<Purpose> {
        let mut is_proved = frames.socket.is_proved();
        let greeting = async {
            // A broken socket fails at the first read.
            let _ = frames.socket.tcp().set_nodelay(true);
            // In a broker the acceptor has taken the proof. A witness has none.
            let has_proof = loop {
                match Opening::take(&mut frames.read) {
                    Some(has_proof) => break has_proof,
                    None => frames.read_more().await?,
                };
            };
            if has_proof {
                let secret = self.secret.as_ref()?;
                member_proof::verify(&mut frames.socket, secret, &self.throttle, |_| false).await?;
                is_proved = true;
            }
            loop {
                if let Some(greeting) = take_greeting(&mut frames.read).ok()? {
                    return Some(greeting);
                }
                frames.read_more().await?;
            }
        };
        let (member, purpose) = timeout(GREETING, greeting).await.ok()??;
        let Some(known) = &self.member else {
            return Some(purpose);
        };
        let (sent, is_right) = (
            (&*member.user, &*member.password),
            is_proved || *known == member,
        );
        let is_welcome = self
            .throttle
            .admits_broker(frames.socket.peer_ip(), sent, is_right);
        if !is_right {
            arbiters::VOTE_CREDENTIALS_WRONG.log(format!(
                "Refused a vote request from {} as user {:?}: wrong cluster credentials. Use the same cluster user and \
                 password on the pair and on its voters.",
                frames.socket.remote(), member.user
            ));
        }
        is_welcome.then_some(purpose)
    }

    async fn answer(&self, fields: &[u8]) -> Option<Bytes> {
        if self.own.as_ref().is_some_and(|it| it.is_shared()) {
            return None;
        }
        if let Some(question) = pair_records::decode_question(fields) {
            return Some(pair_records::encode_answer(
                self.pairs.answer(question).await,
            ));
        }
        let (number, asker, ask) = decode_question(fields)?;
        Some(encode_reply(number, &self.votes.ask(asker, ask).await?))
    }
}
