// SPDX-License-Identifier: Apache-2.0
//! The way to one voter. A question takes the first of these that exists, and only that one:
//!
//! 1. this broker's own vote server;
//! 2. the connection on which the voter has offered its vote;
//! 3. a connection to the voter's port;
//! 4. a connection to another voter that has the offer, and forwards the question.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use bytes::Bytes;
use hind_connections::connector::dialer::Dialer;
use hind_connections::vote_server::{Frames, VoteServer};
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::codec::decode_reply;
use hind_ha::quorum::offer::{Purpose, fields_of, greeting};
use hind_ha::quorum::voter::Reply;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The most voters that are asked whether they forward to another.
const FORWARDERS_MAX: usize = 8;
/// The pause after none of them did, so that a dead voter does not cost that many connections for each question.
const FORWARDERS_PAUSE: Duration = Duration::from_secs(1);

/// What a broker needs to reach voters.
#[derive(Clone, Debug)]
pub(super) struct Access {
    member: Greeting,
    pub dialer: Dialer,
    /// This broker's vote server, if it has one.
    vote_server: Option<Arc<VoteServer>>,
}

impl Access {
    pub fn new(member: &Greeting, dialer: &Dialer, vote_server: Option<&Arc<VoteServer>>) -> Self {
        Self {
            member: member.clone(),
            dialer: dialer.clone(),
            vote_server: vote_server.cloned(),
        }
    }

    async fn connect(&self, address: &str, purpose: &Purpose) -> Option<Frames> {
        let dialled = self.dialer.connect_as(address, &self.member).await.ok()?;
        let greeting = greeting(&dialled.greeting(&self.member), purpose);
        let mut frames = Frames::new(dialled.socket);
        frames.send(&greeting).await?;
        Some(frames)
    }
}

/// The link to one voter of a set.
pub(super) struct VoterLink {
    pub address: String,
    /// The voters that may forward to this one.
    others: Vec<String>,
    access: Access,
    /// Taken during a request, so that a cancelled request closes the connection.
    connection: Option<Frames>,
    /// The start of the last search for a forwarder, if that found none.
    searched_in_vain: Option<Instant>,
}

impl VoterLink {
    /// The link to the voter with this index among `addresses`.
    pub fn new(index: usize, addresses: &[String], access: &Access) -> Self {
        let others = addresses[index + 1..].iter().chain(&addresses[..index]);
        Self {
            address: addresses[index].clone(),
            others: others.take(FORWARDERS_MAX).cloned().collect(),
            access: access.clone(),
            connection: None,
            searched_in_vain: None,
        }
    }

    /// Sends the frame of a question. `None`: the voter does not answer, or does not vote.
    pub async fn ask(&mut self, step: u64, question: &Bytes) -> Option<Reply> {
        let (of, reply) = decode_reply(&self.exchange(question).await?)?;
        (of == step).then_some(reply)
    }

