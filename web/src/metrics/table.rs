// SPDX-License-Identifier: Apache-2.0
//! The values of one scrape, copied from the node, and their text.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::json::Json;
use hind_model::management::{Fault, Kind, Resource, Row};

use super::families::{self, Column};
use super::text::{Label, Text, push_labels};
use crate::bridges::BridgeState;
use crate::broker::Management;
use crate::broker_connections::{self, SiteState};
use crate::finding_counts::FindingCounts;

/// The size at which a piece of the text ends.
const PIECE: usize = 128 * 1024;
/// Stands for a missing value, in half the space of an `Option`.
const ABSENT: u64 = u64::MAX;
/// `enable-metrics` of the address settings.
const ENABLED: &str = "MetricsEnabled";

/// The values of the broker, its addresses, queues, bridges and broker connections.
#[derive(Debug, Default)]
pub(super) struct Table {
    sections: Vec<Section>,
    pub findings: FindingCounts,
}

/// The resources of one kind.
#[derive(Debug)]
struct Section {
    columns: &'static [Column],
    /// The escaped labels of each resource, in alphabetical order as Micrometer writes them.
    labels: Vec<Box<str>>,
    /// For each column, the value of each resource.
    values: Vec<Vec<u64>>,
}

impl Table {
    pub async fn collect(management: Management<'_>, broker: &str) -> Result<Self, Fault> {
        let mut own = Section::new(families::BROKER);
        let values = management
            .read(&Resource::broker(), &own.attributes(&[]))
            .await?;
        own.push(&[("broker", broker)], &values);

        let mut addresses = Section::new(families::ADDRESS);
        let attributes = addresses.attributes(&[ENABLED]);
        let visit = |row: Row| {
            if let [values @ .., Json::Flag(true)] = &row.values[..] {
                addresses.push(&[("address", &*row.name), ("broker", broker)], values);
            }
        };
        management
            .for_each(Kind::Address, &attributes, visit)
            .await?;

        let mut queues = Section::new(families::QUEUE);
        let attributes = queues.attributes(&["Address", ENABLED]);
        let visit = |row: Row| {
            if let [values @ .., Json::Text(address), Json::Flag(true)] = &row.values[..] {
                let labels = [
                    ("address", &**address),
                    ("broker", broker),
                    ("queue", &*row.name),
                ];
                queues.push(&labels, values);
            }
        };
        management.for_each(Kind::Queue, &attributes, visit).await?;
        let bridges = BridgeState::all(management).await?;
        let bridges = (!bridges.is_empty()).then(|| bridge_section(&bridges, broker));
        let sites = SiteState::all(management).await?;
        let streams = management
            .read(&Resource::broker(), &["StreamConsumerStates"])
            .await?;
        let sites = [
            stream_section(streams.first(), broker),
            site_section(&sites, broker),
            mirror_section(&sites, broker),
            policy_section(&sites, broker),
        ];
        Ok(Self {
            sections: [own, addresses, queues]
                .into_iter()
                .chain(bridges)
                .chain(sites.into_iter().filter(|it| !it.labels.is_empty()))
                .collect(),
            findings: FindingCounts::ask(management).await,
        })
    }
}

fn bridge_section(bridges: &[BridgeState], broker: &str) -> Section {
    let mut section = Section::new(families::BRIDGE);
    for bridge in bridges {
        let labels = [
            ("bridge", bridge.text("name")),
            ("broker", broker),
            (
                "cluster_connection",
                bridge.cluster_connection.as_deref().unwrap_or_default(),
            ),
            ("queue", bridge.text("queue")),
            ("target_node_id", bridge.text("nodeID")),
        ];
        let values = families::BRIDGE
            .iter()
            .map(|column| match column.attribute {
                "state" => Json::from(u64::from(bridge.is_up())),
                member => bridge.count(member).into(),
            });
        section.push(&labels, &Vec::from_iter(values));
    }
    section
}

fn stream_section(consumers: Option<&Json>, broker: &str) -> Section {
    let mut section = Section::new(families::STREAM_CONSUMER);
    for consumer in (0..).map_while(|at| consumers?.at(at)) {
        let text = |name| broker_connections::text(consumer, name);
        let value = |column: &Column| match consumer.get(column.attribute) {
            Some(Json::Flag(is_set)) => u64::from(*is_set).into(),
            other => other.cloned().unwrap_or(Json::Null),
        };
        let labels = [
            ("address", text("address")),
            ("broker", broker),
            ("consumer", text("consumer")),
        ];
        section.push(
            &labels,
            &Vec::from_iter(families::STREAM_CONSUMER.iter().map(value)),
        );
    }
    section
}

fn site_section(sites: &[SiteState], broker: &str) -> Section {
    let mut section = Section::new(families::SITE);
    for site in sites.iter().filter(|it| !it.is_accepted()) {
        let state = site.text("state");
        let values = [
            state == "connected",
            !matches!(state, "stopped" | "waiting for lock"),
        ];
        let labels = [("broker", broker), ("connection", site.text("name"))];
        section.push(&labels, &values.map(|it| u64::from(it).into()));
    }
    section
}

