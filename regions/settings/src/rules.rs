//! These rules refuse values that are valid alone but not together.

use std::time::Duration;

use tombolo_datatypes::ItemLimits;

use super::{Http, Journal, Leader, Origin, RedisSettings, Replication, Settings, SettingsError};

/// The overhead of a change beyond its values: key, ids and vectors.
const CHANGE_MARGIN_BYTES: usize = 64 << 10;

impl Settings {
    /// Returns the limits of one item.
    pub fn item_limits(&self) -> ItemLimits {
        let Self { http, items, replication, .. } = self;
        // The deletion of a set is one change, and must fit into a frame beside a batch.
        let room = replication.frame_bytes_max.saturating_sub(replication.batch_bytes);
        let item_bytes_max = items.item_bytes_max.min(room / 2).max(http.value_bytes_max);
        let change_bytes_min = ItemLimits::CHANGE_VALUES_MAX * http.value_bytes_max;
        // Generated files spell out every default, so only another value shows a choice.
        let is_chosen = items.item_bytes_max != ItemLimits::ITEM_BYTES_DEFAULT;
        let redis_bytes_max = match items.redis_bytes_max {
            0 if is_chosen => item_bytes_max,
            0 => ItemLimits::REDIS_BYTES_DEFAULT,
            given => given,
        };
        ItemLimits {
            value_bytes_max: http.value_bytes_max,
            item_bytes_max,
            change_bytes_max: room.min(3 * item_bytes_max).max(change_bytes_min),
            room_bytes: usize::MAX,
            memory_bytes_max: self.overlay.collections_bytes_max,
            redis_bytes_max,
            removal_bytes_max: items.removal_bytes_max,
            siblings_max: items.siblings_max,
            conflicts_max: items.conflicts_max,
            conflict_bytes_max: items.conflict_bytes_max,
        }
    }

    /// Returns the longest Redis string. Settings of earlier releases may allow only small changes, which lower it.
    pub fn redis_string_bytes_max(&self) -> usize {
        let given = self.redis.string_bytes_max;
        if given <= self.http.value_bytes_max {
            return given;
        }
        let room = self.item_limits().change_bytes_max.saturating_sub(CHANGE_MARGIN_BYTES);
        given.min(room).max(self.http.value_bytes_max)
    }

    /// Raises the defaults that are too small for a raised `http.value_bytes_max`. Other values stay as they are.
    pub(super) fn fit_largest_value(&mut self) {
        if self.http.value_bytes_max <= Http::default().value_bytes_max {
            return;
        }
        let string_bytes = self.redis.string_bytes_max;
        if string_bytes == RedisSettings::default().string_bytes_max
            && string_bytes < self.http.value_bytes_max
        {
            self.redis.string_bytes_max = self.http.value_bytes_max;
            self.origins.0.insert("redis.string_bytes_max", Origin::Derived);
        }
        let group_bytes = self.leader.group_bytes_max;
        if group_bytes == Leader::default().group_bytes_max && group_bytes < self.group_bytes_min()
        {
            self.leader.group_bytes_max = self.group_bytes_min();
            self.origins.0.insert("leader.group_bytes_max", Origin::Derived);
        }
        let segment_bytes = self.journal.segment_bytes;
        if segment_bytes == Journal::default().segment_bytes
            && segment_bytes < self.segment_bytes_min()
        {
            self.journal.segment_bytes = self.segment_bytes_min();
            self.origins.0.insert("journal.segment_bytes", Origin::Derived);
        }
        let frame_bytes = self.replication.frame_bytes_max;
        if frame_bytes == Replication::default().frame_bytes_max
            && frame_bytes < self.frame_bytes_min()
        {
            self.replication.frame_bytes_max = self.frame_bytes_min();
            self.origins.0.insert("replication.frame_bytes_max", Origin::Derived);
        }
    }

