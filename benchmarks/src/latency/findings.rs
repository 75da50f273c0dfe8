//! Collects a run's latencies by data type, consistency level, region and link.

mod sections;

use std::collections::BTreeSet;
use std::time::Duration;

use hdrhistogram::Histogram;

use super::level::Level;
use super::observers::WriteObservation;
use super::subject::SUBJECTS;
use super::writer::TimedWrite;
use crate::{cluster, load};

/// All times, in nanoseconds.
#[derive(Debug)]
pub(super) struct LatencyResults {
    regions: Vec<String>,
    /// The time from a write's due time to its acknowledgement, by subject.
    writes: Vec<Histogram<u64>>,
    /// The same by region.
    writes_in: Vec<Histogram<u64>>,
    /// Writes that wait for one other region, or for all.
    waits: Vec<Wait>,
    /// Reads by the author in its own region, by level.
    own_reads: Vec<Histogram<u64>>,
    /// The time from the acknowledgement until another region sees the write.
    links: Vec<Link>,
    /// The same less the one-way delay, by subject.
    beyond: Vec<Histogram<u64>>,
    /// The same by level.
    beyond_at: Vec<Histogram<u64>>,
    /// Remote reads that do not wait.
    at_once: Histogram<u64>,
    at_once_visible: u64,
}

/// The latencies from one region to another.
#[derive(Debug)]
struct Link {
    from: usize,
    to: usize,
    one_way: Duration,
    /// The time until a write is readable.
    times: Histogram<u64>,
    /// The time until a probe arrives.
    probes: Histogram<u64>,
}

/// One region's writes that wait for `others` other regions.
#[derive(Debug)]
struct Wait {
    from: usize,
    others: usize,
    /// The round trip to the farthest of the `others` nearest regions.
    round_trip: Duration,
    times: Histogram<u64>,
}

impl LatencyResults {
    pub(super) fn new(regions: &[&str]) -> anyhow::Result<Self> {
        let histograms = |count| (0..count).map(|_| load::histogram()).collect::<Result<_, _>>();
        let mut links = Vec::new();
        for from in 0..regions.len() {
            for to in (0..regions.len()).filter(|to| *to != from) {
                let one_way = cluster::one_way(regions[from], regions[to])?;
                let (times, probes) = (load::histogram()?, load::histogram()?);
                links.push(Link { from, to, one_way, times, probes });
            }
        }
        let mut waits = Vec::new();
        for from in 0..regions.len() {
            let mut round_trips: Vec<_> = links.iter().filter(|link| link.from == from).collect();
            round_trips.sort_by_key(|link| link.one_way);
            for others in BTreeSet::from([1, round_trips.len()]) {
                let round_trip = 2 * round_trips[others - 1].one_way;
                waits.push(Wait { from, others, round_trip, times: load::histogram()? });
            }
        }
        Ok(Self {
            regions: regions.iter().map(ToString::to_string).collect(),
            writes: histograms(SUBJECTS.len())?,
            writes_in: histograms(regions.len())?,
            waits,
            own_reads: histograms(Level::ALL.len())?,
            links,
            beyond: histograms(SUBJECTS.len())?,
            beyond_at: histograms(Level::ALL.len())?,
            at_once: load::histogram()?,
            at_once_visible: 0,
        })
    }

    /// Merges another round of the same regions.
    pub(super) fn add(&mut self, round: &Self) {
        add(&mut self.writes, &round.writes);
        add(&mut self.writes_in, &round.writes_in);
        add(&mut self.own_reads, &round.own_reads);
        add(&mut self.beyond, &round.beyond);
        add(&mut self.beyond_at, &round.beyond_at);
        for (all, wait) in self.waits.iter_mut().zip(&round.waits) {
            all.times += &wait.times;
        }
        for (all, link) in self.links.iter_mut().zip(&round.links) {
            all.times += &link.times;
            all.probes += &link.probes;
        }
        self.at_once += &round.at_once;
        self.at_once_visible += round.at_once_visible;
    }

    pub(super) fn record_write(&mut self, written: &TimedWrite) {
        let took = written.at - written.intended;
        if written.regions_min > 1 {
            let is_it = |wait: &&mut Wait| {
                (wait.from, wait.others + 1) == (written.from, written.regions_min)
            };
            self.waits.iter_mut().filter(is_it).for_each(|wait| record(&mut wait.times, took));
            return;
        }
        record(&mut self.writes[written.subject], took);
        record(&mut self.writes_in[written.from], took);
    }

