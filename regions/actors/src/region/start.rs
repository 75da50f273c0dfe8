//! A region starts on its directory, in the database of a lease, or on a disk that the caller gives.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tombolo_resolvers::Engine;
use tombolo_settings::Settings;
use tombolo_storage::disk::{Disk, RealDisk};
use tombolo_storage::{Candidate, Lease};
use tombolo_tls::Tls;

use super::Region;
use crate::boot;
use crate::boot::process::Process;
use crate::boot::storage::Storage;
use crate::error::StartError;
use crate::folding::NoEngine;
use crate::host::node;

impl Region {
    /// Opens the region's directory, checks its identity, and starts its actors. `engine` runs the functions of
    /// custom resolvers.
    ///
    /// Runs in an actix system, which must outlive the region.
    pub async fn start(
        process: Process,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> Result<Self, StartError> {
        let disk =
            boot::retry_while_exhausted(async || Ok(RealDisk::open(&settings.region.data_dir)?));
        let disk = disk.await?;
        Candidate::refuse_directory(&disk)?;
        Self::boot(Storage::local(Arc::new(disk)), process, settings, engine).await
    }

    /// Starts the region in the database of `lease`, and fails when that ends. A failed start releases it.
    pub async fn start_leased(
        lease: Arc<Lease>,
        process: Process,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> Result<Self, StartError> {
        let start = async {
            Self::boot(Storage::leased(Arc::clone(&lease)).await?, process, settings, engine).await
        };
        let started = start.await;
        if started.is_err() {
            node::release(lease).await;
        }
        started
    }

    /// Without the box, each crate that starts a region would compile all of this again.
    fn boot(
        storage: Storage,
        process: Process,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> LocalBoxFuture<'static, Result<Self, StartError>> {
        Box::pin(async {
            let parts = Box::pin(boot::start(storage, process, settings, engine)).await?;
            let region = Self(Arc::new(parts)).with_escrow().with_pruner().with_evictor();
            let region = region.with_space_list();
            let region = region.with_space_members();
            region.date_feed().await;
            Ok(region)
        })
    }

    /// Starts a region on the given disk, such as a simulated one. It refuses every function.
    pub async fn start_on(disk: Arc<dyn Disk>, settings: Settings) -> Result<Self, StartError> {
        Self::start_with(disk, settings, Arc::new(NoEngine)).await
    }

    /// Starts a region on the given disk and with the given engine.
    pub async fn start_with(
        disk: Arc<dyn Disk>,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> Result<Self, StartError> {
        let process = Process::new(&settings, Tls::load(&settings)?);
        Self::start_in(process, disk, settings, engine).await
    }

    /// Does the same in the given process, which may know a list of spaces.
    pub async fn start_in(
        process: Process,
        disk: Arc<dyn Disk>,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> Result<Self, StartError> {
        Self::boot(Storage::local(disk), process, settings, engine).await
    }
}
