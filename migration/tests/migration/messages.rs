// SPDX-License-Identifier: Apache-2.0
//! Messages that real brokers have stored, and changed copies of them.
//!
//! Each file in `tests/messages` has records from the journal and the pages of one version of Artemis, which ran the workload of
//! the migration tests. An entry is a byte (1: the head of a large Core message), the message id, and three blocks behind their
//! lengths: words that describe the message, its record, and its large-message file.

mod amqp;
mod damaged;
mod forwarding;

use std::io;

use bytes::{Buf, Bytes};
use hind_engine::journal::record::{AddressRecord, MessageRecord, Record};
use hind_migration::message::{Layout, Reader, Stored};
use hind_migration::{Directory, Entry, Error, FileName, Progress, Sink, Source};
use hind_model::id::LargeId;
use hind_model::message::properties::{MQTT_CONTENT_TYPE, MQTT_QOS, OPENWIRE_MESSAGE_ID};
use hind_model::message::{Kind, Message, Qos, Value};

const NOW: u64 = 1_800_000_000_000;
const VERSIONS: [(&str, &[u8]); 5] = [
    ("2.19", include_bytes!("../messages/2.19.bin")),
    ("2.31", include_bytes!("../messages/2.31.bin")),
    ("2.44", include_bytes!("../messages/2.44.bin")),
    ("2.56", include_bytes!("../messages/2.56.bin")),
    ("2.58", include_bytes!("../messages/2.58.bin")),
];

#[derive(Clone, Debug)]
struct Sample {
    /// The version, the protocol, the body type, and words such as `large`.
    name: String,
    id: u64,
    layout: Layout,
    record: Bytes,
    file_name: String,
    file: Bytes,
}

fn samples() -> Vec<Sample> {
    let block = |from: &mut Bytes| {
        let length = from.get_u32();
        from.split_to(length as usize)
    };
    let mut all = Vec::new();
    for (version, bytes) in VERSIONS {
        let mut from = Bytes::from_static(bytes);
        while !from.is_empty() {
            let layout = [Layout::Persister, Layout::CoreLarge][usize::from(from.get_u8())];
            let id = from.get_u64();
            all.push(Sample {
                name: format!("{version} {}", String::from_utf8_lossy(&block(&mut from))),
                id,
                layout,
                record: block(&mut from),
                file_name: format!("{id}.msg"),
                file: block(&mut from),
            });
        }
    }
    all
}

/// The samples whose names have all these words. There is at least one.
fn samples_with(words: &str) -> Vec<Sample> {
    let mut all = samples();
    all.retain(|sample| words.split(' ').all(|word| sample.is(word)));
    assert!(!all.is_empty(), "no sample is {words}");
    all
}

fn sample(name: &str) -> Sample {
    let found = samples().into_iter().find(|sample| sample.name == name);
    found.expect("a sample has this name")
}

impl Sample {
    fn is(&self, word: &str) -> bool {
        self.name.split(' ').any(|it| it == word)
    }

    fn stored(&self) -> Stored {
        let stored = Reader::new(NOW).read(self.layout, &mut self.record.clone());
        stored.expect(&self.name)
    }

    /// The message and its body, wherever that lies.
    fn finish(&self, stored: Stored) -> Result<(Message, Bytes), Error> {
        let mut sink = Bodies::default();
        let mut new_body = || LargeId(7);
        let finished = Reader::new(NOW).finish(stored, &mut new_body, &mut self.clone(), &mut sink);
        assert!(!sink.is_open, "{}: the body is not ended", self.name);
        let message = finished?;
        assert_eq!(message.body.in_file(), sink.written.len() as u64);
        let body = message.body.inline().cloned();
        Ok((message, body.unwrap_or_else(|| sink.written.into())))
    }

    fn imported(&self) -> (Message, Bytes) {
        self.finish(self.stored()).expect(&self.name)
    }
}

impl Source for Sample {
    fn list(&mut self, _: Directory, _: &str) -> io::Result<Vec<Entry>> {
        Err(io::Error::other("a message needs no listing"))
    }

    fn read(&mut self, file: &FileName, offset: u64, length: usize) -> io::Result<Bytes> {
        assert!(length <= 1 << 20, "a read of {length} bytes");
        if file.directory != Directory::LargeMessages || file.path != self.file_name {
            return Err(io::ErrorKind::NotFound.into());
        }
        let rest = self.file.slice(self.file.len().min(offset as usize)..);
        Ok(rest.slice(..length.min(rest.len())))
    }
}

#[derive(Default)]
struct Bodies {
    written: Vec<u8>,
    is_open: bool,
}

impl Sink for Bodies {
    fn record(&mut self, _: Record) -> io::Result<()> {
        Err(io::Error::other("only bodies are expected"))
    }

    fn paged(&mut self, _: &AddressRecord, _: MessageRecord) -> io::Result<()> {
        Err(io::Error::other("only bodies are expected"))
    }

    fn large_part(&mut self, body: LargeId, part: &[u8], is_last: bool) -> io::Result<()> {
        assert_eq!(body, LargeId(7));
        self.written.extend_from_slice(part);
        self.is_open = !is_last;
        Ok(())
    }

