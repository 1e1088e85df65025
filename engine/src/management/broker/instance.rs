// SPDX-License-Identifier: Apache-2.0
//! The broker's operations on the files of its instance, on logins and on the web server. The host carries them out.

use std::sync::Arc;

use hind_model::json::Json;

use crate::failure::Failure;
use crate::management::handler::{Handler, operation, overload};
use crate::management::host::{HostRequest, Password, UserRequest, WebRequest};
use crate::management::operation::{Arguments, Call, Outcome};

/// The maximum length of a user's name, password or list of roles.
const BYTES_MAX: usize = 4_096;

/// The operation that the console calls before it shows the log, so that the permissions and the audit log apply.
pub(in crate::management) const READ_LOG: &str = "readLog";

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation(READ_LOG, |_, (), _| Ok(Json::Null)),
    operation("addUser", |call, (), with| {
        let password = Password {
            text: with.name(1)?,
            is_plaintext: with.truth(3)?,
        };
        call.users(
            with,
            UserRequest::Add(with.name(0)?, password, with.name(2)?),
        )
    }),
    // Artemis stores the password of this overload as it is.
    overload("resetUser", 3, |call, (), with| call.reset_user(with, true)),
    overload("resetUser", 4, |call, (), with| {
        call.reset_user(with, with.truth(3)?)
    }),
    operation("removeUser", |call, (), with| {
        call.users(with, UserRequest::Remove(with.name(0)?))
    }),
    operation("listUser", |call, (), with| {
        call.users(with, UserRequest::List(given(with, 0)))
    }),
    operation("reloadConfigurationFile", |call, (), _| {
        call.ask_host(HostRequest::ReloadConfiguration)
    }),
    operation("exportConfigAsProperties", |call, (), _| {
        call.ask_host(HostRequest::ExportConfiguration)
    }),
    operation("clearAuthenticationCache", |call, (), _| {
        call.ask_host(HostRequest::ClearLoginCache)
    }),
    operation("startEmbeddedWebServer", |call, (), _| {
        call.ask_host(HostRequest::WebServer(WebRequest::Start))
    }),
    operation("stopEmbeddedWebServer", |call, (), _| {
        call.ask_host(HostRequest::WebServer(WebRequest::Stop))
    }),
    // The parameter is a timeout. A restart waits for no request, so it needs none.
    operation("restartEmbeddedWebServer", |call, (), _| {
        call.ask_host(HostRequest::WebServer(WebRequest::Restart))
    }),
];

/// A parameter that is neither `null` nor empty.
fn given(with: Arguments<'_>, place: usize) -> Option<Arc<str>> {
    with.text(place).filter(|it| !it.is_empty()).map(Into::into)
}

impl Call<'_, '_> {
    fn reset_user(&mut self, with: Arguments<'_>, is_plaintext: bool) -> Outcome {
        let password = given(with, 1).map(|text| Password { text, is_plaintext });
        self.users(
            with,
            UserRequest::Reset(with.name(0)?, password, given(with, 2)),
        )
    }

    fn users(&mut self, with: Arguments<'_>, request: UserRequest) -> Outcome {
        let mut texts = with.0.iter().filter_map(|it| it.as_text());
        if texts.any(|text| text.len() > BYTES_MAX) {
            return Err(Failure::new(format!(
                "A user's name, password and list of roles may each have at most {BYTES_MAX} bytes"
            )));
        }
        self.ask_host(HostRequest::Users(request))
    }
}