    pub(super) fn group_bytes_min(&self) -> usize {
        self.http.value_bytes_max.saturating_add(CHANGE_MARGIN_BYTES)
    }

    fn segment_bytes_min(&self) -> u64 {
        number(self.leader.group_bytes_max).saturating_mul(2)
    }

    fn frame_bytes_min(&self) -> usize {
        let change_bytes = self.http.value_bytes_max.saturating_mul(ItemLimits::CHANGE_VALUES_MAX);
        change_bytes.saturating_add(self.replication.batch_bytes)
    }
}

/// Refuses the first setting that is too small for another.
pub(super) fn check(settings: &Settings) -> Result<(), SettingsError> {
    let Settings { items, leader, journal, redis, replication, .. } = settings;
    let group_bytes_max = number(leader.group_bytes_max);
    let batch_bytes = number(replication.batch_bytes);
    let frame_bytes_max = number(replication.frame_bytes_max);
    // Settings of earlier releases may have a small frame, which lowers the default instead.
    let is_raised = items.item_bytes_max > ItemLimits::ITEM_BYTES_DEFAULT;
    let raised_item_bytes = if is_raised { number(items.item_bytes_max) } else { 0 };
    // Only a raised limit of strings is refused if it does not fit. The default is lowered.
    let is_unmet = redis.string_bytes_max > RedisSettings::default().string_bytes_max
        && redis.string_bytes_max > settings.redis_string_bytes_max();
    let string_change_bytes =
        if is_unmet { number(redis.string_bytes_max + CHANGE_MARGIN_BYTES) } else { 0 };
    let minima = [
        Minimum {
            key: "leader.group_bytes_max",
            given: group_bytes_max,
            needed: number(settings.group_bytes_min()),
            beside: "http.value_bytes_max + 65536",
            reason: "the largest value must fit in one journal write",
        },
        Minimum {
            key: "journal.segment_bytes",
            given: journal.segment_bytes,
            needed: settings.segment_bytes_min(),
            beside: "leader.group_bytes_max × 2",
            reason: "one journal write must fit in a segment file",
        },
        Minimum {
            key: "journal.journal_bytes_max",
            given: journal.journal_bytes_max,
            needed: journal.segment_bytes.saturating_mul(4),
            beside: "journal.segment_bytes × 4",
            reason: "the journal frees space in whole segment files",
        },
        Minimum {
            key: "replication.frame_bytes_max",
            given: frame_bytes_max,
            needed: number(settings.frame_bytes_min()),
            beside: "http.value_bytes_max × 8 + replication.batch_bytes",
            reason: "a frame must hold a full batch plus the largest change",
        },
        Minimum {
            key: "replication.frame_bytes_max",
            given: frame_bytes_max,
            needed: raised_item_bytes.saturating_mul(2).saturating_add(batch_bytes),
            beside: "items.item_bytes_max × 2 + replication.batch_bytes",
            reason: "the deletion of the largest set must fit in a frame",
        },
        Minimum {
            key: "replication.frame_bytes_max",
            given: frame_bytes_max,
            needed: string_change_bytes + batch_bytes,
            beside: "redis.string_bytes_max + 65536 + replication.batch_bytes",
            reason: "the longest Redis string must fit in a frame",
        },
        Minimum {
            key: "items.item_bytes_max",
            given: number(items.item_bytes_max),
            needed: string_change_bytes.div_ceil(3),
            beside: "(redis.string_bytes_max + 65536) ÷ 3",
            reason: "the longest Redis string must fit in a change",
        },
        Minimum {
            key: "replication.window_bytes_max",
            given: number(replication.window_bytes_max),
            needed: batch_bytes,
            beside: "replication.batch_bytes",
            reason: "a full batch must fit in the send window",
        },
        Minimum {
            key: "replication.held_back_bytes_max",
            given: number(replication.held_back_bytes_max),
            needed: frame_bytes_max,
            beside: "replication.frame_bytes_max",
            reason: "the buffer must hold all changes of one frame",
        },
        Minimum {
            key: "replication.silence_ms_max",
            given: milliseconds(replication.silence_max),
            needed: milliseconds(replication.heartbeat).saturating_mul(3),
            beside: "replication.heartbeat_ms × 3",
            reason: "one late heartbeat must not open the circuit breaker",
        },
        Minimum {
            key: "replication.backoff_ms_max",
            given: milliseconds(replication.backoff_max),
            needed: milliseconds(replication.backoff_min),
            beside: "replication.backoff_ms_min",
            reason: "the longest delay cannot be shorter than the first",
        },
    ];
    match minima.into_iter().find(|minimum| minimum.given < minimum.needed) {
        Some(Minimum { key, given, needed, beside, reason }) => {
            Err(SettingsError::BelowDerivedMinimum { key, given, needed, beside, reason })
        }
        None => Ok(()),
    }
}

