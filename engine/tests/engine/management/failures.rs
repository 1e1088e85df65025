// SPDX-License-Identifier: Apache-2.0
//! Every failed management request has a reason.

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::message::properties::Value;

use super::{Ask, request};
use crate::harness::broker::*;

#[test]
fn a_missing_parameter_is_reported_with_its_operation_and_number() {
    let mut broker = Broker::managed(Settings::default());
    broker.send(1, message("q", "one"), Some(Anycast));
    for (resource, operation, parameters, number, expected) in [
        ("broker", "deleteAddress", "[null]", 1, "a string"),
        ("broker", "listQueues", r#"["",1,null]"#, 3, "an integer"),
        ("queue.q", "removeMessage", "[null]", 1, "an integer"),
        ("address.q", "pause", "[null]", 1, "true or false"),
    ] {
        let reason = format!("invalid parameter {number}: expected {expected}, found null");
        assert_eq!(
            broker.manage(resource, &Ask::Operation(operation, parameters)),
            format!(r#"!["Cannot call {operation}: {reason}"]"#)
        );
    }
    assert_eq!(broker.count("q"), 1);
}

#[test]
fn a_request_without_operation_or_attribute_names_the_missing_properties() {
    let mut broker = Broker::managed(Settings::default());
    let mut empty = request("broker", &Ask::Attribute("Started"));
    empty.properties = empty.properties.without(&["_AMQ_Attribute"]).finish();
    broker.send(1, empty, None);
    let reply = broker.reply().expect("a reply");
    let succeeded = reply.properties.get("_AMQ_OperationSucceeded");
    assert_eq!(succeeded, Some(Value::Boolean(false)));
    let reason = String::from_utf8_lossy(reply.body.inline().expect("an inline body"));
    assert!(
        reason.contains("_AMQ_OperationName or _AMQ_Attribute"),
        "{reason}"
    );
}
