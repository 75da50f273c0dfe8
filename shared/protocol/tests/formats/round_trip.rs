//! Every value survives a round trip, and equal values have equal bytes.

use proptest::collection::vec;
use proptest::prelude::*;
use tombolo_causality::ReplicaId;
use tombolo_datatypes::{
    CellEntry, CellMap, Content, CounterState, FlagState, ItemState, Live, RegisterState, SetState,
    TypeState,
};
use tombolo_protocol::{
    BatchFrame, JoinedItem, JournalFrame, JournalFrameBuilder, JournalRecord, RowReplicas,
    StreamStart, change_dot, change_stamp, decode_catalog, decode_change, decode_exceptions,
    decode_joined_item, decode_position, decode_row, encode_catalog, encode_definition,
    encode_exceptions, encode_frame, encode_joined_item, encode_position, encode_row,
    encode_version, row_is_contested, seal,
};
use tombolo_replication::{Catalog, RunningHash, SealedChange, StreamPosition, TableName};

use crate::arbitrary::{frames, values};

/// Rebuilds the state from its parts in reverse order.
fn rebuilt(state: &ItemState) -> ItemState {
    fn live<T: Clone>(live: &Live<T>) -> Live<T> {
        let mut entries: Vec<CellEntry<T>> = live.all().cloned().collect();
        entries.reverse();
        Live::from_entries(entries)
    }
    fn leaves<T: Content>(cells: &CellMap<T>) -> CellMap<T> {
        let cells: Vec<_> = cells.iter().map(|(path, cell)| (path.clone(), live(cell))).collect();
        cells.into_iter().rev().collect()
    }
    let mut context: Vec<_> = state.context().iter().collect();
    context.reverse();
    let value = match state.value() {
        TypeState::Register(register) => TypeState::Register(RegisterState {
            live: live(&register.live),
            kept: register.kept.clone(),
        }),
        TypeState::Set(set) => TypeState::Set(SetState {
            elements: Box::new(leaves(&set.elements)),
            live: live(&set.live),
        }),
        TypeState::BoundedCounter(counter) => tombolo_datatypes::BoundedCounterState {
            claims: live(&counter.claims),
            ..counter.clone()
        }
        .into(),
        TypeState::Revisions(tree) => {
            let (root, cells) = tombolo_datatypes::Crdt::cells(tree);
            tombolo_datatypes::RevisionsState::from_parts(leaves(cells.unwrap()), live(root)).into()
        }
        TypeState::Redis(key) => {
            let (root, cells) = tombolo_datatypes::Crdt::cells(key);
            tombolo_datatypes::RedisState::from_parts(live(root), leaves(cells.unwrap())).into()
        }
        TypeState::Document(document) => {
            let (root, cells) = tombolo_datatypes::Crdt::cells(document);
            tombolo_datatypes::DocumentState::from_parts(leaves(cells.unwrap()), live(root)).into()
        }
        TypeState::Flag(flag) => TypeState::Flag(FlagState { live: live(&flag.live) }),
        TypeState::Text(text) => {
            let updates = text.updates.to_cell().all().rev().cloned().collect();
            tombolo_datatypes::TextState { live: live(&text.live), updates }.into()
        }
        TypeState::Counter(counter) => TypeState::Counter(CounterState {
            totals: counter.totals.iter().rev().collect(),
            bases: counter.bases.iter().rev().collect(),
            live: live(&counter.live),
        }),
    };
    ItemState::from_parts(context.into_iter().collect(), value)
}

/// Adds a zero tally for `silent` to a counter. Returns `None` for other types.
fn with_zero_tally(state: &ItemState, replica: ReplicaId) -> Option<ItemState> {
    let TypeState::Counter(counter) = state.value() else { return None };
    let mut counter = counter.clone();
    counter.totals.entry(replica);
    counter.bases.entry(replica);
    Some(ItemState::from_parts(state.context().clone(), TypeState::Counter(counter)))
}

fn journal_frame(records: &[(ReplicaId, StreamPosition, Vec<u8>)]) -> Vec<u8> {
    let mut builder = JournalFrameBuilder::default();
    for (replica, before, bytes) in records {
        builder.add(*replica, *before, bytes).unwrap();
    }
    assert_eq!(builder.changes(), records.len());
    builder.finish().unwrap()
}

