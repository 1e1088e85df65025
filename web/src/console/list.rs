// SPDX-License-Identifier: Apache-2.0
//! Tables of the broker's `list…` operations, which search, sort and page in the node.

use hind_model::json::Json;
use hind_model::management::Fault;

use super::context::Context;
use super::page::Page;
use super::parameters::{LINKED_MAX, Parameters};
use super::record::Record;
use super::table::{Cell, Heading, NO_MATCH, PAGE_SIZE, Search, Table};
use super::text;
use super::widget::Link;

/// A field, an operation such as `EQUALS`, and a value. A list has at most one filter.
pub type Filter<'a> = (&'a str, &'a str, &'a str);

/// The definition of a list.
#[derive(Debug)]
pub struct List {
    pub path: &'static str,
    pub title: &'static str,
    pub operation: &'static str,
    /// The fields that can be searched, with their labels.
    pub searched: &'static [(&'static str, &'static str)],
    /// Filters that are offered as links, with their labels.
    pub views: &'static [(&'static str, Filter<'static>)],
    /// The first one is the default order.
    pub columns: &'static [Column],
    /// What is shown if there are no rows at all.
    pub empty: &'static str,
}

/// Renders a cell of a row.
type Render = fn(&Context<'_>, &Record) -> Cell;

/// A column of a [`List`].
#[derive(Debug)]
pub struct Column {
    label: &'static str,
    /// The field that sorts it; empty if there is none.
    field: &'static str,
    is_numeric: bool,
    render: Render,
}

/// A column of text.
pub const fn column(label: &'static str, field: &'static str, render: Render) -> Column {
    Column {
        label,
        field,
        is_numeric: false,
        render,
    }
}

/// A column of numbers, which a first click sorts from the largest.
pub const fn numbers(label: &'static str, field: &'static str, render: Render) -> Column {
    Column {
        is_numeric: true,
        ..column(label, field, render)
    }
}

/// The rows that are asked for.
#[derive(Clone, Copy, Debug)]
pub struct Selection<'a> {
    pub filter: Option<Filter<'a>>,
    pub sorted_by: &'a str,
    pub is_descending: bool,
    pub page: u64,
    pub size: u64,
}

impl<'a> Selection<'a> {
    /// The first rows in rising order.
    pub fn first(size: u64, sorted_by: &'a str, filter: Option<Filter<'a>>) -> Self {
        Self {
            filter,
            sorted_by,
            is_descending: false,
            page: 1,
            size,
        }
    }
}

impl List {
    /// The list's own page.
    pub async fn page(&self, cx: &Context<'_>) -> Result<Page, Fault> {
        let selection = self.selection(&cx.parameters);
        let (mut table, total) = self.table(cx, selection).await?;
        for (heading, column) in table.headings.iter_mut().zip(self.columns) {
            column.make_sortable(cx, selection, heading);
        }
        if selection.filter.is_some() {
            table.empty = NO_MATCH.to_owned();
        }
        table.paginate(cx, Some(total), selection.page * PAGE_SIZE < total);
        let mut page = Page::new(self.path, self.title);
        page.is_live = true;
        page.add(&self.search(cx));
        page.add(&table);
        Ok(page)
    }

    /// The first rows whose `field` has this value, for the page of a queue, an address or a connection.
    pub async fn excerpt(
        &self,
        cx: &Context<'_>,
        field: &str,
        value: &str,
        empty: &str,
    ) -> Result<Table, Fault> {
        let selection = Selection::first(20, self.columns[0].field, Some((field, "EQUALS", value)));
        let (mut table, total) = self.table(cx, selection).await?;
        (table.title, table.empty) = (self.title.to_owned(), empty.to_owned());
        if total > selection.size {
            table.summary = format!("{} of {}", selection.size, text::count(total));
            table.links = vec![Link::new("Show all", self.url_where(cx, field, value))];
        }
        Ok(table)
    }

    /// The URL of the rows whose `field` has this value, or contains its beginning if it is too long for a link.
    pub fn url_where(&self, cx: &Context<'_>, field: &str, value: &str) -> String {
        let beginning = &value[..value.floor_char_boundary(LINKED_MAX)];
        let exact = if beginning == value { "yes" } else { "" };
        let parameters = Parameters::default().with("by", field).with("q", beginning);
        cx.url(self.path, &parameters.with("exact", exact))
    }

