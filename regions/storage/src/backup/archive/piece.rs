//! A piece is one zstd frame. It is written and read as a stream, with one journal frame in memory.
//!
//! ```text
//! version u8 │ header │ journal frame* │ 0 u32 │ BLAKE3 of all before it
//! ```
//!
//! The header and each journal frame have a length, a u32 le. The header is postcard.

use std::collections::BTreeMap;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{RegionId, ReplicaId};
use tombolo_protocol::{RegionPosition, decode_position, encode_position};

use super::{ArchivePoint, PieceName};
use crate::disk::{Disk, DiskFile, SYNC_CHUNK_BYTES};
use crate::journal::{JournalPosition, PAYLOAD_BYTES_MAX};

const VERSION: u8 = 1;
/// The fastest of zstd's ordinary levels. The archive shares the processors with the writes.
const LEVEL: i32 = 1;
const BUFFER_BYTES: usize = 64 << 10;

/// The hash of a piece's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PieceHash([u8; 32]);

impl PieceHash {
    /// Returns the hash that ties the first piece to a backup at `position`.
    pub(super) fn of_backup(position: &RegionPosition) -> io::Result<Self> {
        Ok(Self(blake3::hash(&encode_position(position).map_err(io::Error::other)?).into()))
    }
}

#[derive(Clone, Debug)]
pub(super) struct PieceHeader {
    pub(super) number: u64,
    pub(super) previous: PieceHash,
    pub(super) end: ArchivePoint,
}

#[derive(Serialize, Deserialize)]
struct HeaderV1 {
    number: u64,
    previous: PieceHash,
    author: ReplicaId,
    journal: JournalPosition,
    position: Vec<u8>,
    closed_ms: u64,
    heard: BTreeMap<RegionId, u64>,
}

impl PieceHeader {
    fn encode(&self) -> io::Result<Vec<u8>> {
        let ArchivePoint { author, journal, position, time_ms, heard } = &self.end;
        let stored = HeaderV1 {
            number: self.number,
            previous: self.previous,
            author: *author,
            journal: *journal,
            position: encode_position(position).map_err(io::Error::other)?,
            closed_ms: *time_ms,
            heard: heard.clone(),
        };
        postcard::to_stdvec(&stored).map_err(io::Error::other)
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let HeaderV1 { number, previous, author, journal, position, closed_ms, heard } =
            postcard::from_bytes(bytes).ok()?;
        let position = decode_position(&position).ok()?;
        let end = ArchivePoint { author, journal, position, time_ms: closed_ms, heard };
        Some(Self { number, previous, end })
    }
}

/// Reads or writes a file from its start.
pub(super) struct FileCursor {
    file: Arc<dyn DiskFile>,
    offset: u64,
    unsynced_bytes: u64,
}

impl FileCursor {
    pub(super) fn new(file: Arc<dyn DiskFile>) -> Self {
        Self { file, offset: 0, unsynced_bytes: 0 }
    }
}

impl Read for FileCursor {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.file.len_bytes()? - self.offset).unwrap_or(usize::MAX);
        let length = left.min(buffer.len());
        self.file.read_exact_at(&mut buffer[..length], self.offset)?;
        self.offset += length as u64;
        Ok(length)
    }
}

impl Write for FileCursor {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.file.write_all_at(bytes, self.offset)?;
        self.offset += bytes.len() as u64;
        self.unsynced_bytes += bytes.len() as u64;
        if self.unsynced_bytes >= SYNC_CHUNK_BYTES {
            self.flush()?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.unsynced_bytes = 0;
        self.file.sync_data()
    }
}

/// Hashes the bytes that pass through a stream.
struct Hashed<S> {
    stream: S,
    hasher: blake3::Hasher,
}

impl<S> Hashed<S> {
    fn new(stream: S) -> Self {
        Self { stream, hasher: blake3::Hasher::new() }
    }

    fn hash(&self) -> PieceHash {
        PieceHash(self.hasher.finalize().into())
    }
}

impl<S: Write> Write for Hashed<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = self.stream.write(bytes)?;
        self.hasher.update(&bytes[..length]);
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

impl<S: Read> Read for Hashed<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.stream.read(buffer)?;
        self.hasher.update(&buffer[..length]);
        Ok(length)
    }
}

