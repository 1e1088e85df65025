// SPDX-License-Identifier: Apache-2.0
//! Makes glibc return freed memory to the system: after the start, after a backlog, and continuously where memory is scarce.

#[doc(hidden)]
pub use crate::compat::allocator::*;

/// Below this `global-max-size`, in bytes, the broker calls [`minimize_retention`].
pub const LOW_MEMORY_BYTES: u64 = 256 << 20;

/// Makes glibc use one arena for all threads, and unmap blocks above 256 KiB as soon as they are freed. Otherwise page buffers
/// and per-thread arenas stay half used, which exhausts a control group of 128 MiB. Does nothing under another C library.
pub fn minimize_retention() {
    configure(1, Some(256 << 10));
}

/// Limits glibc's arenas, unless the environment does. Each keeps free memory that [`trim`] cannot return, and the new threads after a
/// failback would spread over eight for each core. Does nothing under another C library.
#[doc(hidden)]
pub fn limit_arenas(count: u8) {
    if std::env::var_os("MALLOC_ARENA_MAX").is_none() {
        configure(count, None);
    }
}

#[cfg(not(all(target_os = "linux", target_env = "gnu")))]
fn configure(_arenas: u8, _mapped_from: Option<i32>) {}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
fn configure(arenas: u8, mapped_from: Option<i32>) {
    #[expect(
        unsafe_code,
        reason = "glibc's settings have no safe interface; the one file of the repository"
    )]
    // SAFETY: mallopt(3) only sets numbers that glibc looks at under its own lock; a number it refuses changes nothing.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, arenas.into());
        if let Some(bytes) = mapped_from {
            libc::mallopt(libc::M_MMAP_THRESHOLD, bytes);
        }
    }
}

/// Returns freed memory to the system. Recovery reads the journal into large buffers, which glibc would keep for later
/// allocations of that size. Does nothing under another C library.
pub fn trim() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    #[expect(
        unsafe_code,
        reason = "glibc's heap has no safe interface; the one file of the repository"
    )]
    // SAFETY: malloc_trim(3) takes the locks of the heaps it looks at, and touches nothing that is in use.
    unsafe {
        libc::malloc_trim(0);
    }
}
