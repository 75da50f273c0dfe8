//! States what the figures mean. Each run checks each statement, and the page marks one that it contradicts.

use std::fmt::Write as _;

use super::configuration::{ASYNC, Configuration, REGIONS};
use super::failures::{FailureImpact, FailureScenario, OBSERVER};
use super::healthy::Measured;
use super::tables::round_trip_ms;

/// The time that a request may take beyond its round trips, for syncs and jitter.
const OVERHEAD_MS: f64 = 20.0;

const LOCAL: Configuration = Configuration::MultiLeader { w: 1 };
const TWO_COPIES: Configuration = Configuration::MultiLeader { w: 2 };
const SEMI_SYNC: Configuration = Configuration::LeaderFollower { acks: "semi_sync" };
const SYNC: Configuration = Configuration::LeaderFollower { acks: "sync" };
const BALANCED: Configuration = Configuration::Quorum { w: 2, r: 2, ordered: true };
const READ_ALL: Configuration = Configuration::Quorum { w: 1, r: 3, ordered: true };
const WRITE_ALL: Configuration = Configuration::Quorum { w: 3, r: 1, ordered: true };

/// The figures of one run.
struct StrategyFigures<'a> {
    healthy: &'a [Measured],
    failures: &'a [(FailureScenario, Vec<FailureImpact>)],
    /// The round trips from the home to its nearest and its farthest peer.
    nearest_ms: f64,
    farthest_ms: f64,
}

