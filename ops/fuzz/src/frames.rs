//! Fuzzes input from peers: frames, their parts, batches, changes, probes, forwarded requests and tokens.

use core::num::NonZeroUsize;

use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_protocol::{
    BatchFrame, BorrowRequest, DecodeError, FRAME_HEADER_BYTES, ForwardedRequest,
    ForwardedResponse, Frame, FrameAssembler, FrameError, FrameHeader, ListenerReport, Preamble,
    Probe, ProbeReply, RedisAcquisitions, TokenReply, TokenRequest, TunnelMark, change_dot,
    decode_change, decode_frame, encode_frame, seal, split_frame,
};
use tombolo_replication::RunningHash;

use crate::applied::check_applied;
use crate::property::{check_error, check_round_trip};
use crate::relative;

const FRAME_BYTES_MAX: usize = 1 << 20;
const UNPACKED_BYTES_MAX: usize = 1 << 20;

/// Decodes `bytes` as a connection's stream, as a frame with a valid header, as a packed change and as a
/// forwarded body. Checksums are recomputed, since a hostile peer can do so too.
pub fn frames(bytes: &[u8]) {
    connection(bytes);
    connection(&framed(bytes));
    // A mutated frame has lost its checksum, so it gets a new header.
    connection(&framed(bytes.get(FRAME_HEADER_BYTES..).unwrap_or_default()));
    connection(&in_parts(&framed(bytes.get(FRAME_HEADER_BYTES..).unwrap_or_default())));
    packed(bytes);
    relative::check_change(bytes);
    forwarded(bytes);
    tunnel(bytes);
}

fn tunnel(bytes: &[u8]) {
    match Preamble::decode(bytes) {
        Ok(preamble) => assert_eq!(preamble.encode(), bytes),
        Err(error) => check_error(&error),
    }
    match TunnelMark::decode(bytes) {
        Ok(mark) => check_round_trip(&mark, TunnelMark::encode, |bytes| TunnelMark::decode(bytes)),
        Err(error) => check_error(&error),
    }
}

/// Reads `bytes` as each body of a forwarded request or its reply.
fn forwarded(bytes: &[u8]) {
    match ForwardedRequest::decode(bytes) {
        Ok(it) => {
            check_round_trip(&it, ForwardedRequest::encode, |it| ForwardedRequest::decode(it));
        }
        Err(error) => check_error(&error),
    }
    match ForwardedResponse::decode(bytes) {
        Ok(it) => {
            check_round_trip(&it, ForwardedResponse::encode, |it| ForwardedResponse::decode(it));
        }
        Err(error) => check_error(&error),
    }
    match Probe::decode(bytes) {
        Ok(probe) => check_round_trip(&probe, Probe::encode, |bytes| Probe::decode(bytes)),
        Err(error) => check_error(&error),
    }
    match ListenerReport::decode(bytes) {
        Ok(report) => {
            check_round_trip(&report, ListenerReport::encode, |bytes| {
                ListenerReport::decode(bytes)
            });
        }
        Err(error) => check_error(&error),
    }
    if let Ok(acquisitions) = RedisAcquisitions::decode(bytes) {
        assert_eq!(acquisitions.encode(), bytes);
    }
    match ProbeReply::decode(bytes) {
        Ok(reply) => {
            check_round_trip(&reply, ProbeReply::encode, |bytes| ProbeReply::decode(bytes));
        }
        Err(error) => check_error(&error),
    }
    match BorrowRequest::decode(bytes) {
        Ok(it) => check_round_trip(&it, BorrowRequest::encode, |it| BorrowRequest::decode(it)),
        Err(error) => check_error(&error),
    }
    match TokenRequest::decode(bytes) {
        Ok(it) => check_round_trip(&it, TokenRequest::encode, |it| TokenRequest::decode(it)),
        Err(error) => check_error(&error),
    }
    match TokenReply::decode(bytes) {
        Ok(it) => check_round_trip(&it, TokenReply::encode, |it| TokenReply::decode(it)),
        Err(error) => check_error(&error),
    }
}

