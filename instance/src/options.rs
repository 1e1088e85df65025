// SPDX-License-Identifier: Apache-2.0
//! The options with which an instance's broker starts: its key stores and login modules, opened.

use crate::configuration::Configuration;
use crate::failure::Failure;
use crate::guests;
use crate::instance::Instance;
use crate::realms::Realms;
use crate::user_files;
use crate::variables;
use hind_acceptors::auth::login::Authenticator;
use hind_acceptors::auth::login_modules::{self, Open, RealmAuthenticator, Surroundings};
use hind_acceptors::options::BrokerOptions;
use hind_acceptors::startup::assembly;
use hind_config::security::login_chain::Chain;
use std::sync::Arc;

/// Also writes the bootstrap users of the basic security manager to its files.
pub fn broker_options(
    instance: &Instance,
    configuration: &Configuration,
) -> Result<BrokerOptions, Failure> {
    let settings = &configuration.loaded.settings;
    let authenticator = authenticator(instance, configuration)?;
    let folder = configuration.folder();
    let mut options = assembly::secured(settings, &instance.directory, authenticator, folder)
        .map_err(|errors| {
            let lines: Vec<String> = errors.iter().map(ToString::to_string).collect();
            Failure::new(lines.join("\n"))
        })?;
    if let Some(realms) = &configuration.realms {
        for realm in &realms.acceptors {
            let modules = modules(instance, realms, realm)?;
            assembly::set_domain_authenticator(&mut options, settings, &realm.name, modules);
        }
    }
    assembly::warn_of_scram(&mut options, settings);
    options
        .start_lines
        .extend(guests::warning(settings, configuration.realms.as_ref()));
    options.marker_directory = Some(folder.to_path_buf());
    Ok(options)
}

/// The login modules of the realm that bootstrap.xml names.
fn authenticator(
    instance: &Instance,
    configuration: &Configuration,
) -> Result<Arc<dyn Authenticator>, Failure> {
    let Some(realms) = &configuration.realms else {
        return Ok(Arc::new(Open));
    };
    if let Some(users) = &configuration.bootstrap_users {
        user_files::add_bootstrap_users(instance, users)?;
    }
    all_modules(instance, realms)
}

/// The login modules of the default realm and of the realm for certificates.
pub fn all_modules(
    instance: &Instance,
    realms: &Realms,
) -> Result<Arc<dyn Authenticator>, Failure> {
    let others = modules(instance, realms, &realms.first)?;
    Ok(match &realms.certificates {
        Some(certificates) => login_modules::dual(modules(instance, realms, certificates)?, others),
        None => others,
    })
}

/// The login modules of a realm, with their files.
fn modules(
    instance: &Instance,
    realms: &Realms,
    realm: &Chain,
) -> Result<Arc<dyn Authenticator>, Failure> {
    let surroundings = Surroundings {
        folder: &instance.login_folder(),
        tls: realms.directory_tls.as_ref(),
        variables: &|name| variables::variable(instance, name),
    };
    let modules = RealmAuthenticator::of_chain(realm.clone(), &surroundings);
    let modules = modules.map_err(|error| Failure::new(error.to_string()))?;
    Ok(Arc::new(modules.with_kerberos(&realms.kerberos)))
}
