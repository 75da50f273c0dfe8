//! These commands measure, read and write a key of each type.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply, encode_request};

use super::connection::reason;
use super::miss::Miss;
use super::server::Server;
use crate::failure::CliError;

/// The number of elements that one command reads or writes at most.
pub(super) const PIECE_ELEMENTS: usize = 1_000;
/// The size of the replies that a pipeline asks for, and of a piece of a large key.
pub(super) const BATCH_BYTES: usize = 1 << 20;
/// The elements that `MEMORY USAGE` visits, while the server does nothing else. In a list or a stream, it counts nodes.
const SAMPLES: &[u8] = b"100000";
/// An element can take this much more in a reply than in memory, by its framing and its numbers as text.
const FRAMING_BYTES: usize = 48;
/// Redis's compression shrinks nothing by more than this.
const COMPRESSION_RATIO_MAX: usize = 100;
/// Without `MEMORY USAGE`, the assumed size of an element: on a server with a memory limit, and on any other.
const CAUTIOUS_ELEMENT_BYTES: usize = BATCH_BYTES / 3 - FRAMING_BYTES;
const USUAL_ELEMENT_BYTES: usize = 128;

#[derive(Clone)]
pub(super) struct ImportedKey {
    pub(super) name: Bytes,
    pub(super) kind: Kind,
}

#[derive(Clone)]
pub(super) struct MeasuredKey {
    pub(super) key: ImportedKey,
    /// The bytes of a string, or the number of elements.
    pub(super) length: usize,
    /// The size of a reply with the whole key, estimated from above.
    pub(super) bytes: usize,
}

impl MeasuredKey {
    /// False if one command reads the key, and one transaction writes it.
    pub(super) fn needs_pieces(&self, string_bytes_max: usize) -> bool {
        match self.key.kind {
            Kind::String => self.length > string_bytes_max,
            Kind::Stream => true,
            _ => self.length > PIECE_ELEMENTS || self.bytes > BATCH_BYTES,
        }
    }
}

/// Splits `items` into batches of at most [`BATCH_BYTES`]. A larger item is a batch by itself.
pub(super) fn batches<T>(items: &[T], bytes_of: impl Fn(&T) -> usize) -> Vec<&[T]> {
    let mut batches = Vec::new();
    let mut rest = items;
    while !rest.is_empty() {
        let mut bytes = 0_usize;
        let fits = |item: &&T| {
            bytes = bytes.saturating_add(bytes_of(item));
            bytes <= BATCH_BYTES
        };
        let (batch, later) = rest.split_at(rest.iter().take_while(fits).count().max(1));
        batches.push(batch);
        rest = later;
    }
    batches
}

/// Returns the type, the length and the size of each key, in the order of `names`.
pub(super) fn measure(
    server: &mut Server,
    names: &[Bytes],
) -> Result<Vec<Result<MeasuredKey, Miss>>, CliError> {
    for name in names {
        server.connection.queue(&[b"TYPE", name]);
    }
    let mut keys = Vec::with_capacity(names.len());
    for name in names {
        let kind = match server.connection.reply()? {
            Reply::Status(kind) if kind == "none" => Err(Miss::Gone),
            Reply::Status(kind) => (Kind::ALL.into_iter().find(|it| it.name() == kind))
                .ok_or_else(|| Miss::Refused(format!("the type {kind} is not supported"))),
            other => Err(reason(&other).into()),
        };
        let key = kind.map(|kind| ImportedKey { name: name.clone(), kind });
        keys.push(key.map(|key| MeasuredKey { key, length: 0, bytes: 0 }));
    }
    for MeasuredKey { key, .. } in keys.iter().flatten() {
        server.connection.queue(&key.length());
        if key.kind != Kind::String {
            server.connection.queue(&[b"MEMORY", b"USAGE", &key.name, b"SAMPLES", SAMPLES]);
        }
    }
    for measured in keys.iter_mut().flatten() {
        // The read reports an error.
        measured.length = count(&server.connection.reply()?).unwrap_or_default();
        measured.bytes = if measured.key.kind == Kind::String {
            measured.length
        } else {
            let usage = count(&server.connection.reply()?);
            reply_bytes(server, measured, usage)
        };
    }
    Ok(keys)
}

/// Estimates the reply with a whole collection from its `MEMORY USAGE`.
fn reply_bytes(server: &Server, collection: &MeasuredKey, usage: Option<usize>) -> usize {
    let for_each_element = |bytes: usize| collection.length.saturating_mul(bytes);
    let content = match usage {
        Some(bytes) if collection.key.kind == Kind::List && server.compresses_lists => {
            bytes.saturating_mul(COMPRESSION_RATIO_MAX)
        }
        Some(bytes) => bytes,
        None if server.has_memory_limit() => for_each_element(CAUTIOUS_ELEMENT_BYTES),
        None => for_each_element(USUAL_ELEMENT_BYTES),
    };
    content.saturating_add(for_each_element(FRAMING_BYTES))
}

fn count(reply: &Reply) -> Option<usize> {
    if let Reply::Integer(count) = reply { usize::try_from(*count).ok() } else { None }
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

    /// Reads the whole key.
    pub(super) fn read(&self) -> Vec<&[u8]> {
        match self.kind {
            Kind::String => vec![b"GET", &self.name],
            Kind::Hash => vec![b"HGETALL", &self.name],
            Kind::Set => vec![b"SMEMBERS", &self.name],
            Kind::SortedSet | Kind::List => self.range(b"0", b"-1"),
            Kind::Stream => vec![b"XRANGE", &self.name, b"-", b"+"],
        }
    }

    /// Reads a part of a string, a sorted set or a list.
    pub(super) fn range<'a>(&'a self, first: &'a [u8], last: &'a [u8]) -> Vec<&'a [u8]> {
        match self.kind {
            Kind::String => vec![b"GETRANGE", &self.name, first, last],
            Kind::SortedSet => vec![b"ZRANGE", &self.name, first, last, b"WITHSCORES"],
            _ => vec![b"LRANGE", &self.name, first, last],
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

    /// Adds the strings of a piece.
    pub(super) fn append<'a>(&'a self, strings: &'a [Bytes]) -> Vec<&'a [u8]> {
        let mut words = self.write(strings);
        if self.kind == Kind::String {
            words[0] = b"APPEND";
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
