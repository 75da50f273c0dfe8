//! These commands measure, read and write a key of each type.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply, encode_request};

use super::connection::{RespConnection, reason, strings};
use super::miss::Miss;
use crate::client::ANSWER_BYTES_MAX;
use crate::failure::CliError;

/// The number of elements that one command asks for.
pub(super) const PIECE_ELEMENTS: usize = 1_000;
/// The size at which a pipeline is sent, and a piece of a collection ends.
pub(super) const BATCH_BYTES: usize = 1 << 20;
/// The assumed size of an element that has not been read.
const ELEMENT_BYTES: usize = 128;

#[derive(Clone)]
pub(super) struct ImportedKey {
    pub(super) name: Bytes,
    pub(super) kind: Kind,
}

pub(super) struct MeasuredKey {
    pub(super) key: ImportedKey,
    /// The bytes of a string, or the number of elements.
    pub(super) length: usize,
}

impl MeasuredKey {
    /// False if one command reads the key, and one transaction writes it.
    pub(super) fn needs_pieces(&self) -> bool {
        self.key.kind == Kind::Stream
            || self.key.kind != Kind::String && self.length > PIECE_ELEMENTS
    }

    /// True if no reply may hold the key. A few stored bits can make a string of 512 MiB.
    pub(super) fn is_too_long(&self) -> bool {
        self.key.kind == Kind::String && self.length as u64 > ANSWER_BYTES_MAX
    }

    pub(super) fn estimated_bytes(&self) -> usize {
        if self.key.kind == Kind::String { self.length } else { self.length * ELEMENT_BYTES }
    }
}

/// Returns the type and the length of each key, in the order of `names`.
pub(super) fn measure(
    server: &mut RespConnection,
    names: &[Bytes],
) -> Result<Vec<Result<MeasuredKey, Miss>>, CliError> {
    for name in names {
        server.queue(&[b"TYPE", name]);
    }
    let mut keys = Vec::with_capacity(names.len());
    for name in names {
        let kind = match server.reply()? {
            Reply::Status(kind) if kind == "none" => Err(Miss::Gone),
            Reply::Status(kind) => (Kind::ALL.into_iter().find(|it| it.name() == kind))
                .ok_or_else(|| Miss::Refused(format!("the type {kind} is not supported"))),
            other => Err(reason(&other).into()),
        };
        let key = kind.map(|kind| ImportedKey { name: name.clone(), kind });
        keys.push(key.map(|key| MeasuredKey { key, length: 0 }));
    }
    for measured in keys.iter().flatten() {
        server.queue(&measured.key.length());
    }
    for measured in keys.iter_mut().flatten() {
        // The read reports an error.
        if let Reply::Integer(length) = server.reply()? {
            measured.length = usize::try_from(length).unwrap_or_default();
        }
    }
    Ok(keys)
}

/// A reader of a large hash, set, sorted set or list.
pub(super) struct KeyPieces<'a> {
    key: &'a ImportedKey,
    cursor: Bytes,
    list_index: usize,
    has_ended: bool,
}

impl<'a> KeyPieces<'a> {
    pub(super) fn new(key: &'a ImportedKey) -> Self {
        Self { key, cursor: Bytes::from(*b"0"), list_index: 0, has_ended: false }
    }

    /// Returns the strings of the next piece, which may be empty.
    pub(super) fn next_piece(
        &mut self,
        server: &mut RespConnection,
    ) -> Result<Option<Vec<Bytes>>, Miss> {
        if self.has_ended {
            return Ok(None);
        }
        let name = &self.key.name;
        let Some(scan) = self.key.scan() else {
            let first = self.list_index.to_string();
            self.list_index += PIECE_ELEMENTS;
            let last = (self.list_index - 1).to_string();
            let piece =
                strings(server.call(&[b"LRANGE", name, first.as_bytes(), last.as_bytes()])?)?;
            self.has_ended = piece.len() < PIECE_ELEMENTS;
            return Ok(Some(piece));
        };
        let count = PIECE_ELEMENTS.to_string();
        let mut piece =
            strings(server.call(&[scan, name, &self.cursor, b"COUNT", count.as_bytes()])?)?;
        if piece.is_empty() {
            return Ok(None);
        }
        self.cursor = piece.remove(0);
        self.has_ended = *self.cursor == *b"0";
        Ok(Some(piece))
    }
}

