//! The rewrite copies the changes after a fork to a new disk, under new incarnations.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::{TokenFile, seal};
use tombolo_replication::Streams;
use tombolo_replication::fork::{AttachmentEmbedder, ForkedReplica, LeftOver, Reauthorer};
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;
use tombolo_storage::{
    Identity, OpenMode, PausedLinks, ReauthoredWriter, RetainedChange, StorageError, Store, View,
    token_file,
};

use super::ForkRecoveryError;
use super::search::{Fork, find};
use crate::host::data_directory::{check_owner, new_incarnation, store_options};

/// An open disk whose history differs from the peers'. Its data stays unchanged.
#[derive(Debug)]
pub struct ForkedDisk {
    disk: Arc<dyn Disk>,
    pub(super) own: ReplicaId,
    store: Store,
    fork: Fork,
    change_bytes_max: usize,
}

/// The content of the new disk; see [`ForkRecovery`](super::ForkRecovery).
#[derive(Clone, Debug)]
pub struct Rewritten {
    /// The replica whose history had forked.
    pub from: ReplicaId,
    /// The last sequence that both histories share.
    pub common: u64,
    /// The new author of the changes after it.
    pub successor: ReplicaId,
    /// The incarnations whose changes get new dots.
    pub incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    /// The number of rewritten changes.
    pub reauthored: u64,
    /// The number of other regions' changes that no peer has.
    pub carried: u64,
    /// The parts of changes that cannot be rewritten.
    pub left_over: Vec<LeftOver>,
}

impl ForkedDisk {
    /// Finds the fork point with all peers except those in `without`. The region must not be running.
    pub async fn find(
        disk: &Arc<dyn Disk>,
        settings: &Settings,
        without: &[RegionId],
    ) -> Result<Self, ForkRecoveryError> {
        let identity = Identity::read(&**disk)?.ok_or(ForkRecoveryError::EmptyDirectory)?;
        let own = identity.replica;
        check_owner(&identity, settings)?;
        let store = Store::open(disk, OpenMode::Existing, &store_options(settings)?)?;
        let view = store.overlay.views().load_full();
        let fork = find(settings, without, own, &store, &view).await?;
        let change_bytes_max = settings.item_limits().change_bytes_max;
        Ok(Self { disk: Arc::clone(disk), own, store, fork, change_bytes_max })
    }

    /// Writes the region's new starting data to the empty disk `new`.
    pub fn rewrite(&self, new: &dyn Disk) -> Result<Rewritten, ForkRecoveryError> {
        let Self { disk, own, store, fork, change_bytes_max } = self;
        let successor = ReplicaId::new(own.region, new_incarnation()?);
        let incarnations =
            diverged_incarnations(store, &store.overlay.views().load(), fork, successor)?;
        let prepared = prepare(new, &**disk, store, incarnations.clone(), fork, *change_bytes_max);
        let (reauthored, carried, left_over) = prepared?;
        let from = fork.from;
        let common = fork.common.get(&fork.from).copied().unwrap_or_default();
        Ok(Rewritten { from, common, successor, incarnations, reauthored, carried, left_over })
    }
}

/// Returns the incarnations with changes that no peer has, each with a new author. The forked one gets the
/// given replica.
fn diverged_incarnations(
    store: &Store,
    view: &View,
    fork: &Fork,
    successor: ReplicaId,
) -> Result<BTreeMap<ReplicaId, ForkedReplica>, ForkRecoveryError> {
    let first = first_retained(store)?;
    let mut incarnations = BTreeMap::new();
    for (replica, at) in view.position().streams.iter() {
        let common = fork.common.get(&replica).copied();
        let has = common.unwrap_or_else(|| fork.known.get(&replica));
        // If neither a peer nor the log has a change, the rest of its stream is lost too.
        if has < at.seq && has < first.get(&replica).copied().unwrap_or(at.seq) {
            return Err(ForkRecoveryError::OnlyHere { dot: Dot::new(replica, has + 1) });
        }
        if let Some(common) = common.filter(|common| *common < at.seq) {
            let is_forked = replica == fork.from;
            let successor = if is_forked {
                successor
            } else {
                ReplicaId::new(successor.region, new_incarnation()?)
            };
            let has_full_history = first.get(&replica).is_none_or(|before| *before == 0);
            incarnations.insert(replica, ForkedReplica { common, successor, has_full_history });
        }
    }
    Ok(incarnations)
}

/// Writes the new directory. Returns the counts of rewritten and carried changes, and the leftovers.
fn prepare(
    disk: &dyn Disk,
    old: &dyn Disk,
    store: &Store,
    incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    fork: &Fork,
    change_bytes_max: usize,
) -> Result<(u64, u64, Vec<LeftOver>), ForkRecoveryError> {
    let view = store.overlay.views().load_full();
    let mut attachments = AttachmentEmbedder::new(change_bytes_max);
    let mut writer = ReauthoredWriter::create(disk)?;
    let mut reauthored = 0;
    let mut carried = 0;
    let mut left_over = Vec::new();
    let mut reauthoring = Reauthorer::new(incarnations);
    let mut successors = Streams::default();
    store.reader.each_change(|RetainedChange { before, sealed }| {
        let dot = sealed.change.dot;
        if fork.common.contains_key(&dot.replica) {
            if let Some(mut rewritten) = reauthoring.reauthor(&sealed.change) {
                // Order the change after everything the peers have, since they may have collected tombstones.
                // Its stamp and `ctx`, which decide conflicts, stay unchanged.
                Arc::make_mut(&mut rewritten.change.deps).join(&fork.known);
                attachments.embed(&mut rewritten.change, |item| view.get(item))?;
                let successor = rewritten.change.dot.replica;
                let sealed = seal(rewritten.change)?;
                writer.add(successor, successors.get(&successor), Arc::clone(&sealed.bytes))?;
                successors.advance(successor, &sealed.bytes);
                reauthored += 1;
                left_over.extend(rewritten.left_over);
            }
        } else if !fork.known.contains(&dot) {
            writer.add(dot.replica, before, sealed.bytes)?;
            carried += 1;
        }
        Ok(())
    })?;
    writer.end(disk)?;
    PausedLinks::read(old)?.write(disk)?;
    // Some revocations may exist only here, and others only in the other history.
    token_file::write(disk, &TokenFile { is_outdated: true, ..token_file::read(old)? })?;
    Ok((reauthored, carried, left_over))
}

/// Returns, for each stream, the sequence before its first retained change.
fn first_retained(store: &Store) -> Result<BTreeMap<ReplicaId, u64>, StorageError> {
    let mut first = BTreeMap::new();
    store.reader.each_change(|RetainedChange { before, sealed }| {
        first.entry(sealed.change.dot.replica).or_insert(before.seq);
        Ok(())
    })?;
    Ok(first)
}
