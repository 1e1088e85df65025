// SPDX-License-Identifier: Apache-2.0
//! The fields of a form, and the form that shows them.

use std::borrow::Cow;

use askama::Template;

use super::context::Context;
use super::parameters::Parameters;

/// A field.
#[derive(Clone, Debug)]
pub struct Field {
    pub name: Cow<'static, str>,
    pub label: &'static str,
    pub hint: &'static str,
    pub input: Input,
}

/// How a value is entered.
#[derive(Clone, Copy, Debug)]
pub enum Input {
    Required,
    Optional,
    /// Hidden while it is typed, and never sent back.
    Secret,
    /// With this many rows.
    Lines(u8),
    /// Values and labels; the first is the default.
    Choice(&'static [(&'static str, &'static str)]),
}

pub const fn field(
    name: &'static str,
    label: &'static str,
    input: Input,
    hint: &'static str,
) -> Field {
    Field {
        name: Cow::Borrowed(name),
        label,
        hint,
        input,
    }
}

/// A form, filled in with the request's parameters.
#[derive(Template, Debug)]
#[template(path = "form.html")]
pub struct Fields<'a> {
    pub action: String,
    /// The CSRF token. A form without one changes nothing, and is sent with GET.
    pub token: Option<&'a str>,
    pub fields: &'a [Field],
    pub values: &'a Parameters,
    pub submit: &'static str,
    /// Whether the answer is a confirmation, which the script shows as a dialog.
    pub is_destructive: bool,
}

impl<'a> Fields<'a> {
    /// A form that posts to `action`.
    pub fn posted(
        cx: &'a Context<'_>,
        action: String,
        fields: &'a [Field],
        submit: &'static str,
    ) -> Self {
        Self {
            action,
            token: Some(cx.visit.token),
            fields,
            values: &cx.parameters,
            submit,
            is_destructive: false,
        }
    }

    fn value(&self, field: &Field) -> &str {
        self.values.get(&field.name)
    }

    fn is_chosen(&self, field: &Field, value: &str) -> bool {
        self.value(field) == value
    }
}
