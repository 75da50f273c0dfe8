//! Reserves the ports of a test cluster against those that run beside it.
//!
//! A region binds its own ports, and must find them free again after a restart. So this process holds the first
//! of each region's ten ports, which the demo leaves unused, and other clusters skip those ten.

use std::net::{Ipv4Addr, TcpListener};

use anyhow::Context as _;

/// This range lies below the ephemeral one, so outgoing connections take none of its ports.
const USUAL_RANGE: &str = "10000-19999";
const REGION_PORTS: u16 = 10;

#[derive(Debug)]
pub(super) struct ReservedPorts {
    pub(super) base: u16,
    _claims: Vec<TcpListener>,
}

impl ReservedPorts {
    /// Reserves consecutive ports for `regions`, which is at least 1.
    pub(super) fn within(range: Option<&str>, regions: usize) -> anyhow::Result<Self> {
        let variable = std::env::var("TOMBOLO_TEST_PORTS").ok();
        let range = range.or(variable.as_deref()).unwrap_or(USUAL_RANGE);
        let bases = bases(range)
            .with_context(|| format!("the ports {range:?} are no range such as {USUAL_RANGE}"))?;
        let mut blocks: Vec<_> = bases.windows(regions).collect();
        // Each cluster begins elsewhere, so that a client of the previous test does not reach it.
        let start = usize::try_from(getrandom::u32()?)? % blocks.len().max(1);
        blocks.rotate_left(start - start % regions);
        blocks.into_iter().find_map(Self::claim).with_context(|| {
            format!("too few ports are free in {range}; each region needs {REGION_PORTS} in a row")
        })
    }

    /// Reserves the ports of a demo with this `base` port, if they are all free.
    pub(super) fn at(base: u16, regions: usize) -> Option<Self> {
        let bases: Vec<_> =
            (base..=u16::MAX - REGION_PORTS).step_by(REGION_PORTS.into()).take(regions).collect();
        (bases.len() == regions).then(|| Self::claim(&bases))?
    }

    fn claim(bases: &[u16]) -> Option<Self> {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let claims = bases.iter().copied().map(bind).collect::<Option<_>>()?;
        let mut others = bases.iter().flat_map(|base| base + 1..=base + (REGION_PORTS - 1));
        others.all(|port| bind(port).is_some()).then_some(Self { base: bases[0], _claims: claims })
    }
}

/// Returns the first port of each whole ten in `range`.
fn bases(range: &str) -> Option<Vec<u16>> {
    let (first, last) = range.split_once('-')?;
    let first = first.parse::<u16>().ok()?.max(1).checked_next_multiple_of(REGION_PORTS)?;
    let last = last.parse::<u16>().ok()?.checked_sub(REGION_PORTS - 1)?;
    Some((first..=last).step_by(REGION_PORTS.into()).collect())
}
