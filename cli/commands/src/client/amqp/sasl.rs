// SPDX-License-Identifier: Apache-2.0
//! The SASL exchange, by PLAIN or ANONYMOUS. fe2o3-amqp's own limits a frame to 512 bytes, which no token fits.

use super::Stream;
use bytes::BytesMut;
use fe2o3_amqp::connection::OpenError;
use fe2o3_amqp::frames::sasl::{Frame, FrameCodec};
use fe2o3_amqp::types::sasl::{SaslCode, SaslInit};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_util::codec::{Decoder, Encoder};

const HEADER: &[u8; 8] = b"AMQP\x03\x01\x00\x00";
/// The largest frame of the broker, in bytes.
const FRAME_MAX: usize = 4096;

/// The user and password for PLAIN; `None` for ANONYMOUS.
pub(super) type Plain = Option<(String, String)>;

/// Logs in. Nothing behind the outcome is read.
pub(super) async fn log_in(
    stream: &mut dyn Stream,
    host: &str,
    plain: &Plain,
) -> Result<(), OpenError> {
    write(stream, HEADER).await?;
    let mut header = [0; HEADER.len()];
    stream.read_exact(&mut header).await?;
    if header != *HEADER {
        return Err(unexpected());
    }
    let Frame::Mechanisms(offered) = read(stream).await? else {
        return Err(unexpected());
    };
    let name = if plain.is_some() {
        "PLAIN"
    } else {
        "ANONYMOUS"
    };
    if !offered
        .sasl_server_mechanisms
        .0
        .iter()
        .any(|it| it.as_str() == name)
    {
        return Err(OpenError::NotImplemented(None));
    }
    let response = plain
        .as_ref()
        .map(|(user, password)| format!("\0{user}\0{password}"));
    let init = Frame::Init(SaslInit {
        mechanism: name.into(),
        initial_response: response.map(|it| it.into_bytes().into()),
        hostname: Some(host.to_owned()),
    });
    let mut body = BytesMut::new();
    FrameCodec {}
        .encode(init, &mut body)
        .map_err(io::Error::other)?;
    let size = u32::try_from(4 + body.len()).map_err(io::Error::other)?;
    write(stream, &[&size.to_be_bytes(), &body[..]].concat()).await?;
    match read(stream).await? {
        Frame::Outcome(outcome) if outcome.code == SaslCode::Ok => Ok(()),
        Frame::Outcome(outcome) => Err(OpenError::SaslError {
            code: outcome.code,
            additional_data: outcome.additional_data,
        }),
        _ => Err(unexpected()),
    }
}

async fn write(stream: &mut dyn Stream, bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

async fn read(stream: &mut dyn Stream) -> Result<Frame, OpenError> {
    let size = stream.read_u32().await? as usize;
    if !(8..=FRAME_MAX).contains(&size) {
        return Err(unexpected());
    }
    let mut body = BytesMut::zeroed(size - 4);
    stream.read_exact(&mut body).await?;
    let frame = FrameCodec {}.decode(&mut body);
    frame.ok().flatten().ok_or_else(unexpected)
}

fn unexpected() -> OpenError {
    io::Error::other(
        "no AMQP connection: the broker's answer is not SASL; check its port and TLS setting",
    )
    .into()
}
