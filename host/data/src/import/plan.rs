// SPDX-License-Identifier: Apache-2.0
//! What a start has to do about Artemis's files, as far as this broker's own files show.

use std::io;

use hind_config::Settings;
use hind_disk::foreign;
use hind_disk::import_marker::{Fingerprint, Marker, Stage};
use hind_ha::identity::NodeId;
use hind_startup::options::Directories;
use hind_startup::pairing;

use super::{Decision, Importer, claim};

/// Artemis's data that is neither imported nor left aside yet.
pub(super) struct Pending {
    pub files: Fingerprint,
    /// An import of these very files has begun, so the choice between the brokers of a pair is made.
    is_begun: bool,
}

impl Pending {
    /// `None` if there is nothing to do.
    ///
    /// # Errors
    /// The broker must not start, or a directory cannot be read.
    pub fn find(
        settings: &Settings,
        directories: &Directories,
        importer: Importer,
    ) -> io::Result<Option<Self>> {
        if !settings.persistence_enabled {
            return Ok(None);
        }
        let files = Fingerprint::take(directories)?;
        let marker = Marker::read(&directories.journal)?;
        let is_pending = match &marker {
            // The operator may turn to this copy, until the broker has begun to replicate.
            Some(marker) if marker.stage == Stage::LeftAside => {
                importer == Importer::This
                    && !files.is_empty()
                    && foreign::find(&directories.journal, |it| it.starts_with("hind-data-"))?
                        .is_empty()
            }
            Some(marker) => {
                marker.stage == Stage::Importing && (!files.is_empty() || marker.files.is_empty())
            }
            None => {
                // A replica that has moved its data away and was stopped before it got a new copy must not serve empty.
                let was_replica = pairing::pair_settings(settings).is_some()
                    && !claim::moved_copies(&directories.bindings)?.is_empty();
                (!files.is_empty() || was_replica)
                    && !foreign::has_own_journal(&directories.journal)?
            }
        };
        if !is_pending {
            // The other broker of a shared store may have begun its import meanwhile.
            return match foreign::refuse_journals(directories) {
                Err(_) if Marker::read(&directories.journal)? != marker => {
                    Self::find(settings, directories, importer)
                }
                outcome => outcome.map(|()| None),
            };
        }
        Ok(Some(Self {
            is_begun: marker.is_some_and(|it| it.files == files && !files.is_empty()),
            files,
        }))
    }

    /// `None` if the peer has to be asked.
    ///
    /// # Errors
    /// The operator's choice cannot be followed.
    pub fn decide(
        &self,
        settings: &Settings,
        importer: Importer,
        node: Option<NodeId>,
    ) -> io::Result<Option<Decision>> {
        let Some(pair) = pairing::pair_settings(settings) else {
            return match importer {
                Importer::Peer => Err(io::Error::other(
                    "--import-on peer is for a broker of a replicated pair, which this one is not",
                )),
                _ => Ok(Some(Decision::Import(
                    "This broker has the only copy.".to_owned(),
                ))),
            };
        };
        let named = |which: &str| format!("--import-on names {which}.");
        Ok(match (importer, node) {
            (Importer::LastActive, _) if settings.colocated().is_some() && !self.is_begun => {
                return Err(io::Error::other(
                    "a colocated primary cannot compare its data with that of its backup on another node. Make sure that this \
                     primary was active last, and run with --import-on this",
                ));
            }
            (Importer::LastActive, _) => self
                .is_begun
                .then(|| Decision::Import("An earlier attempt was interrupted.".to_owned())),
            (Importer::This, _) if self.files.is_empty() => {
                return Err(io::Error::other(
                    "Artemis has moved this broker's data to oldreplica folders. Move it back, in each data directory, or \
                     import on the peer",
                ));
            }
            (Importer::This, _) => Some(Decision::Import(named("this broker"))),
            (Importer::Peer, Some(node)) => Some(Decision::Replicate(node, named("the peer"))),
            (Importer::Peer, None) if !pair.primary => {
                Some(Decision::Replicate(NodeId::NONE, named("the peer")))
            }
            (Importer::Peer, None) => {
                return Err(io::Error::other(
                    "this broker was a replica of Artemis, and has no server.lock with the node id. Copy that file from its \
                     peer, and run with --import-on again",
                ));
            }
        })
    }
}
