// SPDX-License-Identifier: Apache-2.0
//! The `filePattern` of a rolling appender: how archived log files are named.

/// A parsed `filePattern`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilePattern {
    /// The path of an archive, without the extension for compression.
    pub parts: Vec<Part>,
    /// The pattern ends in `.gz`.
    pub gzip: bool,
}

/// A piece of a [`FilePattern`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    Text(String),
    /// A field of `%d{…}`, as a `strftime` conversion, and the unit that it counts.
    Date(&'static str, Unit),
    /// `%i`, padded with zeros to this width.
    Index(usize),
}

/// Units of time, shortest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    Second,
    Minute,
    Hour,
    Day,
    Month,
    Year,
}

/// The fields of Java's `SimpleDateFormat` that Hind can write.
const FIELDS: [(&str, &str, Unit); 14] = [
    ("yyyy", "%Y", Unit::Year),
    ("yy", "%y", Unit::Year),
    ("MMMM", "%B", Unit::Month),
    ("MMM", "%b", Unit::Month),
    ("MM", "%m", Unit::Month),
    ("M", "%-m", Unit::Month),
    ("dd", "%d", Unit::Day),
    ("d", "%-d", Unit::Day),
    ("EEE", "%a", Unit::Day),
    ("HH", "%H", Unit::Hour),
    ("H", "%-H", Unit::Hour),
    ("mm", "%M", Unit::Minute),
    ("ss", "%S", Unit::Second),
    ("SSS", "%3f", Unit::Second),
];

impl FilePattern {
    /// `<path>.<date>`, for an appender without a usable pattern.
    pub fn dated(path: &str) -> Self {
        let mut parts = vec![Part::Text(format!("{path}."))];
        parts.extend(date("yyyy-MM-dd").expect("these are known fields"));
        Self { parts, gzip: false }
    }

    /// # Errors
    /// The piece of the pattern that Hind does not support.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut rest = text.strip_suffix(".gz").unwrap_or(text);
        let gzip = rest.len() < text.len();
        let mut parts = Vec::new();
        while let Some((before, after)) = rest.split_once('%') {
            parts.push(Part::Text(before.to_owned()));
            let word = after.trim_start_matches(|c: char| c.is_ascii_digit());
            let width: u8 = after[..after.len() - word.len()].parse().unwrap_or(0);
            let named = |long, short| word.strip_prefix(long).or_else(|| word.strip_prefix(short));
            if let Some(after) = named("index", "i") {
                parts.push(Part::Index(width.into()));
                rest = after;
            } else if let Some(after) = named("date", "d") {
                let option = after.strip_prefix('{').and_then(|it| it.split_once('}'));
                let (format, after) = option.unwrap_or(("yyyy-MM-dd", after));
                if after.starts_with('{') {
                    return Err("a time zone".to_owned());
                }
                parts.extend(date(format)?);
                rest = after;
            } else {
                rest = word.strip_prefix('%').ok_or_else(|| format!("%{after}"))?;
                parts.push(Part::Text("%".to_owned()));
            }
        }
        parts.push(Part::Text(rest.to_owned()));
        Ok(Self { parts, gzip })
    }

    /// The shortest unit of time in the pattern; `None` without a date.
    pub fn unit(&self) -> Option<Unit> {
        let units = self.parts.iter().filter_map(|part| match part {
            Part::Date(_, unit) => Some(*unit),
            _ => None,
        });
        units.min()
    }

    /// Whether it contains `%i`.
    pub fn has_index(&self) -> bool {
        self.parts.iter().any(|part| matches!(part, Part::Index(_)))
    }
}

fn date(format: &str) -> Result<Vec<Part>, String> {
    let mut parts = Vec::new();
    let mut rest = format;
    while let Some(first) = rest.chars().next() {
        let (run, mut after) = rest.split_at(rest.find(|c| c != first).unwrap_or(rest.len()));
        if first == '\'' {
            let text;
            (text, after) = rest[1..].split_once('\'').ok_or("an open quote")?;
            parts.push(Part::Text(text.to_owned()));
        } else if first.is_ascii_alphabetic() {
            let field = FIELDS.iter().find(|(letters, ..)| *letters == run);
            let (_, conversion, unit) = field.ok_or_else(|| format!("the date field {run}"))?;
            parts.push(Part::Date(conversion, *unit));
        } else {
            parts.push(Part::Text(run.to_owned()));
        }
        rest = after;
    }
    Ok(parts)
}