/// Decodes frames until one is refused or incomplete.
fn connection(mut bytes: &[u8]) {
    let mut assembler = FrameAssembler::default();
    while let Some((header, rest)) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>() {
        let header = match FrameHeader::decode(*header, FRAME_BYTES_MAX) {
            Ok(header) => header,
            Err(error) => return check_error(&error),
        };
        assert!(header.payload_bytes <= FRAME_BYTES_MAX, "a header passes its bound");
        let Some((payload, after)) = rest.split_at_checked(header.payload_bytes) else { return };
        if let Err(error) = receive(header, payload, &mut assembler) {
            return check_error(&error);
        }
        bytes = after;
    }
}

fn receive(
    header: FrameHeader,
    payload: &[u8],
    assembler: &mut FrameAssembler,
) -> Result<(), FrameError> {
    let frame = decode_frame(header, payload)?;
    check_frame(&frame);
    if let Frame::Part(part) = frame
        && assembler.add(&part)?
    {
        let whole = core::mem::take(assembler).finish()?;
        assert!(!matches!(whole, Frame::Part(_)), "parts give a part");
        check_frame(&whole);
    }
    Ok(())
}

/// Splits an encoded frame into about three parts.
fn in_parts(encoded: &[u8]) -> Vec<u8> {
    let part_bytes = NonZeroUsize::MIN.saturating_add(encoded.len() / 3);
    let Ok(parts) = split_frame(encoded, part_bytes) else { unreachable!("inputs are small") };
    let parts: Result<Vec<_>, _> = parts.map(|part| encode_frame(&part)).collect();
    let Ok(parts) = parts else { unreachable!("any part can be encoded") };
    parts.concat()
}

fn check_frame(frame: &Frame) {
    check_round_trip(frame, encode_frame, |encoded| read(encoded));
    match frame {
        Frame::Batch(batch) => check_batch(batch),
        Frame::RelativeBatch { batch, .. } => relative::check_batch(batch),
        Frame::Forward(request) => forwarded(&request.body),
        Frame::Forwarded(answer) => forwarded(&answer.body),
        _ => {}
    }
}

fn read(bytes: &[u8]) -> Result<Frame, FrameError> {
    let ends_early = FrameError::Decode(DecodeError::EndsEarly);
    let (header, payload) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>().ok_or(ends_early)?;
    decode_frame(FrameHeader::decode(*header, usize::MAX)?, payload)
}

fn check_batch(batch: &BatchFrame) {
    let unpacked = match batch.unpack(UNPACKED_BYTES_MAX) {
        Ok(unpacked) => unpacked,
        Err(error) => return check_error(&error),
    };
    let bytes: usize = unpacked.changes.iter().map(|sealed| sealed.bytes.len() + 4).sum();
    assert_eq!(u32::try_from(bytes), Ok(batch.unpacked_bytes), "a batch of another size");
    for sealed in &unpacked.changes {
        assert_eq!(change_dot(&sealed.bytes), Ok(sealed.change.dot), "a change of another name");
        check_round_trip(
            &sealed.change,
            |change| seal(change.clone()).map(|sealed| sealed.bytes),
            |encoded| decode_change(encoded),
        );
        check_applied(&sealed.change);
    }
    let changes = unpacked.changes.iter().map(|sealed| &*sealed.bytes);
    let again = BatchFrame::pack(batch.origin, batch.hash_before, changes, 1);
    let again = again.map(|again| again.unpack(UNPACKED_BYTES_MAX));
    assert_eq!(again, Ok(Ok(unpacked)), "a batch does not come back");
}

/// Checks that a batch of `bytes` unpacks exactly if they are a valid change.
fn packed(bytes: &[u8]) {
    let Ok(region) = RegionId::new("a") else { unreachable!("a name") };
    let origin = ReplicaId::new(region, Incarnation(1));
    let batch = BatchFrame::pack(origin, RunningHash::default(), [bytes].into_iter(), 1);
    let Ok(batch) = batch else { unreachable!("any bytes can be packed") };
    check_batch(&batch);
    let decoded = decode_change(bytes);
    assert_eq!(batch.unpack(UNPACKED_BYTES_MAX).is_ok(), decoded.is_ok(), "packed and not");
    if change_dot(bytes).is_err() {
        assert!(decoded.is_err(), "a change without a name");
    }
}

/// Prepends a valid header to `payload`.
fn framed(payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX).to_le_bytes();
    let checksum = crc32c::crc32c(payload).to_le_bytes();
    [&length, &checksum, payload].concat()
}