/// The writer of one piece. Its buffer lets the hash work on long inputs, which is several times as fast.
pub(super) struct PieceWriter(BufWriter<Hashed<zstd::Encoder<'static, FileCursor>>>);

impl PieceWriter {
    pub(super) fn create(disk: &dyn Disk, file: &str, header: &PieceHeader) -> io::Result<Self> {
        let encoder = zstd::Encoder::new(FileCursor::new(disk.create(file)?), LEVEL)?;
        let mut writer = Self(BufWriter::with_capacity(BUFFER_BYTES, Hashed::new(encoder)));
        writer.0.write_all(&[VERSION])?;
        writer.add(&header.encode()?)?;
        Ok(writer)
    }

    pub(super) fn add(&mut self, frame: &[u8]) -> io::Result<()> {
        self.0.write_all(&u32::try_from(frame.len()).map_err(io::Error::other)?.to_le_bytes())?;
        self.0.write_all(frame)
    }

    /// Ends the piece, and makes its content durable.
    pub(super) fn finish(mut self) -> io::Result<PieceHash> {
        self.add(&[])?;
        let mut hashed = self.0.into_inner().map_err(io::IntoInnerError::into_error)?;
        let hash = hashed.hash();
        hashed.stream.write_all(&hash.0)?;
        hashed.stream.finish()?.flush()?;
        Ok(hash)
    }
}

/// The reader of one piece. An error of the kind `InvalidData` means that the piece is corrupt.
pub struct PieceReader<R: Read> {
    content: Hashed<BufReader<zstd::Decoder<'static, BufReader<R>>>>,
    header: PieceHeader,
}

impl<R: Read> core::fmt::Debug for PieceReader<R> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("PieceReader").field("header", &self.header).finish_non_exhaustive()
    }
}

impl<R: Read> PieceReader<R> {
    /// Reads the header of the piece `name`.
    pub fn open(file: R, name: PieceName) -> io::Result<Self> {
        let mut content =
            Hashed::new(BufReader::with_capacity(BUFFER_BYTES, zstd::Decoder::new(file)?));
        let [version] = read_array(&mut content)?;
        if version != VERSION {
            return Err(corrupt(&format!("its version {version} needs a newer release")));
        }
        let header = PieceHeader::decode(&read_prefixed(&mut content)?);
        let header = header.ok_or_else(|| corrupt("its header is malformed"))?;
        if (header.number, header.end.time_ms) != (name.number, name.closed_ms) {
            return Err(corrupt("its content does not match its name"));
        }
        Ok(Self { content, header })
    }

    pub(super) fn header(&self) -> &PieceHeader {
        &self.header
    }

    /// Returns the next journal frame. After the last it checks the piece's hash, and must not be called again.
    pub fn next_frame(&mut self) -> io::Result<Option<Vec<u8>>> {
        let frame = read_prefixed(&mut self.content)?;
        if !frame.is_empty() {
            return Ok(Some(frame));
        }
        if PieceHash(read_array(&mut self.content.stream)?) != self.hash() {
            return Err(corrupt("its content does not match its hash"));
        }
        Ok(None)
    }

    /// Returns the piece's hash, once all frames are read.
    pub(super) fn hash(&self) -> PieceHash {
        self.content.hash()
    }
}

pub(super) fn corrupt(detail: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, detail)
}

/// zstd's errors have the kind `Other`, which those of the operating system never have.
fn corrupt_if_undecodable(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::UnexpectedEof => corrupt("it is truncated"),
        io::ErrorKind::Other => corrupt(&format!("it cannot be decompressed: {error}")),
        _ => error,
    }
}

fn read_array<const N: usize>(content: &mut impl Read) -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    content.read_exact(&mut bytes).map_err(corrupt_if_undecodable)?;
    Ok(bytes)
}

fn read_prefixed(content: &mut impl Read) -> io::Result<Vec<u8>> {
    let length = u32::from_le_bytes(read_array(content)?);
    let bytes = usize::try_from(length).ok().filter(|bytes| *bytes <= PAYLOAD_BYTES_MAX);
    let bytes = bytes.ok_or_else(|| corrupt("one of its frames is too long"))?;
    // A corrupt length must not reserve memory.
    let mut frame = Vec::with_capacity(bytes.min(BUFFER_BYTES));
    content.take(length.into()).read_to_end(&mut frame).map_err(corrupt_if_undecodable)?;
    if frame.len() < bytes {
        return Err(corrupt("it is truncated"));
    }
    Ok(frame)
}
