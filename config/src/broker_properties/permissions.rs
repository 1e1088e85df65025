// SPDX-License-Identifier: Apache-2.0
//! Permissions: a property gives one to one role, an element of broker.xml to all that have it.

use crate::xml::Element;

use super::place::{Misfit, Setting};

/// `securityRoles.MATCH.ROLE.PERMISSION`, from the role on.
pub(super) fn put(match_: &mut Element, setting: Setting<'_>) -> Result<(), Misfit> {
    let Some((role, inner)) = setting.next() else {
        return Err(Misfit::wrong(
            "it names no role",
            "the name of one after it",
        ));
    };
    match inner.next() {
        None if setting.removes => {
            match_
                .children
                .iter_mut()
                .for_each(|it| change(it, role, false, setting));
            match_.children.retain(|permission| !is_idle(permission));
            Ok(())
        }
        None => Err(Misfit::wrong(
            "it names no permission",
            "a permission such as send after the role",
        )),
        Some(("name", _)) => Ok(()),
        Some((name, _)) => {
            let gives = setting.is_on()?;
            let permission = match_.make_item("permission", ("type", name), setting.position);
            change(permission, role, gives, setting);
            match_.children.retain(|permission| !is_idle(permission));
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

/// Nobody has it.
fn is_idle(permission: &Element) -> bool {
    permission.is_called(("roles", ""))
}
