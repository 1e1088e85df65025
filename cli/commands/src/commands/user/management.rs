// SPDX-License-Identifier: Apache-2.0
//! The user operations of a running broker, on the same files and under the same lock as the `user` command.

use super::split;
use crate::commands::mask;
use crate::failure::Failure;
use hind_acceptors::options::{Password, UserRequest};
use hind_config::security::users::{User, UserError, UserFiles};
use hind_instance::user_files::{UserFilesOnDisk, WriteFirst};
use hind_model::json::Json;

/// Carries out a request, and returns its result as Artemis does.
pub fn manage(files: &UserFilesOnDisk, request: UserRequest) -> Result<Json, Failure> {
    let edit = |first, change: &dyn Fn(&mut UserFiles) -> Result<(), UserError>| {
        let failure = |error: UserError| Failure::new(error.to_string());
        files.edit(first, |files| change(files).map_err(failure))?;
        Ok(Json::Null)
    };
    match request {
        UserRequest::Add(name, password, roles) => {
            let stored = stored(&password)?;
            edit(WriteFirst::Roles, &|files| {
                files.add(&name, &stored, &split(&roles))
            })
        }
        UserRequest::Reset(name, password, roles) => {
            let stored = password.as_ref().map(stored).transpose()?;
            let roles = roles.as_deref().map(split);
            edit(WriteFirst::Roles, &|files| {
                files.reset(&name, stored.as_deref(), roles.as_deref())
            })
        }
        UserRequest::Remove(name) => edit(WriteFirst::Users, &|files| files.remove(&name)),
        UserRequest::List(name) => Ok(list(&files.read()?, name.as_deref())),
    }
}

fn stored(password: &Password) -> Result<String, Failure> {
    match password.is_plaintext {
        true => Ok(password.text.to_string()),
        false => mask::stored_hash(&password.text),
    }
}

/// As in Artemis, a user who is asked for is listed even if unknown.
fn list(files: &UserFiles, name: Option<&str>) -> Json {
    let users = match name {
        Some(name) => vec![User {
            name: name.to_owned(),
            roles: files.roles_of(name),
        }],
        None => files.list(),
    };
    let shown =
        |user: User| Json::object([("username", user.name.into()), ("roles", user.roles.into())]);
    Json::List(users.into_iter().map(shown).collect())
        .to_string()
        .into()
}
