// SPDX-License-Identifier: Apache-2.0
//! The rule `anonymous-admin`: what a client without a login can destroy or read.

use std::collections::BTreeSet;

use hind_config::Settings;
use hind_config::security::authentication::Tables;
use hind_config::security::login_chain::{Chain, Module};
use hind_config::security::login_config::LoginModule;
use hind_config::security::users::UserTable;
use hind_model::security::permissions::Permission;

use super::{chains, on_module};
use crate::configuration::{Configuration, Remark};
use crate::instance::Instance;
use crate::{guests, realms};

/// What a guest may have on no address.
const DESTRUCTIVE: [Permission; 5] = [
    Permission::Manage,
    Permission::Edit,
    Permission::DeleteAddress,
    Permission::DeleteDurableQueue,
    Permission::DeleteNonDurableQueue,
];
/// What a guest may have on chosen addresses, but not on all.
const READING: [Permission; 2] = [Permission::Consume, Permission::Browse];

pub(super) fn administrators(instance: &Instance, configuration: &Configuration) -> Vec<Remark> {
    let (settings, mut found) = (&configuration.loaded.settings, Vec::new());
    if !settings.security.enabled {
        let text = "security is disabled, so anonymous clients can read and delete every queue; remove <security-enabled>";
        found.push(Remark::on_setting(
            settings,
            "security-enabled",
            text.to_owned(),
        ));
    }
    for chain in chains(configuration) {
        for link in chain.links() {
            let Module::Basic(LoginModule::Guest(guest)) = &link.module else {
                continue;
            };
            // A later module can add the roles of a user who has the guest's name.
            let mut roles = guests::roles(chain, &tables(instance, chain)).unwrap_or_default();
            roles.extend(guest.roles.iter().cloned());
            if let Some((permission, pattern)) = excess(settings, &roles) {
                let text = format!(
                    "GuestLoginModule gives anonymous clients the permission {permission} on {pattern}; remove the module, or give it a role without that permission"
                );
                found.push(on_module(instance, link, &text));
            }
        }
    }
    if configuration
        .web
        .as_ref()
        .is_some_and(|it| !it.site.login.enabled)
    {
        let text = "the console and Jolokia admit anonymous users; remove -Dhawtio.authenticationEnabled=false";
        found.push(Remark::about(&instance.profile(), text));
    }
    found
}

fn tables(instance: &Instance, chain: &Chain) -> Tables {
    let mut tables = Tables::default();
    for module in chain.properties_logins() {
        if let Ok(files) = realms::read_user_files(instance, module, &mut Vec::new()) {
            tables.put(module, UserTable::new(&files));
        }
    }
    tables
}

/// The first permission of these roles that a guest must not have, and its match.
fn excess<'a>(settings: &'a Settings, roles: &BTreeSet<String>) -> Option<(&'static str, &'a str)> {
    let any = settings.wildcards.any_words.to_string();
    settings
        .security
        .matches
        .iter()
        .find_map(|(pattern, granted)| {
            let reading = READING.into_iter().filter(|_| *pattern == any);
            let permission = DESTRUCTIVE
                .into_iter()
                .chain(reading)
                .find(|it| granted.allows(*it, roles))?;
            Some((permission.xml(), pattern.as_str()))
        })
}
