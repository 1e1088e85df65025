// SPDX-License-Identifier: Apache-2.0
//! What management has stored in the bindings journal: settings, diverts, bridges, connectors, groups, users and roles.

mod address;
mod conversion;
mod field;
mod forwarding;
mod user;

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use hind_model::json::Json;
use hind_model::value::core::{Cursor, DecodeError, read_java};

use crate::{Options, Sink, Summary};
use address::AddressSettings;
use conversion::Conversion;
pub(crate) use field::reason;
use field::{Field, simple};
pub use user::User;

const GROUP: u8 = 20;
const ADDRESS_BINARY: u8 = 25;
const SECURITY: u8 = 26;
const DIVERT: u8 = 27;
const BRIDGE: u8 = 28;
const USER: u8 = 47;
const ROLES: u8 = 48;
const KEY_VALUE: u8 = 50;
const CONNECTOR: u8 = 51;
const ADDRESS_JSON: u8 = 52;
/// Not types of Artemis: see [`oversized`].
const OVERSIZED_DIVERT: u8 = 0x80 | DIVERT;
const OVERSIZED_BRIDGE: u8 = 0x80 | BRIDGE;

/// The type that stands for a record whose size Artemis has overstated, if that happens to its type. Artemis cannot load such a
/// record, so it may be long out of effect: it is named, and not imported.
pub(crate) fn oversized(kind: u8) -> Option<u8> {
    match kind {
        DIVERT => Some(OVERSIZED_DIVERT),
        BRIDGE => Some(OVERSIZED_BRIDGE),
        _ => None,
    }
}

/// Whether [`Settings::read`] takes the records of this type in the bindings journal.
pub fn is_setting(kind: u8) -> bool {
    noun(kind).is_some()
}

fn noun(kind: u8) -> Option<&'static str> {
    Some(match kind {
        GROUP => "a grouping decision",
        ADDRESS_BINARY | ADDRESS_JSON => "address settings",
        SECURITY => "security settings",
        DIVERT | OVERSIZED_DIVERT => "a divert",
        BRIDGE | OVERSIZED_BRIDGE => "a bridge",
        USER => "a user",
        ROLES => "a user's roles",
        KEY_VALUE => "a key-value pair",
        CONNECTOR => "a connector",
        _ => return None,
    })
}

/// Collects the stored settings of a broker. A record replaces an earlier one of its kind and name.
#[derive(Default)]
pub struct Settings {
    addresses: BTreeMap<String, AddressSettings>,
    /// The comma-separated roles of each permission.
    security: BTreeMap<String, Vec<Json>>,
    diverts: BTreeMap<String, Json>,
    bridges: BTreeMap<String, Json>,
    /// The type and name of each [`oversized`] record.
    oversized: BTreeSet<(u8, String)>,
    /// The URL of each connector.
    connectors: BTreeMap<String, String>,
    /// The cluster name of each group's queue.
    groups: BTreeMap<String, String>,
    passwords: BTreeMap<String, String>,
    roles: BTreeMap<String, Vec<String>>,
    /// The number of key-value pairs in each map.
    maps: BTreeMap<String, u64>,
}

impl std::fmt::Debug for Settings {
    /// Leaves out the content, which includes passwords.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").finish_non_exhaustive()
    }
}

impl Settings {
    /// Takes a live record of the bindings journal, in the order of the journal.
    ///
    /// # Errors
    /// What is wrong with the record.
    pub fn read(&mut self, kind: u8, payload: &[u8]) -> Result<(), String> {
        let noun = noun(kind).ok_or_else(|| format!("a record of type {kind} is no setting"))?;
        let from = &mut Cursor::new(payload);
        let result = match kind {
            ADDRESS_JSON => self.read_address_json(from),
            _ => self.read_binary(kind, from).map_err(reason),
        };
        result.map_err(|why| format!("the record of {noun} is malformed: {why}"))
    }

