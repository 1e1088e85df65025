// SPDX-License-Identifier: Apache-2.0
//! Parses the pattern of Log4j's PatternLayout.

use super::date_format::DateFormat;

/// Limits on the nesting of conversions, and on the width to which one is padded.
const DEPTH_MAX: usize = 16;
const WIDTH_MAX: usize = 10_000;

/// The conversions that write what only a JVM has. Log4j also writes nothing for an event without an exception or a marker.
const EMPTY: &str = "ex throwable exception xEx xThrowable xException rEx rThrowable rException marker markerSimpleName \
    X mdc MDC x NDC K map MAP";
const OF_JVM: &str = "L line M method F file l location fqcn T tid threadId tp threadPriority r relative N nano sn sequenceNumber \
    u uuid endOfBatch";
/// The conversions that only colour another pattern.
const COLOURS: &str = "highlight style black blue cyan green magenta red white yellow";
const OTHERS: &str = "d date p level c logger C class m msg message t tn thread threadName n pid processId json enc encode replace \
    maxLen maxLength notEmpty varsNotEmpty variablesNotEmpty equals equalsIgnoreCase";

/// A parsed pattern.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Layout(pub Vec<(Conversion, Width)>);

/// One part of a pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Conversion {
    Text(String),
    Date(DateFormat),
    /// With its options, such as `lowerCase=true` and `WARN=Warning`.
    Level(Vec<(String, String)>),
    /// With its precision, such as `1` or `1.`.
    Logger(String),
    Message,
    Thread,
    Process,
    /// Hind's own: the whole event as one JSON object.
    Json,
    Encoded(Layout, Encoding),
    Replaced(Layout, Replacement),
    /// So many characters at most.
    Shortened(Layout, usize),
    /// Nothing if one of its conversions is empty.
    NotEmpty(Layout),
    /// The last layout if the first one gives this text, and otherwise the first.
    Equals {
        layout: Layout,
        text: String,
        ignores_case: bool,
        then: Layout,
    },
    Nested(Layout),
}

/// The format for which `%enc` escapes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Html,
    Xml,
    Json,
    LineEnds,
}

/// The format modifier of a conversion, as in `%-5.10p`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Width {
    pub least: usize,
    pub pads_right: bool,
    pub pads_with_zeros: bool,
    pub most: Option<usize>,
    pub cuts_end: bool,
}

/// The regular expression of `%replace`, and what stands for its matches.
#[derive(Clone, Debug)]
pub struct Replacement(fancy_regex::Regex, String);

impl PartialEq for Replacement {
    fn eq(&self, other: &Self) -> bool {
        (self.0.as_str(), &self.1) == (other.0.as_str(), &other.1)
    }
}

impl Eq for Replacement {}

impl Replacement {
    /// `None` if the expression takes too long. The text must not be written then, because it may have a secret.
    pub fn apply(&self, text: &str) -> Option<String> {
        self.0.try_replacen(text, 0, &*self.1).ok().map(Into::into)
    }
}

impl Layout {
    /// Parses a pattern, and appends to `problems` what has no effect in it.
    pub fn parse(pattern: &str, problems: &mut Vec<String>) -> Self {
        Parser { problems, depth: 0 }.layout(pattern)
    }
}

struct Parser<'a> {
    problems: &'a mut Vec<String>,
    depth: usize,
}

fn is_among(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|it| it == name)
}

