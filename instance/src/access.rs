// SPDX-License-Identifier: Apache-2.0
//! Loads the access rules of Jolokia and the console: management.xml, jolokia-access.xml and the profile's properties.

use crate::configuration::{Remark, xml_text};
use crate::instance::Instance;
use crate::variables;
use hind_acceptors::http::{Access, Names};
use hind_config::access::{Restrictions, RoleAccess};
use hind_config::{ConfigError, Level, Settings};
use std::fs;
use std::path::{Path, PathBuf};

const RBAC_BUILDER: &str =
    "org.apache.activemq.artemis.core.server.management.ArtemisRbacMBeanServerBuilder";

/// The rules. If a file cannot be read they deny everything, and its faults are warnings: the broker can serve its clients.
pub fn load(instance: &Instance, settings: &Settings, notes: &mut Vec<Remark>) -> Access {
    let names = Names::new(&settings.name, &settings.jmx);
    read(instance, names.clone(), notes).unwrap_or_else(|problems| {
        let reason = problems.first().map(Remark::to_string).unwrap_or_default();
        notes.extend(problems.into_iter().map(|problem| Remark {
            text: format!(
                "{}; Jolokia and the console deny every request",
                problem.text
            ),
            level: Level::Warn,
            ..problem
        }));
        Access::closed(names, reason)
    })
}

fn read(instance: &Instance, names: Names, notes: &mut Vec<Remark>) -> Result<Access, Vec<Remark>> {
    let variable = |name: &str| variables::variable(instance, name);
    let management = instance.etc.join("management.xml");
    let mut has_connector = false;
    let roles = parse(&management, notes, |file, text| {
        has_connector = RoleAccess::has_connector(file, text, &variable);
        RoleAccess::parse(file, text, &variable)
    })?;
    if has_connector {
        let text = "<connector> is ignored: Hind has no JMX over RMI, so that port stays closed. Use Jolokia or the Prometheus metrics";
        notes.push(Remark::about(&management, text));
    }
    let restrictions = match policy_file(instance) {
        Some(path) => parse(&path, notes, |file, text| {
            Restrictions::parse(file, text, &variable)
        })?,
        None => Restrictions::default(),
    };
    let needs_permission =
        instance.definitions.get("javax.management.builder.initial") == Some(RBAC_BUILDER);
    if needs_permission && roles.is_some() {
        let text = "<authorisation> applies in addition to the view and edit permissions; remove it to use only the permissions";
        notes.push(Remark::about(&management, text));
    }
    Access::new(names, roles, restrictions, needs_permission).map_err(|why| {
        vec![Remark::about(
            &policy_file(instance).unwrap_or_default(),
            &why,
        )]
    })
}

/// The file that `jolokia.policyLocation` names. As in Jolokia, one on the class path may be absent, and restricts nothing then.
fn policy_file(instance: &Instance) -> Option<PathBuf> {
    let location = instance.definitions.get("jolokia.policyLocation");
    let location = location
        .filter(|it| !it.contains('$'))
        .unwrap_or("classpath:jolokia-access.xml");
    let Some(name) = location.strip_prefix("classpath:") else {
        let path = location.strip_prefix("file:").unwrap_or(location);
        return Some(instance.etc.join(path.replace("%20", " ")));
    };
    let path = instance.etc.join(name.trim_start_matches('/'));
    let is_absent = fs::symlink_metadata(&path)
        .is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
    (!is_absent).then_some(path)
}

fn parse<T>(
    path: &Path,
    notes: &mut Vec<Remark>,
    parse: impl FnOnce(&str, &str) -> Result<T, Vec<ConfigError>>,
) -> Result<T, Vec<Remark>> {
    let bytes = fs::read(path).map_err(|error| vec![Remark::unreadable(path, &error)])?;
    let text = xml_text(path, &bytes, notes);
    parse(&path.to_string_lossy(), &text)
        .map_err(|errors| errors.iter().map(Remark::of_error).collect())
}