fn mirror_section(sites: &[SiteState], broker: &str) -> Section {
    let mut section = Section::new(families::MIRROR);
    for (site, mirror) in sites.iter().filter_map(|it| Some((it, it.mirror()?))) {
        let values = families::MIRROR
            .iter()
            .map(|it| broker_connections::count(mirror, it.attribute).into());
        let labels = [("broker", broker), ("connection", site.text("name"))];
        section.push(&labels, &Vec::from_iter(values));
    }
    section
}

/// An address policy and a queue policy may have one name, and a site may connect twice. Prometheus takes each series once.
fn policy_section(sites: &[SiteState], broker: &str) -> Section {
    let mut sums = BTreeMap::new();
    for site in sites {
        for policy in site.policies() {
            let label = |name| (name, broker_connections::text(policy, name));
            let labels = [
                ("broker", broker),
                ("connection", site.text("name")),
                label("direction"),
                label("group"),
                label("kind"),
                label("policy"),
            ];
            let sums = sums
                .entry(labels)
                .or_insert([0; families::SITE_POLICY.len()]);
            for (sum, column) in sums.iter_mut().zip(families::SITE_POLICY) {
                *sum += broker_connections::count(policy, column.attribute);
            }
        }
    }
    let mut section = Section::new(families::SITE_POLICY);
    for (labels, sums) in sums {
        section.push(&labels, &sums.map(Json::from));
    }
    section
}

impl Section {
    fn new(columns: &'static [Column]) -> Self {
        Self {
            columns,
            labels: Vec::new(),
            values: vec![Vec::new(); columns.len()],
        }
    }

    fn attributes(&self, further: &[&'static str]) -> Vec<&'static str> {
        let own = self.columns.iter().map(|column| column.attribute);
        own.chain(further.iter().copied()).collect()
    }

    fn push(&mut self, labels: &[Label<'_>], values: &[Json]) {
        let length = labels
            .iter()
            .map(|(name, value)| name.len() + value.len() + 4);
        let mut escaped = String::with_capacity(length.sum::<usize>() - 1);
        push_labels(&mut escaped, labels);
        self.labels.push(escaped.into());
        for (column, value) in self.values.iter_mut().zip(values) {
            let number = value.as_number().and_then(|it| u64::try_from(it).ok());
            column.push(number.unwrap_or(ABSENT));
        }
    }

    /// Writes a column from the resource `first` on. Returns where to continue if the piece is full before its end.
    fn write(&self, index: usize, first: usize, text: &mut Text) -> Option<usize> {
        let column = &self.columns[index];
        if first == 0 && (index == 0 || self.columns[index - 1].name != column.name) {
            text.family(column.name, column.help);
        }
        let is_duration = column.is_duration();
        let start = format!("{}{{", column.name);
        let end = format!("{}}} ", column.label);
        // Most samples of a large broker are zero.
        let zero = format!("{end}0\n");
        let samples = self.labels.iter().zip(&self.values[index]).enumerate();
        for (row, (labels, &value)) in samples.skip(first) {
            if value == ABSENT {
                continue;
            }
            text.out.push_str(&start);
            text.out.push_str(labels);
            match value {
                0 => text.out.push_str(&zero),
                _ if is_duration => text.push(format_args!("{end}{}\n", value as f64 / 1000.0)),
                _ => text.push(format_args!("{end}{value}\n")),
            }
            if text.out.len() >= PIECE {
                return Some(row + 1);
            }
        }
        None
    }
}

/// The rest of a long `/metrics` response, in pieces of about 128 KiB that are written on demand.
#[derive(Clone, Debug)]
pub struct Remainder {
    /// `None` after the last piece.
    table: Option<Arc<Table>>,
    text: Text,
    section: usize,
    column: usize,
    row: usize,
}

/// Continues `text` with the table: the first piece, and the rest if there is one.
pub(super) fn begin(table: Arc<Table>, text: Text) -> (Bytes, Option<Remainder>) {
    let mut remainder = Remainder {
        table: Some(table),
        text,
        section: 0,
        column: 0,
        row: 0,
    };
    let first = remainder.next().unwrap_or_default();
    (first, remainder.table.is_some().then_some(remainder))
}

impl Iterator for Remainder {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let table = self.table.take()?;
        self.text.out.reserve(PIECE + 1024);
        while let Some(section) = table.sections.get(self.section) {
            if let Some(row) = section.write(self.column, self.row, &mut self.text) {
                (self.row, self.table) = (row, Some(table));
                return Some(self.text.take());
            }
            (self.row, self.column) = (0, (self.column + 1) % section.columns.len());
            self.section += usize::from(self.column == 0);
        }
        self.text.end();
        Some(self.text.take())
    }
}
