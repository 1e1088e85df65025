// SPDX-License-Identifier: Apache-2.0
//! Translation of JMS selectors to Core filters, which name the message headers differently.

/// The fields of a JMS message, and what the broker calls them.
const FIELDS: [(&str, &str); 5] = [
    ("JMSDeliveryMode", "AMQDurable"),
    ("JMSExpiration", "AMQExpiration"),
    ("JMSMessageID", "AMQUserID"),
    ("JMSPriority", "AMQPriority"),
    ("JMSTimestamp", "AMQTimestamp"),
];

/// A selector for the broker. Texts in quotes stay as they are, but for the two that a delivery mode is compared with.
pub fn filter(selector: &str) -> String {
    let about_mode = selector.contains("JMSDeliveryMode");
    let mut out = String::with_capacity(selector.len());
    for (at, piece) in selector.split('\'').enumerate() {
        if at > 0 {
            out.push('\'');
        }
        let quoted = at % 2 == 1;
        match piece {
            "PERSISTENT" if quoted && about_mode => out.push_str("DURABLE"),
            "NON_PERSISTENT" if quoted && about_mode => out.push_str("NON_DURABLE"),
            _ if quoted => out.push_str(piece),
            _ => rename(piece, &mut out),
        }
    }
    out
}

fn rename(piece: &str, out: &mut String) {
    let is_name = |c: char| c.is_alphanumeric() || matches!(c, '_' | '$');
    let mut rest = piece;
    while !rest.is_empty() {
        let end = rest.find(|c| !is_name(c)).unwrap_or(rest.len());
        let (word, behind) = rest.split_at(end);
        let field = FIELDS.iter().find(|(name, _)| *name == word);
        out.push_str(field.map_or(word, |(_, field)| field));
        let next = behind.find(is_name).unwrap_or(behind.len());
        out.push_str(&behind[..next]);
        rest = &behind[next..];
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_get_the_names_that_the_broker_knows() {
        for (selector, expected) in [
            (
                "JMSPriority > 4 AND x='JMSPriority'",
                "AMQPriority > 4 AND x='JMSPriority'",
            ),
            ("JMSDeliveryMode='PERSISTENT'", "AMQDurable='DURABLE'"),
            ("myJMSPriority=1", "myJMSPriority=1"),
            ("a='PERSISTENT'", "a='PERSISTENT'"),
            ("größe = 'it''s'", "größe = 'it''s'"),
        ] {
            assert_eq!(filter(selector), expected);
        }
    }
}
