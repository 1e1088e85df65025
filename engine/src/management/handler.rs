// SPDX-License-Identifier: Apache-2.0
//! Binds code to the operations that `model/src/management/members.txt` declares, and selects it for a call.

use hind_model::json::Json;
use hind_model::management::Kind;
use hind_model::management::declaration::{self, Class, notes_on};

use super::operation::{Arguments, Call, INVALID_PARAMETER, Outcome, Type};
use crate::failure::Failure;

/// The start of the text of [`no_operation`].
pub(super) const NO_OPERATION: &str = "AMQ229069: no operation";

type Does<T> = fn(&mut Call<'_, '_>, T, Arguments<'_>) -> Outcome;

/// The code of an operation on a resource `T`. Of the handlers that serve a signature, the first in the table runs.
#[derive(Debug)]
pub(super) struct Handler<T> {
    pub signatures: Signatures,
    does: Does<T>,
}

/// The declared signatures that a handler serves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Signatures {
    /// The operation's name.
    pub name: &'static str,
    /// Only those with this many parameters.
    count: Option<usize>,
    /// Only those with a parameter of this name.
    parameter: Option<&'static str>,
}

/// A handler for all signatures of an operation, except those of an [`overload`] above it.
pub(super) const fn operation<T>(name: &'static str, does: Does<T>) -> Handler<T> {
    let signatures = Signatures {
        name,
        count: None,
        parameter: None,
    };
    Handler { signatures, does }
}

/// A handler for the signatures with `count` parameters.
pub(super) const fn overload<T>(name: &'static str, count: usize, does: Does<T>) -> Handler<T> {
    let mut handler = operation(name, does);
    handler.signatures.count = Some(count);
    handler
}

impl<T> Handler<T> {
    /// Narrows an [`overload`] to the signature that has this parameter. Where `null` arguments fit both signatures of one
    /// length, the handler that comes first runs.
    pub const fn taking(mut self, parameter: &'static str) -> Self {
        self.signatures.parameter = Some(parameter);
        self
    }

    /// Runs the operation on a resource.
    pub fn call(&self, call: &mut Call<'_, '_>, on: T, parameters: &[Json]) -> Outcome {
        let outcome = (self.does)(call, on, Arguments(parameters));
        outcome.map_err(|failure| match &failure.0 {
            Some(why) if why.starts_with(INVALID_PARAMETER) => {
                Failure::new(format!("Cannot call {}: {why}", self.signatures.name))
            }
            _ => failure,
        })
    }
}

impl Signatures {
    pub fn contain(self, declared: &declaration::Operation) -> bool {
        let has = |wanted| declared.parameters.iter().any(|(name, _)| *name == wanted);
        declared.name == self.name
            && declared.notes.refusal.is_none()
            && self.count.is_none_or(|it| it == declared.parameters.len())
            && self.parameter.is_none_or(has)
    }

    /// Whether one of them takes these arguments.
    fn accept(self, kind: Kind, arguments: &[Json]) -> bool {
        Class::of(kind).operations.iter().any(|declared| {
            let mut pairs = declared.parameters.iter().zip(arguments);
            self.contain(declared)
                && declared.parameters.len() == arguments.len()
                && pairs.all(|((_, of), value)| Type::of_java(of).fits(value))
        })
    }
}

/// Finds the handler of the declared operation that has this name and takes these arguments.
pub(super) fn find<T>(
    kind: Kind,
    tables: &[&'static [Handler<T>]],
    name: &str,
    arguments: &[Json],
) -> Option<&'static Handler<T>> {
    let mut handlers = tables.iter().copied().flatten();
    handlers.find(|it| it.signatures.name == name && it.signatures.accept(kind, arguments))
}

/// The failure of a call that no handler serves. If Artemis has the operation, it gives the reason or an alternative.
pub(super) fn no_operation(name: &str, parameters: usize) -> Failure {
    let reason = notes_on(name).find_map(|notes| notes.refusal);
    let reason = reason.map_or_else(String::new, |why| format!(": {why}"));
    Failure::new(format!("{NO_OPERATION} {name}/{parameters}{reason}"))
}
