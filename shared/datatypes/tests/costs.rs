//! An item's memory is counted truly and is limited, and an operation costs what it touches.
//!
//! The tests count allocations, never time.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

#[path = "costs/building.rs"]
mod building;
#[path = "costs/documents.rs"]
mod documents;
#[path = "costs/footprint.rs"]
mod footprint;
#[path = "costs/parts.rs"]
mod parts;
#[path = "costs/tombstones.rs"]
mod tombstones;

use core::ops::Range;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_datatypes::{
    Basis, DataType, Delta, Element, Fields, ItemLimits, ItemState, JsonText, Operation,
    OperationError, Presence,
};

/// An item with one writer.
#[derive(Clone)]
struct Item {
    state: ItemState,
    limits: ItemLimits,
    wins: Presence,
    horizon: VersionVector,
}

fn author() -> ReplicaId {
    ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1))
}

fn fields() -> Fields {
    Fields::parse(r#"{"/tags":{"type":"set"}}"#).unwrap()
}

fn put(text: &str) -> Operation {
    Operation::Put(JsonText::from_checked(text))
}

fn patch(text: &str) -> Operation {
    Operation::Patch(JsonText::from_checked(text))
}

/// Returns the quoted `ids`, each followed by `suffix`, with commas between them.
fn list(ids: Range<usize>, suffix: &str) -> String {
    ids.map(|id| format!("\"{id:036}\"{suffix}")).collect::<Vec<_>>().join(",")
}

impl Item {
    fn new(data_type: DataType) -> Self {
        let state = ItemState::new(data_type);
        Self {
            state,
            limits: ItemLimits::default(),
            wins: Presence::Added,
            horizon: VersionVector::new(),
        }
    }

    fn write(&mut self, operation: Operation) -> Result<Delta, OperationError> {
        let basis = Basis {
            ctx: self.state.root().winning_dots(self.wins),
            is_visible: self.state.visible(self.wins).is_some(),
            generation: None,
            wins: self.wins,
            version: None,
            fields: fields(),
            is_claim: self.state.data_type().has_floor(),
        };
        let mut delta = self.state.operate(author(), operation, basis, &self.limits)?;
        self.state.clean_up(&mut delta);
        self.state.limit_growth(author(), &mut delta, self.wins, &self.horizon, &self.limits)?;
        let seq = self.state.context().get(&author()) + 1;
        self.state.apply(Dot::new(author(), seq), HybridTimestamp::new(seq, 0), &delta);
        Ok(delta)
    }

    fn edit(&mut self, edit: impl FnOnce(&mut Draft)) -> Result<Delta, OperationError> {
        let mut draft = Draft::new(Some(Arc::new(self.state.clone())), 0);
        edit(&mut draft);
        self.write(draft.into_operation().unwrap())
    }

    /// Adds or removes elements, nested fields or counters, whose removal leaves tombstones.
    fn change(&mut self, ids: Range<usize>, to: Presence) -> Result<Delta, OperationError> {
        let adds = to == Presence::Added;
        match self.state.data_type() {
            DataType::Set => {
                let elements = ids.map(|id| Element::from_checked(&format!("\"{id:036}\"")));
                let (added, removed) = elements.partition(|_| adds);
                self.write(Operation::Elements { added, removed })
            }
            DataType::Document => {
                let members = list(ids.clone(), if adds { ":1" } else { ":null" });
                let operation = if adds { "add" } else { "remove" };
                let tags = list(ids, "");
                self.write(patch(&format!(r#"{{"merge":{{"a":{{{members}}}}}}}"#)))?;
                self.write(patch(&format!(r#"{{"{operation}":{{"/tags":[{tags}]}}}}"#)))
            }
            _ => self.edit(|draft| {
                for name in ids.map(|id| format!("{id:036}").into_bytes().into()) {
                    if adds {
                        draft.increment(Kind::Hash, name, b"1"[..].into());
                    } else {
                        draft.remove(&name);
                    }
                }
            }),
        }
    }

    /// Returns an item that holds the ids 0 and 1, after `count` others have come and gone.
    fn churned(data_type: DataType, count: usize) -> Self {
        let mut item = Self::new(data_type);
        item.change(0..2 + count, Presence::Added).unwrap();
        item.change(2..2 + count, Presence::Removed).unwrap();
        item
    }
}

const COLLECTIONS: [DataType; 3] = [DataType::Set, DataType::Document, DataType::Redis];
