// SPDX-License-Identifier: Apache-2.0
//! Percent-decoding (RFC 3986 §2.1), with the checks of `java.net.URI` that `percent-encoding` leaves out.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

/// Decodes `text`; `None` if an escape is malformed or the result is not UTF-8.
pub(crate) fn decode(text: &str) -> Option<String> {
    if malformed_escape(text).is_some() {
        return None;
    }
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.ok().map(Cow::into_owned)
}

/// Decodes `text`. A `%` that starts no escape stays, and invalid UTF-8 becomes U+FFFD.
pub(crate) fn decode_lossy(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// The offset of the first `%` that is not followed by two hexadecimal digits.
pub(crate) fn malformed_escape(text: &str) -> Option<usize> {
    let is_escape = |at: usize| {
        let digits = text.as_bytes().get(at + 1..at + 3);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let mut percents = text.match_indices('%').map(|(at, _)| at);
    percents.find(|at| !is_escape(*at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bad_escapes_fail_strict_decoding_and_survive_lossy_decoding() {
        for (text, strict, lossy) in [
            ("a%20b+%c3%A9", Some("a b+é"), "a b+é"),
            ("%2541", Some("%41"), "%41"),
            ("5%", None, "5%"),
            ("%4", None, "%4"),
            ("%+4%41", None, "%+4A"),
            ("%é", None, "%é"),
            ("%ff", None, "\u{fffd}"),
        ] {
            assert_eq!(decode(text).as_deref(), strict, "{text}");
            assert_eq!(decode_lossy(text), lossy, "{text}");
        }
    }
}
