// SPDX-License-Identifier: Apache-2.0
//! Makes the kernel close a listener before its connections when the process is killed.
//!
//! Linux releases the sockets of a dead process from the highest descriptor down. A client that reconnects at once would reach
//! the backlog of a listener with a lower descriptor, and be reset there. A Core client then waits for its whole `callTimeout`
//! before it tries the backup.

use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};

use rustix::io::fcntl_dupfd_cloexec;

/// How far above a connection's descriptor the duplicate is placed, so that few connections move it.
const HEADROOM: RawFd = 16;

/// A duplicate of a listener's descriptor, above those of all its connections. The port stays open until it is dropped.
#[derive(Debug, Default)]
pub(super) struct HighestDescriptor(Option<OwnedFd>);

impl HighestDescriptor {
    /// Moves the duplicate above a connection that was just accepted. At the limit of open files it stays where it is.
    pub fn keep_above(&mut self, listener: &impl AsFd, connection: &impl AsRawFd) {
        let accepted = connection.as_raw_fd();
        if self.0.as_ref().is_none_or(|it| it.as_raw_fd() < accepted)
            && let Ok(higher) = fcntl_dupfd_cloexec(listener, accepted.saturating_add(HEADROOM))
        {
            self.0 = Some(higher);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn the_duplicate_stays_above_every_connection() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("its address");
        let (mut highest, mut open) = (HighestDescriptor::default(), Vec::new());
        for _ in 0..2 * HEADROOM {
            let client = TcpStream::connect(address).expect("a client");
            let (accepted, _) = listener.accept().expect("its connection");
            highest.keep_above(&listener, &accepted);
            open.push((client, accepted));
            let duplicate = highest.0.as_ref().expect("a duplicate").as_raw_fd();
            assert!(open.iter().all(|(_, it)| it.as_raw_fd() < duplicate));
        }
    }
}
