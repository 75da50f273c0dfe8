//! Fuzzes relative changes, alone and in batches and journal frames.

use tombolo_causality::VersionVector;
use tombolo_protocol::{BaseVector, BatchFrame, FrameBase, RelativeFrame};

use crate::property::check_error;

const EXPANDED_BYTES_MAX: usize = 256 << 10;

/// The base of the golden vectors, against which mutated seeds still expand.
const GOLDEN_BASE: [(&str, u64); 3] = [
    ("us-east:0123456789abcdef:0", 299),
    ("eu-west:0000000000000001:3", 70_000),
    ("ap-south:ffffffffffffffff:65535", u64::MAX),
];

fn base_of(vector: VersionVector) -> BaseVector {
    let Ok(base) = BaseVector::new(vector) else { unreachable!("a decoded vector is no base") };
    base
}

fn golden_base() -> BaseVector {
    let entries = GOLDEN_BASE.iter().filter_map(|(name, seq)| Some((name.parse().ok()?, *seq)));
    base_of(entries.collect())
}

/// Expands `bytes` as a change. Valid or not, the result must survive shrinking byte for byte.
pub(crate) fn check_change(bytes: &[u8]) {
    let base = golden_base();
    let mut whole = Vec::new();
    if let Err(error) = base.expand(bytes, &mut whole) {
        assert!(whole.is_empty(), "a refused change leaves bytes");
        return check_error(&error);
    }
    let mut shrunk = Vec::new();
    base.shrink(&whole, &mut shrunk);
    assert!(shrunk.len() <= whole.len(), "a change grows");
    let mut again = Vec::new();
    assert_eq!(base.expand(&shrunk, &mut again), Ok(()), "a shrunk change is refused");
    assert_eq!(again, whole, "other bytes come back");
}

pub(crate) fn check_batch(batch: &BatchFrame) {
    match batch.unpack_relative(&golden_base(), EXPANDED_BYTES_MAX) {
        Ok(batch) => batch.changes.iter().for_each(|sealed| check_change(&sealed.bytes)),
        Err(error) => check_error(&error),
    }
}

/// Expands `payload` if it is a relative journal frame, and checks that the result survives a round trip.
pub(crate) fn expand_frame(payload: &[u8]) -> Option<Vec<u8>> {
    let frame = RelativeFrame::decode(payload).inspect_err(check_error).ok()??;
    let base = match &frame.base {
        FrameBase::Stated(vector) => base_of(vector.clone()),
        FrameBase::At(_) => golden_base(),
    };
    let whole = frame.expand(&base, EXPANDED_BYTES_MAX).inspect_err(check_error).ok()?;
    let Ok(stored) = RelativeFrame::encode(&whole, &base, None) else {
        unreachable!("an expanded frame cannot be stored")
    };
    let Ok(Some(again)) = RelativeFrame::decode(&stored) else {
        unreachable!("a stored frame cannot be decoded")
    };
    assert_eq!(again.expand(&base, usize::MAX).as_ref(), Ok(&whole), "another frame comes back");
    Some(whole)
}