impl Parser<'_> {
    fn layout(&mut self, pattern: &str) -> Layout {
        if self.depth == DEPTH_MAX {
            self.problems.push(format!("conversions are nested more than {DEPTH_MAX} deep, so the inner ones write the message"));
            return Layout(vec![(Conversion::Message, Width::default())]);
        }
        self.depth += 1;
        let text = |it: &str| {
            (
                Conversion::Text(
                    it.replace("\\n", "\n")
                        .replace("\\t", "\t")
                        .replace("\\r", "\r"),
                ),
                Width::default(),
            )
        };
        let (mut parts, mut rest) = (Vec::new(), pattern);
        while let Some((before, after)) = rest.split_once('%') {
            parts.extend((!before.is_empty()).then(|| text(before)));
            if let Some(after) = after.strip_prefix('%') {
                parts.push(text("%"));
                rest = after;
                continue;
            }
            let (width, after) = width(after);
            let word = &after[..after
                .find(|it: char| !it.is_ascii_alphabetic())
                .unwrap_or(after.len())];
            // The longest known name counts, so `%mx` is `%m` and a letter.
            let is_known = |name: &&str| {
                [EMPTY, OF_JVM, COLOURS, OTHERS]
                    .iter()
                    .any(|it| is_among(it, name))
            };
            let name = (1..=word.len())
                .rev()
                .map(|it| &word[..it])
                .find(is_known)
                .unwrap_or(word);
            let options;
            (options, rest) = self::options(&after[name.len()..]);
            parts.push((self.conversion(name, &options), width));
        }
        parts.extend((!rest.is_empty()).then(|| text(rest)));
        self.depth -= 1;
        Layout(parts)
    }

    fn conversion(&mut self, name: &str, options: &[&str]) -> Conversion {
        let option = |index: usize| options.get(index).copied().unwrap_or_default();
        match name {
            "d" | "date" => {
                Conversion::Date(DateFormat::parse(option(0), option(1), self.problems))
            }
            "p" | "level" => {
                let pairs = options
                    .iter()
                    .flat_map(|it| it.split(','))
                    .filter_map(|it| it.split_once('='));
                Conversion::Level(
                    pairs
                        .map(|it| (it.0.trim().to_owned(), it.1.trim().to_owned()))
                        .collect(),
                )
            }
            "c" | "logger" | "C" | "class" => Conversion::Logger(option(0).trim().to_owned()),
            "m" | "msg" | "message" => Conversion::Message,
            "t" | "tn" | "thread" | "threadName" => Conversion::Thread,
            "pid" | "processId" => Conversion::Process,
            "json" => Conversion::Json,
            "n" => Conversion::Text("\n".to_owned()),
            "enc" | "encode" => {
                let encoding = match &*option(1).trim().to_ascii_uppercase() {
                    "JSON" => Encoding::Json,
                    "XML" => Encoding::Xml,
                    "CRLF" => Encoding::LineEnds,
                    _ => Encoding::Html,
                };
                Conversion::Encoded(self.layout(option(0)), encoding)
            }
            "replace" => match fancy_regex::Regex::new(option(1)) {
                Ok(regex) => Conversion::Replaced(
                    self.layout(option(0)),
                    Replacement(regex, with_braced_groups(option(2))),
                ),
                Err(error) => {
                    self.unapplied(format!("%replace replaces nothing: {error}"), option(0))
                }
            },
            "maxLen" | "maxLength" => Conversion::Shortened(
                self.layout(option(0)),
                option(1).trim().parse().unwrap_or(100),
            ),
            "notEmpty" | "varsNotEmpty" | "variablesNotEmpty" => {
                Conversion::NotEmpty(self.layout(option(0)))
            }
            "equals" | "equalsIgnoreCase" => Conversion::Equals {
                layout: self.layout(option(0)),
                text: option(1).to_owned(),
                ignores_case: name != "equals",
                then: self.layout(option(2)),
            },
            _ if is_among(EMPTY, name) => Conversion::Nested(Layout::default()),
            _ if is_among(COLOURS, name) => {
                self.unapplied(format!("%{name} adds no colour"), option(0))
            }
            _ if is_among(OF_JVM, name) => self.unapplied(format!("%{name} writes nothing"), ""),
            _ if option(0).contains('%') => self.unapplied(
                format!("%{name} is unknown, so only the pattern inside it applies"),
                option(0),
            ),
            _ => self.unapplied(format!("%{name} is unknown, and writes nothing"), ""),
        }
    }

    fn unapplied(&mut self, problem: String, inner: &str) -> Conversion {
        self.problems.push(problem);
        Conversion::Nested(self.layout(inner))
    }
}

/// A format modifier, and the text after it.
fn width(text: &str) -> (Width, &str) {
    let rest = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.' || it == '-');
    let modifier = &text[..text.len() - rest.len()];
    let (least, most) = modifier.split_once('.').unwrap_or((modifier, ""));
    let number = |it: &str| it.trim_start_matches('-').parse::<usize>().ok();
    let width = Width {
        least: number(least).unwrap_or(0).min(WIDTH_MAX),
        pads_right: least.starts_with('-'),
        pads_with_zeros: least.starts_with('0'),
        most: number(most),
        cuts_end: most.starts_with('-'),
    };
    (width, rest)
}

/// The options in braces at the start of a text, and the text after them. An option can contain pairs of braces.
fn options(mut text: &str) -> (Vec<&str>, &str) {
    let mut all = Vec::new();
    while text.starts_with('{') {
        let mut depth = 0;
        let is_end = |it: char| {
            depth += i32::from(it == '{') - i32::from(it == '}');
            depth == 0
        };
        let Some(end) = text.find(is_end) else { break };
        all.push(&text[1..end]);
        text = &text[end + 1..];
    }
    (all, text)
}

/// Java's `$1x` is group 1 and a letter, and `\$` a dollar sign.
fn with_braced_groups(replacement: &str) -> String {
    let (mut text, mut characters) = (String::new(), replacement.chars().peekable());
    while let Some(character) = characters.next() {
        match character {
            '$' if let Some(digit) = characters.next_if(char::is_ascii_digit) => {
                text += &format!("${{{digit}}}")
            }
            '\\' if let Some(escaped) = characters.next() => {
                text += &escaped.to_string().replace('$', "$$")
            }
            other => text.push(other),
        }
    }
    text
}
