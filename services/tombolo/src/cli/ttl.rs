//! A time to live: from the text of `--ttl` to the forms of the REST contract, and back.

use core::fmt;
use core::str::FromStr;

const UNITS_MS: [(&str, u64); 5] =
    [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];

/// The time until an item expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeToLive {
    Millis(u64),
    Unlimited,
}

impl TimeToLive {
    /// The value of the query parameter `ttl_ms`.
    pub(crate) fn parameter(self) -> (&'static str, String) {
        ("ttl_ms", self.millis().map_or_else(|| "none".to_owned(), |ms| ms.to_string()))
    }

    pub(crate) fn millis(self) -> Option<u64> {
        match self {
            Self::Millis(ms) => Some(ms),
            Self::Unlimited => None,
        }
    }
}

impl FromStr for TimeToLive {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "none" {
            return Ok(Self::Unlimited);
        }
        let in_unit = |(unit, unit_ms): (&str, u64)| {
            text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(unit_ms)
        };
        let ms = UNITS_MS.into_iter().find_map(in_unit).filter(|ms| *ms > 0);
        ms.map(Self::Millis)
            .ok_or("expected a positive whole number with ms, s, m, h or d, or none")
    }
}

/// Uses the largest unit that loses nothing.
impl fmt::Display for TimeToLive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Millis(ms) = self else { return f.write_str("none") };
        let exact = UNITS_MS.into_iter().find(|(_, unit_ms)| ms.is_multiple_of(*unit_ms));
        let (unit, unit_ms) = exact.unwrap_or(("ms", 1));
        write!(f, "{}{unit}", ms / unit_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_to_live_has_a_unit() {
        for (text, sent) in [
            ("1500ms", "1500"),
            ("90s", "90000"),
            ("15m", "900000"),
            ("2h", "7200000"),
            ("7d", "604800000"),
            ("none", "none"),
        ] {
            let ttl: TimeToLive = text.parse().unwrap();
            assert_eq!((ttl.parameter().1.as_str(), ttl.to_string().as_str()), (sent, text));
        }
        for text in ["30", "0s", "-1s", "1.5h", "s", "", "99999999999999999d"] {
            assert!(text.parse::<TimeToLive>().is_err(), "{text}");
        }
    }
}
