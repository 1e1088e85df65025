// SPDX-License-Identifier: Apache-2.0
//! Seeded mutations of valid selectors.

use hind_model::selector::Selector;

use super::{Message, T};

/// Valid selectors that together use every operator; mutations of them reach deep into the parser.
const SEEDS: [&str; 8] = [
    "JMSPriority > 5 AND colour IN ('red', 'bl''ue') OR NOT (weight BETWEEN 2.5 AND 0x1F)",
    "name LIKE 'a!_%b' ESCAPE '!' AND name NOT LIKE '%_x%' AND missing IS NOT NULL",
    "hyphenated_props:a-b = 7 OR -rank * (two + 3L) / 2 % 5 <= .5E-3",
    "convert_string_expressions:digits >= 18 AND digits <> '21' AND truthful = TRUE",
    "\"a.b\" = 8 /* comment */ AND name + '!' = 'James!' -- to the end\n AND yes",
    "((((a = 1) OR b = 2) AND c = 3) OR d <> 017) = FALSE",
    "country NOT IN ('UK','US') AND age NOT BETWEEN - - 1 AND + 9223372036854775808",
    "ünïcode = 1 AND JMSDeliveryMode = 'NON_PERSISTENT' AND NULL IS NULL",
];

/// Xorshift: the same mutations in every run.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 % limit as u64) as usize
    }
}

/// Deletes, doubles, moves or replaces some characters or words of a seed, or splices two seeds.
fn mutate(random: &mut Random) -> String {
    let mut characters: Vec<char> = SEEDS[random.below(SEEDS.len())].chars().collect();
    for _ in 0..=random.below(5) {
        let at = random.below(characters.len() + 1);
        let end = (at + random.below(12)).min(characters.len());
        match random.below(5) {
            0 => drop(characters.drain(at..end)),
            1 => {
                let doubled = characters[at..end].to_vec();
                characters.splice(at..at, doubled);
            }
            2 => {
                let other: Vec<char> = SEEDS[random.below(SEEDS.len())].chars().collect();
                let from = random.below(other.len());
                characters.splice(at..end, other[from..].iter().copied());
            }
            3 => {
                let alphabet = [
                    '\'',
                    '"',
                    '(',
                    ')',
                    '%',
                    '-',
                    '/',
                    '*',
                    '.',
                    '0',
                    'x',
                    'L',
                    'é',
                    '\0',
                    '\u{10FFFF}',
                    ' ',
                ];
                characters.splice(at..end, [alphabet[random.below(alphabet.len())]]);
            }
            _ => {
                let words = [
                    " NOT ",
                    " AND ",
                    " IS NULL ",
                    " LIKE '",
                    " IN (",
                    "/*",
                    "--",
                    "<>",
                    "1e",
                    "0x",
                    " BETWEEN ",
                ];
                characters.splice(at..at, words[random.below(words.len())].chars());
            }
        }
    }
    characters.into_iter().collect()
}

#[test]
fn mutated_selectors_are_refused_or_evaluated_but_never_panic() {
    let mut random = Random(0x2545_F491_4F6C_DD1D);
    let (mut accepted, mut refused) = (0, 0);
    for _ in 0..40_000 {
        let text = mutate(&mut random);
        match Selector::parse(&text) {
            Ok(Some(selector)) => {
                accepted += 1;
                assert_eq!(
                    selector.matches(&Message),
                    selector.evaluate(&Message) == T,
                    "{text}"
                );
                assert_eq!(
                    Selector::parse(selector.text()),
                    Ok(Some(selector.clone())),
                    "{text}"
                );
            }
            Ok(None) => assert!(text.trim_matches(|c: char| c <= ' ').is_empty(), "{text}"),
            Err(error) => {
                refused += 1;
                assert!(error.column <= text.chars().count() + 1, "{text}: {error}");
            }
        }
    }
    // the mutations are worth something only if they stay near the border
    assert!(
        accepted > 2_000 && refused > 2_000,
        "{accepted} accepted, {refused} refused"
    );
}

#[test]
fn the_seeds_of_the_mutations_are_valid() {
    for text in SEEDS {
        assert!(Selector::parse(text).is_ok(), "{text}");
    }
}
