//! The final checks compare healed regions with the oracle.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_replication::{Catalog, ItemKey};
use tombolo_resolvers::{Resolver, ResolverKind, VisibleItem};
use tombolo_storage::{StorageError, View};

use super::World;
use crate::api::texts;
use crate::coverage::PathKind;
use crate::invariant::{Invariant, Violation};
use crate::oracle::ModelItem;
use crate::region::SimulatedRegion;

/// A violation with a dump of the affected item.
type ItemViolation = (Violation, String);

impl World {
    /// Checks that all regions match the oracle, that digests agree, and that no refused request applied.
    pub(super) fn check_all(&mut self) {
        let members = Arc::clone(self.env.oracle.members());
        let mut digests = Vec::new();
        let mut catalogs = Vec::new();
        let mut violations = Vec::new();
        (0..self.regions.len()).for_each(|region| self.follow(region));
        for region in &self.regions {
            // A region in a state transfer has items without their causes, and serves no reads.
            let Some(view) = region.view().filter(|_| region.is_serving()) else { continue };
            let followed = region
                .nodes
                .as_ref()
                .and_then(|it| Some(it.follower.as_ref()?.views().load_full()));
            for view in [view].into_iter().chain(followed) {
                catalogs.push(Arc::clone(view.catalog()));
                match view.digest(None) {
                    Ok(digest) if members.contains(region.name) => digests.push(digest),
                    Ok(_) => {}
                    Err(error) => violations.push(unreadable(&error)),
                }
                if !self.env.oracle.has_partial_streams {
                    violations.extend(self.check_items(region.name, &view));
                }
            }
        }
        if digests.windows(2).any(|pair| pair[0] != pair[1]) {
            let detail = format!("equal version vectors have different digests: {digests:?}");
            violations.push((Invariant::I2.violated(detail), String::new()));
        }
        violations.extend(check_declarations(&catalogs));
        for (client, number) in &self.refused {
            if self.env.oracle.was_done(*client, *number) {
                let detail = format!("request {number} of client {client} was refused but applied");
                violations.push((Invariant::I10.violated(detail), String::new()));
            }
        }
        for (violation, dump) in violations {
            self.env.log(|| dump);
            self.env.violations.push(violation);
        }
    }

    fn check_items(&self, name: RegionId, view: &View) -> Vec<ItemViolation> {
        let items = self.env.oracle.items();
        let check = |(key, item, kind): (_, _, ResolverKind)| {
            // A removed region never gets a later cut.
            let before_cuts = self.env.oracle.before_cuts(key, view.vector());
            check_item(name, view, (key, before_cuts.as_ref().unwrap_or(item), kind.resolver()))
        };
        items.flat_map(check).collect()
    }

    /// Records coverage if any member keeps a conflict.
    pub(super) fn count_conflicts(&mut self) {
        let is_kept = self.env.oracle.items().any(|(key, _, kind)| {
            let mut views = self.members().filter_map(SimulatedRegion::view);
            views.any(|view| {
                let state = view.get(key).ok().flatten();
                state.is_some_and(|state| !kind.resolver().all_conflicts(&state).is_empty())
            })
        });
        if is_kept {
            self.env.record_path(PathKind::ConflictKept);
        }
    }
}

/// Checks that regions with the same version of a table agree on its declared home, however they got that version.
fn check_declarations(catalogs: &[Arc<Catalog>]) -> Option<ItemViolation> {
    let tables = catalogs.iter().flat_map(|catalog| catalog.iter());
    let mut pairs = tables.flat_map(|ours| {
        catalogs.iter().filter_map(move |other| Some((ours, other.by_id(&ours.id)?)))
    });
    // A disk that was put back may reuse a version, so the reigns must match too.
    let (ours, theirs) = pairs.find(|(ours, theirs)| {
        ours.altered == theirs.altered
            && ours.reign == theirs.reign
            && ours.declaration != theirs.declaration
    })?;
    let detail = format!(
        "{} is declared as {:?} and as {:?}",
        ours.name, ours.declaration, theirs.declaration
    );
    Some((Invariant::I2.violated(detail), String::new()))
}

fn unreadable(error: &StorageError) -> ItemViolation {
    (Invariant::Alive.violated(error.to_string()), String::new())
}

fn check_item(
    name: RegionId,
    view: &View,
    (key, item, resolver): (&ItemKey, &ModelItem, &dyn Resolver),
) -> Vec<ItemViolation> {
    let state = match view.get(key) {
        Ok(state) => state,
        Err(error) => return vec![unreadable(&error)],
    };
    let mut violations = Vec::new();
    let dump = || format!("{name} holds {state:#?}; the writes were {item:#?}");
    let shown = texts(&state.as_ref().map_or(VisibleItem::Absent, |state| resolver.visible(state)));
    let expected = item.visible(view.vector());
    if shown != expected {
        let invariant = if expected.is_empty() { Invariant::I4 } else { Invariant::I1 };
        let detail = format!("{name} shows {shown:?} for {key:?}, expected {expected:?}");
        violations.push((invariant.violated(detail), dump()));
    }
    let lost = state.as_ref().map(|state| resolver.all_conflicts(state)).unwrap_or_default();
    let lost: BTreeSet<_> = lost
        .into_iter()
        .map(|lost| (lost.element.cloned(), lost.lost.written.dot, lost.outcome))
        .collect_few();
    let expected = item.records(view.vector());
    if lost != expected {
        let detail =
            format!("{name} has the conflicts {lost:?} for {key:?}, expected {expected:?}");
        violations.push((Invariant::I1.violated(detail), dump()));
    }
    violations
}
