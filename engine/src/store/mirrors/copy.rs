// SPDX-License-Identifier: Apache-2.0
//! Reads and writes the [`CopyRow`]s, within the limit of their tables.

use crate::journal::record::{CopyKey, CopyRow, Record, Row, RowKey, Table};
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// The most rows of a table. A further one replaces the row that has not changed for the longest time.
const ROWS_MAX: usize = 100_000;
/// The same for claims: the default `id-cache-size`.
const CLAIMS_MAX: usize = 20_000;

impl Store {
    pub(crate) fn copy_row(&self, key: CopyKey<'_>) -> Option<&CopyRow> {
        match self.cluster_entries().row(RowKey::MirrorCopy(key))? {
            Row::MirrorCopy(row) => Some(row),
            _ => None,
        }
    }

    /// Stores a row. That raises the store to format level 5.
    pub(crate) fn write_copy_row(&mut self, row: CopyRow, turn: &mut Turn<'_>) {
        let mut unit = Unit::from_iter(self.surplus_rows(row.key().table()));
        unit.push(self.row_record(Row::MirrorCopy(row), 0, turn));
        self.write(None, &unit, false, turn);
    }

    /// The removals that leave space in a table for one more row.
    pub(super) fn surplus_rows(&self, table: Table) -> impl Iterator<Item = Record> {
        let all = self.cluster_entries().of(table);
        let most = if table == Table::DuplicateClaims {
            CLAIMS_MAX
        } else {
            ROWS_MAX
        };
        let oldest = all.after(0).take((all.len() + 1).saturating_sub(most));
        oldest.map(|it| Record::SettingRemoved(it.id))
    }
}
