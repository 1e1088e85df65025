// SPDX-License-Identifier: Apache-2.0
//! Jolokia's paths, in URLs and inside values: `/` separates the elements, and `!` escapes the next character.

use nom::branch::alt;
use nom::character::complete::{anychar, char, none_of};
use nom::multi::{fold_many0, separated_list0};
use nom::sequence::preceded;
use nom::{IResult, Parser};

/// The elements of a path. Slashes at its start and end do not count.
pub(super) fn split(path: &str) -> Vec<String> {
    let elements = separated_list0(char('/'), element).parse(path.trim_start_matches('/'));
    let mut elements = elements.map_or_else(|_| Vec::new(), |(_, elements)| elements);
    while elements.last().is_some_and(String::is_empty) {
        elements.pop();
    }
    elements
}

fn element(input: &str) -> IResult<&str, String> {
    let character = alt((preceded(char('!'), anychar), none_of("/")));
    let append = |mut text: String, character| {
        text.push(character);
        text
    };
    fold_many0(character, String::new, append).parse(input)
}

/// The path with these elements.
pub(super) fn join(elements: &[String]) -> String {
    let escape = |it: &String| it.replace('!', "!!").replace('/', "!/");
    elements.iter().map(escape).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;
    use crate::mbean::object_name::tests::random_text;

    #[test]
    fn escapes_keep_slashes_inside_an_element() {
        assert_eq!(
            split("/read/a!/b!!/!\"c//d!/"),
            ["read", "a/b!", "\"c", "", "d/"]
        );
        assert_eq!(split("a!"), ["a!"]);
        assert!(split("//").is_empty());
    }

    #[test]
    fn any_elements_survive_joining_and_any_path_survives_splitting() {
        let mut random = Random::new(4);
        for _ in 0..5000 {
            let elements = [(); 3].map(|()| random_text(&mut random, "a!/\"é", 5) + "/");
            assert_eq!(split(&join(&elements)), elements);
            let found = split(&random_text(&mut random, "a!/\"é", 12));
            assert_eq!(split(&join(&found)), found);
        }
    }
}
