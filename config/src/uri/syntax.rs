// SPDX-License-Identifier: Apache-2.0
//! The syntax of an acceptor's or connector's URI, as Artemis reads it.
//!
//! Artemis removes all white space, rewrites the list `(a,b)?query` to `a?query#b`, turns `;` into `&`, and parses the
//! result with `java.net.URI`. It decodes the query twice: once before it splits it at `&`, and once after.
//!
//! Hind also reads a scheme in upper case and a list of hosts. In two more cases it marks the parameter with a
//! [`Deviation`]: a value may hold characters that a URI must escape, and a password or path keeps its spaces and is
//! neither cut short nor changed by the second decoding.

use std::net::Ipv6Addr;
use std::ops::Range;

use crate::percent::{decode_lossy, malformed_escape};

/// Punctuation that each part of a URI may hold, beside `-_.!~*'()` (RFC 2396 and RFC 2732).
const AUTHORITY: &str = "$,;:@&=+";
const USER: &str = "$,;:&=+";
const PATH: &str = "$,;:@&=+/";
const QUERY: &str = "$,;:@&=+/?[]";

/// A URI taken apart. Offsets are bytes of the text as it was written.
#[derive(Debug)]
pub(super) struct Parts {
    /// In lower case.
    pub scheme: String,
    /// Host and port as written, without the user; empty if there are none.
    pub address: String,
    pub address_offset: usize,
    pub path: String,
    /// In the order written, repeated ones included.
    pub parameters: Vec<Written>,
    /// What follows `#`, or the further members of a list; decoded.
    pub fragment: String,
    pub fragment_offset: usize,
}

/// One decoded `name=value` of the query.
#[derive(Debug)]
pub(super) struct Written {
    pub name: String,
    /// `None` without `=`.
    pub value: Option<String>,
    pub offset: usize,
    pub deviation: Option<Deviation>,
}

/// How Hind's reading of a value differs from Artemis's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deviation {
    /// Artemis refuses the URI because of a character that is not escaped.
    Unescaped,
    /// Artemis reads another password or path.
    Literal,
}

/// Why a text is not a URI.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub offset: usize,
    pub problem: &'static str,
}

/// The text that is parsed, and for each of its bytes the offset in the text as written.
#[derive(Default)]
struct Rewritten {
    text: String,
    offsets: Vec<usize>,
}

impl Rewritten {
    fn of(written: &str) -> Self {
        let mut compact = Self::default();
        for (offset, c) in written.char_indices() {
            match c {
                ' ' if compact.ends_in_literal() && is_in_line(written, offset) => {
                    compact.push(c, offset)
                }
                ' ' | '\t'..='\r' => {}
                ';' => compact.push('&', offset),
                _ => compact.push(c, offset),
            }
        }
        match compact.text.starts_with('(') {
            true => compact.without_parentheses(),
            false => compact,
        }
    }

    /// Whether the text ends within a password or a path.
    fn ends_in_literal(&self) -> bool {
        let piece = self.text.rsplit(['?', '&']).next().unwrap_or_default();
        is_literal(piece) && !piece.ends_with('=')
    }

    /// `(a,b,c)?query` as `a?query#b,c`.
    fn without_parentheses(&self) -> Self {
        let length = self.text.len();
        let close = self.text.find(')').unwrap_or(length);
        let members = self.text[..close].trim_end_matches(',');
        let first_end = members.find(',').unwrap_or(members.len());
        let mut out = Self::default();
        out.copy(self, 1..first_end);
        let mut shared = (close + 1).min(length);
        if let Some(first) = self.text[shared..].chars().next()
            && out.text.contains('?')
        {
            out.push('&', self.offset(shared));
            shared += first.len_utf8();
        }
        out.copy(self, shared..length);
        if first_end < members.len() {
            out.push('#', self.offset(first_end));
            out.copy(self, first_end + 1..members.len());
        }
        out
    }

    fn push(&mut self, c: char, offset: usize) {
        self.text.push(c);
        self.offsets.resize(self.text.len(), offset);
    }

    fn copy(&mut self, from: &Self, range: Range<usize>) {
        self.text.push_str(&from.text[range.clone()]);
        self.offsets.extend_from_slice(&from.offsets[range]);
    }

