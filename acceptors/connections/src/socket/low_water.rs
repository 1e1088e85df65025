// SPDX-License-Identifier: Apache-2.0
//! `SO_RCVLOWAT`: how many bytes must have arrived before a socket is reported as readable.

use std::sync::LazyLock;

use nix::sys::socket::{setsockopt, sockopt};
use nix::{libc, setsockopt_impl};
use tokio::net::TcpStream;

#[derive(Clone, Copy)]
struct LowWater;

setsockopt_impl!(
    LowWater,
    libc::SOL_SOCKET,
    libc::SO_RCVLOWAT,
    usize,
    sockopt::SetUsize
);

static IS_SUPPORTED: LazyLock<bool> = LazyLock::new(|| {
    let system = rustix::system::uname();
    cfg!(target_os = "linux") && signals_on_change(&system.release().to_string_lossy())
});

/// Sets the mark. Does nothing on a system that would not report waiting input when the mark is lowered again.
pub(crate) fn set(socket: &TcpStream, bytes: u32) {
    if *IS_SUPPORTED {
        // It fails only on a broken socket, which the next read reports.
        let _ = setsockopt(socket, LowWater, &(bytes as usize));
    }
}

/// Linux does since 4.18.
fn signals_on_change(release: &str) -> bool {
    let mut numbers = release.split(['.', '-']).map(|it| it.parse().unwrap_or(0));
    (numbers.next(), numbers.next()) >= (Some(4_u32), Some(18))
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::time::Duration;

    use super::*;

    #[tokio::test]
    async fn input_below_the_mark_is_reported_when_the_mark_is_lowered() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
            .await
            .expect("a port");
        let address = listener.local_addr().expect("an address");
        let mut client = std::net::TcpStream::connect(address).expect("a connection");
        let (socket, _) = listener.accept().await.expect("a client");
        // Tokio takes an accepted socket for readable until a read fails.
        assert!(socket.try_read(&mut [0; 16]).is_err());
        set(&socket, 100);
        client.write_all(b"short").expect("a write");
        if *IS_SUPPORTED {
            let early = tokio::time::timeout(Duration::from_millis(20), socket.readable());
            assert!(early.await.is_err(), "5 bytes are below the mark");
        }
        set(&socket, 1);
        let readable = tokio::time::timeout(Duration::from_secs(30), socket.readable());
        readable.await.expect("a wake-up").expect("no error");
        assert_eq!(socket.try_read(&mut [0; 16]).expect("the input"), 5);
    }

    #[test]
    fn old_and_unreadable_kernel_versions_are_not_trusted() {
        for release in ["4.18.0-553.el8.x86_64", "5.4-rc1", "6.12.9"] {
            assert!(signals_on_change(release), "{release}");
        }
        for release in ["3.10.0-1160.el7", "4.4.0", "4", ""] {
            assert!(!signals_on_change(release), "{release}");
        }
    }
}
