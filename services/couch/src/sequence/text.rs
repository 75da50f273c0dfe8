//! A sequence travels as `NUMBER-BASE64`. shared/protocol/FORMAT.md gives the bytes.
//!
//! Its checksum also covers the table's id and the client's key prefix. So a sequence of a dropped database, of
//! another user or of another server fails it, and the client starts from the beginning.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_replication::{Key, TableId};

use super::{Order, Pass, Place, Sequence};
use crate::error::CouchError;

const FORMAT: u8 = 1;
const CHECKSUM_BYTES: usize = 6;

/// The encoder and decoder for one table and key prefix.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Codec([u8; blake3::KEY_LEN]);

#[derive(Serialize, Deserialize)]
struct SequenceV1<'a> {
    format: u8,
    /// Each replica's entry in `base`, `target` and `seen`.
    vectors: Vec<(ReplicaId, [u64; 3])>,
    is_doubtful: bool,
    #[serde(borrow)]
    pass: Option<PassV1<'a>>,
}

#[derive(Serialize, Deserialize)]
struct PassV1<'a> {
    is_from_journal: bool,
    is_by_key: bool,
    passed: u64,
    #[serde(borrow)]
    cursor: Option<(u64, &'a str)>,
}

impl Codec {
    pub(crate) fn new(TableId(dot): TableId, key_prefix: &str) -> Self {
        Self(blake3::hash(format!("{} {} {key_prefix}", dot.replica, dot.seq).as_bytes()).into())
    }

    /// Returns text that needs no escaping in JSON or in a URL. Clients show its number as progress.
    pub(crate) fn encode(&self, sequence: &Sequence) -> Result<String, CouchError> {
        let mut bytes = to_bytes(sequence).map_err(CouchError::internal)?;
        bytes.extend_from_slice(&blake3::keyed_hash(&self.0, &bytes).as_bytes()[..CHECKSUM_BYTES]);
        let mut text = format!("{}-", Sequence::default().backlog(&sequence.base));
        URL_SAFE_NO_PAD.encode_string(bytes, &mut text);
        Ok(text)
    }

    /// Decodes `since`. It fails only if no server could have issued it.
    pub(crate) fn decode(&self, text: &str) -> Result<Sequence, CouchError> {
        let number = text.split_once('-').map_or(text, |(number, _)| number);
        if number.parse::<u64>().is_err() {
            return Err(CouchError::bad_request(
                "Malformed sequence supplied in 'since' parameter.",
            ));
        }
        Ok(self.decode_own(text).unwrap_or_default())
    }

    /// Decodes a sequence, if it was issued for this table and key prefix.
    pub(crate) fn decode_own(&self, text: &str) -> Option<Sequence> {
        let (_, encoded) = text.split_once('-')?;
        let bytes = URL_SAFE_NO_PAD.decode(encoded).ok()?;
        let (bytes, sum) = bytes.split_last_chunk::<CHECKSUM_BYTES>()?;
        if !blake3::keyed_hash(&self.0, bytes).as_bytes().starts_with(sum) {
            return None;
        }
        from_bytes(bytes)
    }
}

fn to_bytes(Sequence { base, pass, is_doubtful }: &Sequence) -> postcard::Result<Vec<u8>> {
    let none = &VersionVector::new();
    let columns = match pass {
        None => [base, none, none],
        Some(Pass { target, order: Order::Key, .. }) => [base, target, none],
        Some(Pass { target, order: Order::Update { seen }, .. }) => [base, target, seen],
    };
    let mut all = VersionVector::new();
    for column in columns {
        all.join(column);
    }
    postcard::to_stdvec(&SequenceV1 {
        format: FORMAT,
        vectors: all
            .iter()
            .map(|(replica, _)| (replica, columns.map(|it| it.get(&replica))))
            .collect(),
        is_doubtful: *is_doubtful,
        pass: pass.as_ref().map(|pass| PassV1 {
            is_from_journal: pass.is_from_journal,
            is_by_key: pass.order == Order::Key,
            passed: pass.passed,
            cursor: pass.cursor.as_ref().map(|place| (place.rank, place.key.as_str())),
        }),
    })
}

fn from_bytes(bytes: &[u8]) -> Option<Sequence> {
    let SequenceV1 { format, vectors, is_doubtful, pass } = postcard::from_bytes(bytes).ok()?;
    if format != FORMAT || vectors.len() > tombolo_replication::Streams::REPLICAS_MAX {
        return None;
    }
    let column = |nth: usize| vectors.iter().map(|(replica, seqs)| (*replica, seqs[nth])).collect();
    let pass = pass.map(|pass| Pass {
        target: column(1),
        is_from_journal: pass.is_from_journal,
        order: if pass.is_by_key { Order::Key } else { Order::Update { seen: column(2) } },
        cursor: pass.cursor.and_then(|(rank, key)| Some(Place { rank, key: Key::new(key).ok()? })),
        passed: pass.passed,
    });
    Some(Sequence { base: column(0), pass, is_doubtful })
}

/// Decodes `bytes` as text and as the content of a forged sequence. Panics unless the result round-trips.
pub(crate) fn fuzz(bytes: &[u8]) {
    let codec = Codec([0; blake3::KEY_LEN]);
    for sequence in
        codec.decode(&String::from_utf8_lossy(bytes)).into_iter().chain(from_bytes(bytes))
    {
        assert_eq!(codec.encode(&sequence).and_then(|text| codec.decode(&text)), Ok(sequence));
    }
}
