//! These tests pin the formats: fixed values must match the bytes under `golden/`, in both directions.
//!
//! They never write files. If one is missing or differs, the failure prints the current encoding for review.

mod access;
mod agreement;
mod bounded_counters;
mod changes;
mod changing_quorums;
mod claims;
mod completeness;
mod declared_home;
mod documents;
mod encoded_items;
mod expiry;
mod frames;
mod functions;
mod large_joins;
mod listeners;
mod own_times;
mod pages;
mod partial_copies;
mod protocol_4;
mod protocol_5;
mod protocol_6;
mod protocol_7;
mod redis;
mod relative;
mod requests;
mod revisions;
mod rows;
mod sendings;
mod spaces;
mod stored;
mod strategies;
mod sub_batches;
mod texts;
mod tunnels;
mod volatile_caches;

use std::fs;
use std::path::PathBuf;

use tombolo_causality::{Dot, Session, StartTags};
use tombolo_protocol::{
    FRAME_HEADER_BYTES, ForwardedRequest, ForwardedResponse, Frame, FrameAssembler, FrameHeader,
    JournalFrame, JournalFrameBuilder, JournalRecord, Probe, ProbeReply, RowReplicas, ScanCursor,
    ScanOrder, SessionKey, TokenFile, TokenReply, TokenRequest, change_dot, decode_catalog,
    decode_change, decode_cursor, decode_exceptions, decode_frame, decode_joined_item,
    decode_ledger_record, decode_position, decode_principal, decode_row, decode_session,
    decode_timeline, decode_void_write, decode_voter_state, encode_catalog, encode_cursor,
    encode_exceptions, encode_frame, encode_joined_item, encode_ledger_record, encode_position,
    encode_principal, encode_row, encode_session, encode_timeline, encode_version,
    encode_void_write, encode_voter_state, seal, split_frame,
};
use tombolo_replication::index::{Direction, IndexId};
use tombolo_replication::{Key, TableId};

fn folder() -> PathBuf {
    PathBuf::from("golden")
}

/// Formats hex lines of at most 32 bytes.
fn hex(bytes: &[u8]) -> String {
    let digit = |byte: u8| char::from_digit(byte.into(), 16).unwrap();
    let pair = |byte: &u8| [digit(byte >> 4), digit(byte & 15)];
    bytes.chunks(32).flat_map(|line| line.iter().flat_map(pair).chain(['\n'])).collect()
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: Vec<_> = text.chars().filter_map(|digit| digit.to_digit(16)).collect();
    digits.chunks(2).map(|pair| u8::try_from(pair[0] * 16 + pair[1]).unwrap()).collect()
}

/// Asserts that the file `name` holds `encoded`, and returns its bytes.
#[track_caller]
fn golden(name: &str, encoded: &[u8]) -> Vec<u8> {
    let file = fs::read_to_string(folder().join(name).with_extension("hex"));
    let now = hex(encoded);
    let file = file.as_deref().unwrap_or("(there is no such file)\n");
    assert!(file == now, "golden/{name}.hex holds\n{file}and the code gives\n{now}");
    unhex(file)
}

fn read_frame(bytes: &[u8]) -> Frame {
    let (header, payload) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>().unwrap();
    decode_frame(FrameHeader::decode(*header, payload.len()).unwrap(), payload).unwrap()
}

#[test]
fn changes() {
    for (name, change) in changes::all()
        .into_iter()
        .chain(strategies::changes())
        .chain(protocol_4::changes())
        .chain(protocol_5::changes())
    {
        let bytes = golden(name, &seal(change.clone()).unwrap().bytes);
        assert_eq!(change_dot(&bytes), Ok(change.dot), "{name}");
        assert_eq!(decode_change(&bytes), Ok(change), "{name}");
    }
}

#[test]
fn rows() {
    let later = [
        ("row-in-epoch", strategies::row()),
        ("row-tentative", protocol_4::row()),
        ("row-expiring", expiry::row()),
    ];
    for (name, state) in rows::all().into_iter().chain(later) {
        let bytes = golden(name, &encode_row(&state).unwrap());
        assert_eq!(decode_row(&bytes), Ok(state), "{name}");
    }
}

