//! Measures a region's recovery after its links heal: it reconnects, then drains its backlog.

use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::{Instant, sleep};

use super::sample::{Phase, ResourceSamples};
use super::{AWAY, others};
use crate::cluster::{BenchCluster, BenchRegion, EmulatedWan, ReportedVector};
use crate::report::{ReportTable, per_second, quotient};

const RECOVERY_TIMEOUT: Duration = Duration::from_mins(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The interval between samples of memory and disk.
const SAMPLE_EVERY: Duration = Duration::from_secs(2);

/// The drain has begun once more than one in this many changes is applied. Writes from the third region may
/// arrive earlier.
const START_DIVISOR: u64 = 100;

/// A backlog that has begun to drain.
#[derive(Debug)]
pub(super) struct Backlog {
    /// The first region's vector when the links healed.
    target: ReportedVector,
    /// The number of changes missing then.
    changes: u64,
    healed: Instant,
    carried_before: u64,
    /// The last poll before the drain began. `rest` is the backlog at that poll.
    silent_until: Instant,
    rest: u64,
}

/// The figures of a finished drain.
#[derive(Debug)]
pub(super) struct Drain {
    /// The number of changes missing when the links healed.
    changes: u64,
    /// The time spent reconnecting before the drain began.
    reconnect_time: Duration,
    /// The number of changes missing when the drain began.
    rest: u64,
    time: Duration,
    /// All traffic with the other regions since the links healed.
    carried_bytes: u64,
}

impl Backlog {
    /// Heals the links and waits until the drain begins. Fails if fewer than `changes_min` changes are
    /// missing, since the cut then did not hold.
    pub(super) async fn begin(
        cluster: &BenchCluster,
        wan: &EmulatedWan,
        changes_min: u64,
    ) -> anyhow::Result<Self> {
        let away = away(cluster)?;
        let first = cluster.regions.first().context("the cluster has no regions")?;
        let target = first.vector().await?;
        let changes = lacking(&target, &away.vector().await?);
        if changes < changes_min {
            bail!("the partition leaked: {AWAY} lacks only {changes} of {changes_min} writes");
        }
        let carried_before = carried_bytes(wan)?;
        for other in others() {
            wan.set_connected(AWAY, other, true)?;
        }
        let healed = Instant::now();
        let (mut silent_until, mut rest) = (healed, changes);
        loop {
            let polled_at = Instant::now();
            let left = lacking(&target, &away.vector().await?);
            if changes - left > changes / START_DIVISOR {
                return Ok(Self { target, changes, healed, carried_before, silent_until, rest });
            }
            (silent_until, rest) = (polled_at, left);
            if healed.elapsed() > RECOVERY_TIMEOUT {
                bail!("after {RECOVERY_TIMEOUT:?} {AWAY} has applied no changes");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the whole backlog is applied.
    pub(super) async fn drain(
        self,
        cluster: &BenchCluster,
        wan: &EmulatedWan,
        samples: &mut ResourceSamples,
    ) -> anyhow::Result<Drain> {
        let Self { target, changes, healed, carried_before, silent_until, rest } = self;
        let away = away(cluster)?;
        let mut last_sample = Instant::now();
        loop {
            let left = lacking(&target, &away.vector().await?);
            if left == 0 {
                break;
            }
            if healed.elapsed() > RECOVERY_TIMEOUT {
                bail!("after {RECOVERY_TIMEOUT:?} {AWAY} still lacks {left} of {changes} changes");
            }
            if last_sample.elapsed() > SAMPLE_EVERY {
                samples.sample(Phase::Draining, changes - left, cluster)?;
                last_sample = Instant::now();
            }
            sleep(POLL_INTERVAL).await;
        }
        let (reconnect_time, time) = (silent_until - healed, silent_until.elapsed());
        let carried_bytes = carried_bytes(wan)? - carried_before;
        Ok(Drain { changes, reconnect_time, rest, time, carried_bytes })
    }
}

impl Drain {
    /// Returns the drain rate in changes a second.
    pub(super) fn per_second(&self) -> f64 {
        per_second(self.rest, self.time)
    }

    pub(super) fn table(&self) -> ReportTable {
        let columns = [
            ("changes lacked", 0),
            ("begins after s", 1),
            ("takes s", 1),
            ("changes/s", 0),
            ("MiB carried", 1),
            ("bytes a change", 0),
        ];
        let mut table = ReportTable::new("", columns);
        let seconds = [self.reconnect_time, self.time].map(|time| time.as_secs_f64());
        let carried = [1 << 20, self.changes].map(|by| quotient(self.carried_bytes, by));
        let figures = [seconds[0], seconds[1], self.per_second(), carried[0], carried[1]];
        table.push(AWAY, [quotient(self.changes, 1)].into_iter().chain(figures));
        table
    }
}

/// Fails unless digests match and the recovery used only the log. The regions must have converged.
pub(super) async fn check(cluster: &BenchCluster) -> anyhow::Result<String> {
    cluster.check_digests().await?;
    let away = away(cluster)?;
    let is_other = |(replica, _): &(&String, &u64)| !replica.starts_with(&format!("{AWAY}:"));
    let shown: u64 = away.vector().await?.iter().filter(is_other).map(|(_, changes)| changes).sum();
    let applied = away.metric(r#"tombolo_changes_applied_total{origin="remote"}"#).await?;
    let joined = away.metric("tombolo_items_repaired_total").await?;
    if applied != shown || joined > 0 {
        bail!(
            "{AWAY} did not catch up from the log alone: it applied {applied} of {shown} changes, \
             and copied {joined} items from snapshots"
        );
    }
    Ok(format!(
        "No state was copied: it has applied each of the others' {shown} changes by itself. The digests \
         of all regions are equal."
    ))
}

fn away(cluster: &BenchCluster) -> anyhow::Result<&BenchRegion> {
    let found = cluster.regions.iter().find(|region| region.name() == AWAY);
    found.context("the partitioned region is not in the cluster")
}

/// Returns the bytes exchanged between the isolated region and all others.
fn carried_bytes(wan: &EmulatedWan) -> anyhow::Result<u64> {
    others().map(|other| wan.carried_bytes(AWAY, other)).sum()
}

/// Counts the changes in `one` that `other` lacks.
fn lacking(one: &ReportedVector, other: &ReportedVector) -> u64 {
    let lacking = |(replica, sequence): (&String, &u64)| {
        sequence.saturating_sub(other.get(replica).copied().unwrap_or(0))
    };
    one.iter().map(lacking).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vector(entries: &[(&str, u64)]) -> ReportedVector {
        entries.iter().map(|(replica, sequence)| ((*replica).to_owned(), *sequence)).collect()
    }

    #[test]
    fn missing_changes_are_counted_per_replica() {
        let one = vector(&[("a", 10), ("b", 3)]);
        assert_eq!(lacking(&one, &vector(&[("a", 4), ("c", 9)])), 9);
        assert_eq!(lacking(&one, &vector(&[("a", 11), ("b", 3)])), 0);
    }

    #[test]
    fn the_rate_excludes_the_reconnect_time() {
        let [reconnect_time, time] = [3, 8].map(Duration::from_secs);
        let drain = Drain {
            changes: 1_010_000,
            reconnect_time,
            rest: 1_000_000,
            time,
            carried_bytes: 20 << 20,
        };
        let table = drain.table().to_string();
        let figures: Vec<_> = table.lines().nth(1).unwrap().split_whitespace().collect();
        assert_eq!(figures, ["eu-west", "1,010,000", "3.0", "8.0", "125,000", "20.0", "21"]);
    }
}
