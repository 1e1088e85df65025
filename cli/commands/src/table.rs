// SPDX-License-Identifier: Apache-2.0
//! A table in columns of fixed width; what is too long for its column goes on in the next line.

/// By how much the second line of a cell is moved in.
const INDENT: usize = 2;

/// The widths of its columns, in characters, and which are centred.
#[derive(Debug)]
pub struct Table {
    pub widths: Vec<usize>,
    pub centred: Vec<bool>,
}

impl Table {
    /// The lines of a table whose columns are as wide as their longest cells.
    pub fn fitted<const N: usize>(titles: [&str; N], rows: &[[&str; N]]) -> Vec<String> {
        let rows = || [&titles].into_iter().chain(rows);
        let width = |column: usize| rows().map(|row| row[column].chars().count()).max();
        let table = Self {
            widths: (0..N).filter_map(width).collect(),
            centred: vec![false; N],
        };
        rows().flat_map(|row| table.row(row)).collect()
    }

    /// A row of texts, as lines.
    pub fn row(&self, cells: &[&str]) -> Vec<String> {
        let cells: Vec<Vec<String>> = cells
            .iter()
            .zip(&self.widths)
            .map(|(cell, width)| fold(cell, *width))
            .collect();
        self.lines(&cells)
    }

    /// A row whose cells are in lines already.
    pub fn lines(&self, cells: &[Vec<String>]) -> Vec<String> {
        let height = cells.iter().map(Vec::len).max().unwrap_or(0).max(1);
        (0..height)
            .map(|line| {
                let mut out = String::from("|");
                for (column, cell) in cells.iter().enumerate() {
                    let text = cell.get(line).map_or("", String::as_str);
                    self.pad(column, text, &mut out);
                    out.push('|');
                }
                out
            })
            .collect()
    }

    fn pad(&self, column: usize, text: &str, out: &mut String) {
        let space = self.widths[column].saturating_sub(text.chars().count());
        let before = if self.centred[column] && !text.is_empty() {
            space / 2
        } else {
            0
        };
        out.extend(std::iter::repeat_n(' ', before));
        out.push_str(text);
        out.extend(std::iter::repeat_n(' ', space - before));
    }
}

fn fold(text: &str, width: usize) -> Vec<String> {
    let characters: Vec<char> = text.chars().collect();
    let mut lines = Vec::new();
    let mut rest = characters.as_slice();
    while !rest.is_empty() {
        let indent = if lines.is_empty() { 0 } else { INDENT };
        let space = width.saturating_sub(indent).clamp(1, rest.len());
        let (line, behind) = rest.split_at(space);
        lines.push(" ".repeat(indent) + &line.iter().collect::<String>());
        rest = behind;
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_cell_wraps_with_an_indent() {
        let table = Table {
            widths: vec![6, 5],
            centred: vec![false, true],
        };
        assert_eq!(
            table.row(&["abcdefghijkl", "1"]),
            ["|abcdef|  1  |", "|  ghij|     |", "|  kl  |     |"]
        );
    }
}
