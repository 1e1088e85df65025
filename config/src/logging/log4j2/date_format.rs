// SPDX-License-Identifier: Apache-2.0
//! The options of Log4j's `%d`: a named format or the letters of Java's `SimpleDateFormat`, and a time zone.

const NAMED: [(&str, &str); 17] = [
    ("", "yyyy-MM-dd HH:mm:ss,SSS"),
    ("DEFAULT", "yyyy-MM-dd HH:mm:ss,SSS"),
    ("DEFAULT_MICROS", "yyyy-MM-dd HH:mm:ss,nnnnnn"),
    ("DEFAULT_NANOS", "yyyy-MM-dd HH:mm:ss,nnnnnnnnn"),
    ("DEFAULT_PERIOD", "yyyy-MM-dd HH:mm:ss.SSS"),
    ("ISO8601", "yyyy-MM-dd'T'HH:mm:ss,SSS"),
    ("ISO8601_PERIOD", "yyyy-MM-dd'T'HH:mm:ss.SSS"),
    ("ISO8601_BASIC", "yyyyMMdd'T'HHmmss,SSS"),
    ("ISO8601_OFFSET_DATE_TIME_HH", "yyyy-MM-dd'T'HH:mm:ss,SSSx"),
    (
        "ISO8601_OFFSET_DATE_TIME_HHMM",
        "yyyy-MM-dd'T'HH:mm:ss,SSSxx",
    ),
    (
        "ISO8601_OFFSET_DATE_TIME_HHCMM",
        "yyyy-MM-dd'T'HH:mm:ss,SSSxxx",
    ),
    ("ABSOLUTE", "HH:mm:ss,SSS"),
    ("ABSOLUTE_MICROS", "HH:mm:ss,nnnnnn"),
    ("ABSOLUTE_NANOS", "HH:mm:ss,nnnnnnnnn"),
    ("ABSOLUTE_PERIOD", "HH:mm:ss.SSS"),
    ("DATE", "dd MMM yyyy HH:mm:ss,SSS"),
    ("COMPACT", "yyyyMMddHHmmssSSS"),
];

/// How a time is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DateFormat {
    pub parts: Vec<DatePart>,
    /// The name of its time zone; empty for the system's.
    pub zone: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DatePart {
    Text(char),
    /// A directive of `strftime`.
    Field(&'static str),
    /// So many digits of the fraction of the second.
    Fraction(usize),
    /// The offset from UTC with 1: hours, 2: minutes too, 3: a colon between them. The flag writes `Z` for UTC.
    Offset(usize, bool),
    UnixMilliseconds,
}

impl DateFormat {
    pub(super) fn parse(format: &str, zone: &str, problems: &mut Vec<String>) -> Self {
        let named = NAMED.iter().find(|it| it.0 == format.trim());
        let parts = match format.trim() {
            "UNIX" => Some(vec![DatePart::Field("%s")]),
            "UNIX_MILLIS" => Some(vec![DatePart::UnixMilliseconds]),
            _ => parts(named.map_or(format, |it| it.1)),
        };
        let parts = parts.or_else(|| {
            problems.push(format!(
                "the date format {format} is not supported, so the default format applies"
            ));
            self::parts(NAMED[0].1)
        });
        Self {
            parts: parts.unwrap_or_default(),
            zone: zone.trim().to_owned(),
        }
    }
}

fn parts(format: &str) -> Option<Vec<DatePart>> {
    let (mut all, mut characters, mut is_quoted) = (Vec::new(), format.chars().peekable(), false);
    while let Some(character) = characters.next() {
        match character {
            '\'' if characters.next_if_eq(&'\'').is_none() => is_quoted = !is_quoted,
            _ if is_quoted || !character.is_ascii_alphabetic() => {
                all.push(DatePart::Text(character))
            }
            letter => {
                let count = 1 + std::iter::from_fn(|| characters.next_if_eq(&letter)).count();
                all.push(field(letter, count)?);
            }
        }
    }
    Some(all)
}

fn field(letter: char, count: usize) -> Option<DatePart> {
    Some(DatePart::Field(match (letter, count) {
        ('S', 1..=3) => return Some(DatePart::Fraction(3)),
        ('S' | 'n', _) => return Some(DatePart::Fraction(count.min(9))),
        ('X' | 'x', 1..=3) => return Some(DatePart::Offset(count, letter == 'X')),
        ('Z', _) => return Some(DatePart::Offset(if count == 2 { 3 } else { 2 }, false)),
        ('y' | 'Y', 2) => "%y",
        ('y', _) => "%Y",
        ('Y', _) => "%G",
        ('M', 1) => "%-m",
        ('M', 2) => "%m",
        ('M', 3) => "%b",
        ('M', _) => "%B",
        ('d', 1) => "%-d",
        ('d', _) => "%d",
        ('D', _) => "%j",
        ('E', 1..=3) => "%a",
        ('E', _) => "%A",
        ('H', 1) => "%-H",
        ('H', _) => "%H",
        ('h', 1) => "%-I",
        ('h', _) => "%I",
        ('m', 1) => "%-M",
        ('m', _) => "%M",
        ('s', 1) => "%-S",
        ('s', _) => "%S",
        ('a', _) => "%p",
        ('z', _) => "%Z",
        _ => return None,
    }))
}
