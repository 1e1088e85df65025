// SPDX-License-Identifier: Apache-2.0
//! Frees the sockets and file locks of a process that ends while one of its threads hangs on a disk.
//!
//! The kernel cannot end a thread in an uninterruptible write, and keeps all descriptors open that the thread shares. Clients
//! would wait on their connections, the peer would find the ports open, and the lock of a shared store would stay taken.

use std::fs;
use std::os::fd::RawFd;

use nix::sys::socket::{self, AddressFamily, Shutdown, SockaddrLike, SockaddrStorage};

/// Gives the calling thread a descriptor table of its own, with only the standard streams. The thread must not own or use any
/// other descriptor that is open now. Does nothing if the system refuses, as Docker's default seccomp profile does.
#[cfg(target_os = "linux")]
pub fn isolate_thread() {
    use nix::sched::{CloneFlags, unshare};
    use nix::sys::signal::SigSet;
    use nix::unistd::close;

    const OWN: &str = "/proc/thread-self/fd";
    // A signal handler writes to a descriptor of the process.
    let is_ready = fs::exists(OWN).unwrap_or(false) && SigSet::all().thread_block().is_ok();
    if is_ready && unshare(CloneFlags::CLONE_FILES).is_ok() {
        // The listing needs a free descriptor. An error of `close` leaves nothing open.
        let _ = close(FIRST);
        for descriptor in list(OWN) {
            let _ = close(descriptor);
        }
    }
}

/// Only Linux has descriptor tables for single threads.
#[cfg(not(target_os = "linux"))]
pub fn isolate_thread() {}

/// Ends all TCP connections of the process and closes its ports, just before it exits. File locks stay, because a hanging write
/// may still reach the files that they protect.
pub fn shut_down_sockets() {
    use AddressFamily::{Inet, Inet6};
    let is_ip = |it: SockaddrStorage| matches!(it.family(), Some(Inet | Inet6));
    for descriptor in list("/proc/self/fd") {
        if socket::getsockname(descriptor).is_ok_and(is_ip) {
            // It fails for a socket that is not connected.
            let _ = socket::shutdown(descriptor, Shutdown::Both);
        }
    }
}

/// The first descriptor after the standard streams.
const FIRST: RawFd = 3;

/// The descriptors from [`FIRST`] on; none without `/proc`.
fn list(folder: &str) -> Vec<RawFd> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let all = entries.filter_map(|it| it.file_name().to_str()?.parse().ok());
    all.filter(|descriptor| *descriptor >= FIRST).collect()
}
