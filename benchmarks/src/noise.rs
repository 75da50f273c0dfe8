//! Tracks the machine's background load while the servers are idle, and steal time while they work.
//!
//! On a busy machine a waking thread waits for a scheduler tick, which affects every figure. A virtual
//! machine's speed also varies by the minute, so compared sides alternate within [`MachineNoise::round`].

use std::fmt;
use std::time::Duration;

use anyhow::Context as _;
use procfs::{CurrentSI as _, KernelStats};
use serde::{Deserialize, Serialize};
use tokio::time::sleep;

use crate::report::{self, median, quotient};

/// The length of one sample.
const WINDOW: Duration = Duration::from_millis(250);
/// The background load above which figures are not comparable.
const SHARE_MAX: f64 = 0.1;
/// The share of steal time above which a round is repeated.
const STOLEN_SHARE_MAX: f64 = 0.05;
/// The most repeated rounds in a run, so that it ends on a noisy host too.
const REPEATS_MAX: u32 = 4;

/// Shares of all processors' time.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct MachineNoise {
    /// The background load of each sample.
    busy_shares: Vec<f64>,
    /// The steal time of each accepted round.
    #[serde(default)]
    stolen_shares: Vec<f64>,
    /// The number of rounds discarded for steal time.
    #[serde(default)]
    taken_again: u32,
}

/// Processor time of the machine since its start, in clock ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MachineTicks {
    busy: u64,
    /// The busy ticks that the hypervisor gave to other guests.
    stolen: u64,
    all: u64,
}

impl MachineNoise {
    /// Samples the background load. The servers under test must be idle.
    pub(crate) async fn sample(&mut self) -> anyhow::Result<()> {
        let before = MachineTicks::now()?;
        sleep(WINDOW).await;
        let after = MachineTicks::now()?;
        self.busy_shares.push(after.busy_share_since(before));
        Ok(())
    }

    /// Runs one trial per side and returns the results in the order of the sides.
    ///
    /// Every second round runs in reverse, so that a slowing machine favours no side. A round with too much
    /// steal time is repeated.
    pub(crate) async fn round<T>(
        &mut self,
        nth: u32,
        sides: usize,
        mut take: impl AsyncFnMut(usize) -> anyhow::Result<T>,
    ) -> anyhow::Result<Vec<T>> {
        loop {
            let before = MachineTicks::now()?;
            let mut trials = Vec::new();
            for side in order(nth, sides) {
                trials.push((side, take(side).await?));
            }
            let stolen_share = MachineTicks::now()?.stolen_share_since(before);
            if self.accepts(stolen_share) {
                trials.sort_by_key(|(side, _)| *side);
                return Ok(trials.into_iter().map(|(_, trial)| trial).collect());
            }
            let percent = 100.0 * stolen_share;
            report::progress(&format!(
                "CPU steal time was {percent:.0} %; repeating the measurement"
            ));
        }
    }

    /// Runs `count` rounds of the comparison `name`.
    pub(crate) async fn rounds<T: fmt::Debug>(
        &mut self,
        name: &str,
        count: u32,
        sides: usize,
        mut take: impl AsyncFnMut(usize) -> anyhow::Result<T>,
    ) -> anyhow::Result<Vec<Vec<T>>> {
        let mut rounds = Vec::new();
        for nth in 1..=count {
            let trials = self.round(nth, sides, &mut take).await?;
            report::progress(&format!("{name}, round {nth} of {count}: {trials:.1?}"));
            rounds.push(trials);
        }
        Ok(rounds)
    }

    fn accepts(&mut self, stolen_share: f64) -> bool {
        let is_accepted = stolen_share <= STOLEN_SHARE_MAX || self.taken_again >= REPEATS_MAX;
        if is_accepted {
            self.stolen_shares.push(stolen_share);
        } else {
            self.taken_again += 1;
        }
        is_accepted
    }

