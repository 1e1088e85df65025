// SPDX-License-Identifier: Apache-2.0
//! The brokers of a pair report their configuration and their cluster to each other. Only management reads that.
//! `ha/PROTOCOL.md`, §3.

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_engine::management::drift::{PeerFiles, SharedFiles};
use hind_model::topology::Member;

use super::Pair;
use crate::peer::{Message, PeerRequest};

impl Pair {
    /// An active broker sends the other nodes of its cluster to each accepted broker that lacks them.
    pub(crate) fn share_members(
        &mut self,
        members: &Arc<[Member]>,
        requests: &mut Vec<PeerRequest>,
    ) {
        if !self.serves() {
            return;
        }
        for (link, peer) in &mut self.links {
            if peer.hello.is_some() && peer.level >= Level::SIXTH && peer.sent_members != *members {
                peer.sent_members = Arc::clone(members);
                requests.push(PeerRequest::Say(
                    *link,
                    Message::Members(Arc::clone(members)),
                ));
            }
        }
    }

    /// Sends `own` to each accepted broker that lacks it, and returns what those brokers have sent.
    pub(crate) fn exchange_files(
        &mut self,
        own: &Arc<SharedFiles>,
        requests: &mut Vec<PeerRequest>,
    ) -> Vec<PeerFiles> {
        let mut peers = Vec::new();
        for (link, peer) in &mut self.links {
            let Some(hello) = &peer.hello else {
                continue;
            };
            let has_own = peer
                .sent_files
                .as_ref()
                .is_some_and(|it| Arc::ptr_eq(it, own));
            if peer.level >= Level::FIFTH && !has_own {
                peer.sent_files = Some(Arc::clone(own));
                requests.push(PeerRequest::Say(*link, Message::Files(Arc::clone(own))));
            }
            peers.push(PeerFiles {
                address: Arc::clone(&hello.address),
                files: peer.files.clone(),
            });
        }
        peers
    }
}
