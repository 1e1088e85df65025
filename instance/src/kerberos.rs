// SPDX-License-Identifier: Apache-2.0
//! The Kerberos services of the acceptors that offer GSSAPI.

use crate::configuration::Remark;
use crate::instance::Instance;
use crate::realms;
use crate::variables::variable;
use hind_acceptors::auth::kerberos;
use hind_config::file_error::FileError;
use hind_config::properties_file::PropertiesFile;
use hind_config::security::kerberos::{Defaults, KerberosService};
use hind_config::{BrokerProperties, Level, Settings};
use std::fs;
use std::path::PathBuf;

/// The services that can be used; what is wrong with another is appended to `remarks`.
///
/// # Errors
/// An acceptor has no service, and no other mechanism either.
pub(crate) fn load(
    instance: &Instance,
    properties: &[BrokerProperties],
    settings: &Settings,
    remarks: &mut Vec<Remark>,
) -> Result<Vec<KerberosService>, Vec<Remark>> {
    let mut services: Vec<KerberosService> = Vec::new();
    let mut defaults = None;
    for acceptor in &settings.acceptors {
        let is_new = |scope: &&str| services.iter().all(|it| it.scope != *scope);
        let Some(scope) = acceptor.kerberos_scope().filter(is_new) else {
            continue;
        };
        let defaults = defaults.get_or_insert_with(|| read_defaults(instance, remarks));
        let definitions = realms::Definitions::read(instance, properties)?;
        let (path, config) = definitions.of(scope);
        let (home, mut warnings) = (variable(instance, "user.home"), Vec::new());
        match config.kerberos_service(scope, defaults, &home.unwrap_or_default(), &mut warnings) {
            Ok(service) => {
                let problem = kerberos::check_keytab(&service).err();
                warnings.extend(problem.map(|it| FileError::at(1, 1, it)));
                services.push(service);
            }
            Err(mut error) => {
                error.message += &format!(", so acceptor {} cannot offer GSSAPI", acceptor.name);
                if acceptor.offers_only_gssapi() {
                    return Err(vec![Remark::of_file(path, &error)]);
                }
                warnings.push(error);
            }
        }
        remarks.extend(Remark::warnings(path, &warnings));
    }
    Ok(services)
}

/// As in Java, the file may be missing.
fn read_defaults(instance: &Instance, remarks: &mut Vec<Remark>) -> Defaults {
    let named = variable(instance, "java.security.krb5.conf");
    let path = PathBuf::from(named.as_deref().unwrap_or("/etc/krb5.conf"));
    let bytes = fs::read(&path).unwrap_or_else(|error| {
        remarks.extend(named.map(|_| Remark {
            level: Level::Warn,
            ..Remark::unreadable(&path, &error)
        }));
        Vec::new()
    });
    let mut warnings = Vec::new();
    let defaults = Defaults::parse(&PropertiesFile::decode(&bytes), &mut warnings);
    remarks.extend(Remark::warnings(&path, &warnings));
    defaults
}
