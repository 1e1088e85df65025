// SPDX-License-Identifier: Apache-2.0
//! A passive broker with closed ports connects to the other brokers of its cluster, and answers their questions there.
//!
//! It knows its static connectors, the discovered brokers and its peer.
//! The heartbeats of the active peer name the other members.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::offer::{Purpose, Request, frame_of, greeting};
use hind_system::entropy;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::offers::SILENCE_MAX;
use super::own_address::{OwnAddress, brokers};
use super::{Frames, VoteServer};
use crate::connector::dialer::Dialer;

/// The pause before an address is tried again.
const PAUSE: Duration = Duration::from_millis(500);
/// The pause doubles up to this while a broker declines the offer, as Artemis and earlier releases do.
const DECLINED_PAUSE_MAX: Duration = Duration::from_secs(30);
/// The interval at which the configured and discovered addresses are collected.
const REFRESH: Duration = Duration::from_millis(250);
/// The most brokers to which the vote is offered.
const BROKERS_MAX: usize = 1_000;

/// What the connections of all offers share.
struct Offering {
    server: Arc<VoteServer>,
    own: Arc<OwnAddress>,
    dialer: Dialer,
    member: Greeting,
    purpose: Purpose,
    /// The brokers that the active peer named last.
    learnt: watch::Sender<Vec<String>>,
}

impl VoteServer {
    /// Offers this broker's vote to the `known` addresses and to the members of its cluster, until it is cancelled.
    pub async fn offer(self: Arc<Self>, dialer: Dialer, known: impl Fn() -> Vec<String>) {
        let (Some(own), Some(member)) = (self.own.clone(), &self.member) else {
            return;
        };
        let purpose = Purpose::Offer {
            address: own.address.to_string(),
            // A node without randomness does not start at all.
            run: entropy::seed().unwrap_or_default(),
        };
        let offering = Arc::new(Offering {
            member: member.clone(),
            purpose,
            server: self,
            own,
            dialer,
            learnt: watch::Sender::default(),
        });
        offering.follow_cluster(known).await;
    }
}

impl Offering {
    /// Keeps a task for each broker. Before the first topology it is not known whether the peer shares the address.
    async fn follow_cluster(self: Arc<Self>, known: impl Fn() -> Vec<String>) {
        let mut topology = self.own.topology.clone();
        let mut learnt = self.learnt.subscribe();
        let mut tasks: BTreeMap<String, DropGuard> = BTreeMap::new();
        while topology.wait_for(Option::is_some).await.is_ok() && !self.own.is_shared() {
            let mut wanted = brokers(&topology.borrow());
            wanted.extend(known());
            wanted.extend(learnt.borrow_and_update().iter().cloned());
            wanted.remove(&*self.own.address);
            tasks.retain(|address, _| wanted.contains(address));
            for address in wanted {
                if tasks.len() < BROKERS_MAX && !tasks.contains_key(&address) {
                    let unwanted = CancellationToken::new();
                    tasks.insert(address.clone(), unwanted.clone().drop_guard());
                    let task = Arc::clone(&self).maintain(address);
                    tokio::spawn(unwanted.run_until_cancelled_owned(task));
                }
            }
            // The others need this vote as soon as the broker is in sync, so a change does not wait for the interval.
            tokio::select! {
                _ = learnt.changed() => {}
                _ = topology.changed() => {}
                () = sleep(REFRESH) => {}
            }
        }
    }

    async fn maintain(self: Arc<Self>, address: String) {
        let mut pause = PAUSE;
        loop {
            pause = match self.is_declined(&address).await {
                true => DECLINED_PAUSE_MAX.min(pause * 2),
                false => PAUSE,
            };
            sleep(pause).await;
        }
    }

    /// Makes the offer, and serves its connection to the end. Returns whether something listens at the address, but has
    /// sent no request.
    async fn is_declined(&self, address: &str) -> bool {
        // The lookup is not part of the time limit. The resolver logs a failure, and the connection then fails too.
        let _ = self.dialer.resolver().resolve(address).await;
        let dialled =
            match timeout(SILENCE_MAX, self.dialer.connect_as(address, &self.member)).await {
                Ok(Ok(dialled)) => dialled,
                // The errors of a TLS handshake, and of a withheld password.
                Ok(Err(error)) => {
                    use io::ErrorKind::{
                        ConnectionReset, InvalidData, PermissionDenied, UnexpectedEof,
                    };
                    return matches!(
                        error.kind(),
                        InvalidData | UnexpectedEof | ConnectionReset | PermissionDenied
                    );
                }
                Err(_) => return false,
            };
        let mut output = greeting(&dialled.greeting(&self.member), &self.purpose);
        let (mut frames, mut is_declined) = (Frames::new(dialled.socket), true);
        while let Ok(Some(fields)) = timeout(SILENCE_MAX, frames.exchange(&output)).await
            && let Some(request) = Request::decode(&fields)
        {
            is_declined = false;
            output = frame_of(&self.answer(request, address).await.unwrap_or_default());
        }
        is_declined
    }

    async fn answer(&self, request: Request, sender: &str) -> Option<Bytes> {
        match request {
            Request::Question(fields) => self.server.ask_own(fields).await,
            Request::Brokers(brokers) => {
                let topology = self.own.topology.borrow().clone()?;
                // The first heartbeat can arrive before this broker knows that its peer is active.
                let is_first = topology.active.is_none() && self.learnt.borrow().is_empty();
                if is_first || topology.active.as_deref() == Some(sender) {
                    self.learnt.send_replace(brokers);
                }
                None
            }
        }
    }
}
