// SPDX-License-Identifier: Apache-2.0
//! Delays the start of a broker until its network check passes.

use std::io;

use hind_network_check::until_healthy;
use hind_system::markers::{self, Marker};
use hind_system::restarts;
use hind_system::signals::Signals;
use tokio::runtime;

use crate::options::BrokerOptions;

/// Waits until the network check passes, if one is configured. `stopped`: the broker has just been stopped by that check.
/// Returns `false` if a signal or marker file asks the broker to exit first.
///
/// # Errors
/// The system refuses threads or signals.
pub fn wait_for_network(options: &BrokerOptions, stopped: bool) -> io::Result<bool> {
    wait_for_network_unless(options, stopped, std::future::pending())
}

/// Like [`wait_for_network`], and also returns `false` when `stop` completes.
///
/// # Errors
/// The system refuses threads or signals.
#[doc(hidden)]
pub fn wait_for_network_unless(
    options: &BrokerOptions,
    stopped: bool,
    stop: impl Future<Output = ()>,
) -> io::Result<bool> {
    let Some(check) = &options.network_check else {
        return Ok(true);
    };
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let mut signals = options.signals.then(Signals::new).transpose()?;
        if let Some(directory) = options.marker_directory.as_deref().filter(|_| !stopped) {
            restarts::discard_stale_marker(directory);
        }
        tokio::select! {
            () = until_healthy(check, &options.name, stopped) => Ok(true),
            () = Signals::next(&mut signals) => Ok(false),
            () = until_stop_marker(options) => Ok(false),
            () = stop => Ok(false),
        }
    })
}

/// Waits for a marker file that asks the broker to exit.
#[doc(hidden)]
pub async fn until_stop_marker(options: &BrokerOptions) {
    let marker = || markers::next(options.marker_directory.clone(), options.kill_allowed);
    while !matches!(marker().await, Marker::Stop | Marker::Kill) {}
}
