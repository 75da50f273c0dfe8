//! Runs Tombolo with default settings, as one region or two.

use std::path::Path;

use anyhow::bail;
use tombolo_harness::free_address;

use super::running::{CountingRelay, RunningStore};
use crate::binary::Binary;
use crate::cluster::BenchCluster;
use crate::load::StoreProtocol;

const REGIONS: [&str; 2] = ["us-east", "eu-west"];

pub(super) async fn alone(binary: &Binary, folder: &Path) -> anyhow::Result<RunningStore> {
    let region = BenchCluster::start_alone(binary, folder, REGIONS[0]).await?;
    let server = region.api;
    let processes = vec![region.process];
    Ok(RunningStore { server, protocol: StoreProtocol::Tombolo, processes, replica: None })
}

/// Starts one region, and gives its Redis listener as the server. The protocol still marks it as a region, which
/// is stopped between its turns.
pub(super) async fn as_redis(binary: &Binary, folder: &Path) -> anyhow::Result<RunningStore> {
    let mut region = BenchCluster::start_alone(binary, folder, REGIONS[0]).await?;
    let server = free_address();
    region.change_settings(|settings| settings.listen.redis = Some(server))?;
    region.crash_and_start().await?;
    let processes = vec![region.process];
    Ok(RunningStore { server, protocol: StoreProtocol::Tombolo, processes, replica: None })
}

/// Starts two regions behind a counting relay.
pub(super) async fn replicated(binary: &Binary, folder: &Path) -> anyhow::Result<RunningStore> {
    let places = REGIONS.map(|region| (region, free_address()));
    let relay = CountingRelay::start(&places)?;
    let mut advertised = Vec::new();
    for (region, _) in &places {
        advertised.push(relay.address(region)?);
    }
    let cluster = BenchCluster::start(binary, folder, &REGIONS, |settings| {
        let name = settings.region.name;
        for (member, advertised) in settings.cluster.regions.iter_mut().zip(&advertised) {
            member.replication = (*advertised).into();
        }
        let own = places.iter().find(|(region, _)| *region == name.as_str());
        if let Some((_, address)) = own {
            settings.listen.replication = *address;
        }
    });
    let regions = cluster.await?.regions;
    let Ok([first, second]) = <[_; 2]>::try_from(regions) else { bail!("expected two regions") };
    Ok(RunningStore {
        server: first.api,
        protocol: StoreProtocol::Tombolo,
        processes: vec![first.process, second.process],
        replica: Some(relay.into_replica(second.api, 1)),
    })
}
