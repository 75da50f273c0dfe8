//! A local relay delays traffic between regions by the measured round trips and jitter of their places.
//!
//! The relay runs on its own threads in this process, as in `tombolo demo`. The caller supplies the
//! bandwidth, since none has been measured.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tombolo_causality::RegionId;
use tombolo_harness::settings::start_relay;
use tombolo_settings::places::{self, Place};
use tombolo_settings::{LatencyMatrix, Settings};
use tombolo_wan::{LinkShape, Wan, WanPlan};

/// The fixed seed of the jitter.
const SEED: u64 = 1;

/// Options of the emulated network. Bandwidth is unlimited by default.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct NetworkOptions {
    /// The bandwidth of each direction of a link.
    pub(crate) bandwidth_bytes_per_s: Option<NonZeroU64>,
    /// A probe listener that is reachable in every place.
    pub(crate) probe: Option<SocketAddr>,
}

#[derive(Debug)]
pub(crate) struct EmulatedWan {
    wan: Wan,
}

impl EmulatedWan {
    /// Routes all links of a cluster, and the probe's, through a relay. The cluster must not be running yet.
    pub(super) fn between(
        cluster: &mut [Settings],
        network: NetworkOptions,
    ) -> anyhow::Result<Self> {
        let mut plan = WanPlan::new(SEED);
        if let Some(probe) = network.probe {
            for settings in &*cluster {
                plan = plan.place(&probe_place(settings.region.name.as_str()), probe);
            }
        }
        for from in &*cluster {
            for to in cluster.iter().filter(|to| to.region.name != from.region.name) {
                let (from, to) = (from.region.name.as_str(), to.region.name.as_str());
                let bandwidth_bytes_per_s = network.bandwidth_bytes_per_s;
                let shape = LinkShape { bandwidth_bytes_per_s, ..shape(from, to)? };
                plan = plan.one_way(from, to, shape);
                if network.probe.is_some() {
                    plan = plan.link(from, &probe_place(to), shape);
                }
            }
        }
        Ok(Self { wan: start_relay(cluster, plan)? })
    }

    /// Links the first of these servers, each in its place, with all others.
    pub(crate) fn around(servers: &[(&str, SocketAddr)]) -> anyhow::Result<Self> {
        let [(first, address), others @ ..] = servers else { bail!("there is no server") };
        let mut plan = WanPlan::new(SEED).place(first, *address);
        for (other, address) in others {
            plan = plan.place(other, *address).link(first, other, shape(first, other)?);
        }
        Ok(Self { wan: Wan::start(&plan)? })
    }

    /// Returns the address at which `from` reaches the server in `to`.
    pub(crate) fn address(&self, from: &str, to: &str) -> anyhow::Result<SocketAddr> {
        Ok(self.wan.address(from, to)?)
    }

    /// Returns the address at which `from` reaches the probe listener in `to`.
    pub(crate) fn probe_address(&self, from: &str, to: &str) -> anyhow::Result<SocketAddr> {
        self.address(from, &probe_place(to))
    }

    /// Returns the TCP payload bytes exchanged by two regions, in both directions.
    pub(crate) fn carried_bytes(&self, one: &str, other: &str) -> anyhow::Result<u64> {
        let there = self.wan.counters(one, other)?.carried_bytes;
        Ok(there + self.wan.counters(other, one)?.carried_bytes)
    }

    /// Replaces the measured round trip between two regions, and its jitter.
    pub(crate) fn set_round_trip(
        &self,
        one: &str,
        other: &str,
        time: Duration,
    ) -> anyhow::Result<()> {
        Ok(self.wan.slow(one, other, LinkShape::with_delay(time / 2))?)
    }

    /// Cuts the link between two regions silently, or heals it.
    pub(crate) fn set_connected(
        &self,
        one: &str,
        other: &str,
        is_connected: bool,
    ) -> anyhow::Result<()> {
        let set = if is_connected { Wan::heal } else { Wan::cut };
        Ok(set(&self.wan, one, other)?)
    }
}

fn probe_place(place: &str) -> String {
    format!("{place}, beside the region")
}

/// Returns the mean one-way delay between two places.
pub(crate) fn one_way(from: &str, to: &str) -> anyhow::Result<Duration> {
    Ok(shape(from, to)?.delay)
}

pub(crate) fn one_way_min(from: &str, to: &str) -> anyhow::Result<Duration> {
    Ok(shape(from, to)?.delay_min())
}

/// Returns a link shape with half the measured round trip and half its deviation.
fn shape(from: &str, to: &str) -> anyhow::Result<LinkShape> {
    let (from, to) = (place(from)?, place(to)?);
    let matrix = LatencyMatrix::measured();
    let jitter = matrix.rtt(from, to).mdev / 2;
    Ok(LinkShape::with_delay(matrix.one_way(from, to)).jitter(jitter))
}

fn place(name: &str) -> anyhow::Result<&'static Place> {
    places::find(RegionId::new(name)?).with_context(|| format!("unknown region {name}"))
}
