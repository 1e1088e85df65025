// SPDX-License-Identifier: Apache-2.0
//! The options of a colocated backup, which shares the process of its host.

use std::path::Path;
use std::sync::Arc;

use hind_arbiters::ArbiterOptions;
use hind_config::Settings;

use crate::assembly::{self, BadParameter};
use crate::options::BrokerOptions;

/// The options for the settings of a hosted backup, whose directories are resolved already. It uses the key stores and login
/// modules that `host` has opened, and leaves signals, marker files and the web server to it.
///
/// # Errors
/// The first parameter that a protocol does not understand.
pub fn options(settings: &Settings, host: &BrokerOptions) -> Result<BrokerOptions, BadParameter> {
    let authenticator = Arc::clone(&host.login.authenticator);
    let options = assembly::options(settings, Path::new(""), authenticator);
    let mut options = options.map_err(|mut errors| errors.remove(0))?;
    for acceptor in &mut options.acceptors {
        if let Some(opened) = host.acceptors.iter().find(|it| it.name == acceptor.name) {
            acceptor.tls.clone_from(&opened.tls);
            acceptor.login.clone_from(&opened.login);
            acceptor.scram.clone_from(&opened.scram);
            acceptor.closed_reason.clone_from(&opened.closed_reason);
        }
    }
    // The configuration has the same lock manager in both roles.
    if matches!(options.arbiter, Some(ArbiterOptions::Lock(_))) {
        options.arbiter.clone_from(&host.arbiter);
    }
    if !options.coordinators.is_empty() {
        options.coordinators.clone_from(&host.coordinators);
    }
    Ok(BrokerOptions {
        dialer: host.dialer.clone(),
        critical_analyzer: host.critical_analyzer.clone(),
        frugal: host.frugal,
        signals: false,
        refresh_period: None,
        modules: Vec::new(),
        // The process has one vote, so that its end takes only one voter from each pair.
        voted_for: None,
        ..options
    })
}
