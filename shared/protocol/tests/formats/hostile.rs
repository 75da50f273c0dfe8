//! Untrusted bytes never cause a panic or an allocation out of proportion to the input.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::{
    BatchFrame, DecodeError, FRAME_HEADER_BYTES, Frame, FrameError, FrameHeader, JoinedItem,
    JournalFrame, JournalFrameBuilder, JournalRecord, RowReplicas, change_dot, decode_catalog,
    decode_change, decode_exceptions, decode_frame, decode_joined_item, decode_position,
    decode_row, decode_timeline, encode_catalog, encode_exceptions, encode_frame,
    encode_joined_item, encode_position, encode_row, encode_timeline, seal,
};
use tombolo_replication::{RunningHash, StreamPosition};

use crate::arbitrary::{frames, values};

/// Feeds `bytes` to the decoders. Any accepted value must round-trip.
fn decode_as_anything(bytes: &[u8]) {
    if let Ok(change) = decode_change(bytes) {
        assert_eq!(change_dot(bytes), Ok(change.dot));
        assert_eq!(decode_change(&seal(change.clone()).unwrap().bytes), Ok(change));
    }
    if let Ok(state) = decode_row(bytes) {
        assert_eq!(decode_row(&encode_row(&state).unwrap()), Ok(state));
    }
    if let Ok(mut replicas) = RowReplicas::decode(bytes) {
        assert_eq!(RowReplicas::decode(&replicas.encode().unwrap()), Ok(replicas.clone()));
        if let Ok(state) = replicas.decode_row(bytes) {
            let again = replicas.encode_row(&state).unwrap();
            assert_eq!(replicas.decode_row(&again), Ok(state));
        }
    }
    if let Ok(position) = decode_position(bytes) {
        assert_eq!(decode_position(&encode_position(&position).unwrap()), Ok(position));
    }
    if let Ok(catalog) = decode_catalog(bytes) {
        assert_eq!(decode_catalog(&encode_catalog(&catalog).unwrap()), Ok(catalog));
    }
    if let Ok(timeline) = decode_timeline(bytes) {
        assert_eq!(decode_timeline(&encode_timeline(&timeline).unwrap()), Ok(timeline));
    }
    if let Ok(exceptions) = decode_exceptions(bytes) {
        assert_eq!(decode_exceptions(&encode_exceptions(&exceptions).unwrap()), Ok(exceptions));
    }
    if let Ok(JoinedItem { item, state }) = decode_joined_item(bytes) {
        let again = encode_joined_item(&item, &state).unwrap();
        assert_eq!(decode_joined_item(&again), Ok(JoinedItem { item, state }));
    }
    if let Ok(frame) = JournalFrame::decode(bytes) {
        let records: usize = frame.records().flatten().map(|record| record_bytes(&record)).sum();
        assert!(records <= bytes.len());
    }
    for bytes in [bytes, &frames::framed(bytes)] {
        if let Some(Ok(frame)) = frames::read(bytes) {
            assert_eq!(frames::read(&encode_frame(&frame).unwrap()), Some(Ok(frame)));
        }
    }
    if change_dot(bytes).is_err() {
        assert!(decode_change(bytes).is_err());
    }
}

fn record_bytes(record: &JournalRecord<'_>) -> usize {
    match record {
        JournalRecord::Change(bytes)
        | JournalRecord::Joined(bytes)
        | JournalRecord::Catalog(bytes)
        | JournalRecord::Request(bytes)
        | JournalRecord::Position(bytes)
        | JournalRecord::Exceptions(bytes)
        | JournalRecord::ItemDiff(bytes)
        | JournalRecord::Dropped(bytes)
        | JournalRecord::Unknown { bytes, .. } => bytes.len(),
    }
}

/// Generates a valid encoding. Frames omit their header, whose checksum would catch every mutation.
fn valid() -> impl Strategy<Value = Vec<u8>> {
    prop_oneof![
        4 => values::change().prop_map(|change| seal(change).unwrap().bytes.to_vec()),
        2 => values::state().prop_map(|state| encode_row(&state).unwrap()),
        2 => frames::frame()
            .prop_map(|frame| encode_frame(&frame).unwrap().split_off(FRAME_HEADER_BYTES)),
        1 => (values::item(), values::state())
            .prop_map(|(item, state)| encode_joined_item(&item, &state).unwrap()),
        1 => values::region_position().prop_map(|position| encode_position(&position).unwrap()),
        1 => values::catalog().prop_map(|catalog| encode_catalog(&catalog).unwrap()),
        1 => values::exceptions().prop_map(|exceptions| encode_exceptions(&exceptions).unwrap()),
    ]
}

fn batch(unpacked_bytes: u32, packed: Vec<u8>) -> BatchFrame {
    let origin = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
    BatchFrame { origin, hash_before: RunningHash::default(), unpacked_bytes, packed }
}

const BAD_BATCH: DecodeError = DecodeError::Malformed { what: "batch" };

