//! Two regions' maps of a million cells may differ in three cells, or in all.
//!
//! A join or a repair visits the differing cells one by one, and rewrites only those that change. The others stay
//! shared with the earlier state, so they take no further memory and are not stored again.

use core::cmp::Ordering;

use tombolo_causality::VersionVector;

use crate::{CellMap, Content, Live, Path};

impl<T: Content> CellMap<T> {
    /// Joins another state's cells.
    pub(crate) fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        if self.is_empty() && seen.is_empty() {
            self.clone_from(other);
        } else {
            let empty = Live::default();
            for (path, ours, theirs) in self.clone().differences(other, &empty) {
                let mut joined = ours.clone();
                joined.join(seen, theirs, other_seen);
                if joined != *ours {
                    // The result is mostly their cell, which it then shares.
                    self.replace(path, joined, other.find(path));
                }
            }
        }
        self.refresh_latest_stamp();
    }

    /// Lets `change` rewrite both versions of each cell in which two maps differ, until it fails.
    pub(crate) fn update_differences<E>(
        &mut self,
        other: &mut Self,
        change: impl Fn(&mut Live<T>, &mut Live<T>) -> Result<(), E>,
    ) -> Result<(), E> {
        let empty = Live::default();
        for (path, ours, theirs) in self.clone().differences(&other.clone(), &empty) {
            let mut our_next = ours.clone();
            let mut their_next = theirs.clone();
            change(&mut our_next, &mut their_next)?;
            self.put_changed(path, ours, our_next);
            other.put_changed(path, theirs, their_next);
        }
        self.refresh_latest_stamp();
        other.refresh_latest_stamp();
        Ok(())
    }

    fn put_changed(&mut self, path: &Path, before: &Live<T>, after: Live<T>) {
        if after != *before {
            self.put(path, after);
        }
    }

    /// Iterates over the paths at which the two maps differ, with our cell and theirs. A missing cell is `empty`.
    fn differences<'a>(
        &'a self,
        other: &'a Self,
        empty: &'a Live<T>,
    ) -> impl Iterator<Item = (&'a Path, &'a Live<T>, &'a Live<T>)> {
        let mut ours = self.iter().peekable();
        let mut theirs = other.iter().peekable();
        let pairs = core::iter::from_fn(move || {
            let order = match (ours.peek(), theirs.peek()) {
                (Some((path, _)), Some((other, _))) => path.cmp(other),
                (Some(_), None) => Ordering::Less,
                (None, _) => Ordering::Greater,
            };
            let our = ours.next_if(|_| order.is_le());
            let their = theirs.next_if(|_| order.is_ge());
            let (path, _) = our.or(their)?;
            Some((path, our.map_or(empty, |(_, cell)| cell), their.map_or(empty, |(_, cell)| cell)))
        });
        pairs.filter(|(_, ours, theirs)| ours != theirs)
    }
}
