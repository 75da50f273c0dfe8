//! Draws latency by percentile. The axis counts nines, to show the tail as far as it was measured.

use std::fmt::{self, Write as _};

use hdrhistogram::Histogram;

use super::legend;
use super::plot::Plot;
use super::scale::AxisScale;
use crate::report::figures::{format_figure, quotient};
use crate::report::times::LatencyCurve;

/// The percentiles that are labelled on the axis and marked on each curve.
const PERCENTILES: [&str; 6] = ["0", "50", "90", "99", "99.9", "99.99"];
/// Points of a curve for each nine.
const POINTS_A_NINE: u32 = 24;

/// Draws a curve per histogram. An empty histogram is skipped but keeps its colour.
pub(super) fn draw(page: &mut String, times: &[LatencyCurve]) -> fmt::Result {
    let measured = times.iter().enumerate().filter(|(_, times)| !times.ns.is_empty());
    let measured: Vec<(usize, &LatencyCurve)> = measured.collect();
    if measured.is_empty() {
        return writeln!(page, "<p>Nothing was measured.</p>");
    }
    let longest = measured.iter().map(|(_, times)| nines(&times.ns)).fold(1.0, f64::max);
    let ticks = PERCENTILES.iter().filter_map(|label| {
        let nines = nines_of(label.parse::<f64>().ok()? / 100.0);
        (nines <= longest + 1e-9).then(|| (nines, (*label).to_owned()))
    });
    let x = AxisScale::with_ticks(0.0, longest, ticks.collect());
    let low = measured.iter().map(|(_, times)| ms(times.ns.min())).fold(f64::INFINITY, f64::min);
    let high = measured.iter().map(|(_, times)| ms(times.ns.max())).fold(0.0, f64::max);
    let marked = x.ticks.clone();
    legend(page, measured.iter().map(|(nth, times)| (*nth, times.name.as_str())))?;
    let mut plot =
        Plot::begin(page, Plot::HALF, (x, "percentile"), (AxisScale::for_times(low, high), "ms"))?;
    for (nth, LatencyCurve { name, ns }) in measured {
        let last = nines(ns);
        let steps = (0..).map(|step| f64::from(step) / f64::from(POINTS_A_NINE));
        let steps = steps.take_while(|nines| *nines < last).chain([last]);
        let points: Vec<_> = steps.map(|nines| (nines, at(ns, nines))).collect();
        plot.line(nth, name, &points)?;
        for (nines, label) in marked.iter().filter(|(nines, _)| *nines <= last).skip(1) {
            let ms = at(ns, *nines);
            plot.point(
                nth,
                (*nines, ms),
                &format!("{name}: p{label} {} ms", format_figure(ms, 2)),
            )?;
        }
    }
    plot.end()
}

/// Returns the nines that the sample count resolves: 2 for 100 samples, 3 for 1,000.
fn nines(ns: &Histogram<u64>) -> f64 {
    quotient(ns.len(), 1).log10().max(0.1)
}

fn nines_of(quantile: f64) -> f64 {
    -(1.0 - quantile).log10()
}

/// Returns the latency in milliseconds at the percentile with this many nines.
fn at(ns: &Histogram<u64>, nines: f64) -> f64 {
    ms(ns.value_at_quantile(1.0 - 10_f64.powf(-nines)))
}

fn ms(ns: u64) -> f64 {
    quotient(ns, 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_curve_ends_at_the_nines_that_were_measured() {
        let mut ns = Histogram::new_with_bounds(1_000, 60_000_000_000, 3).unwrap();
        for ms in 1..=1_000_u64 {
            ns.record(ms * 1_000_000).unwrap();
        }
        let mut drawn = String::new();
        draw(&mut drawn, &[LatencyCurve { name: "PUT".to_owned(), ns }]).unwrap();
        assert!(
            drawn.contains("<title>PUT: p99 990.") && drawn.contains(">99.9</text>"),
            "{drawn}"
        );
        assert!(!drawn.contains("99.99"), "{drawn}");
    }
}
