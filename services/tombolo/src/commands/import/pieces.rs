//! Redis counts unread replies against `maxmemory`. So one `LRANGE` of 1,000 jobs of 100 kB can make it evict 100 MB of
//! keys. This reader takes a large key in reads whose replies are small, although no command tells an element's size.
//!
//! - A scan returns elements in the order of their hashes, so the key's mean size predicts each reply.
//! - A range of a list or a stream can hold all of its large elements. Unless the server has room for the whole key,
//!   such a read asks for only [`RANGE_ELEMENTS_WITHOUT_ROOM`] elements.

use std::collections::VecDeque;

use tombolo_datatypes::redis::Kind;
use tombolo_datatypes::redis::stream::StreamId;
use tombolo_resp::{Bytes, Parser, Reply};

use super::connection::{RespConnection, TOO_LARGE, error_kind, strings};
use super::key::{BATCH_BYTES, ImportedKey, MeasuredKey, PIECE_ELEMENTS};
use super::miss::Miss;
use super::server::Server;
use super::stream_reads::array;

/// The size at which a read aims.
const READ_BYTES: usize = 256 << 10;
/// With Redis's rounding, their reply takes less than four times the largest element.
const RANGE_ELEMENTS_WITHOUT_ROOM: usize = 3;
/// From this mean size on, a scan is too coarse: it returns whole buckets or listpacks, whatever its `COUNT`.
const LARGE_ELEMENT_BYTES: usize = 32 << 10;
/// The names of a hash are read at once if there are at most this many, and a sample is no longer than this.
const LISTED_FIELDS_MAX: usize = 4_096;
const LISTED_FIELD_BYTES_MAX: usize = 256;

/// The strings of one element, such as a field and its value. The element of a string is a part of it.
pub(super) type Element = Vec<Bytes>;

/// The place of the next read.
enum Position {
    Cursor(Bytes),
    Index(usize),
    Id(StreamId),
    /// The fields of a hash that are yet to be read.
    Fields(Vec<Bytes>),
    /// The next byte of a string.
    Offset(usize),
    End,
}

pub(super) struct KeyPieces<'a> {
    key: &'a ImportedKey,
    position: Position,
    /// The number of elements that the next read asks for, and its bound.
    count: usize,
    count_max: usize,
    /// Ranges end after this many more elements. A busy writer could otherwise keep the reader going for ever.
    range_elements_left: usize,
    /// The elements of the previous range that the next one repeats. Redis 6.2 leaves the last node of a range
    /// uncompressed, until a later range passes its end.
    overlap: usize,
    unused: VecDeque<Element>,
}

impl<'a> KeyPieces<'a> {
    pub(super) fn new(server: &mut Server, measured: &'a MeasuredKey) -> Result<Self, Miss> {
        let mean_bytes = measured.bytes.div_ceil(measured.length.max(1)).max(1);
        let position = match measured.key.kind {
            Kind::String => Position::Offset(0),
            Kind::List => Position::Index(0),
            Kind::Stream => Position::Id(StreamId::MIN),
            Kind::SortedSet if mean_bytes >= LARGE_ELEMENT_BYTES => Position::Index(0),
            Kind::Hash if has_few_short_names(server, measured)? => {
                Position::Fields(strings(server.connection.call(&[b"HKEYS", &measured.key.name])?)?)
            }
            Kind::Hash | Kind::Set | Kind::SortedSet => Position::Cursor(Bytes::from(*b"0")),
        };
        let count = (READ_BYTES / mean_bytes).clamp(1, PIECE_ELEMENTS);
        let is_compressed = measured.key.kind == Kind::List && server.compresses_lists;
        let overlap = usize::from(is_compressed && !server.knows_redis_7());
        let count_max = if !matches!(position, Position::Index(_) | Position::Id(_)) {
            count
        } else if server.has_room_for(measured.bytes)? {
            PIECE_ELEMENTS
        } else {
            RANGE_ELEMENTS_WITHOUT_ROOM - overlap
        };
        Ok(Self {
            key: &measured.key,
            position,
            count: count.min(count_max),
            count_max,
            range_elements_left: measured.length.saturating_mul(2).saturating_add(PIECE_ELEMENTS),
            overlap,
            unused: VecDeque::new(),
        })
    }

    /// Returns the number of elements that the next read may ask for.
    pub(super) fn count(&self) -> usize {
        self.count
    }

    /// Returns as many elements as one write takes, and none at the end.
    ///
    /// Equal lists, streams and strings give equal pieces, whatever the sizes of their reads.
    pub(super) fn next_piece(&mut self, server: &mut RespConnection) -> Result<Vec<Element>, Miss> {
        let mut piece = Vec::new();
        let mut bytes = 0;
        while piece.len() < PIECE_ELEMENTS {
            while self.unused.is_empty() && !matches!(self.position, Position::End) {
                self.read(server)?;
            }
            let Some(next) = self.unused.front() else { break };
            bytes += Parser::bytes_of(next);
            if bytes > BATCH_BYTES && !piece.is_empty() {
                break;
            }
            piece.extend(self.unused.pop_front());
        }
        Ok(piece)
    }