#[test]
fn rows_in_a_state_file() {
    let (name, state) = rows::all().remove(0);
    let mut replicas = RowReplicas::default();
    let row = golden("stored-row", &replicas.encode_row(&state).unwrap());
    let replicas = golden("stored-row-replicas", &replicas.encode().unwrap());
    let replicas = RowReplicas::decode(&replicas).unwrap();
    assert_eq!(replicas.decode_row(&row), Ok(state), "{name}");
}

#[test]
fn frames() {
    for (name, frame) in frames::all().into_iter().chain(strategies::frames()) {
        let bytes = golden(name, &encode_frame(&frame).unwrap());
        assert_eq!(read_frame(&bytes), frame, "{name}");
    }
}

#[test]
fn a_frame_in_parts() {
    let whole = read_frame(&unhex(&fs::read_to_string(folder().join("frame-offer.hex")).unwrap()));
    let encoded = encode_frame(&whole).unwrap();
    let parts = split_frame(&encoded, 64.try_into().unwrap()).unwrap();
    let parts: Vec<_> = parts.map(|part| encode_frame(&part).unwrap()).collect();
    golden("frame-part", &parts[1]);
    golden("frame-offer-in-parts", &parts.concat());
    let mut assembler = FrameAssembler::default();
    for (at, bytes) in parts.iter().enumerate() {
        let Frame::Part(part) = read_frame(bytes) else { panic!("not a part") };
        assert_eq!(assembler.add(&part), Ok(at + 1 == parts.len()));
    }
    assert_eq!(assembler.finish(), Ok(whole));
}

#[test]
fn no_change_of_a_protocol_up_to_the_oldest_waits_for_the_gate() {
    let groups =
        [changes::all(), strategies::changes(), protocol_4::changes(), protocol_5::changes()];
    for (name, change) in groups.into_iter().flatten() {
        assert_eq!(change.protocol_min(), tombolo_replication::Gate::OLDEST, "{name}");
    }
}

#[test]
fn the_changes_in_a_batch() {
    let Frame::Batch(batch) = read_frame(&encode_frame(&frames::batch()).unwrap()) else {
        unreachable!("a batch is a batch");
    };
    let unpacked = batch.unpack(1 << 10).unwrap();
    assert_eq!(unpacked.changes, frames::batched());
    assert_eq!((unpacked.origin, unpacked.hash_before), (batch.origin, batch.hash_before));
}

#[test]
fn journal_frames() {
    let bytes = golden("journal-frame", &stored::journal_frame());
    let frame = JournalFrame::decode(&bytes).unwrap();
    assert_eq!(frame.starts, stored::journal_starts());
    let changes = stored::journal_changes();
    let records: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
    assert_eq!(records, stored::journal_records(&changes));
}

#[test]
fn joined_items() {
    let joined = stored::joined_item();
    let encoded = encode_joined_item(&joined.item, &joined.state).unwrap();
    let bytes = golden("joined-item", &encoded);
    assert_eq!(decode_joined_item(&bytes), Ok(joined));
    let mut builder = JournalFrameBuilder::default();
    builder.add_joined(&bytes).unwrap();
    let frame = golden("journal-frame-joined", &builder.finish().unwrap());
    let frame = JournalFrame::decode(&frame).unwrap();
    assert_eq!(frame.records().collect::<Vec<_>>(), [Ok(JournalRecord::Joined(&bytes))]);
}

#[test]
fn the_name_of_a_dropped_table() {
    let mut builder = JournalFrameBuilder::default();
    builder.add_dropped(&tombolo_replication::TableName::new("users").unwrap()).unwrap();
    let frame = golden("journal-frame-dropped", &builder.finish().unwrap());
    let frame = JournalFrame::decode(&frame).unwrap();
    assert_eq!(frame.records().collect::<Vec<_>>(), [Ok(JournalRecord::Dropped(b"users"))]);
}

