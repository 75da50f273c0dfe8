//! Samples the memory and disk use of all regions, and computes how much a partition raises peak memory.

use std::fmt;

use anyhow::Context as _;

use crate::cluster::BenchCluster;
use crate::disk;
use crate::report::{BenchReport, ReportTable, mebibytes, quotient};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// Before the first write.
    Started,
    /// During the writes with all links up.
    Linked,
    /// During the writes with one region cut off.
    Away,
    /// While that region took in its backlog.
    Draining,
}

/// One region's resource use at one moment.
#[derive(Debug, Clone, Copy)]
struct ResourceUse {
    resident_bytes: u64,
    disk_bytes: u64,
}

#[derive(Debug)]
struct Sample {
    phase: Phase,
    writes: u64,
    /// In the order of the regions.
    regions: Vec<ResourceUse>,
}

#[derive(Debug)]
pub(super) struct ResourceSamples {
    regions: Vec<&'static str>,
    samples: Vec<Sample>,
    /// Each region's peak memory per phase, in bytes.
    peaks: Vec<(Phase, Vec<u64>)>,
}

impl ResourceSamples {
    pub(super) fn new(regions: &[&'static str]) -> Self {
        Self { regions: regions.to_vec(), samples: Vec::new(), peaks: Vec::new() }
    }

    /// Resets the memory peaks at the start of a phase.
    pub(super) fn begin(cluster: &BenchCluster) -> anyhow::Result<()> {
        cluster.regions.iter().try_for_each(|region| region.process.reset_peak())
    }

    /// Records the memory peaks at the end of a phase.
    pub(super) fn end(&mut self, phase: Phase, cluster: &BenchCluster) -> anyhow::Result<()> {
        let peaks = cluster.regions.iter().map(|region| region.process.peak_bytes());
        self.peaks.push((phase, peaks.collect::<Result<_, _>>()?));
        Ok(())
    }

    /// Samples every region after `writes` writes of the phase.
    pub(super) fn sample(
        &mut self,
        phase: Phase,
        writes: u64,
        cluster: &BenchCluster,
    ) -> anyhow::Result<()> {
        let take = |region: &crate::cluster::BenchRegion| {
            let resident_bytes = region.process.resident_bytes()?;
            let disk_bytes = disk::used_bytes(&region.data_dir);
            let disk_bytes = disk_bytes.with_context(|| format!("disk of {}", region.name()))?;
            anyhow::Ok(ResourceUse { resident_bytes, disk_bytes })
        };
        let regions = cluster.regions.iter().map(take).collect::<Result<_, _>>()?;
        self.samples.push(Sample { phase, writes, regions });
        Ok(())
    }

    pub(super) fn add_to_report(&self, report: &mut BenchReport) {
        report.push("Memory and disk", &self.growth(), self.table());
    }

    /// Builds a table of memory and disk in MiB, with a row per sample.
    fn table(&self) -> ReportTable {
        let columns = |what| self.regions.iter().map(move |region| (format!("{region} {what}"), 0));
        let writes = [("writes".to_owned(), 0)].into_iter();
        let mut table =
            ReportTable::new("MiB", writes.chain(columns("RSS")).chain(columns("disk")));
        for Sample { phase, writes, regions } in &self.samples {
            let memory = regions.iter().map(|usage| quotient(usage.resident_bytes, 1 << 20));
            let disk = regions.iter().map(|usage| quotient(usage.disk_bytes, 1 << 20));
            table.push(
                phase.to_string(),
                [quotient(*writes, 1)].into_iter().chain(memory).chain(disk),
            );
        }
        table
    }

    /// Describes each region's peak memory before and during the cut.
    fn growth(&self) -> String {
        let growth = self.regions.iter().enumerate().filter_map(|(index, region)| {
            let [linked, away] = self.peaks_of(index)?.map(mebibytes);
            Some(format!("{region} {linked} → {away} MiB"))
        });
        let growth: Vec<_> = growth.collect();
        format!("memory at its peak, all linked → one cut off: {}", growth.join(", "))
    }

    /// Returns the largest growth of any region, or NaN if a phase is missing.
    pub(super) fn growth_mebibytes_max(&self) -> f64 {
        let growth = (0..self.regions.len()).filter_map(|index| self.growth_bytes(index)).max();
        let mebibytes = |bytes: i64| {
            quotient(bytes.unsigned_abs(), 1 << 20) * if bytes < 0 { -1.0 } else { 1.0 }
        };
        growth.map_or(f64::NAN, mebibytes)
    }

    /// Returns the growth of a region's peak memory during the cut. It may be negative.
    fn growth_bytes(&self, index: usize) -> Option<i64> {
        let [linked, away] = self.peaks_of(index)?.map(i64::try_from);
        Some(away.ok()? - linked.ok()?)
    }

    /// Returns a region's peaks before and during the cut.
    fn peaks_of(&self, index: usize) -> Option<[u64; 2]> {
        let peak = |phase| {
            let (_, peaks) = self.peaks.iter().find(|(of, _)| *of == phase)?;
            peaks.get(index).copied()
        };
        Some([peak(Phase::Linked)?, peak(Phase::Away)?])
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Started => "started",
            Self::Linked => "all linked",
            Self::Away => "one cut off",
            Self::Draining => "draining",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds samples of one region in MiB, with peaks that are 50 MiB higher.
    fn samples(usage: &[(Phase, u64)]) -> ResourceSamples {
        let sample = |(phase, mebibytes): &(Phase, u64)| {
            let usage = ResourceUse { resident_bytes: mebibytes << 20, disk_bytes: 7 << 20 };
            Sample { phase: *phase, writes: 5, regions: vec![usage] }
        };
        let peak = |(phase, mebibytes): &(Phase, u64)| (*phase, vec![(mebibytes + 50) << 20]);
        ResourceSamples {
            regions: vec!["us-east"],
            samples: usage.iter().map(sample).collect(),
            peaks: usage.iter().map(peak).collect(),
        }
    }

    #[test]
    fn growth_is_from_peak_to_peak_and_may_be_negative() {
        let grown = [(Phase::Linked, 150), (Phase::Away, 160)];
        assert_eq!(samples(&grown).growth_bytes(0), Some(10 << 20));
        let shrunk = [(Phase::Linked, 150), (Phase::Away, 149)];
        assert_eq!(samples(&shrunk).growth_bytes(0), Some(-(1 << 20)));
        assert_eq!(samples(&[(Phase::Linked, 1)]).growth_bytes(0), None);
    }

    #[test]
    fn the_report_shows_samples_and_growth() {
        let samples = samples(&[(Phase::Linked, 150), (Phase::Away, 1_600)]);
        assert_eq!(
            samples.table().to_string(),
            "MiB           writes   us-east RSS   us-east disk\n\
             all linked         5           150              7\n\
             one cut off        5         1,600              7\n"
        );
        assert_eq!(
            samples.growth(),
            "memory at its peak, all linked → one cut off: us-east 200 → 1,650 MiB"
        );
    }
}
