//! Writes at a fixed rate in all regions and passes each acknowledged write to a callback.

use std::rc::Rc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::site::Site;
use super::subject::{SUBJECTS, SubjectWrite};
use crate::arrivals::Arrivals;

/// The concurrent writes per region. Only a stall needs more, and their queueing time counts.
const CLIENTS: usize = 64;

/// The rate and duration of a load.
#[derive(Debug, Clone, Copy)]
pub(super) struct WriteSchedule {
    /// Writes a second, of all regions together.
    pub(super) per_second: u32,
    pub(super) time: Duration,
    /// Writes are numbered after this, so that no two loads write the same items.
    pub(super) after: u64,
    /// Maps a write's number and the region count to its write concern.
    pub(super) regions_min: fn(u64, usize) -> usize,
}

/// An acknowledged write.
#[derive(Debug)]
pub(super) struct TimedWrite {
    /// The index of its region.
    pub(super) from: usize,
    /// Its number in this load and region, from 0.
    pub(super) nth: u64,
    /// Its write concern.
    pub(super) regions_min: usize,
    /// Its index in [`SUBJECTS`].
    pub(super) subject: usize,
    pub(super) operation: SubjectWrite,
    /// The intended send time.
    pub(super) intended: Instant,
    /// The time of the acknowledgement.
    pub(super) at: Instant,
    /// A session token that covers only this write.
    pub(super) session: String,
}

impl WriteSchedule {
    /// Returns the time between two writes in one region.
    fn interval(self, regions: u32) -> Duration {
        Duration::from_secs(1) * regions / self.per_second
    }
}

/// Writes to all `sites`, rotating the subjects. Returns when all writes are acknowledged or one fails.
pub(super) async fn write(
    sites: &[Rc<Site>],
    schedule: WriteSchedule,
    acknowledged: Rc<dyn Fn(TimedWrite)>,
) -> anyhow::Result<()> {
    let regions = u32::try_from(sites.len())?;
    let interval = schedule.interval(regions);
    let count = u64::try_from(schedule.time.as_nanos() / interval.as_nanos().max(1))?;
    let mut tasks = JoinSet::new();
    for ((from, site), nth) in sites.iter().enumerate().zip(0..) {
        // Stagger the regions' schedules.
        let arrivals = Rc::new(Arrivals::start(interval, interval * nth / regions, count)?);
        for _ in 0..CLIENTS {
            let client = Client {
                from,
                regions: sites.len(),
                site: Rc::clone(site),
                arrivals: Rc::clone(&arrivals),
                after: schedule.after,
                regions_min: schedule.regions_min,
                acknowledged: Rc::clone(&acknowledged),
            };
            tasks.spawn_local(client.run());
        }
    }
    while let Some(ended) = tasks.join_next().await {
        ended??;
    }
    Ok(())
}

struct Client {
    regions_min: fn(u64, usize) -> usize,
    from: usize,
    regions: usize,
    site: Rc<Site>,
    arrivals: Rc<Arrivals>,
    after: u64,
    acknowledged: Rc<dyn Fn(TimedWrite)>,
}

impl Client {
    async fn run(self) -> anyhow::Result<()> {
        while let Some(arrival) = self.arrivals.next().await {
            let (from, nth, intended) = (self.from, arrival.nth, arrival.intended);
            let subject = usize::try_from(nth)? % SUBJECTS.len();
            let operation = SUBJECTS[subject].write(&self.site.name, self.after + nth + 1);
            let regions_min = (self.regions_min)(nth, self.regions);
            let SubjectWrite { method, path, body, .. } = &operation;
            let path = match regions_min {
                1 => path,
                w => &format!("{path}?w={w}&timeout_ms=60000"),
            };
            let reply = self.site.send(method, path, Some(body)).await?.require_success()?;
            let (at, session) = (reply.at, reply.session);
            (self.acknowledged)(TimedWrite {
                from,
                nth,
                regions_min,
                subject,
                operation,
                intended,
                at,
                session,
            });
        }
        Ok(())
    }
}

/// No write waits for other regions.
pub(super) fn own_region(_: u64, _: usize) -> usize {
    1
}

/// Most writes wait for their own region alone, some for one more, some for all.
pub(super) fn mostly_own_region(nth: u64, regions: usize) -> usize {
    match nth % 64 {
        21 => 2.min(regions),
        42 => regions,
        _ => 1,
    }
}

#[cfg(test)]
mod tests;
