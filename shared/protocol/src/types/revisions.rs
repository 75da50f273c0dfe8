//! A revision tree's delta lists the touched cells, and its row lists all cells. Both are in ascending order.
//!
//! The bytes of a blob appear once, where it is first used. Later uses repeat only its hash.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::{
    Attachment, Blob, CellDelta, CellMap, Checkpoint, Crdt, Path, RevisionBody, RevisionId,
    RevisionWrite, RevisionsDelta, RevisionsState,
};

use super::{Format, RowOrigin};
use crate::envelope::{append, collect_exact, decode_exact, length, to_usize};
use crate::live::{decode_live, encode_live};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::wire::{EntryV1, raw};
use crate::{DecodeError, EncodeError};

const DELTA: &str = "revisions delta";
const ROW: &str = "revisions row";
const CELLS: &str = "cells of a revision tree";
const WRITE: &str = "write to a revision tree";
const BLOB: &str = "attachment";

#[derive(Serialize, Deserialize)]
enum BytesV1<'a> {
    /// A stub gives only the attachment's length, without its bytes.
    Stub(u32),
    Inline(#[serde(serialize_with = "raw")] &'a [u8]),
    Repeated,
}

/// A hash, and its bytes.
type BlobV1<'a> = ([u8; 32], BytesV1<'a>);
/// Name, media type, digest, generation and blob.
type AttachmentV1<'a> = (&'a str, &'a str, &'a str, u64, BlobV1<'a>);
/// A checkpoint's number and JSON. A document's write has none.
type RootV1<'a> = Option<(u64, &'a str)>;

/// The cell's path holds the revision's id.
#[derive(Serialize, Deserialize)]
enum WriteV1<'a> {
    Body { is_deleted: bool, json: &'a str, attachments: Vec<AttachmentV1<'a>> },
    Link { parent_hash: &'a str },
    Released(BlobV1<'a>),
}

#[derive(Serialize, Deserialize)]
struct RevisionsDeltaV1<'a> {
    /// Each cell's path, replaced dots and new write.
    #[serde(borrow)]
    touched: Vec<(&'a str, Vec<WireDot>, Option<WriteV1<'a>>)>,
    root: Option<RootV1<'a>>,
}

#[derive(Serialize, Deserialize)]
struct RevisionsRowV1<'a> {
    #[serde(borrow)]
    cells: Vec<(&'a str, Vec<EntryV1<WriteV1<'a>>>)>,
    live: Vec<EntryV1<RootV1<'a>>>,
}

impl Format for RevisionsState {
    const KIND: u8 = 8;

    fn encode_delta(
        delta: &RevisionsDelta,
        replicas: &mut ReplicaTable,
    ) -> Result<Vec<u8>, EncodeError> {
        let blobs = Blobs::default();
        let touched = delta.touched.iter().map(|(path, touch)| {
            let replaced = collect_exact(touch.replaced.iter().map(|dot| replicas.dot(*dot)))?;
            let write = touch.content.as_ref().map(|write| encode_write(write, &blobs));
            Ok((path.text().as_str(), replaced, write.transpose()?))
        });
        let touched = touched.collect::<Result<_, EncodeError>>()?;
        let root = delta.root.as_ref().map(|root| encode_root(root.as_ref()));
        append(DELTA, Vec::new(), &RevisionsDeltaV1 { touched, root })
    }

    fn decode_delta(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
    ) -> Result<RevisionsDelta, DecodeError> {
        let RevisionsDeltaV1 { touched, root } = decode_exact(DELTA, bytes)?;
        let blobs = Blobs::default();
        let source = RowOrigin::Peer;
        let touched = touched.into_iter().map(|(path, replaced, write)| {
            let path = source.element(path)?;
            let content =
                write.map(|write| decode_write(&path, write, &blobs, source)).transpose()?;
            Ok((path, CellDelta { replaced: replicas.dots(&replaced)?, content }))
        });
        let touched: Vec<_> = touched.collect::<Result<_, DecodeError>>()?;
        ascending(CELLS, touched.iter().map(|(path, _)| path))?;
        let root = root.map(|root| decode_root(root, source)).transpose()?;
        Ok(RevisionsDelta { touched: touched.into_iter().collect_few(), root })
    }

    fn encode_row(&self, replicas: &mut ReplicaTable) -> Result<Vec<u8>, EncodeError> {
        let (live, cells) = self.cells();
        let blobs = Blobs::default();
        let cells = cells.into_iter().flat_map(CellMap::iter).map(|(path, cell)| {
            let cell = encode_live(cell, replicas, |write, _| encode_write(write, &blobs))?;
            Ok((path.text().as_str(), cell))
        });
        let cells = cells.collect::<Result<_, EncodeError>>()?;
        let live = encode_live(live, replicas, |root, _| Ok(encode_root(root.as_ref())))?;
        append(ROW, Vec::new(), &RevisionsRowV1 { cells, live })
    }

