// SPDX-License-Identifier: Apache-2.0
//! Notifications to systemd (`sd_notify`). Without `NOTIFY_SOCKET` nothing is sent.

use std::io;
use std::sync::Once;
use std::time::Duration;

pub use sd_notify::NotifyState;

use hind_logging::catalogue::server;

use crate::blocking::{CallQueue, DEADLINE};

/// Whether a service manager expects notifications.
pub fn is_listening() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some_and(|path| !path.is_empty())
}

/// How often to feed the watchdog, if there is one.
pub fn watchdog_period() -> Option<Duration> {
    let timeout = sd_notify::watchdog_enabled().filter(|it| !it.is_zero())?;
    Some(timeout / 4)
}

/// Sends one notification. Only the first failure is logged.
pub fn notify(states: &[NotifyState<'_>]) {
    static LOGGED: Once = Once::new();
    if is_listening()
        && let Err(error) = send(states)
    {
        LOGGED.call_once(|| {
            server::NOTIFY_FAILED.log(format!(
                "Cannot send to NOTIFY_SOCKET: {error}. The service manager may stop this process as unresponsive; check \
                 that the unit allows Unix sockets."
            ));
        });
    }
}

/// The socket blocks while the service manager does not read it.
fn send(states: &[NotifyState<'_>]) -> io::Result<()> {
    let text = Vec::from_iter(states.iter().map(ToString::to_string)).join("\n");
    let consequence = "The service manager may stop this process as unresponsive.";
    let calls = CallQueue::shared("NOTIFY_SOCKET".to_owned(), consequence);
    calls.call_blocking(DEADLINE, move || {
        sd_notify::notify(&[NotifyState::Custom(&text)])
    })?
}