/// Encoded commands that take effect together.
pub(super) struct EncodedTransaction {
    pub(super) bytes: Vec<u8>,
    pub(super) replies: usize,
}

impl EncodedTransaction {
    pub(super) fn new(commands: &[&[&[u8]]]) -> Self {
        let mut bytes = Vec::new();
        encode_request(&[b"MULTI"], &mut bytes);
        for command in commands {
            encode_request(command, &mut bytes);
        }
        encode_request(&[b"EXEC"], &mut bytes);
        Self { bytes, replies: commands.len() + 2 }
    }

    pub(super) fn single(command: &[&[u8]]) -> Self {
        let mut bytes = Vec::new();
        encode_request(command, &mut bytes);
        Self { bytes, replies: 1 }
    }
}

impl ImportedKey {
    /// Asks for the bytes of a string, or the number of elements.
    pub(super) fn length(&self) -> [&[u8]; 2] {
        let command = match self.kind {
            Kind::String => "STRLEN",
            Kind::Hash => "HLEN",
            Kind::Set => "SCARD",
            Kind::SortedSet => "ZCARD",
            Kind::List => "LLEN",
            Kind::Stream => "XLEN",
        };
        [command.as_bytes(), &self.name]
    }

    pub(super) fn read(&self) -> Vec<&[u8]> {
        match self.kind {
            Kind::String => vec![b"GET", &self.name],
            Kind::Hash => vec![b"HGETALL", &self.name],
            Kind::Set => vec![b"SMEMBERS", &self.name],
            Kind::SortedSet => vec![b"ZRANGE", &self.name, b"0", b"-1", b"WITHSCORES"],
            Kind::List => vec![b"LRANGE", &self.name, b"0", b"-1"],
            Kind::Stream => vec![b"XRANGE", &self.name, b"-", b"+"],
        }
    }

    /// Returns the command that reads elements by a cursor, if the type has one.
    fn scan(&self) -> Option<&'static [u8]> {
        match self.kind {
            Kind::Hash => Some(b"HSCAN"),
            Kind::Set => Some(b"SSCAN"),
            Kind::SortedSet => Some(b"ZSCAN"),
            Kind::String | Kind::List | Kind::Stream => None,
        }
    }

    /// Writes the strings that a read or a scan has returned. A stream takes one entry.
    pub(super) fn write<'a>(&'a self, strings: &'a [Bytes]) -> Vec<&'a [u8]> {
        let command = match self.kind {
            Kind::String => "SET",
            Kind::Hash => "HSET",
            Kind::Set => "SADD",
            Kind::SortedSet => "ZADD",
            Kind::List => "RPUSH",
            Kind::Stream => "XADD",
        };
        let mut words = vec![command.as_bytes(), &self.name];
        words.extend(strings.iter().map(|string| &**string));
        if self.kind == Kind::SortedSet {
            // A score follows its member in a reply, and precedes it in a command.
            words[2..].reverse();
        }
        words
    }

    /// Replaces the key with the strings of a read.
    pub(super) fn replacement(
        &self,
        all: &[Bytes],
        deadline_ms: Option<i64>,
    ) -> EncodedTransaction {
        let write = self.write(all);
        let deadline = deadline_ms.map(|at_ms| at_ms.to_string());
        if self.kind == Kind::String && deadline.is_none() {
            return EncodedTransaction::single(&write);
        }
        EncodedTransaction::new(&[&[b"DEL", &self.name], &write, &self.expire(deadline.as_deref())])
    }

    /// Sets the deadline, in decimal milliseconds, or removes it.
    pub(super) fn expire<'a>(&'a self, deadline: Option<&'a str>) -> Vec<&'a [u8]> {
        match deadline {
            Some(at) => vec![b"PEXPIREAT", &self.name, at.as_bytes()],
            None => vec![b"PERSIST", &self.name],
        }
    }
}
