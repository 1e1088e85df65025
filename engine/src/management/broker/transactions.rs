// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that list prepared XA branches and end them heuristically.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE;
use hind_model::id::Xid;
use hind_model::json::Json;
use hind_model::message::{Kind, Message};
use hind_model::time::date;

use crate::clients::reading::BodyAccess;
use crate::journal::record::Heuristic;
use crate::management::handler::{Handler, operation};
use crate::management::html::escaped;
use crate::management::message::to_map;
use crate::management::operation::{Call, Outcome};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    operation("listPreparedTransactions", |call, (), _| {
        let waiting = call.branches(None).into_iter();
        let lines = waiting.map(|(xid, at)| format!("{} base64: {} {xid}", date(at), name(&xid)));
        Ok(lines.collect::<Vec<_>>().into())
    }),
    operation("listPreparedTransactionDetailsAsJSON", |call, (), _| {
        let details = call.details(&call.body_access()?);
        // Artemis returns an empty text rather than an empty list.
        Ok(match details.is_empty() {
            true => "".into(),
            false => Json::List(details).to_string().into(),
        })
    }),
    operation("listPreparedTransactionDetailsAsHTML", |call, (), _| {
        let tables: Vec<String> = call
            .details(&call.body_access()?)
            .iter()
            .map(details_as_html)
            .collect();
        let tables = match tables.is_empty() {
            true => "<p>No entry.</p>".to_owned(),
            false => tables.concat(),
        };
        Ok(format!("<h3>*** Prepared Transaction Details ***</h3>{tables}").into())
    }),
    operation("listHeuristicCommittedTransactions", |call, (), _| {
        Ok(call.names(Some(Heuristic::Committed)))
    }),
    operation("listHeuristicRolledBackTransactions", |call, (), _| {
        Ok(call.names(Some(Heuristic::RolledBack)))
    }),
    operation("commitPreparedTransaction", |call, (), with| {
        call.end_branch(with.text(0), Heuristic::Committed)
    }),
    operation("rollbackPreparedTransaction", |call, (), with| {
        call.end_branch(with.text(0), Heuristic::RolledBack)
    }),
];

/// The XID as Artemis's operators name it: branch qualifier, global id and format in URL-safe base 64.
pub(in crate::management) fn name(xid: &Xid) -> String {
    // Artemis takes the remainder by 255, not by 256.
    let format = (0..4).map(|place| ((xid.format >> (8 * place)) % 0xff).to_le_bytes()[0]);
    let parts = xid.branch.iter().chain(&xid.global).copied();
    let bytes: Vec<u8> = parts.chain(format).collect();
    URL_SAFE.encode(&bytes)
}

/// A message that a prepared branch acknowledges or sends, as Artemis's `CoreTransactionDetail` shows it.
fn detail(access: &BodyAccess, operation: &str, message: &Message) -> Json {
    let kind = match message.kind {
        Kind::Default => "Default",
        Kind::Object => "ObjectMessage",
        Kind::Text => "TextMessage",
        Kind::Bytes => "ByteMessage",
        Kind::Map => "MapMessage",
        Kind::Stream => "StreamMessage",
    };
    Json::object([
        ("message_operation_type", operation.into()),
        ("message_type", kind.into()),
        ("message_properties", to_map(access, message, Some(256))),
    ])
}

