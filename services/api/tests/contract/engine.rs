//! The contract runs on the data directory, or on the database that `TOMBOLO_TEST_POSTGRES` names.

use std::fs;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::Duration;

use tombolo_functions::QuickJs;
use tombolo_postgres::Postgres;
use tombolo_region::{Node, Process, Region};
use tombolo_settings::Settings;
use tombolo_storage::disk::RealDisk;
use tombolo_tls::Tls;

/// Selects the engine. With a database, every write seals a layer, so that rows come from there.
pub(crate) fn select(settings: &mut Settings) {
    let Ok(url) = std::env::var("TOMBOLO_TEST_POSTGRES") else { return };
    settings.storage.url = Some(url.parse().unwrap());
    settings.storage.single_copy = true;
    settings.storage.lease = Duration::from_mins(1);
    settings.overlay.seal_bytes = 1;
    settings.overlay.sealed_layers_max = 4_096;
    settings.overlay.recent_bytes_max = 0;
    settings.state.cache_bytes = 1 << 20;
}

/// Lets a layer hold many writes, for a test that makes thousands or that watches the layers.
pub(crate) fn share_layers(settings: &mut Settings) {
    settings.overlay.seal_bytes = settings.overlay.seal_bytes.max(64 << 10);
}

pub(crate) async fn start(settings: Settings) -> Region {
    let tls = Tls::load(&settings).unwrap();
    let engine = Arc::new(QuickJs);
    if settings.storage.url.is_none() {
        return Region::start(Process::new(&settings, tls), settings, engine).await.unwrap();
    }
    // All tests use the same names, so each data directory chooses a schema of its own.
    let file = settings.region.data_dir.join("schema");
    let mut apart = settings.clone();
    if !file.exists() {
        fs::write(&file, RandomState::new().hash_one(&file).to_string()).unwrap();
    }
    apart.cluster.id = fs::read_to_string(file).unwrap().parse().unwrap();
    let directory = Arc::new(RealDisk::open(&settings.region.data_dir).unwrap());
    let node = Node::new(Arc::new(Postgres::new(&apart).unwrap()), directory, &settings).unwrap();
    Region::start_leased(
        node.acquire().await.unwrap(),
        Process::new(&settings, tls),
        settings,
        engine,
    )
    .await
    .unwrap()
}
