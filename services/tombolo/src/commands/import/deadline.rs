//! Redis 7 tells the time at which a key expires. Earlier versions tell only the time that is left.

use std::time::{SystemTime, UNIX_EPOCH};

use tombolo_resp::Reply;

use super::connection::{RespConnection, reason};
use super::miss::Miss;
use crate::failure::CliError;

/// The command with which a server tells a deadline.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DeadlineCommand {
    ExpireTime,
    Ttl,
}

impl DeadlineCommand {
    /// Returns `None` if the server has neither command.
    pub(super) fn probe(server: &mut RespConnection) -> Result<Option<Self>, CliError> {
        let mut ask = |command: Self| server.call(&[command.name().as_bytes(), b"key"]);
        if let Reply::Integer(_) = ask(Self::ExpireTime)? {
            return Ok(Some(Self::ExpireTime));
        }
        Ok(match ask(Self::Ttl)? {
            Reply::Error(error) if error.starts_with("ERR unknown command") => None,
            _ => Some(Self::Ttl),
        })
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::ExpireTime => "PEXPIRETIME",
            Self::Ttl => "PTTL",
        }
    }

    /// Reads the command's reply as milliseconds since 1970. A key without a TTL has none.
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
