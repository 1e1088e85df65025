// SPDX-License-Identifier: Apache-2.0
//! The cluster whose growth is measured.

use hind_model::ha::NodeSettings;
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::connector::Connector;
use hind_model::settings::{ClusterSettings, Clustered};
use hind_model::site::SiteSettings;

use crate::simulator::hosts::{Broker, Configuration, Deployment};
use crate::simulator::settings::{SEGMENT, security};

/// Single brokers with default settings. The first lists the second, and all others list the first.
#[derive(Debug)]
pub struct Plain {
    pub nodes: usize,
}

fn connector(node: usize) -> Connector {
    let host = Broker { node, rank: 0 }.host();
    Connector {
        name: host.clone(),
        host,
        port: 61_616,
        parameters: Vec::new(),
    }
}

impl Deployment for Plain {
    fn sizes(&self) -> Vec<usize> {
        vec![1; self.nodes]
    }

    fn configuration(&mut self, broker: Broker) -> Configuration {
        let mut base = NodeSettings {
            address: Some(broker.address().into()),
            ..NodeSettings::default()
        };
        (base.engine.security_enabled, base.engine.security) = (true, security());
        base.journal.file_size = SEGMENT as u64;
        let connection = ClusterConnection {
            peers: Peers::Static {
                connectors: vec![connector(usize::from(broker.node == 0))],
                allow_direct_connections_only: false,
            },
            ..ClusterConnection::new("all".to_owned(), connector(broker.node))
        };
        let cluster = ClusterSettings {
            user: Some(ClusterUser {
                name: "member".to_owned(),
                password: "secret".to_owned(),
            }),
            connections: vec![connection],
            ..ClusterSettings::default()
        };
        Configuration {
            node: Clustered { base, cluster },
            sites: SiteSettings::default(),
        }
    }

    fn has_small_budgets(&self) -> bool {
        false
    }
}
