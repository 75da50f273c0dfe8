//! Runs Tombolo with default settings, as one region or two.

use anyhow::bail;
use tombolo_harness::free_address;

use super::running::{CountingRelay, RunningStore};
use crate::cluster::{BenchCluster, BenchRegion};
use crate::load::StoreProtocol;
use crate::run::BenchSite;

const REGIONS: [&str; 2] = ["us-east", "eu-west"];

pub(super) async fn alone(site: &BenchSite) -> anyhow::Result<RunningStore> {
    Ok(running(BenchCluster::start_alone(site, REGIONS[0]).await?))
}

/// Starts one region, and gives its Redis listener as the server. The protocol still marks it as a region, which
/// is stopped between its turns.
pub(super) async fn as_redis(site: &BenchSite) -> anyhow::Result<RunningStore> {
    let mut region = BenchCluster::start_alone(site, REGIONS[0]).await?;
    let server = free_address();
    region.settings.listen.redis = Some(server);
    region.crash_and_start().await?;
    Ok(RunningStore { server, ..running(region) })
}

/// Starts two regions behind a counting relay.
pub(super) async fn replicated(site: &BenchSite) -> anyhow::Result<RunningStore> {
    let places = REGIONS.map(|region| (region, free_address()));
    let relay = CountingRelay::start(&places)?;
    let mut advertised = Vec::new();
    for (region, _) in &places {
        advertised.push(relay.address(region)?);
    }
    let cluster = BenchCluster::start(site, &REGIONS, |settings| {
        let name = settings.region.name;
        for (member, advertised) in settings.cluster.regions.iter_mut().zip(&advertised) {
            member.replication = (*advertised).into();
        }
        settings.listen.replication = places[usize::from(name.as_str() == REGIONS[1])].1;
    });
    let regions = cluster.await?.regions;
    let Ok([first, second]) = <[_; 2]>::try_from(regions) else { bail!("expected two regions") };
    Ok(running(first).with_replica(running(second), relay))
}

fn running(region: BenchRegion) -> RunningStore {
    RunningStore::new(region.api, StoreProtocol::Tombolo, region.process)
}