    fn progress(&mut self, _: Progress) {}
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// The bytes behind their length.
fn block(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

/// The Core message in the record of a sample, after the persister id, the message id, the address and the length.
fn core_message(sample: &Sample) -> Bytes {
    let address = sample.record.slice(10..).get_u32() as usize;
    sample.record.slice(14 + address + 4..)
}

#[test]
fn reading_a_message_leaves_the_queue_ids_that_follow_it_in_a_page() {
    let queue_ids = [0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 9];
    let mut reader = Reader::new(NOW);
    for sample in samples() {
        let mut from = Bytes::from([&sample.record[..], &queue_ids].concat());
        let stored = reader.read(sample.layout, &mut from).expect(&sample.name);
        assert_eq!(from, &queue_ids[..], "{}", sample.name);
        assert_eq!(stored.message.id.0, sample.id, "{}", sample.name);
        assert_eq!(stored.is_large(), sample.is("large"), "{}", sample.name);
        assert_eq!(stored.message.address, sample.stored().message.address);
    }
}

#[test]
fn every_message_has_the_type_body_and_properties_that_its_producer_sent() {
    let kinds = [
        ("text", Kind::Text),
        ("bytes", Kind::Bytes),
        ("map", Kind::Map),
        ("stream", Kind::Stream),
        ("object", Kind::Object),
    ];
    for sample in samples().iter().filter(|it| !it.is("mqtt")) {
        let ((message, body), name) = (sample.imported(), &sample.name);
        let Some(Value::Text(key)) = message.carries("key") else {
            panic!("{name} has no key");
        };
        let kind = kinds.iter().find(|(word, _)| sample.is(word));
        assert_eq!(
            message.kind,
            kind.map_or(Kind::Default, |it| it.1),
            "{name}"
        );
        if let Kind::Text | Kind::Bytes = message.kind {
            assert!(body.starts_with(key.as_bytes()), "{name}");
        }
        assert!(message.kind != Kind::Text || str::from_utf8(&body).is_ok());
        assert_eq!(message.is_copy(), sample.is("copy"), "{name}");
        assert_eq!(message.original.is_some(), sample.is("amqp"), "{name}");
        assert!(!message.address.is_empty(), "{name}");
    }
}

#[test]
fn a_message_of_any_protocol_states_its_delivery_time() {
    for sample in samples() {
        let is_scheduled = sample.stored().scheduled() > NOW;
        assert_eq!(is_scheduled, sample.is("scheduled"), "{}", sample.name);
    }
}

#[test]
fn a_message_from_mqtt_is_a_publication_with_its_properties() {
    for sample in samples_with("mqtt") {
        let (message, _) = sample.imported();
        let published = message.published.as_ref().expect(&sample.name);
        assert!(published.qos >= Qos::AtLeastOnce);
        let levels = message.all_properties().filter(|it| it.0 == MQTT_QOS);
        assert_eq!(levels.count(), 1);
        let content_type = sample.is("properties").then_some("text/plain");
        assert_eq!(message.properties.text(MQTT_CONTENT_TYPE), content_type);
    }
}

#[test]
fn the_ids_of_a_message_from_openwire_are_text_even_if_artemis_marshalled_them() {
    for sample in samples_with("openwire") {
        let (message, _) = sample.imported();
        let text = |name| message.properties.text(name).expect(&sample.name);
        let (producer, number) = text(OPENWIRE_MESSAGE_ID).rsplit_once(':').expect("an id");
        assert_eq!(producer, text("__HDR_PRODUCER_ID"));
        assert!(producer.starts_with("ID:") && number.parse::<u32>().is_ok());
    }
}

#[test]
fn a_large_core_body_is_copied_and_only_text_is_converted() {
    for sample in samples_with("large").iter().filter(|it| !it.is("amqp")) {
        let (message, body) = sample.imported();
        assert!(message.body.large().is_some());
        match sample.is("text") {
            true => assert_eq!(sample.file[5..], utf16(&String::from_utf8_lossy(&body))),
            false => assert_eq!(sample.file, body),
        }
    }
}

#[test]
fn a_large_text_is_converted_across_reads_that_split_its_characters() {
    let mut sample = sample("2.44 core text large");
    let text = "🦌価".repeat(600_000);
    sample.file = [&[1][..], &block(&utf16(&text))].concat().into();
    assert!(sample.imported().1 == text);
}

#[test]
fn a_copy_without_a_file_has_the_body_of_its_original() {
    let mut sample = sample("2.44 core bytes large copy");
    let (expected, _) = sample.imported();
    let original = expected.properties.get("_AMQ_ORIG_MESSAGE_ID");
    sample.file_name = format!("{}.msg", original.expect("an id").to_text());
    assert_eq!(sample.imported(), (expected, sample.file));
}

#[test]
fn a_record_of_artemis_1_gives_the_same_message() {
    let mut sample = sample("2.44 core map");
    let (expected, mut message) = (sample.imported(), core_message(&sample));
    let end_of_body = message.get_u32();
    let end = 13 + 4 + 4 + message.len() as u32;
    let (body, head) = message.split_at(end_of_body as usize - 13);
    let ends = [end_of_body + 4, end].map(u32::to_be_bytes);
    sample.record = [&ends[0], body, &ends[1], head].concat().into();
    sample.layout = Layout::Legacy;
    assert_eq!(sample.imported(), expected);
}

#[test]
fn a_body_above_100_mib_in_a_record_goes_to_a_file() {
    let mut sample = sample("2.44 core bytes");
    let mut message = core_message(&sample);
    let fields = sample
        .record
        .slice(..sample.record.len() - message.len() - 4);
    let length = message.get_u32() as usize - 13;
    let (head, size) = (&message[length..], (100 << 20) + 1);
    let lengths = [4 + size + head.len(), 13 + size].map(|it| (it as u32).to_be_bytes());
    sample.record = [&fields[..], &lengths.concat(), &vec![0; size], head]
        .concat()
        .into();
    assert_eq!(sample.imported().0.body.in_file(), size as u64);
}
