//! Builds the settings of regions that know one another on this machine.

use std::net::SocketAddr;
use std::path::Path;

use tombolo_settings::{Listen, MemberSettings, Settings};
use tombolo_wan::{Wan, WanError, WanPlan};

/// Returns a node's listeners, each at the next `address`.
pub fn listeners(mut address: impl FnMut() -> SocketAddr) -> Listen {
    Listen { api: address(), admin: address(), replication: address(), redis: None, sentinel: None }
}

/// Returns each region's settings. They are the defaults, except for addresses and a directory in `folder`.
pub fn cluster_settings(
    names: &[&str],
    folder: &Path,
    mut address: impl FnMut() -> SocketAddr,
) -> Vec<Settings> {
    let mut cluster = Vec::new();
    let mut members = Vec::new();
    for name in names {
        let mut settings = Settings::for_region(name.parse().unwrap(), folder.join(name));
        settings.listen = listeners(&mut address);
        let replication = settings.listen.replication.into();
        members.push(MemberSettings { name: settings.region.name, replication });
        cluster.push(settings);
    }
    for settings in &mut cluster {
        settings.cluster.regions.clone_from(&members);
    }
    cluster
}

/// Starts a relay with the links of `plan`, and makes the regions dial one another through it.
pub fn start_relay(cluster: &mut [Settings], mut plan: WanPlan) -> Result<Wan, WanError> {
    for settings in &*cluster {
        plan = plan.place(settings.region.name.as_str(), settings.listen.replication);
    }
    let wan = Wan::start(&plan)?;
    for settings in cluster {
        let own = settings.region.name;
        for peer in settings.cluster.regions.iter_mut().filter(|member| member.name != own) {
            peer.replication = wan.address(own.as_str(), peer.name.as_str())?.into();
        }
    }
    Ok(wan)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_region_has_valid_settings_that_name_all_regions_at_their_own_addresses() {
        let all = cluster_settings(&["us-east", "eu-west"], Path::new("/x"), crate::free_address);
        let mut ports = BTreeSet::new();
        for settings in &all {
            settings.check().unwrap();
            assert_eq!(settings.cluster, all[0].cluster);
            let Listen { api, admin, replication, .. } = settings.listen;
            ports.extend([api, admin, replication].map(|address| address.port()));
            assert!(settings.cluster.regions.contains(&MemberSettings {
                name: settings.region.name,
                replication: replication.into()
            }));
        }
        assert_eq!(ports.len(), 6);
        assert_eq!(all[1].region.data_dir, Path::new("/x/eu-west"));
    }
}
