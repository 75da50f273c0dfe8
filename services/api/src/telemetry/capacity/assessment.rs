//! An assessment gives a resource its level, by its use and by the time that its growth leaves.
#![expect(clippy::cast_precision_loss, reason = "shares and rates need few digits")]

use core::time::Duration;

use tokio::time::Instant;
use tombolo_bodies::capacity::{CapacityLevel, CapacityResourceBody};

use super::history::{History, Sample};
use super::resource::{Fills, Resource};

const CRITICAL_PERCENT: u64 = 95;
/// Below this use, growth raises no level. The change feed may fill half of the journal, and then stops.
const FORECAST_PERCENT: u64 = 60;
const WARNING_TIME_LEFT: Duration = Duration::from_hours(24);
const CRITICAL_TIME_LEFT: Duration = Duration::from_hours(1);
/// A forecast raises the level only if it lies within this many times the age of the history.
const FORECAST_REACH: u32 = 50;
/// The time for which a queue must stay full.
const BURST: Duration = Duration::from_secs(30);

/// Assesses `resource` by its growth in the last `period`.
pub(super) fn assess(
    resource: Resource,
    history: &History,
    now: Instant,
    period: Duration,
) -> CapacityResourceBody {
    let Resource { name, description, remedy, unit, setting, fills, used, limit, .. } = resource;
    let growth_per_s = match fills {
        Fills::WithTime => history.growth(Sample { at: now, value: used }, period),
        _ => None,
    };
    let time_left = growth_per_s.filter(|growth| *growth > 0.0).and_then(|growth| {
        Duration::try_from_secs_f64(limit.saturating_sub(used) as f64 / growth).ok()
    });
    let level = match fills {
        Fills::WithLoad => level_by_use(resource),
        Fills::WithTime => {
            level_by_use(resource).max(level_by_time(resource, time_left, history.age(now)))
        }
        Fills::InBursts if history.age(now) < BURST => CapacityLevel::Ok,
        Fills::InBursts => {
            let recent = history.within(now, BURST).map(|sample| sample.value);
            level_by_use(Resource { used: recent.fold(used, u64::min), ..resource })
        }
        Fills::ByOperators => level_by_use(resource).min(CapacityLevel::Warning),
    };
    let full_in_s = time_left.map(|left| left.as_secs());
    CapacityResourceBody {
        name: name.to_owned(),
        description: description.to_owned(),
        used,
        limit,
        unit,
        setting: setting.map(str::to_owned),
        remedy: remedy.to_owned(),
        level,
        growth_per_s,
        full_in_s,
        items: Vec::new(),
    }
}

/// Takes the forecast from a resource that stops growing by itself, until its use has passed that point.
pub(super) fn without_early_forecast(resource: Resource) -> Resource {
    if has_reached(resource, FORECAST_PERCENT) { resource } else { resource.fills(Fills::WithLoad) }
}

fn has_reached(resource: Resource, percent: u64) -> bool {
    u128::from(resource.used) * 100 >= u128::from(resource.limit) * u128::from(percent)
}

fn level_by_use(resource: Resource) -> CapacityLevel {
    if has_reached(resource, CRITICAL_PERCENT) {
        CapacityLevel::Critical
    } else if has_reached(resource, resource.warning_percent) {
        CapacityLevel::Warning
    } else {
        CapacityLevel::Ok
    }
}

fn level_by_time(
    resource: Resource,
    time_left: Option<Duration>,
    observed: Duration,
) -> CapacityLevel {
    let Some(left) = time_left else { return CapacityLevel::Ok };
    if !has_reached(resource, FORECAST_PERCENT)
        || left > WARNING_TIME_LEFT.min(observed * FORECAST_REACH)
    {
        CapacityLevel::Ok
    } else if left > CRITICAL_TIME_LEFT {
        CapacityLevel::Warning
    } else {
        CapacityLevel::Critical
    }
}

#[cfg(test)]
mod tests {
    use super::super::history::KEPT;
    use super::CapacityLevel::{Critical, Ok, Warning};
    use super::*;

    const LIMIT: u64 = 1_000_000;

    /// Samples a use every five seconds, and assesses it at `end_s`.
    fn sampled(fills: Fills, end_s: u64, used: impl Fn(u64) -> u64) -> CapacityResourceBody {
        let start = Instant::now();
        let at = |s| start + Duration::from_secs(s);
        let mut history = History::default();
        for s in (0..end_s).step_by(5) {
            history.push(Sample { at: at(s), value: used(s) });
        }
        let resource = Resource::count("x", "x", "X.").fills(fills).at(used(end_s), LIMIT);
        assess(resource, &history, at(end_s), KEPT)
    }

    /// Assesses a use that has grown to `used` at a steady rate.
    fn grown(fills: Fills, end_s: u64, used: u64, per_s: u64) -> CapacityResourceBody {
        sampled(fills, end_s, |s| used - (end_s - s) * per_s)
    }

    #[test]
    fn a_resource_warns_at_four_fifths_and_is_critical_near_its_limit() {
        let levels = |fills| {
            [799_999, 800_000, 949_999, 950_000, 2 * LIMIT]
                .map(|used| grown(fills, 60, used, 0).level)
        };
        for fills in [Fills::WithLoad, Fills::WithTime, Fills::InBursts] {
            assert_eq!(levels(fills), [Ok, Warning, Warning, Critical, Critical], "{fills:?}");
        }
        assert_eq!(levels(Fills::ByOperators), [Ok, Warning, Warning, Warning, Warning]);
    }

    #[test]
    fn growth_warns_a_day_ahead_and_is_critical_an_hour_ahead() {
        for (per_s, full_in_s, level) in
            [(3, 100_000, Ok), (4, 75_000, Warning), (80, 3_750, Warning), (100, 3_000, Critical)]
        {
            let assessment = grown(Fills::WithTime, 1_800, 700_000, per_s);
            assert_eq!(assessment.full_in_s, Some(full_in_s));
            assert_eq!(assessment.level, level, "at {per_s} a second");
        }
    }

    #[test]
    fn a_forecast_raises_no_level_at_a_low_use_or_from_a_short_history() {
        for (end_s, used) in [(1_800, 599_000), (20, 700_000)] {
            let assessment = grown(Fills::WithTime, end_s, used, 100);
            assert_eq!(assessment.full_in_s, Some((LIMIT - used) / 100));
            assert_eq!(assessment.level, Ok);
        }
    }

    #[test]
    fn a_journal_that_only_the_feed_fills_has_no_forecast() {
        let journal = Resource::bytes("journal", "x", "X.").fills(Fills::WithTime);
        let fills = |used: u64| without_early_forecast(journal.at(used, LIMIT)).fills;
        assert_eq!([599_999, 600_000].map(fills), [Fills::WithLoad, Fills::WithTime]);
    }

    #[test]
    fn a_rising_load_has_no_forecast() {
        let assessment = grown(Fills::WithLoad, 1_800, 700_000, 100);
        assert_eq!(assessment.full_in_s, None);
        assert_eq!(assessment.level, Ok);
    }

    #[test]
    fn a_queue_warns_only_if_it_stays_full() {
        let full_from = |start_s| move |s| if s < start_s { 0 } else { LIMIT };
        assert_eq!(sampled(Fills::InBursts, 20, full_from(0)).level, Ok);
        assert_eq!(sampled(Fills::InBursts, 100, full_from(80)).level, Ok);
        assert_eq!(sampled(Fills::InBursts, 100, full_from(70)).level, Critical);
    }
}
