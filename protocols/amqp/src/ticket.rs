// SPDX-License-Identifier: Apache-2.0
//! Engine requests, encoded in the ticket that comes back with the reply, so that no table of pending requests is
//! needed.

use hind_model::id::Ticket;

/// A request to the engine. The `u16` is the broker's channel; the `u32` is a handle or a `delivery-id`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Request {
    /// Authenticate the client.
    Login,
    /// Check that the container id is available.
    Container,
    /// Close the connection.
    Close,
    /// Close the session.
    End(u16),
    /// The next step of attaching or detaching the link with this handle.
    Link(u16, u32),
    /// Wait for capacity at the target of the link with this handle.
    Capacity(u16, u32),
    /// Deliver all available messages to the link with this handle.
    Drain(u16, u32),
    /// Complete the upload on the link with this handle.
    Upload(u16, u32),
    /// Route and store the message of this incoming delivery.
    Transfer(u16, u32),
    /// Settle this outgoing delivery.
    Settle(u16, u32, OutcomeKind),
    /// End the transaction that this delivery on a control link discharges.
    Discharge(u16, u32),
    /// A ticket that stands for no request.
    Nothing,
}

/// The type of an outcome, without its fields.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum OutcomeKind {
    Accepted = 0,
    Rejected = 1,
    Released = 2,
    Modified = 3,
}

impl OutcomeKind {
    const ALL: [Self; 4] = [
        Self::Accepted,
        Self::Rejected,
        Self::Released,
        Self::Modified,
    ];
}

impl Request {
    /// Encodes the request. From the top: 8 bits for the variant, 8 for the outcome, 16 for the channel, 32 for the
    /// handle or `delivery-id`.
    pub fn ticket(self) -> Ticket {
        let pack = |what: u64, channel: u16, number: u32| {
            Ticket(what << 56 | u64::from(channel) << 32 | u64::from(number))
        };
        match self {
            Self::Nothing => pack(0, 0, 0),
            Self::Login => pack(1, 0, 0),
            Self::Container => pack(2, 0, 0),
            Self::Close => pack(3, 0, 0),
            Self::End(channel) => pack(4, channel, 0),
            Self::Link(channel, handle) => pack(5, channel, handle),
            Self::Capacity(channel, handle) => pack(6, channel, handle),
            Self::Drain(channel, handle) => pack(7, channel, handle),
            Self::Upload(channel, handle) => pack(8, channel, handle),
            Self::Transfer(channel, delivery) => pack(9, channel, delivery),
            Self::Discharge(channel, delivery) => pack(10, channel, delivery),
            Self::Settle(channel, delivery, kind) => {
                let Ticket(ticket) = pack(11, channel, delivery);
                Ticket(ticket | (kind as u64) << 48)
            }
        }
    }

    /// Decodes a ticket.
    pub fn of(Ticket(ticket): Ticket) -> Self {
        let number = ticket as u32;
        let channel = (ticket >> 32) as u16;
        match ticket >> 56 {
            1 => Self::Login,
            2 => Self::Container,
            3 => Self::Close,
            4 => Self::End(channel),
            5 => Self::Link(channel, number),
            6 => Self::Capacity(channel, number),
            7 => Self::Drain(channel, number),
            8 => Self::Upload(channel, number),
            9 => Self::Transfer(channel, number),
            10 => Self::Discharge(channel, number),
            11 => Self::Settle(
                channel,
                number,
                OutcomeKind::ALL[(ticket >> 48 & 3) as usize],
            ),
            _ => Self::Nothing,
        }
    }

    /// The channel of the request; `None` if it concerns the connection.
    pub fn channel(self) -> Option<u16> {
        match self {
            Self::Login | Self::Container | Self::Close | Self::Nothing => None,
            Self::End(channel)
            | Self::Link(channel, _)
            | Self::Capacity(channel, _)
            | Self::Drain(channel, _)
            | Self::Upload(channel, _)
            | Self::Transfer(channel, _)
            | Self::Settle(channel, ..)
            | Self::Discharge(channel, _) => Some(channel),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_request_round_trips_through_its_ticket() {
        let mut all = vec![
            Request::Login,
            Request::Container,
            Request::Close,
            Request::Nothing,
        ];
        for (channel, number) in [(0, 0), (1, u32::MAX), (u16::MAX, 7)] {
            all.extend([
                Request::End(channel),
                Request::Link(channel, number),
                Request::Capacity(channel, number),
                Request::Drain(channel, number),
                Request::Upload(channel, number),
                Request::Transfer(channel, number),
                Request::Discharge(channel, number),
            ]);
            all.extend(OutcomeKind::ALL.map(|kind| Request::Settle(channel, number, kind)));
        }
        for request in all {
            assert_eq!(Request::of(request.ticket()), request);
        }
    }
}
