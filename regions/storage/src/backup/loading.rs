//! A restore into a database copies a restored directory there, in layers.
//!
//! As in a directory, a marker keeps nodes from starting until the copy matches the manifest. A second restore
//! replaces a marked one.

use std::sync::Arc;

use tombolo_protocol::encode_position;
use tombolo_replication::Catalog;
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_replication::tentative::CommittedWrites;

use super::restoring::MARKER;
use super::{BackupManifest, CHUNK_BYTES, RestoreError, is_half_restored};
use crate::collections::{CollectionCache, Retention};
use crate::database::{Area, WriteSet, pages};
use crate::disk::Disk;
use crate::journal::RemoteJournal;
use crate::keys::byte_range::ByteRange;
use crate::layer::{Layer, weight};
use crate::metadata::{small_file, token_file};
use crate::state::{RemoteState, StateCheckpoint, StateStore as _};
use crate::{Identity, Lease, MetadataDisk, OpenMode, StorageError, Store, StoreOptions, View};

/// Copies `restored`, the directory that a restore of `manifest` has made, into the empty database of `lease`.
pub fn load(
    restored: &Arc<dyn Disk>,
    manifest: &BackupManifest,
    lease: &Arc<Lease>,
    options: &StoreOptions,
) -> Result<(), RestoreError> {
    let metadata = MetadataDisk::open(lease).map_err(StorageError::from)?;
    if Identity::read(&metadata)?.is_some()
        && !is_half_restored(&metadata).map_err(StorageError::Disk)?
    {
        return Err(RestoreError::DatabaseInUse);
    }
    let source = Store::open(restored, OpenMode::Existing, options)?;
    let view = source.overlay.views().load_full();
    RemoteJournal::create(lease, &encode_position(view.position()).map_err(StorageError::from)?)?;
    small_file::replace(&metadata, MARKER, b"").map_err(StorageError::Disk)?;
    clear_state(lease)?;
    let collections = CollectionCache::disabled(options.overlay.page_bytes);
    let state = RemoteState::open(lease, &Arc::default(), CHUNK_BYTES, &collections)?;
    copy_state(&view, source.overlay.committed(), state, options.requests)?;
    // The check below loads the large items again, so free those of the source.
    drop((view, source));
    token_file::write(&metadata, &token_file::read(&**restored)?)?;
    Identity::read(&**restored)?
        .ok_or(StorageError::Lost { what: "identity" })?
        .write(&metadata)?;
    // Without its metadata, the store opens despite the marker.
    let copy = Store::open_leased(lease, &MetadataDisk::default(), OpenMode::Existing, options)?;
    if copy.overlay.views().load().digest(None)? != (manifest.digest, manifest.items) {
        return Err(RestoreError::ContentMismatch);
    }
    Ok(small_file::remove(&metadata, MARKER).map_err(StorageError::Disk)?)
}

/// Removes what an unfinished restore has left.
fn clear_state(lease: &Lease) -> Result<(), StorageError> {
    let mut rest = ByteRange::all();
    loop {
        let mut page = pages::first_page(lease, Area::State, &rest, pages::PAGE_ENTRIES)?;
        let Some((last, _)) = page.entries.last() else { return Ok(()) };
        rest.pass(last);
        let removed = page.entries.into_iter().map(|(key, _)| key).collect();
        lease.commit(
            Area::State,
            &mut page.revision,
            &WriteSet { removed, ..WriteSet::default() },
        )?;
    }
}

fn copy_state(
    view: &View,
    committed: &CommittedWrites,
    mut state: RemoteState,
    limits: LedgerLimits,
) -> Result<(), StorageError> {
    let after = StateCheckpoint {
        position: (**view.position()).clone(),
        catalog: (**view.catalog()).clone(),
        exceptions: Arc::clone(view.exceptions()),
        committed: committed.clone(),
        ..StateCheckpoint::default()
    };
    state.write_layer(&Layer::default(), &Catalog::default(), &after)?;
    let mut layer = Layer::default();
    let mut write_if = |layer: &mut Layer, bytes_min| {
        let full = (layer.bytes() >= bytes_min).then(|| core::mem::take(layer));
        full.map(|full| state.write_layer(&full, &after.catalog, &after)).transpose()
    };
    for entry in view.snapshot.scan(&ByteRange::all())? {
        let (key, found) = entry?;
        let item = view.snapshot.load(&key, found, Retention::Scanned)?;
        layer.add_weight(weight(&item));
        layer.insert(&key, 1, item, 1);
        write_if(&mut layer, CHUNK_BYTES)?;
    }
    for record in view.snapshot.requests(None)? {
        layer.add_request(1, record?, limits);
        write_if(&mut layer, CHUNK_BYTES)?;
    }
    for table in after.catalog.iter() {
        for void in view.void_writes(&table.id)? {
            layer.add_void(1, void?);
            write_if(&mut layer, CHUNK_BYTES)?;
        }
    }
    write_if(&mut layer, 0).map(drop)
}
