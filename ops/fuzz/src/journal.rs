//! Fuzzes stored data: journal segments, their records, the state file's values, the file of tokens and archives.
//!
//! The threats are bad disks, other programs and other versions. Each file is opened as it is and with
//! repaired checksums, to reach the code behind them.

use std::sync::Arc;

use tombolo_protocol::{
    JoinedItem, JournalFrame, JournalRecord, TokenFile, change_dot, change_stamp, decode_catalog,
    decode_change, decode_committed, decode_exceptions, decode_item_diff, decode_joined_item,
    decode_ledger_record, decode_position, decode_row, decode_void_write, decode_voter_state,
    encode_catalog, encode_committed, encode_exceptions, encode_item_diff, encode_joined_item,
    encode_ledger_record, encode_position, encode_row, encode_void_write, encode_voter_state,
    row_is_contested,
};
use tombolo_simulation::disk::SimulatedDisk;
use tombolo_storage::backup::archive::{PieceName, PieceReader};
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::{
    Journal, JournalOptions, OpenError, SEGMENT_BYTES_MIN, StoredFrame,
};

use crate::pages::check_head_and_page;
use crate::property::{check_error, check_round_trip};
use crate::relative;

/// Inputs are truncated to this length, to keep the runs fast.
const FILE_BYTES_MAX: usize = 8 << 10;

/// The layout of a journal frame's header.
const HEADER_BYTES: usize = 40;
const LENGTH_AT: usize = 8;
const CRC_AT: usize = 12;

/// Decodes `bytes` in every stored format.
pub fn journal(bytes: &[u8]) {
    stored(bytes);
    check_head_and_page(bytes);
    // A mutated record has lost its checksum, so it gets a new one.
    let content = &bytes[..bytes.len().saturating_sub(size_of::<u32>())];
    for bytes in [bytes, &[content, &crc32c::crc32c(content).to_le_bytes()].concat()] {
        voter_state(bytes);
        token_file(bytes);
    }
    payload(relative::expand_frame(bytes).as_deref().unwrap_or(bytes));
    file(bytes);
    file(&with_valid_checksums(bytes));
    piece(bytes);
    match zstd::bulk::compress(bytes, 1) {
        Ok(compressed) => piece(&compressed),
        Err(error) => check_error(&error),
    }
}

/// The name is that of the seed `archive-piece`.
fn piece(file: &[u8]) {
    let name = PieceName { number: 7, closed_ms: 120, earliest_ms: Some(110) };
    let read = PieceReader::open(file, name).and_then(|mut reader| {
        while reader.next_frame()?.is_some() {}
        Ok(())
    });
    if let Err(error) = read {
        assert_eq!(
            error.kind(),
            std::io::ErrorKind::InvalidData,
            "a corrupt piece looks like an outage"
        );
        check_error(&error);
    }
}

fn voter_state(bytes: &[u8]) {
    match decode_voter_state(bytes) {
        Ok(record) => {
            check_round_trip(&record, encode_voter_state, |bytes| decode_voter_state(bytes));
        }
        Err(error) => check_error(&error),
    }
}

fn token_file(bytes: &[u8]) {
    match TokenFile::decode(bytes) {
        Ok(file) => check_round_trip(&file, TokenFile::encode, |bytes| TokenFile::decode(bytes)),
        Err(error) => check_error(&error),
    }
}

/// Decodes the values of the state file and of segment heads.
fn stored(bytes: &[u8]) {
    match decode_position(bytes) {
        Ok(position) => {
            check_round_trip(&position, encode_position, |bytes| decode_position(bytes));
        }
        Err(error) => check_error(&error),
    }
    match decode_ledger_record(bytes) {
        Ok(kept) => {
            check_round_trip(&kept, encode_ledger_record, |bytes| decode_ledger_record(bytes));
        }
        Err(error) => check_error(&error),
    }
    match decode_void_write(bytes) {
        Ok(void) => check_round_trip(&void, encode_void_write, |bytes| decode_void_write(bytes)),
        Err(error) => check_error(&error),
    }
    match decode_committed(bytes) {
        Ok(kept) => check_round_trip(&kept, encode_committed, |bytes| decode_committed(bytes)),
        Err(error) => check_error(&error),
    }
    match decode_catalog(bytes) {
        Ok(catalog) => check_round_trip(&catalog, encode_catalog, |bytes| decode_catalog(bytes)),
        Err(error) => check_error(&error),
    }
    match decode_exceptions(bytes) {
        Ok(exceptions) => {
            check_round_trip(&exceptions, encode_exceptions, |bytes| decode_exceptions(bytes));
        }
        Err(error) => check_error(&error),
    }
    match decode_item_diff(bytes) {
        Ok(diff) => check_round_trip(
            &diff,
            |(item, diff)| encode_item_diff(item, diff),
            |bytes| decode_item_diff(bytes),
        ),
        Err(error) => check_error(&error),
    }
    match decode_row(bytes) {
        Ok(state) => {
            assert_eq!(row_is_contested(bytes), state.is_contested(), "a row's flag is wrong");
            check_round_trip(&state, encode_row, |bytes| decode_row(bytes));
        }
        Err(error) => check_error(&error),
    }
}