    fn read_address_json(&mut self, from: &mut Cursor<'_>) -> Result<(), String> {
        let mut text = || simple(from).map_err(reason);
        let (pattern, json) = (text()?, text()?);
        let settings = AddressSettings::of_json(&json)?;
        self.addresses.insert(pattern, settings);
        Ok(())
    }

    fn read_binary(&mut self, kind: u8, from: &mut Cursor<'_>) -> Result<(), DecodeError> {
        let name = |json: &Json| forwarding::text(json, "name").to_owned();
        match kind {
            GROUP => {
                self.groups.insert(simple(from)?, simple(from)?);
            }
            ADDRESS_BINARY => {
                let pattern = simple(from)?;
                let settings = AddressSettings::of_binary(from)?;
                self.addresses.insert(pattern, settings);
            }
            SECURITY => {
                // `view` and `edit` were appended later.
                let (pattern, list) = (simple(from)?, ("", Field::Simple));
                let lists = field::members(from, &[list; 10], &[list; 2])?.into_iter();
                let lists = lists.map(|(_, roles)| roles).collect();
                self.security.insert(pattern, lists);
            }
            DIVERT => {
                let divert = forwarding::divert(from)?;
                self.diverts.insert(name(&divert), divert);
            }
            BRIDGE => {
                let bridge = forwarding::bridge(from)?;
                self.bridges.insert(name(&bridge), bridge);
            }
            OVERSIZED_DIVERT | OVERSIZED_BRIDGE => {
                let name = Field::Text.read(from)?.to_word();
                self.oversized.insert((kind, name));
            }
            USER => {
                self.passwords.insert(read_java(from)?, read_java(from)?);
            }
            ROLES => {
                let user = read_java(from)?;
                let roles = (0..from.count(4)?).map(|_| read_java(from));
                self.roles.insert(user, roles.collect::<Result<_, _>>()?);
            }
            CONNECTOR => {
                self.connectors.insert(read_java(from)?, read_java(from)?);
            }
            _ => *self.maps.entry(read_java(from)?).or_default() += 1,
        }
        Ok(())
    }

    /// Warns of those that neither broker.xml nor another record replaces.
    fn warn_of_oversized(&self, options: &Options, warnings: &mut Vec<String>) {
        let settings = &options.settings;
        for (kind, name) in &self.oversized {
            let (noun, stored, is_configured) = if *kind == OVERSIZED_DIVERT {
                let is_configured = settings.diverts.iter().any(|it| *it.name == **name);
                ("divert", &self.diverts, is_configured)
            } else {
                let is_configured = settings.cluster.bridges.iter().any(|it| *it.name == **name);
                ("bridge", &self.bridges, is_configured)
            };
            if !is_configured && !stored.contains_key(name) {
                warnings.push(format!(
                    "The {noun} {name:?} is not imported: Artemis has stored it with a wrong size, and loses it at a restart too. Create it again if you need it."
                ));
            }
        }
    }

    /// Stores the settings, after all queues, and lists the users in the summary. `next_id` is the lowest unused id.
    ///
    /// # Errors
    /// The sink fails.
    pub fn finish(
        mut self,
        options: &Options,
        next_id: &mut u64,
        sink: &mut dyn Sink,
        summary: &mut Summary,
    ) -> io::Result<()> {
        self.warn_of_oversized(options, &mut summary.warnings);
        for (name, password) in self.passwords {
            let roles = self.roles.remove(&name).unwrap_or_default();
            summary.users.push(User {
                name,
                password,
                roles,
            });
        }
        for (map, count) in self.maps {
            summary.warnings.push(format!(
                "The {count} cached targets of the connection router {map:?} are not imported. Its policy selects their targets anew."
            ));
        }
        let mut conversion = Conversion::new(options, next_id, sink, summary);
        conversion.address_settings(self.addresses)?;
        conversion.security_settings(&self.security)?;
        conversion.diverts(&self.diverts)?;
        conversion.connectors(&self.connectors)?;
        conversion.bridges(&self.bridges)?;
        conversion.groups(&self.groups)
    }
}