    /// Merges another run's samples.
    pub(crate) fn add(&mut self, other: Self) {
        self.busy_shares.extend(other.busy_shares);
        self.stolen_shares.extend(other.stolen_shares);
        self.taken_again += other.taken_again;
    }

    /// Describes the background load.
    pub(crate) fn other_work(&self) -> String {
        summary(&self.busy_shares)
    }

    /// Returns the median background load.
    pub(crate) fn share(&self) -> f64 {
        median(self.busy_shares.iter().copied())
    }
}

impl fmt::Display for MachineNoise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "processors busy with other work: {}", self.other_work())?;
        if self.share() > SHARE_MAX {
            write!(f, "; TOO BUSY: do not compare these figures")?;
        }
        if !self.stolen_shares.is_empty() {
            write!(f, "\ntaken by the hypervisor during turns: {}", summary(&self.stolen_shares))?;
            write!(f, "; rounds taken again for that: {}", self.taken_again)?;
        }
        Ok(())
    }
}

fn summary(shares: &[f64]) -> String {
    let most = shares.iter().copied().fold(0.0, f64::max);
    let [middle, most] = [median(shares.iter().copied()), most].map(|share| 100.0 * share);
    format!("{middle:.0} % at the median, {most:.0} % at most")
}

/// Returns the order of the sides in round `nth`.
fn order(nth: u32, sides: usize) -> Vec<usize> {
    let from_first = 0..sides;
    if nth.is_multiple_of(2) { from_first.rev().collect() } else { from_first.collect() }
}

impl MachineTicks {
    pub(crate) fn now() -> anyhow::Result<Self> {
        let cpu = KernelStats::current().context("cannot read the CPU statistics")?.total;
        let [iowait, irq, softirq, stolen] =
            [cpu.iowait, cpu.irq, cpu.softirq, cpu.steal].map(Option::unwrap_or_default);
        // The time of guests is already part of user and nice.
        let busy = cpu.user + cpu.nice + cpu.system + irq + softirq + stolen;
        Ok(Self { busy, stolen, all: busy + cpu.idle + iowait })
    }

    /// Returns the CPU utilization since `before`.
    pub(crate) fn busy_share_since(self, before: Self) -> f64 {
        quotient(self.busy - before.busy, self.all - before.all)
    }

    fn stolen_share_since(self, before: Self) -> f64 {
        quotient(self.stolen.saturating_sub(before.stolen), self.all - before.all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_machine_is_named_and_a_single_burst_is_not() {
        let shown = |busy_shares: &[f64]| {
            MachineNoise { busy_shares: busy_shares.to_vec(), ..Default::default() }.to_string()
        };
        assert_eq!(
            shown(&[0.02, 0.9, 0.04]),
            "processors busy with other work: 4 % at the median, 90 % at most"
        );
        assert!(shown(&[0.02, 0.9, 0.2]).ends_with("TOO BUSY: do not compare these figures"));
    }

    #[tokio::test]
    async fn sides_alternate_and_results_keep_their_order() {
        let mut noise = MachineNoise { taken_again: REPEATS_MAX, ..Default::default() };
        let mut taken = Vec::new();
        for nth in 1..=2 {
            let round = noise.round(nth, 3, async |side| {
                taken.push(side);
                Ok(10 * side)
            });
            assert_eq!(round.await.unwrap(), [0, 10, 20]);
        }
        assert_eq!(taken, [0, 1, 2, 2, 1, 0]);
    }

    #[test]
    fn steal_time_repeats_a_bounded_number_of_rounds() {
        let mut noise = MachineNoise::default();
        assert!(noise.accepts(0.01));
        for _ in 0..REPEATS_MAX {
            assert!(!noise.accepts(0.2));
        }
        assert!(noise.accepts(0.2));
        assert!(
            noise.to_string().ends_with(
                "turns: 11 % at the median, 20 % at most; rounds taken again for that: 4"
            )
        );
    }
}
