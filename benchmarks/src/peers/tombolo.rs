//! Runs Tombolo with default settings, as one region or two.

use std::path::Path;

use anyhow::bail;

use super::running::{Relay, Running};
use crate::binary::Binary;
use crate::cluster::{Cluster, free_address};
use crate::load::Language;

const REGIONS: [&str; 2] = ["us-east", "eu-west"];

/// Starts one region.
pub(super) async fn alone(binary: &Binary, folder: &Path) -> anyhow::Result<Running> {
    let region = Cluster::start_alone(binary, folder, REGIONS[0]).await?;
    let (server, processes) = (region.api, vec![region.process]);
    Ok(Running { server, language: Language::Tombolo, processes, copy: None })
}

/// Starts two regions behind a counting relay.
pub(super) async fn replicated(binary: &Binary, folder: &Path) -> anyhow::Result<Running> {
    let mut places = Vec::new();
    for region in REGIONS {
        places.push((region, free_address()?));
    }
    let relay = Relay::start(&places)?;
    let mut found = Vec::new();
    for (region, _) in &places {
        found.push(relay.address(region)?);
    }
    let cluster = Cluster::start(binary, folder, &REGIONS, |settings| {
        let name = settings.region.name;
        for (member, found) in settings.cluster.regions.iter_mut().zip(&found) {
            member.replication = (*found).into();
        }
        let own = places.iter().find(|(region, _)| *region == name.as_str());
        if let Some((_, address)) = own {
            settings.listen.replication = *address;
        }
    });
    let regions = cluster.await?.regions;
    let Ok([first, second]) = <[_; 2]>::try_from(regions) else { bail!("not two regions") };
    Ok(Running {
        server: first.api,
        language: Language::Tombolo,
        processes: vec![first.process, second.process],
        copy: Some(relay.into_copy(second.api, 1)),
    })
}
