// SPDX-License-Identifier: Apache-2.0
//! This site's relation to one other site of a mirror, and all its transitions.

/// Who expires, replaces and bridges this site's messages. Each start begins with the default.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Relation {
    /// The peer may have taken over the messages from before this site's start. It ends with the peer's confirmation.
    #[default]
    CatchingUp,
    /// This site does. It ends when the peer becomes the active site, or this site turns out to be behind.
    Active,
    /// The peer does. It ends when the peer confirms a term in which it is not the active site.
    Standby,
    /// As [`Relation::Standby`], and this site delivers nothing.
    Excluded,
}

/// What changes a [`Relation`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Transition {
    /// The term names the peer as the active site.
    PeerIsActive { is_exclusive: bool },
    /// The peer has confirmed this site's claim in a term that does not name the peer, and this site is not behind.
    Confirmed,
    /// No confirmation is needed: the peer has never been able to take over, or an operator has taken over here.
    Unopposed,
    /// The peer knows a later checkpoint than this site's data has.
    FellBehind,
}

/// Which of its own messages a site acts on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum OwnMessages {
    /// The other site is active.
    None,
    /// Those that the site has accepted since its start. The other site may have taken over the older ones.
    New,
    All,
}

impl Relation {
    pub const fn apply(&mut self, transition: Transition) {
        *self = match (*self, transition) {
            (_, Transition::PeerIsActive { is_exclusive: true }) => Self::Excluded,
            (
                _,
                Transition::PeerIsActive {
                    is_exclusive: false,
                },
            ) => Self::Standby,
            (_, Transition::Confirmed | Transition::Unopposed) => Self::Active,
            (Self::Active, Transition::FellBehind) => Self::CatchingUp,
            (unchanged, Transition::FellBehind) => unchanged,
        };
    }

    pub const fn own_messages(self) -> OwnMessages {
        match self {
            Self::CatchingUp => OwnMessages::New,
            Self::Active => OwnMessages::All,
            Self::Standby | Self::Excluded => OwnMessages::None,
        }
    }
}
