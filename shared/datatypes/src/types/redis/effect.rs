//! A change names no command, and may lose against a concurrent one. So a region names a write by comparing the key
//! before and after it: a hash with a new field has had an `hset`, and a `SET` that has lost has no name.

use tombolo_causality::Dot;

use super::stream::StreamSection;
use super::{BlockKind, Kind, LeafRole, RedisState};
use crate::{DataType, ItemState, Path};

/// The facts of a key beside its value, whether or not it has expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyFacts {
    /// Its kind.
    pub kind: Kind,
    /// Its deadline, in ms since 1970.
    pub deadline: Option<u64>,
}

/// The visible difference between two states of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyEffect {
    /// The key before, if it existed.
    pub before: Option<KeyFacts>,
    /// The key after, if it exists. An evicted key does not, even if it still holds its data.
    pub after: Option<KeyFacts>,
    /// True if an eviction has removed it.
    pub is_evicted: bool,
}

impl DataType {
    /// True if clients can listen to the writes and the expiry of its items.
    pub fn has_events(self) -> bool {
        self == Self::Redis
    }
}

impl KeyFacts {
    fn of(state: &ItemState) -> Option<Self> {
        let key = state.redis().filter(|key| !key.expires_early())?;
        Some(Self { kind: key.kind()?, deadline: key.deadline() })
    }
}

impl KeyEffect {
    /// Compares two states, without a look at their elements.
    pub fn between(before: Option<&ItemState>, after: &ItemState) -> Self {
        Self {
            before: before.and_then(KeyFacts::of),
            after: KeyFacts::of(after),
            is_evicted: after.is_evicted(),
        }
    }

    /// Returns the deadline of the key before.
    pub fn old_deadline(&self) -> Option<u64> {
        self.before?.deadline
    }

    /// Returns the deadline of the key after.
    pub fn new_deadline(&self) -> Option<u64> {
        self.after?.deadline
    }

    /// Returns Redis's names for the writes that lead from one value to the other, each once and sorted. It visits the
    /// elements that the states do not share. A key that is gone has no names.
    pub fn names(before: Option<&ItemState>, after: &ItemState) -> Vec<&'static str> {
        let Some(new) = after.redis() else { return Vec::new() };
        let Some(kind) = new.kind() else { return Vec::new() };
        let absent = RedisState::default();
        let old = before
            .and_then(ItemState::redis)
            .filter(|old| old.kind() == Some(kind) && !old.expires_early());
        let comparison = Comparison { old: old.unwrap_or(&absent), new };
        if kind == Kind::String && comparison.is_set() {
            return vec!["set"];
        }
        let mut names = Vec::new();
        comparison.old.elements.cells.diff(&new.elements.cells, &mut |path| {
            if path.kind() == kind
                && let Some(name) = comparison.name_at(path)
                && !names.contains(&name)
            {
                names.push(name);
            }
        });
        names.sort_unstable();
        names
    }
}

/// Two states of a key of one kind.
struct Comparison<'a> {
    old: &'a RedisState,
    new: &'a RedisState,
}

impl Comparison<'_> {
    /// True if another `SET` has won, even with the same value.
    fn is_set(&self) -> bool {
        self.old.winner().map(|set| set.dot) != self.new.winner().map(|set| set.dot)
    }

    fn name_at(&self, path: &Path) -> Option<&'static str> {
        if let Some(block) = path.block() {
            return self.name_of_block(path, block.kind);
        }
        let (kind, name, _) = path.redis_parts();
        let old = self.old.get(kind, &name);
        let new = self.new.get(kind, &name);
        let is_assigned = self.old.assignment(kind, &name) != self.new.assignment(kind, &name);
        // As in Redis, only a hash reports a write of the same value.
        if old == new && !(kind == Kind::Hash && is_assigned) {
            return None;
        }
        let is_removed = new.is_none();
        let is_fraction = old.iter().chain(&new).any(|value| value.contains(&b'.'));
        Some(match kind {
            Kind::String if is_fraction => "incrbyfloat",
            Kind::String => "incrby",
            Kind::Hash if is_removed => "hdel",
            Kind::Hash if is_assigned => "hset",
            Kind::Hash if is_fraction => "hincrbyfloat",
            Kind::Hash => "hincrby",
            Kind::Set if is_removed => "srem",
            Kind::Set => "sadd",
            Kind::SortedSet if is_removed => "zrem",
            Kind::SortedSet if is_assigned => "zadd",
            Kind::SortedSet => "zincr",
            Kind::List if is_removed => self.new.by_place(kind, &name, ["lpop", "lrem", "rpop"]),
            Kind::List if old.is_some() => "lset",
            Kind::List => self.old.by_place(kind, &name, ["lpush", "linsert", "rpush"]),
            Kind::Stream if old.is_some() && !is_removed => return None,
            Kind::Stream => return self.name_in_stream(&name, is_removed),
        })
    }

    fn name_of_block(&self, path: &Path, kind: BlockKind) -> Option<&'static str> {
        let writes = |key: &RedisState| {
            let leaves = key.elements.leaves(path.stem());
            leaves.values.map(|cell| cell.iter().map(|write| write.dot).collect::<Vec<_>>())
        };
        let name = match kind {
            BlockKind::Bits => "setbit",
            BlockKind::Registers => "pfadd",
        };
        (writes(self.old) != writes(self.new)).then_some(name)
    }

    /// Names the addition or the removal of a stream's element. Consumers and pending entries have no events.
    fn name_in_stream(&self, name: &[u8], is_removed: bool) -> Option<&'static str> {
        if StreamSection::GROUPS.contains(name) {
            return Some(if is_removed { "xgroup-destroy" } else { "xgroup-create" });
        }
        let event = if is_removed {
            self.new.by_place(Kind::Stream, name, ["xtrim", "xdel", "xdel"])
        } else {
            "xadd"
        };
        StreamSection::ENTRIES.contains(name).then_some(event)
    }
}

impl RedisState {
    /// Returns the write that has given an element its value, apart from increments.
    fn assignment(&self, kind: Kind, name: &[u8]) -> Option<Dot> {
        let leaves = self.elements.leaves(Path::redis(kind, name, LeafRole::Values).stem());
        Some(leaves.values?.latest()?.dot)
    }

    /// Picks a name by the place of `position` among the elements. Without any, that is the back.
    fn by_place(
        &self,
        kind: Kind,
        position: &[u8],
        [front, inside, back]: [&'static str; 3],
    ) -> &'static str {
        let elements = || self.elements.index.range(self.elements.ranks(kind));
        if elements().next_back().is_none_or(|(last, ())| *last.name < *position) {
            back
        } else if elements().next().is_some_and(|(first, ())| *position < *first.name) {
            front
        } else {
            inside
        }
    }
}
