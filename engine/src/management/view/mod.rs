// SPDX-License-Identifier: Apache-2.0
//! The filtered, sorted and paginated lists that consoles and `artemis queue stat` show.
//!
//! The options are a JSON object: `field`, `operation` and `value` of a filter, `sortField` and `sortOrder`, and
//! Hind's `ignoreCase`. The result is the
//! text `{"data":[…],"count":N}`, where N counts the rows that match the filter.

mod addresses;
pub(crate) mod clients;
mod job;
mod mqtt_sessions;
mod queue_states;
mod queues;

use std::str::FromStr;

use hind_model::json::Json;

use super::operation::{Arguments, Call, Look, Outcome};
use super::pending_reply::Content;
use crate::failure::Failure;

pub(super) use addresses::ADDRESSES;
pub(super) use clients::{
    CONNECTION_STATES, CONNECTIONS, CONSUMERS, ConnectionRow, PRODUCERS, SESSIONS, SessionRow,
};
pub(super) use job::ListJob;
use job::{AllRows, Listing, Row};
pub(super) use mqtt_sessions::MQTT_SESSIONS;
pub(super) use queues::QUEUES;

/// The maximum number of rows in one reply.
pub(super) const ROWS_MAX: usize = 10_000;

/// One column of a list.
#[derive(Debug)]
pub(super) struct Column<T: 'static> {
    /// The name of its JSON member.
    pub name: &'static str,
    /// How the value is shown.
    pub shown: Shown,
    /// The value, for the filter and for sorting as well.
    pub value: fn(Look<'_, T>) -> Json,
}

/// How a value is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Shown {
    /// Converted to text.
    Text,
    /// With its own JSON type.
    Plain,
    /// Not at all: for the filter only.
    Never,
}

/// The columns of a list and its default sort column.
#[derive(Debug)]
pub(super) struct List<T: 'static> {
    pub columns: &'static [Column<T>],
    pub sorted_by: &'static str,
}

/// The filter and sort order of a request.
#[derive(Debug)]
struct Query<T: 'static> {
    filter: Option<(&'static Column<T>, Comparison)>,
    sort: &'static Column<T>,
    descending: bool,
    /// The name behind which the page begins, in place of its number.
    after: Option<String>,
}

/// A comparison with a value.
#[derive(Debug)]
struct Comparison {
    operation: Operation,
    /// In lower case if it `ignores_case`.
    value: String,
    ignores_case: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Operation {
    Contains,
    NotContains,
    Equals,
    NotEquals,
    GreaterThan,
    LessThan,
}

impl Call<'_, '_> {
    /// Answers `listX(options, page, pageSize)`. Pages count from 1; with -1 for either there is only one. The reply to a
    /// long list is deferred, and the returned value is not used.
    ///
    /// # Errors
    /// The options are not valid JSON, or name an unknown column or operation.
    pub(super) fn list<T: Row>(&mut self, list: &'static List<T>, with: Arguments<'_>) -> Outcome {
        self.start_list(list.listing(with)?)
    }

    /// All rows of a kind, as the text of a JSON array.
    pub(super) fn list_all<T: Row>(&mut self, show: fn(&T) -> Json) -> Outcome {
        self.start_list(AllRows::new(show))
    }

    /// Takes the first step of a list, and leaves the rest for later turns.
    pub(super) fn start_list(&mut self, mut listing: impl ListJob + 'static) -> Outcome {
        let (units, result) = listing.step(self.look(&()));
        self.router.store.spend(units);
        if result.is_none() {
            self.later = Some(Content::List(Box::new(listing)));
        }
        Ok(result.unwrap_or(Json::Null))
    }
}

impl<T: Row> List<T> {
    fn listing(&'static self, with: Arguments<'_>) -> Result<Listing<T>, Failure> {
        let mut query = self.query(with.text(0).unwrap_or_default())?;
        let after = query.after.take().and_then(|it| T::behind(&it));
        let place = |n: i64| usize::try_from(n).unwrap_or(0);
        let (skipped, size) = match (with.count(1)?, with.count(2)?) {
            (-1, _) | (_, -1) => (0, ROWS_MAX),
            (page, size) => (
                place(page.saturating_sub(1)).saturating_mul(place(size)),
                place(size),
            ),
        };
        let mut listing = Listing::new(self, query, skipped, size.min(ROWS_MAX));
        after.into_iter().for_each(|it| listing.begin_at(it));
        Ok(listing)
    }

