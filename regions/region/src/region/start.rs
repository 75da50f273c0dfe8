//! A region starts on its directory, in the database of a lease, or on a disk that the caller gives.
//!
//! A node without the lease gets a region that only reads.

use core::convert::Infallible;
use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use tombolo_actors::host::permits::{FairPermits, ReadPermits};
use tombolo_actors::{Actors, CommitListener, Nodes, Process, StartError, Storage, release_lease};
use tombolo_resolvers::{Engine, TextEngine};
use tombolo_settings::Settings;
use tombolo_storage::Lease;
use tombolo_storage::disk::Disk;
use tombolo_tls::Tls;

use super::{Region, RegionParts};
use crate::disk_reserve::DiskReserve;
use crate::escrow::{Escrow, EscrowStatus};
use crate::folding::{Folding, NoEngine};
use crate::quotas::QuotaCache;
use crate::redis_cache::{RedisCache, RedisUsage};
use crate::redis_stranded;
use crate::resolvers::Resolvers;
use crate::texts::{TextStatus, Texts};

/// The state that each service keeps about commits. It exists before the leader does, so it misses none.
#[derive(Default)]
struct ServiceStates {
    redis: Arc<RedisUsage>,
    texts: Arc<TextStatus>,
    escrow: Arc<EscrowStatus>,
}

impl ServiceStates {
    fn listeners(&self) -> Vec<Arc<dyn CommitListener>> {
        vec![self.redis.clone(), self.texts.clone(), self.escrow.clone()]
    }
}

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
        Self::boot(Storage::in_directory(&settings).await?, process, settings, engine).await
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
            release_lease(lease).await;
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
            let states = ServiceStates::default();
            let start = Actors::start(
                storage,
                process,
                settings,
                states.listeners(),
                redis_stranded::restrict,
            );
            let region = Self::assemble(Arc::new(start.await?), states, engine);
            region.0.escrow.start();
            region.0.redis_cache.start();
            region.0.actors.finish_start().await;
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

    /// Starts a region like `start_with`, but in the given process, which may know a list of spaces.
    pub async fn start_in(
        process: Process,
        disk: Arc<dyn Disk>,
        settings: Settings,
        engine: Arc<dyn Engine>,
    ) -> Result<Self, StartError> {
        Self::boot(Storage::local(disk), process, settings, engine).await
    }

    /// Follows each holder of the lease in turn. `serve` gets each region, and its result is dropped when that region
    /// ends.
    pub async fn follow<T>(
        nodes: &Nodes,
        engine: Arc<dyn Engine>,
        text_engine: Arc<dyn TextEngine>,
        serve: impl Fn(Self) -> T,
    ) -> Infallible {
        let serve = |actors| {
            let region = Self::assemble(actors, ServiceStates::default(), Arc::clone(&engine));
            let region = region.with_text(Arc::clone(&text_engine));
            (serve(region.clone()), region)
        };
        nodes
            .follow(redis_stranded::restrict, serve, |(_, region), sizes| {
                region.resize_caches(sizes);
            })
            .await
    }

    /// Hands the region its text engine, and starts compaction. Without one it only stores and ships updates.
    #[must_use]
    pub fn with_text(self, engine: Arc<dyn TextEngine>) -> Self {
        self.0.texts.start(engine);
        self
    }

    /// Builds the services on `actors`, and starts no task.
    fn assemble(actors: Arc<Actors>, states: ServiceStates, engine: Arc<dyn Engine>) -> Self {
        let shares = actors.settings().memory_shares();
        let texts = Arc::new(Texts::new(Arc::clone(&actors), states.texts));
        let folding = Folding::new(engine, shares.cache_bytes);
        Self(Arc::new(RegionParts {
            escrow: Arc::new(Escrow { actors: Arc::clone(&actors), status: states.escrow }),
            redis_cache: Arc::new(RedisCache { actors: Arc::clone(&actors), usage: states.redis }),
            resolvers: Resolvers {
                actors: Arc::clone(&actors),
                folding,
                texts: Arc::clone(&texts),
            },
            texts,
            quotas: QuotaCache::default(),
            disk_reserve: Arc::new(DiskReserve::new(Arc::clone(&actors))),
            scan_permits: ReadPermits::for_pages(shares),
            filter_permits: FairPermits::for_filters(shares),
            actors,
        }))
    }
}
