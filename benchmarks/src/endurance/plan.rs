//! The plan scales the regions' periods, the samples and the faults to the length of a run.

use std::fmt;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use tombolo_settings::Settings;

use super::{Options, User};

/// The spans that are compared, in percent of the run. Each begins a fifth of the run or more after a start.
pub(super) const FIRST_SPAN: RangeInclusive<u32> = 20..=30;
pub(super) const LAST_SPAN: RangeInclusive<u32> = 90..=100;

const RESTARTING_REGION: usize = 1;
const ABSENT_REGION: usize = 2;
/// Half of the restarts fall into the absence, where each begins a new incarnation.
const RESTART_PERCENTS: [u32; 10] = [32, 36, 41, 43, 45, 47, 49, 56, 63, 70];
const LEAVE_PERCENT: u32 = 40;
const RETURN_PERCENT: u32 = 50;

/// The room that the journal has for each write of the absence.
const JOURNAL_BYTES_PER_WRITE: u64 = 512;
/// The distance from a region's API port to its Redis port.
const REDIS_PORT_OFFSET: u16 = 10;

#[derive(Debug, Clone, Copy)]
pub(super) struct EndurancePlan {
    /// The user that runs alone, if any.
    pub(super) alone: Option<User>,
    /// The life of idempotency keys, short-lived items, conflicts and the feed.
    pub(super) period: Duration,
    /// The size of each user. One that does not run has 0.
    pub(super) shop_rate: u32,
    pub(super) cache_rate: u32,
    pub(super) devices: u32,
    pub(super) base_port: u16,
    minutes: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PlannedFault {
    Leave,
    Return,
    Restart,
}

impl EndurancePlan {
    pub(super) fn new(options: &Options) -> Self {
        let size = |user, size| if options.user.is_none_or(|only| only == user) { size } else { 0 };
        // A user alone keeps more keys, so that their cost shows beside the fixed ones.
        let periods = if options.user.is_some() { 10 } else { 90 };
        Self {
            alone: options.user,
            period: Duration::from_secs((u64::from(options.minutes) * 60 / periods).max(2)),
            shop_rate: size(User::Shop, options.shop_rate),
            cache_rate: size(User::Cache, options.cache_rate),
            devices: size(User::Notes, options.devices),
            base_port: options.base_port,
            minutes: options.minutes,
        }
    }

    /// Returns the samples in a hundredth of the run. They are at most 6 s apart.
    pub(super) fn steps_per_percent(&self) -> u32 {
        self.minutes.div_ceil(10)
    }

    pub(super) fn steps(&self) -> u32 {
        100 * self.steps_per_percent()
    }

    pub(super) fn time_of(&self, step: u32) -> Duration {
        Duration::from_mins(self.minutes.into()) * step / self.steps()
    }

    /// Returns the faults that follow a step's sample, each with its region's index.
    pub(super) fn faults_at(&self, step: u32) -> Vec<(usize, PlannedFault)> {
        let restarts =
            RESTART_PERCENTS.map(|percent| (percent, RESTARTING_REGION, PlannedFault::Restart));
        let absence = [
            (LEAVE_PERCENT, ABSENT_REGION, PlannedFault::Leave),
            (RETURN_PERCENT, ABSENT_REGION, PlannedFault::Return),
        ];
        let faults = restarts.into_iter().chain(absence);
        faults
            .filter(|(percent, ..)| {
                self.alone.is_none() && percent * self.steps_per_percent() == step
            })
            .map(|(_, region, fault)| (region, fault))
            .collect()
    }

    /// Returns the port at which the users report.
    pub(super) fn control_port(&self) -> u16 {
        self.base_port + REDIS_PORT_OFFSET
    }

    pub(super) fn adjust(&self, settings: &mut Settings) {
        settings.listen.redis = Some(redis_address(settings.listen.api));

        settings.requests.idempotency_ttl = self.period;
        settings.changes.retention = self.period;
        settings.items.conflict_retention = self.period;
        // Live devices renew their checkpoints more often then, which would distort a user's costs.
        if self.alone.is_none() {
            settings.changes.checkpoint_retention = 3 * self.period;
        }
        let collection_ms = (u64::from(self.minutes) * 60_000 / 360).max(500);
        settings.items.removals_forgotten_every = Duration::from_millis(collection_ms);

        // The caches must be full before the first span, or their filling would look like a leak.
        settings.region.memory_bytes_max = 1 << 30;
        settings.state.cache_bytes = 4 << 20;
        settings.overlay.recent_bytes_max = 2 << 20;
        settings.overlay.seal_bytes = 4 << 20;
        settings.overlay.replay_bytes = 4 << 20;
        // A backlog arrives in windows, which are scaled like the layers.
        settings.replication.window_bytes_max = 512 << 10;

        // Small segments need small groups, and those need small values.
        settings.http.value_bytes_max = 256 << 10;
        settings.leader.group_bytes_max = 512 << 10;
        settings.journal.segment_bytes = 1 << 20;
        let rate = u64::from(self.shop_rate + self.cache_rate + self.devices);
        let absence = self.time_of((RETURN_PERCENT - LEAVE_PERCENT) * self.steps_per_percent());
        settings.journal.journal_bytes_max =
            (16 << 20) + rate * absence.as_secs() * JOURNAL_BYTES_PER_WRITE;
    }
}

/// Returns the address of the Redis listener beside an API listener.
pub(super) fn redis_address(api: SocketAddr) -> SocketAddr {
    SocketAddr::new(api.ip(), api.port() + REDIS_PORT_OFFSET)
}

impl fmt::Display for PlannedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leave => "is killed, and stays away",
            Self::Return => "returns",
            Self::Restart => "is killed, and restarts",
        })
    }
}

#[cfg(test)]
pub(super) fn for_tests(minutes: u32, user: Option<User>) -> EndurancePlan {
    let base_port = 17_500;
    EndurancePlan::new(&Options {
        minutes,
        user,
        shop_rate: 200,
        cache_rate: 1_000,
        devices: 200,
        base_port,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn times_of(plan: &EndurancePlan, fault: PlannedFault) -> Vec<Duration> {
        let has_fault = |step: &u32| plan.faults_at(*step).iter().any(|(_, found)| *found == fault);
        (0..=plan.steps()).filter(has_fault).map(|step| plan.time_of(step)).collect()
    }

    #[test]
    fn a_run_of_any_length_has_ten_restarts_and_an_absence_of_a_tenth() {
        for minutes in [1, 7, 30, 31, 10_080] {
            let plan = for_tests(minutes, None);
            let length = Duration::from_mins(minutes.into());
            assert_eq!(plan.time_of(plan.steps()), length);
            assert_eq!(times_of(&plan, PlannedFault::Restart).len(), 10);
            let left = times_of(&plan, PlannedFault::Leave)[0];
            assert_eq!(times_of(&plan, PlannedFault::Return), [left + length / 10]);

            let mut settings = Settings::for_region("a".parse().unwrap(), "/a");
            plan.adjust(&mut settings);
            settings.check().unwrap();
        }
    }

    #[test]
    fn a_user_alone_meets_neither_faults_nor_other_users() {
        let plan = for_tests(30, Some(User::Cache));
        assert!((0..=plan.steps()).all(|step| plan.faults_at(step).is_empty()));
        assert_eq!([plan.shop_rate, plan.cache_rate, plan.devices], [0, 1_000, 0]);
    }
}
