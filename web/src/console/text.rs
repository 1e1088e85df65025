// SPDX-License-Identifier: Apache-2.0
//! Names, numbers and times as the pages show them. The templates escape the results.

use std::fmt::Write;

/// The characters of a name that a table or a sentence shows.
const NAME_MAX: usize = 120;

/// A name for a table or a sentence.
pub fn name(text: &str) -> String {
    line(text, NAME_MAX)
}

/// As [`name`], but a store-and-forward queue has neither its prefix nor its whole node id. A cluster has many.
pub fn short_name(text: &str) -> String {
    let rest = text.strip_prefix("$.artemis.internal.sf.");
    match rest.and_then(|rest| rest.rsplit_once('.')) {
        Some((cluster, node)) => format!("…sf.{}.{}", name(cluster), line(node, 8)),
        None => name(text),
    }
}

/// Text on one line, cut after `max` characters. Characters that are invisible or reorder others appear as code points.
pub fn line(text: &str, max: usize) -> String {
    let mut characters = text.chars();
    let mut shown = String::new();
    for character in characters.by_ref().take(max) {
        push_visible(&mut shown, character);
    }
    if characters.next().is_some() {
        shown.push('…');
    }
    shown
}

/// As [`line`], but whole, and with its line breaks and tabs.
pub fn block(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.replace("\r\n", "\n").chars() {
        match character {
            '\n' | '\t' => shown.push(character),
            _ => push_visible(&mut shown, character),
        }
    }
    shown
}

fn push_visible(shown: &mut String, character: char) {
    let is_invisible = matches!(character,
        '\u{ad}' | '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    if is_invisible || character.is_control() {
        write!(shown, "‹U+{:04X}›", u32::from(character)).expect("a string accepts any text");
    } else {
        shown.push(character);
    }
}

/// `1,234,567`.
pub fn count(number: u64) -> String {
    match number {
        0..1_000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1_000), number % 1_000),
    }
}

/// `1 message`, `2 messages`.
pub fn counted(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", count(number))
}

/// A rate per second, without its unit; a dash if it is not known yet.
pub fn rate(per_second: Option<f64>) -> String {
    match per_second {
        None => "–".to_owned(),
        Some(rate) if (0.05..9.95).contains(&rate) => format!("{rate:.1}"),
        Some(rate) => count(rate.round() as u64),
    }
}

/// `1.5k`, `20M`: short enough for an axis.
pub fn short(number: f64) -> String {
    let units = [(1e9, "G"), (1e6, "M"), (1e3, "k")];
    let unit = units.into_iter().find(|(size, _)| number >= *size);
    let (size, unit) = unit.unwrap_or((1.0, ""));
    format!("{}{unit}", (number / size * 100.0).round() / 100.0)
}

/// `512 B`, `1.5 MiB`.
pub fn bytes(size: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(bits, _)| size >> bits > 0) {
        Some((bits, unit)) => format!("{:.1} {unit}", size as f64 / (1_u64 << bits) as f64),
        None => format!("{size} B"),
    }
}

/// The two largest units: `45 s`, `3 min 20 s`, `2 d`.
pub fn duration(seconds: u64) -> String {
    let (major, unit, minor, lesser) = match seconds {
        0..60 => (seconds, "s", 0, ""),
        60..3_600 => (seconds / 60, "min", seconds % 60, "s"),
        3_600..86_400 => (seconds / 3_600, "h", seconds / 60 % 60, "min"),
        _ => (seconds / 86_400, "d", seconds / 3_600 % 24, "h"),
    };
    match minor {
        0 => format!("{major} {unit}"),
        _ => format!("{major} {unit} {minor} {lesser}"),
    }
}

/// A time in ms since 1970 as `17 Dec 2026 16:33:30 UTC`; a dash for 0.
pub fn time(wall: u64) -> String {
    match wall {
        0 => "–".to_owned(),
        _ => java_date(&hind_model::time::date(wall)),
    }
}

/// The time of day in UTC of a time in ms since 1970: `16:33` or `16:33:30`.
pub fn clock(wall: u64, has_seconds: bool) -> String {
    let seconds = wall / 1_000;
    let clock = format!("{:02}:{:02}", seconds / 3_600 % 24, seconds / 60 % 60);
    match has_seconds {
        true => format!("{clock}:{:02}", seconds % 60),
        false => clock,
    }
}

/// Rewrites Java's `Thu Dec 17 16:33:30 UTC 2026` as [`time`] does.
pub fn java_date(date: &str) -> String {
    match Vec::from_iter(date.split(' '))[..] {
        [_, month, day, clock, zone, year] => format!("{day} {month} {year} {clock} {zone}"),
        _ => name(date),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invisible_characters_are_shown_and_long_text_is_cut() {
        assert_eq!(name("a\u{202e}b\0\n"), "a‹U+202E›b‹U+0000›‹U+000A›");
        assert_eq!(block("a\r\n\tb\r"), "a\n\tb‹U+000D›");
        assert_eq!(line("äöü", 2), "äö…");
        assert_eq!(line("äö", 2), "äö");
        assert_eq!(
            short_name("$.artemis.internal.sf.a.b.0123456789"),
            "…sf.a.b.01234567…"
        );
    }

    #[test]
    fn numbers_are_grouped_and_scaled() {
        assert_eq!(count(1_002_030), "1,002,030");
        assert_eq!(
            [0.0, 0.26, 1234.4].map(Some).map(rate),
            ["0", "0.3", "1,234"]
        );
        assert_eq!([0.5, 1_500.0, 2e7].map(short), ["0.5", "1.5k", "20M"]);
        assert_eq!([1_023, 1_536].map(bytes), ["1023 B", "1.5 KiB"]);
        assert_eq!(
            [59, 200, 172_800].map(duration),
            ["59 s", "3 min 20 s", "2 d"]
        );
        assert_eq!(time(86_400_000), "02 Jan 1970 00:00:00 UTC");
    }
}
