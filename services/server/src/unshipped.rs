//! This module exports the writes that a stopped region holds and its cluster lacks, as JSON lines.
//!
//! ```text
//!  a stream:  1 ─────── 40 │ 41 ───────── 70 │ 71 ──────── 95
//!             the cluster  │ only the state  │ the journal
//!             has them     │ shows them      │ has each one
//! ```
//!
//! It reads the journal twice: to find these ranges, and to describe the writes. It scans the state only if the
//! middle range is not empty. It applies nothing, and its memory does not grow with the data.

mod changes;
mod counters;
mod coverage;
mod delta;
mod effect;
mod journal;
mod output;
mod state;

use std::collections::BTreeMap;
use std::io;

use tombolo_actors::{StartError, StoppedRegion};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_storage::StorageError;

use self::coverage::ExportCoverage;
pub use self::output::ExportSummary;
use self::output::ExportWriter;

/// Each replica's contribution to a counter.
pub type CounterTotals = BTreeMap<ReplicaId, i128>;

/// The living members of the stopped region's cluster.
pub trait LivingCluster {
    /// Returns the changes that at least one member has.
    fn vector(&self) -> &VersionVector;

    /// Returns the totals of a counter, which are empty if it does not exist. Returns `None` if no member tells.
    fn totals(&mut self, table: &str, key: &str) -> Option<CounterTotals>;
}

/// The reason why an export failed. Its output is then incomplete.
#[derive(Debug, thiserror::Error)]
pub enum UnshippedError {
    /// The region's data cannot be opened.
    #[error(transparent)]
    Open(#[from] StartError),
    /// The region's data cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A stored value is no valid JSON.
    #[error("a stored value is damaged")]
    Value(#[from] serde_json::Error),
    /// The temporary file of counters failed.
    #[error("cannot use a temporary file; set TMPDIR to use another directory")]
    Temporary(#[source] io::Error),
    /// The output failed.
    #[error("cannot write the export")]
    Output(#[source] io::Error),
}

/// Writes a line to `out` for each write of `region` that `cluster` lacks.
///
/// Lines from the state come first. Those from the journal follow in causal order.
pub fn export(
    region: &StoppedRegion,
    cluster: &mut dyn LivingCluster,
    out: &mut dyn io::Write,
) -> Result<ExportSummary, UnshippedError> {
    let coverage = ExportCoverage::read(region, cluster.vector())?;
    let mut output = ExportWriter::new(out, &coverage);
    if output.summary.changes_not_in_journal > 0 {
        state::export(&region.view, &coverage, cluster, &mut output)?;
    }
    if output.summary.changes > output.summary.changes_not_in_journal {
        journal::export(region, &coverage, cluster, &mut output)?;
    }
    Ok(output.summary)
}