    fn offset(&self, at: usize) -> usize {
        let offset = self.offsets.get(at).or(self.offsets.last());
        offset.copied().unwrap_or(0)
    }
}

/// Whether the space at `offset` stands between two parts of one value, rather than at its end or at a line break.
fn is_in_line(written: &str, offset: usize) -> bool {
    let before = written[..offset].trim_end_matches(' ').chars().next_back();
    let after = written[offset..].trim_start_matches(' ').chars().next();
    before.is_some_and(|c| !c.is_whitespace())
        && after.is_some_and(|c| !c.is_whitespace() && !";&,)".contains(c))
}

/// Takes `written` apart.
pub(super) fn parse(written: &str) -> Result<Parts, Fault> {
    let uri = Rewritten::of(written);
    let mut parts = reference(&uri.text).map_err(|fault| Fault {
        offset: uri.offset(fault.offset),
        ..fault
    })?;
    let offsets = parts.parameters.iter_mut().map(|it| &mut it.offset);
    for offset in offsets.chain([&mut parts.address_offset, &mut parts.fragment_offset]) {
        *offset = uri.offset(*offset);
    }
    if parts.scheme.is_empty() {
        return Err(fault(0, "it has no scheme"));
    }
    // Artemis parses the further members of a list, although it uses only the first.
    let is_uri = |member| {
        let is_escaped = |it: &Written| it.deviation != Some(Deviation::Unescaped);
        reference(member).is_ok_and(|member| member.parameters.iter().all(is_escaped))
    };
    if parts.scheme == "tcp" && !parts.fragment.split(',').all(is_uri) {
        return Err(fault(
            parts.fragment_offset,
            "a later member of the list is not a valid URI",
        ));
    }
    Ok(parts)
}

/// One URI reference by the rules of `java.net.URI`. Offsets are those of `text`.
fn reference(text: &str) -> Result<Parts, Fault> {
    let until = |from: usize, stops: &[char]| {
        let length = text[from..].find(stops);
        length.map_or(text.len(), |length| from + length)
    };
    let colon = Some(until(0, &[':', '/', '?', '#'])).filter(|at| text[*at..].starts_with(':'));
    let scheme = &text[..colon.unwrap_or(0)];
    if colon.is_some() && !is_scheme(scheme) {
        return Err(fault(0, "it has no scheme"));
    }
    let mut at = colon.map_or(0, |colon| colon + 1);
    let (mut address, mut address_offset) = ("", at);
    if text[at..].starts_with("//") {
        let (start, end) = (at + 2, until(at + 2, &['/', '?', '#']));
        address = authority(&text[start..end])
            .filter(|_| start < text.len())
            .ok_or(fault(start, "its host or port is malformed"))?;
        (address_offset, at) = (end - address.len(), end);
    }
    // An opaque URI, such as `tcp:host:1?a=b`, has neither host nor query.
    let is_opaque = colon.is_some_and(|colon| !text[colon + 1..].starts_with('/'));
    let (stops, allowed): (&[char], _) = match is_opaque {
        true => (&['#'], QUERY),
        false => (&['?', '#'], PATH),
    };
    let path = &text[at..until(at, stops)];
    if is_opaque && path.is_empty() {
        return Err(fault(at, "nothing follows its scheme"));
    }
    escaped(path, at, allowed)?;
    at += path.len();
    let mut parameters = Vec::new();
    while text[at..].starts_with(['?', '&']) {
        let piece = piece(&text[at + 1..]);
        parameters.extend(parameters_of(piece, at + 1)?);
        at += 1 + piece.len();
    }
    let fragment = text.get(at + 1..).unwrap_or_default();
    escaped(fragment, at + 1, QUERY)?;
    Ok(Parts {
        scheme: scheme.to_ascii_lowercase(),
        address: address.to_owned(),
        address_offset,
        path: path.to_owned(),
        parameters,
        fragment: decode_lossy(fragment),
        fragment_offset: at,
    })
}

fn is_scheme(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c))
}

