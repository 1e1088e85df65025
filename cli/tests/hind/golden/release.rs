// SPDX-License-Identifier: Apache-2.0
//! The data of three brokers of release 0.3.0, which holds all that level 3 added. They continue where they were killed.

use std::path::PathBuf;

use super::{check, free_ports, golden, instance, read};
use crate::program::Place;
use crate::run::Running;

fn release(name: &str) -> PathBuf {
    golden().join("release-0.3.0").join(name)
}

fn node(name: &str, port: u16, peer_port: u16, settings: &str) -> Place {
    let xml = read(&golden().join("cluster.xml")) + settings;
    let xml = xml.replace("@PEER_PORT@", &peer_port.to_string());
    instance(&release(name), &xml, port)
}

#[test]
fn the_brokers_of_release_0_3_0_continue_their_mirror_histories_router_and_sessions() {
    let [node_port, member_port, target_port] = free_ports();

    let target = instance(&release("mirror-target"), "", target_port);
    let _target = Running::start(&target, &[]);
    check(&release("mirror-target.json"), &target, target_port);

    let member = node("member", member_port, node_port, "");
    let _member = Running::start(&member, &[]);
    check(&release("member.json"), &member, member_port);

    let links = read(&golden().join("links.xml"));
    let links = links.replace("@TARGET_PORT@", &target_port.to_string());
    let source = node("node", node_port, member_port, &links);
    super::history::keep_histories(&source);
    let _source = Running::start(&source, &[]);
    check(&release("node.json"), &source, node_port);
    check(&release("caught-up.json"), &target, target_port);
}
