// SPDX-License-Identifier: Apache-2.0
//! The small parts of pages. Text that a client has chosen passes through [`text`](super::text) before it is put into one.

use std::fmt;

use askama::Template;
use askama::filters::HtmlSafe;

use super::prose;

/// A rendered template. Nothing else can become one, so it is the only value that other templates include unescaped.
#[derive(Clone, Default, Debug)]
pub struct Html(String);

impl Html {
    /// Renders a template.
    pub fn of(template: &impl Template) -> Self {
        Self(
            template
                .render()
                .expect("no value of a template fails to format"),
        )
    }

    /// The markup.
    pub fn into_string(self) -> String {
        self.0
    }
}

impl fmt::Display for Html {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl HtmlSafe for Html {}

/// A link, perhaps one of several choices.
#[derive(Clone, Debug)]
pub struct Link {
    pub label: String,
    pub url: String,
    pub is_current: bool,
}

impl Link {
    pub fn new(label: impl Into<String>, url: String) -> Self {
        Self {
            label: label.into(),
            url,
            is_current: false,
        }
    }

    pub fn current(self, is_current: bool) -> Self {
        Self { is_current, ..self }
    }
}

/// Links of which one is the current.
#[derive(Template, Debug)]
#[template(path = "choices.html")]
pub struct Choices {
    pub links: Vec<Link>,
}

/// A word beside a name, such as "paused".
#[derive(Clone, Copy, Debug)]
pub struct Tag {
    pub label: &'static str,
    /// The style: empty, `good`, `info` or `warning`.
    pub tone: &'static str,
}

impl Tag {
    /// The tags whose condition holds, from rows of condition, label and tone.
    pub fn those<const N: usize>(rows: [(bool, &'static str, &'static str); N]) -> Vec<Self> {
        let holding = rows.into_iter().filter(|(holds, ..)| *holds);
        holding
            .map(|(_, label, tone)| Self { label, tone })
            .collect()
    }
}

/// A form of one button.
#[derive(Template, Clone, Debug)]
#[template(path = "button.html")]
pub struct Button {
    pub label: &'static str,
    pub action: String,
    pub token: String,
    /// The encoded parameters.
    pub fixed: String,
    pub is_destructive: bool,
}

impl Button {
    pub fn destructive(self) -> Self {
        Self {
            is_destructive: true,
            ..self
        }
    }
}

impl HtmlSafe for Button {}

/// A figure with its label.
#[derive(Debug)]
pub struct Tile {
    pub label: &'static str,
    pub value: String,
    /// The value is per second.
    pub is_rate: bool,
    pub note: String,
    pub url: Option<String>,
    /// The percentage of a limit that is used.
    pub used: Option<u64>,
}

impl Tile {
    pub fn new(label: &'static str, value: String, note: impl Into<String>) -> Self {
        Self {
            label,
            value,
            is_rate: false,
            note: note.into(),
            url: None,
            used: None,
        }
    }

    pub fn linked(self, url: String) -> Self {
        Self {
            url: Some(url),
            ..self
        }
    }

    fn is_nearly_full(&self) -> bool {
        self.used >= Some(90)
    }

    /// Adds a bar.
    pub fn filled(self, used: u64, limit: u64) -> Self {
        let used = used.saturating_mul(100).checked_div(limit);
        Self {
            used: used.map(|percent| percent.min(100)),
            ..self
        }
    }
}

/// A row of tiles.
#[derive(Template, Debug)]
#[template(path = "tiles.html")]
pub struct Tiles {
    pub tiles: Vec<Tile>,
}

/// Names and values.
#[derive(Template, Debug)]
#[template(path = "facts.html")]
pub struct Facts {
    pub title: &'static str,
    pub facts: Vec<(String, String)>,
}

impl Facts {
    /// Leaves out empty values.
    pub fn of<const N: usize>(title: &'static str, facts: [(&str, String); N]) -> Html {
        let facts = facts.into_iter().filter(|(_, value)| !value.is_empty());
        let facts = facts
            .map(|(name, value)| (name.to_owned(), value))
            .collect();
        Html::of(&Self { title, facts })
    }
}

/// Two parts side by side.
#[derive(Template, Debug)]
#[template(path = "columns.html")]
pub struct Columns {
    pub left: Html,
    pub right: Html,
}

/// A statement that stands out: an alarm, a finding, or the result of a change.
#[derive(Template, Clone, Debug)]
#[template(path = "notice.html")]
pub struct Notice {
    /// The style: `good`, `info`, `warning` or `bad`.
    pub tone: &'static str,
    pub title: String,
    pub text: String,
    /// What mends it: a command, or a sentence.
    pub remedy: String,
    /// The lines of the log that it is about.
    pub logged: Vec<String>,
    /// Where to read more.
    pub link: Option<Link>,
}

impl Notice {
    pub fn new(tone: &'static str, text: impl Into<String>) -> Self {
        Self {
            tone,
            title: String::new(),
            text: text.into(),
            remedy: String::new(),
            logged: Vec::new(),
            link: None,
        }
    }

    /// The text, with its commands as code.
    pub fn statement(&self) -> Html {
        prose::statement(&self.text)
    }

    /// The text of a warning in the log. It is the catalogue's, so everything in backticks is code.
    pub fn meaning(&self) -> Html {
        prose::remedy(&self.text)
    }

    /// The remedy, with its commands as code.
    pub fn advice(&self) -> Html {
        prose::remedy(&self.remedy)
    }

    /// An operation's failure, whose text may quote a name.
    pub fn failure(message: &str) -> Self {
        Self::new("bad", super::text::line(message, 1_000))
    }

    /// Adds a title from a name such as `no-consumer`.
    pub fn titled(self, name: &str) -> Self {
        let mut title = name.replace(['-', '_'], " ");
        if let Some(first) = title.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        Self { title, ..self }
    }
}

impl HtmlSafe for Notice {}
