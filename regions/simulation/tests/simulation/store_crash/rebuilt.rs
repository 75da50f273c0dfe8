//! A fault-free store with the same changes must have the same digest.

use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_protocol::encode_position;
use tombolo_region::memory::MemoryBudget;
use tombolo_replication::ItemKey;
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_simulation::disk::SimulatedDisk;
use tombolo_storage::{
    CachePool, OpenMode, OverlayOptions, Store, StoreOptions, View, disk::Disk,
    journal::JournalOptions,
};

use super::{failure::Failure, model::StoreModel};

const GROUP_CHANGES: usize = 7;

/// Compares the digest of `view` with that of a new store which applied all acknowledged changes in memory.
pub(crate) fn digests_agree(view: &View, model: &StoreModel) -> Result<(), Failure> {
    let disk: Arc<dyn Disk> = Arc::new(SimulatedDisk::new(0));
    let options = StoreOptions {
        journal: JournalOptions {
            segment_bytes: 1 << 16,
            spares_max: 0,
            newest_bytes_max: 0,
            nonce: 1,
        },
        overlay: OverlayOptions {
            seal_bytes: usize::MAX,
            sealed_layers_max: 1,
            replay_bytes: usize::MAX,
            recent_bytes_max: 0,
            collections_bytes_max: 1 << 20,
            page_bytes: OverlayOptions::PAGE_BYTES,
        },
        cache_bytes: 1 << 16,
        runs_max: 0,
        large_file_caches: StoreOptions::LARGE_FILE_CACHES,
        memory: MemoryBudget::unlimited(),
        cache_pool: CachePool::default(),
        has_state_thread: false,
        requests: LedgerLimits::default(),
    };
    let Store { mut overlay, mut journal, mut recovered, .. } =
        Store::open(&disk, OpenMode::Create, &options)?;
    for group in model.first(model.acknowledged()).chunks(GROUP_CHANGES) {
        for written in group {
            let applied =
                recovered.apply(&written.sealed.change, |item| overlay.latest(item))?.states;
            let states: Vec<(ItemKey, Arc<ItemState>)> =
                applied.into_iter().map(|(item, state)| (item, state.into())).collect();
            overlay.stage(&written.sealed, states)?;
        }
        if let Some(group) = overlay.close_group(recovered.catalog())? {
            let head = encode_position(group.before())?;
            journal.append(&[&group.payload], &head)?;
            journal.sync()?;
            overlay.publish(&group, journal.end());
        }
    }
    let rebuilt = overlay.views().load_full();
    let (found, expected) = (view.digest(None)?, rebuilt.digest(None)?);
    Failure::unless(found == expected, || {
        format!("the digest is {found:?}, that of a store built anew {expected:?}")
    })
}
