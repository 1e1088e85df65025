// SPDX-License-Identifier: Apache-2.0
//! The hints of OpenWire.

use bytes::BytesMut;
use hind_openwire::codec::{
    Command, ConnectionId, ConnectionInfo, Decoded, Decoder, Encoder, Header, Limits, Preferences,
    WireFormat, WireFormatInfo,
};

use super::{Codec, Hint, malformed};

const LIMITS: Limits = Limits {
    buffered: 4_096,
    stream_from: usize::MAX,
    cache: 4_096,
};

/// Negotiates the wire format, and logs in as a `failover:` client.
#[derive(Debug, Default)]
pub(super) struct OpenWire {
    decoder: Decoder,
}

fn preferences() -> Preferences {
    Preferences {
        version: WireFormat::NEWEST_VERSION.into(),
        tight: true,
        ..Preferences::default()
    }
}

impl OpenWire {
    fn log_in(&mut self, broker: &WireFormatInfo, output: &mut BytesMut) -> Result<(), String> {
        let format = preferences().negotiate(&Preferences::from_info(broker).map_err(malformed)?);
        self.decoder = Decoder::new(format);
        let info = ConnectionInfo {
            header: Header {
                command_id: 1,
                response_required: true,
            },
            connection_id: ConnectionId {
                value: "ID:hints:1".into(),
            },
            client_id: Some("hints".into()),
            manageable: true,
            fault_tolerant: true,
            ..ConnectionInfo::default()
        };
        Encoder::new(format).encode(&info, output);
        Ok(())
    }
}

impl Codec for OpenWire {
    fn open(&mut self, output: &mut BytesMut) {
        Encoder::default().encode(&preferences().to_info(), output);
    }

    fn read(&mut self, input: &mut BytesMut, output: &mut BytesMut) -> Result<Vec<Hint>, String> {
        let mut hints = Vec::new();
        while let Some(decoded) = self.decoder.decode(input, LIMITS).map_err(malformed)? {
            match decoded {
                Decoded::Command(Command::WireFormatInfo(info)) => self.log_in(&info, output)?,
                Decoded::Command(Command::Response(_)) => hints.push(Hint::Accepted),
                Decoded::Command(Command::ConnectionControl(control)) => {
                    let uris = control.connected_brokers.as_deref().unwrap_or_default();
                    let addresses = uris.split(',').filter_map(|it| it.strip_prefix("tcp://"));
                    hints.push(Hint::Servers(addresses.map(Into::into).collect()));
                }
                _ => {}
            }
        }
        Ok(hints)
    }
}
