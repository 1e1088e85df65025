// SPDX-License-Identifier: Apache-2.0
//! The vote server of a broker or witness: its [`Voter`], the file with its state, and its connections.
//!
//! A vote is synced to disk before it is answered.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_disk::atomic_file::replace;
use hind_ha::identity::NodeId;
use hind_ha::peer::codec::Greeting;
use hind_ha::quorum::codec::{
    decode_file, decode_question, encode_file, encode_reply, take_frame, take_greeting,
};
use hind_ha::quorum::voter::{Vote, Voter};
use hind_logging::catalogue::arbiters;
use hind_system::clock::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{Mutex, Semaphore};
use tokio::task::spawn_blocking;

use crate::socket::Socket;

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
    options: VoteServerOptions,
    clock: Clock,
    /// `None`: the disk has failed, and what is on it is not known any more.
    voter: Mutex<Option<Voter>>,
    connection_permits: Arc<Semaphore>,
}

impl VoteServer {
    /// Loads the vote state.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn open(options: VoteServerOptions, clock: Clock) -> io::Result<Self> {
        let voter = Voter::recovered(read(&options.path)?, clock.monotonic());
        Ok(Self {
            options,
            clock,
            voter: Mutex::new(Some(voter)),
            connection_permits: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
        })
    }

    /// Serves one connection until it ends; `read` holds the bytes received so far. Must not be cancelled, or two tasks
    /// could write the file at once.
    ///
    /// # Errors
    /// The state cannot be written. No request is answered from then on.
    pub async fn admit(&self, mut socket: Socket, mut read: BytesMut) -> io::Result<()> {
        let Ok(_permit) = self.connection_permits.try_acquire() else {
            return Ok(());
        };
        if !self.is_welcome(&mut socket, &mut read).await {
            return Ok(());
        }
        loop {
            let fields = match take_frame(&mut read) {
                Ok(Some(fields)) => fields,
                Ok(None) if more(&mut socket, &mut read).await.is_some() => continue,
                // An oversized frame closes the connection: nothing more of it is buffered.
                Ok(None) | Err(_) => return Ok(()),
            };
            let Some(answer) = self.answer(&fields).await? else {
                return Ok(());
            };
            if socket.write_all(&answer).await.is_err() || socket.flush().await.is_err() {
                return Ok(());
            }
        }
    }

    /// As [`admit`](Self::admit), in a broker, which goes on without its vote.
    pub async fn vote(self: Arc<Self>, socket: Socket, read: BytesMut) {
        if let Err(error) = self.admit(socket, read).await {
            arbiters::VOTE_NOT_STORED.log(format!(
                "Cannot write vote state {error}. This broker no longer votes on other pairs; check the disk, then \
                 restart it."
            ));
        }
    }

    async fn is_welcome(&self, socket: &mut Socket, read: &mut BytesMut) -> bool {
        let greeting = async {
            // A broken socket fails at the first read.
            let _ = socket.tcp().set_nodelay(true);
            loop {
                if let Some(member) = take_greeting(read).ok()? {
                    return Some(member);
                }
                more(socket, read).await?;
            }
        };
        let Ok(Some(member)) = tokio::time::timeout(GREETING, greeting).await else {
            return false;
        };
        let is_welcome = self
            .options
            .member
            .as_ref()
            .is_none_or(|known| *known == member);
        if !is_welcome {
            arbiters::VOTE_CREDENTIALS_WRONG.log(format!(
                "Refused a vote request from {} as user {:?}: wrong cluster credentials. Use the same cluster user and \
                 password on the pair and on its voters.",
                socket.remote(), member.user
            ));
        }
        is_welcome
    }

    async fn answer(&self, fields: &[u8]) -> io::Result<Option<Bytes>> {
        let Some((number, asker, ask)) = decode_question(fields) else {
            return Ok(None);
        };
        let mut guard = self.voter.lock().await;
        let Some(voter) = guard.as_mut() else {
            return Ok(None);
        };
        let Some((reply, changed)) = voter.ask(self.clock.monotonic(), asker, ask) else {
            return Ok(None);
        };
        if changed {
            let (path, content) = (self.options.path.clone(), encode_file(voter.votes()));
            let written = spawn_blocking(move || replace(&path, &content)).await;
            if let Err(error) = written.unwrap_or_else(|error| Err(io::Error::other(error))) {
                *guard = None;
                return Err(about(&self.options.path)(error));
            }
        }
        Ok(Some(encode_reply(number, &reply)))
    }
}

async fn more(socket: &mut Socket, input: &mut BytesMut) -> Option<()> {
    let read = tokio::time::timeout(IDLE, socket.read_buf(input)).await;
    (read.ok()?.ok()? > 0).then_some(())
}

pub fn about(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

fn read(path: &Path) -> io::Result<Vec<(NodeId, Vote)>> {
    match fs::read(path) {
        Ok(bytes) => decode_file(&bytes).map_err(|cause| {
            let problem = format!("cannot read vote state {}: {cause}", path.display());
            io::Error::new(io::ErrorKind::InvalidData, problem)
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(about(path)(error)),
    }
}
