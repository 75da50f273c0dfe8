//! A region that an operator has removed may hold writes that no member has. It saves them before it erases its copy.
//!
//! The file has the lines of `tombolo export-unshipped`.

use std::fs::{self, File};
use std::io::BufWriter;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context as _, bail};
use tombolo_causality::VersionVector;
use tombolo_region::{ErasureAnswers, StoppedRegion};
use tombolo_storage::RefusedWrites;
use tombolo_storage::disk::sync_parent;

use crate::unshipped::{CounterTotals, LivingCluster, export};

pub(super) const FILE: &str = "unshipped.ndjson";

/// The changes of the members. An outsider learns none of their values.
struct HeldChanges<'a>(&'a VersionVector);

impl LivingCluster for HeldChanges<'_> {
    fn vector(&self) -> &VersionVector {
        self.0
    }

    fn totals(&mut self, _: &str, _: &str) -> Option<CounterTotals> {
        None
    }
}

/// Succeeds once each write of `stores` is with a member, or durably in the file in `directory`.
pub(super) fn save(
    stores: &[StoppedRegion],
    answers: &ErasureAnswers,
    directory: &Path,
) -> anyhow::Result<()> {
    let causes = answers.missing.iter().map(|(region, cause)| format!("{region}: {cause}"));
    let causes = causes.collect::<Vec<_>>().join("; ");
    let Some(held) = &answers.held else {
        bail!("no member has confirmed that this region may erase its copy ({causes})");
    };
    let held = &without_forks(held, stores)?;
    if stores.iter().all(|store| held.descends(store.view.vector())) {
        return Ok(());
    }
    if !answers.missing.is_empty() {
        bail!(
            "cannot tell which writes only this region holds until every member answers ({causes})"
        );
    }
    let file = directory.join(FILE);
    let writes =
        write(stores, held, &file).with_context(|| format!("cannot write {}", file.display()))?;
    if writes > 0 {
        tracing::error!(writes, file = %file.display(), "saved the writes that no member of the space has");
    }
    Ok(())
}

/// Returns the changes of `held` that are surely those of `stores`.
///
/// A refused region may have forked without a start record. The members then hold other changes under its dots, so all its writes are saved.
fn without_forks(held: &VersionVector, stores: &[StoppedRegion]) -> anyhow::Result<VersionVector> {
    for store in stores {
        if RefusedWrites::read(&*store.files)?.is_some() {
            let own = store.identity.replica.region;
            let others = held.iter().filter(|(it, _)| it.region != own || it.is_agreed());
            return Ok(others.collect());
        }
    }
    Ok(held.clone())
}

/// Creates the file if there are writes, and returns their number.
fn write(stores: &[StoppedRegion], held: &VersionVector, path: &Path) -> anyhow::Result<u64> {
    let draft = path.with_extension("new");
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    let mut out = BufWriter::new(file);
    let mut writes = 0;
    for store in stores {
        writes += export(store, &mut HeldChanges(held), &mut out)?.writes;
    }
    if writes > 0 {
        out.into_inner()?.sync_all()?;
        fs::rename(draft, path)?;
        sync_parent(path)?;
    }
    Ok(writes)
}
