//! Redis 7 tells the time at which a key expires. Earlier versions tell only the time that is left.

use std::time::{SystemTime, UNIX_EPOCH};

use tombolo_resp::Reply;

use super::connection::{RespConnection, reason};
use super::miss::Miss;
use crate::failure::CliError;

/// The command with which a server tells a deadline.
#[derive(Clone, Copy)]
pub(super) enum DeadlineCommand {
    ExpireTime,
    Ttl,
}

impl DeadlineCommand {
    pub(super) fn probe(server: &mut RespConnection) -> Result<Self, CliError> {
        let is_known = matches!(server.call(&[b"PEXPIRETIME", b"key"])?, Reply::Integer(_));
        Ok(if is_known { Self::ExpireTime } else { Self::Ttl })
    }

    pub(super) fn ask(self, server: &mut RespConnection, name: &[u8]) {
        match self {
            Self::ExpireTime => server.queue(&[b"PEXPIRETIME", name]),
            Self::Ttl => server.queue(&[b"PTTL", name]),
        }
    }

    /// Reads the reply to [`Self::ask`] as milliseconds since 1970. A key without a TTL has none.
    pub(super) fn read(self, reply: Reply, asked_at: SystemTime) -> Result<Option<i64>, Miss> {
        match (reply, self) {
            (Reply::Integer(-2), _) => Err(Miss::Gone),
            (Reply::Integer(-1), _) => Ok(None),
            (Reply::Integer(at_ms), Self::ExpireTime) => Ok(Some(at_ms)),
            (Reply::Integer(left_ms), Self::Ttl) => {
                let asked_ms = asked_at.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
                Ok(Some(left_ms.saturating_add(asked_ms.try_into().unwrap_or(i64::MAX))))
            }
            (other, _) => Err(reason(&other).into()),
        }
    }
}