proptest! {
    #[test]
    fn a_change_and_its_dot_round_trip(change in values::change()) {
        let sealed = seal(change.clone()).unwrap();
        prop_assert_eq!(&sealed.change, &change);
        prop_assert_eq!(change_dot(&sealed.bytes), Ok(change.dot));
        prop_assert_eq!(change_stamp(&sealed.bytes), Ok(change.stamp));
        prop_assert_eq!(decode_change(&sealed.bytes), Ok(change));
    }

    #[test]
    fn a_decoded_change_is_sealed_into_the_bytes_it_came_from(change in values::change()) {
        let sealed = seal(change).unwrap();
        let again = seal(decode_change(&sealed.bytes).unwrap()).unwrap();
        prop_assert_eq!(again, sealed);
    }

    #[test]
    fn a_row_round_trips(state in values::state()) {
        prop_assert_eq!(decode_row(&encode_row(&state).unwrap()), Ok(state));
    }

    #[test]
    fn rows_round_trip_with_a_shared_replica_table(states in vec(values::state(), 1..5)) {
        let mut replicas = RowReplicas::default();
        let rows: Vec<_> = states.iter().map(|state| replicas.encode_row(state).unwrap()).collect();
        let replicas = RowReplicas::decode(&replicas.encode().unwrap()).unwrap();
        for (row, state) in rows.iter().zip(&states) {
            prop_assert_eq!(row_is_contested(row), state.is_contested());
            prop_assert_eq!(&replicas.decode_row(row).unwrap(), state);
            // Files of earlier releases hold rows with inline replicas.
            let row = encode_row(state).unwrap();
            prop_assert_eq!(&replicas.decode_row(&row).unwrap(), state);
        }
    }

    #[test]
    fn the_contested_flag_is_readable_without_decoding(state in values::state()) {
        let row = encode_row(&state).unwrap();
        prop_assert_eq!(row_is_contested(&row), state.is_contested());
        let mut corrupt = row;
        corrupt[1] ^= 1;
        prop_assert!(decode_row(&corrupt).is_err());
    }

    #[test]
    fn equal_states_have_equal_rows_however_they_were_built(state in values::state()) {
        let other = rebuilt(&state);
        prop_assert_eq!(&other, &state);
        prop_assert_eq!(encode_row(&other), encode_row(&state));
    }

    #[test]
    fn different_states_have_different_rows(one in values::state(), two in values::state()) {
        prop_assert_eq!(one == two, encode_row(&one) == encode_row(&two));
    }

    #[test]
    fn a_row_omits_zero_tallies(
        state in values::state(),
        replica in values::replica(),
    ) {
        if let Some(other) = with_zero_tally(&state, replica) {
            prop_assert_eq!(encode_row(&other), encode_row(&state));
        }
    }

    #[test]
    fn versions_are_equal_exactly_when_contexts_are(
        one in values::vector(),
        two in values::vector(),
    ) {
        prop_assert_eq!(one == two, encode_version(&one) == encode_version(&two));
        let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '_';
        prop_assert!(encode_version(&one).unwrap().chars().all(is_plain));
    }

    #[test]
    fn a_frame_round_trips(frame in frames::frame()) {
        let bytes = encode_frame(&frame).unwrap();
        prop_assert_eq!(&frames::framed(&bytes[8..]), &bytes);
        prop_assert_eq!(frames::read(&bytes), Some(Ok(frame)));
    }

    #[test]
    fn a_joined_item_round_trips(item in values::item(), state in values::state()) {
        let bytes = encode_joined_item(&item, &state).unwrap();
        prop_assert_eq!(decode_joined_item(&bytes), Ok(JoinedItem { item, state }));
    }

    #[test]
    fn changes_and_joined_items_keep_their_order(
        first in vec(any::<u8>(), 0..20),
        joined in vec(any::<u8>(), 0..20),
        replica in values::replica(),
    ) {
        let mut builder = JournalFrameBuilder::default();
        builder.add_joined(&joined).unwrap();
        builder.add(replica, StreamPosition::default(), &first).unwrap();
        builder.add_joined(&joined).unwrap();
        prop_assert_eq!((builder.changes(), builder.records()), (1, 3));
        let bytes = builder.finish().unwrap();
        let frame = JournalFrame::decode(&bytes).unwrap();
        let read: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
        let joined = JournalRecord::Joined(&joined);
        prop_assert_eq!(read, [joined, JournalRecord::Change(&first), joined]);
    }

    #[test]
    fn state_transfer_records_round_trip_with_their_stream_starts(
        catalog in vec(any::<u8>(), 0..20),
        request in vec(any::<u8>(), 0..20),
        position in vec(any::<u8>(), 0..20),
        exceptions in vec(any::<u8>(), 0..20),
        (replica, before) in (values::replica(), values::position()),
    ) {
        let mut builder = JournalFrameBuilder::default();
        builder.add_catalog(&catalog).unwrap();
        builder.add_request(&request).unwrap();
        let start = StreamStart { replica, before };
        builder.add_position([start], &position).unwrap();
        builder.add_exceptions(&exceptions).unwrap();
        prop_assert_eq!((builder.changes(), builder.records()), (0, 4));
        let bytes = builder.finish().unwrap();
        let frame = JournalFrame::decode(&bytes).unwrap();
        let read: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
        let written = [
            JournalRecord::Catalog(&catalog),
            JournalRecord::Request(&request),
            JournalRecord::Position(&position),
            JournalRecord::Exceptions(&exceptions),
        ];
        prop_assert_eq!(read, written);
        prop_assert_eq!(frame.starts, [start]);
    }

    #[test]
    fn a_region_position_round_trips(position in values::region_position()) {
        let bytes = encode_position(&position).unwrap();
        prop_assert_eq!(decode_position(&bytes), Ok(position));
    }

    #[test]
    fn exceptions_round_trip(exceptions in values::exceptions()) {
        prop_assert_eq!(decode_exceptions(&encode_exceptions(&exceptions).unwrap()), Ok(exceptions));
    }

    #[test]
    fn a_catalog_round_trips_with_canonical_bytes(
        catalog in values::catalog(),
    ) {
        let bytes = encode_catalog(&catalog).unwrap();
        let mut other = Catalog::default();
        catalog.functions().for_each(|function| other.install(function.clone()));
        let tables: Vec<_> = catalog.iter().cloned().collect();
        for table in tables.into_iter().rev() {
            other.define((*table).clone());
        }
        if let Some(members) = catalog.members() {
            other.update_members((**members).clone());
        }
        if let Some(collected) = catalog.collected() {
            other.collect((**collected).clone());
        }
        other.upgrade(catalog.protocol());
        prop_assert_eq!(encode_catalog(&other), Ok(bytes.clone()));
        prop_assert_eq!(decode_catalog(&bytes), Ok(catalog));
    }

    #[test]
    fn an_alias_is_never_encoded(catalog in values::catalog()) {
        for table in catalog.iter() {
            let renamed = (**table).clone().served_as(TableName::new("alias").unwrap());
            prop_assert_eq!(encode_definition(&renamed), encode_definition(table));
        }
    }

    #[test]
    fn a_batch_round_trips(
        changes in vec(values::change(), 0..8),
        origin in values::replica(),
        level in 1..6,
    ) {
        let changes: Vec<SealedChange> =
            changes.into_iter().map(|change| seal(change).unwrap()).collect();
        let hash_before = RunningHash([7; 16]);
        let bytes = changes.iter().map(|sealed| &*sealed.bytes);
        let frame = BatchFrame::pack(origin, hash_before, bytes, level).unwrap();
        let batch = frame.unpack(1 << 20).unwrap();
        prop_assert_eq!((batch.origin, batch.hash_before), (origin, hash_before));
        prop_assert_eq!(batch.changes, changes);
    }

    #[test]
    fn a_journal_frame_keeps_its_record_order_and_stream_starts(
        records in vec((values::replica(), values::position(), vec(any::<u8>(), 0..40)), 0..8),
    ) {
        let bytes = journal_frame(&records);
        let frame = JournalFrame::decode(&bytes).unwrap();
        let read: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
        let written: Vec<_> = records.iter().map(|(_, _, bytes)| JournalRecord::Change(bytes)).collect();
        prop_assert_eq!(read, written);
        let mut starts: Vec<StreamStart> = Vec::new();
        for (replica, before, _) in &records {
            if starts.iter().all(|start| start.replica != *replica) {
                starts.push(StreamStart { replica: *replica, before: *before });
            }
        }
        prop_assert_eq!(frame.starts, starts);
    }

    #[test]
    fn records_of_unknown_kinds_are_kept_and_skipped(
        first in vec(any::<u8>(), 0..20),
        unknown in vec(any::<u8>(), 0..20),
        kind in 9..=u8::MAX,
        replica in values::replica(),
    ) {
        let mut bytes = journal_frame(&[(replica, StreamPosition::default(), first.clone())]);
        for (kind, record) in [(kind, &unknown), (1, &first)] {
            bytes.push(kind);
            bytes.extend_from_slice(&u32::try_from(record.len()).unwrap().to_le_bytes());
            bytes.extend_from_slice(record);
        }
        let frame = JournalFrame::decode(&bytes).unwrap();
        let read: Vec<_> = frame.records().collect::<Result<_, _>>().unwrap();
        let unknown = JournalRecord::Unknown { kind, bytes: &unknown };
        prop_assert_eq!(read, [JournalRecord::Change(&first), unknown, JournalRecord::Change(&first)]);
    }
}
