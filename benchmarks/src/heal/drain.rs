//! Measures a region's recovery after its links heal: it reconnects, then drains its backlog.

use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::{Instant, sleep};

use super::{AWAY, others};
use crate::cluster::{BenchCluster, BenchRegion, EmulatedWan, ReportedVector, poll};
use crate::report::{ReportTable, per_second, quotient};

const RECOVERY_TIMEOUT: Duration = Duration::from_mins(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The drain has begun once more than one in this many changes is applied. Writes from the third region may
/// arrive earlier.
const START_DIVISOR: u64 = 100;

/// A backlog that has begun to drain.
#[derive(Debug)]
pub(super) struct DrainingBacklog {
    /// The first region's vector when the links healed.
    target: ReportedVector,
    /// The number of changes missing then.
    changes: u64,
    healed: Instant,
    /// The last poll before the drain began. `rest` is the backlog at that poll.
    silent_until: Instant,
    rest: u64,
}

impl DrainingBacklog {
    /// Heals the links and waits until the drain begins. Fails if fewer than `changes_min` changes are
    /// missing, since the cut then did not hold.
    pub(super) async fn begin(
        cluster: &BenchCluster,
        wan: &EmulatedWan,
        changes_min: u64,
    ) -> anyhow::Result<Self> {
        let away = &cluster.regions[1];
        let first = cluster.regions.first().context("the cluster has no regions")?;
        let target = first.vector().await?;
        let changes = lacking(&target, &away.vector().await?);
        if changes < changes_min {
            bail!("the partition leaked: {AWAY} lacks only {changes} of {changes_min} writes");
        }
        for other in others() {
            wan.set_connected(AWAY, other, true)?;
        }
        let healed = Instant::now();
        let mut silent_until = healed;
        let mut rest = changes;
        loop {
            let polled_at = Instant::now();
            let left = lacking(&target, &away.vector().await?);
            if changes - left > changes / START_DIVISOR {
                return Ok(Self { target, changes, healed, silent_until, rest });
            }
            (silent_until, rest) = (polled_at, left);
            if healed.elapsed() > RECOVERY_TIMEOUT {
                bail!("after {RECOVERY_TIMEOUT:?} {AWAY} has applied no changes");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the whole backlog is applied. Returns the changes a second, without the time to reconnect.
    pub(super) async fn drain(self, away: &BenchRegion) -> anyhow::Result<(f64, ReportTable)> {
        let Self { target, changes, healed, silent_until, rest } = self;
        let is_drained = async || Ok(lacking(&target, &away.vector().await?) == 0);
        poll(POLL_INTERVAL, RECOVERY_TIMEOUT, is_drained).await.context("a backlog remains")?;
        let waited = silent_until - healed;
        let took = silent_until.elapsed();
        let columns = [("changes lacked", 0), ("begins after s", 1), ("takes s", 1)];
        let mut table = ReportTable::new("", columns);
        table.push(AWAY, [quotient(changes, 1), waited.as_secs_f64(), took.as_secs_f64()]);
        Ok((per_second(rest, took), table))
    }
}

/// Fails unless digests match and the recovery used only the log. The regions must have converged.
pub(super) async fn check(cluster: &BenchCluster) -> anyhow::Result<String> {
    cluster.check_digests().await?;
    let away = &cluster.regions[1];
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
}
