// SPDX-License-Identifier: Apache-2.0
//! Responses that differ for clients before Artemis 2.

use hind_core::codec::packet::queue::QueueQuery;
use hind_core::codec::{Packet, Version};
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Command;
use hind_model::event::{Answer, Event, QueueFacts};

use crate::driver::{Driver, Mode, SESSION, create_session};

fn subscription(exists: bool) -> QueueFacts {
    QueueFacts {
        exists,
        name: "me.sub".into(),
        address: "t".into(),
        routing: RoutingType::Multicast,
        filter: "".into(),
        durable: true,
        temporary: false,
        auto_created: false,
        configured: false,
        consumers: 0,
        messages: 3,
        options: QueueOptions::default(),
        settings: Default::default(),
    }
}

/// Seen with hornetq-jms-client 2.4.7: it deletes a durable subscription, messages and all, if its address is not the one
/// of the topic as it calls it.
#[test]
fn the_address_of_a_queue_has_the_prefix_that_an_old_client_compares_it_with() {
    let versions = [
        (Version::LAST_OF_TWO_ENDS, "jms.topic.t"),
        (Version::NEWEST, "t"),
    ];
    for (version, expected) in versions {
        let mut driver = Driver::new();
        driver.version = version;
        driver.sends(b"ARTEMIS");
        let mut create = create_session(Mode::Auto);
        create.version = version.number();
        driver.sends_packet(1, Packet::CreateSession(Box::new(create)));
        driver.logs_in();
        driver.output();
        driver.asked();
        for (exists, expected) in [(true, expected), (false, "t")] {
            let name = "me.sub".into();
            driver.sends_packet(SESSION, Packet::QueueQuery(QueueQuery { name }));
            let [Command::Resource(_, _, ticket)] = driver.asked()[..] else {
                panic!("expected a question");
            };
            let answer = Answer::Queue(subscription(exists));
            driver.notify(Event::Answer(ticket, Box::new(answer)));
            let Packet::QueueQueryResponse(response) = driver.answer() else {
                panic!("expected the query's response");
            };
            assert_eq!(response.address.as_deref(), Some(expected), "{version:?}");
        }
    }
}
