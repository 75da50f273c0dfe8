//! One alarm for each wrong clock, however many links show it.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::status::ClusterStatus;

pub(super) fn alarms(status: &ClusterStatus) -> Vec<Finding> {
    let mut problems = BTreeMap::new();
    for (from, link) in status.links().filter(|(_, link)| !link.wrong_clock.is_empty()) {
        let skew_ms = link.clock_skew_ms.unwrap_or_default();
        let skew = format::period(Duration::from_millis(skew_ms.unsigned_abs()));
        let mut suspects = link.wrong_clock.clone();
        suspects.sort();
        let problem = match &suspects[..] {
            [one] if (one == from) == (skew_ms < 0) => {
                format!("the clock of {one} is {skew} ahead")
            }
            [one] => format!("the clock of {one} is {skew} behind"),
            both => format!("the clocks of {} differ by {skew}", format::list(both)),
        };
        problems.entry(suspects).or_insert(problem);
    }
    // Another region may know which of two clocks is wrong.
    let is_decided =
        |both: &[String]| both.len() > 1 && both.chunks(1).any(|one| problems.contains_key(one));
    let open = problems.iter().filter(|(suspects, _)| !is_decided(suspects));
    open.map(|(suspects, problem)| of_clock(suspects, problem)).collect()
}

fn of_clock(suspects: &[String], problem: &str) -> Finding {
    Finding {
        id: format!("clock-{}", suspects.join("_")),
        title: format!("The clock of {} is wrong", suspects.join(" or ")),
        effect: "Reads and writes work, but an older write can win over a newer concurrent one."
            .into(),
        ..Finding::error(
            Check::Clocks,
            problem.to_owned(),
            "Synchronize the machines' clocks with NTP. No region needs a restart; see \
             docs/operating/troubleshooting.md#a-wrong-clock.",
        )
    }
}
