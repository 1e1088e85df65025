// SPDX-License-Identifier: Apache-2.0
//! What the engine has been asked: all of it fits into the ticket that it gives back, so that nothing has to be looked up.

use hind_model::id::Ticket;

/// Something that the engine answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Asked {
    /// To let a user in.
    Login,
    /// Whether nobody else has the container id.
    Container,
    /// To close everything.
    Close,
    /// To close the session of this channel.
    End(u16),
    /// The next step of the link of this handle, which knows which.
    Link(u16, u32),
    /// For room where the link of this handle sends to.
    Room(u16, u32),
    /// To give the link of this handle everything there is.
    Drain(u16, u32),
    /// To write the body that arrives on the link of this handle.
    Upload(u16, u32),
    /// To take the message of this delivery.
    Transfer(u16, u32),
    /// To settle this delivery so.
    Settle(u16, u32, Verdict),
    /// To end the transaction that this delivery speaks of.
    Discharge(u16, u32),
    /// Something whose end nobody waits for.
    Nothing,
}

/// The outcome that a delivery is settled with, without what is said beside it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Verdict {
    Accepted = 0,
    Rejected = 1,
    Released = 2,
    Modified = 3,
}

impl Verdict {
    const ALL: [Self; 4] = [
        Self::Accepted,
        Self::Rejected,
        Self::Released,
        Self::Modified,
    ];
}

impl Asked {
    /// Eight bits what, eight which outcome, sixteen the channel, the rest a handle or a delivery.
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
            Self::Room(channel, handle) => pack(6, channel, handle),
            Self::Drain(channel, handle) => pack(7, channel, handle),
            Self::Upload(channel, handle) => pack(8, channel, handle),
            Self::Transfer(channel, delivery) => pack(9, channel, delivery),
            Self::Discharge(channel, delivery) => pack(10, channel, delivery),
            Self::Settle(channel, delivery, verdict) => {
                let Ticket(ticket) = pack(11, channel, delivery);
                Ticket(ticket | (verdict as u64) << 48)
            }
        }
    }

    /// What a ticket stands for.
    pub fn of(Ticket(ticket): Ticket) -> Self {
        let number = ticket as u32;
        let channel = (ticket >> 32) as u16;
        match ticket >> 56 {
            1 => Self::Login,
            2 => Self::Container,
            3 => Self::Close,
            4 => Self::End(channel),
            5 => Self::Link(channel, number),
            6 => Self::Room(channel, number),
            7 => Self::Drain(channel, number),
            8 => Self::Upload(channel, number),
            9 => Self::Transfer(channel, number),
            10 => Self::Discharge(channel, number),
            11 => Self::Settle(channel, number, Verdict::ALL[(ticket >> 48 & 3) as usize]),
            _ => Self::Nothing,
        }
    }

    /// On which channel it was asked, if on one.
    pub fn channel(self) -> Option<u16> {
        match self {
            Self::Login | Self::Container | Self::Close | Self::Nothing => None,
            Self::End(channel)
            | Self::Link(channel, _)
            | Self::Room(channel, _)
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
    fn a_ticket_says_what_was_asked() {
        let mut all = vec![Asked::Login, Asked::Container, Asked::Close, Asked::Nothing];
        for (channel, number) in [(0, 0), (1, u32::MAX), (u16::MAX, 7)] {
            all.extend([
                Asked::End(channel),
                Asked::Link(channel, number),
                Asked::Room(channel, number),
                Asked::Drain(channel, number),
                Asked::Upload(channel, number),
                Asked::Transfer(channel, number),
                Asked::Discharge(channel, number),
            ]);
            all.extend(Verdict::ALL.map(|verdict| Asked::Settle(channel, number, verdict)));
        }
        for asked in all {
            assert_eq!(Asked::of(asked.ticket()), asked);
        }
    }
}
