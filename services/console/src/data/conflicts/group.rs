//! One cause often leaves many similar conflicts, so the inbox shows them together.
//!
//! A group has one table, one field and one pair of regions. It holds only conflicts of the fetched page.

use super::action::SettlementKind;
use crate::context::Context;
use crate::data::model::{Conflict, ConflictExt};
use crate::url::encode;

/// The conflicts of one card.
pub(super) struct ConflictGroup {
    /// The id of the card. It stays while conflicts come and go.
    pub(super) id: String,
    pub(super) table: String,
    /// The field as a page shows it. It is empty for whole items, and for the elements of a set.
    pub(super) field: String,
    pub(super) resolver: String,
    pub(super) kept_in: String,
    pub(super) lost_in: String,
    pub(super) conflicts: Vec<Conflict>,
}

impl ConflictGroup {
    /// Groups `conflicts`. The groups and their rows keep the order of the list.
    pub(super) fn all(conflicts: Vec<Conflict>) -> Vec<Self> {
        let mut groups = Vec::<Self>::new();
        for conflict in conflicts {
            let own = Self::of(conflict);
            match groups.iter_mut().find(|group| group.id == own.id) {
                Some(group) => group.conflicts.extend(own.conflicts),
                None => groups.push(own),
            }
        }
        groups
    }

    fn of(conflict: Conflict) -> Self {
        let is_element = conflict.element().is_some();
        let path = if is_element { "" } else { &conflict.path };
        let parts = [&conflict.table, path, &conflict.kept.region, &conflict.lost.region];
        Self {
            id: format!("group:{}", parts.map(encode).join(":")),
            table: conflict.table.clone(),
            field: if is_element { String::new() } else { conflict.shown_path() },
            resolver: conflict.resolver.clone(),
            kept_in: conflict.kept.region.clone(),
            lost_in: conflict.lost.region.clone(),
            conflicts: vec![conflict],
        }
    }

    /// The conflicts that the viewer may settle here.
    pub(super) fn selectable(&self, cx: &Context) -> Vec<&Conflict> {
        let may_settle = |it: &&Conflict| cx.is_writable() && cx.may_write(&it.table, &it.key);
        self.conflicts.iter().filter(may_settle).collect()
    }

    /// The actions that can succeed on all its conflicts.
    pub(super) fn actions(&self) -> Vec<SettlementKind> {
        let suits_all =
            |kind: &SettlementKind| self.conflicts.iter().all(|it| kind.obstacle(it).is_none());
        SettlementKind::ALL.into_iter().filter(suits_all).collect()
    }
}