    fn decode_row(
        bytes: &[u8],
        replicas: ReplicaLookup<'_>,
        source: RowOrigin,
    ) -> Result<Self, DecodeError> {
        let RevisionsRowV1 { cells, live } = decode_exact(ROW, bytes)?;
        let blobs = Blobs::default();
        let cells = cells.into_iter().map(|(path, cell)| {
            require(ROW, !cell.is_empty())?;
            let path = source.element(path)?;
            let cell =
                decode_live(cell, replicas, |write| decode_write(&path, write, &blobs, source))?;
            Ok((path, cell))
        });
        let cells: Vec<_> = cells.collect::<Result<_, DecodeError>>()?;
        ascending(CELLS, cells.iter().map(|(path, _)| path))?;
        let live = decode_live(live, replicas, |root| decode_root(root, source))?;
        Ok(Self::from_parts(cells.into_iter().collect(), live))
    }
}

fn encode_root(root: Option<&Checkpoint>) -> RootV1<'_> {
    root.map(|Checkpoint { number, json }| (*number, json.as_str()))
}

fn decode_root(root: RootV1<'_>, source: RowOrigin) -> Result<Option<Checkpoint>, DecodeError> {
    root.map(|(number, json)| Ok(Checkpoint { number, json: source.json(json)? })).transpose()
}

fn encode_write<'a>(write: &'a RevisionWrite, blobs: &Blobs) -> Result<WriteV1<'a>, EncodeError> {
    Ok(match write {
        RevisionWrite::Body(_, body) => {
            let attachments = body.attachments.iter().map(|(name, attachment)| {
                Ok((
                    &**name,
                    &*attachment.content_type,
                    &*attachment.digest,
                    attachment.revpos,
                    blobs.encode(&attachment.data)?,
                ))
            });
            let attachments = attachments.collect::<Result<_, EncodeError>>()?;
            WriteV1::Body { is_deleted: body.is_deleted, json: body.json.as_str(), attachments }
        }
        RevisionWrite::Link(_, parent) => WriteV1::Link { parent_hash: parent.hash() },
        RevisionWrite::Released(blob) => WriteV1::Released(blobs.encode(blob)?),
    })
}

fn decode_write(
    path: &Path,
    wire: WriteV1<'_>,
    blobs: &Blobs,
    source: RowOrigin,
) -> Result<RevisionWrite, DecodeError> {
    let malformed = || DecodeError::Malformed { what: WRITE };
    let id = RevisionId::of_path(path).ok_or_else(malformed);
    let write = match wire {
        WriteV1::Body { is_deleted, json, attachments } => {
            require(WRITE, json.starts_with('{'))?;
            ascending(WRITE, attachments.iter().map(|(name, ..)| name))?;
            let mut decoded = BTreeMap::new();
            for (name, content_type, digest, revpos, blob) in attachments {
                let attachment = Attachment {
                    content_type: content_type.to_owned(),
                    digest: digest.to_owned(),
                    revpos,
                    data: blobs.decode(&blob, source)?,
                };
                decoded.insert(name.to_owned(), attachment);
            }
            let body = RevisionBody { is_deleted, json: source.json(json)?, attachments: decoded };
            RevisionWrite::Body(id?, Arc::new(body))
        }
        WriteV1::Link { parent_hash } => {
            let id = id?;
            let parent = RevisionId::new(id.generation() - 1, parent_hash);
            RevisionWrite::Link(id, parent.map_err(|_| malformed())?)
        }
        WriteV1::Released(blob) => RevisionWrite::Released(blobs.decode(&blob, source)?),
    };
    require(WRITE, matches!(source, RowOrigin::Store) || write.path() == *path)?;
    Ok(write)
}

/// The blobs whose bytes a delta or a row has held so far.
#[derive(Default)]
struct Blobs(RefCell<BTreeMap<[u8; 32], Blob>>);

impl Blobs {
    fn is_new(&self, blob: &Blob) -> bool {
        self.0.borrow_mut().insert(*blob.hash(), blob.clone()).is_none()
    }

    fn encode<'a>(&self, blob: &'a Blob) -> Result<BlobV1<'a>, EncodeError> {
        let bytes = match blob.bytes() {
            None => BytesV1::Stub(length(BLOB, blob.length())?),
            Some(bytes) if self.is_new(blob) => BytesV1::Inline(bytes),
            Some(_) => BytesV1::Repeated,
        };
        Ok((*blob.hash(), bytes))
    }

    fn decode(&self, (hash, bytes): &BlobV1<'_>, source: RowOrigin) -> Result<Blob, DecodeError> {
        match *bytes {
            BytesV1::Stub(length) => Ok(Blob::stub(*hash, to_usize(length))),
            BytesV1::Inline(bytes) => {
                let blob = match source {
                    RowOrigin::Store => Blob::from_checked(*hash, bytes.into()),
                    RowOrigin::Peer => Blob::new(bytes),
                };
                require(BLOB, blob.hash() == hash && self.is_new(&blob))?;
                Ok(blob)
            }
            BytesV1::Repeated => {
                self.0.borrow().get(hash).cloned().ok_or(DecodeError::Malformed { what: BLOB })
            }
        }
    }
}