/// What follows the user in `user@host:port`; `None` if `text` is not an authority.
fn authority(text: &str) -> Option<&str> {
    let (user, address) = text.split_once('@').unwrap_or(("", text));
    let is_valid = match address.contains('[') {
        true => escaped(user, 0, USER).is_ok() && address.split(',').all(is_host),
        false => escaped(text, 0, AUTHORITY).is_ok(),
    };
    is_valid.then_some(address)
}

/// Whether `text` is a name or a bracketed IPv6 address, with or without a port.
fn is_host(text: &str) -> bool {
    let Some((host, port)) = text.strip_prefix('[').and_then(|it| it.split_once(']')) else {
        return escaped(text, 0, AUTHORITY).is_ok();
    };
    let (host, scope) = host.split_once('%').unwrap_or((host, "none"));
    let is_scope = |c: char| c.is_ascii_alphanumeric() || "._".contains(c);
    let is_port = |digits: &str| {
        digits.bytes().all(|digit| digit.is_ascii_digit())
            && (digits.is_empty() || digits.parse::<i32>().is_ok())
    };
    host.parse::<Ipv6Addr>().is_ok()
        && (!scope.is_empty() && scope.chars().all(is_scope))
        && (port.is_empty() || port.strip_prefix(':').is_some_and(is_port))
}

/// The start of `rest`, up to the next parameter or the fragment. A `#` in a password or path belongs to it, unless a
/// URI follows.
fn piece(rest: &str) -> &str {
    let piece = rest.split('&').next().unwrap_or_default();
    let mut hashes = piece.match_indices('#').map(|(at, _)| at);
    let end = hashes.find(|at| !is_literal(&piece[..*at]) || piece[*at..].starts_with("#tcp://"));
    &piece[..end.unwrap_or(piece.len())]
}

/// Whether `piece` gives a password or a path, which is of use only if it is read exactly as meant.
fn is_literal(piece: &str) -> bool {
    let name = piece.split_once('=').map(|(name, _)| name);
    name.is_some_and(|name| name.ends_with("Password") || name.ends_with("Path"))
}

/// The parameters in one piece of the query: more than one if it holds `%26`.
fn parameters_of(piece: &str, offset: usize) -> Result<Vec<Written>, Fault> {
    let name = piece.split('=').next().unwrap_or_default();
    escaped(name, offset, QUERY)?;
    if let Some(at) = malformed_escape(piece) {
        return Err(fault(offset + at, BROKEN_ESCAPE));
    }
    let unescaped = escaped(piece, offset, QUERY).is_err();
    let once = decode_lossy(piece);
    if is_literal(piece) && !is_encoded_twice(&once) {
        let value = form_decoded(&piece[name.len() + 1..]);
        let differs = piece.contains(['#', ' ']) || value.contains(['&', '+', '%']);
        let deviation = differs.then_some(Deviation::Literal);
        return Ok(vec![Written {
            name: form_decoded(name),
            value: Some(value),
            offset,
            deviation: deviation.or(unescaped.then_some(Deviation::Unescaped)),
        }]);
    }
    let written = |text: &str| {
        let pair = text.split_once('=');
        let is_refused = unescaped || (pair.is_some() && malformed_escape(text).is_some());
        Written {
            name: pair.map_or(text.to_owned(), |(name, _)| form_decoded(name)),
            value: pair.map(|(_, value)| form_decoded(value)),
            offset,
            deviation: is_refused.then_some(Deviation::Unescaped),
        }
    };
    let texts = once.split('&').filter(|text| !text.trim().is_empty());
    Ok(texts.map(written).collect())
}

/// Whether a text that has been decoded once holds escapes again.
fn is_encoded_twice(once: &str) -> bool {
    once.contains('%') && malformed_escape(once).is_none()
}

const BROKEN_ESCAPE: &str = "% is not followed by two hexadecimal digits";

/// Checks that `text`, which starts at `offset`, holds only characters that need no escape or are `allowed`.
fn escaped(text: &str, offset: usize, allowed: &str) -> Result<(), Fault> {
    let is_legal = |c: char| match c.is_ascii() {
        true => c.is_ascii_alphanumeric() || "-_.!~*'()%".contains(c) || allowed.contains(c),
        false => !c.is_whitespace() && !c.is_control(),
    };
    if let Some(at) = text.find(|c| !is_legal(c)) {
        return Err(fault(offset + at, "this character must be percent-encoded"));
    }
    malformed_escape(text).map_or(Ok(()), |at| Err(fault(offset + at, BROKEN_ESCAPE)))
}

