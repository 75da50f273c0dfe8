//! Tests regions on PostgreSQL, beside regions on their own disks.

mod faults;
mod low_cuts;
mod setup;

use tombolo_harness::postgres::Server;
use tombolo_settings::Settings;

use crate::support::LocalCluster;

/// Puts the region into the database at `url`. Small layers make it write and read its state there.
pub(crate) fn use_database(settings: &mut Settings, url: &str) {
    settings.storage.url = Some(url.parse().unwrap());
    settings.storage.single_copy = true;
    settings.overlay.seal_bytes = 64 << 10;
    settings.overlay.sealed_layers_max = 64;
    settings.overlay.recent_bytes_max = 0;
}

/// Returns unstarted regions on `server` that have no peers.
fn lone_regions(server: &Server) -> LocalCluster {
    LocalCluster::unstarted_alone(&|settings| {
        use_database(settings, &server.url());
        settings.storage.lease *= 10;
    })
}
