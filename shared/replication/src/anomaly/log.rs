//! A region keeps its last anomalies: one for each request and item, however many attempts it finds.
//!
//! A replay of the journal finds anomalies again. Adding one that the log has changes nothing.

use std::collections::VecDeque;

use super::{Anomaly, AnomalyKind};
use crate::Catalog;

/// The last anomalies of a region, oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AnomalyLog(VecDeque<Anomaly>);

impl AnomalyLog {
    /// The most anomalies that a region keeps.
    pub const ANOMALIES_MAX: usize = 1_000;

    /// The most bytes that their amounts and text edits take. A double that no longer fits stays without them.
    pub const ADDITION_BYTES_MAX: usize = 1 << 20;

    /// Adds an anomaly, or further attempts to a known one. That one then becomes the newest.
    pub fn add(&mut self, mut found: Anomaly) {
        if let Some(at) = self.0.iter().position(|known| is_same(known, &found)) {
            let AnomalyKind::Double(known) = &mut self.0[at].kind else { return };
            let count = known.attempts().len();
            known.extend(found.double().into_iter().flat_map(|it| it.attempts().to_vec()));
            if known.attempts().len() == count {
                return;
            }
            found.kind = AnomalyKind::Double(known.clone());
            self.0.remove(at);
        }
        if self.0.len() == Self::ANOMALIES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(found);
    }

    /// Drops void attempts, the anomalies of dropped tables, and the additions for which there is no room.
    pub fn prune(&mut self, catalog: &Catalog) {
        self.0.retain_mut(|anomaly| stands(anomaly, catalog));
        let mut room = Self::ADDITION_BYTES_MAX;
        for anomaly in self.0.iter_mut().rev() {
            let AnomalyKind::Double(double) = &mut anomaly.kind else { continue };
            match room.checked_sub(double.addition_bytes()) {
                Some(left) => room = left,
                None => double.forget_additions(),
            }
        }
    }

    /// Returns the anomalies that stand under `catalog`, oldest first.
    pub fn current(&self, catalog: &Catalog) -> Vec<Anomaly> {
        let mut anomalies = Vec::from(self.0.clone());
        anomalies.retain_mut(|anomaly| stands(anomaly, catalog));
        anomalies
    }

    /// Returns all anomalies, oldest first.
    pub fn anomalies(&self) -> impl Iterator<Item = &Anomaly> {
        self.0.iter()
    }
}

fn is_same(one: &Anomaly, other: &Anomaly) -> bool {
    one.item == other.item
        && match one.double().zip(other.double()) {
            Some((one, other)) => one.overlaps(other),
            None => one.kind == other.kind,
        }
}

/// Drops the void attempts of `anomaly`. Returns true if it is still one.
fn stands(anomaly: &mut Anomaly, catalog: &Catalog) -> bool {
    let Some(table) = catalog.by_id(&anomaly.item.table) else { return false };
    let AnomalyKind::Double(double) = &mut anomaly.kind else { return true };
    double.drop_void(catalog, table);
    double.has_surplus()
}
