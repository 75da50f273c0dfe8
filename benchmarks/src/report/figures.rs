//! Computes and formats figures.

use std::time::Duration;

/// Returns the median, or 0 without figures.
pub(crate) fn median(figures: impl IntoIterator<Item = f64>) -> f64 {
    let mut figures: Vec<f64> = figures.into_iter().collect();
    figures.sort_by(f64::total_cmp);
    let lower = figures.len().saturating_sub(1) / 2;
    let upper = figures.len() / 2;
    match (figures.get(lower), figures.get(upper)) {
        (Some(lower), Some(upper)) => f64::midpoint(*lower, *upper),
        _ => 0.0,
    }
}

/// Divides two counts. Returns 0 if the divisor is 0.
#[expect(clippy::cast_precision_loss, reason = "figures are shown to three digits, not to 53 bits")]
pub(crate) fn quotient(dividend: u64, divisor: u64) -> f64 {
    if divisor == 0 { 0.0 } else { dividend as f64 / divisor as f64 }
}

pub(crate) fn mib(bytes: u64) -> f64 {
    quotient(bytes, 1 << 20)
}

pub(crate) fn per_second(count: u64, time: Duration) -> f64 {
    let microseconds = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
    quotient(count, microseconds) * 1e6
}

/// Formats a figure with thousands separators and no decimals.
pub(crate) fn whole(figure: f64) -> String {
    format_figure(figure, 0)
}

/// Formats a figure with thousands separators and `decimals` places.
pub(super) fn format_figure(figure: f64, decimals: usize) -> String {
    let text = format!("{figure:.decimals$}");
    let (digits, fraction) = text.split_at(text.find('.').unwrap_or(text.len()));
    let mut grouped = String::new();
    for (index, digit) in digits.chars().enumerate() {
        let is_start = index == 0 || grouped.ends_with('-');
        if !is_start && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped + fraction
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_median_is_not_moved_by_an_outlier() {
        assert!((median([1.0, 900.0, 2.0]) - 2.0).abs() < 1e-9);
        assert!((median([4.0, 1.0, 2.0, 900.0]) - 3.0).abs() < 1e-9);
        assert!(median([]).abs() < 1e-9);
    }

    #[test]
    fn figures_are_shown_in_their_unit() {
        assert_eq!(whole(per_second(180_000, Duration::from_secs(5))), "36,000");
        assert_eq!(
            [0.0, 999.4, 999.5, 1e6, -1_234.0, -123.0].map(whole),
            ["0", "999", "1,000", "1,000,000", "-1,234", "-123"]
        );
        assert_eq!(
            [0.0, 1_234.567, -0.5].map(|figure| format_figure(figure, 2)),
            ["0.00", "1,234.57", "-0.50"]
        );
    }
}
