//! These tests check how a transfer takes the stream of parts.

use super::*;

/// Returns a transfer of two tables that merges its first part, and has asked for all others.
fn streaming() -> StateTransfer {
    let mut transfer = StateTransfer::new(TransferGoal::default());
    transfer.begin();
    let head = PartContent::StateHead(head(&[1, 2], &[]));
    let outputs = transfer.handle(part(1, &vector(&[]), head.clone(), true)).unwrap();
    assert_eq!(outputs, [merge(head), pull_all(2, None)]);
    transfer
}

fn pull_all(request: u64, after: Option<&str>) -> Output {
    let first = Span { after: after.map(key), ..Span::of(table(1)) };
    pull_spans(request, &[first, Span::of(table(2))])
}

#[test]
fn streamed_parts_need_no_pulls_and_share_merges() {
    let mut transfer = streaming();
    let later = vector(&[("a", 6)]);
    let records = |names: &[u8]| {
        PartContent::Requests(names.iter().map(|name| record(*name, (*name).into())).collect())
    };
    for input in [
        part(2, &vector(&[("a", 5)]), items(&["a"]), false),
        part(3, &later, items(&["b", "c"]), true),
        part(4, &later, PartContent::NoSuchTable, true),
        part(5, &later, records(&[1]), false),
        part(6, &later, records(&[2]), true),
    ] {
        assert_eq!(transfer.handle(input).unwrap(), []);
    }
    let all = Output::Merge { content: items(&["a", "b", "c"]), span: Some(Span::of(table(1))) };
    assert_eq!(transfer.handle(Input::Merged).unwrap(), [persist(&later, false), all]);
    assert_eq!(transfer.handle(Input::Merged).unwrap(), [merge(PartContent::NoSuchTable)]);
    assert_eq!(transfer.handle(Input::Merged).unwrap(), [merge(records(&[1, 2]))]);
    assert_eq!(transfer.handle(Input::Merged).unwrap(), [Output::Adopt(head(&[1, 2], &[]))]);
}

/// The horizon decides which missing items were deleted.
#[test]
fn parts_with_different_horizons_are_merged_apart() {
    let mut transfer = streaming();
    let collected =
        PartContent::Items { table: table(1), horizon: vector(&[("a", 1)]), items: vec![] };
    transfer.handle(part(2, &vector(&[]), items(&["a"]), false)).unwrap();
    transfer.handle(part(3, &vector(&[]), collected, true)).unwrap();
    let span = Some(Span { to: Some(key("a")), ..Span::of(table(1)) });
    let first = Output::Merge { content: items(&["a"]), span };
    assert_eq!(transfer.handle(Input::Merged).unwrap(), [first]);
}

#[test]
fn reading_pauses_while_eight_parts_or_four_mebibytes_wait() {
    let mut transfer = streaming();
    for request in 2..10 {
        assert!(transfer.has_room());
        transfer
            .handle(part(request, &vector(&[]), items(&[&format!("k{request}")]), false))
            .unwrap();
    }
    assert!(!transfer.has_room());
    transfer.handle(Input::Merged).unwrap();
    assert!(transfer.has_room());

    let long_keys: Vec<_> = (0..8_192).map(|nth| format!("l{nth:0511}")).collect();
    let long_keys: Vec<_> = long_keys.iter().map(String::as_str).collect();
    transfer.handle(part(10, &vector(&[]), items(&long_keys), false)).unwrap();
    assert!(!transfer.has_room());
}

#[test]
fn a_stream_that_skips_a_part_is_refused() {
    assert!(streaming().handle(part(3, &vector(&[]), items(&["b"]), true)).is_err());
}

#[test]
fn a_new_connection_pulls_the_first_missing_part_and_streams_the_rest() {
    let mut transfer = streaming();
    transfer.handle(part(2, &vector(&[]), items(&["a"]), false)).unwrap();
    let rest = PartSelector::Items(Span { after: Some(key("a")), ..Span::of(table(1)) });
    assert_eq!(transfer.handle(Input::Disconnected).unwrap(), [pull(4, rest)]);
    let outputs = transfer.handle(part(4, &vector(&[]), items(&["b"]), false)).unwrap();
    assert_eq!(outputs, [pull_all(5, Some("b"))]);
}
