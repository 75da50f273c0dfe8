//! The home of the Redis database fails under load. Only the clients of its own region may get errors.
//!
//! Meanwhile all regions write the same notes, and the home writes last. If it is cut off, its consumer reads those
//! writes there, and then gets the losing ones from the other regions. It must get the winners again afterwards.

use core::time::Duration;

use futures_util::future::{join, join_all, try_join_all, try_join3};
use tokio::time::{Instant, sleep_until};
use tombolo_datatypes::Operation;
use tombolo_redis_executor::table_of;
use tombolo_replication::request::WriteOptions;

use super::{Failovers, NOTES, load, pause};
use crate::Random;
use crate::application::consumer::{Consumer, SCANNED_ITEMS_MAX};
use crate::application::redis::{AT_HOME, Errors, QueueClient};
use crate::application::{Application, json, write};
use crate::coverage::{FaultKind, PathKind};
use crate::events::{DirectedFault, Homes, ObservedEvent};
use crate::invariant::Violation;
use crate::network::RegionIndex;

/// The length of a fault that outlasts the failover.
const LONG_MS: u64 = 7_000;
/// The lengths of faults. The short ones end before or during the failover, and the longest outlasts a command's wait.
const LENGTHS_MS: [u64; 8] = [300, 1_500, 2_500, LONG_MS, LONG_MS, LONG_MS, LONG_MS, 11_000];
/// The clients go on for this long after the fault, while the former home returns.
const AFTERMATH_MS: u64 = 1_000;
/// The longest pause between a Redis client's pipelines after the onset. Each change makes a world slower.
const PAUSE_MS_MAX: u64 = 6_000;
/// The notes that each region writes in a round. No later round writes them, because that would mend a wrong copy.
const NOTES_PER_ROUND: u64 = 2;
/// The time in which the other regions write their notes. The home takes as long after them.
const WRITING_MS: u64 = 400;
/// The consumers stay in their own regions for this long after the onset, so that they read those notes.
const STAY: Duration = Duration::from_millis(3 * WRITING_MS);

/// The schedule of one fault of a home.
#[derive(Clone, Copy)]
struct Round<'a> {
    application: Application<'a>,
    kind: FaultKind,
    home: RegionIndex,
    onset: Instant,
    end: Instant,
    first_note: u64,
}

impl Failovers<'_> {
    /// Runs one round, and returns the homes after it.
    pub(super) async fn fail_home(
        &mut self,
        kind: FaultKind,
        homes: &Homes,
    ) -> Result<Homes, Violation> {
        let application = self.application;
        let loses_disk = kind == FaultKind::DirectoryLost;
        let needs_failover = loses_disk || application.0.plan.scenario.is_some();
        let length_ms = if needs_failover { LONG_MS } else { self.random.pick(LENGTHS_MS) };
        let onset = self.draw_onset();
        let end = onset + Duration::from_millis(length_ms + self.random.below(1_000));
        let home = homes[table_of(AT_HOME)];
        let first_note = self.failed_homes * NOTES_PER_ROUND;
        self.failed_homes += 1;
        let round = Round { application, kind, home, onset, end, first_note };
        if loses_disk {
            self.consumers.iter_mut().for_each(|consumer| consumer.may_expire_from = Some(end));
        }

        let regions = 0..application.0.plan.regions;
        let writers = join_all(regions.map(|at| round.write_notes(at, self.random.next_u64())));
        let consumers = self.consumers.iter_mut().enumerate();
        let consumers = consumers.map(|(at, it)| round.consume(it, at, self.random.next_u64()));
        try_join3(
            async { Ok(join(round.inject(), writers).await) },
            try_join_all(self.clients.iter_mut().map(|client| round.send_commands(client))),
            try_join_all(consumers),
        )
        .await?;
        let homes = self.settle().await?;
        if homes[table_of(AT_HOME)] != home {
            application.0.record_path(PathKind::RedisHomeReplaced);
        }
        Ok(homes)
    }
}

impl Round<'_> {
    /// Begins the fault, and ends it. A home that loses its disk is cut off first, so that it has unshipped changes.
    async fn inject(self) {
        let events = &self.application.0.events;
        let fault =
            |kind| DirectedFault { kind, region: self.home, peer: self.home, end: self.end };
        let loses_disk = self.kind == FaultKind::DirectoryLost;
        let first = if loses_disk { FaultKind::RegionCutOff } else { self.kind };
        sleep_until(self.onset).await;
        events.push(ObservedEvent::FaultDue(fault(first)));
        sleep_until(self.end).await;
        if loses_disk {
            events.push(ObservedEvent::FaultDue(fault(self.kind)));
        }
        events.push(ObservedEvent::MendDue);
    }

    async fn send_commands(self, client: &mut QueueClient<'_>) -> Result<(), Violation> {
        let errors = if client.region == self.home { Errors::Excused } else { Errors::Forbidden };
        load(client, self.onset, errors).await?;
        let last = self.end + Duration::from_millis(client.random.below(AFTERMATH_MS));
        while Instant::now() < last {
            let next =
                Instant::now() + Duration::from_millis(1 + client.random.below(PAUSE_MS_MAX));
            sleep_until(next.min(last)).await;
            client.send_any(errors).await?;
        }
        Ok(())
    }

    /// A write may fail, because the consumers' copies are compared only with the regions.
    async fn write_notes(self, region: RegionIndex, seed: u64) {
        let mut random = Random::new(seed);
        let delay_ms = if region == self.home { WRITING_MS } else { 0 };
        sleep_until(self.onset + Duration::from_millis(delay_ms)).await;
        for number in self.first_note..self.first_note + NOTES_PER_ROUND {
            pause(WRITING_MS / NOTES_PER_ROUND, &mut random).await;
            let author = json(&format!("\"{}\"", self.application.0.names[region]));
            let note = write(NOTES, number % SCANNED_ITEMS_MAX as u64, Operation::Put(author));
            self.application.write_one(region, note, WriteOptions::default()).await;
        }
    }

    async fn consume(
        self,
        consumer: &mut Consumer<'_>,
        own: RegionIndex,
        seed: u64,
    ) -> Result<(), Violation> {
        let mut random = Random::new(seed);
        while Instant::now() < self.end + Duration::from_millis(AFTERMATH_MS) {
            let stays = Instant::now() < self.onset + STAY;
            let region = if stays { own } else { random.index(self.application.0.plan.regions) };
            consumer.advance_in(region).await?;
            pause(400, &mut random).await;
        }
        Ok(())
    }
}
