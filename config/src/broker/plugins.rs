// SPDX-License-Identifier: Apache-2.0
//! `<broker-plugins>`: Java classes, judged by name. Artemis's logging, notification and authorization plugins are built in.

use hind_model::settings::{PluginOption, Plugins, SEE_PLUGINS};

use crate::error::{ConfigError, Effective, Findings, Level, Origin};
use crate::nearest::nearest;
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;

const PACKAGE: &str = "org.apache.activemq.artemis.core.server.plugin.impl.";

const LOGGING: &str = "LoggingActiveMQServerPlugin";
const NOTIFICATION: &str = "NotificationActiveMQServerPlugin";
/// Turns on all options of [`LOGGING`].
const LOG_ALL: &str = "LOG_ALL_EVENTS";

const AUTHORIZATION: &str = "BrokerMessageAuthorizationPlugin";
/// The only property of [`AUTHORIZATION`].
const ROLE_PROPERTY: &str = "ROLE_PROPERTY";

/// The one plugin of Artemis that Hind lacks.
const EXPIRY: &str = "ConnectionPeriodicExpiryPlugin";

/// The built-in plugins that the configuration names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BrokerPlugins {
    pub classes: Vec<String>,
    pub options: Plugins,
    /// The message properties that name a role which a consumer needs.
    pub role_properties: Vec<String>,
}

/// Reads the plugins that log, notify or authorize, and refuses all others.
pub(crate) fn read(core: &Element, findings: &mut Findings) -> BrokerPlugins {
    let (mut classes, mut options, mut role_properties) = (Vec::new(), Vec::new(), Vec::new());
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
        if short == AUTHORIZATION {
            classes.push(format!("{PACKAGE}{short}"));
            role_properties.push(role_property(core, plugin, findings));
            continue;
        }
        let problem = match short {
            EXPIRY => format!(
                "the plugin {EXPIRY} is not supported yet; refusing to start because otherwise connections would never \
                 expire and authenticate again {SEE_PLUGINS}"
            ),
            _ => format!(
                "the plugin {} is a Java class, which Hind cannot load; what it enforces would be missing {SEE_PLUGINS}",
                shown(&class.value)
            ),
        };
        findings.error(ConfigError::new(&class.position, "class-name", problem));
    }
    let options = options.into_iter().collect();
    BrokerPlugins {
        classes,
        options,
        role_properties,
    }
}

/// The message property that an [`AUTHORIZATION`] plugin reads. A misspelt key is an error, because the plugin would then
/// read another property and hold nothing back.
fn role_property(core: &Element, plugin: &Element, findings: &mut Findings) -> String {
    let (mut name, mut origin) = ("requiredRole", Origin::Default);
    for property in plugin.all("property") {
        let (Some(key), Some(value)) = (property.attribute("key"), property.attribute("value"))
        else {
            continue;
        };
        if key.value != ROLE_PROPERTY {
            let problem = format!(
                "the plugin {AUTHORIZATION} has no property {}",
                shown(&key.value)
            );
            let error = ConfigError::new(&key.position, "property", problem);
            findings.error(error.expected(ROLE_PROPERTY));
        } else if value.value.is_empty() {
            let error = ConfigError::new(&value.position, "property", "ROLE_PROPERTY is empty");
            findings.error(error.expected("the name of a message property"));
        } else {
            (name, origin) = (&value.value, Origin::Written(value.position.clone()));
        }
    }
    let security = core.child("security-enabled");
    if security.is_some_and(|it| value::boolean(&it.text, false) == Some(false)) {
        let text = format!(
            "security is disabled, so no client has a role and {AUTHORIZATION} holds back every message with the property {}",
            shown(name)
        );
        findings.note(Level::Warn, &plugin.position, "broker-plugin", text);
    }
    findings.effective.push(Effective {
        name: format!("broker-plugins[{AUTHORIZATION}]/{ROLE_PROPERTY}"),
        value: name.to_owned(),
        origin,
    });
    name.to_owned()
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
