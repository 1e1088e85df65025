// SPDX-License-Identifier: Apache-2.0
//! `<broker-plugins>`: Java classes, judged by name. Artemis's logging and notification plugins are built in.

use hind_model::settings::{PluginOption, Plugins};

use crate::error::{ConfigError, Effective, Findings, Level, Origin};
use crate::nearest::nearest;
use crate::xml::Element;
use crate::xml::check::shown;

const PACKAGE: &str = "org.apache.activemq.artemis.core.server.plugin.impl.";

const LOGGING: &str = "LoggingActiveMQServerPlugin";
const NOTIFICATION: &str = "NotificationActiveMQServerPlugin";
/// Turns on all options of [`LOGGING`].
const LOG_ALL: &str = "LOG_ALL_EVENTS";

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

/// The built-in plugins that the configuration names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BrokerPlugins {
    pub classes: Vec<String>,
    pub options: Plugins,
}

/// Reads the plugins that log or notify, and refuses all others.
pub(crate) fn read(core: &Element, findings: &mut Findings) -> BrokerPlugins {
    let (mut classes, mut options) = (Vec::new(), Vec::new());
    for plugin in core
        .all("broker-plugins")
        .flat_map(|all| all.all("broker-plugin"))
    {
        let Some(class) = plugin.attribute("class-name") else {
            continue;
        };
        let short = class.value.strip_prefix(PACKAGE).unwrap_or(&class.value);
        if short == LOGGING || short == NOTIFICATION {
            classes.push(format!("{PACKAGE}{short}"));
            for property in plugin.all("property") {
                options.extend(options_of(short, property, findings));
            }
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
    let options = options.into_iter().collect();
    BrokerPlugins { classes, options }
}

/// The options that one property of a built-in plugin turns on.
fn options_of(plugin: &str, property: &Element, findings: &mut Findings) -> Vec<PluginOption> {
    let (Some(key), Some(value)) = (property.attribute("key"), property.attribute("value")) else {
        return Vec::new();
    };
    let known: &[_] = match plugin {
        LOGGING => &PluginOption::LOGGING,
        _ => &PluginOption::NOTIFICATION,
    };
    let is_all = plugin == LOGGING && key.value == LOG_ALL;
    let named = known
        .iter()
        .filter(|(name, _)| is_all || *name == key.value);
    let named: Vec<PluginOption> = named.map(|(_, option)| *option).collect();
    if named.is_empty() {
        let near = nearest(&key.value, known.iter().map(|(name, _)| *name));
        let meant = near.map_or(String::new(), |near| format!(": did you mean {near}?"));
        let name = shown(&key.value);
        let text =
            format!("the plugin {plugin} has no property {name}, so it has no effect{meant}");
        findings.note(Level::Warn, &key.position, "property", text);
        return named;
    }
    let is_on = value.value.eq_ignore_ascii_case("true");
    findings.effective.push(Effective {
        name: format!("broker-plugins[{plugin}]/{}", key.value),
        value: is_on.to_string(),
        origin: Origin::Written(value.position.clone()),
    });
    if is_on { named } else { Vec::new() }
}
