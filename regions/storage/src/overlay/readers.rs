//! This module tracks the superseded views that readers still hold.

use std::sync::{Arc, Weak};

use crate::View;

/// The superseded views still in use, with their commits. The number of readers bounds the list.
#[derive(Debug, Default)]
pub(crate) struct Readers(Vec<(u64, Weak<View>)>);

impl Readers {
    /// Records that `view` was superseded, and returns the oldest commit that can still be read.
    ///
    /// `view` must already be swapped out, so that its reference count includes every reader.
    pub(crate) fn supersede(&mut self, view: &Arc<View>, current_commit: u64) -> u64 {
        self.0.retain(|(_, view)| view.strong_count() > 0);
        if Arc::strong_count(view) > 1 {
            self.0.push((view.commit, Arc::downgrade(view)));
        }
        self.0.first().map_or(current_commit, |(commit, _)| *commit)
    }
}
