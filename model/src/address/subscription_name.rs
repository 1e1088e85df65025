// SPDX-License-Identifier: Apache-2.0
//! The names that Artemis gives the queues of named topic subscriptions.
//!
//! They must match exactly, so that a subscriber finds its messages after a migration.

/// The queue name that Artemis's Core JMS client uses. AMQP uses it with `amqp-use-core-subscription-naming`.
///
/// Dots and backslashes in both parts are escaped with a backslash.
pub fn core(client_id: Option<&str>, subscription: &str, durable: bool) -> String {
    let escape = |text: &str| text.replace('\\', "\\\\").replace('.', "\\.");
    let name = unescaped(client_id.map(escape).as_deref(), &escape(subscription));
    match durable {
        true => name,
        false => format!("nonDurable.{name}"),
    }
}

/// The queue name that STOMP uses, and AMQP by default: `<client id>.<subscription>`, or the subscription alone.
pub fn unescaped(client_id: Option<&str>, subscription: &str) -> String {
    match client_id {
        Some(client_id) => format!("{client_id}.{subscription}"),
        None => subscription.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn core_names_escape_both_parts_and_mark_non_durable_subscriptions() {
        assert_eq!(core(Some("a.b"), r"c\d", true), r"a\.b.c\\d");
        assert_eq!(core(Some("id"), "news", false), "nonDurable.id.news");
        assert_eq!(core(None, "a.b", false), r"nonDurable.a\.b");
    }

    #[test]
    fn unescaped_names_join_the_parts_with_a_dot() {
        assert_eq!(unescaped(Some("a.b"), "c.d"), "a.b.c.d");
        assert_eq!(unescaped(None, "c.d"), "c.d");
    }
}
