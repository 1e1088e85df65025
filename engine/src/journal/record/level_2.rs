// SPDX-License-Identifier: Apache-2.0
//! The forms in which format level 2 stores the records that level 3 gives kinds of their own. FORMAT.md, "Forms of level 2".
//!
//! Level 2 had to stay readable for level 1, so it stores a cluster entry as an unreadable security setting, a remote binding
//! as a message without an address, and a part of a large commit as an XA branch. No other module knows these forms: every
//! decoded record passes through [`read`], and [`form_of`] is written while the peer may be of level 1 or 2.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{MessageId, QueueId, Xid};
use hind_model::json::Json;
use hind_model::message::{Kind, Message, Properties, PropertiesBuilder, Value};

use super::{
    ClusterEntry, CommitPart, CommitPartRecord, MessageRecord, PreparedRecord, Record,
    RemoteBindingRecord, Row, SettingKind, SettingRecord, Table,
};
use crate::journal::layout::Reader;

#[cfg(test)]
mod tests;

/// The format of a part's XID: `HIND` in ASCII.
const XID_FORMAT: i32 = 0x4849_4e44;
/// The length of its global id: longer than XA allows, so that no client's branch has such an id.
const GLOBAL_LENGTH: usize = Xid::PART_MAX + 1;
/// How many bytes of the global id hold the number of the commit.
const COMMIT_LENGTH: usize = 16;

// The properties of a binding's message.
const ADDRESS: &str = "_AMQ_Address";
const DISTANCE: &str = "_AMQ_Distance";
const CLUSTER_NAME: &str = "_AMQ_ClusterName";
const ROUTING_NAME: &str = "_AMQ_RoutingName";
const FILTER: &str = "_AMQ_FilterString";
const REMOTE_ID: &str = "_AMQ_Binding_ID";
const ANYCAST: &str = "_HIND_Anycast";
const LIFETIME: &str = "_HIND_Lifetime";
const MEMBER: &str = "member";

/// The record that a decoded one stands for; any other record is returned as it is. `None` for a malformed cluster entry.
#[inline]
pub(super) fn read(record: Record) -> Option<Record> {
    let meant = match &record {
        Record::Message(it) if it.routes.is_empty() && it.message.address.is_empty() => {
            Some(read_binding(&it.message))
        }
        Record::Setting(it) => match split_entry(it) {
            Some((table, key, time, value)) => {
                let row = Row::parse(table, key, &value)?;
                Some(Record::ClusterEntry(ClusterEntry::new(it.id, time, row)))
            }
            None => None,
        },
        Record::Prepared(it) => read_part(it),
        _ => None,
    };
    Some(meant.unwrap_or(record))
}

/// How level 2 stores a record of level 3; `None` if it cannot.
pub(crate) fn form_of(record: &Record) -> Option<Record> {
    Some(match record {
        Record::ClusterEntry(entry) if Table::OF_LEVEL_2.contains(&entry.table()) => {
            Record::Setting(setting_of(entry))
        }
        Record::RemoteBinding(binding) => message_of(binding.id, properties_of(binding)),
        Record::RemoteBindingRemoved(id) => message_of(*id, Properties::default()),
        Record::CommitPart(part) => Record::Prepared(branch_of(part)),
        _ => return None,
    })
}

/// What precedes the key of an entry in the name of its setting.
const fn prefix(table: Table) -> &'static str {
    match table {
        Table::Groups => "\0group\0",
        Table::Deletions => "\0deleted\0",
        Table::ScaleDowns => "\0scale-down\0",
        Table::Connectors => "\0connector\0",
        Table::Bridges => "\0bridge\0",
        _ => panic!("level 2 has no such table"),
    }
}

/// A cluster entry as a setting.
pub(crate) fn setting_of(entry: &ClusterEntry) -> SettingRecord {
    let (key, value) = entry.texts();
    let text = match entry.table() {
        Table::Connectors | Table::Bridges => Json::from(&*value).to_string(),
        _ => format!("@{} {value}", entry.time),
    };
    SettingRecord {
        id: entry.id,
        kind: SettingKind::Security,
        name: [prefix(entry.table()), &key].concat().into(),
        text: text.into(),
    }
}

