//! All spaces share one replication port, so a space's connection begins with a preamble, before any TLS.
//!
//! It only routes. The hello or the [tunnel's mark](crate::TunnelMark) repeats the space's id within TLS.
//! A connection of `default` has none.

use tombolo_replication::space::SpaceId;

use crate::DecodeError;

const VERSION: u8 = 1;
const WHAT: &str = "preamble";

/// The first bytes of a space's connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Preamble {
    /// The space.
    pub space: SpaceId,
    /// The listener that a tunnel leads to. A connection between the space's own regions has none.
    pub tunnel: Option<TunnelKind>,
    /// True if a node has passed the connection on. No node does so again.
    pub is_relayed: bool,
}

/// The listener whose requests a tunnel carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TunnelKind {
    /// The listener for applications.
    Api,
    /// The listener for operators.
    Admin,
}

impl Preamble {
    /// The length of a preamble.
    pub const BYTES: usize = 15;
    /// Its start. No TLS record begins like this, and no hello has the length that these bytes spell.
    pub const MAGIC: [u8; 4] = *b"TSPC";

    /// Encodes the preamble.
    pub fn encode(self) -> Vec<u8> {
        let kind = match self.tunnel {
            None => 0,
            Some(TunnelKind::Api) => 1,
            Some(TunnelKind::Admin) => 2,
        };
        let head = [VERSION, kind, self.is_relayed.into()];
        [&Self::MAGIC[..], &head, &self.space.0.to_le_bytes()].concat()
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let malformed = || DecodeError::Malformed { what: WHAT };
        let Some(&[version, kind, relays @ (0 | 1), ref id @ ..]) =
            bytes.strip_prefix(&Self::MAGIC)
        else {
            return Err(malformed());
        };
        if version != VERSION {
            return Err(DecodeError::UnknownVersion { what: WHAT, version });
        }
        let tunnel = match kind {
            0 => None,
            1 => Some(TunnelKind::Api),
            2 => Some(TunnelKind::Admin),
            _ => return Err(DecodeError::UnknownKind { what: WHAT, kind }),
        };
        let id = u64::from_le_bytes(id.try_into().map_err(|_| malformed())?);
        Ok(Self { space: SpaceId(id), tunnel, is_relayed: relays == 1 })
    }
}
