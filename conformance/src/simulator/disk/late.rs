// SPDX-License-Identifier: Apache-2.0
//! The journal writes that a broker had under way when it lost the lock of a shared store.

use hind_engine::journal::request::{Request, Write};

use super::{Crash, Disk, What};

/// Writes that have left their broker, and have not reached the store.
#[derive(Debug, Default)]
pub struct LateWrites(Vec<Write>);

impl Disk {
    /// Ends the holder's access, as the fence of its successor does. Returns the writes that can still arrive.
    pub fn fence(&mut self) -> LateWrites {
        let mut late = LateWrites::default();
        let operation = self
            .operation
            .take_if(|it| matches!(it.what, What::Group(_)));
        if let Some(What::Group(group)) = operation.map(|it| it.what) {
            let writes = group.into_iter().flat_map(|it| match it {
                Request::Batch(batch) => Vec::from_iter(batch.writes),
                _ => Vec::new(),
            });
            // The fence refuses a new file, so only open ones are written.
            late.0
                .extend(writes.take_while(|it| self.files.contains_key(&it.segment)));
        }
        self.crash(Crash::Kill);
        late
    }

    /// Carries out the writes of a former holder, and returns their number. A successor reuses no file that it has inherited, so a
    /// write to a released segment has no effect.
    pub fn write_late(&mut self, late: LateWrites) -> u64 {
        let mut written = 0;
        for write in late.0 {
            if let Some(file) = self.files.get_mut(&write.segment) {
                file.write(write.offset, write.pieces.concat().into());
                written += 1;
            }
        }
        written
    }
}
