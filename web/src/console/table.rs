// SPDX-License-Identifier: Apache-2.0
//! A table, with its search form and its links to other pages.

use askama::Template;

use super::context::Context;
use super::page::Page;
use super::parameters::Parameters;
use super::text;
use super::widget::{Button, Link, Tag};

/// The rows of one page.
pub const PAGE_SIZE: u64 = 50;
/// What a table shows if its search finds nothing.
pub const NO_MATCH: &str = "Nothing matches.";

/// A table.
#[derive(Template, Default, Debug)]
#[template(path = "table.html")]
pub struct Table {
    /// Empty for the only table of a page.
    pub title: String,
    pub headings: Vec<Heading>,
    pub rows: Vec<Vec<Cell>>,
    /// What is shown in place of no rows.
    pub empty: String,
    /// The text below the rows.
    pub summary: String,
    /// The links beside the summary.
    pub links: Vec<Link>,
}

/// The heading of a column.
#[derive(Default, Debug)]
pub struct Heading {
    pub label: &'static str,
    pub is_numeric: bool,
    /// Sorts by the column.
    pub url: Option<String>,
    /// `ascending` or `descending` if the rows are sorted by it.
    pub order: Option<&'static str>,
}

/// A cell.
#[derive(Default, Debug)]
pub struct Cell {
    pub text: String,
    pub class: &'static str,
    pub url: Option<String>,
    /// Shows the text as a tag of this style.
    pub tone: Option<&'static str>,
    /// The bytes of the text that a search has matched.
    pub marked: std::ops::Range<usize>,
    /// A sentence below the text.
    pub note: String,
    pub tags: Vec<Tag>,
    pub buttons: Vec<Button>,
    /// The id of a message that a check box selects.
    pub selects: Option<u64>,
}

/// The search form and the choices above a table.
#[derive(Template, Default, Debug)]
#[template(path = "search.html")]
pub struct Search {
    pub action: String,
    /// The parameters that a search keeps.
    pub kept: Parameters,
    pub label: &'static str,
    pub text: String,
    /// Whether the script searches while the user types.
    pub is_instant: bool,
    /// The fields that can be searched: name, label, and whether it is selected.
    pub fields: Vec<(&'static str, &'static str, bool)>,
    pub choices: Vec<Link>,
}

impl Table {
    /// Adds a table that has all its rows to a page, with a search that ignores case and in pages.
    pub fn add_searched(mut self, cx: &Context<'_>, page: &mut Page, choices: Vec<Link>) {
        let given = cx.parameters.get("q");
        let wanted = given.trim().to_lowercase();
        if !self.rows.is_empty() || !wanted.is_empty() || !choices.is_empty() {
            page.add(&Search {
                action: cx.plain_url(cx.path),
                kept: cx.parameters.clone().without("q").without("page"),
                label: "Search",
                text: given.to_owned(),
                is_instant: true,
                fields: Vec::new(),
                choices,
            });
        }
        if !wanted.is_empty() {
            let contains = |cell: &Cell| cell.text.to_lowercase().contains(&wanted);
            self.rows.retain(|row| row.iter().any(contains));
            NO_MATCH.clone_into(&mut self.empty);
        }
        let (total, end) = (self.rows.len() as u64, cx.parameters.page() * PAGE_SIZE);
        let rows = self.rows.into_iter().skip((end - PAGE_SIZE) as usize);
        self.rows = rows.take(PAGE_SIZE as usize).collect();
        self.paginate(cx, Some(total), end < total);
        page.add(&self);
    }

    /// Removes the columns with these labels.
    pub fn without(mut self, labels: &[&str]) -> Self {
        while let Some(place) = self
            .headings
            .iter()
            .position(|it| labels.contains(&it.label))
        {
            self.headings.remove(place);
            for row in &mut self.rows {
                row.remove(place);
            }
        }
        self
    }

    /// The label of a column, which a narrow screen shows in each row.
    fn label(&self, place: impl std::borrow::Borrow<usize>) -> &'static str {
        self.headings.get(*place.borrow()).map_or("", |it| it.label)
    }

    /// Adds the links to the neighbouring pages. `total` is the number of rows on all pages, if it is known.
    pub fn paginate(&mut self, cx: &Context<'_>, total: Option<u64>, has_next: bool) {
        let page = cx.parameters.page();
        let (skipped, shown) = ((page - 1) * PAGE_SIZE, self.rows.len() as u64);
        if shown > 0 {
            let of = total.map_or_else(String::new, |all| format!(" of {}", text::count(all)));
            self.summary = format!(
                "{}–{}{of}",
                text::count(skipped + 1),
                text::count(skipped + shown)
            );
        } else if page > 1 {
            self.empty = "There is nothing on this page any more.".to_owned();
        }
        let last = total.map_or(0, |total| total.div_ceil(PAGE_SIZE));
        let pages = [
            (page > 2, "First", 1),
            (page > 1, "Previous", page - 1),
            (has_next, "Next", page + 1),
            (last > page + 1, "Last", last),
        ];
        let pages = pages.into_iter().filter(|(exists, ..)| *exists);
        self.links = Vec::from_iter(
            pages.map(|(_, label, page)| cx.choice(label, "page", &page.to_string())),
        );
    }
}

impl Heading {
    /// The headings of columns of text that cannot be sorted.
    pub fn texts<const N: usize>(labels: [&'static str; N]) -> Vec<Self> {
        labels.map(|label| Self::fixed(label, false)).into()
    }

    /// The heading of a column that cannot be sorted.
    pub fn fixed(label: &'static str, is_numeric: bool) -> Self {
        Self {
            label,
            is_numeric,
            ..Self::default()
        }
    }
}

impl Cell {
    /// Text that the console has written.
    pub fn plain(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            ..Self::default()
        }
    }

    /// Text that a client has chosen.
    pub fn name(name: &str) -> Self {
        Self::plain(text::name(name))
    }

    /// A state, as a tag.
    pub fn state(word: &str, tone: &'static str) -> Self {
        Self {
            tone: Some(tone),
            ..Self::plain(word).styled("state")
        }
    }

    /// The text before, in and after the match, if there is one.
    fn marked_parts(&self) -> Option<(&str, &str, &str)> {
        let matched = self
            .text
            .get(self.marked.clone())
            .filter(|it| !it.is_empty())?;
        Some((
            &self.text[..self.marked.start],
            matched,
            &self.text[self.marked.end..],
        ))
    }

    fn is_empty(&self) -> bool {
        self.text.is_empty() && self.buttons.is_empty()
    }

    /// Whether the text may be broken into lines. Short names stay whole.
    fn wraps(&self) -> bool {
        self.text.chars().nth(36).is_some()
    }

    /// A formatted number. Zeros are faint, so that the others stand out.
    pub fn figure(text: String) -> Self {
        let is_nothing = matches!(&*text, "0" | "0 B" | "–");
        Self::plain(text).styled(if is_nothing { "number faint" } else { "number" })
    }

    /// A count.
    pub fn count(number: u64) -> Self {
        Self::figure(text::count(number))
    }

    /// Buttons.
    pub fn buttons(buttons: impl IntoIterator<Item = Button>) -> Self {
        Self {
            buttons: buttons.into_iter().collect(),
            class: "buttons",
            ..Self::default()
        }
    }

    pub fn styled(self, class: &'static str) -> Self {
        Self { class, ..self }
    }

    pub fn linked(self, url: String) -> Self {
        Self {
            url: Some(url),
            ..self
        }
    }

    pub fn tagged(self, tags: Vec<Tag>) -> Self {
        Self { tags, ..self }
    }
}
