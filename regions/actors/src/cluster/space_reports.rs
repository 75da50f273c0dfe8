//! The region of `default` turns the reports on copies into agreed changes.
//!
//! So a space never has to call `default`. The task sleeps until the list or a report changes.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_replication::leader::CatalogCommand;
use tombolo_replication::space::{CopyReport, CopyState, SpaceCommand, SpaceCopy, SpaceId};

use super::catalog_order::{Agreed, CatalogOrder, OrderError};
use crate::status::spaces::{KnownSpaces, SpacesStatus};

/// The pause before reports are proposed again.
const RETRY: Duration = Duration::from_millis(250);

impl CatalogOrder {
    pub(crate) async fn agree_on_spaces(
        &self,
        command: SpaceCommand,
    ) -> Result<Agreed, OrderError> {
        self.agree(CatalogCommand::Space(Box::new(command))).await
    }

    /// Proposes the ends of states until the region stops.
    pub(crate) async fn record_reports(self, status: SpacesStatus) {
        loop {
            let known = status.get();
            let finished = finished(&known, self.own.region);
            if !finished.is_empty()
                && let Err(error) = self.agree_on_spaces(SpaceCommand::Finish(finished)).await
            {
                tracing::debug!(?error, "cannot record the state of a space's copy; retrying");
                sleep(RETRY).await;
                continue;
            }
            status.after(&known).await;
        }
    }
}

/// Returns the listed copies whose states have ended, by the reports in region `own`.
fn finished(known: &KnownSpaces, own: RegionId) -> Vec<(SpaceId, SpaceCopy)> {
    let mut finished = Vec::new();
    for space in known.list.iter().flat_map(|list| &list.all) {
        for copy in space.copies.iter().filter(|copy| copy.state.after_report().is_some()) {
            let ends =
                |report: &CopyReport| report.space == space.id && report.finished.contains(copy);
            let here = known.own.get(&space.id).is_some_and(ends);
            let nodes = known.of_nodes.values().filter(|reports| reports.iter().any(ends)).count();
            // Each node has files of its own.
            let has_ended = match copy.state {
                CopyState::Erasing => copy.region == own && here && nodes == known.of_nodes.len(),
                _ => here || nodes > 0,
            };
            if has_ended {
                finished.push((space.id, *copy));
            }
        }
    }
    finished
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_replication::space::{CopyStatus, Outside, Space, Spaces};

    use super::*;

    #[test]
    fn only_an_erasure_needs_every_node_of_its_own_region() {
        let [a, b] = ["a", "b"].map(|name| RegionId::new(name).unwrap());
        let id = SpaceId(1);
        let erasing = SpaceCopy { region: a, state: CopyState::Erasing, since: 2 };
        let joining = SpaceCopy { region: b, state: CopyState::Joining, since: 2 };
        let copies = vec![erasing, joining];
        let report =
            CopyReport { space: id, status: CopyStatus::Stopped, finished: copies.clone() };
        let space = Space {
            id,
            name: "s".parse().unwrap(),
            founders: vec![a],
            copies,
            witness: None,
            outside: Outside::Relay,
            is_dropped: false,
        };
        let list = Some(Arc::new(Spaces { version: 2, all: vec![space] }));
        let mut known = KnownSpaces { list, ..KnownSpaces::default() };
        assert_eq!(finished(&known, a), []);
        known.of_nodes.insert("second".to_owned(), vec![report.clone()]);
        assert_eq!(finished(&known, a), [(id, joining)]);
        known.own.insert(id, report);
        assert_eq!(finished(&known, a), [(id, erasing), (id, joining)]);
        assert_eq!(finished(&known, b), [(id, joining)]);
        known.of_nodes.insert("third".to_owned(), Vec::new());
        assert_eq!(finished(&known, a), [(id, joining)]);
    }
}