/// One branch of `listPreparedTransactionDetailsAsJSON` as a table. As in Artemis, values are shown as JSON.
fn details_as_html(branch: &Json) -> String {
    let shown =
        |of: &Json, name| escaped(&of.get(name).unwrap_or(&Json::Null).to_string()).to_string();
    let messages = match branch.get("tx_related_messages") {
        Some(Json::List(messages)) => messages.as_slice(),
        _ => &[],
    };
    let messages = messages.iter().map(|message| {
        let properties = match message.get("message_properties") {
            Some(Json::Object(properties)) => properties.as_slice(),
            _ => &[],
        };
        let properties = properties
            .iter()
            .map(|(name, value)| format!("{name}={value}, "));
        format!(
            "<tr><th>operation_type</th><td>{}</td><th>message_type</th><td>{}</td></tr>\
             <tr><th>properties</th><td colspan=\"3\">{}</td></tr>",
            shown(message, "message_operation_type"),
            shown(message, "message_type"),
            escaped(&properties.collect::<Vec<_>>().concat()),
        )
    });
    format!(
        "<table border=\"1\"><tr><th>creation_time</th><td>{}</td><th>xid_as_base_64</th><td colspan=\"3\">{}</td></tr>\
         <tr><th>xid_format_id</th><td>{}</td><th>xid_global_txid</th><td>{}</td><th>xid_branch_qual</th><td>{}</td></tr>\
         <tr><th colspan=\"6\">Message List</th></tr><tr><td colspan=\"6\">\
         <table border=\"1\" cellspacing=\"0\" cellpadding=\"0\">{}</table></td></tr></table><br>",
        shown(branch, "creation_time"),
        shown(branch, "xid_as_base64"),
        shown(branch, "xid_format_id"),
        shown(branch, "xid_global_txid"),
        shown(branch, "xid_branch_qual"),
        messages.collect::<Vec<_>>().concat(),
    )
}

impl Call<'_, '_> {
    /// The branches with this heuristic outcome (`None`: in doubt), each with the time at which it was prepared.
    fn branches(&self, ended: Option<Heuristic>) -> Vec<(Xid, u64)> {
        let branches = self.router.store.prepared().of_clients();
        let branches = branches.filter(|(record, _)| record.heuristic == ended);
        branches
            .map(|(record, _)| (record.xid.clone(), record.at))
            .collect()
    }

    fn names(&self, ended: Option<Heuristic>) -> Json {
        let branches = self.branches(ended).into_iter();
        branches
            .map(|(xid, _)| name(&xid))
            .collect::<Vec<_>>()
            .into()
    }

    fn details(&self, access: &BodyAccess) -> Vec<Json> {
        let prepared = self.router.store.prepared();
        let branches = prepared.of_clients();
        let waiting = branches.filter(|(record, _)| record.heuristic.is_none());
        let details = waiting.map(|(record, _)| {
            let contents = || prepared.contents(record.id);
            let acknowledged = contents().flat_map(|(part, _)| &part.acknowledged);
            let taken = acknowledged.filter_map(|(queue, id)| {
                let entry = self.router.store.queue(*queue)?.entry(*id)?;
                Some(detail(access, "(-) receive", &entry.message))
            });
            let sent = contents().flat_map(|(_, part)| part.messages());
            let messages = taken.chain(sent.map(|it| detail(access, "(+) send", it)));
            let text = |bytes: &[u8]| Json::from(&*String::from_utf8_lossy(bytes));
            Json::object([
                ("creation_time", date(record.at).into()),
                ("xid_as_base64", name(&record.xid).into()),
                ("xid_format_id", record.xid.format.into()),
                ("xid_global_txid", text(&record.xid.global)),
                ("xid_branch_qual", text(&record.xid.branch)),
                ("tx_related_messages", Json::List(messages.collect())),
            ])
        });
        details.collect()
    }

    /// Ends a branch heuristically. Returns false if no branch of that name is in doubt.
    fn end_branch(&mut self, asked: Option<&str>, how: Heuristic) -> Outcome {
        let waiting = self.branches(None).into_iter().map(|(xid, _)| xid);
        let found = waiting
            .into_iter()
            .find(|xid| Some(name(xid).as_str()) == asked);
        let ended = found.map(|xid| {
            self.transactions.end_branch_heuristically(
                &mut self.router,
                Some(self.from),
                &xid,
                how,
                self.turn,
            )
        });
        Ok(ended.is_some_and(|ended| ended.is_ok()).into())
    }
}
