// SPDX-License-Identifier: Apache-2.0
//! `<metrics>` and `<metrics-plugin>`. Hind always serves Prometheus metrics, so a plugin's class is only judged by its name.

use hind_model::settings::SEE_PLUGINS;

use crate::error::{Findings, Level};
use crate::xml::Element;
use crate::xml::check::shown;

/// The package of a Prometheus plugin that runs an HTTP server of its own.
const WITH_OWN_PORT: &str = "hu.lpapi.";

/// Warns of a plugin whose metrics do not arrive where they did.
pub(crate) fn check(core: &Element, findings: &mut Findings) {
    let plugins = core.all("metrics").flat_map(|it| it.all("plugin"));
    let plugins = plugins.chain(core.all("metrics-plugin"));
    for class in plugins.filter_map(|plugin| plugin.attribute("class-name")) {
        let problem = if class.value.starts_with(WITH_OWN_PORT) {
            "opens no port in Hind; add a <binding> with its port to <web> in bootstrap.xml"
        } else if class.value.to_lowercase().contains("prometheus") {
            continue;
        } else {
            &format!(
                "is a Java class, which Hind cannot load; only Prometheus metrics are served {SEE_PLUGINS}"
            )
        };
        let text = format!("the metrics plugin {} {problem}", shown(&class.value));
        findings.note(Level::Warn, &class.position, "plugin", text);
    }
}
