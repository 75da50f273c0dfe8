//! Charts a region's lag while one of its links is cut, and while all are.
//!
//! The chart shows both the observed lag and the lag that the region reports. They should agree.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::{Instant, sleep, sleep_until};

use super::Testbed;
use super::level::Level;
use super::observers::{Observers, WriteObservation};
use super::writer::{self, WriteSchedule};
use crate::cluster::{BenchCluster, BenchRegion, EmulatedWan};
use crate::report::chart::{self, ChartAnnotation, Line};

/// Time between two points of a line.
const STEP: Duration = Duration::from_millis(100);
/// The rate of followed writes: enough for the chart's resolution, and few enough to wait through a cut.
const FOLLOWED_PER_SECOND: u32 = 50;
/// The stages in order, with their lengths in seconds.
const STAGES: [(Stage, u64); 5] = [
    (Stage::Connected, 3),
    (Stage::LinkCut, 6),
    (Stage::Connected, 5),
    (Stage::Isolated, 6),
    (Stage::Connected, 8),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Connected,
    /// The link between the author and the reader is cut.
    LinkCut,
    /// All links of the reader are cut.
    Isolated,
}

/// The times at which a write was acknowledged and became visible, since the start.
type Visibility = (Duration, Duration);

/// Writes in all regions, and follows the first region's writes to the second and third.
pub(super) async fn run(
    Testbed { cluster, wan, sites, .. }: &Testbed,
    per_second: u32,
    after: u64,
) -> anyhow::Result<chart::TimeChart> {
    let [author, reader, ..] = cluster.regions.as_slice() else {
        bail!("too few regions to measure a partition")
    };
    let time = Duration::from_secs(STAGES.iter().map(|(_, seconds)| seconds).sum());
    let visible: Rc<RefCell<Vec<Vec<Visibility>>>> =
        Rc::new(RefCell::new(vec![Vec::new(); sites.len()]));
    let started = Instant::now();
    let observers = Observers::new(sites, {
        let visible = Rc::clone(&visible);
        move |written, _, seen| {
            if let WriteObservation::Remote { to, since } = seen {
                let at = written.at - started;
                visible.borrow_mut()[to].push((at, at + since));
            }
        }
    });
    let remotes: Vec<usize> = (1..sites.len().min(3)).collect();
    let every = u64::from(per_second.div_ceil(FOLLOWED_PER_SECOND * u32::try_from(sites.len())?));
    let follow = {
        let (observers, remotes) = (Rc::clone(&observers), remotes.clone());
        move |written: writer::TimedWrite| {
            if written.from == 0 && written.nth.is_multiple_of(every) {
                observers.follow(written, Level::ReadYourWrites, remotes.clone());
            }
        }
    };
    let schedule = WriteSchedule { per_second, time, after, regions_min: writer::own_region };
    let (written, marks, reported) = tokio::join!(
        writer::write(sites, schedule, Rc::new(follow)),
        run_stages(cluster, wan, started),
        reported_lag(author, reader, started, time),
    );
    written?;
    let (marks, reported) = (marks?, reported?);
    observers.finish().await?;

    let author = author.name();
    let name = format!("{author} → {}, as {0} tells it", reader.name());
    let mut lines = vec![Line { name, points: reported }];
    for to in remotes {
        let name = format!("{author} → {}, as seen from outside", sites[to].name);
        lines.push(Line { name, points: lag(&visible.borrow()[to], time) });
    }
    Ok(chart::TimeChart { height: "lag, ms".to_owned(), lines, marks })
}

/// Cuts and heals links according to the stages.
async fn run_stages(
    cluster: &BenchCluster,
    wan: &EmulatedWan,
    started: Instant,
) -> anyhow::Result<Vec<ChartAnnotation>> {
    let names: Vec<&str> = cluster.regions.iter().map(BenchRegion::name).collect();
    let (author, reader) = (names[0], names[1]);
    let mut marks = Vec::new();
    let mut end = started;
    for (stage, seconds) in STAGES {
        let from_s = (end - started).as_secs_f64();
        end += Duration::from_secs(seconds);
        let to_s = (end - started).as_secs_f64();
        let (cut, name) = match stage {
            Stage::Connected => (vec![], String::new()),
            Stage::LinkCut => (vec![author], format!("link {author} – {reader} cut")),
            Stage::Isolated => {
                let others = names.iter().filter(|name| **name != reader).copied();
                (others.collect(), format!("{reader} has no link"))
            }
        };
        for other in &cut {
            wan.set_connected(reader, other, false)?;
        }
        sleep_until(end).await;
        for other in &cut {
            wan.set_connected(reader, other, true)?;
        }
        if stage != Stage::Connected {
            marks.push(ChartAnnotation { name, from_s, to_s });
        }
    }
    Ok(marks)
}

/// Polls the lag that `reader` reports behind `author`.
async fn reported_lag(
    author: &BenchRegion,
    reader: &BenchRegion,
    started: Instant,
    time: Duration,
) -> anyhow::Result<Vec<(f64, f64)>> {
    let mut points = Vec::new();
    while started.elapsed() < time {
        let link = reader.link(author.name()).await?;
        let lag_ms = link.inbound_lag_ms.context("a link reports no lag")?;
        points.push((started.elapsed().as_secs_f64(), lag_ms));
        sleep(STEP).await;
    }
    Ok(points)
}

/// Returns, for each step, the age of the oldest acknowledged write that is not yet visible.
fn lag(visible: &[Visibility], time: Duration) -> Vec<(f64, f64)> {
    let steps = (0..).map(|step| STEP * step).take_while(|now| *now <= time);
    let at = |now: Duration| {
        let missing = visible
            .iter()
            .filter(|(written, visible)| (..=now).contains(written) && *visible > now);
        let oldest = missing.map(|(written, _)| *written).min().unwrap_or(now);
        (now.as_secs_f64(), now.saturating_sub(oldest).as_secs_f64() * 1e3)
    };
    steps.map(at).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_is_the_age_of_the_oldest_write_that_is_missing() {
        let ms = Duration::from_millis;
        let visible = [(ms(50), ms(90)), (ms(150), ms(310)), (ms(250), ms(310))];
        let lag: Vec<_> = lag(&visible, ms(400)).into_iter().map(|(_, ms)| ms.round()).collect();
        assert_eq!(lag, [0.0, 0.0, 50.0, 150.0, 0.0]);
    }
}