    /// The selected rows, and the number of all that match the filter.
    pub async fn rows(
        &self,
        cx: &Context<'_>,
        selection: Selection<'_>,
    ) -> Result<(Vec<Record>, u64), Fault> {
        let (field, operation, value) = selection.filter.unwrap_or_default();
        let order = if selection.is_descending {
            "desc"
        } else {
            "asc"
        };
        let options = Json::object([
            ("field", field.into()),
            ("operation", operation.into()),
            ("value", value.into()),
            ("ignoreCase", (operation == "CONTAINS").into()),
            ("sortField", selection.sorted_by.into()),
            ("sortOrder", order.into()),
        ]);
        let with = vec![
            options.to_string().into(),
            selection.page.into(),
            selection.size.into(),
        ];
        let result = cx.ask(self.operation, with).await?;
        Ok((result.list("data"), result.number("count")))
    }

    /// As [`List::rows`], as a table.
    pub async fn table(
        &self,
        cx: &Context<'_>,
        selection: Selection<'_>,
    ) -> Result<(Table, u64), Fault> {
        let (rows, total) = self.rows(cx, selection).await?;
        let columns = || self.columns.iter();
        let cells = |row: &Record| columns().map(|it| (it.render)(cx, row)).collect();
        let table = Table {
            headings: columns()
                .map(|it| Heading::fixed(it.label, it.is_numeric))
                .collect(),
            rows: rows.iter().map(cells).collect(),
            empty: self.empty.to_owned(),
            ..Table::default()
        };
        Ok((table, total))
    }

    fn selection<'a>(&self, parameters: &'a Parameters) -> Selection<'a> {
        let operation = match parameters.get("exact") {
            "" => "CONTAINS",
            _ => "EQUALS",
        };
        let view = self
            .views
            .iter()
            .find(|(label, _)| *label == parameters.get("view"));
        let filter = match parameters.get("q") {
            "" => view.map(|(_, filter)| *filter),
            text => Some((self.searched_field(parameters), operation, text)),
        };
        let mut fields = self.columns.iter().map(|column| column.field);
        let sorted_by = fields.find(|field| !field.is_empty() && *field == parameters.get("sort"));
        Selection {
            filter,
            sorted_by: sorted_by.unwrap_or(self.columns[0].field),
            is_descending: parameters.get("order") == "desc",
            page: parameters.page(),
            size: PAGE_SIZE,
        }
    }

    fn searched_field(&self, parameters: &Parameters) -> &'static str {
        let mut fields = self.searched.iter().map(|(field, _)| *field);
        fields
            .find(|field| *field == parameters.get("by"))
            .unwrap_or(self.searched[0].0)
    }

    fn search(&self, cx: &Context<'_>) -> Search {
        let given = &cx.parameters;
        let kept = Parameters::default()
            .with("sort", given.get("sort"))
            .with("order", given.get("order"));
        let view = |label: &str, value: &str| {
            let is_current = given.get("q").is_empty() && given.get("view") == value;
            Link::new(label, cx.url(self.path, &kept.clone().with("view", value)))
                .current(is_current)
        };
        let all = (!self.views.is_empty()).then(|| view("All", ""));
        let choices = all
            .into_iter()
            .chain(self.views.iter().map(|(label, _)| view(label, label)));
        let by = self.searched_field(given);
        Search {
            action: cx.plain_url(self.path),
            choices: choices.collect(),
            kept,
            label: "Search",
            text: given.get("q").to_owned(),
            is_instant: true,
            fields: self
                .searched
                .iter()
                .map(|(field, label)| (*field, *label, *field == by))
                .collect(),
        }
    }
}

impl Column {
    fn make_sortable(&self, cx: &Context<'_>, selection: Selection<'_>, heading: &mut Heading) {
        if self.field.is_empty() {
            return;
        }
        let is_current = self.field == selection.sorted_by;
        let descends = if is_current {
            !selection.is_descending
        } else {
            self.is_numeric
        };
        let sorted = cx
            .parameters
            .clone()
            .without("page")
            .with("sort", self.field);
        heading.url = Some(cx.url(
            cx.path,
            &sorted.with("order", if descends { "desc" } else { "" }),
        ));
        heading.order = is_current.then_some(if selection.is_descending {
            "descending"
        } else {
            "ascending"
        });
    }
}
