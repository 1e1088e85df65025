// SPDX-License-Identifier: Apache-2.0
//! Configuration drift: how what is in force differs from the files, and from the other brokers of the pair. See
//! `docs/guides/configuration-drift.md`.

mod change;
mod files;
mod hidden;
mod report;
mod values;
mod xml;

use std::sync::Arc;

use hind_model::json::Json;

use super::handler::{Handler, operation};
use super::host::HostRequest;
use super::operation::{Call, Outcome};
use super::pending_reply::Content;
use super::runtime_settings::{SettingKey, remove_row, remove_setting};
use crate::failure::Failure;
use crate::journal::record::{RowKey, SettingKind};

pub(super) use change::{BRIDGE, CONNECTOR, element_of};
pub use files::{FileError, FileReport, PeerFiles, SharedFiles, Values, differing};
pub(super) use values::summary;
pub use values::{HIDDEN, is_secret};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("explainConfiguration", |call, (), _| {
        if call.management.drift.files.is_some() {
            call.ask_host(HostRequest::ExamineFiles)?;
        }
        call.later = Some(Content::List(Box::<report::Comparison>::default()));
        Ok(Json::Null)
    }),
    operation("removeSavedChange", |call, (), with| {
        call.remove_saved(&with.name(0)?, &with.name(1)?)
    }),
];

/// What management knows about the files. It is volatile.
#[derive(Debug, Default)]
pub(crate) struct Drift {
    /// `None` for an embedded broker.
    pub files: Option<Arc<FileReport>>,
    pub peers: Vec<PeerFiles>,
    /// The reloaded edits that a saved match has hidden.
    hidden: Vec<hidden::HiddenEdit>,
}

impl Drift {
    pub(super) fn is_paired(&self) -> bool {
        self.files.as_ref().is_some_and(|it| it.is_paired)
    }
}

impl Call<'_, '_> {
    /// Unlike `destroyDivert` and `destroyBridge`, it leaves a configured resource of that name running.
    fn remove_saved(&mut self, kind: &str, name: &str) -> Outcome {
        let (router, from, turn) = (&mut self.router, self.from, &mut *self.turn);
        let kinds = [
            SettingKind::Address,
            SettingKind::Security,
            SettingKind::Divert,
        ];
        let setting = kinds.into_iter().find(|it| element_of(*it) == kind);
        let was_saved = match (setting, kind) {
            (Some(kind), _) => remove_setting(
                router,
                self.deployment,
                from,
                SettingKey { kind, name },
                turn,
            ),
            (None, BRIDGE) => remove_row(router, from, RowKey::Bridge(name), turn),
            (None, CONNECTOR) => remove_row(router, from, RowKey::Connector(name), turn),
            _ => {
                return Err(Failure::new(format!(
                    "Unknown kind {kind}: expected address-setting, security-setting, divert, bridge or connector"
                )));
            }
        };
        if !was_saved {
            return Err(Failure::new(format!(
                "No {kind} {name} is saved; `hind config diff` lists the saved changes"
            )));
        }
        let files = router.store.state().configured();
        if setting == Some(SettingKind::Divert) && files.diverts.iter().all(|it| *it.name != *name)
        {
            router.own.diverts.destroy(name);
            router.follow_notification_diverts(turn);
        } else if kind == BRIDGE && files.cluster.bridges.iter().all(|it| *it.name != *name) {
            self.bridges.undeploy(router, name, turn);
        }
        Ok(Json::Null)
    }
}
