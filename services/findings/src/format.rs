//! Numbers, lists and keys as people read them.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::time::Duration;

/// An abridged list has this many names.
const NAMES_LISTED: usize = 5;

/// A number with thousands separators.
pub fn count(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1000), number % 1000),
    }
}

/// A number with a noun whose plural ends in "s".
pub fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// A size in decimal units, rounded down.
pub fn bytes(size: u64) -> String {
    let units = [(1_000_000_000_000, "TB"), (1_000_000_000, "GB"), (1_000_000, "MB"), (1000, "kB")];
    match units.into_iter().find(|(unit, _)| size >= *unit) {
        Some((unit, name)) => format!("{}.{} {name}", count(size / unit), size % unit * 10 / unit),
        None => format!("{size} B"),
    }
}

/// A duration in its one or two largest units, rounded down.
pub fn duration_ms(ms: u64) -> String {
    let s = ms / 1000;
    match s {
        0 => format!("{ms} ms"),
        1..10 => format!("{s}.{} s", ms % 1000 / 100),
        10..60 => format!("{s} s"),
        60..3600 => format!("{} min {} s", s / 60, s % 60),
        3600..86_400 => format!("{} h {} min", s / 3600, s / 60 % 60),
        _ => format!("{} d {} h", count(s / 86_400), s / 3600 % 24),
    }
}

/// A measured latency, or a dash if there is none.
pub fn latency_ms(ms: Option<f64>) -> String {
    match ms {
        None => "–".to_owned(),
        Some(ms) if ms < 1.0 => format!("{ms:.2} ms"),
        Some(ms) if ms < 10.0 => format!("{ms:.1} ms"),
        Some(ms) if ms < 1000.0 => format!("{ms:.0} ms"),
        Some(ms) => format!("{:.1} s", ms / 1000.0),
    }
}

/// A time in one unit, rounded to the nearest, as in "3 hours".
pub fn period(time: Duration) -> String {
    let units = [(86_400, "day"), (3600, "hour"), (60, "minute"), (1, "second")];
    let seconds = time.saturating_add(Duration::from_millis(500)).as_secs();
    if !time.is_zero() && time < Duration::from_secs(1) {
        return format!("{} ms", time.as_millis());
    }
    let (unit, name) = units.into_iter().find(|(unit, _)| seconds >= 2 * unit).unwrap_or(units[3]);
    counted(seconds.saturating_add(unit / 2) / unit, name)
}

/// The percentage that `part` is of `whole`, rounded down. Anything of nothing is 100.
pub fn percent(part: u64, whole: u64) -> u64 {
    match (u128::from(part) * 100).checked_div(whole.into()) {
        Some(percent) => percent.try_into().unwrap_or(u64::MAX),
        None if part == 0 => 0,
        None => 100,
    }
}

/// Names joined as in "a, b and c".
pub fn list<T: Borrow<str>>(names: &[T]) -> String {
    match names {
        [] => String::new(),
        [only] => only.borrow().to_owned(),
        [rest @ .., last] => format!("{} and {}", rest.join(", "), last.borrow()),
    }
}

/// The first few names, and the number of the rest.
pub fn abridge(names: &[&str]) -> String {
    match names.split_at_checked(NAMES_LISTED) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

/// The value of each region, as in "1 in a; 2 in b and c", unless they are all equal.
pub(crate) fn difference<'a>(values: impl Iterator<Item = (&'a str, &'a str)>) -> Option<String> {
    let mut holders = BTreeMap::<_, Vec<_>>::new();
    for (region, value) in values {
        holders.entry(if value.is_empty() { "empty" } else { value }).or_default().push(region);
    }
    let parts: Vec<_> =
        holders.iter().map(|(value, regions)| format!("{value} in {}", list(regions))).collect();
    (parts.len() > 1).then(|| parts.join("; "))
}

/// A key as it is, or as a JSON string if it has invisible characters.
pub fn key(key: &str) -> String {
    if key.trim() == key && !key.starts_with('"') && !key.chars().any(is_invisible) {
        return key.to_owned();
    }
    let escape = |letter: char| {
        if is_invisible(letter) { format!("\\u{:04x}", u32::from(letter)) } else { letter.into() }
    };
    serde_json::Value::from(key).to_string().chars().map(escape).collect()
}

/// Control characters, zero-width spaces, line separators and marks of writing direction.
fn is_invisible(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{feff}')
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_change_units_at_the_boundaries() {
        assert_eq!([0, 999, 1000, 1_002_003].map(count), ["0", "999", "1,000", "1,002,003"]);
        assert_eq!([999, 1000, 2_590_000].map(bytes), ["999 B", "1.0 kB", "2.5 MB"]);
        assert_eq!(
            [999, 1250, 59_999, 61_000, 3_660_000, 90_000_000].map(duration_ms),
            ["999 ms", "1.2 s", "59 s", "1 min 1 s", "1 h 1 min", "1 d 1 h"]
        );
        assert_eq!([None, Some(0.123), Some(236.4)].map(latency_ms), ["–", "0.12 ms", "236 ms"]);
    }

    #[test]
    fn a_period_has_one_rounded_unit() {
        let periods = [0, 900, 1_000, 119_000, 599_900, 86_400_000, 431_990_000];
        assert_eq!(
            periods.map(|ms| period(Duration::from_millis(ms))),
            ["0 seconds", "900 ms", "1 second", "119 seconds", "10 minutes", "24 hours", "5 days"]
        );
    }

    #[test]
    fn a_percentage_neither_overflows_nor_divides_by_zero() {
        assert_eq!([percent(u64::MAX, u64::MAX), percent(0, 0), percent(1, 0)], [100, 0, 100]);
    }

    #[test]
    fn words_follow_the_number() {
        assert_eq!([1, 2].map(|n| counted(n, "change")), ["1 change", "2 changes"]);
        assert_eq!(list(&["a", "b", "c"].map(String::from)), "a, b and c");
    }
}
