//! These tests check how much one change of Redis commands holds.

use tombolo_datatypes::ItemLimits;
use tombolo_datatypes::redis::{Draft, Kind};

use super::*;

fn upgrade(leader: &mut Leader, protocol: u8) {
    let mut catalog = Catalog::clone(leader.catalog());
    catalog.upgrade(protocol);
    leader.applier.replace_catalog(Arc::new(catalog));
}

/// A change holds 1 MiB under these limits.
fn small_leader() -> (Leader, TableId) {
    let limits = ItemLimits {
        value_bytes_max: 64 << 10,
        item_bytes_max: 400 << 10,
        change_bytes_max: 1 << 20,
        ..ItemLimits::default()
    };
    let mut leader = leader("a").with_limits(limits);
    let table = TableId(define(&mut leader, "t", DataType::Redis).dot);
    (leader, table)
}

fn drafted(state: Option<&Arc<ItemState>>, edit: impl FnOnce(&mut Draft)) -> Operation {
    let mut draft = Draft::new(state.cloned(), 0);
    edit(&mut draft);
    draft.into_operation().unwrap()
}

/// Writes a hash, whose first field is a counter if it `counts`.
fn hash(leader: &mut Leader, table: TableId, fields: usize, counts: bool) -> Arc<ItemState> {
    let fill = drafted(None, |draft| {
        for field in 0..fields {
            draft.insert(Kind::Hash, format!("{field:020}").as_bytes().into(), [].into());
        }
        if counts {
            draft.increment(Kind::Hash, [].into(), b"1".as_slice().into());
        }
    });
    Arc::clone(&leader.decide(1, command(table, "k", fill), &[None]).unwrap().items[0].state)
}

/// Deletes `count` keys with this state, and returns true if the change names their versions.
fn clears(
    leader: &mut Leader,
    table: TableId,
    state: &Arc<ItemState>,
    count: usize,
) -> Result<bool, WriteRefusal> {
    let deletion = drafted(Some(state), Draft::clear);
    let items = (0..count).map(|nth| command(table, &format!("{nth:05}"), deletion.clone()));
    let command = WriteCommand { items: items.collect(), ..WriteCommand::default() };
    let decided = leader.decide(1, command, &vec![Some(&**state); count])?;
    Ok(decided.change.deltas().iter().all(|item| item.delta.clears_leaves()))
}

#[test]
fn deletions_name_versions_only_if_their_lists_do_not_fit() {
    let (mut leader, table) = small_leader();
    let plain = hash(&mut leader, table, 100, false);
    assert_eq!(clears(&mut leader, table, &plain, 10), Ok(false));
    assert_eq!(clears(&mut leader, table, &plain, 500), Ok(true));

    let counted = hash(&mut leader, table, 100, true);
    assert!(matches!(
        clears(&mut leader, table, &counted, 500),
        Err(WriteRefusal::Operation(OperationError::TooLarge { .. }))
    ));
    let large = hash(&mut leader, table, 5_000, true);
    assert_eq!(clears(&mut leader, table, &large, 2), Ok(false));
    assert_eq!(clears(&mut leader, table, &large, 8), Ok(true));
}

#[test]
fn long_strings_elements_and_bitmaps_wait_for_protocol_6() {
    let (leader, table) = small_leader();
    let mut leader = leader.with_limits(ItemLimits::default());
    let writes = |bytes: usize| {
        [
            drafted(None, |draft| draft.set(vec![0; bytes].into(), None)),
            drafted(None, |draft| drop(draft.insert(Kind::Hash, [].into(), vec![0; bytes].into()))),
            drafted(None, |draft| assert!(!draft.set_bit(8 * bytes - 1, true))),
        ]
    };
    let missing = |leader: &mut Leader, bytes| {
        writes(bytes).map(|write| {
            let refusal = leader.decide(1, command(table, "k", write), &[None]).err();
            refusal.map(|refusal| refusal.missing_protocol())
        })
    };
    assert_eq!(missing(&mut leader, 1 << 20), [None; 3]);
    assert_eq!(missing(&mut leader, (1 << 20) + 1), [Some(Some(6)); 3]);
    upgrade(&mut leader, 6);
    assert_eq!(missing(&mut leader, 5 << 20), [None; 3]);
}
