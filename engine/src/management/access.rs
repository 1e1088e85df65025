// SPDX-License-Identifier: Apache-2.0
//! What a call needs besides the `view` or `edit` permission on its own method: that on its counterpart in Artemis, and access to
//! the messages if it is a [`Reading`].

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId};
use hind_model::json::Json;
use hind_model::management::reading::{self, Reading};

use super::broker::READ_LOG;
use super::operation::Call;
use crate::clients::reading::{BodyAccess, Request, Rules};
use crate::failure::Failure;
use crate::keys::SessionKey;
use crate::routing::Router;
use crate::store::Store;

/// Sends the notification of a denied permission.
pub(super) fn report_denial(store: &mut Store, refusal: &Refusal) {
    if let Refusal::NotAuthorized {
        user,
        permission,
        address,
        ..
    } = refusal
    {
        store.note_denied(Arc::clone(user), *permission, address);
    }
}

/// Takes the properties and log lines that the caller may not read out of an explanation.
pub(super) fn conceal_findings(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    result: &mut Json,
) {
    Rules::apply(
        router.store,
        router.clients,
        SessionKey::new(from, session),
        |rules| {
            reading::conceal_findings(result, |queue| !rules.on_browse(queue).0.is_granted);
            if !rules.grants("broker", READ_LOG) {
                reading::conceal_log(result);
            }
        },
    );
}

impl Call<'_, '_> {
    pub(super) fn caller(&self) -> SessionKey {
        SessionKey::new(self.from, self.session)
    }

    /// Checks a call whose own method the caller may use. `resource` is a part of the permission's address, such as
    /// `queue.orders`.
    pub(super) fn check_related(
        &mut self,
        resource: &str,
        method: &str,
        arguments: &[Json],
    ) -> Result<(), Refusal> {
        self.bodies = None;
        let caller = self.caller();
        let (store, clients) = (&mut *self.router.store, &mut *self.router.clients);
        let check = |rules: &Rules<'_>| rules.check_counterpart(resource, method);
        Rules::apply(store, clients, caller, check).unwrap_or(Ok(()))?;
        if let Some(reading) = Reading::of(method, arguments) {
            let request = Request::Management {
                resource,
                method,
                reading,
            };
            self.bodies = Some(clients.may_read(store, caller, request)?);
        }
        Ok(())
    }

    /// The access that [`Call::check_related`] has granted.
    ///
    /// # Errors
    /// `members.txt` does not declare that the method shows messages.
    pub(super) fn body_access(&self) -> Result<BodyAccess, Failure> {
        let why = "The operation is not declared to show messages, so its access was not checked";
        self.bodies.clone().ok_or_else(|| Failure::new(why))
    }
}
