// SPDX-License-Identifier: Apache-2.0
//! The hints of AMQP 1.0.

use std::sync::Arc;

use bytes::{Buf, BytesMut};
use hind_amqp::codec::{
    Composite, Encoder, Frame, FrameKind, Map, Open, Performative, ProtocolHeader, ProtocolId,
    Symbols, Value,
};
use hind_model::topology;

use super::{Codec, Hint, malformed};

/// Opens a connection as Qpid JMS does, which the broker recognises by its capability.
#[derive(Debug)]
pub(super) struct Amqp;

impl Codec for Amqp {
    fn open(&mut self, output: &mut BytesMut) {
        output.extend_from_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        let open = Open {
            container_id: "hints",
            hostname: None,
            max_frame_size: None,
            channel_max: None,
            idle_time_out: None,
            outgoing_locales: Symbols::default(),
            incoming_locales: Symbols::default(),
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols(vec!["sole-connection-for-container"]),
            properties: None,
        };
        Frame::write(FrameKind::Amqp, 0, output, |output| {
            open.write(&mut Encoder::new(output));
        });
    }

    fn read(&mut self, input: &mut BytesMut, _: &mut BytesMut) -> Result<Vec<Hint>, String> {
        if input.starts_with(b"AMQP") {
            input.advance(ProtocolHeader::LENGTH);
        }
        let mut hints = Vec::new();
        while let Some(frame) = Frame::next(input, usize::MAX).map_err(malformed)? {
            match Performative::read(frame.body).map_err(malformed)?.0 {
                Performative::Open(open) => {
                    let list = open
                        .properties
                        .and_then(|it| it.get("failover-server-list"));
                    if let Some(Value::List(servers)) = list {
                        for server in servers.iter() {
                            if let Value::Map(server) = server.map_err(malformed)? {
                                hints.extend(address(server).map(Hint::Server));
                            }
                        }
                    }
                    hints.push(Hint::Accepted);
                }
                Performative::Close(close) => {
                    let error = close.error;
                    let redirect = error.filter(|it| it.condition.0 == "amqp:connection:redirect");
                    hints.push(Hint::Closed(redirect.and_then(|it| address(it.info?))));
                }
                _ => {}
            }
            let length = frame.length;
            input.advance(length);
        }
        Ok(hints)
    }
}

fn address(server: Map<'_>) -> Option<Arc<str>> {
    match (server.get("network-host")?, server.get("port")?) {
        (Value::String(host), Value::Int(port)) => {
            Some(topology::address(host, port.try_into().ok()?).into())
        }
        _ => None,
    }
}
