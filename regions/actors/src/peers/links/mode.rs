//! A link's mode decides whether it carries traffic.

use tombolo_causality::RegionId;
use tombolo_protocol::RefusalCode;

use crate::peers::connection::ConnectionError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LinkMode {
    Open,
    /// An operator has paused it here.
    Paused,
    /// The peer is no longer a member. This is final: a re-added peer gets a new link.
    Ended,
}

impl LinkMode {
    pub(super) fn from_paused(paused: bool) -> Self {
        if paused { Self::Paused } else { Self::Open }
    }

    /// Returns the error that makes the region `own` close a connection.
    pub(super) fn refusal(self, own: RegionId) -> ConnectionError {
        match self {
            Self::Open | Self::Paused => {
                let detail = "the link is paused".to_owned();
                ConnectionError::Refusing { code: RefusalCode::Paused, detail }
            }
            // Do not send `Removed`, which is final: the peer may have been added again. The next handshake
            // sees its vector and decides.
            Self::Ended => {
                let detail = format!("{own} closed the link");
                ConnectionError::Refusing { code: RefusalCode::Unavailable, detail }
            }
        }
    }
}
