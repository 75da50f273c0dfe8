//! These tests run a region with all its protocols in this process.

use std::net::TcpListener;

use tombolo_api::{Listeners, Servers};
use tombolo_functions::QuickJs;
use tombolo_harness::{RegionClient, eventually};
use tombolo_region::Region;

use super::runner::mounts;
use super::*;

/// Runs `test` while a region is served. The Redis listener is off, but its tasks run.
pub(super) fn with_region<T>(test: impl AsyncFnOnce(&Region, &Servers, RegionClient) -> T) -> T {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region("a".parse().unwrap(), directory.path());
    settings.listen.replication = "127.0.0.1:0".parse().unwrap();
    let tls = Tls::load(&settings).unwrap();
    let api = TcpListener::bind("127.0.0.1:0").unwrap();
    let admin = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = RegionClient::new("a", api.local_addr().unwrap(), admin.local_addr().unwrap());
    let listeners = Listeners { api, admin, redis: Vec::new() };
    actix::System::new().block_on(async {
        let process = Process::new(&settings, tls);
        let servers = Servers::open(&process, &settings, listeners).unwrap();
        let dispatcher = servers.dispatcher(&settings, None);
        let region = Region::start(process, settings, Arc::new(QuickJs)).await.unwrap();
        let (mounts, redis) = mounts(&region, None);
        let region_served = dispatcher.serve(region.clone(), mounts, redis);
        tokio::spawn(region_served.gather_statistics());
        let result = test(&region, &servers, client).await;
        servers.stop().await.unwrap();
        region.stop().await;
        result
    })
}

/// While a view lives, the state file cannot reuse the pages that later writes free.
#[test]
fn no_idle_task_keeps_an_old_view() {
    with_region(async |region, _servers, client| {
        // The protocols' tasks run up to their first wait.
        tokio::task::yield_now().await;
        let view = Arc::downgrade(&region.data().view());
        let replaced = tokio::task::spawn_blocking(move || {
            client.define("notes", "register");
            eventually("the old view is freed", || view.strong_count() == 0);
        });
        replaced.await.unwrap();
    });
}
