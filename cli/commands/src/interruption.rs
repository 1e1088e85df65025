// SPDX-License-Identifier: Apache-2.0
//! Ctrl-C for the commands that end their work in order. The second one ends the program.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::signal::unix::SignalKind;

use crate::failure::{Failure, Outcome};
use crate::temporary;

static COUNT: AtomicUsize = AtomicUsize::new(0);

/// Catches Ctrl-C from now on, and begins to count at 0.
pub fn catch() -> Outcome {
    ctrlc::set_handler(|| {
        if COUNT.fetch_add(1, Ordering::Relaxed) > 0 {
            temporary::exit(SignalKind::interrupt());
        }
    })
    // In a shell it is there from the last time.
    .or_else(|error| match error {
        ctrlc::Error::MultipleHandlers => Ok(()),
        error => Err(Failure::new(format!(
            "cannot install the Ctrl-C handler: {error}"
        ))),
    })?;
    COUNT.store(0, Ordering::Relaxed);
    Ok(())
}

/// Lets the next Ctrl-C end the program, after it has deleted its temporary files.
pub fn catch_as_exit() -> Outcome {
    catch()?;
    COUNT.store(1, Ordering::Relaxed);
    Ok(())
}

/// How often Ctrl-C has been pressed.
pub fn count() -> usize {
    COUNT.load(Ordering::Relaxed)
}
