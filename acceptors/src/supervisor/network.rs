// SPDX-License-Identifier: Apache-2.0
//! Delays the start of a broker until its network check passes.

use std::io;

use tokio::{runtime, time};

use super::markers::{self, Marker};
use crate::network_check::until_back;
use crate::options::BrokerOptions;
use crate::system::signals::Signals;

/// Waits until the network is there, if the broker is to look at it. `stopped`: it was not there, and the broker was stopped
/// for that. Whether the broker may start now; otherwise it has been told to end.
///
/// # Errors
/// The system refuses threads or signals.
pub fn wait_for_network(options: &BrokerOptions, stopped: bool) -> io::Result<bool> {
    let Some(check) = &options.network_check else {
        return Ok(true);
    };
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        let mut signals = options.signals.then(Signals::new).transpose()?;
        if let Some(directory) = options.marker_directory.as_deref().filter(|_| !stopped) {
            // Left over from the last run: it was meant for that one.
            markers::look(directory, true);
        }
        tokio::select! {
            () = until_back(check, &options.name, stopped) => Ok(true),
            () = Signals::next(&mut signals) => Ok(false),
            () = until_told_to_stop(options) => Ok(false),
        }
    })
}

async fn until_told_to_stop(options: &BrokerOptions) {
    let Some(directory) = &options.marker_directory else {
        return std::future::pending().await;
    };
    let look = || markers::look(directory, options.kill_allowed);
    while !matches!(look(), Some(Marker::Stop | Marker::Kill)) {
        time::sleep(markers::PERIOD).await;
    }
}
