// SPDX-License-Identifier: Apache-2.0
//! Each node of a cluster has a mirror, and the site is lost when only one of them has carried its part of a send.

use hind_model::message::properties::{DUPLICATE_ID, Value};

use super::*;
use crate::cluster::nodes::{CLIENT, Nodes, durable_queue};

/// The address `news` has a queue on each of these nodes. Returns how many messages the target of `carried` has on its queue, when a
/// producer has sent one to node 0 and has repeated it at that target.
fn copies_after_repetition(subscribed: &[usize], carried: usize) -> Option<usize> {
    let mut nodes = Nodes::start(2);
    for node in 0..2 {
        nodes[node].sites = sites(mirror());
        nodes.restart(node);
        nodes.rejoin(node);
    }
    for &node in subscribed {
        let queue = durable_queue("news", &format!("q{node}"), Multicast);
        nodes[node].add_queue(CLIENT, queue);
    }
    nodes.exchange();
    let sent = with_property(message("news", "a"), DUPLICATE_ID, Value::Text("once"));
    nodes[0].send(CLIENT, sent.clone(), Some(Multicast));
    nodes.exchange();

    let source = nodes[carried].cluster_node_id();
    let events = nodes[carried].take(&queue_name("dr"), |_| true);
    let mut target = site(9, &Default::default(), None);
    target.apply_events(&Vec::from_iter(
        events.iter().map(|it| arriving(it, &source)),
    ));
    let queue = format!("q{carried}");
    assert_eq!(target.queue_len(&queue), Some(1));
    target.send(1, sent, Some(Multicast));
    target.queue_len(&queue)
}

#[test]
fn the_target_discards_the_repetition_of_a_send_that_stayed_on_one_node() {
    assert_eq!(copies_after_repetition(&[0], 0), Some(1));
}

#[test]
fn no_target_discards_the_repetition_of_a_send_with_a_part_on_another_node() {
    let copies = [0, 1].map(|carried| copies_after_repetition(&[0, 1], carried));
    assert_eq!(copies, [Some(2); 2]);
}
