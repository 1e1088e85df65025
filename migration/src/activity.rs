// SPDX-License-Identifier: Apache-2.0
//! Traces of the last run in Artemis's bindings journal, by which the two copies of a pair are ordered.

/// The latest id-counter records of a bindings journal, deleted ones included.
///
/// A broker reserves a range of ids when it becomes active, and returns the rest when it stops in order. A replica writes
/// neither record itself. The ids of these records only rise, also across a failover.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Activity {
    /// The id of the latest reservation; 0 if there is none.
    pub activated: u64,
    /// The id of the latest record of either kind; 0 if there is none.
    pub last: u64,
    /// There may be a store-and-forward queue. Otherwise the cluster had no other node.
    pub has_members: bool,
}

/// An add record with a payload of eight bytes.
const RECORD: usize = 31;
const ADD: u8 = 11;
/// The length of the payload, and the user type of an id counter.
const ID_COUNTER: [u8; 5] = [0, 0, 0, 8, 24];
/// What the name of a store-and-forward queue has after its configurable prefix, in UTF-16.
const FORWARDING: &[u8] = b"s\0f\0.\0";

impl Activity {
    /// Takes in the content of one bindings file.
    pub fn read(&mut self, file: &[u8]) {
        let Some((header, records)) = file.split_first_chunk::<16>() else {
            return;
        };
        self.has_members |= memchr::memmem::find(records, FORWARDING).is_some();
        let number = |bytes: &[u8]| bytes.iter().fold(0, |all, it| all << 8 | u64::from(*it));
        for record in records.windows(RECORD) {
            // A record with another file id is left from an earlier use of the file.
            if record[0] == ADD
                && record[1..5] == header[12..]
                && record[14..19] == ID_COUNTER
                && number(&record[27..]) == RECORD as u64
            {
                let (id, next) = (number(&record[6..14]), number(&record[19..27]));
                self.last = self.last.max(id);
                if next > id {
                    self.activated = self.activated.max(id);
                }
            }
        }
    }

    /// Whether the last run ended with an orderly stop.
    pub fn is_stopped(self) -> bool {
        self.last > self.activated
    }
}
