//! These commands build the histories of a Redis key. Its index and its drafts show what its cells hold.

#[path = "redis/blocks.rs"]
mod blocks;
#[path = "redis/clearing.rs"]
mod clearing;
#[path = "redis/concurrent.rs"]
mod concurrent;
#[path = "redis/eviction.rs"]
mod eviction;
#[path = "redis/model.rs"]
mod model;
#[path = "redis/streams.rs"]
mod streams;

use std::sync::Arc;

use proptest::prelude::*;
use tombolo_datatypes::redis::{
    Draft, Kind, Register, add_decimals, position_between, score_bytes, score_of,
};
use tombolo_datatypes::{Crdt, DataType, ItemState, Operation, Outcome, RedisState};
use tombolo_resolvers::ResolverKind;

use crate::forgetting::deliver;
use crate::history::{Region, all_changes, run_with_gc, steps_with_gc};

/// `#` stands for a digit. The first three write a string, and the next five a hash.
const SCRIPTS: [&str; 27] = [
    "SET #",
    "INCR #",
    "SET 0; INCR #",
    "HSET f #",
    "HINCR f #",
    "HDEL f",
    "HINCR g #",
    "DEL; HINCR f #",
    "SET x; EXPIRE #",
    "HSET f x; HSET g #",
    "EXPIRE #",
    "PERSIST",
    "ZINCR m 0.#",
    "ZADD m 0.#; ZINCR n 1",
    "SADD #; SREM 3",
    "LPOP; RPUSH #; RPUSH a",
    "KEEP 1",
    "HSET e #; HSET h #",
    "KEEP 1; HINCR g #; KEEP 2",
    "HINCR f #; KEEP 1; HSET g #",
    "XADD #",
    "XADD #; XADD a; XTRIM 2",
    "XDEL 1; XTRIM 3; XADD #; XTRIM 3",
    "FLIP #",
    "PFADD #",
    "DEL; FLIP #; FLIP 102#",
    "REWRITE; FLIP #",
];

fn script(choice: u8) -> String {
    SCRIPTS[usize::from(choice / 8) % SCRIPTS.len()].replace('#', &(choice % 8).to_string())
}

pub(crate) fn operation(region: &Region, choice: u8) -> Operation {
    if choice >= 128 && choice % 16 == 7 {
        return Operation::eviction();
    }
    drafted(region, &script(choice)).into_operation().unwrap_or(Operation::Check)
}

fn open(state: &ItemState, now_ms: u64) -> Draft {
    Draft::new(Some(Arc::new(state.clone())), now_ms)
}

fn drafted(region: &Region, script: &str) -> Draft {
    let mut draft = open(&region.state, region.wall_ms);
    for command in script.split("; ") {
        execute(region, &mut draft, command);
    }
    draft
}

/// Skips a command that does not fit the key.
fn execute(region: &Region, draft: &mut Draft, command: &str) -> Option<()> {
    let words: Vec<_> = command.split(' ').collect();
    let last = *words.last()?;
    let shown = draft.kind();
    let name: Arc<[u8]> = if words.len() == 3 { words[1] } else { "" }.as_bytes().into();
    let value: Arc<[u8]> = last.as_bytes().into();
    let of = |kind| shown.is_none_or(|it| it == kind).then_some(kind);
    let old = || draft.get(&name);
    let sum = || add_decimals(old().as_deref().unwrap_or(b"0"), &value);
    match words[0] {
        "SET" => draft.set(value, None),
        "DEL" => drop(draft.delete()),
        "EXPIRE" => draft.set_deadline(Some(region.wall_ms + last.parse::<u64>().unwrap())),
        "PERSIST" => draft.set_deadline(None),
        "INCR" => draft.increment(of(Kind::String)?, name.clone(), sum()?),
        "HINCR" => draft.increment(of(Kind::Hash)?, name.clone(), sum()?),
        "ZINCR" => {
            let score = old().as_deref().map_or(0.0, score_of) + last.parse::<f64>().unwrap();
            draft.increment(of(Kind::SortedSet)?, name, score_bytes(score));
        }
        "HSET" => drop(draft.insert(of(Kind::Hash)?, name, value)),
        "ZADD" => {
            drop(draft.insert(of(Kind::SortedSet)?, name, score_bytes(last.parse().unwrap())));
        }
        "SADD" => drop(draft.insert(of(Kind::Set)?, value, [].into())),
        "HDEL" => drop(of(Kind::Hash).map(|_| draft.remove(&value))),
        "SREM" => drop(of(Kind::Set).map(|_| draft.remove(&value))),
        "RPUSH" => {
            let kind = of(Kind::List)?;
            let tag = region.replica.region.as_str().as_bytes()[0];
            let end = draft.range(0..usize::MAX).next_back().map(|it| &*it.name);
            let position = position_between(end, None, 2 * u64::from(tag));
            draft.insert(kind, position, value);
        }
        "REWRITE" => draft.set(of(Kind::String).and(old())?, None),
        "FLIP" => {
            of(Kind::String)?;
            let offset = last.parse().unwrap();
            let bit = bit_of(draft, offset);
            assert_eq!(draft.set_bit(offset, !bit), bit);
            assert_ne!(bit_of(draft, offset), bit);
        }
        "PFADD" => {
            of(Kind::String)?;
            let registers = elements_of(last).map(|element| Register::of(element.as_bytes()));
            draft.raise_registers(&registers).ok()?;
        }
        "KEEP" => {
            shown.filter(|kind| *kind != Kind::String)?;
            draft.retain(core::slice::from_ref(&(0..last.parse().unwrap())));
        }
        "LPOP" => {
            of(Kind::List)?;
            let first = draft.range(0..1).next()?.name.clone();
            draft.remove(&first);
        }
        "XADD" | "XDEL" | "XTRIM" => {
            of(Kind::Stream)?;
            streams::execute(region, draft, words[0], last);
        }
        other => unreachable!("{other}"),
    }
    Some(())
}

