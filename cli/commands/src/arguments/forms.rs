// SPDX-License-Identifier: Apache-2.0
//! Two forms of Artemis's command line that clap lacks: `@FILE`, and switches with a value.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use clap::{ArgAction, Command};
use hind_config::properties_file::PropertiesFile;

/// The most files that one command line reads, and the most bytes of each.
const FILES_MAX: usize = 64;
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Replaces each `@FILE` by the words of that file. Without such a file the word stays, and `@@FILE` stands for `@FILE`.
///
/// # Errors
/// A file cannot be read, is too large, or names itself.
pub fn with_files(words: &[OsString]) -> Result<Vec<OsString>, String> {
    let (mut left, mut all, mut files) =
        (Vec::from_iter(words.iter().rev().cloned()), Vec::new(), 0);
    let is_file = |name: &&str| Path::new(name).metadata().is_ok_and(|it| !it.is_dir());
    while let Some(word) = left.pop() {
        let name = word
            .to_str()
            .and_then(|it| it.strip_prefix('@'))
            .unwrap_or_default();
        if name.strip_prefix('@').filter(is_file).is_some() {
            all.push(name.into());
        } else if is_file(&name) {
            files += 1;
            if files > FILES_MAX {
                return Err(format!(
                    "Cannot read @{name}: the command line names more than {FILES_MAX} files, or one names itself"
                ));
            }
            let inner = read(name).map_err(|why| format!("Cannot read @{name}: {why}"))?;
            left.extend(inner.into_iter().rev().map(OsString::from));
        } else {
            all.push(word);
        }
    }
    Ok(all)
}

fn read(name: &str) -> Result<Vec<String>, String> {
    let mut bytes = Vec::new();
    let size = File::open(name).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if size.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {FILE_BYTES_MAX} bytes"));
    }
    let mut words = Vec::new();
    for (number, line) in (1..).zip(PropertiesFile::decode(&bytes).lines()) {
        split(line, &mut words).ok_or_else(|| format!("a quote in line {number} is not closed"))?;
    }
    Ok(words)
}

/// Appends the words of a line, up to one that begins with `#`. A backslash escapes only between quotes.
fn split(line: &str, words: &mut Vec<String>) -> Option<()> {
    let (mut characters, mut word) = (line.chars(), None::<String>);
    while let Some(character) = characters.next() {
        match character {
            '#' if word.is_none() => break,
            '"' | '\'' => {
                let word = word.get_or_insert_default();
                loop {
                    match characters.next()? {
                        end if end == character => break,
                        '\\' => word.push(characters.next()?),
                        other => word.push(other),
                    }
                }
            }
            _ if character.is_whitespace() => words.extend(word.take()),
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    Some(())
}

/// Replaces `--switch=true` by `--switch`, and leaves out `--switch=false`.
///
/// # Errors
/// A switch has another value.
pub fn with_bare_switches(
    words: &[OsString],
    mut command: &Command,
) -> Result<Vec<OsString>, String> {
    let (mut all, mut left) = (Vec::new(), words.iter());
    all.extend(left.next().cloned());
    while let Some(word) = left.next() {
        let text = word.to_str().unwrap_or_default();
        let (name, value) = text
            .split_once('=')
            .map_or((text, None), |it| (it.0, Some(it.1)));
        let option = name.strip_prefix("--").and_then(|name| {
            let mut options = command.get_arguments();
            options.find(|it| {
                it.get_long() == Some(name)
                    || it.get_all_aliases().is_some_and(|it| it.contains(&name))
            })
        });
        match (
            option.map(|it| matches!(it.get_action(), ArgAction::SetTrue)),
            value,
        ) {
            (Some(true), Some(value)) if value.eq_ignore_ascii_case("true") => {
                all.push(name.into())
            }
            (Some(true), Some(value)) if value.eq_ignore_ascii_case("false") => {}
            (Some(true), Some(value)) => {
                return Err(format!(
                    "Invalid value for option '{name}': '{value}' is not a boolean"
                ));
            }
            // Such a value may look like a switch.
            (Some(false), None) if option.is_some_and(clap::Arg::is_allow_hyphen_values_set) => {
                all.extend([word].into_iter().chain(left.next()).cloned());
            }
            _ if text == "--" => all.extend([word].into_iter().chain(left.by_ref()).cloned()),
            _ => {
                command = command.find_subcommand(text).unwrap_or(command);
                all.push(word.clone());
            }
        }
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arguments::definition;

    fn words(line: &str) -> Vec<OsString> {
        line.split(' ').map(OsString::from).collect()
    }

    #[test]
    fn a_switch_takes_true_or_false_in_any_case_and_other_options_keep_their_values() {
        let bare = |line| with_bare_switches(&words(line), &definition());
        assert_eq!(
            bare("hind queue create --durable=TRUE --verbose=false --name=true"),
            Ok(words("hind queue create --durable --name=true"))
        );
        let nested = "hind create i --java-options --silent=false";
        assert_eq!(bare(nested), Ok(words(nested)));
        assert_eq!(
            bare("hind queue create --durable=yes"),
            Err("Invalid value for option '--durable': 'yes' is not a boolean".to_owned())
        );
    }

    #[test]
    fn the_words_of_a_file_replace_its_name_and_a_file_cannot_name_itself() {
        let folder = tempfile::tempdir().expect("a folder");
        let [outer, inner] =
            ["outer", "inner"].map(|it| folder.path().join(it).display().to_string());
        std::fs::write(
            &outer,
            format!("\u{feff}# login\r\n--user 'a b' # more\r\n@{inner}\r\n"),
        )
        .expect("written");
        std::fs::write(&inner, r#"--password p\#1"\"""#).expect("written");
        let line = words(&format!("hind @{outer} @missing @@{inner}"));
        let expected = [
            "hind",
            "--user",
            "a b",
            "--password",
            "p\\#1\"",
            "@missing",
            &format!("@{inner}"),
        ];
        assert_eq!(with_files(&line), Ok(expected.map(OsString::from).into()));
        std::fs::write(&inner, format!("@{outer}")).expect("written");
        assert!(with_files(&line).is_err_and(|it| it.contains("names itself")));
    }
}
