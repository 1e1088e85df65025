// SPDX-License-Identifier: Apache-2.0
//! Imports the journals in `tests/mqtt-and-settings`, which four versions of Artemis wrote before `kill -9`.
//!
//! Each file is the first of its journal, without the zeros at its end. The brokers used the basic security manager, and had
//! the divert `file` in broker.xml. The tests say what management and the MQTT clients did; 2.19.0 had no client of MQTT 5.0,
//! connector or bridge.

use std::io;

use bytes::Bytes;
use hind_engine::journal::record::{AddressRecord, MessageRecord, Record};
use hind_migration::{Directory, Entry, Error, FileName, Options, Progress, Sink, Source, Summary};
use hind_model::id::LargeId;
use hind_model::random::Random;

macro_rules! recordings {
    ($($version:literal),+) => {
        [$((
            $version,
            include_bytes!(concat!("../mqtt-and-settings/", $version, "/bindings.bin")),
            include_bytes!(concat!("../mqtt-and-settings/", $version, "/journal.bin")),
        )),+]
    };
}

const RECORDINGS: [(&str, &[u8], &[u8]); 4] = recordings!("2.19.0", "2.31.2", "2.44.0", "2.56.0");
pub const VERSIONS: [&str; 4] = ["2.19.0", "2.31.2", "2.44.0", "2.56.0"];

/// The two journals of a version.
pub struct Recording {
    bindings: Vec<u8>,
    journal: Vec<u8>,
}

/// The result of an import.
#[derive(Default)]
pub struct Imported {
    pub records: Vec<Record>,
    pub summary: Summary,
}

impl Recording {
    pub fn of(version: &str) -> Self {
        let found = RECORDINGS.iter().find(|it| it.0 == version);
        let (_, bindings, journal) = found.expect("a recorded version");
        let padded = |bytes: &[u8]| [bytes, &[0; 64]].concat();
        Self {
            bindings: padded(bindings),
            journal: padded(journal),
        }
    }

    /// Overwrites a text in the bindings journal, in whichever encoding it occurs.
    pub fn replace(mut self, old: &str, new: &str) -> Self {
        let encodings: [fn(&str) -> Vec<u8>; 2] = [
            |text| text.into(),
            |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        ];
        for encode in encodings {
            let (old, new) = (encode(old), encode(new));
            for at in Vec::from_iter(memchr::memmem::find_iter(&self.bindings, &old)) {
                self.bindings[at..at + old.len()].copy_from_slice(&new);
            }
        }
        self
    }

    pub fn import(self) -> Imported {
        self.import_with(&Options::default())
    }

    pub fn import_with(self, options: &Options) -> Imported {
        self.try_import(options).expect("readable journals")
    }

    fn try_import(mut self, options: &Options) -> Result<Imported, Error> {
        let mut imported = Imported::default();
        imported.summary = hind_migration::import(&mut self, options, &mut imported)?;
        Ok(imported)
    }

    fn file(&self, directory: Directory) -> Option<(&str, &[u8])> {
        match directory {
            Directory::Bindings => Some(("activemq-bindings-1.bindings", &self.bindings)),
            Directory::Journal => Some(("activemq-data-1.amq", &self.journal)),
            Directory::Paging | Directory::LargeMessages => None,
        }
    }
}

impl Imported {
    /// The warnings that contain a text.
    pub fn warnings(&self, text: &str) -> Vec<&str> {
        let all = self.summary.warnings.iter().map(String::as_str);
        all.filter(|it| it.contains(text)).collect()
    }
}

impl Source for Recording {
    fn list(&mut self, directory: Directory, _folder: &str) -> io::Result<Vec<Entry>> {
        let entry = self.file(directory).map(|(name, bytes)| Entry {
            name: name.into(),
            size: Some(bytes.len() as u64),
        });
        Ok(Vec::from_iter(entry))
    }

    fn read(&mut self, file: &FileName, offset: u64, length: usize) -> io::Result<Bytes> {
        let found = self.file(file.directory).filter(|it| it.0 == file.path);
        let (_, bytes) = found.ok_or(io::ErrorKind::NotFound)?;
        let rest = usize::try_from(offset).ok().and_then(|it| bytes.get(it..));
        let rest = rest.unwrap_or_default();
        Ok(Bytes::copy_from_slice(&rest[..length.min(rest.len())]))
    }
}

impl Sink for Imported {
    fn record(&mut self, record: Record) -> io::Result<()> {
        self.records.push(record);
        Ok(())
    }

    fn paged(&mut self, _: &AddressRecord, _: MessageRecord) -> io::Result<()> {
        Err(io::Error::other("the recordings have no pages"))
    }

    fn large_part(&mut self, _: LargeId, _: &[u8], _: bool) -> io::Result<()> {
        Err(io::Error::other("the recordings have no large messages"))
    }

    fn progress(&mut self, _: Progress) {}
}

#[test]
fn mutated_sessions_and_settings_are_imported_or_named_and_can_be_skipped() {
    let mut named = 0;
    for seed in 0..300 {
        let mutated = || {
            let mut random = Random::new(seed);
            let mut below =
                |end: usize| usize::try_from(random.number() % end as u64).expect("small");
            let mut recording = Recording::of(VERSIONS[below(4)]);
            for bytes in [&mut recording.bindings, &mut recording.journal] {
                let at = 16 + below(bytes.len() - 16);
                bytes[at] = [0, 1, 0x7f, 0xd8, 0xff, bytes[at] ^ 4][below(6)];
            }
            recording
        };
        let Err(error) = mutated().try_import(&Options::default()) else {
            continue;
        };
        assert!(
            matches!(error, Error::Unreadable(_)),
            "seed {seed}: {error}"
        );
        named += 1;
        let skipping = Options {
            skips_unreadable: true,
            ..Options::default()
        };
        let skipped = mutated()
            .try_import(&skipping)
            .map(|it| it.summary.skipped_count);
        assert!(matches!(skipped, Ok(1..)), "seed {seed}: {skipped:?}");
    }
    assert!(named > 0);
}