    /// Sends a frame, and returns the fields of its answer.
    pub async fn exchange(&mut self, question: &Bytes) -> Option<Bytes> {
        let connection = self.connection.take().and_then(open);
        if let Some(server) = &self.access.vote_server {
            if server.is_own(&self.address) {
                return server.ask_own(fields_of(question)).await;
            }
            if let Some(offer) = server.offer_of(&self.address) {
                return offer.ask(fields_of(question)).await;
            }
        }
        let mut connection = match connection {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let answer = connection.exchange(question).await?;
        self.connection = Some(connection);
        Some(answer)
    }

    async fn connect(&mut self) -> Option<Frames> {
        let direct = self.access.connect(&self.address, &Purpose::Ask).await;
        let searched = self.searched_in_vain;
        if direct.is_some() || searched.is_some_and(|at| at.elapsed() < FORWARDERS_PAUSE) {
            return direct;
        }
        self.searched_in_vain = Some(Instant::now());
        let forwarder = self.find_forwarder().await?;
        self.searched_in_vain = None;
        Some(forwarder)
    }

    /// The connection to the first voter that confirms that it has the offer.
    async fn find_forwarder(&self) -> Option<Frames> {
        let mut attempts = JoinSet::new();
        for other in self.others.clone() {
            let (access, purpose) = (self.access.clone(), Purpose::Forward(self.address.clone()));
            attempts.spawn(async move {
                let mut frames = access.connect(&other, &purpose).await?;
                frames.receive().await?.is_empty().then_some(frames)
            });
        }
        loop {
            if let Ok(Some(frames)) = attempts.join_next().await? {
                return Some(frames);
            }
        }
    }
}

/// The connection, if it is still open. A voter sends nothing unasked, so any input means that it has closed.
fn open(mut connection: Frames) -> Option<Frames> {
    let cx = &mut Context::from_waker(Waker::noop());
    let is_open = pin!(connection.receive()).poll(cx).is_pending();
    is_open.then_some(connection)
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use bytes::BytesMut;
    use hind_connections::socket::Socket;
    use hind_connections::vote_server::VoteServerOptions;
    use hind_ha::identity::{BrokerId, NodeId};
    use hind_ha::quorum::codec::encode_question;
    use hind_ha::quorum::voter::{Ask, Asker, Ballot};
    use hind_model::topology::{Member, Topology};
    use hind_system::clock::Clock;
    use tempfile::TempDir;
    use tokio::net::TcpSocket;
    use tokio::sync::watch;
    use tokio::task::JoinHandle;
    use tokio::time::{sleep, timeout};

    use super::*;

    const ASKER: Asker = Asker {
        node: NodeId([1; 16]),
        broker: BrokerId([2; 16]),
        electorate: 1,
    };

    /// A voter whose port is reserved, and refuses connections until [`Broker::listen`].
    struct Broker {
        address: String,
        port: Option<TcpSocket>,
        server: Arc<VoteServer>,
        topology: watch::Sender<Option<Arc<Topology>>>,
        folder: TempDir,
    }

    fn member(password: &str) -> Greeting {
        let (user, password) = ("cluster".to_owned(), password.to_owned());
        Greeting { user, password }
    }

    impl Broker {
        fn new() -> Self {
            Self::with(None, "secret")
        }

        fn with(address: Option<&str>, password: &str) -> Self {
            let port = TcpSocket::new_v4().expect("a socket");
            let any = SocketAddr::from(([127, 0, 0, 1], 0));
            port.bind(any).expect("bound");
            let bound = port.local_addr().expect("an address").to_string();
            let address = address.map_or(bound, str::to_owned);
            let folder = tempfile::tempdir().expect("a folder");
            let options = VoteServerOptions {
                path: folder.path().join("votes.state"),
                member: Some(member(password)),
            };
            let topology = watch::Sender::new(Some(Arc::default()));
            let server = VoteServer::open(options, Clock::start()).expect("opened");
            let server = server.of_broker(address.as_str().into(), topology.subscribe());
            Self {
                address,
                port: Some(port),
                server: Arc::new(server),
                topology,
                folder,
            }
        }

        fn listen(&mut self) {
            let listener = self.port.take().expect("closed").listen(16);
            let (listener, server) = (listener.expect("listens"), Arc::clone(&self.server));
            tokio::spawn(async move {
                while let Ok((socket, _)) = listener.accept().await {
                    tokio::spawn(Arc::clone(&server).vote(Socket::Plain(socket), BytesMut::new()));
                }
            });
        }

        fn listening() -> Self {
            let mut broker = Self::new();
            broker.listen();
            broker
        }

        fn offer(&self, to: &[&Self]) -> JoinHandle<()> {
            let known: Vec<_> = to.iter().map(|it| it.address.clone()).collect();
            tokio::spawn(Arc::clone(&self.server).offer(Dialer::default(), move || known.clone()))
        }

        /// Publishes the topology of a broker whose node `active` serves.
        fn see(&self, active: &Self, others: &[&Self]) {
            let members = others.iter().map(|it| Member {
                active: Some(it.address.as_str().into()),
                ..Member::default()
            });
            self.topology.send_replace(Some(Arc::new(Topology {
                active: Some(active.address.as_str().into()),
                is_here: std::ptr::eq(self, active),
                members: members.collect(),
                ..Topology::default()
            })));
        }

        async fn until_offered(&self, voter: &Self, is_offered: bool) {
            let change = async {
                while self.server.offer_of(&voter.address).is_some() != is_offered {
                    sleep(Duration::from_millis(5)).await;
                }
            };
            let changed = timeout(Duration::from_secs(30), change).await;
            changed.expect("the offer changes");
        }

        /// Asks the first of `set` for a promise. `None` if it does not answer.
        async fn ask(&self, set: &[&Self]) -> Option<bool> {
            let addresses: Vec<_> = set.iter().map(|it| it.address.clone()).collect();
            let access = Access::new(&member("secret"), &Dialer::default(), Some(&self.server));
            let (number, broker) = (1, ASKER.broker);
            let question = encode_question(1, ASKER, &Ask::Promise(Ballot { number, broker }));
            let mut link = VoterLink::new(0, &addresses, &access);
            Some(link.ask(1, &question).await?.done)
        }

        fn has_voted(&self) -> bool {
            self.folder.path().join("votes.state").exists()
        }
    }

    #[tokio::test]
    async fn a_broker_with_a_closed_port_has_its_own_vote() {
        let standby = Broker::new();
        assert_eq!(standby.ask(&[&standby]).await, Some(true));
        assert!(standby.has_voted());
    }

    #[tokio::test]
    async fn a_closed_voter_is_asked_through_its_offer_until_that_ends() {
        let (mut asker, standby) = (Broker::new(), Broker::new());
        let offering = standby.offer(&[&asker]);
        assert_eq!(asker.ask(&[&standby]).await, None);
        asker.listen();
        asker.until_offered(&standby, true).await;
        assert_eq!(asker.ask(&[&standby]).await, Some(true));
        assert_eq!((standby.has_voted(), asker.has_voted()), (true, false));
        offering.abort();
        asker.until_offered(&standby, false).await;
        assert_eq!(asker.ask(&[&standby]).await, None);
    }

    #[tokio::test]
    async fn a_question_between_two_closed_voters_is_forwarded_once() {
        let (asker, standby) = (Broker::new(), Broker::new());
        let [without, first, second] = [(); 3].map(|()| Broker::listening());
        standby.offer(&[&first, &second]);
        first.until_offered(&standby, true).await;
        second.until_offered(&standby, true).await;
        assert_eq!(asker.ask(&[&standby, &asker, &without]).await, None);
        let set = [&standby, &asker, &without, &first, &second];
        assert_eq!(asker.ask(&set).await, Some(true));
        assert_eq!(asker.ask(&set).await, Some(false), "it has promised that");
        assert_eq!(
            set.map(Broker::has_voted),
            [true, false, false, false, false]
        );
    }

    #[tokio::test]
    async fn a_standby_offers_its_vote_to_the_members_that_its_active_peer_names() {
        let (active, other, standby) = (Broker::listening(), Broker::listening(), Broker::new());
        active.see(&active, &[&other]);
        standby.see(&active, &[]);
        standby.offer(&[]);
        other.until_offered(&standby, true).await;
        active.see(&active, &[]);
        other.until_offered(&standby, false).await;
    }

    #[tokio::test]
    async fn a_standby_that_has_just_started_offers_its_vote_before_it_knows_the_active_broker() {
        let (active, other, standby) = (Broker::listening(), Broker::listening(), Broker::new());
        active.see(&active, &[&other]);
        standby.offer(&[&active]);
        other.until_offered(&standby, true).await;
    }

    #[tokio::test]
    async fn of_two_brokers_that_offer_one_address_neither_is_asked() {
        let (asker, standby) = (Broker::listening(), Broker::new());
        standby.offer(&[&asker]);
        asker.until_offered(&standby, true).await;
        let twin = Broker::with(Some(&standby.address), "secret");
        let offering = twin.offer(&[&asker]);
        asker.until_offered(&standby, false).await;
        assert_eq!(asker.ask(&[&standby]).await, None);
        offering.abort();
        asker.until_offered(&standby, true).await;
    }

    #[tokio::test]
    async fn a_broker_that_has_seen_its_peer_at_its_own_address_never_votes_again() {
        let (asker, mut standby) = (Broker::listening(), Broker::new());
        standby.see(&Broker::with(Some(&standby.address), "secret"), &[]);
        standby.offer(&[&asker]).await.expect("it ends at once");
        assert_eq!(standby.ask(&[&standby]).await, None);
        standby.see(&standby, &[]);
        standby.listen();
        assert_eq!(asker.ask(&[&standby]).await, None);
        assert!(!standby.has_voted());
    }

    #[tokio::test]
    async fn an_offer_with_wrong_credentials_is_declined_and_repeated_ever_more_rarely() {
        let (mut asker, standby) = (Broker::new(), Broker::with(None, "wrong"));
        let listener = asker.port.take().expect("closed").listen(16);
        let (listener, began) = (listener.expect("listens"), Instant::now());
        standby.offer(&[&asker]);
        for _ in 0..3 {
            let socket = Socket::Plain(listener.accept().await.expect("accepted").0);
            // An accepted offer would keep this from returning.
            let served = Arc::clone(&asker.server).vote(socket, BytesMut::new());
            let ended = timeout(Duration::from_secs(30), served).await;
            ended.expect("declined");
        }
        assert!(began.elapsed() >= Duration::from_secs(1 + 2));
    }
}
