//! A server is one end of an import: a connection, and what the server behind it knows and can bear.

use tombolo_resp::Reply;

use super::connection::{RespConnection, strings};
use super::deadline::DeadlineCommand;
use super::endpoint::RedisEndpoint;
use super::info::ServerInfo;
use super::key::BATCH_BYTES;
use crate::failure::CliError;

/// One command reads or writes a string of up to this length. No region takes a longer one.
pub(super) const WHOLE_STRING_BYTES_MAX: usize = 16 << 20;

pub(super) struct Server {
    /// `the source` or `the target`.
    pub(super) name: &'static str,
    pub(super) connection: RespConnection,
    /// Its `INFO` when the connection was opened.
    pub(super) info: ServerInfo,
    pub(super) deadlines: DeadlineCommand,
    /// If true, `MEMORY USAGE` can understate a list.
    pub(super) compresses_lists: bool,
}

impl Server {
    /// Connects, and refuses a server that can hold no data. Any comparison with it would find no difference.
    pub(super) fn open(endpoint: &RedisEndpoint) -> Result<Self, CliError> {
        let name = endpoint.end.name;
        let mut connection = RespConnection::open(endpoint)?;
        let info = ServerInfo::read(&mut connection)?;
        let Some(deadlines) = DeadlineCommand::probe(&mut connection)? else {
            let url = &endpoint.url;
            let detail = format!(
                "{name} {url} has no commands for keys; if it is a Sentinel, name its master instead"
            );
            return Err(CliError::ImportRefused { detail });
        };
        Ok(Self { name, connection, info, deadlines, compresses_lists: false })
    }

    /// Keeps the connection's reads from changing what the server evicts. Returns a warning for each gap in that.
    pub(super) fn prepare_reads(&mut self) -> Result<Vec<String>, CliError> {
        let name = self.name;
        let mut warnings = Vec::new();
        if self.connection.call(&[b"CLIENT", b"NO-TOUCH", b"ON"])? != Reply::OK {
            warnings.push(format!(
                "{name} lacks or refuses CLIENT NO-TOUCH, so each key that is read counts as used; if it evicts \
                 by LRU or LFU, it may then evict keys that are in use"
            ));
        }
        if self.is_region() || self.info.number("maxmemory") == Some(0) {
            return Ok(warnings);
        }
        if let Reply::Error(_) = self.connection.call(&[b"MEMORY", b"USAGE", b"key"])? {
            let effect = if self.has_memory_limit() {
                "collections are read a few elements at a time, which is slow"
            } else {
                "a read of large elements may take much of its memory"
            };
            warnings.push(format!("{name} refuses MEMORY USAGE, so {effect}"));
        }
        let depth = strings(self.connection.call(&[b"CONFIG", b"GET", b"list-compress-depth"])?);
        self.compresses_lists = matches!(depth.as_deref(), Ok([_, depth]) if **depth != *b"0");
        Ok(warnings)
    }

    pub(super) fn is_region(&self) -> bool {
        self.info.field("tombolo_version").is_some()
    }

    /// True if it is known to count unread replies against a `maxmemory`. A region counts only its keys.
    pub(super) fn has_memory_limit(&self) -> bool {
        !self.is_region() && self.info.number("maxmemory") > Some(0)
    }

    /// True if a reply or a key of `bytes` makes the server evict nothing and refuse nothing.
    pub(super) fn has_room_for(&mut self, bytes: usize) -> Result<bool, CliError> {
        if bytes <= BATCH_BYTES || self.is_region() {
            return Ok(true);
        }
        let memory = ServerInfo::read_sections(&mut self.connection, &["memory"])?;
        Ok(match (memory.number("maxmemory"), memory.number("used_memory")) {
            (Some(0), _) => true,
            // The other half is for rounding, and for the server's own clients.
            (Some(limit), Some(used)) => bytes as u64 <= limit.saturating_sub(used) / 2,
            _ => false,
        })
    }

    /// True if it takes the arguments that came with Redis 7.0.
    pub(super) fn knows_redis_7(&self) -> bool {
        let major = |version: &str| version.split('.').next()?.parse::<u32>().ok();
        match self.info.field("redis_version").and_then(major) {
            Some(major) => major >= 7,
            None => self.deadlines == DeadlineCommand::ExpireTime,
        }
    }

    /// Returns the length of the longest string that one `SET` should write.
    pub(super) fn string_bytes_max(&self) -> usize {
        let limit = self.info.number("tombolo_string_bytes_max");
        limit.and_then(|bytes| bytes.try_into().ok()).unwrap_or(WHOLE_STRING_BYTES_MAX)
    }

    /// Queues the question for a key's deadline.
    pub(super) fn ask_deadline(&mut self, name: &[u8]) {
        self.connection.queue(&[self.deadlines.name().as_bytes(), name]);
    }
}
