// SPDX-License-Identifier: Apache-2.0
//! One resource that management has changed, beside what the loaded files have for it.

use std::sync::Arc;

use hind_model::json::Json;
use hind_model::settings::{BridgeDeployment, DivertDeployment, QueueDeployment};

use super::values::{differences, of_bridge, of_connector, of_divert, of_queue};
use crate::journal::record::{Row, SettingKind, SettingRecord};
use crate::management::broker::{bridges, values_of};
use crate::management::operation::Look;
use crate::settings::divert_json;
use crate::store::Store;

pub(super) const SECURITY: &str = "security-setting";
pub(super) const ADDRESS: &str = "address-setting";
pub(super) const DIVERT: &str = "divert";
pub(in crate::management) const BRIDGE: &str = "bridge";
pub(in crate::management) const CONNECTOR: &str = "connector";

/// The element of broker.xml for a kind of setting.
pub(in crate::management) const fn element_of(kind: SettingKind) -> &'static str {
    match kind {
        SettingKind::Address => ADDRESS,
        SettingKind::Security => SECURITY,
        SettingKind::Divert => DIVERT,
    }
}

pub(super) struct Change {
    pub kind: &'static str,
    pub name: Arc<str>,
    /// Its values in the files and those from management; `null` where it does not exist.
    file: Json,
    pub values: Json,
    is_saved: bool,
}

impl Change {
    pub fn of_setting(store: &Store, record: &SettingRecord) -> Self {
        let (files, name) = (store.state().configured(), Arc::clone(&record.name));
        let (file, values) = match record.kind {
            SettingKind::Divert => (
                files
                    .diverts
                    .iter()
                    .find(|it| it.name == name)
                    .map(of_divert)
                    .into(),
                divert_json::parse(&record.text)
                    .ok()
                    .as_ref()
                    .map(of_divert)
                    .into(),
            ),
            kind => (
                values_of(files, kind, &name),
                values_of(store.settings(), kind, &name),
            ),
        };
        Self {
            kind: element_of(record.kind),
            name,
            file,
            values,
            is_saved: true,
        }
    }

    pub fn of_row(store: &Store, row: &Row) -> Option<Self> {
        let cluster = &store.state().configured().cluster;
        let (kind, name, file, values) = match row {
            Row::Connector { connector, .. } => {
                let file = cluster
                    .connectors
                    .iter()
                    .find(|it| it.name == connector.name);
                (
                    CONNECTOR,
                    connector.name.as_str(),
                    file.map(of_connector),
                    Some(of_connector(connector)),
                )
            }
            Row::Bridge { name, json } => {
                let file = cluster.bridges.iter().find(|it| it.name == *name);
                let saved = Json::parse(json)
                    .and_then(|it| bridges::parse(store, &it))
                    .ok();
                let [file, saved] =
                    [file, saved.as_ref()].map(|it| it.map(|it| of_bridge(it, cluster)));
                (BRIDGE, &**name, file, saved)
            }
            _ => return None,
        };
        Some(Self {
            kind,
            name: name.into(),
            file: file.into(),
            values: values.into(),
            is_saved: true,
        })
    }

    pub fn of_configured_divert(look: Look<'_, ()>, file: &DivertDeployment) -> Option<Self> {
        let running = look.router.own.diverts.named(&file.name);
        Self::unsaved(
            DIVERT,
            &file.name,
            of_divert(file),
            running.map(|it| of_divert(&it.deployment)),
        )
    }

    pub fn of_configured_bridge(look: Look<'_, ()>, file: &BridgeDeployment) -> Option<Self> {
        let cluster = &look.store.settings().cluster;
        let running = look.bridges.configured().find(|it| it.2.name == file.name);
        Self::unsaved(
            BRIDGE,
            &file.name,
            of_bridge(file, cluster),
            running.map(|it| of_bridge(it.2, cluster)),
        )
    }

    pub fn of_configured_queue(store: &Store, file: &QueueDeployment) -> Option<Self> {
        let running = store
            .queues()
            .named(&file.name)
            .map(|it| of_queue(&it.record().filter, it.options()));
        Self::unsaved(
            "queue",
            &file.name,
            of_queue(&file.filter, &file.options),
            running,
        )
    }

    fn unsaved(
        kind: &'static str,
        name: &Arc<str>,
        file: Json,
        values: Option<Json>,
    ) -> Option<Self> {
        let (name, values) = (Arc::clone(name), Json::from(values));
        (file != values).then_some(Self {
            kind,
            name,
            file,
            values,
            is_saved: false,
        })
    }

    /// A word for how it relates to the files, and a sentence.
    pub fn state(&self) -> (&'static str, &'static str) {
        match (self.is_saved, &self.file, &self.values) {
            (false, _, Json::Null) => (
                "missing",
                "It is in the files, but was deleted or is not deployed. A reload deploys it.",
            ),
            (false, ..) => (
                "changed",
                "It was changed at run time. A reload or restart undoes that.",
            ),
            (true, _, Json::Null) => (
                "invalid",
                "It is saved, but cannot be deployed again; its connector may be gone.",
            ),
            (true, Json::Null, _) => ("added", "It is saved, and is not in the files."),
            (true, file, values) if differences(file, values).next().is_none() => (
                "same",
                "It is saved with the values of the files, and can be dropped.",
            ),
            _ if matches!(self.kind, DIVERT | BRIDGE) => {
                ("ignored", "It is saved, but the files win.")
            }
            _ => ("overrides", "It is saved, and wins over the files."),
        }
    }

    pub fn to_json(&self) -> Json {
        let (state, text) = self.state();
        let all = differences(&self.file, &self.values).filter(|_| self.values != Json::Null);
        let all = all.map(|(name, file, value)| {
            Json::object([
                ("name", name.into()),
                ("file", file.into()),
                ("runTime", value.into()),
            ])
        });
        Json::object([
            ("kind", self.kind.into()),
            ("name", (&self.name).into()),
            ("state", state.into()),
            ("text", text.into()),
            ("saved", self.is_saved.into()),
            ("differences", Json::List(all.collect())),
        ])
    }
}
