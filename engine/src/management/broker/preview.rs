// SPDX-License-Identifier: Apache-2.0
//! The operations behind the console's forms for address settings and security settings. They change nothing.
//!
//! With only a match they describe it. With the JSON of `addAddressSettings` or `addSecuritySettings`, or `null` for a removal,
//! they return its [`Effect`]. The operations that change a match take the description's `revision` as a further parameter.

use hind_model::json::Json;
use hind_model::settings::matches::Principal;

use super::effect::{Effect, address_values, members, values_of};
use super::matches::roles;
use super::settings::check;
use crate::additions::{Additions, Naming};
use crate::clients::session::rule_on;
use crate::failure::Failure;
use crate::journal::record::SettingKind;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::settings::{ClusteredSettings, address_json, security_json};

pub(super) const OPERATIONS: &[Handler<()>] = &[
    overload("explainAddressSettings", 1, |call, (), with| {
        call.describe_match(SettingKind::Address, &with.name(0)?)
    }),
    operation("explainAddressSettings", |call, (), with| {
        let parsed = with
            .text(1)
            .map(address_json::parse_with_additions)
            .transpose()?;
        let additions = call.keeping_history(&with.name(0)?, parsed.unwrap_or_default().1);
        call.preview(SettingKind::Address, with, additions)
    }),
    overload("explainSecuritySettings", 1, |call, (), with| {
        call.describe_match(SettingKind::Security, &with.name(0)?)
    }),
    operation("explainSecuritySettings", |call, (), with| {
        with.text(1).map(security_json::parse).transpose()?;
        call.preview(SettingKind::Security, with, Additions::default())
    }),
];

impl Call<'_, '_> {
    /// Fails if a revision is given, and the match no longer has it.
    pub(super) fn check_revision(
        &self,
        kind: SettingKind,
        pattern: &str,
        expected: Option<&str>,
    ) -> Result<(), Failure> {
        match expected.is_none_or(|it| it == revision(&self.state_of_match(kind, pattern))) {
            true => Ok(()),
            false => Err(Failure::new(format!(
                "The settings for {pattern} have changed since the preview. Nothing was saved; preview the change again"
            ))),
        }
    }

    fn state_of_match(&self, kind: SettingKind, pattern: &str) -> [(&'static str, Json); 3] {
        let state = self.router.store.state();
        [
            ("values", values_of(state.settings(), kind, pattern)),
            ("configured", values_of(state.configured(), kind, pattern)),
            ("stored", state.made().named(kind, pattern).is_some().into()),
        ]
    }

    fn describe_match(&self, kind: SettingKind, pattern: &str) -> Outcome {
        let settings = self.router.store.settings();
        let fields = if kind == SettingKind::Address {
            check(settings.address_settings.admits(pattern))?;
            address_fields(settings, pattern)
        } else {
            check(settings.security.admits(pattern))?;
            security_fields(settings, pattern)
        };
        let state = self.state_of_match(kind, pattern);
        let more = [
            ("revision", revision(&state).into()),
            ("fields", Json::List(fields)),
            ("securityEnabled", settings.security_enabled.into()),
        ];
        Ok(Json::object(state.into_iter().chain(more))
            .to_string()
            .into())
    }

    fn preview(&mut self, kind: SettingKind, with: Arguments<'_>, additions: Additions) -> Outcome {
        let (pattern, state) = (with.name(0)?, self.router.store.state());
        let after = state.settings_with(kind, &pattern, with.text(1), additions);
        let effect = Effect::new(kind, pattern, state.settings().clone(), after, with.get(2));
        self.start_list(effect)
    }
}

fn revision(state: &[(&str, Json)]) -> String {
    let text = Json::object(state.iter().cloned()).to_string();
    format!("{:08x}", crc32c::crc32c(text.as_bytes()))
}

/// A setting by its names in broker.xml and in JSON, with the value of an address that is named like the match.
fn field(name: &str, member: &str, effective: &Json, choices: &[&str]) -> Json {
    Json::object([
        ("name", name.into()),
        ("member", member.into()),
        ("effective", effective.clone()),
        ("choices", choices.to_vec().into()),
    ])
}

fn address_fields(settings: &ClusteredSettings, pattern: &str) -> Vec<Json> {
    let additions = Additions::effective(&settings.address_settings, pattern);
    let additions = additions.added_to(Json::object([]), Naming::Member);
    let mut names: Vec<(&str, &[&str])> = address_json::members();
    names.extend(
        members(&additions)
            .iter()
            .map(|(name, _)| (name.as_str(), &[][..])),
    );
    let values = address_values(settings, pattern);
    let all = members(&values).iter().zip(names);
    all.map(|((name, value), (member, choices))| field(name, member, value, choices))
        .collect()
}

fn security_fields(settings: &ClusteredSettings, pattern: &str) -> Vec<Json> {
    let rule = rule_on(settings, pattern, Principal::default());
    let values = roles(&rule.map(|(_, it)| it.clone()).unwrap_or_default());
    let all = members(&values).iter();
    all.map(|(name, roles)| field(name, name, roles, &[]))
        .collect()
}
