// SPDX-License-Identifier: Apache-2.0
//! Permissions in broker properties. A property grants one permission to one role, while a `<permission>` lists all its
//! roles.

use crate::xml::Element;

use super::place::{PropertyError, Setting};

/// `securityRoles.MATCH.ROLE.PERMISSION`, from the role on.
pub(super) fn put(match_: &mut Element, setting: Setting<'_>) -> Result<(), PropertyError> {
    let Some((role, inner)) = setting.next() else {
        return Err(PropertyError::wrong(
            "the key names no role",
            "a role at the end of the key",
        ));
    };
    match inner.next() {
        None if setting.removes => {
            match_
                .children
                .iter_mut()
                .for_each(|it| change(it, role, false, setting));
            match_
                .children
                .retain(|permission| !has_no_roles(permission));
            Ok(())
        }
        None => Err(PropertyError::wrong(
            "the key names no permission",
            "a permission such as send after the role",
        )),
        Some(("name", _)) => Ok(()),
        Some((name, _)) => {
            let gives = setting.is_on()?;
            let permission = match_.make_item("permission", "type", name, setting.position);
            change(permission, role, gives, setting);
            match_
                .children
                .retain(|permission| !has_no_roles(permission));
            Ok(())
        }
    }
}

/// Gives a permission to a role, or takes it.
fn change(permission: &mut Element, role: &str, gives: bool, setting: Setting<'_>) {
    let written = permission.attribute("roles");
    let written = written.map_or(String::new(), |roles| roles.value.clone());
    let roles = written.split(',').map(str::trim);
    let mut roles: Vec<&str> = roles.filter(|it| !it.is_empty() && *it != role).collect();
    if gives {
        roles.push(role);
    }
    permission.set_attribute("roles", &roles.join(","), setting.position);
}

/// Whether no role has the permission.
fn has_no_roles(permission: &Element) -> bool {
    permission.is_called("roles", "")
}
