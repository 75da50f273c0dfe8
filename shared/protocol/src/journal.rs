//! A journal frame holds one group's changes and any state received from peers, in the order applied.
//!
//! ```text
//! version u8 │ starts: postcard [(replica, seq, hash)] │ records: (kind u8, length u32 le, bytes)*
//! ```
//!
//! `starts` gives the previous position of each stream that the frame advances, so a reader gets the running
//! hash from this frame alone and can skip others. Records of unknown kinds are kept and skipped.
//!
//! This is version 1. The journal may store it as a [`RelativeFrame`], which its reader expands.

mod relative;

use tombolo_causality::ReplicaId;
use tombolo_replication::{StreamPosition, TableName};

pub use self::relative::{FrameBase, RelativeFrame};
use crate::envelope::{append, length, strip_version, take, take_prefixed};
use crate::fields::put_int;
use crate::limits::{JOINED_BYTES_MAX, STREAMS_MAX};
use crate::rules::{at_most, distinct};
use crate::wire::StreamV1;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "journal frame";

mod record_kind {
    pub(super) const CHANGE: u8 = 1;
    pub(super) const JOINED: u8 = 2;
    pub(super) const CATALOG: u8 = 3;
    pub(super) const REQUEST: u8 = 4;
    pub(super) const POSITION: u8 = 5;
    pub(super) const EXCEPTIONS: u8 = 6;
    pub(super) const DROPPED: u8 = 7;
    pub(super) const ITEM_DIFF: u8 = 8;
}

/// A stream's position just before a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamStart {
    /// The stream.
    pub replica: ReplicaId,
    /// The position before the frame.
    pub before: StreamPosition,
}