    /// Records an observation of a write.
    pub(super) fn record_read(
        &mut self,
        written: &TimedWrite,
        level: Level,
        seen: WriteObservation,
    ) {
        match seen {
            WriteObservation::ByAuthor { took } => {
                record(&mut self.own_reads[level as usize], took);
            }
            WriteObservation::AtOnce { took, is_visible } => {
                record(&mut self.at_once, took);
                self.at_once_visible += u64::from(is_visible);
            }
            WriteObservation::Remote { to, since } => {
                let Some(link) = self.link(written.from, to) else { return };
                record(&mut link.times, since);
                // Jitter can make a write faster than the mean delay.
                let beyond = since.saturating_sub(link.one_way);
                record(&mut self.beyond[written.subject], beyond);
                record(&mut self.beyond_at[level as usize], beyond);
            }
        }
    }

    pub(super) fn record_probe(&mut self, from: usize, to: usize, took: Duration) {
        if let Some(link) = self.link(from, to) {
            record(&mut link.probes, took);
        }
    }

    fn link(&mut self, from: usize, to: usize) -> Option<&mut Link> {
        self.links.iter_mut().find(|link| (link.from, link.to) == (from, to))
    }
}

fn add(all: &mut [Histogram<u64>], round: &[Histogram<u64>]) {
    all.iter_mut().zip(round).for_each(|(all, times)| *all += times);
}

fn record(times: &mut Histogram<u64>, time: Duration) {
    times.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;
    use crate::latency::writer::TimedWrite;

    /// Builds the first region's first write, acknowledged `ms` after it was due.
    fn written(ms: u64, regions_min: usize) -> TimedWrite {
        let intended = Instant::now();
        TimedWrite {
            from: 0,
            nth: 0,
            regions_min,
            subject: 0,
            operation: SUBJECTS[0].write("us-east", 1),
            intended,
            at: intended + Duration::from_millis(ms),
            session: String::new(),
        }
    }

    #[test]
    fn visibility_is_reported_beyond_the_one_way_delay() {
        let mut findings = LatencyResults::new(&["us-east", "eu-west"]).unwrap();
        let since = Duration::from_micros(35_254 + 2_000);
        let seen = WriteObservation::Remote { to: 1, since };
        findings.record_read(&written(1, 1), Level::Session, seen);
        findings.record_probe(0, 1, Duration::from_micros(35_254 + 100));
        let link = findings.link(0, 1).unwrap();
        let beyond = [&link.times, &link.probes].map(|times| link.beyond_ms(times));
        for (found, expected) in beyond.into_iter().flatten().zip([2.0, 2.0, 0.1, 0.1]) {
            assert!((found - expected).abs() < 0.05, "{found} {expected}");
        }
        assert!(link.meets_goal());
        assert!(!findings.link(1, 0).unwrap().meets_goal(), "nothing was measured");
    }

    #[test]
    fn results_include_all_rounds() {
        let regions = ["us-east", "eu-west"];
        let [mut all, mut round] = [(); 2].map(|()| LatencyResults::new(&regions).unwrap());
        let since = Duration::from_millis(50);
        for (regions_min, seen) in [
            (1, WriteObservation::ByAuthor { took: since }),
            (1, WriteObservation::Remote { to: 1, since }),
            (2, WriteObservation::AtOnce { took: since, is_visible: true }),
        ] {
            round.record_write(&written(1, regions_min));
            round.record_read(&written(1, 1), Level::Session, seen);
        }
        round.record_probe(0, 1, since);
        // Each count comes from a separate histogram.
        let counts = |findings: &LatencyResults| {
            let of = |times: &[Histogram<u64>]| times.iter().map(Histogram::len).sum::<u64>();
            let LatencyResults { writes, writes_in, own_reads, beyond, beyond_at, .. } = findings;
            let [link, ..] = &*findings.links else { panic!("there are links") };
            let single = [&findings.waits[0].times, &link.times, &link.probes, &findings.at_once];
            let groups = [writes, writes_in, own_reads, beyond, beyond_at].map(|times| of(times));
            (groups, single.map(Histogram::len), findings.at_once_visible)
        };
        assert_eq!(counts(&round), ([2, 2, 1, 1, 1], [1; 4], 1));
        all.add(&round);
        all.add(&round);
        assert_eq!(counts(&all), ([4, 4, 2, 2, 2], [2; 4], 2));
    }

    #[test]
    fn writes_that_wait_for_other_regions_are_not_counted_among_the_others() {
        let mut findings = LatencyResults::new(&["us-east", "eu-west", "ap-southeast"]).unwrap();
        findings.record_write(&written(1, 1));
        findings.record_write(&written(80, 2));
        findings.record_write(&written(250, 3));
        assert_eq!(findings.writes[0].len(), 1);
        let waits = findings.waits.iter().filter(|wait| wait.from == 0);
        let waits: Vec<_> = waits
            .map(|wait| (wait.others, wait.round_trip.as_millis(), wait.times.max() / 1_000_000))
            .collect();
        assert_eq!(waits, [(1, 70, 80), (2, 235, 250)]);
    }
}
