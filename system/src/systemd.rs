// SPDX-License-Identifier: Apache-2.0
//! Notifications to systemd (`sd_notify`). Without `NOTIFY_SOCKET` nothing is sent.

use std::sync::Once;
use std::time::Duration;

pub use sd_notify::NotifyState;

use hind_logging::catalogue::server;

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
        && let Err(error) = sd_notify::notify(states)
    {
        LOGGED.call_once(|| {
            server::NOTIFY_FAILED.log(format!(
                "Cannot send to NOTIFY_SOCKET: {error}. The service manager may stop this process as unresponsive; check \
                 that the unit allows Unix sockets."
            ));
        });
    }
}
