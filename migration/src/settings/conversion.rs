// SPDX-License-Identifier: Apache-2.0
//! Turns the collected settings into Hind's records, and warns of each that Hind cannot use.

use std::collections::BTreeMap;
use std::io;

use hind_engine::journal::record::Record;
use hind_engine::management::stored;
use hind_engine::settings::ClusteredSettings;
use hind_model::address::settings::{self, DeletionPolicy};
use hind_model::ha::connector::Connector;
use hind_model::id::SettingId;
use hind_model::json::Json;

use super::address::AddressSettings;
use super::forwarding::{check_transformer, text};
use crate::{Options, Sink, Summary, mqtt};

/// Stores one kind of setting per call. Address settings come before diverts, and connectors before bridges.
pub(super) struct Conversion<'a> {
    /// The configuration, with the address settings and without the connectors that have been stored so far.
    settings: ClusteredSettings,
    connectors: Vec<Connector>,
    now: u64,
    next_id: &'a mut u64,
    sink: &'a mut dyn Sink,
    summary: &'a mut Summary,
}

impl<'a> Conversion<'a> {
    pub fn new(
        options: &Options,
        next_id: &'a mut u64,
        sink: &'a mut dyn Sink,
        summary: &'a mut Summary,
    ) -> Self {
        Self {
            settings: options.settings.clone(),
            connectors: Vec::new(),
            now: options.now,
            next_id,
            sink,
            summary,
        }
    }

    fn new_id(&mut self) -> SettingId {
        *self.next_id += 1;
        SettingId(*self.next_id - 1)
    }

    fn store(&mut self, plural: &'static str, record: Record) -> io::Result<()> {
        match self.summary.counts.last_mut() {
            Some((noun, count)) if *noun == plural => *count += 1,
            _ => self.summary.counts.push((plural, 1)),
        }
        self.sink.record(record)
    }

    fn warn(&mut self, warning: String) {
        self.summary.warnings.push(warning);
    }

    pub fn address_settings(&mut self, all: BTreeMap<String, AddressSettings>) -> io::Result<()> {
        for (pattern, mut members) in all {
            // Artemis registers the size of each such cache as a setting.
            if mqtt::is_packet_cache(&pattern, &self.settings.cluster.internal_prefix) {
                continue;
            }
            if self.settings.address_settings.admits(&pattern).is_err() {
                self.warn(misplaced_wildcard("address", &pattern));
                continue;
            }
            let id = self.new_id();
            let preserves_count = members.take_preserves_count();
            let converted = members.convert(id, &pattern, &mut self.summary.warnings);
            if let Some((record, settings)) = converted {
                let all = &mut self.settings.base.address_settings;
                all.put(&pattern, Some(settings));
                self.store("address settings", record)?;
                if let Some(value) = preserves_count {
                    let record = stored::preserves_count(self.new_id(), &pattern, value);
                    self.sink.record(record)?;
                }
            }
        }
        Ok(())
    }

    pub fn security_settings(&mut self, all: &BTreeMap<String, Vec<Json>>) -> io::Result<()> {
        for (pattern, lists) in all {
            if self.settings.security.admits(pattern).is_err() {
                self.warn(misplaced_wildcard("security", pattern));
                continue;
            }
            let record = stored::security(self.new_id(), pattern, lists.iter().map(Json::as_text));
            self.store("security settings", record)?;
        }
        Ok(())
    }

    /// Artemis also stores the diverts of broker.xml. Those that are still in the file are left to it.
    pub fn diverts(&mut self, all: &BTreeMap<String, Json>) -> io::Result<()> {
        for (name, json) in all {
            if self.settings.diverts.iter().any(|it| *it.name == **name) {
                continue;
            }
            let address = self.settings.lookup_name(text(json, "address"));
            let of_address =
                settings::AddressSettings::merged(self.settings.address_settings.all(&address));
            if of_address.config_delete_diverts == DeletionPolicy::Force {
                self.warn(format!(
                    "The divert {name:?} is not imported: it is not in broker.xml, and config-delete-diverts is FORCE."
                ));
                continue;
            }
            let id = self.new_id();
            match check_transformer(json).and_then(|()| stored::divert(id, json)) {
                Ok(record) => self.store("diverts", record)?,
                Err(why) => self.warn(format!(
                    "The divert {name:?} is not imported, so its messages stay on their address: {why:?}."
                )),
            }
        }
        Ok(())
    }

    pub fn connectors(&mut self, all: &BTreeMap<String, String>) -> io::Result<()> {
        for (name, url) in all {
            match stored::connector(self.new_id(), name, url) {
                Some((record, connector)) => {
                    self.connectors.push(connector);
                    self.store("connectors", record)?;
                }
                // The URL may contain a password.
                None => self.warn(format!(
                    "The connector {name:?} is not imported: its URL is not of the form tcp://HOST:PORT?NAME=VALUE."
                )),
            }
        }
        Ok(())
    }

    /// A reload stores the bridges that it adds from broker.xml. They remain the file's, and end when they leave it.
    pub fn bridges(&mut self, all: &BTreeMap<String, Json>) -> io::Result<()> {
        for (name, json) in all {
            let id = self.new_id();
            let cluster = &self.settings.cluster;
            let is_configured = cluster.bridges.iter().any(|it| *it.name == **name);
            if is_configured && json.get("configuration-managed") == Some(&Json::Flag(true)) {
                continue;
            }
            let convert = |()| stored::bridge(id, json, cluster, &self.connectors);
            match check_transformer(json).and_then(convert) {
                Ok(record) => self.store("bridges", record)?,
                Err(why) => self.warn(format!(
                    "The stored bridge {name:?} is not imported, so its messages stay on {:?}: {why:?}.",
                    text(json, "queue-name")
                )),
            }
        }
        Ok(())
    }

    pub fn groups(&mut self, all: &BTreeMap<String, String>) -> io::Result<()> {
        for (key, cluster_name) in all {
            let record = stored::group(self.new_id(), key, cluster_name, self.now);
            self.store("grouping decisions", record)?;
        }
        Ok(())
    }
}

fn misplaced_wildcard(kind: &str, pattern: &str) -> String {
    format!(
        "The {kind} settings of {pattern:?} are not imported: the wildcard for any words must be the last word of a match."
    )
}
