//! The final checks compare healed regions with the oracle.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::ItemKey;
use tombolo_resolvers::{Resolver, Shown};
use tombolo_storage::{StorageError, View};

use super::World;
use crate::answering::texts;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::region::Region;
use crate::truth::Item;

/// A violation with a dump of the affected item.
type Found = (Violation, String);

impl World {
    /// Checks that all regions match the oracle, that digests agree, and that no refused request applied.
    pub(super) fn check_all(&mut self) {
        let members = Arc::clone(self.around.truth.members());
        let mut digests = Vec::new();
        let mut broken = Vec::new();
        for region in &self.regions {
            // A region in a state transfer has items without their causes, and serves no reads.
            let Some(view) = region.view().filter(|_| region.answers()) else { continue };
            match view.digest(None) {
                Ok(digest) if members.contains(region.name) => digests.push(digest),
                Ok(_) => {}
                Err(error) => broken.push(unreadable(&error)),
            }
            if !self.around.truth.is_in_parts {
                broken.extend(self.check_items(region.name, &view));
            }
        }
        if digests.windows(2).any(|pair| pair[0] != pair[1]) {
            let detail = format!("equal vectors, digests {digests:?}");
            broken.push((Invariant::I2.broken(detail), String::new()));
        }
        for (client, number) in &self.refused {
            if self.around.truth.was_done(*client, *number) {
                let detail = format!("request {number} of client {client} was refused, and done");
                broken.push((Invariant::I10.broken(detail), String::new()));
            }
        }
        for (violation, told) in broken {
            self.around.tell(|| told);
            self.around.violations.push(violation);
        }
    }

    fn check_items(&self, name: RegionId, view: &View) -> Vec<Found> {
        let items = self.around.truth.items();
        items
            .flat_map(|(key, item, kind)| check_item(name, view, (key, item, kind.resolver())))
            .collect()
    }

    /// Records coverage if any member keeps a conflict.
    pub(super) fn count_conflicts(&mut self) {
        let is_kept = self.around.truth.items().any(|(key, _, kind)| {
            let mut views = self.members().filter_map(Region::view);
            views.any(|view| {
                let state = view.get(key).ok().flatten();
                state.is_some_and(|state| !kind.resolver().records(&state).is_empty())
            })
        });
        if is_kept {
            self.around.path(PathKind::ConflictKept);
        }
    }
}

fn unreadable(error: &StorageError) -> Found {
    (Invariant::Alive.broken(error.to_string()), String::new())
}

fn check_item(
    name: RegionId,
    view: &View,
    (key, item, resolver): (&ItemKey, &Item, &dyn Resolver),
) -> Vec<Found> {
    let state = match view.get(key) {
        Ok(state) => state,
        Err(error) => return vec![unreadable(&error)],
    };
    let mut broken = Vec::new();
    let told = || format!("{name} holds {state:#?}; what was done: {item:#?}");
    let shown = texts(&state.as_ref().map_or(Shown::Nothing, |state| resolver.shown(state)));
    let expected = item.shown(view.vector());
    if shown != expected {
        let invariant = if expected.is_empty() { Invariant::I4 } else { Invariant::I1 };
        let detail = format!("{name} shows {shown:?} of {key:?}, not {expected:?}");
        broken.push((invariant.broken(detail), told()));
    }
    let lost = state.as_ref().map(|state| resolver.records(state)).unwrap_or_default();
    let lost: BTreeSet<_> = lost
        .into_iter()
        .map(|lost| (lost.element.cloned(), lost.lost.written.dot, lost.outcome))
        .collect();
    let expected = item.records(view.vector());
    if lost != expected {
        let detail = format!("{name} keeps {lost:?} of {key:?}, not {expected:?}");
        broken.push((Invariant::I1.broken(detail), told()));
    }
    broken
}