/// A record of a journal frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JournalRecord<'a> {
    /// An encoded change.
    Change(&'a [u8]),
    /// An encoded [`JoinedItem`](crate::JoinedItem).
    Joined(&'a [u8]),
    /// An [encoded diff](crate::encode_item_diff) from an item's previous state.
    ItemDiff(&'a [u8]),
    /// An encoded catalog that replaces the previous one.
    Catalog(&'a [u8]),
    /// The encoded response to an idempotent request whose change is not in the journal.
    Request(&'a [u8]),
    /// An encoded [`RegionPosition`](crate::RegionPosition) that the streams reached without their changes.
    Position(&'a [u8]),
    /// Encoded [`Exceptions`](tombolo_replication::Exceptions) that the donor of a position had quarantined.
    /// They add to the existing ones.
    Exceptions(&'a [u8]),
    /// The name of the table that the next change drops, in UTF-8.
    Dropped(&'a [u8]),
    /// A record written by a later release.
    Unknown {
        /// The record's kind.
        kind: u8,
        /// The record's content.
        bytes: &'a [u8],
    },
}

/// Builds the payload of one frame.
#[derive(Debug, Default)]
pub struct JournalFrameBuilder {
    starts: Vec<StreamStart>,
    records: Vec<u8>,
    changes: usize,
    record_count: usize,
}

impl JournalFrameBuilder {
    /// Adds a change whose stream was at `before`. On error, the frame is unchanged.
    pub fn add(
        &mut self,
        replica: ReplicaId,
        before: StreamPosition,
        bytes: &[u8],
    ) -> Result<(), EncodeError> {
        length("a record", bytes.len())?;
        self.start(replica, before)?;
        self.record(record_kind::CHANGE, bytes)?;
        self.changes += 1;
        Ok(())
    }

    fn start(&mut self, replica: ReplicaId, before: StreamPosition) -> Result<(), EncodeError> {
        if !self.starts.iter().any(|start| start.replica == replica) {
            at_most("streams of a journal frame", self.starts.len() + 1, STREAMS_MAX)?;
            self.starts.push(StreamStart { replica, before });
        }
        Ok(())
    }

    /// Adds an encoded [`JoinedItem`](crate::JoinedItem). On error, the frame is unchanged.
    pub fn add_joined(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        at_most("bytes of joined items", self.bytes() + bytes.len(), JOINED_BYTES_MAX)?;
        self.record(record_kind::JOINED, bytes)
    }

    /// Adds an encoded diff, after the `joined` item that it changes, if one is given. On error, the frame is unchanged.
    pub fn add_item_diff(&mut self, joined: Option<&[u8]>, diff: &[u8]) -> Result<(), EncodeError> {
        let bytes = joined.map_or(0, <[u8]>::len) + diff.len();
        at_most("bytes of joined items", self.bytes() + bytes, JOINED_BYTES_MAX)?;
        if let Some(joined) = joined {
            self.record(record_kind::JOINED, joined)?;
        }
        self.record(record_kind::ITEM_DIFF, diff)
    }

    /// Adds an encoded catalog. On error, the frame is unchanged.
    pub fn add_catalog(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.record(record_kind::CATALOG, bytes)
    }

    /// Adds the encoded response to an idempotent request. On error, the frame is unchanged.
    pub fn add_request(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.record(record_kind::REQUEST, bytes)
    }

    /// Adds an encoded position whose streams were at `before`. On error, discard the frame.
    pub fn add_position(
        &mut self,
        before: impl IntoIterator<Item = StreamStart>,
        bytes: &[u8],
    ) -> Result<(), EncodeError> {
        for StreamStart { replica, before } in before {
            self.start(replica, before)?;
        }
        self.record(record_kind::POSITION, bytes)
    }

    /// Adds encoded exceptions. On error, the frame is unchanged.
    pub fn add_exceptions(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        self.record(record_kind::EXCEPTIONS, bytes)
    }

    /// Adds the name of the table that the next change drops. On error, the frame is unchanged.
    pub fn add_dropped(&mut self, name: &TableName) -> Result<(), EncodeError> {
        self.record(record_kind::DROPPED, name.as_str().as_bytes())
    }

    fn record(&mut self, kind: u8, bytes: &[u8]) -> Result<(), EncodeError> {
        let length = length("a record", bytes.len())?;
        self.records.reserve(size_of_val(&kind) + size_of_val(&length) + bytes.len());
        self.records.push(kind);
        self.records.extend_from_slice(&length.to_le_bytes());
        self.records.extend_from_slice(bytes);
        self.record_count += 1;
        Ok(())
    }

    /// Returns the number of changes.
    pub fn changes(&self) -> usize {
        self.changes
    }

    /// Returns the number of records, including changes.
    pub fn records(&self) -> usize {
        self.record_count
    }

    /// Returns the size of the records so far.
    pub fn bytes(&self) -> usize {
        self.records.len()
    }

    /// Returns the payload.
    pub fn finish(self) -> Result<Vec<u8>, EncodeError> {
        let mut out = Vec::with_capacity(self.records.len() + 64 * self.starts.len() + 2);
        out.push(VERSION);
        put_int(&mut out, self.starts.len() as u64);
        for start in &self.starts {
            out = append(WHAT, out, &StreamV1::new(start.replica, start.before))?;
        }
        out.extend_from_slice(&self.records);
        Ok(out)
    }
}

/// A decoded frame that borrows its records.
#[derive(Debug)]
pub struct JournalFrame<'a> {
    /// The streams' positions before the frame.
    pub starts: Vec<StreamStart>,
    records: &'a [u8],
}

impl<'a> JournalFrame<'a> {
    /// Decodes the payload of a frame; records are checked as they are read.
    pub fn decode(payload: &'a [u8]) -> Result<Self, DecodeError> {
        let bytes = strip_version(WHAT, VERSION, payload)?;
        let (starts, records) = take::<Vec<StreamV1>>(WHAT, bytes)?;
        at_most("streams of a journal frame", starts.len(), STREAMS_MAX)?;
        distinct(WHAT, starts.iter().map(|start| start.replica))?;
        let starts = starts.iter();
        let starts =
            starts.map(|wire| StreamStart { replica: wire.replica, before: wire.position() });
        Ok(Self { starts: starts.collect(), records })
    }

    /// Returns the records in order, stopping after the first malformed one.
    pub fn records(
        &self,
    ) -> impl Iterator<Item = Result<JournalRecord<'a>, DecodeError>> + use<'a> {
        let mut rest = self.records;
        core::iter::from_fn(move || {
            if rest.is_empty() {
                return None;
            }
            let record = split_record(rest);
            rest = record.as_ref().map_or(&[], |(_, rest)| rest);
            Some(record.map(|(record, _)| record))
        })
    }
}

fn split_record(bytes: &[u8]) -> Result<(JournalRecord<'_>, &[u8]), DecodeError> {
    let (kind, rest) = bytes.split_first().ok_or(DecodeError::EndsEarly)?;
    let (bytes, rest) = take_prefixed(rest)?;
    let record = match *kind {
        record_kind::CHANGE => JournalRecord::Change(bytes),
        record_kind::JOINED => JournalRecord::Joined(bytes),
        record_kind::ITEM_DIFF => JournalRecord::ItemDiff(bytes),
        record_kind::CATALOG => JournalRecord::Catalog(bytes),
        record_kind::REQUEST => JournalRecord::Request(bytes),
        record_kind::POSITION => JournalRecord::Position(bytes),
        record_kind::EXCEPTIONS => JournalRecord::Exceptions(bytes),
        record_kind::DROPPED => JournalRecord::Dropped(bytes),
        kind => JournalRecord::Unknown { kind, bytes },
    };
    Ok((record, rest))
}