proptest! {
    #[test]
    fn any_bytes_are_a_value_or_an_error(bytes in vec(any::<u8>(), 0..200)) {
        decode_as_anything(&bytes);
    }

    #[test]
    fn any_bytes_after_a_known_version_are_a_value_or_an_error(mut bytes in vec(any::<u8>(), 1..200)) {
        bytes[0] = 1;
        decode_as_anything(&bytes);
    }

    #[test]
    fn a_mutated_encoding_is_a_value_or_an_error(
        mut bytes in valid(),
        replaced in vec((any::<Index>(), any::<u8>()), 1..4),
    ) {
        for (at, byte) in replaced {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        decode_as_anything(&bytes);
    }

    #[test]
    fn a_truncated_change_is_an_error(change in values::change()) {
        let bytes = seal(change).unwrap().bytes;
        for end in 0..bytes.len() {
            prop_assert!(decode_change(&bytes[..end]).is_err(), "{end}");
        }
    }

    #[test]
    fn a_truncated_row_is_an_error(state in values::state()) {
        let bytes = encode_row(&state).unwrap();
        for end in 0..bytes.len() {
            prop_assert!(decode_row(&bytes[..end]).is_err(), "{end}");
        }
    }

    #[test]
    fn a_truncated_position_or_catalog_is_an_error(
        position in values::region_position(),
        catalog in values::catalog(),
    ) {
        let bytes = encode_position(&position).unwrap();
        for end in 0..bytes.len() {
            prop_assert!(decode_position(&bytes[..end]).is_err(), "{end}");
        }
        let bytes = encode_catalog(&catalog).unwrap();
        for end in 0..bytes.len() {
            prop_assert!(decode_catalog(&bytes[..end]).is_err(), "{end}");
        }
    }

    #[test]
    fn a_truncated_frame_with_a_valid_header_is_an_error(frame in frames::frame()) {
        let bytes = encode_frame(&frame).unwrap();
        let payload = &bytes[FRAME_HEADER_BYTES..];
        // A refused command is not read, so any length is valid.
        let unread = match &frame {
            Frame::TableRequest { command, .. } | Frame::MemberRequest { command, .. } => command.len(),
            _ => 0,
        };
        for end in 0..payload.len() - unread {
            let read = frames::read(&frames::framed(&payload[..end]));
            prop_assert!(matches!(read, Some(Err(FrameError::Decode(_)))), "{end}: {read:?}");
        }
    }

    #[test]
    fn a_truncated_journal_frame_yields_a_prefix_of_its_records(
        records in vec(vec(any::<u8>(), 0..20), 0..4),
        replica in values::replica(),
    ) {
        let mut builder = JournalFrameBuilder::default();
        for record in &records {
            builder.add(replica, StreamPosition::default(), record).unwrap();
        }
        let bytes = builder.finish().unwrap();
        for end in 0..bytes.len() {
            let Ok(frame) = JournalFrame::decode(&bytes[..end]) else { continue };
            let read: Vec<_> = frame.records().map_while(Result::ok).collect();
            prop_assert!(read.len() < records.len(), "{end}");
            let written = records.iter().map(|record| JournalRecord::Change(record));
            prop_assert!(written.zip(read).all(|(written, read)| written == read));
        }
    }

    #[test]
    fn trailing_bytes_are_an_error(bytes in valid(), more in vec(any::<u8>(), 1..4)) {
        let longer = [&*bytes, &more].concat();
        let trailing = |result| matches!(result, Err(DecodeError::Trailing { .. }));
        prop_assert!(decode_change(&bytes).is_err() || trailing(decode_change(&longer).map(drop)));
        prop_assert!(decode_row(&bytes).is_err() || trailing(decode_row(&longer).map(drop)));
    }

    #[test]
    fn a_flipped_bit_in_a_frame_is_detected(frame in frames::frame(), at in any::<Index>()) {
        let mut bytes = encode_frame(&frame).unwrap();
        let bit = at.index(bytes.len() * 8);
        bytes[bit / 8] ^= 1 << (bit % 8);
        // `None` means that the length grew, so the reader waits until the connection times out.
        let read = frames::read(&bytes);
        let too_large = matches!(&read, Some(Err(FrameError::Decode(DecodeError::TooLarge { .. }))));
        let noticed = matches!(&read, None | Some(Err(FrameError::Checksum)));
        prop_assert!(noticed || too_large && bit < 32, "bit {bit}: {read:?}");
    }

    #[test]
    fn a_batch_of_any_bytes_is_an_error_or_no_larger_than_it_claims(
        packed in vec(any::<u8>(), 0..100),
        claimed in 0..1_000_u32,
    ) {
        if let Ok(unpacked) = batch(claimed, packed).unpack(1_000) {
            let bytes: usize = unpacked.changes.iter().map(|sealed| sealed.bytes.len() + 4).sum();
            prop_assert_eq!(u32::try_from(bytes), Ok(claimed));
        }
    }
}

#[test]
fn a_frame_beyond_the_bound_is_refused_by_its_header_alone() {
    let header = [0, 0, 0, 1, 9, 9, 9, 9];
    let what = "bytes of a frame";
    let actual = 1 << 24;
    let max = (1 << 24) - 1;
    assert_eq!(FrameHeader::decode(header, max), Err(DecodeError::TooLarge { what, actual, max }));
    assert!(FrameHeader::decode(header, actual).is_ok());
}

#[test]
fn a_payload_of_the_wrong_length_is_refused() {
    let bytes = encode_frame(&Frame::Heartbeat {
        sent_us: 1,
        watermark: VersionVector::new(),
        others: vec![],
    });
    let mut bytes = bytes.unwrap();
    bytes[0] -= 1;
    let (header, payload) = bytes.split_first_chunk().unwrap();
    let header = FrameHeader::decode(*header, 100).unwrap();
    assert_eq!(decode_frame(header, payload), Err(FrameError::Checksum));
}

#[test]
fn an_unknown_frame_version_or_kind_is_reported() {
    let read = |payload: &[u8]| frames::read(&frames::framed(payload)).unwrap();
    let version = DecodeError::UnknownVersion { what: "frame", version: 2 };
    assert_eq!(read(&[2, 1]), Err(version.into()));
    let kind = DecodeError::UnknownKind { what: "frames", kind: 255 };
    assert_eq!(read(&[1, 255]), Err(kind.into()));
    assert_eq!(read(&[1]), Err(DecodeError::EndsEarly.into()));
}

/// The input is too short for the claimed length. Allocating it would abort the process.
#[test]
fn a_claimed_length_of_2_to_the_60_costs_nothing() {
    let claimed = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10];
    let behind = |before: &[u8]| [before, &claimed, &[0; 40]].concat();
    let refused = |error: DecodeError| {
        matches!(error, DecodeError::EndsEarly | DecodeError::Malformed { .. })
    };
    // The replicas of a change; its deps; its body.
    for before in [&[1, 1][..], &[1, 1, 0, 1], &[1, 1, 0, 1, 0, 0, 1]] {
        assert!(refused(decode_change(&behind(before)).unwrap_err()), "{before:?}");
    }
    // The replicas of a row; its context; its state.
    for before in [&[1, 0][..], &[1, 0, 0], &[1, 0, 0, 0, 1]] {
        assert!(refused(decode_row(&behind(before)).unwrap_err()), "{before:?}");
    }
    // The streams of a position and of a journal frame; the replicas and tables of a catalog.
    assert!(refused(decode_position(&behind(&[1, 0])).unwrap_err()));
    assert!(refused(JournalFrame::decode(&behind(&[1])).unwrap_err()));
    for before in [&[1][..], &[1, 0]] {
        assert!(refused(decode_exceptions(&behind(before)).unwrap_err()), "{before:?}");
        assert!(refused(decode_timeline(&behind(before)).unwrap_err()), "{before:?}");
        assert!(refused(decode_catalog(&behind(before)).unwrap_err()), "{before:?}");
    }
    // The vector of a heartbeat and of an acknowledgement; the detail of a refusal; the peers of a heartbeat;
    // the headers and body of a forwarded response.
    let more = [&[1, 6, 0, 0][..], &[1, 11, 0, 0], &[1, 11, 0, 0, 0]];
    for before in [&[1, 6, 0][..], &[1, 7], &[1, 3, 0]].into_iter().chain(more) {
        let read = frames::read(&frames::framed(&behind(before)));
        let Some(Err(FrameError::Decode(error))) = read else { unreachable!("{read:?}") };
        assert!(refused(error), "{before:?}");
    }
}

#[test]
fn an_oversized_batch_is_refused_before_decompression() {
    let what = "bytes of an uncompressed batch";
    let actual = 4_294_967_295;
    let max = 1_000;
    let refused = Err(DecodeError::TooLarge { what, actual, max });
    assert_eq!(batch(u32::MAX, b"not even compressed".to_vec()).unpack(max), refused);
    assert_eq!(batch(1_000, b"not even compressed".to_vec()).unpack(max), Err(BAD_BATCH));
}

#[test]
fn a_batch_that_holds_more_than_it_claims_is_refused() {
    let bomb = vec![0; 64 << 20];
    let sized = zstd::bulk::compress(&bomb, 3).unwrap();
    // A streamed zstd frame does not declare its length.
    let streamed = zstd::stream::encode_all(&*bomb, 3).unwrap();
    for packed in [sized, streamed] {
        assert!(packed.len() < 1 << 14);
        assert_eq!(batch(100, packed).unpack(1 << 20), Err(BAD_BATCH));
    }
}

#[test]
fn a_batch_that_holds_less_than_it_claims_is_refused() {
    assert_eq!(batch(101, zstd::bulk::compress(&[0; 100], 3).unwrap()).unpack(200), Err(BAD_BATCH));
}
