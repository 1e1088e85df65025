// SPDX-License-Identifier: Apache-2.0
//! JMX's ObjectName: `domain:key=value,…`, possibly a pattern.

use std::fmt;

use nom::branch::alt;
use nom::bytes::complete::{is_not, tag, take_till};
use nom::character::complete::{char, one_of};
use nom::combinator::{all_consuming, recognize};
use nom::multi::{many0_count, separated_list1};
use nom::sequence::{separated_pair, terminated};
use nom::{IResult, Parser};

/// The name of an MBean, or a pattern of names. `Display` writes the keys in their original order.
///
/// *Invariants*: keys are unique; values are as written, with their quotes, because `a=b` and `a="b"` are different names.
#[derive(Clone, Debug)]
pub struct ObjectName {
    domain: String,
    properties: Vec<(String, String)>,
    /// The list has a `*`: a matching name may have further keys.
    is_open: bool,
}

impl ObjectName {
    /// A name whose values are already quoted where they need it.
    pub fn new<'a>(domain: &str, properties: impl IntoIterator<Item = (&'a str, String)>) -> Self {
        let properties = properties.into_iter();
        Self {
            domain: domain.to_owned(),
            properties: properties.map(|(key, it)| (key.to_owned(), it)).collect(),
            is_open: false,
        }
    }

    /// Parses a name. The empty text stands for `*:*`.
    ///
    /// # Errors
    /// The reason why it is malformed.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = if text.is_empty() { "*:*" } else { text };
        let domain = terminated(take_till(|it| it == ':' || it == '\n'), char(':'));
        let item = alt((property.map(Some), tag("*").map(|_| None)));
        let mut name = all_consuming((domain, separated_list1(char(','), item)));
        let (_, (domain, items)) = name.parse(text).map_err(|_| reason(text))?;
        let wildcards = items.iter().filter(|item| item.is_none()).count();
        if wildcards > 1 {
            return Err("Cannot have several '*' characters in pattern property list".to_owned());
        }
        let properties = items.into_iter().flatten();
        let mut name = Self::new(domain, properties.map(|(key, it)| (key, it.to_owned())));
        name.is_open = wildcards == 1;
        if let Some(pair) = name.sorted().windows(2).find(|it| it[0].0 == it[1].0) {
            return Err(format!("key `{}' already defined", pair[0].0));
        }
        Ok(name)
    }

    /// The domain.
    pub fn domain(&self) -> &str {
        &self.domain
    }

    /// The keys and their values.
    pub fn properties(&self) -> &[(String, String)] {
        &self.properties
    }

    /// The value of a key, with its quotes.
    pub fn value(&self, key: &str) -> Option<&str> {
        let property = self.properties.iter().find(|(own, _)| own == key);
        property.map(|(_, value)| value.as_str())
    }

    /// Whether it has a wildcard.
    pub fn is_pattern(&self) -> bool {
        let mut values = self.properties.iter().map(|(_, value)| value);
        self.is_open || self.domain.contains(['*', '?']) || values.any(|it| has_wildcard(it))
    }

    /// Whether `name` is this name, or matches this pattern.
    pub fn matches(&self, name: &Self) -> bool {
        self.matches_except(name, &[])
    }

    /// Whether `name` would match with suitable values for the keys `unknown`.
    pub fn matches_except(&self, name: &Self, unknown: &[&str]) -> bool {
        let fits = |(key, own): &(String, String)| match name.value(key) {
            None => false,
            Some(_) if unknown.contains(&key.as_str()) => true,
            Some(value) if has_wildcard(own) => glob(own, value),
            Some(value) => own == value,
        };
        (self.is_open || self.properties.len() == name.properties.len())
            && self.properties.iter().all(fits)
            && glob(&self.domain, &name.domain)
    }

    /// The name with its keys in alphabetical order.
    pub fn canonical(&self) -> String {
        format!("{}:{}", self.domain, self.key_list(true))
    }

    /// What follows the colon, with the keys in alphabetical or in their original order.
    pub fn key_list(&self, canonical: bool) -> String {
        let properties = match canonical {
            true => self.sorted(),
            false => self.properties.iter().collect(),
        };
        let mut list = String::new();
        for (key, value) in properties {
            list.extend([key.as_str(), "=", value.as_str(), ","]);
        }
        match self.is_open {
            true => list.push('*'),
            false => list.truncate(list.len().saturating_sub(1)),
        }
        list
    }

    fn sorted(&self) -> Vec<&(String, String)> {
        let mut properties: Vec<_> = self.properties.iter().collect();
        properties.sort();
        properties
    }
}

impl fmt::Display for ObjectName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.domain, self.key_list(false))
    }
}

fn property(input: &str) -> IResult<&str, (&str, &str)> {
    let escape = recognize((char('\\'), one_of("\\\"*?n")));
    let content = many0_count(alt((is_not("\\\"\n"), escape)));
    let quoted = recognize((char('"'), content, char('"')));
    let plain = take_till(|it| ",=:\"\n".contains(it));
    separated_pair(is_not(",=:*?\n"), char('='), alt((quoted, plain))).parse(input)
}

/// Why a text is not a name, in Java's words for the common mistakes.
fn reason(text: &str) -> &'static str {
    match text.split_once(':') {
        None | Some((_, "")) => "Key properties cannot be empty",
        Some((_, keys)) if keys.matches('"').count() % 2 == 1 => "Unterminated quoted value",
        Some((_, keys)) if !keys.contains('=') => "Unterminated key property part",
        Some(_) => "Invalid character in a key or value",
    }
}