/// The table, key, time and value of an entry. `None` for a setting that an operator has made, whose text is a JSON object.
fn split_entry(setting: &SettingRecord) -> Option<(Table, &str, u64, String)> {
    let mut tables = Table::OF_LEVEL_2.into_iter();
    let (table, key) = tables.find_map(|it| Some((it, setting.name.strip_prefix(prefix(it))?)))?;
    let (time, value) = match table {
        Table::Connectors | Table::Bridges => {
            (0, Json::parse(&setting.text).ok()?.as_text()?.into())
        }
        _ => {
            let (time, value) = setting.text.strip_prefix('@')?.split_once(' ')?;
            (time.parse().ok()?, value.into())
        }
    };
    Some((table, key, time, value))
}

fn message_of(id: QueueId, properties: Properties) -> Record {
    let mut message = Message::new(Arc::default(), Kind::Default, Bytes::new());
    message.id = MessageId(id.0);
    message.properties = properties;
    Record::Message(MessageRecord {
        message: message.into(),
        routes: Default::default(),
    })
}

/// In the order of level 2, which stores a binding again if its bytes differ.
fn properties_of(binding: &RemoteBindingRecord) -> Properties {
    let mut properties = PropertiesBuilder::default();
    properties.push(ADDRESS, Value::Text(&binding.address));
    let distance = i32::try_from(binding.distance).unwrap_or(i32::MAX);
    properties.push(DISTANCE, Value::Int(distance));
    properties.push(CLUSTER_NAME, Value::Text(&binding.cluster_name));
    properties.push(ROUTING_NAME, Value::Text(&binding.routing_name));
    if !binding.filter.is_empty() {
        properties.push(FILTER, Value::Text(&binding.filter));
    }
    properties.push(REMOTE_ID, Value::Long(binding.remote_id.cast_signed()));
    if let Some(routing) = binding.routing {
        properties.push(ANYCAST, Value::Boolean(routing == RoutingType::Anycast));
    }
    if binding.is_durable {
        properties.push(LIFETIME, Value::Byte(0));
    }
    properties.push(MEMBER, Value::Text(&binding.member));
    properties.finish()
}

/// A message without the properties of a binding removes the binding.
fn read_binding(message: &Message) -> Record {
    let (id, properties) = (QueueId(message.id.0), &message.properties);
    let text = |name| properties.text(name).map(Arc::from);
    let number = |name| properties.get(name)?.as_integer();
    let binding = || {
        Some(RemoteBindingRecord {
            id,
            remote_id: number(REMOTE_ID)?.cast_unsigned(),
            distance: u32::try_from(number(DISTANCE)?).ok()?,
            routing: match properties.get(ANYCAST) {
                Some(Value::Boolean(true)) => Some(RoutingType::Anycast),
                Some(Value::Boolean(false)) => Some(RoutingType::Multicast),
                _ => None,
            },
            is_durable: number(LIFETIME) == Some(0),
            member: text(MEMBER)?,
            address: text(ADDRESS)?,
            cluster_name: text(CLUSTER_NAME)?,
            routing_name: text(ROUTING_NAME)?,
            filter: text(FILTER).unwrap_or_default(),
            precedence: 0,
        })
    };
    binding().map_or(Record::RemoteBindingRemoved(id), Record::RemoteBinding)
}

/// A part as an XA branch in doubt.
pub(crate) fn branch_of(record: &CommitPartRecord) -> PreparedRecord {
    let mut global = Vec::with_capacity(GLOBAL_LENGTH);
    record.part.encode(&mut global);
    let branch = global.split_off(COMMIT_LENGTH);
    global.resize(GLOBAL_LENGTH, 0);
    PreparedRecord {
        id: record.id,
        xid: Xid {
            format: XID_FORMAT,
            global: global.into(),
            branch: branch.into(),
        },
        at: record.at,
        heuristic: None,
        acknowledged: record.acknowledged.clone(),
    }
}

/// `None` for a client's branch.
fn read_part(branch: &PreparedRecord) -> Option<Record> {
    let xid = &branch.xid;
    if xid.format != XID_FORMAT || xid.global.len() != GLOBAL_LENGTH {
        return None;
    }
    if branch.heuristic.is_some() {
        // Level 1 lists parts as branches in doubt, and an operator has ended this one there.
        return Some(Record::PreparedEnded(branch.id));
    }
    let place = [&xid.global[..COMMIT_LENGTH], &xid.branch].concat();
    Some(Record::CommitPart(Box::new(CommitPartRecord {
        id: branch.id,
        part: CommitPart::decode(&mut Reader(&place))?,
        at: branch.at,
        acknowledged: branch.acknowledged.clone(),
    })))
}
