// SPDX-License-Identifier: Apache-2.0
//! The broker's operations that create, update and destroy diverts. A created divert survives a restart. As in Artemis, a
//! change to a divert of `broker.xml` does not.

use hind_model::json::Json;

use crate::address::divert::DivertDeployment;
use crate::failure::Failure;
use crate::journal::record::SettingKind;
use crate::management::handler::{Handler, operation, overload};
use crate::management::operation::{Arguments, Call, Outcome};
use crate::management::runtime_settings::{SettingKey, remove_setting, store_setting};
use crate::settings::divert_json::{invalid_member, of, parse, parse_object, set, to_json};

/// The first six parameters of `createDivert`.
const FIELDS: [&str; 6] = [
    "name",
    "routing-name",
    "address",
    "forwarding-address",
    "exclusive",
    "filter-string",
];

pub(super) const OPERATIONS: &[Handler<()>] = &[
    overload("createDivert", 1, |call, (), with| {
        call.create_divert(&parse(with.text(0).unwrap_or_default())?)
    }),
    overload("createDivert", 9, |call, (), with| {
        let properties = match with.text(7).unwrap_or_default() {
            "" => Json::Null,
            text => Json::parse(text)
                .map_err(|why| Failure::new(format!("Invalid transformer properties: {why}")))?,
        };
        call.create_divert(&described(with, &properties, 8)?)
    })
    .taking("transformerPropertiesAsJSON"),
    overload("createDivert", 9, |call, (), with| {
        call.create_divert(&described(with, with.get(7), 8)?)
    })
    .taking("transformerProperties"),
    operation("createDivert", |call, (), with| {
        call.create_divert(&described(with, &Json::Null, 7)?)
    }),
    overload("updateDivert", 1, |call, (), with| {
        let changes = parse_object(with.text(0).unwrap_or_default())?;
        call.update_divert(&changes)
    }),
    overload("updateDivert", 6, |call, (), with| {
        let named = [
            ("name", with.get(0).clone()),
            ("forwarding-address", with.get(1).clone()),
            ("filter-string", with.text(2).unwrap_or_default().into()),
            (
                "transformer-configuration",
                transformer(with.get(3), with.get(4)),
            ),
            ("routing-type", with.get(5).clone()),
        ];
        let changes = named.map(|(name, value)| (name.to_owned(), value));
        call.update_divert(&changes)
    }),
    operation("destroyDivert", |call, (), with| {
        let name = with.name(0)?;
        if !call.router.own.diverts.destroy(&name) {
            return Err(missing(&name));
        }
        call.router.follow_notification_diverts(call.turn);
        let setting = SettingKey {
            kind: SettingKind::Divert,
            name: &name,
        };
        remove_setting(
            &mut call.router,
            call.deployment,
            call.from,
            setting,
            call.turn,
        );
        Ok(Json::Null)
    }),
];

fn missing(name: &str) -> Failure {
    Failure::new(format!("AMQ229012: No binding for divert {name}"))
}

/// The divert that the parameters describe. `routing` is the index of its optional routing type.
fn described(
    with: Arguments<'_>,
    properties: &Json,
    routing: usize,
) -> Result<DivertDeployment, Failure> {
    let transformer = transformer(with.get(6), properties);
    let fields = FIELDS.iter().copied().zip(0..);
    let fields = fields.map(|(field, place)| (field, with.get(place)));
    let rest = [
        ("transformer-configuration", &transformer),
        ("routing-type", with.get(routing)),
    ];
    of(fields.chain(rest))
}

/// A transformer in JSON; `null` for none.
pub(super) fn transformer(class: &Json, properties: &Json) -> Json {
    match class.as_text().unwrap_or_default() {
        "" => Json::Null,
        _ => Json::object([
            ("class-name", class.clone()),
            ("properties", properties.clone()),
        ]),
    }
}

impl Call<'_, '_> {
    /// Creating an identical divert again changes nothing.
    fn create_divert(&mut self, divert: &DivertDeployment) -> Outcome {
        if let Some(known) = self.router.own.diverts.named(&divert.name) {
            if known.deployment == *divert {
                return Ok(Json::Null);
            }
            let why = format!("A different divert named {} already exists", divert.name);
            return Err(Failure::new(why));
        }
        self.router.own.diverts.create(divert.clone())?;
        self.router.follow_notification_diverts(self.turn);
        self.router.notify_of_divert(divert, self.turn);
        self.store_divert(divert)
    }

    /// Changes the given members and keeps the others.
    fn update_divert(&mut self, changes: &[(String, Json)]) -> Outcome {
        let name = changes.iter().find(|(name, _)| name == "name");
        let name = name.and_then(|(_, name)| name.as_text()).unwrap_or("null");
        let known = self.router.own.diverts.named(name);
        let missing = || Failure::new(format!("AMQ229231: Divert Does Not Exist: {name}"));
        let mut divert = known.ok_or_else(missing)?.deployment.clone();
        for (name, value) in changes.iter().filter(|(_, value)| *value != Json::Null) {
            set(&mut divert, name, value).ok_or_else(|| invalid_member(name, value))?;
        }
        self.router.own.diverts.create(divert.clone())?;
        self.router.follow_notification_diverts(self.turn);
        let stored = self
            .router
            .store
            .state()
            .made()
            .named(SettingKind::Divert, name);
        match stored.is_some() {
            true => self.store_divert(&divert),
            false => Ok(Json::Null),
        }
    }

    fn store_divert(&mut self, divert: &DivertDeployment) -> Outcome {
        let setting = SettingKey {
            kind: SettingKind::Divert,
            name: &divert.name,
        };
        let text = to_json(divert);
        store_setting(
            &mut self.router,
            self.deployment,
            self.from,
            setting,
            text.to_string(),
            self.turn,
        )?;
        Ok(Json::Null)
    }
}