/// Decodes the payload of one journal frame.
fn payload(bytes: &[u8]) {
    let frame = match JournalFrame::decode(bytes) {
        Ok(frame) => frame,
        Err(error) => return check_error(&error),
    };
    let mut record_bytes = 0;
    for record in frame.records() {
        let record = match record {
            Ok(JournalRecord::Change(record)) => {
                if let Ok(change) = decode_change(record) {
                    assert_eq!(change_dot(record), Ok(change.dot), "a change of another name");
                    assert_eq!(change_stamp(record), Ok(change.stamp), "a change of another time");
                }
                record
            }
            Ok(JournalRecord::Joined(record)) => {
                match decode_joined_item(record) {
                    Ok(JoinedItem { item, state }) => check_round_trip(
                        &(item, state),
                        |(item, state)| encode_joined_item(item, state),
                        |bytes| decode_joined_item(bytes).map(|joined| (joined.item, joined.state)),
                    ),
                    Err(error) => check_error(&error),
                }
                record
            }
            // `stored` covers the contents of these records.
            Ok(
                JournalRecord::Catalog(bytes)
                | JournalRecord::Request(bytes)
                | JournalRecord::Position(bytes)
                | JournalRecord::Exceptions(bytes)
                | JournalRecord::ItemDiff(bytes)
                | JournalRecord::Dropped(bytes)
                | JournalRecord::Unknown { bytes, .. },
            ) => bytes,
            Err(error) => return check_error(&error),
        };
        record_bytes += record.len();
    }
    assert!(record_bytes <= bytes.len(), "more records than bytes");
}

/// Opens a journal whose first segment is `bytes`. Recovered frames must survive an append and a reopening.
fn file(bytes: &[u8]) {
    let disk = SimulatedDisk::new(0);
    write_segment(&disk, bytes);
    let (mut journal, recovered) = match open(&disk) {
        Ok(opened) => opened,
        Err(error) => return check_error(&error),
    };
    let payloads: usize = recovered.iter().map(|frame| frame.payload.len()).sum();
    assert!(payloads <= bytes.len(), "more payloads than bytes");
    if let Err(error) = journal.append(&[b"next"], Vec::new) {
        return check_error(&error);
    }
    assert!(journal.sync().is_ok(), "a sound disk does not sync");
    drop(journal);
    let again = match open(&disk) {
        Ok((_, again)) => again,
        Err(error) => unreachable!("what was recovered once is refused: {error}"),
    };
    let again: Vec<_> = again.into_iter().map(|frame| frame.payload).collect();
    let mut expected: Vec<_> = recovered.into_iter().map(|frame| frame.payload).collect();
    expected.push(b"next".to_vec());
    assert_eq!(again, expected, "a journal shows something else when it is opened again");
}

fn open(disk: &SimulatedDisk) -> Result<(Journal, Vec<StoredFrame>), OpenError> {
    let options = JournalOptions {
        segment_bytes: SEGMENT_BYTES_MIN,
        spares_max: 0,
        newest_bytes_max: 0,
        nonce: 1,
    };
    let (journal, reader) = Journal::open(Arc::new(disk.clone()), &options, Vec::new)?;
    let frames = reader.frames(reader.first()).map(|frame| match frame {
        Ok(frame) => frame,
        Err(error) => unreachable!("a frame before the end cannot be read: {error}"),
    });
    let frames = frames.collect();
    Ok((journal, frames))
}

fn write_segment(disk: &SimulatedDisk, bytes: &[u8]) {
    let written = disk.create_folder("journal").and_then(|()| {
        let file = disk.create("journal/00000000000000000001.log")?;
        file.write_all_at(&bytes[..bytes.len().min(FILE_BYTES_MAX)], 0)?;
        file.set_len(SEGMENT_BYTES_MIN.max(file.len_bytes()?))
    });
    assert!(written.is_ok(), "a sound disk does not write");
}

/// Repairs the checksum of every frame that the lengths lead to.
fn with_valid_checksums(bytes: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let mut at = 0;
    while let Some(header) = bytes.get(at..at + HEADER_BYTES) {
        let Some(length) = header[LENGTH_AT..].first_chunk() else { break };
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        let end = (at + HEADER_BYTES).saturating_add(length);
        let Some(frame) = bytes.get_mut(at..end) else { break };
        let crc = crc32c::crc32c(&frame[..CRC_AT]);
        let crc = crc32c::crc32c_append(crc, &frame[CRC_AT + 4..]);
        frame[CRC_AT..CRC_AT + 4].copy_from_slice(&crc.to_le_bytes());
        at = end.next_multiple_of(8);
    }
    bytes
}
