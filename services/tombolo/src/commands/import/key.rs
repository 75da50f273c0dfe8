//! These commands measure, read and write a key of each type.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, encode_request};

/// The number of elements that one command asks for.
pub(super) const PIECE_ELEMENTS: usize = 1_000;

#[derive(Clone)]
pub(super) struct ImportedKey {
    pub(super) name: Bytes,
    pub(super) kind: Kind,
}

/// Encoded commands between `MULTI` and `EXEC`.
pub(super) struct EncodedTransaction {
    pub(super) bytes: Vec<u8>,
    pub(super) replies: usize,
}

impl EncodedTransaction {
    pub(super) fn new(commands: &[&[&[u8]]]) -> Self {
        let mut bytes = Vec::new();
        for command in [&[&[&b"MULTI"[..]][..]], commands, &[&[b"EXEC"]]].concat() {
            encode_request(command, &mut bytes);
        }
        Self { bytes, replies: commands.len() + 2 }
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
    pub(super) fn scan(&self) -> Option<&'static [u8]> {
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

    /// Sets the deadline, in decimal milliseconds, or removes it.
    pub(super) fn expire<'a>(&'a self, deadline: Option<&'a str>) -> Vec<&'a [u8]> {
        match deadline {
            Some(at) => vec![b"PEXPIREAT", &self.name, at.as_bytes()],
            None => vec![b"PERSIST", &self.name],
        }
    }
}