/// As [`decode_lossy`], with `+` for a space (`java.net.URLDecoder`).
fn form_decoded(text: &str) -> String {
    decode_lossy(&text.replace('+', " "))
}

const fn fault(offset: usize, problem: &'static str) -> Fault {
    Fault { offset, problem }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::uri::split_at_port;

    type Answer = BTreeMap<String, Option<String>>;

    /// Recorded from Artemis 2.44 by `record.py` in the same folder.
    const RECORDED: &str = include_str!("../../tests/data/uris/artemis.jsonl");

    /// What Artemis would answer if it read `uri` as Hind does, without Hind's extensions.
    fn answer(uri: &str) -> Option<Answer> {
        let parts = parse(uri).ok()?;
        if parts.address.contains(',') && parts.address.contains('[') {
            return None;
        }
        let is_vm = parts.scheme == "vm";
        let deviates = |it: &Written| it.deviation.is_some();
        let is_upper_case = uri.split(':').next()?.contains(char::is_uppercase);
        if !(is_vm || parts.scheme == "tcp")
            || is_upper_case
            || parts.parameters.iter().any(deviates)
        {
            return None;
        }
        let mut answer = Answer::new();
        if is_vm {
            return Some(answer);
        }
        let (host, port) = split_at_port(&parts.address);
        let port = port.parse::<i32>().unwrap_or(-1);
        answer.insert("host".to_owned(), Some(host.to_owned()));
        answer.insert("port".to_owned(), Some(port.to_string()));
        answer.extend(parts.parameters.into_iter().map(|it| (it.name, it.value)));
        Some(answer)
    }

    /// Leaves out the id of `vm://`, and a host or port that Artemis did not find and cannot listen on.
    fn comparable(mut artemis: Answer, hind: &mut Answer) -> Answer {
        artemis.remove("serverId");
        for (name, missing) in [("host", "null"), ("port", "-1")] {
            if artemis.get(name) == Some(&Some(missing.to_owned())) {
                artemis.remove(name);
                hind.remove(name);
            }
        }
        artemis
    }

    #[test]
    fn generated_uris_are_read_as_artemis_reads_them() {
        let (mut read, mut refused, mut different) = (0, 0, Vec::new());
        for line in RECORDED.lines() {
            let (uri, artemis): (String, Option<Answer>) =
                serde_json::from_str(line).expect("JSON");
            let mut hind = answer(&uri);
            let artemis = match (artemis, &mut hind) {
                (Some(artemis), Some(hind)) => Some(comparable(artemis, hind)),
                (artemis, _) => artemis,
            };
            match &hind {
                _ if hind != artemis => {
                    different.push(format!("{uri:?}: {hind:?}, not {artemis:?}"))
                }
                Some(_) => read += 1,
                None => refused += 1,
            }
        }
        assert!(different.is_empty(), "{}", different.join("\n"));
        assert!(
            read > 200 && refused > 200,
            "{read} read, {refused} refused"
        );
    }

    #[test]
    fn a_password_is_decoded_once_unless_it_is_encoded_twice() {
        let table = [
            ("a%3Bb", "a;b", None),
            ("a%252Bb", "a+b", None),
            ("a%2Bb%26c", "a+b&c", Some(Deviation::Literal)),
            ("100%25", "100%", Some(Deviation::Literal)),
            ("a#b", "a#b", Some(Deviation::Literal)),
            (" a  b ", "a  b", Some(Deviation::Literal)),
            ("a \n  b", "ab", None),
            ("a^b", "a^b", Some(Deviation::Unescaped)),
        ];
        for (written, value, deviation) in table {
            let parts = parse(&format!("tcp://h:1?keyStorePassword={written};next=1"));
            let parameters = parts.expect("a URI").parameters;
            let found = (parameters[0].value.as_deref(), parameters[0].deviation);
            assert_eq!(found, (Some(value), deviation), "{written}");
            assert_eq!(parameters[1].name, "next");
        }
    }
}
