//! These tests pin relative changes, and the frames that hold them.

use std::sync::Arc;

use tombolo_protocol::{
    BaseVector, Frame, FrameBase, JournalFrameBuilder, RelativeFrame, encode_frame, seal,
};
use tombolo_replication::{Change, SealedChange, StreamPosition};

use super::changes::{eu, put, us, vector};
use super::frames::uncompressed;
use super::{golden, read_frame};

pub(super) const NAMES: [&str; 5] = [
    "change-relative",
    "frame-base",
    "frame-relative-batch",
    "journal-frame-with-base",
    "journal-frame-relative",
];

fn base() -> BaseVector {
    BaseVector::new(vector()).unwrap()
}

/// Returns a change that is ahead of the base in one entry, and lacks another.
fn sealed() -> SealedChange {
    let deps = Arc::new([(eu(), 70_002)].into_iter().collect());
    seal(Change { deps, ..put(300, "1") }).unwrap()
}

fn relative() -> Vec<u8> {
    let mut bytes = Vec::new();
    base().shrink(&sealed().bytes, &mut bytes);
    bytes
}

#[test]
fn a_relative_change() {
    let mut whole = Vec::new();
    base().expand(&golden("change-relative", &relative()), &mut whole).unwrap();
    assert_eq!(whole, *sealed().bytes);
}

#[test]
fn a_base() {
    let frame = Frame::Base { vector: vector() };
    assert_eq!(read_frame(&golden("frame-base", &encode_frame(&frame).unwrap())), frame);
}

#[test]
fn a_relative_batch() {
    let batch = uncompressed([&*relative()].into_iter());
    assert_eq!(batch.unpack_relative(&base(), 1 << 10).unwrap().changes, [sealed()]);
    let frame = Frame::RelativeBatch { base: base().id(), batch };
    assert_eq!(read_frame(&golden("frame-relative-batch", &encode_frame(&frame).unwrap())), frame);
}

fn check_journal_frame(name: &str, stated_at: Option<u64>, source: &FrameBase) {
    let mut builder = JournalFrameBuilder::default();
    let before = StreamPosition { seq: 299, ..StreamPosition::default() };
    builder.add(us(), before, &sealed().bytes).unwrap();
    let whole = builder.finish().unwrap();
    let bytes = golden(name, &RelativeFrame::encode(&whole, &base(), stated_at).unwrap());
    let frame = RelativeFrame::decode(&bytes).unwrap().unwrap();
    assert_eq!(frame.base, *source);
    assert_eq!(frame.expand(&base(), 1 << 10), Ok(whole));
}

#[test]
fn a_journal_frame_that_states_its_base() {
    check_journal_frame("journal-frame-with-base", None, &FrameBase::Stated(vector()));
}

#[test]
fn a_journal_frame_that_names_its_base() {
    check_journal_frame("journal-frame-relative", Some(4_096), &FrameBase::At(4_096));
}
