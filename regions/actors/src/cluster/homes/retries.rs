//! A stranded write that merges brings its idempotency record along, but the success in that record may never
//! have been visible. A void write brings none.

use tombolo_causality::{Dot, Epoch};
use tombolo_protocol::decode_change;
use tombolo_replication::{ReignEnd, TableDefinition};
use tombolo_resolvers::ResolverKind;
use tombolo_storage::{LogRead, LogReader, StorageError};

use super::Homes;
use crate::error::{RequestError, SubmitError};
use crate::host;
use crate::host::reads::read_item;
use crate::leader::WriteAnswer;

impl Homes {
    /// Returns true if `answer` repeats a stranded write that may never have been visible.
    pub async fn may_have_lost(
        &self,
        table: &TableDefinition,
        answer: &WriteAnswer,
    ) -> Result<bool, RequestError> {
        let Some((items, kept)) = answer.repetition() else { return Ok(false) };
        let reign = &table.reign;
        let dot = answer.dot;
        let may_strand =
            |end: &&ReignEnd| end.replica == dot.replica && reign.has_stranded(end.epoch, dot);
        let Some(end) = reign.ends.iter().find(may_strand) else { return Ok(false) };
        let view = self.replicas.views.load_full();
        let mut replaced = Vec::new();
        for item in items {
            let resolver = view.catalog().by_id(&item.table).map(|table| table.shape.resolver);
            if resolver != Some(ResolverKind::LastWriteWins) {
                continue;
            }
            let latest = read_item(&view, item).await?.and_then(|state| state.latest_stamp());
            if latest.is_none_or(|latest| latest.time() != kept.stamp) {
                replaced.push(latest);
            }
        }
        drop(view);
        if replaced.is_empty() {
            return Ok(false);
        }
        // Its author may have been the home again since. Without the journal, assume that it was not.
        let epoch = self.epoch_of(dot).await?.map_or(end.epoch, |epoch| epoch.reign);
        Ok(reign.has_stranded(epoch, dot)
            && replaced.iter().any(|latest| latest.is_none_or(|it| it.epoch().reign > epoch)))
    }

    /// The epoch in which `dot` was written, if the journal still has the change.
    pub async fn epoch_of(&self, dot: Dot) -> Result<Option<Epoch>, RequestError> {
        let log = self.journal.log();
        Ok(host::blocking(move || read_epoch(log, dot))
            .await
            .map_err(|_| SubmitError::Stopping)??)
    }
}

fn read_epoch(mut log: LogReader, dot: Dot) -> Result<Option<Epoch>, StorageError> {
    let LogRead::Changes(run) =
        log.read(dot.replica, dot.seq.saturating_sub(1), dot.seq, usize::MAX)?
    else {
        return Ok(None);
    };
    let change = run.changes.first().map(|bytes| decode_change(bytes)).transpose();
    let change = change.map_err(|source| StorageError::Decode { what: "change", source })?;
    Ok(change.map(|change| change.stamp.epoch()))
}
