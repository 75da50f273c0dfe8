//! A client may bring the sequence of a dropped database, of another user or of another server. Trusting it would
//! skip documents.
//!
//! So a sequence's checksum also covers the table's id and the prefixes that the client reads. If it fails, the client
//! starts from the beginning, so one that has gained a prefix gets its old documents.
//!
//! A sequence travels as `NUMBER-BASE64`, and shared/protocol/FORMAT.md gives the bytes.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use tombolo_causality::{ReplicaId, StartTags, VersionVector};
use tombolo_protocol::WireTags;
use tombolo_replication::access::KeyPrefixes;
use tombolo_replication::{Key, TableId};

use super::{FeedPass, Order, PassPosition, Sequence};
use crate::error::CouchError;

const FORMAT: u8 = 1;
/// The format that appends the start ids.
const WITH_IDS: u8 = 2;
const CHECKSUM_BYTES: usize = 6;

/// The encoder and decoder for one table and the prefixes that a client reads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SequenceCodec {
    checksum_key: [u8; blake3::KEY_LEN],
}

#[derive(Serialize, Deserialize)]
struct SequenceV1<'a> {
    format: u8,
    vectors: Vec<ReplicaV1>,
    is_doubtful: bool,
    #[serde(borrow)]
    pass: Option<PassV1<'a>>,
}

/// One replica's entry in each vector.
#[derive(Serialize, Deserialize)]
struct ReplicaV1 {
    replica: ReplicaId,
    base: u64,
    target: u64,
    seen: u64,
}

#[derive(Serialize, Deserialize)]
struct PassV1<'a> {
    is_from_journal: bool,
    is_by_key: bool,
    passed: u64,
    #[serde(borrow)]
    cursor: Option<(u64, &'a str)>,
}

impl SequenceCodec {
    pub(crate) fn new(TableId(dot): TableId, readable: &KeyPrefixes) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(format!("{} {} ", dot.replica, dot.seq).as_bytes());
        for (nth, prefix) in readable.iter().enumerate() {
            if nth > 0 {
                // UTF-8 has no byte 255.
                hasher.update(&[u8::MAX]);
            }
            hasher.update(prefix.as_bytes());
        }
        Self { checksum_key: hasher.finalize().into() }
    }

    /// Returns text that needs no escaping in JSON or in a URL. Clients show its number as progress.
    pub(crate) fn encode(
        &self,
        sequence: &Sequence,
        tags: &StartTags,
    ) -> Result<String, CouchError> {
        let mut bytes = to_bytes(sequence, tags).map_err(CouchError::internal)?;
        let hash = blake3::keyed_hash(&self.checksum_key, &bytes);
        bytes.extend_from_slice(&hash.as_bytes()[..CHECKSUM_BYTES]);
        let progress = Sequence::default().backlog(&sequence.base);
        let mut text = format!("{progress}-");
        URL_SAFE_NO_PAD.encode_string(bytes, &mut text);
        Ok(text)
    }

    /// Decodes `since`. It fails only if no server could have issued it.
    pub(crate) fn decode(&self, text: &str) -> Result<(Sequence, StartTags), CouchError> {
        let number = text.split_once('-').map_or(text, |(number, _)| number);
        if number.parse::<u64>().is_err() {
            return Err(CouchError::bad_request(
                "Malformed sequence supplied in 'since' parameter.",
            ));
        }
        Ok(self.decode_own(text).unwrap_or_default())
    }

    /// Decodes a sequence, if it was issued for this table and these prefixes.
    pub(crate) fn decode_own(&self, text: &str) -> Option<(Sequence, StartTags)> {
        let (_, encoded) = text.split_once('-')?;
        let bytes = URL_SAFE_NO_PAD.decode(encoded).ok()?;
        let (bytes, sum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        if !blake3::keyed_hash(&self.checksum_key, bytes).as_bytes().starts_with(sum) {
            return None;
        }
        from_bytes(bytes)
    }
}

fn to_bytes(sequence: &Sequence, tags: &StartTags) -> postcard::Result<Vec<u8>> {
    let Sequence { base, pass, is_doubtful } = sequence;
    let none = &VersionVector::new();
    let target = pass.as_ref().map_or(none, |pass| &pass.target);
    let seen = match pass {
        Some(FeedPass { order: Order::Update { seen }, .. }) => seen,
        _ => none,
    };
    let all = sequence.named();
    let tags = WireTags::new(tags, &all);
    let vectors = all.iter().map(|(replica, _)| ReplicaV1 {
        replica,
        base: base.get(&replica),
        target: target.get(&replica),
        seen: seen.get(&replica),
    });
    let wire = SequenceV1 {
        format: if tags.has_id() { WITH_IDS } else { FORMAT },
        vectors: vectors.collect(),
        is_doubtful: *is_doubtful,
        pass: pass.as_ref().map(|pass| PassV1 {
            is_from_journal: pass.is_from_journal,
            is_by_key: pass.order == Order::Key,
            passed: pass.passed,
            cursor: pass.cursor.as_ref().map(|place| (place.rank, place.key.as_str())),
        }),
    };
    if tags.has_id() { postcard::to_stdvec(&(wire, tags)) } else { postcard::to_stdvec(&wire) }
}

fn from_bytes(bytes: &[u8]) -> Option<(Sequence, StartTags)> {
    let (SequenceV1 { format, vectors, is_doubtful, pass }, rest) =
        postcard::take_from_bytes(bytes).ok()?;
    if vectors.len() > tombolo_replication::Streams::REPLICAS_MAX {
        return None;
    }
    let base = vectors.iter().map(|row| (row.replica, row.base)).collect();
    let target = vectors.iter().map(|row| (row.replica, row.target)).collect();
    let seen = vectors.iter().map(|row| (row.replica, row.seen)).collect();
    let pass = pass.map(|pass| FeedPass {
        target,
        is_from_journal: pass.is_from_journal,
        order: if pass.is_by_key { Order::Key } else { Order::Update { seen } },
        cursor: pass
            .cursor
            .and_then(|(rank, key)| Some(PassPosition { rank, key: Key::new(key).ok()? })),
        passed: pass.passed,
    });
    let sequence = Sequence { base, pass, is_doubtful };
    let tags = match format {
        FORMAT => StartTags::without_ids(&sequence.named()),
        WITH_IDS => {
            let tags = postcard::from_bytes(rest).ok().filter(WireTags::has_id)?;
            tags.decode(&sequence.named()).ok()?
        }
        _ => return None,
    };
    Some((sequence, tags))
}

/// Decodes `bytes` as text and as the content of a forged sequence. Panics unless the result round-trips.
pub(crate) fn fuzz(bytes: &[u8]) {
    let codec = SequenceCodec { checksum_key: [0; blake3::KEY_LEN] };
    let decoded = codec.decode(&String::from_utf8_lossy(bytes)).ok();
    let forged = from_bytes(bytes);
    for (sequence, tags) in [decoded, forged].into_iter().flatten() {
        let text = codec.encode(&sequence, &tags);
        assert_eq!(text.and_then(|text| codec.decode(&text)), Ok((sequence, tags)));
    }
}