struct Minimum {
    key: &'static str,
    given: u64,
    needed: u64,
    beside: &'static str,
    reason: &'static str,
}

fn number(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;

    use super::*;

    fn defaults() -> Settings {
        Settings::for_region(RegionId::new("us-east").unwrap(), "/data")
    }

    /// Returns the setting that is refused after `change`, and its minimum.
    fn refused(change: impl FnOnce(&mut Settings)) -> (&'static str, u64) {
        let mut settings = defaults();
        change(&mut settings);
        match check(&settings).unwrap_err() {
            SettingsError::BelowDerivedMinimum { key, needed, .. } => (key, needed),
            other => panic!("{other}"),
        }
    }

    #[test]
    fn defaults_go_together() {
        assert_eq!(check(&defaults()).ok(), Some(()));
    }

    #[test]
    fn one_setting_allows_larger_values_even_in_a_file_that_spells_out_the_defaults() {
        let raised = |value_bytes_max| {
            let mut settings = defaults();
            settings.http.value_bytes_max = value_bytes_max;
            let Settings { leader, journal, replication, .. } =
                Settings::parse(&settings.to_toml(), "a.toml".as_ref(), []).unwrap();
            (
                leader.group_bytes_max >> 10,
                journal.segment_bytes >> 10,
                replication.frame_bytes_max >> 10,
            )
        };
        assert_eq!(raised(2 << 20), (4_096, 16_384, 24_576));
        assert_eq!(raised(16 << 20), (16_448, 32_896, 131_328));
    }

    #[test]
    fn the_item_limit_is_at_least_a_value_and_fits_the_frame() {
        let limits = |change: fn(&mut Settings)| {
            let mut settings = defaults();
            change(&mut settings);
            let limits = settings.item_limits();
            (limits.item_bytes_max, limits.change_bytes_max)
        };
        assert_eq!(limits(|_| {}), (8 << 20, (24 << 20) - (256 << 10)));
        assert_eq!(limits(|s| s.http.value_bytes_max = 16 << 20), (16 << 20, 128 << 20));
        let small_frame =
            |s: &mut Settings| s.replication.frame_bytes_max = (8 << 20) + (256 << 10);
        assert_eq!(limits(small_frame), (4 << 20, 8 << 20));
        assert_eq!(
            refused(|s| s.items.item_bytes_max = 16 << 20),
            ("replication.frame_bytes_max", (32 << 20) + (256 << 10))
        );
    }

    #[test]
    fn a_chosen_item_limit_covers_redis_unless_that_has_its_own() {
        let mut settings = defaults();
        assert_eq!(settings.item_limits().redis_bytes_max, 256 << 20);
        settings.items.item_bytes_max = 2 << 20;
        assert_eq!(settings.item_limits().redis_bytes_max, 2 << 20);
        settings.items.redis_bytes_max = 100 << 20;
        assert_eq!(settings.item_limits().redis_bytes_max, 100 << 20);
    }

    #[test]
    fn a_value_below_its_derived_minimum_is_refused() {
        assert_eq!(
            refused(|s| s.leader.group_bytes_max = (1 << 20) + (64 << 10) - 1),
            ("leader.group_bytes_max", (1 << 20) + (64 << 10))
        );
        assert_eq!(
            refused(|s| s.journal.segment_bytes = (8 << 20) - 1),
            ("journal.segment_bytes", 8 << 20)
        );
        assert_eq!(
            refused(|s| s.journal.journal_bytes_max = (64 << 20) - 1),
            ("journal.journal_bytes_max", 64 << 20)
        );
        assert_eq!(
            refused(|s| s.replication.frame_bytes_max = (8 << 20) + (256 << 10) - 1),
            ("replication.frame_bytes_max", (8 << 20) + (256 << 10))
        );
        assert_eq!(
            refused(|s| s.replication.window_bytes_max = (256 << 10) - 1),
            ("replication.window_bytes_max", 256 << 10)
        );
        assert_eq!(
            refused(|s| s.replication.held_back_bytes_max = (24 << 20) - 1),
            ("replication.held_back_bytes_max", 24 << 20)
        );
        assert_eq!(
            refused(|s| s.replication.silence_max = Duration::from_millis(299)),
            ("replication.silence_ms_max", 300)
        );
        assert_eq!(
            refused(|s| s.replication.backoff_max = Duration::from_millis(49)),
            ("replication.backoff_ms_max", 50)
        );
    }

    #[test]
    fn a_value_at_its_derived_minimum_is_accepted() {
        let mut settings = defaults();
        settings.leader.group_bytes_max = (1 << 20) + (64 << 10);
        settings.journal.segment_bytes = 2 * number(settings.leader.group_bytes_max);
        settings.journal.journal_bytes_max = 4 * settings.journal.segment_bytes;
        settings.replication.frame_bytes_max = (8 << 20) + (256 << 10);
        settings.replication.window_bytes_max = 256 << 10;
        settings.replication.held_back_bytes_max = settings.replication.frame_bytes_max;
        settings.replication.silence_max = Duration::from_millis(300);
        settings.replication.backoff_max = Duration::from_millis(50);
        assert_eq!(check(&settings).ok(), Some(()));
    }

    #[test]
    fn the_longest_redis_string_follows_values_changes_and_memory() {
        let longest = |change: fn(&mut Settings)| {
            let mut settings = defaults();
            change(&mut settings);
            settings.fit_largest_value();
            settings.fit_memory(None);
            check(&settings).unwrap();
            settings.redis_string_bytes_max() >> 10
        };
        assert_eq!(longest(|_| {}), 5 << 10);
        assert_eq!(longest(|s| s.http.value_bytes_max = 8 << 20), 8 << 10);
        assert_eq!(longest(|s| s.redis.string_bytes_max = 16 << 20), 16 << 10);
        assert_eq!(longest(|s| s.redis.string_bytes_max = 4 << 10), 4);
        assert_eq!(longest(|s| s.region.memory_bytes_max = 256 << 20), 2 << 10);
        assert_eq!(longest(|s| s.replication.frame_bytes_max = (8 << 20) + (256 << 10)), 5 << 10);
        let small = |s: &mut Settings| {
            s.http.value_bytes_max = 64 << 10;
            s.replication.frame_bytes_max = 2 << 20;
        };
        assert_eq!(longest(small), 2_048 - 256 - 64);

        let raised = |change: fn(&mut Settings)| {
            refused(|s| {
                s.redis.string_bytes_max = 12 << 20;
                change(s);
            })
            .0
        };
        assert_eq!(
            raised(|s| s.replication.frame_bytes_max = 12 << 20),
            "replication.frame_bytes_max"
        );
        assert_eq!(raised(|s| s.items.item_bytes_max = 4 << 20), "items.item_bytes_max");
    }
}
