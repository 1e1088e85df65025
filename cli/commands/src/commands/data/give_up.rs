// SPDX-License-Identifier: Apache-2.0
//! `data give-up`: ends the wait for pages and large bodies that are lost.

use std::time::{Duration, Instant};
use std::{fs, thread};

use hind_acceptors::startup::pairing;

use super::{location, recover};
use crate::commands::stop;
use crate::failure::{Failure, Outcome};
use crate::print_line;

const MARKER: &str = "GIVE_UP_FILES";
/// A running broker looks for the marker twice a second.
const TIMEOUT: Duration = Duration::from_secs(3);
const POLL: Duration = Duration::from_millis(20);

pub fn give_up(broker: &stop::Arguments) -> Outcome {
    if ask_running_broker(broker)? {
        print_line!(
            "The broker gives up the files that it cannot read now. Its log counts them (HIND4221), and names the messages \
             as it removes them."
        );
        return Ok(());
    }
    let (settings, instance) = location::configured(broker)?;
    if pairing::pair_settings(&settings).is_some() {
        return Err(Failure::new(
            "this broker is not running. A broker of a replicated pair starts without its files, and fetches its peer's \
             copies. Start it, and repeat this command if it still logs HIND4218",
        ));
    }
    recover::run(&settings, &instance)
}

/// Returns whether a broker has taken the request. Otherwise the request is withdrawn.
fn ask_running_broker(broker: &stop::Arguments) -> Result<bool, Failure> {
    broker.mark(MARKER)?;
    let (path, began) = (broker.marker_path(MARKER)?, Instant::now());
    while path.exists() && began.elapsed() < TIMEOUT {
        thread::sleep(POLL);
    }
    match fs::remove_file(&path) {
        Ok(()) => Ok(false),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(true),
        Err(error) => Err(Failure::io("delete", &path, &error)),
    }
}