fn bit_of(draft: &Draft, offset: usize) -> bool {
    let byte = offset / 8;
    draft.string_parts().read(byte..byte + 1)[0] & (0x80 >> (offset % 8)) != 0
}

/// Returns the elements that `PFADD` adds for a word. They are enough for two words to share a block.
fn elements_of(word: &str) -> [String; 8] {
    core::array::from_fn(|nth| format!("{word}:{nth}"))
}

/// Describes all that commands can read.
fn described(mut draft: Draft) -> String {
    let mut elements = Vec::new();
    if draft.kind() != Some(Kind::String) {
        elements.extend(draft.range(0..usize::MAX).cloned());
        assert_eq!([elements.len(), draft.rank(&|_| true)], [draft.len(); 2]);
    }
    for element in &elements {
        assert_eq!(draft.get(&element.name).as_ref(), Some(&element.value));
    }
    format!("{:?}", (draft.kind(), draft.deadline(), draft.get(b""), elements))
}

proptest! {
    #[test]
    fn the_index_and_the_count_of_conflicts_follow_the_cells(steps in steps_with_gc()) {
        let (regions, horizons) = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps);
        let all = deliver((DataType::Redis, ResolverKind::Merge), &all_changes(&regions), &horizons, &[2]);
        let resolver = ResolverKind::Merge.resolver();
        for state in regions.iter().flat_map(|region| &region.snapshots).chain([&all]) {
            let (root, leaves) = state.redis().unwrap().cells();
            let rebuilt = RedisState::from_parts(root.clone(), leaves.unwrap().clone());
            let rebuilt = ItemState::from_parts(state.context().clone(), rebuilt.into());
            prop_assert_eq!(state, &rebuilt);
            prop_assert_eq!(described(open(state, 0)), described(open(&rebuilt, 0)));
            prop_assert_eq!(open(state, 0).kind().is_some(), resolver.visible(state).exists());
            let open = resolver.all_conflicts(state).into_iter().filter(|it| it.outcome == Outcome::Open);
            prop_assert_eq!(resolver.conflict_count(state), open.count());
        }
    }

    #[test]
    fn a_draft_shows_what_its_change_leaves(steps in steps_with_gc(), choices in any::<[[u8; 2]; 3]>()) {
        let mut regions = run_with_gc(DataType::Redis, ResolverKind::Merge, &steps).0;
        let changes = all_changes(&regions);
        for (region, choices) in regions.iter_mut().zip(choices) {
            region.pull(&changes);
            for script in [choices.map(script).join("; "), script(choices[0])] {
                let draft = drafted(region, &script);
                if let Some(operation) = draft.clone().into_operation() {
                    region.operate(operation, false).unwrap();
                    prop_assert_eq!(described(draft), described(open(&region.state, 0)), "{}", script);
                }
            }
        }
    }
}
