// SPDX-License-Identifier: Apache-2.0
//! Lists of runs. Each line has a seed, its features and a remark, so a change of the draw does not change the run.

use super::run::Options;

/// The runs that fail and are not mended yet. Each remark is the [kind](super::check::Violation::kind) of the violation.
pub const FAILING: &str = include_str!("failing.txt");

/// The quiet runs of a list, each with its remark.
///
/// # Errors
/// Names a line that lacks a part, or has an unknown feature.
pub fn read(list: &str) -> Result<Vec<(Options, &str)>, String> {
    let lines = list.lines().map(str::trim);
    lines
        .filter(|it| !it.is_empty() && !it.starts_with('#'))
        .map(|it| read_line(it).map_err(|why| format!("cannot read the line {it:?}: {why}")))
        .collect()
}

fn read_line(line: &str) -> Result<(Options, &str), String> {
    let [seed, features, remark] = Vec::from_iter(line.splitn(3, ' '))[..] else {
        return Err("it needs a seed, features and a remark".to_owned());
    };
    let options = Options {
        seed: seed.parse().map_err(|why| format!("{seed}: {why}"))?,
        features: Some(features.parse()?),
        quiet: true,
        ..Options::default()
    };
    Ok((options, remark))
}
