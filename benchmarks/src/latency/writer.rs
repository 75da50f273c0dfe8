//! Writes at a fixed rate in all regions, and follows some writes to the others.
//!
//! A region answers a read with the write's session as soon as it has the write, so nothing is polled. It
//! checks every waiting read on each commit, so the read is sent just before the write can arrive.

use std::cell::RefCell;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

use super::findings::LatencyResults;
use super::subject::{SUBJECTS, SubjectWrite};
use crate::arrivals::{Arrivals, DueRequest};
use crate::cluster::{PLACES, one_way_min};
use crate::http::{ConnectionPool, TimedResponse};
use crate::load;

/// The concurrent writes per region. Only a stall needs more, and their queueing time counts.
const CLIENTS: usize = 64;
/// The same with those that are queued or being followed.
const PENDING_MAX: usize = 4_096;
/// One in this many writes is followed. The number is coprime with that of the subjects, so each is sampled.
const FOLLOWED_EVERY: u64 = 11;
/// A read is sent this long before the earliest arrival, to allow for timer resolution.
const EARLY: Duration = Duration::from_millis(4);

pub(super) struct PacedWriters {
    /// The regions, in the order of [`PLACES`].
    pub(super) pools: Vec<ConnectionPool>,
    /// Writes a second, of all regions together.
    pub(super) per_second: u32,
    pub(super) warm_up: Duration,
    pub(super) measured: Duration,
    /// Each region's writes in earlier rounds, so that no item is written twice.
    pub(super) written: u64,
}

impl PacedWriters {
    /// Runs one round, rotating the subjects.
    pub(super) async fn run(&mut self, findings: &RefCell<LatencyResults>) -> anyhow::Result<()> {
        let regions = u32::try_from(self.pools.len())?;
        let interval = Duration::from_secs(1) * regions / self.per_second;
        let count = ((self.warm_up + self.measured).as_nanos() / interval.as_nanos()).try_into()?;
        let measured_from = Instant::now() + self.warm_up;
        let region = async |from: usize| {
            // Stagger the regions' schedules.
            let offset = interval * u32::try_from(from)? / regions;
            let arrivals = Arrivals::start(interval, offset, count)?;
            let clients = Semaphore::new(CLIENTS);
            let write = async |DueRequest { nth, intended }| {
                let subject = usize::try_from(nth)? % SUBJECTS.len();
                let write = SUBJECTS[subject].write(PLACES[from], self.written + nth + 1);
                let client = clients.acquire().await?;
                let answer = self.pools[from].send(write.method, &write.path, Some(&write.body));
                let answer = answer.await?.success()?;
                drop(client);
                if intended < measured_from {
                    return anyhow::Ok(());
                }
                load::record(
                    &mut findings.borrow_mut().writes[subject],
                    answer.received - intended,
                );
                let is_reader = |to: &usize| *to != from && nth.is_multiple_of(FOLLOWED_EVERY);
                let readers = (0..self.pools.len()).filter(is_reader);
                let reads = readers.map(|to| self.follow([from, to], &write, &answer, findings));
                try_join_all(reads).await.map(drop)
            };
            let due = stream::unfold((), |()| async { Some((arrivals.next().await?, ())) });
            due.map(Ok).try_for_each_concurrent(PENDING_MAX, &write).await
        };
        try_join_all((0..self.pools.len()).map(&region)).await?;
        self.written += count;
        Ok(())
    }

    /// Records the time from a write's `answer` until region `to` shows it.
    async fn follow(
        &self,
        [from, to]: [usize; 2],
        write: &SubjectWrite,
        answer: &TimedResponse,
        findings: &RefCell<LatencyResults>,
    ) -> anyhow::Result<()> {
        let item = &write.path;
        let place = PLACES[to];
        sleep_until(answer.received + one_way_min(PLACES[from], place)?.saturating_sub(EARLY))
            .await;
        let path = format!("{item}?consistency=session&wait_ms=10000&session={}", answer.session);
        let mut read = self.pools[to].send("GET", &path, None).await?;
        // A region forwards or refuses the read if it gives up waiting.
        while read.status == 503 || (read.is_success() && read.served_by != place) {
            ensure!(answer.received.elapsed() < super::CONVERGENCE_TIMEOUT, "{place} lacks {item}");
            sleep_until(read.received + EARLY).await;
            read = self.pools[to].send("GET", &path, None).await?;
        }
        ensure!(read.body["value"] == write.value, "{item} is wrong in {place}: {}", read.body);
        findings.borrow_mut().record_read([from, to], read.received - answer.received);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
