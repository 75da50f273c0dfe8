//! Writes the value of a setting or a constant as the manual does: `8 MiB`, `30 s`, `1,024`.

const BYTES: [(i128, &str); 4] =
    [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB"), (1, "bytes")];
const MILLISECONDS: [(i128, &str); 5] =
    [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min"), (1_000, "s"), (1, "ms")];

/// Formats `value` in the unit that `name` states, or as a count.
pub(super) fn quantity(name: &str, value: i128) -> String {
    let name = name.to_lowercase();
    let has = |unit| name.split(['_', '.']).any(|word| word == unit);
    if has("bytes") {
        in_largest_unit(value, &BYTES)
    } else if has("ms") {
        duration(value)
    } else if has("s") && !has("per") {
        duration(value * 1_000)
    } else {
        grouped(value)
    }
}

/// Formats a time that is given in milliseconds.
pub(super) fn duration(ms: i128) -> String {
    let text = in_largest_unit(ms, &MILLISECONDS);
    if text == "1 days" { "1 day".to_owned() } else { text }
}

/// Uses the largest unit that gives a whole number.
fn in_largest_unit(value: i128, units: &[(i128, &str)]) -> String {
    let unit = units.iter().find(|(size, _)| value % size == 0);
    unit.map(|(size, name)| format!("{} {name}", grouped(value / size))).unwrap_or_default()
}

fn grouped(value: i128) -> String {
    match value / 1_000 {
        0 => value.to_string(),
        thousands => format!("{},{:03}", grouped(thousands), value % 1_000),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_chooses_the_unit() {
        for (name, value, expected) in [
            ("http.value_bytes_max", 1 << 20, "1 MiB"),
            ("BYTES_MAX", 1_500, "1,500 bytes"),
            ("WAIT_MS_MAX", 2_500, "2,500 ms"),
            ("http.keep_alive_s", 75, "75 s"),
            ("changes.retention_s", 86_400, "1 day"),
            ("items.retention_s", 2_592_000, "30 days"),
            ("jwt.requests_per_s_max", 1_000, "1,000"),
            ("ITEMS_MAX", 1_000_005, "1,000,005"),
        ] {
            assert_eq!(quantity(name, value), expected);
        }
    }
}