#[test]
fn state_transfer_records() {
    let (frame, [catalog, request, position, exceptions]) = stored::state_transfer();
    let bytes = golden("journal-frame-taken", &frame);
    let frame = JournalFrame::decode(&bytes).unwrap();
    assert_eq!(frame.starts, stored::journal_starts());
    let records: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
    let expected = [
        JournalRecord::Catalog(&catalog),
        JournalRecord::Request(&request),
        JournalRecord::Position(&position),
        JournalRecord::Exceptions(&exceptions),
    ];
    assert_eq!(records, expected);
}

#[test]
fn region_positions() {
    let position = stored::position();
    let bytes = golden("position", &encode_position(&position).unwrap());
    assert_eq!(decode_position(&bytes), Ok(position));
}

#[test]
fn catalogs() {
    for (name, catalog) in [
        ("catalog", stored::catalog()),
        ("catalog-with-members", stored::catalog_with_members()),
        ("catalog-with-cut", stored::catalog_with_horizon()),
        ("catalog-with-reign", strategies::catalog()),
        ("catalog-with-protocol", protocol_4::catalog()),
        ("catalog-of-version-7", protocol_5::catalog()),
        ("catalog-with-times", expiry::catalog()),
        ("catalog-with-functions", functions::catalog()),
        ("catalog-with-spaces", spaces::catalog()),
    ] {
        let bytes = golden(name, &encode_catalog(&catalog).unwrap());
        assert_eq!(decode_catalog(&bytes), Ok(catalog), "{name}");
    }
}

#[test]
fn a_catalog_of_version_4_may_record_protocol_5() {
    let bytes = unhex(&fs::read_to_string(folder().join("catalog-with-protocol-5.hex")).unwrap());
    assert_eq!(decode_catalog(&bytes), Ok(protocol_5::catalog()));
}

#[test]
fn probes() {
    let probe = strategies::probe();
    let reply = strategies::probe_reply();
    assert_eq!(Probe::decode(&golden("probe", &probe.encode().unwrap())), Ok(probe));
    assert_eq!(ProbeReply::decode(&golden("probe-reply", &reply.encode().unwrap())), Ok(reply));
}

#[test]
fn item_requests_and_responses() {
    for (name, request) in requests::requests() {
        assert_eq!(
            ForwardedRequest::decode(&golden(name, &request.encode().unwrap())),
            Ok(request)
        );
    }
    for (name, response) in requests::responses() {
        let bytes = golden(name, &response.encode().unwrap());
        assert_eq!(ForwardedResponse::decode(&bytes), Ok(response), "{name}");
    }
}

#[test]
fn tokens_and_principals() {
    golden("token", access::secret().reveal().as_bytes());
    let text = golden("principal", encode_principal(&access::principal()).unwrap().as_bytes());
    assert_eq!(decode_principal(str::from_utf8(&text).unwrap()), Ok(access::principal()));
    let with_spaces = access::principal_with_spaces();
    let text = golden("principal-spaces", encode_principal(&with_spaces).unwrap().as_bytes());
    assert_eq!(decode_principal(str::from_utf8(&text).unwrap()), Ok(with_spaces));
    let conditional = access::principal_with_conditions();
    let text = golden("principal-conditions", encode_principal(&conditional).unwrap().as_bytes());
    assert_eq!(decode_principal(str::from_utf8(&text).unwrap()), Ok(conditional));
    let several = access::principal_of_several_grants();
    let text = golden("principal-grants", encode_principal(&several).unwrap().as_bytes());
    assert_eq!(decode_principal(str::from_utf8(&text).unwrap()), Ok(several));
    for (name, request) in access::requests() {
        assert_eq!(TokenRequest::decode(&golden(name, &request.encode().unwrap())), Ok(request));
    }
    let bytes = golden("token-reply", &access::reply().encode().unwrap());
    assert_eq!(TokenReply::decode(&bytes), Ok(access::reply()));
    let mut bytes = golden("token-file", &access::file().encode().unwrap());
    assert_eq!(TokenFile::decode(&bytes), Ok(access::file()));
    bytes[1] ^= 1;
    assert!(TokenFile::decode(&bytes).is_err());
}