    /// Makes one read, and fits the count of the next to what it has found.
    fn read(&mut self, server: &mut RespConnection) -> Result<(), Miss> {
        let (elements, next) = match self.read_at_position(server) {
            // A region answers `ERR` if the reply is too long. Any other `ERR` returns with the next read.
            Err(Miss::Unreadable(error))
                if self.count > 1 && (error == TOO_LARGE || error_kind(&error) == "ERR") =>
            {
                self.count = 1;
                return Ok(());
            }
            read => read?,
        };
        self.position = next;
        self.range_elements_left = self.range_elements_left.saturating_sub(elements.len());
        let bytes: usize = elements.iter().map(|element| Parser::bytes_of(element)).sum();
        if let Some(fitting) = (READ_BYTES * elements.len()).checked_div(bytes) {
            self.count = fitting.clamp(1, self.count_max.min(2 * self.count));
        }
        self.unused.extend(elements);
        Ok(())
    }

    fn read_at_position(
        &self,
        server: &mut RespConnection,
    ) -> Result<(Vec<Element>, Position), Miss> {
        match &self.position {
            Position::Cursor(cursor) => self.scan(server, cursor),
            Position::Index(first) => self.read_range(server, *first),
            Position::Id(first) => self.read_entries(server, *first),
            Position::Fields(names) => self.read_fields(server, names),
            Position::Offset(first) => self.read_bytes(server, *first),
            Position::End => Ok((Vec::new(), Position::End)),
        }
    }

    fn scan(
        &self,
        server: &mut RespConnection,
        cursor: &[u8],
    ) -> Result<(Vec<Element>, Position), Miss> {
        let command: &[u8] = match self.key.kind {
            Kind::Hash => b"HSCAN",
            Kind::SortedSet => b"ZSCAN",
            _ => b"SSCAN",
        };
        let count = self.count.to_string();
        let page = strings(server.call(&[
            command,
            &self.key.name,
            cursor,
            b"COUNT",
            count.as_bytes(),
        ])?)?;
        let Some((next, found)) = page.split_first() else {
            return Ok((Vec::new(), Position::End));
        };
        let next = if **next == *b"0" { Position::End } else { Position::Cursor(next.clone()) };
        Ok((self.elements_of(found), next))
    }

    fn read_range(
        &self,
        server: &mut RespConnection,
        first: usize,
    ) -> Result<(Vec<Element>, Position), Miss> {
        let end = first + self.count;
        let repeated = self.overlap.min(first);
        let [first, last] = [first - repeated, end - 1].map(|index| index.to_string());
        let range = strings(server.call(&self.key.range(first.as_bytes(), last.as_bytes()))?)?;
        let elements = self.elements_of(range.get(repeated..).unwrap_or_default());
        let next = if self.ends_ranges(&elements) { Position::End } else { Position::Index(end) };
        Ok((elements, next))
    }

    fn read_entries(
        &self,
        server: &mut RespConnection,
        first: StreamId,
    ) -> Result<(Vec<Element>, Position), Miss> {
        let first = first.to_string();
        let count = self.count.to_string();
        let range: [&[u8]; 6] =
            [b"XRANGE", &self.key.name, first.as_bytes(), b"+", b"COUNT", count.as_bytes()];
        let entries = array(server.call(&range)?)?.into_iter().map(strings);
        let entries = entries.collect::<Result<Vec<_>, _>>()?;
        let last = entries.last().filter(|_| !self.ends_ranges(&entries));
        let next = last.and_then(|entry| StreamId::parse(entry.first()?)?.next());
        Ok((entries, next.map_or(Position::End, Position::Id)))
    }

    fn read_fields(
        &self,
        server: &mut RespConnection,
        names: &[Bytes],
    ) -> Result<(Vec<Element>, Position), Miss> {
        if names.is_empty() {
            return Ok((Vec::new(), Position::End));
        }
        let (asked, rest) = names.split_at(self.count.min(names.len()));
        let mut command: Vec<&[u8]> = vec![b"HMGET", &self.key.name];
        command.extend(asked.iter().map(|name| &**name));
        let mut elements = Vec::new();
        for (name, value) in asked.iter().zip(array(server.call(&command)?)?) {
            if let Reply::Bulk(value) = value {
                elements.push(vec![name.clone(), value]);
            }
        }
        Ok((elements, Position::Fields(rest.to_vec())))
    }

    fn read_bytes(
        &self,
        server: &mut RespConnection,
        first: usize,
    ) -> Result<(Vec<Element>, Position), Miss> {
        let end = first + BATCH_BYTES;
        let [first, last] = [first, end - 1].map(|offset| offset.to_string());
        let part = strings(server.call(&self.key.range(first.as_bytes(), last.as_bytes()))?)?;
        Ok(match part.first().map_or(0, |bytes| bytes.len()) {
            0 => (Vec::new(), Position::End),
            BATCH_BYTES => (vec![part], Position::Offset(end)),
            _ => (vec![part], Position::End),
        })
    }

    fn ends_ranges(&self, read: &[Element]) -> bool {
        read.len() < self.count || read.len() >= self.range_elements_left
    }

    fn elements_of(&self, strings: &[Bytes]) -> Vec<Element> {
        let has_pairs = matches!(self.key.kind, Kind::Hash | Kind::SortedSet);
        strings.chunks_exact(if has_pairs { 2 } else { 1 }).map(<[Bytes]>::to_vec).collect()
    }
}

fn has_few_short_names(server: &mut Server, hash: &MeasuredKey) -> Result<bool, Miss> {
    if hash.length > LISTED_FIELDS_MAX {
        return Ok(false);
    }
    let sample = server.connection.call(&[b"HRANDFIELD", &hash.key.name])?;
    Ok(matches!(sample, Reply::Bulk(name) if name.len() <= LISTED_FIELD_BYTES_MAX))
}
