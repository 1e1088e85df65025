// SPDX-License-Identifier: Apache-2.0
//! Security settings as JSON. They are set as a list of roles per permission, and shown as the permissions of each role.

use hind_model::json::Json;
use hind_model::ordered::OrderedSet;
use hind_model::security::permissions::{Permission, Permissions};

use crate::failure::Failure;

/// The order in which Artemis's management names them.
pub(crate) const ORDER: [Permission; 12] = [
    Permission::Send,
    Permission::Consume,
    Permission::CreateDurableQueue,
    Permission::DeleteDurableQueue,
    Permission::CreateNonDurableQueue,
    Permission::DeleteNonDurableQueue,
    Permission::Manage,
    Permission::Browse,
    Permission::CreateAddress,
    Permission::DeleteAddress,
    Permission::View,
    Permission::Edit,
];

/// Parses `{"send": ["role", …], …}`. No role has a permission that is omitted.
///
/// # Errors
/// The text does not have that form, or names an unknown permission.
pub(crate) fn parse(text: &str) -> Result<Permissions, Failure> {
    let wrong = |why: &str| Failure::new(format!("Invalid security settings: {why}"));
    let members = match Json::parse(text) {
        Ok(Json::Object(members)) => members,
        Ok(_) => return Err(wrong("expected a JSON object")),
        Err(why) => return Err(wrong(&why)),
    };
    let mut permissions = Permissions::default();
    for (name, roles) in &members {
        let permission = Permission::from_xml(name);
        let permission = permission.ok_or_else(|| wrong(&format!("unknown permission {name}")))?;
        let Json::List(roles) = roles else {
            return Err(wrong(&format!("{name} must be a list of role names")));
        };
        for role in roles {
            let role = role.as_text();
            let role =
                role.ok_or_else(|| wrong(&format!("{name} must be a list of role names")))?;
            permissions.grant(permission, role);
        }
    }
    Ok(permissions)
}

/// Builds the JSON that [`parse`] reads from comma-separated lists of roles, in the order of [`ORDER`].
pub(crate) fn of_lists<'a>(lists: impl Iterator<Item = Option<&'a str>>) -> Json {
    let members = ORDER.iter().zip(lists).map(|(permission, roles)| {
        let roles = roles.unwrap_or_default().split(',').map(str::trim);
        let roles: Vec<&str> = roles.filter(|role| !role.is_empty()).collect();
        (permission.xml(), roles.into())
    });
    Json::object(members)
}

/// Every role that has a permission, with its permissions in the order of [`ORDER`].
pub(crate) fn roles(permissions: &Permissions) -> Vec<(String, [bool; 12])> {
    let named = ORDER.iter().flat_map(|it| permissions.roles(*it));
    let named: OrderedSet<&String> = named.collect();
    let may = |role: &String| ORDER.map(|permission| permissions.roles(permission).contains(role));
    let roles = named.into_iter();
    roles.map(|role| (role.clone(), may(role))).collect()
}
