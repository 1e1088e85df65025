// SPDX-License-Identifier: Apache-2.0
//! ICMP echo from a socket, so that the check needs no `ping` program (RFC 792, RFC 4443 §4).

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use hind_system::entropy;
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::time::timeout;

/// Requests per check, so that one lost packet does not stop a broker.
const ATTEMPTS: u32 = 4;
const HEADER_BYTES: usize = 8;

/// The payload that tells the replies to one check from other ICMP traffic.
type Token = [u8; 16];

/// The message types of one IP version.
#[derive(Clone, Copy)]
struct Types {
    request: u8,
    reply: u8,
}

const V4: Types = Types {
    request: 8,
    reply: 0,
};
const V6: Types = Types {
    request: 128,
    reply: 129,
};

/// Whether `address` replies to an echo request within `limit`.
///
/// # Errors
/// This process may not open an ICMP socket. Linux requires `CAP_NET_RAW` or a group in `net.ipv4.ping_group_range`.
pub(super) async fn echo(
    mut address: SocketAddr,
    interface: Option<&str>,
    limit: Duration,
) -> io::Result<bool> {
    address.set_port(0);
    let socket = open(address, interface)?;
    let types = if address.is_ipv4() { V4 } else { V6 };
    let token = entropy::node_seed()?.to_le_bytes();
    let request = request(types, &token);
    for _ in 0..ATTEMPTS {
        // A failed send, such as "network unreachable", counts as a lost packet.
        let _ = socket.send_to(&request, address).await;
        if let Ok(Ok(())) = timeout(limit / ATTEMPTS, reply(&socket, types, &token)).await {
            return Ok(true);
        }
    }
    Ok(false)
}

fn open(address: SocketAddr, interface: Option<&str>) -> io::Result<UdpSocket> {
    let domain = Domain::for_address(address);
    let protocol = Some(if address.is_ipv4() {
        Protocol::ICMPV4
    } else {
        Protocol::ICMPV6
    });
    let socket = Socket::new(domain, Type::DGRAM, protocol)
        .or_else(|_| Socket::new(domain, Type::RAW, protocol))?;
    super::bind_to(&socket, interface)?;
    socket.set_nonblocking(true)?;
    // Tokio has no type for ICMP sockets; they use the same system calls as UDP.
    UdpSocket::from_std(socket.into())
}

async fn reply(socket: &UdpSocket, types: Types, token: &Token) -> io::Result<()> {
    let mut packet = [0; 128];
    loop {
        let (length, _) = socket.recv_from(&mut packet).await?;
        if is_reply(&packet[..length], types, token) {
            return Ok(());
        }
    }
}

/// An echo request with identifier and sequence number 0. For ICMPv6 the kernel replaces the checksum.
fn request(types: Types, token: &Token) -> Vec<u8> {
    let mut packet = vec![0; HEADER_BYTES];
    packet[0] = types.request;
    packet.extend(token);
    let words = packet.as_chunks().0.iter().copied().map(u16::from_be_bytes);
    let sum = words.fold(0_u16, |sum, word| {
        let (sum, carry) = sum.overflowing_add(word);
        sum + u16::from(carry)
    });
    packet[2..4].copy_from_slice(&(!sum).to_be_bytes());
    packet
}

/// A raw IPv4 socket delivers the IP header too; no echo reply begins with that header's version, 4.
fn is_reply(packet: &[u8], types: Types, token: &Token) -> bool {
    let ip_header_bytes = match packet.first() {
        Some(first) if first >> 4 == 4 => usize::from(first & 0xF) * 4,
        _ => 0,
    };
    let message = packet.get(ip_header_bytes..).unwrap_or_default();
    message.first() == Some(&types.reply) && message.get(HEADER_BYTES..) == Some(&token[..])
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: Token = [0xF1; 16];

    #[test]
    fn a_request_has_the_internet_checksum() {
        // 0x0800 + 8 × 0xF1F1 = 0x7_9788, folded 0x978F.
        assert_eq!(request(V4, &TOKEN)[..4], [8, 0, 0x68, 0x70]);
    }

    #[test]
    fn only_the_reply_to_this_check_counts() {
        let asked = request(V4, &TOKEN);
        let reply = [&[V4.reply], &asked[1..]].concat();
        let with_ip_header = |message: &[u8]| [&[0x45; 20], message].concat();
        assert!(is_reply(&reply, V4, &TOKEN));
        assert!(is_reply(&with_ip_header(&reply), V4, &TOKEN));
        assert!(!is_reply(&reply, V4, &[0; 16]));
        // "Destination unreachable" quotes the request.
        let unreachable = [&[3, 1, 0, 0, 0, 0, 0, 0], &with_ip_header(&asked)[..]].concat();
        for packet in [&asked[..], &unreachable, &reply[..9], &[0x4F], &[]] {
            assert!(!is_reply(packet, V4, &TOKEN), "{packet:?}");
        }
    }
}
