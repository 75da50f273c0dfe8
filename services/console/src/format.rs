//! Numbers and lists as people read them.

/// A number with thousands separators.
pub(crate) fn count(number: u64) -> String {
    match number {
        0..1000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1000), number % 1000),
    }
}

/// A number with a noun whose plural ends in "s".
pub(crate) fn counted(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", count(number), if number == 1 { "" } else { "s" })
}

/// A size in decimal units, rounded down.
pub(crate) fn bytes(size: u64) -> String {
    let units = [(1_000_000_000, "GB"), (1_000_000, "MB"), (1000, "kB")];
    match units.into_iter().find(|(unit, _)| size >= *unit) {
        Some((unit, name)) => format!("{}.{} {name}", count(size / unit), size % unit * 10 / unit),
        None => format!("{size} B"),
    }
}

/// A duration in its one or two largest units, rounded down.
pub(crate) fn duration_ms(ms: u64) -> String {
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
pub(crate) fn latency_ms(ms: Option<f64>) -> String {
    match ms {
        None => "–".to_owned(),
        Some(ms) if ms < 1.0 => format!("{ms:.2} ms"),
        Some(ms) if ms < 10.0 => format!("{ms:.1} ms"),
        Some(ms) if ms < 1000.0 => format!("{ms:.0} ms"),
        Some(ms) => format!("{:.1} s", ms / 1000.0),
    }
}

/// Names joined as in "a, b and c".
pub(crate) fn list(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [rest @ .., last] => format!("{} and {last}", rest.join(", ")),
    }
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
    fn words_follow_the_number() {
        assert_eq!([1, 2].map(|n| counted(n, "change")), ["1 change", "2 changes"]);
        assert_eq!(list(&["a", "b", "c"].map(String::from)), "a, b and c");
    }
}