#[test]
fn exceptions() {
    let exceptions = stored::exceptions();
    let bytes = golden("exceptions", &encode_exceptions(&exceptions).unwrap());
    assert_eq!(decode_exceptions(&bytes), Ok(exceptions));
}

#[test]
fn voter_records() {
    let mut bytes = golden("voter-record", &encode_voter_state(&agreement::record()).unwrap());
    assert_eq!(decode_voter_state(&bytes), Ok(agreement::record()));
    bytes[1] ^= 1;
    assert!(decode_voter_state(&bytes).is_err());
}

#[test]
fn timelines() {
    let timeline = stored::timeline();
    let bytes = golden("timeline", &encode_timeline(&timeline).unwrap());
    assert_eq!(decode_timeline(&bytes), Ok(timeline));
}

#[test]
fn versions() {
    golden("version", encode_version(&changes::vector()).unwrap().as_bytes());
}

#[test]
fn request_records() {
    for (name, record) in [
        ("request-record", stored::ledger_record()),
        ("request-record-tentative", protocol_4::ledger_record()),
    ] {
        let bytes = golden(name, &encode_ledger_record(&record).unwrap());
        assert_eq!(decode_ledger_record(&bytes), Ok(record));
    }
}

#[test]
fn void_writes() {
    let void = protocol_4::void_write();
    let bytes = golden("void-write", &encode_void_write(&void).unwrap());
    assert_eq!(decode_void_write(&bytes), Ok(void));
}

#[test]
fn cursors() {
    let [last, next, adjacent] = ["a/b é", "b", "a/b é\0"].map(|key| Key::new(key).unwrap());
    let table = TableId(Dot::new(changes::us(), 300));
    for (name, next) in [("cursor-in-place", &next), ("cursor-beside", &adjacent)] {
        let cursor = ScanCursor::between(&table, &last, next);
        let bytes = golden(name, encode_cursor(&cursor).unwrap().as_bytes());
        assert_eq!(decode_cursor(core::str::from_utf8(&bytes).unwrap()), Ok(cursor));
    }
    // Earlier releases wrote cursors without a table tag.
    let text = unhex(&fs::read_to_string(folder().join("cursor.hex")).unwrap());
    let cursor = decode_cursor(core::str::from_utf8(&text).unwrap()).unwrap();
    assert_eq!(encode_cursor(&cursor).unwrap().as_bytes(), text);
    assert_eq!(cursor.position_in(&ScanOrder::by_key(table)), Some(last.as_str().as_bytes()));
    let index = Some(IndexId([7; 16]));
    let direction = Direction::Descending;
    let cursor = ScanCursor::after(&ScanOrder { table, index, direction }, b"\x04\0a");
    let bytes = golden("cursor-of-index", encode_cursor(&cursor).unwrap().as_bytes());
    assert_eq!(decode_cursor(core::str::from_utf8(&bytes).unwrap()).as_ref(), Ok(&cursor));
    let cursor = cursor.requiring(changes::vector());
    let bytes = golden("cursor-with-changes", encode_cursor(&cursor).unwrap().as_bytes());
    assert_eq!(decode_cursor(core::str::from_utf8(&bytes).unwrap()), Ok(cursor));
}

#[test]
fn session_tokens() {
    let key = SessionKey::derive("prod", "secret");
    let written = [(changes::us(), 300)].into_iter().collect();
    let mut session = Session::from_parts(written, changes::vector());
    session.set_tags(StartTags::without_ids(&session.seen()));
    let token = encode_session(&key, &session, || unreachable!("it has room")).unwrap();
    let text = golden("session", token.text.as_bytes());
    assert_eq!(decode_session(&key, &text), Ok(session));
}
