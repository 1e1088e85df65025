// SPDX-License-Identifier: Apache-2.0
//! `<broker-plugins>`: Java classes, judged by name.

use crate::error::{ConfigError, Findings, Level};
use crate::xml::Element;
use crate::xml::check::shown;

const PACKAGE: &str = "org.apache.activemq.artemis.core.server.plugin.impl.";

/// Plugins of Artemis that only log or notify.
const INFORMATIONAL: [&str; 2] = [
    "LoggingActiveMQServerPlugin",
    "NotificationActiveMQServerPlugin",
];

/// Plugins of Artemis that enforce something, with what would be lost.
const ENFORCING: [(&str, &str); 2] = [
    (
        "BrokerMessageAuthorizationPlugin",
        "consumers would receive messages that they are not authorized to see",
    ),
    (
        "ConnectionPeriodicExpiryPlugin",
        "connections would never expire and authenticate again",
    ),
];

/// Warns of plugins that only log or notify, and refuses all others.
pub(crate) fn check(core: &Element, findings: &mut Findings) {
    for plugin in core
        .all("broker-plugins")
        .flat_map(|all| all.all("broker-plugin"))
    {
        let Some(class) = plugin.attribute("class-name") else {
            continue;
        };
        let short = class.value.strip_prefix(PACKAGE).unwrap_or(&class.value);
        if INFORMATIONAL.contains(&short) {
            let text = format!("the plugin {short} is not supported yet and has no effect");
            findings.note(Level::Warn, &class.position, "broker-plugin", text);
            continue;
        }
        let enforced = ENFORCING.iter().find(|(name, _)| *name == short);
        let problem = match enforced {
            Some((name, loss)) => {
                format!(
                    "the plugin {name} is not supported yet; refusing to start because otherwise {loss}"
                )
            }
            None => format!(
                "the plugin {} is a Java class, which Hind cannot load; what it enforces would be missing",
                shown(&class.value)
            ),
        };
        findings.error(ConfigError::new(&class.position, "class-name", problem));
    }
}