/// Whether a value has a `*` or `?` that is not escaped.
pub fn has_wildcard(value: &str) -> bool {
    let is_quoted = value.starts_with('"');
    let mut is_escaped = false;
    value.bytes().any(|byte| {
        let is_wildcard = !is_escaped && matches!(byte, b'*' | b'?');
        is_escaped = is_quoted && !is_escaped && byte == b'\\';
        is_wildcard
    })
}

/// Any text as a quoted value.
pub fn quote(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len() + 2);
    quoted.push('"');
    for character in text.chars() {
        match character {
            '\n' => quoted.push_str("\\n"),
            '\\' | '"' | '*' | '?' => quoted.extend(['\\', character]),
            _ => quoted.push(character),
        }
    }
    quoted.push('"');
    quoted
}

/// The text of a quoted value; `None` if it has no quotes.
pub fn unquote(value: &str) -> Option<String> {
    let mut characters = value.strip_prefix('"')?.strip_suffix('"')?.chars();
    let mut text = String::new();
    while let Some(character) = characters.next() {
        text.push(match character {
            '\\' => characters
                .next()
                .map(|it| if it == 'n' { '\n' } else { it })?,
            _ => character,
        });
    }
    Some(text)
}

/// Whether `text` matches a pattern in which `*` stands for any text and `?` for one character. It only ever returns to the
/// last `*`, so the time is at most the product of the lengths.
pub fn glob(pattern: &str, text: &str) -> bool {
    let (mut pattern, mut text) = (pattern.chars(), text.chars());
    let mut retry = None;
    loop {
        match pattern.next() {
            Some('*') => retry = Some((pattern.clone(), text.clone())),
            wanted => match (wanted, text.next()) {
                (None, None) => return true,
                (Some(wanted), Some(found)) if wanted == '?' || wanted == found => {}
                _ => {
                    let Some((after_star, rest)) = &mut retry else {
                        return false;
                    };
                    if rest.next().is_none() {
                        return false;
                    }
                    (pattern, text) = (after_star.clone(), rest.clone());
                }
            },
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use hind_model::random::Random;

    use super::*;

    /// Up to `longest` characters of an alphabet.
    pub fn random_text(random: &mut Random, alphabet: &str, longest: u64) -> String {
        let alphabet: Vec<char> = alphabet.chars().collect();
        let length = random.number() % (longest + 1);
        let character = |_| alphabet[random.number() as usize % alphabet.len()];
        (0..length).map(character).collect()
    }

    const AWKWARD: &str = "an\"\\*?,=:\n é/";

    fn name(text: &str) -> ObjectName {
        ObjectName::parse(text).expect("a valid name")
    }

    #[test]
    fn patterns_match_as_in_jmx() {
        let queue = name(r#"d.e:queue="a\*",type=Q"#);
        for (pattern, expected) in [
            (r#"d.e:type=Q,queue="a\*""#, true),
            (r#"d.?:type=*,queue="a*""#, true),
            ("*:*,type=Q", true),
            ("", true),
            ("d.e:type=Q", false),
            (r#"d.e:type="Q",*"#, false),
            ("d.e:queue=a*,*", false),
            ("d.e:other=*,*", false),
            (":*", false),
        ] {
            assert_eq!(name(pattern).matches(&queue), expected, "{pattern}");
        }
    }

    #[test]
    fn malformed_names_are_refused() {
        for text in [
            "d",
            "d:",
            "d:a",
            "d:a=b,",
            "d:a=b,a=c",
            "d:*,*",
            "d:=b",
            "d:a=b=c",
            r#"d:a="\x""#,
            r#"d:a="b"c"#,
        ] {
            assert!(ObjectName::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn any_quoted_text_is_read_back_and_is_no_pattern() {
        let mut random = Random::new(1);
        for _ in 0..5000 {
            let text = random_text(&mut random, AWKWARD, 8);
            let parsed = name(&format!("d:z={},a=b", quote(&text)));
            assert!(!parsed.is_pattern(), "{text:?}");
            assert_eq!(parsed.value("z").and_then(unquote), Some(text));
        }
    }

    #[test]
    fn a_mutated_name_is_refused_or_has_a_stable_canonical_form() {
        let (mut random, mut accepted) = (Random::new(2), 0);
        for _ in 0..10_000 {
            let mut text = r#"d:z="a\"b",m=c?,*"#.to_owned();
            let place = random.number() as usize % text.len();
            text.replace_range(place..=place, &random_text(&mut random, AWKWARD, 3));
            if let Ok(parsed) = ObjectName::parse(&text) {
                assert_eq!(name(&parsed.canonical()).to_string(), parsed.canonical());
                accepted += 1;
            }
        }
        assert!(accepted > 1000, "{accepted}");
    }

    #[test]
    fn glob_agrees_with_exhaustive_search() {
        fn search(pattern: &[u8], text: &[u8]) -> bool {
            match (pattern, text) {
                ([b'*', rest @ ..], _) => (0..=text.len()).any(|at| search(rest, &text[at..])),
                ([wanted, rest @ ..], [found, text @ ..]) => {
                    (*wanted == b'?' || wanted == found) && search(rest, text)
                }
                _ => pattern.is_empty() && text.is_empty(),
            }
        }
        let mut random = Random::new(3);
        for _ in 0..20_000 {
            let pattern = random_text(&mut random, "ab*?", 6);
            let text = random_text(&mut random, "ab", 7);
            let expected = search(pattern.as_bytes(), text.as_bytes());
            assert_eq!(glob(&pattern, &text), expected, "{pattern} {text}");
        }
    }
}
