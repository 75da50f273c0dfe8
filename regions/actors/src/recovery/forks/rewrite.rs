//! The rewrite copies the changes after a fork to a new disk, under new incarnations.
//!
//! Beside them, the new disk gets only the paused links and the access tokens. Any other file describes the old history.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_protocol::{TokenFile, seal};
use tombolo_replication::fork::{
    AttachmentEmbedder, ForkedReplica, LeftOver, LeftOverCause, Reauthorer,
};
use tombolo_replication::{Catalog, Change, ItemKey, Streams};
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;
use tombolo_storage::{
    Identity, OpenMode, PausedLinks, ReauthoredReader, ReauthoredWriter, RetainedChange,
    StorageError, Store, View, token_file,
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

/// The content of the new disk, and the fate of each write that the members lack.
#[derive(Clone, Debug)]
pub struct Rewritten {
    /// The incarnation whose history has forked, or one of them if several have.
    pub from: ReplicaId,
    /// The last sequence that both histories share.
    pub common: u64,
    /// The new author of the changes after it.
    pub successor: ReplicaId,
    /// The incarnations whose changes get new dots.
    pub incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    /// The number of rewritten changes, including those of later incarnations, which depend on them.
    pub reauthored: u64,
    /// The number of other regions' changes that are carried over because no peer has them.
    pub carried: u64,
    /// The items that all these changes write, each with its original change.
    pub recovered: Vec<(Dot, ItemKey)>,
    /// The writes that stay behind.
    pub left_over: Vec<LeftOver>,
    /// The recovered items with an attachment that no change had room for.
    pub without_attachments: BTreeSet<ItemKey>,
}

impl Rewritten {
    fn list_recovered(&mut self, dot: Dot, change: &Change) {
        let items =
            change.deltas().iter().map(|it| ItemKey { table: it.table, key: it.key.clone() });
        self.recovered.extend(items.map(|item| (dot, item)));
    }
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

    pub(super) fn catalog(&self) -> Arc<Catalog> {
        Arc::clone(self.store.overlay.views().load().catalog())
    }

    /// Writes the region's new starting data to the empty disk `new`.
    pub fn rewrite(&self, new: &dyn Disk) -> Result<Rewritten, ForkRecoveryError> {
        let Self { disk, own, store, fork, .. } = self;
        let view = store.overlay.views().load_full();
        let successor = ReplicaId::new(own.region, new_incarnation()?);
        let mut result = Rewritten {
            from: fork.from,
            common: fork.common.get(&fork.from).copied().unwrap_or_default(),
            successor,
            incarnations: diverged_incarnations(store, &view, fork, successor)?,
            reauthored: 0,
            carried: 0,
            recovered: Vec::new(),
            left_over: Vec::new(),
            without_attachments: BTreeSet::new(),
        };
        self.save_changes(new, &view, &mut result)?;
        PausedLinks::read(&**disk)?.write(new)?;
        // Some revocations may exist only here, and others only in the other history.
        token_file::write(new, &TokenFile { is_outdated: true, ..token_file::read(&**disk)? })?;
        Ok(result)
    }

    /// Saves each change that the members lack to `new`, or lists it as left over.
    fn save_changes(
        &self,
        new: &dyn Disk,
        view: &View,
        result: &mut Rewritten,
    ) -> Result<(), StorageError> {
        let fork = &self.fork;
        let mut attachments = AttachmentEmbedder::new(self.change_bytes_max);
        let mut writer = ReauthoredWriter::create(new)?;
        let mut reauthorer = Reauthorer::new(result.incarnations.clone());
        let mut successors = Streams::default();
        self.store.reader.each_change(|RetainedChange { before, sealed }| {
            let dot = sealed.change.dot;
            if dot.replica.region == self.own.region {
                let Some(mut rewritten) = reauthorer.reauthor(&sealed.change) else {
                    return Ok(());
                };
                // Order the change after everything the peers have, since they may have collected tombstones.
                // Its stamp and `ctx`, which decide conflicts, stay unchanged.
                Arc::make_mut(&mut rewritten.change.deps).join(&fork.known);
                attachments.embed(&mut rewritten.change, |item| view.get(item))?;
                result.reauthored += 1;
                result.list_recovered(dot, &rewritten.change);
                result.left_over.extend(rewritten.left_over);
                let successor = rewritten.change.dot.replica;
                let bytes = seal(rewritten.change)?.bytes;
                writer.add(successor, successors.get(&successor), Arc::clone(&bytes))?;
                successors.advance(successor, &bytes);
            } else if fork.common.get(&dot.replica).is_some_and(|end| dot.seq > *end) {
                result
                    .left_over
                    .extend(reauthorer.omit(&sealed.change, LeftOverCause::OtherRegion));
            } else if !fork.known.contains(&dot) {
                result.carried += 1;
                result.list_recovered(dot, &sealed.change);
                writer.add(dot.replica, before, sealed.bytes)?;
            }
            Ok(())
        })?;
        writer.end(new)?;
        result.without_attachments = attachments.incomplete_items();

        let Some(mut earlier) = ReauthoredReader::open(&*self.disk)? else { return Ok(()) };
        while let Some(batch) = earlier.read_batch()? {
            for change in batch.changes.iter().map(|sealed| &sealed.change) {
                if !view.vector().contains(&change.dot) && !fork.known.contains(&change.dot) {
                    result.left_over.extend(reauthorer.omit(change, LeftOverCause::Unfinished));
                }
            }
        }
        Ok(())
    }
}

/// Returns the own incarnations with changes that no peer has, each with a new author. The forked one gets the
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
        let is_own = replica.region == successor.region;
        if let Some(common) = common.filter(|common| is_own && *common < at.seq) {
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

/// Returns, for each stream, the sequence before its first retained change.
fn first_retained(store: &Store) -> Result<BTreeMap<ReplicaId, u64>, StorageError> {
    let mut first = BTreeMap::new();
    store.reader.each_change(|RetainedChange { before, sealed }| {
        first.entry(sealed.change.dot.replica).or_insert(before.seq);
        Ok(())
    })?;
    Ok(first)
}
