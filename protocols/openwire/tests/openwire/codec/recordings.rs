// SPDX-License-Identifier: Apache-2.0
//! Recorded traffic between the Java client and Artemis 2.44 or ActiveMQ Classic 5.18.
//!
//! A file is one connection. Its first line gives the negotiated format. `>` marks a frame from the client and `<` one from the
//! broker, in hexadecimal.

use std::path::Path;

use hind_model::random::Random;
use hind_openwire::codec::primitive::{Map, MapWriter};
use hind_openwire::codec::{Command, Encoder, Limits, Preferences, WireFormat};

use super::{STREAMING, WHOLE, decode_all, encode_all};

/// One direction of a recorded connection, after its `WireFormatInfo`.
struct Stream {
    name: String,
    format: WireFormat,
    frames: Vec<Vec<u8>>,
}

fn frames(lines: &str, direction: &str) -> Vec<Vec<u8>> {
    let byte =
        |digits: &str, at: usize| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal");
    let frames = lines
        .lines()
        .filter_map(|line| line.strip_prefix(direction));
    frames
        .map(|digits| {
            (0..digits.len())
                .step_by(2)
                .map(|at| byte(digits, at))
                .collect()
        })
        .collect()
}

fn preferences(frame: &[u8]) -> Preferences {
    let commands = decode_all(WireFormat::INITIAL, WHOLE, [frame]).expect("valid");
    assert_eq!(encode_all(WireFormat::INITIAL, &commands), frame);
    let [Command::WireFormatInfo(info)] = &commands[..] else {
        panic!("a connection starts with WireFormatInfo: {commands:?}");
    };
    Preferences::from_info(info).expect("valid options")
}

fn streams() -> Vec<Stream> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/recorded");
    let entries = std::fs::read_dir(folder).expect("the recordings lie beside the tests");
    let mut paths: Vec<_> = entries
        .map(|entry| entry.expect("a readable folder").path())
        .collect();
    paths.sort();
    let mut streams = Vec::new();
    for path in paths {
        let text = std::fs::read_to_string(path).expect("a readable recording");
        let (title, lines) = text.split_once('\n').expect("a title");
        let mut sides = [frames(lines, "> "), frames(lines, "< ")];
        let [client, broker] = sides
            .each_mut()
            .map(|frames| preferences(&frames.remove(0)));
        let format = broker.negotiate(&client);
        let (name, negotiated) = title.split_once(": ").expect("a name and a format");
        let WireFormat {
            version,
            tight,
            stack_traces,
            ..
        } = format;
        let cache = format.cache_size > 0;
        assert_eq!(
            negotiated,
            format!("version {version}, tight {tight}, cache {cache}, stack traces {stack_traces}")
        );
        streams.extend(sides.map(|frames| Stream {
            name: name.to_owned(),
            format,
            frames,
        }));
    }
    streams
}

impl Stream {
    fn commands(&self) -> Vec<Command> {
        let commands = decode_all(self.format, WHOLE, self.frames.iter().map(Vec::as_slice));
        commands.unwrap_or_else(|error| panic!("{}: {error}", self.name))
    }
}

#[test]
fn every_recorded_frame_decodes_and_encodes_back_to_the_same_bytes() {
    let mut count = 0;
    for stream in streams() {
        let (commands, mut encoder) = (stream.commands(), Encoder::new(stream.format));
        assert_eq!(commands.len(), stream.frames.len(), "{}", stream.name);
        for (command, frame) in commands.iter().zip(&stream.frames) {
            let mut out = bytes::BytesMut::new();
            encoder.encode(command, &mut out);
            assert_eq!(out, frame[..], "{}: {command:?}", stream.name);
        }
        count += 1 + commands.len();
    }
    assert_eq!(count, 2_613);
}

#[test]
fn recorded_properties_are_written_back_to_the_same_bytes() {
    let commands = streams()
        .iter()
        .flat_map(Stream::commands)
        .collect::<Vec<_>>();
    let all = commands.iter().filter_map(|command| match command {
        Command::Message(message) => message.properties.as_ref(),
        _ => None,
    });
    assert!(all.clone().count() > 10);
    for properties in all {
        let mut out = bytes::BytesMut::new();
        let mut writer = MapWriter::new(&mut out);
        for (name, value) in Map::parse(properties).expect("valid").iter() {
            writer.put(&name, &value);
        }
        assert_eq!(out, properties);
    }
}

#[test]
fn recorded_traffic_decodes_the_same_when_it_arrives_byte_by_byte() {
    for stream in streams() {
        let decoded = decode_all(stream.format, STREAMING, stream.frames.concat().chunks(1));
        assert_eq!(decoded, Ok(stream.commands()), "{}", stream.name);
    }
}

#[test]
fn mutated_traffic_is_refused_or_decodes_to_commands_that_can_be_encoded() {
    let (mut random, mut refused) = (Random::new(1), 0);
    let limits = Limits {
        buffered: 8192,
        ..STREAMING
    };
    for stream in streams() {
        let commands = stream.commands();
        for round in 0..24 {
            let format = WireFormat {
                size_prefix: round % 2 == 0,
                ..stream.format
            };
            let mut bytes = encode_all(format, &commands);
            for _ in 0..=round % 3 {
                let at = random.number() as usize % bytes.len();
                bytes[at] = [0, 0x7f, 0xff, random.number() as u8][random.number() as usize % 4];
            }
            match decode_all(format, limits, bytes.chunks(700)) {
                Ok(decoded) => assert!(encode_all(format, &decoded).len() >= decoded.len()),
                Err(_) => refused += 1,
            }
        }
    }
    assert!(refused > 100, "the mutations reach the checks: {refused}");
}