    fn row(&self, row: Look<'_, T>) -> Json {
        let shown = self.columns.iter().filter_map(|column| {
            let value = match column.shown {
                Shown::Never => return None,
                Shown::Text => (column.value)(row).to_word().into(),
                Shown::Plain => (column.value)(row),
            };
            Some((column.name, value))
        });
        Json::object(shown)
    }

    fn query(&self, options: &str) -> Result<Query<T>, Failure> {
        let options = match options.trim() {
            "" => Json::Null,
            text => Json::parse(text)
                .map_err(|why| Failure::new(format!("Invalid list options: {why}")))?,
        };
        let text = |name: &str| options.get(name).and_then(Json::as_text).unwrap_or("");
        let operation = Operation::named(text("operation"))?;
        let filter = match (text("field"), operation) {
            ("", _) | (_, None) => None,
            (field, Some(operation)) => {
                let ignores_case = options.get("ignoreCase") == Some(&Json::Flag(true));
                let value = match ignores_case {
                    true => text("value").to_lowercase(),
                    false => text("value").to_owned(),
                };
                let comparison = Comparison {
                    operation,
                    value,
                    ignores_case,
                };
                Some((self.column(field)?, comparison))
            }
        };
        // `sortColumn` is the older name.
        let sort = ["sortColumn", "sortField"].map(text).concat();
        let order = text("sortOrder");
        let sorted = !sort.is_empty() && !order.is_empty();
        Ok(Query {
            filter,
            sort: self.column(if sorted { &sort } else { self.sorted_by })?,
            after: options
                .get("after")
                .and_then(Json::as_text)
                .map(str::to_owned),
            descending: order.eq_ignore_ascii_case("desc"),
        })
    }

    /// Finds a column by its JSON name or by the name of Artemis's enum constant (`MESSAGE_COUNT`).
    fn column(&self, name: &str) -> Result<&'static Column<T>, Failure> {
        let plain = name.replace('_', "");
        let mut columns = self.columns.iter();
        columns
            .find(|column| column.name.eq_ignore_ascii_case(&plain))
            .ok_or_else(|| Failure::new(format!("No enum constant for the field {name}")))
    }
}

impl<T> Query<T> {
    fn matches(&self, row: Look<'_, T>) -> bool {
        let filter = self.filter.as_ref();
        filter.is_none_or(|(column, test)| test.passes(&(column.value)(row)))
    }
}

impl Operation {
    fn named(name: &str) -> Result<Option<Self>, Failure> {
        Ok(Some(match name {
            "" => return Ok(None),
            "CONTAINS" => Self::Contains,
            "NOT_CONTAINS" => Self::NotContains,
            "EQUALS" => Self::Equals,
            "NOT_EQUALS" => Self::NotEquals,
            "GREATER_THAN" => Self::GreaterThan,
            "LESS_THAN" => Self::LessThan,
            _ => {
                let why = format!("No enum constant for the operation {name}");
                return Err(Failure::new(why));
            }
        }))
    }
}

impl Comparison {
    /// Compares as Artemis does: numbers numerically, and `CONTAINS` never matches a number.
    fn passes(&self, value: &Json) -> bool {
        match value {
            Json::Number(number) => self.passes_number(*number),
            Json::Fraction(number) => self.passes_number(*number),
            Json::List(items) => items.iter().any(|item| self.passes(item)),
            other => {
                let text = match self.ignores_case {
                    true => other.to_word().to_lowercase(),
                    false => other.to_word(),
                };
                match self.operation {
                    Operation::Equals => text == self.value,
                    Operation::NotEquals => text != self.value,
                    Operation::Contains => text.contains(&self.value),
                    Operation::NotContains => !text.contains(&self.value),
                    Operation::GreaterThan | Operation::LessThan => false,
                }
            }
        }
    }

    fn passes_number<N: FromStr + PartialOrd + Copy>(&self, number: N) -> bool {
        let Ok(value) = self.value.parse::<N>() else {
            return matches!(
                self.operation,
                Operation::NotEquals | Operation::NotContains
            );
        };
        match self.operation {
            Operation::Equals => number == value,
            Operation::NotEquals => number != value,
            Operation::GreaterThan => number > value,
            Operation::LessThan => number < value,
            Operation::Contains => false,
            Operation::NotContains => true,
        }
    }
}
