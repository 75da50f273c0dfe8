//! Maps figures to positions on an axis and chooses its ticks.

use crate::report::figures::format_figure;

/// The approximate number of ticks.
const TICKS: f64 = 5.0;
/// The ratio of largest to smallest figure from which the axis is logarithmic.
const SPREAD_MAX: f64 = 20.0;
/// The widest ratio on a logarithmic axis. Smaller figures are clamped.
const FACTOR_MAX: f64 = 10_000.0;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct AxisScale {
    low: f64,
    high: f64,
    is_logarithmic: bool,
    /// The ticks' values and labels.
    pub(super) ticks: Vec<(f64, String)>,
}

impl AxisScale {
    pub(super) fn with_ticks(low: f64, high: f64, ticks: Vec<(f64, String)>) -> Self {
        Self { low, high, is_logarithmic: false, ticks }
    }

    /// Creates a linear axis with round ticks that covers `low` to `high`.
    pub(super) fn linear(low: f64, high: f64) -> Self {
        let step = step(((high - low) / TICKS).max(1e-9));
        let first = (low / step).floor();
        let steps = ((high / step).ceil() - first).max(1.0);
        let decimals = if step < 1.0 { -step.log10().floor() } else { 0.0 };
        let ticks = numbers(steps).map(|nth| (first + nth) * step);
        let ticks: Vec<_> = ticks.map(|tick| (tick, label(tick, decimals))).collect();
        Self { low: first * step, high: (first + steps) * step, is_logarithmic: false, ticks }
    }

    /// Creates an axis for times: linear from 0 if they are similar, and logarithmic otherwise.
    pub(super) fn for_times(low: f64, high: f64) -> Self {
        if high < SPREAD_MAX * low {
            return Self::linear(0.0, high);
        }
        let high = high.max(1e-6);
        let low = low.max(high / FACTOR_MAX);
        let first = low.log10().floor();
        let ticks = numbers(high.log10().ceil() - first).flat_map(|nth| {
            let power = first + nth;
            [1.0, 2.0, 5.0].map(|digit| (digit * 10_f64.powf(power), label_of(digit, power)))
        });
        let ticks: Vec<_> = ticks.filter(|(tick, _)| (low..=high * 1.001).contains(tick)).collect();
        Self { low, high, is_logarithmic: true, ticks }
    }

    /// Returns the position of `figure`, from 0 to 1.
    pub(super) fn position(&self, figure: f64) -> f64 {
        let (low, high, figure) = if self.is_logarithmic {
            (self.low.ln(), self.high.ln(), figure.max(self.low).ln())
        } else {
            (self.low, self.high, figure)
        };
        ((figure - low) / (high - low).max(f64::MIN_POSITIVE)).clamp(0.0, 1.0)
    }
}

/// Counts from 0 to `last`.
fn numbers(last: f64) -> impl Iterator<Item = f64> {
    std::iter::successors(Some(0.0), |number| Some(number + 1.0))
        .take_while(move |number| *number <= last)
}

/// Rounds `least` up to 1, 2 or 5 times a power of ten.
fn step(least: f64) -> f64 {
    let power = 10_f64.powf(least.log10().floor());
    let digit = [1.0, 2.0, 5.0].into_iter().find(|digit| digit * power >= least * 0.999);
    digit.unwrap_or(10.0) * power
}

fn label_of(digit: f64, power: f64) -> String {
    label(digit * 10_f64.powf(power), -power)
}

fn label(tick: f64, decimals: f64) -> String {
    let decimals = (0..9).take_while(|count| f64::from(*count) < decimals).count();
    format_figure(tick, decimals)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels(scale: &AxisScale) -> Vec<&str> {
        scale.ticks.iter().map(|(_, label)| label.as_str()).collect()
    }

    #[test]
    fn even_steps_are_round_figures_around_what_is_shown() {
        let scale = AxisScale::linear(0.0, 31.0);
        assert_eq!(labels(&scale), ["0", "10", "20", "30", "40"]);
        assert!((scale.position(30.0) - 0.75).abs() < 1e-9);
        assert_eq!(
            labels(&AxisScale::linear(0.0, 1.0)),
            ["0.0", "0.2", "0.4", "0.6", "0.8", "1.0"]
        );
        assert_eq!(labels(&AxisScale::linear(0.0, 0.0)).len(), 2);
    }

    #[test]
    fn times_of_many_sizes_are_shown_by_factors() {
        let scale = AxisScale::for_times(0.4, 21.0);
        assert_eq!(labels(&scale), ["0.5", "1", "2", "5", "10", "20"]);
        assert!(scale.position(0.0) < 1e-9 && (scale.position(21.0) - 1.0).abs() < 1e-9);
        assert_eq!(labels(&AxisScale::for_times(35.0, 48.0)), ["0", "10", "20", "30", "40", "50"]);
        // A time of zero is clamped to the low end.
        assert_eq!(labels(&AxisScale::for_times(0.0, 100.0))[..3], ["0.01", "0.02", "0.05"]);
    }
}
