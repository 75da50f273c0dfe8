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
