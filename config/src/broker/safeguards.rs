// SPDX-License-Identifier: Apache-2.0
//! Hind's own switches of security checks.

use hind_model::security::client_ids::AllowedClientIds;
use hind_model::security::rights::{AccessRules, OwnershipPolicy};

use crate::error::{ConfigError, Findings};
use crate::xml::Element;
use crate::xml::reader::Reader;

/// `cluster-password-sent-to`: the brokers that get the cluster password itself if they cannot take a proof of it, as Artemis
/// and Hind before 0.4.0 cannot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PasswordRecipients {
    Any,
    /// All but those that only a UDP broadcast names.
    Configured,
    None,
}

impl PasswordRecipients {
    const WORDS: [(&'static str, Self); 3] = [
        ("any", Self::Any),
        ("configured", Self::Configured),
        ("none", Self::None),
    ];

    pub(crate) fn read(core: &Element, findings: &mut Findings) -> Self {
        let parse = |text: &str| {
            let found = Self::WORDS
                .iter()
                .find(|it| it.0.eq_ignore_ascii_case(text));
            found.map(|it| it.1)
        };
        let show = |value: &Self| {
            let found = Self::WORDS.iter().find(|it| it.1 == *value);
            found.map_or("", |it| it.0).to_owned()
        };
        Reader::new(Some(core), "", findings).value(
            "cluster-password-sent-to",
            Self::Any,
            parse,
            show,
        )
    }
}

pub(crate) fn access_rules(core: &Element, findings: &mut Findings) -> AccessRules {
    let (mut reader, default) = (
        Reader::new(Some(core), "", findings),
        AccessRules::default(),
    );
    AccessRules {
        rechecks: reader.bool("security-recheck-enabled", default.rechecks),
        checks_mirrors: reader.bool("mirror-permissions-enabled", default.checks_mirrors),
        has_private_temporary_queues: reader.bool(
            "temporary-queues-private",
            default.has_private_temporary_queues,
        ),
        ownership: reader.word(
            "ownership-policy",
            default.ownership,
            |text| {
                OwnershipPolicy::ALL
                    .into_iter()
                    .find(|it| it.xml().eq_ignore_ascii_case(text))
            },
            OwnershipPolicy::xml,
        ),
        client_ids: allowed_client_ids(core, findings),
    }
}

fn allowed_client_ids(core: &Element, findings: &mut Findings) -> Option<AllowedClientIds> {
    const NAME: &str = "allowed-client-ids";
    const EXPECTED: &str =
        "patterns with {user} or {commonName} and an optional * at the end, separated by commas";
    let text = Reader::new(Some(core), "", findings).optional_text(NAME)?;
    let position = &core.child(NAME)?.text_position;
    let report = |pattern: &&str| {
        let error = ConfigError::new(
            position,
            NAME,
            format!("has the invalid pattern {pattern:?}"),
        );
        findings.error(error.expected(EXPECTED));
    };
    AllowedClientIds::parse(&text).inspect_err(report).ok()
}
