// SPDX-License-Identifier: Apache-2.0
//! Writes Artemis's formats, for cases that a real broker cannot be made to produce on demand.

use hind_migration::Directory;

use crate::files::Files;

/// The ids in [`broker`]: the address `a` and its queues `q` and `r`.
pub const ADDRESS: u64 = 1;
pub const Q: u64 = 2;
pub const R: u64 = 3;
/// The id counter of [`broker`].
pub const COUNTER: u64 = 1_000_000;

/// The type and the bytes of a record's content.
pub type Payload = (u8, Vec<u8>);

pub fn int(number: i32) -> Vec<u8> {
    number.to_be_bytes().into()
}

pub fn long(number: u64) -> Vec<u8> {
    number.to_be_bytes().into()
}

pub fn block(bytes: &[u8]) -> Vec<u8> {
    [&int(bytes.len() as i32), bytes].concat()
}

pub fn text(text: &str) -> Vec<u8> {
    block(&Vec::from_iter(
        text.encode_utf16().flat_map(u16::to_le_bytes),
    ))
}

pub fn some_text(value: &str) -> Vec<u8> {
    [vec![1], text(value)].concat()
}

pub fn xid(global: &str) -> Vec<u8> {
    [int(7), block(b"branch"), block(global.as_bytes())].concat()
}

/// A multicast address.
pub fn address(name: &str) -> Payload {
    (44, [text(name), block(&[0]), vec![0]].concat())
}

/// A queue in the oldest layout, which ends before the options.
pub fn queue(name: &str, address: &str) -> Payload {
    let fields = [
        text(name),
        text(address),
        vec![0],
        some_text("user=u;"),
        vec![0],
    ];
    (21, fields.concat())
}

/// A durable AMQP message to `a`, with its id as its body.
pub fn message(id: u64) -> Payload {
    padded_message(id, 0)
}

/// A message whose body has `padding` spaces behind the id.
pub fn padded_message(id: u64, padding: usize) -> Payload {
    let body = id.to_string() + &" ".repeat(padding);
    let sections = b"\x00\x53\x70\xc0\x02\x01\x41\x00\x53\x75\xb0".to_vec();
    let encoded = [sections, block(body.as_bytes())].concat();
    (
        45,
        [vec![2], long(id), long(0), some_text("a"), block(&encoded)].concat(),
    )
}

/// The head of a large Core message of bytes to `a`.
pub fn large_message(id: u64) -> Payload {
    let fields = [
        long(id),
        some_text("a"),
        vec![0, 4, 1],
        long(0),
        long(1),
        vec![4, 0],
    ];
    (30, fields.concat())
}

pub fn reference(queue: u64) -> Payload {
    (32, long(queue))
}

pub fn acknowledge(queue: u64) -> Payload {
    (33, long(queue))
}

pub fn page_acknowledge(queue: u64, page: u64, index: i32) -> Payload {
    (39, [long(queue), long(page), int(index)].concat())
}

pub fn page_transaction(transaction: u64, references: i32) -> Payload {
    (35, [long(transaction), int(references)].concat())
}

pub fn duplicate_id(cache: &str, id: &[u8]) -> Payload {
    (37, [text(cache), block(id)].concat())
}

/// An entry of a page.
pub fn paged((kind, message): Payload, transaction: Option<u64>, queues: &[u64]) -> Vec<u8> {
    let message = match kind {
        30 => [vec![1], block(&message)].concat(),
        _ => [vec![0], message].concat(),
    };
    let ids = queues.iter().flat_map(|it| it.to_be_bytes()).collect();
    let transaction = long(transaction.unwrap_or(u64::MAX));
    let content = [transaction, message, int(queues.len() as i32), ids].concat();
    [b"{", &block(&content)[..], b"}"].concat()
}

/// A file of a journal.
#[derive(Clone)]
pub struct JournalFile {
    id: u64,
    format: i32,
    /// The transaction of the following additions, updates and deletions.
    transaction: Option<u64>,
    pub bytes: Vec<u8>,
}

impl JournalFile {
    pub fn new(id: u64) -> Self {
        Self::of_format(2, id)
    }

    pub fn of_format(format: i32, id: u64) -> Self {
        let bytes = [int(format), int(0), long(id)].concat();
        Self {
            id,
            format,
            transaction: None,
            bytes,
        }
    }

    fn record(mut self, operation: u8, fields: &[Vec<u8>]) -> Self {
        let start = self.bytes.len();
        self.bytes.push(operation);
        self.bytes.extend(int(self.id as i32));
        self.bytes.extend((self.format == 2).then_some(0));
        self.bytes
            .extend(self.transaction.map(long).unwrap_or_default());
        self.bytes.extend(fields.concat());
        self.bytes
            .extend(int((self.bytes.len() + 4 - start) as i32));
        self
    }

    fn write(self, operation: u8, id: u64, (kind, payload): Payload) -> Self {
        let operation = operation + 2 * u8::from(self.transaction.is_some());
        self.record(
            operation,
            &[long(id), int(payload.len() as i32), vec![kind], payload],
        )
    }

    pub fn insert(self, id: u64, payload: Payload) -> Self {
        self.write(11, id, payload)
    }

    pub fn update(self, id: u64, payload: Payload) -> Self {
        self.write(12, id, payload)
    }

    pub fn delete(self, id: u64) -> Self {
        match self.transaction {
            Some(_) => self.record(15, &[long(id), int(0)]),
            None => self.record(16, &[long(id)]),
        }
    }

    /// A message and its reference on `q`: two records.
    pub fn send(self, id: u64) -> Self {
        self.insert(id, message(id)).update(id, reference(Q))
    }

    pub fn within(self, transaction: u64) -> Self {
        let transaction = Some(transaction);
        Self {
            transaction,
            ..self
        }
    }

    pub fn outside(self) -> Self {
        Self {
            transaction: None,
            ..self
        }
    }

    pub fn commit(self, records: i32) -> Self {
        self.record(18, &[int(records)]).outside()
    }

    pub fn prepare(self, records: i32, global: &str) -> Self {
        self.record(17, &[int(records), block(&xid(global))])
            .outside()
    }

    pub fn rollback(self) -> Self {
        self.record(19, &[]).outside()
    }

    /// Fills the file up to a multiple of `size`.
    pub fn padded(mut self, size: usize, byte: u8) -> Self {
        self.bytes
            .resize(self.bytes.len().next_multiple_of(size), byte);
        self
    }
}

/// The bindings of [`broker`].
pub fn bindings() -> JournalFile {
    JournalFile::new(1)
        .insert(0, (24, long(COUNTER)))
        .insert(ADDRESS, address("a"))
        .insert(Q, queue("q", "a"))
        .insert(R, queue("r", "a"))
}

/// A broker with these files of the message journal, named `0.amq`, `1.amq` and so on.
pub fn broker<const N: usize>(journal: [JournalFile; N]) -> Files {
    let mut files = Files::default().with_bindings(bindings());
    for (number, file) in journal.into_iter().enumerate() {
        files = files.with(Directory::Journal, &format!("{number}.amq"), file.bytes);
    }
    files
}

impl Files {
    pub fn with_bindings(self, file: JournalFile) -> Self {
        self.with(Directory::Bindings, "1.bindings", file.bytes)
    }

    /// Adds a page of the address `a`.
    pub fn with_page(self, number: u64, entries: &[Vec<u8>]) -> Self {
        self.with(Directory::Paging, "f/address.txt", b"a\n".to_vec())
            .with(
                Directory::Paging,
                &format!("f/{number:09}.page"),
                entries.concat(),
            )
    }
}
