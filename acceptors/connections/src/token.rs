// SPDX-License-Identifier: Apache-2.0
//! Recognises tokens by their form, to keep them out of logs and error texts.

/// What stands in the place of a user name that is a token.
pub const REDACTED: &str = "(token)";

/// How the base64 of a JSON object begins.
const OBJECT: &str = "eyJ";

/// How the opaque tokens of OpenShift, Amazon EKS and Google begin.
const OPAQUE: [&str; 3] = ["sha256~", "k8s-aws-v1.", "ya29."];

/// Whether the text begins as a JWT does.
pub fn is_jwt(text: &str) -> bool {
    text.starts_with(OBJECT)
}

/// A client's user name as it may be shown. One that contains a token of a known form, or the beginning of one, is replaced.
pub fn redacted(user: &str) -> &str {
    // The shortest header, `{"alg":"none"}`, has 19 characters.
    const HEADER_MIN: usize = 19;
    let is_base64 = |it: char| it.is_ascii_alphanumeric() || matches!(it, '-' | '_');
    let has_header = |word: &str| {
        word.find(OBJECT)
            .is_some_and(|at| word.len() - at >= HEADER_MIN)
    };
    let is_opaque = |word: &str| OPAQUE.iter().any(|it| word.starts_with(it));
    match user.split(|it| !is_base64(it)).any(has_header) || user.split(' ').any(is_opaque) {
        true => REDACTED,
        false => user,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_a_token_is_redacted_and_others_are_not() {
        for name in [
            "eyJhbGciOiJub25lIn0.e30.",
            "Bearer eyJhbGciOiJSUzI1NiIsInR5",
            "Bearer sha256~abc",
        ] {
            assert_eq!(redacted(name), REDACTED);
        }
        for name in ["", "ann", "HarveyJones@department.example.org", "é"] {
            assert_eq!(redacted(name), name);
        }
    }
}
