// SPDX-License-Identifier: Apache-2.0
//! Reads and stores the node id of a pair at its arbiter. `ha/PROTOCOL.md`, D13.
//!
//! Each request has connections of its own, so that it never delays the renewal of a lease.

use std::sync::Arc;

use hind_connections::connector::dialer::Dialer;
use hind_connections::vote_server::VoteServer;
use hind_ha::arbiter::identity::{Identity, IdentityQuestion};
use hind_ha::quorum::codec::encode_question;
use hind_ha::quorum::pair_records;
use hind_ha::quorum::voter::{Ask, Asker};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::lock::Manager;
use super::voter_link::{Access, VoterLink};
use super::{ArbiterOptions, VOTE_TIMEOUT};

/// The client of the records at one arbiter.
pub(super) enum Client {
    Witnesses(Vec<String>, Access),
    Lock(Box<Manager>),
    /// An empty broker does not know the voters of its cluster.
    Cluster,
}

impl Client {
    pub fn new(
        options: &ArbiterOptions,
        dialer: &Dialer,
        vote_server: Option<&Arc<VoteServer>>,
    ) -> Self {
        match options {
            ArbiterOptions::Voters { seats, member } => {
                Self::Witnesses(seats.clone(), Access::new(member, dialer, vote_server))
            }
            ArbiterOptions::Lock(options) => Self::Lock(Box::new(Manager::new(options))),
            ArbiterOptions::Cluster(_) => Self::Cluster,
        }
    }

    pub async fn ask(&mut self, question: IdentityQuestion) -> Identity {
        match self {
            Self::Witnesses(addresses, access) => {
                let links = (0..addresses.len()).map(|it| VoterLink::new(it, addresses, access));
                let asked =
                    links.map(|link| timeout(4 * VOTE_TIMEOUT, ask_witness(link, question)));
                let answers = JoinSet::from_iter(asked).join_all().await.into_iter();
                let answers = answers.map(|it| it.unwrap_or(Identity::Unknown));
                Identity::of_voters(question, &answers.collect::<Vec<_>>())
            }
            Self::Lock(manager) => manager.identify(question).await,
            Self::Cluster => Identity::Unsupported,
        }
    }
}

/// An earlier witness closes the connection at this question, but answers others. Once might be a restart.
async fn ask_witness(mut link: VoterLink, question: IdentityQuestion) -> Identity {
    let question = pair_records::encode_question(question);
    let look = encode_question(1, Asker::STORAGE_CHECK, &Ask::Look);
    for _ in 0..3 {
        if let Some(answer) = link.exchange(&question).await {
            return pair_records::decode_answer(&answer);
        }
        if link.ask(1, &look).await.is_none() {
            return Identity::Unknown;
        }
    }
    Identity::Unsupported
}