type ConclusionCheck = fn(&StrategyFigures<'_>) -> bool;

const CONCLUSIONS: [(&str, ConclusionCheck); 9] = [
    (
        "**One copy costs no round trip.** `multi_leader` writes are local in every region, and `async` writes\n  \
         at the home. Other regions lack such a write until it is shipped, so a lost disk can lose it.",
        |run| run.write_takes(LOCAL, &[0, 1, 2], 0.0) && run.write_takes(ASYNC, &[0], 0.0),
    ),
    (
        "**A second copy costs one round trip** to the nearest region: `w=2`, or `semi_sync` at the home. An ordered\n  \
         quorum write with W=2 costs two. `sync` and W=3 wait for the farthest region.",
        |run| {
            let at_home = |configuration, ms| run.write_takes(configuration, &[0], ms);
            [TWO_COPIES, SEMI_SYNC].into_iter().all(|it| at_home(it, run.nearest_ms))
                && at_home(BALANCED, 2.0 * run.nearest_ms)
                && [SYNC, WRITE_ALL].into_iter().all(|it| at_home(it, run.farthest_ms))
        },
    ),
    (
        "**A home adds its distance.** Other regions pay a round trip to it for each write and each `strong` read.",
        |run| {
            let strong = run.reads(ASYNC, "strong").map(|ms| ms[OBSERVER] - ms[0]);
            run.write_takes(ASYNC, &[OBSERVER], run.nearest_ms)
                && strong.is_some_and(|ms| is_about(ms, run.nearest_ms))
        },
    ),
    (
        "**A session is the cheap way to read your own writes.** It waits only until the write arrives, which takes\n  \
         half a round trip at most. `eventual` reads never wait, and can be stale for that long.",
        |run| {
            let within = |level, ms_max| {
                let latencies = run.reads(LOCAL, level);
                latencies.is_some_and(|all| all.iter().all(|ms| *ms < ms_max + OVERHEAD_MS))
            };
            within("session", run.farthest_ms / 2.0) && within("eventual", 0.0)
        },
    ),
    (
        "**Two copies survive the loss of a region.** With `w=2`, `semi_sync` or W=2 R=2, no acknowledged write goes\n  \
         missing, and the other regions go on writing. A `semi_sync` table whose home is lost pauses until it has failed over.",
        |run| {
            let survives = |failure: FailureScenario, configuration| {
                run.impact(failure, configuration).is_some_and(|impact| {
                    let mut regions = impact.writes.iter().enumerate();
                    impact.missing == 0
                        && regions.all(|(nth, it)| it.is_ok() || failure.victim() == Some(nth))
                })
            };
            let mut configurations = [TWO_COPIES, SEMI_SYNC, BALANCED].into_iter();
            configurations.all(|it| {
                survives(FailureScenario::Follower, it) && survives(FailureScenario::Home, it)
            })
        },
    ),
    (
        "**Needing every region stops writes when a follower is lost.** That applies to `sync`, to W=3, and to ordered\n  \
         writes with W=1 R=3.",
        |run| {
            [SYNC, WRITE_ALL, READ_ALL]
                .into_iter()
                .all(|it| run.stops(FailureScenario::Follower, it))
        },
    ),
    (
        "**Requests go around a cut link to the home.** `async`, `semi_sync`, multi-leader and W=2 R=2 writes go on, and so do `strong` reads.",
        |run| {
            let stops = |configuration| run.stops(FailureScenario::Link, configuration);
            ![ASYNC, SEMI_SYNC, LOCAL, TWO_COPIES, BALANCED].into_iter().any(stops)
                && !run.refuses(FailureScenario::Link, SEMI_SYNC, "strong")
        },
    ),
    (
        "**A failure stops some reads too.** Without a home, `bounded` reads need recent word from every region.\n  \
         `quorum` reads with R=3 need every region.",
        |run| {
            run.refuses(FailureScenario::Follower, LOCAL, "bounded")
                && run.refuses(FailureScenario::Follower, READ_ALL, "quorum")
        },
    ),
    (
        "**No configuration loses an acknowledged write** if the region returns with its disk.",
        |run| run.failures.iter().flat_map(|(_, impacts)| impacts).all(|impact| impact.lost == 0),
    ),
];

/// Lists the conclusions in Markdown.
pub(super) fn list(
    healthy: &[Measured],
    failures: &[(FailureScenario, Vec<FailureImpact>)],
) -> anyhow::Result<String> {
    let [home, nearest, farthest] = REGIONS;
    let (nearest_ms, farthest_ms) = (round_trip_ms(home, nearest)?, round_trip_ms(home, farthest)?);
    let figures = StrategyFigures { healthy, failures, nearest_ms, farthest_ms };
    let mut list = String::new();
    for (text, holds) in CONCLUSIONS {
        let mark = if holds(&figures) { "" } else { "NOT CONFIRMED BY THIS RUN: " };
        writeln!(list, "- {mark}{text}")?;
    }
    Ok(list)
}

fn is_about(ms: f64, expected_ms: f64) -> bool {
    (ms - expected_ms).abs() < OVERHEAD_MS
}

impl StrategyFigures<'_> {
    fn measured(&self, configuration: Configuration) -> Option<&Measured> {
        self.healthy.iter().find(|measured| measured.configuration == configuration)
    }

    fn write_takes(&self, configuration: Configuration, regions: &[usize], ms: f64) -> bool {
        let measured = self.measured(configuration);
        measured.is_some_and(|it| regions.iter().all(|region| is_about(it.write_ms[*region], ms)))
    }

    /// The latency of a read level, by region.
    fn reads(&self, configuration: Configuration, level: &str) -> Option<&[f64]> {
        let reads = self.measured(configuration)?.reads.iter().find(|it| it.level == level)?;
        Some(&reads.latency_ms)
    }

    fn impact(&self, failure: FailureScenario, of: Configuration) -> Option<&FailureImpact> {
        let (_, impacts) = self.failures.iter().find(|(scenario, _)| *scenario == failure)?;
        impacts.iter().find(|impact| impact.configuration == of)
    }

    /// Returns true if the observing region refused reads at `level`.
    fn refuses(&self, failure: FailureScenario, of: Configuration, level: &'static str) -> bool {
        self.impact(failure, of).is_some_and(|impact| impact.refused_levels.contains(&level))
    }

    /// Returns true if the observing region's writes did not resume.
    fn stops(&self, failure: FailureScenario, configuration: Configuration) -> bool {
        self.impact(failure, configuration).is_some_and(|impact| impact.writes[OBSERVER].is_err())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conclusion_that_the_figures_contradict_is_marked() {
        let first = |local_ms| {
            let measured = |configuration, write_ms: [f64; 3]| Measured {
                configuration,
                write_ms: write_ms.into(),
                reads: Vec::new(),
            };
            let healthy =
                [measured(LOCAL, [1.0, 1.0, local_ms]), measured(ASYNC, [1.0, 72.0, 239.0])];
            list(&healthy, &[]).unwrap()
        };
        assert!(first(1.0).starts_with("- **One copy"));
        assert!(first(70.0).starts_with("- NOT CONFIRMED BY THIS RUN: **One copy"));
    }

    #[test]
    fn the_published_run_confirms_every_conclusion() {
        let page = include_str!("../../STRATEGIES.md");
        for (text, _) in CONCLUSIONS {
            assert!(page.contains(&format!("\n- {text}\n")), "{text}");
        }
    }
}
