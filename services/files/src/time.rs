//! People and programs spell a time of ISO 8601 in many ways, such as `2027-03-01 14:02:59,5 -0800`.
//!
//! `humantime` reads only RFC 3339 in UTC, from 1970 on. So this parser splits off the zone and the year, and lets
//! `humantime` check the rest. It drops digits below a millisecond, so the result is never later than the text.

use std::time::UNIX_EPOCH;

/// The Gregorian calendar repeats after 400 years. Each date is computed as its match from the year 2000 on.
const CYCLE_YEARS: i64 = 400;
pub(crate) const CYCLE_MS: i64 = 146_097 * 86_400_000;
const BASE_YEAR: i64 = 2000;
pub(crate) const BASE_YEAR_MS: i64 = 946_684_800_000;

/// The spellings that one source of times may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeSyntax {
    /// A time on the command line. It needs seconds, and a zone, because a guess would be wrong by hours.
    /// It may name the zone `UTC`, or a leap second. Its offset must be less than a day.
    Argument,
    /// An item's deadline in a file. It needs seconds and a zone.
    Deadline,
    /// A date in MongoDB's export. It may have any year, and lack the time or the seconds. Without a zone it is UTC.
    MongoDb,
}

/// The reason why a text is no time.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// It ends without a zone.
    #[error("the time has no zone; add Z for UTC, or an offset such as +01:00")]
    NoZone,
    /// Its zone is unknown.
    #[error("the zone must be Z, or an offset such as +01:00")]
    Zone,
    /// It has another form.
    #[error("expected a date and a time with seconds and a zone, such as 2027-03-01T14:02:59Z")]
    Form,
    /// A field is out of range.
    #[error("there is no such date or time since 1970")]
    Range,
}

impl TimeSyntax {
    /// Parses a time from 1970 on, and returns the milliseconds since then.
    pub fn unix_ms(self, text: &str) -> Result<u64, TimeError> {
        self.signed_ms(text)?.try_into().map_err(|_| TimeError::Range)
    }

    /// Works like [`Self::unix_ms`], and returns a negative number for an earlier time.
    pub(crate) fn signed_ms(self, text: &str) -> Result<i64, TimeError> {
        let text = text.trim().to_ascii_uppercase().replace(',', ".");
        let (day, time) = text.split_once(['T', ' ']).unwrap_or((&text, "00:00"));
        let is_of_zone = |c: char| !(c.is_ascii_digit() || ":.".contains(c));
        let (clock, zone) = time.split_at(time.find(is_of_zone).unwrap_or(time.len()));
        let seconds = if clock.len() == "00:00".len() { ":00" } else { "" };
        let is_complete = day.len() == "0000-00-00".len() && seconds.is_empty();
        // `humantime` accepts an empty fraction, and reads a leap second as the second before it.
        let is_irregular = clock.ends_with('.') || clock.get(6..8) == Some("60");
        if (!is_complete && self != Self::MongoDb) || (is_irregular && self != Self::Argument) {
            return Err(TimeError::Form);
        }
        let local_ms = local_ms(day, &format!("{clock}{seconds}"))?;
        let offset_ms = self.offset_minutes(zone.trim_start())? * 60_000;
        (local_ms - offset_ms).try_into().map_err(|_| TimeError::Range)
    }

    fn offset_minutes(self, zone: &str) -> Result<i128, TimeError> {
        let (sign, digits) = match (zone.as_bytes(), self) {
            (b"Z", _) | (b"UTC", Self::Argument) | ([], Self::MongoDb) => return Ok(0),
            ([], _) => return Err(TimeError::NoZone),
            ([b'+', digits @ ..], _) => (1, digits),
            ([b'-', digits @ ..], _) => (-1, digits),
            _ => return Err(TimeError::Zone),
        };
        let number = |tens: u8, ones: u8| {
            let is_number = tens.is_ascii_digit() && ones.is_ascii_digit();
            is_number.then(|| i128::from((tens - b'0') * 10 + (ones - b'0')))
        };
        let parts = match *digits {
            [a, b] => number(a, b).zip(Some(0)),
            [a, b, c, d] | [a, b, b':', c, d] => number(a, b).zip(number(c, d)),
            _ => None,
        };
        let (hours, minutes) = parts.ok_or(TimeError::Zone)?;
        if self == Self::Argument && (hours >= 24 || minutes >= 60) {
            return Err(TimeError::Zone);
        }
        Ok(sign * (hours * 60 + minutes))
    }
}

/// Reads a day of any year and a time of day as UTC, and returns the milliseconds since 1970.
fn local_ms(day: &str, clock: &str) -> Result<i128, TimeError> {
    let year_bytes = day.len().saturating_sub("-01-01".len()).max("0000".len());
    let (year, month_and_day) = day.split_at_checked(year_bytes).ok_or(TimeError::Form)?;
    let year: i64 = year.parse().map_err(|_| TimeError::Form)?;
    let matching_year = BASE_YEAR + year.rem_euclid(CYCLE_YEARS);
    let matching = humantime::parse_rfc3339(&format!("{matching_year}{month_and_day}T{clock}Z"));
    let matching = matching.map_err(|error| match error {
        humantime::TimestampError::OutOfRange => TimeError::Range,
        _ => TimeError::Form,
    })?;
    let matching_ms = matching.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    let cycles = i128::from(year.div_euclid(CYCLE_YEARS) - BASE_YEAR / CYCLE_YEARS);
    Ok(matching_ms.cast_signed() + cycles * i128::from(CYCLE_MS))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tombolo_causality::rfc3339;

    use super::TimeSyntax::{Argument, Deadline, MongoDb};
    use super::*;

    #[test]
    fn each_syntax_has_its_own_spellings() {
        for (text, expected) in [
            ("1970-01-01T00:00:01 UTC", [Some(1_000), None, None]),
            ("1970-01-01T00:00:60Z", [Some(59_000), None, None]),
            ("1970-01-01T00:00:01.Z", [Some(1_000), None, None]),
            ("1970-01-02T00:00:00+24:00", [None, Some(0), Some(0)]),
            ("1970-01-01T00:01Z", [None, None, Some(60_000)]),
            ("1970-01-01T00:00:01", [None, None, Some(1_000)]),
            ("+275760-09-13T00:00:00Z", [None, None, Some(8_640_000_000_000_000)]),
        ] {
            let parsed = [Argument, Deadline, MongoDb].map(|syntax| syntax.unix_ms(text).ok());
            assert_eq!(parsed, expected, "{text}");
        }
    }

    #[test]
    fn an_argument_may_have_any_zone_and_fraction() {
        for (text, utc) in [
            ("2027-03-01T14:02:59Z", "2027-03-01T14:02:59.000Z"),
            ("2027-03-01T14:02:59.042Z", "2027-03-01T14:02:59.042Z"),
            ("2027-03-01t14:02:59.9999999z", "2027-03-01T14:02:59.999Z"),
            ("2027-03-01T00:02:59,5+05:30", "2027-02-28T18:32:59.500Z"),
            ("2027-03-01 14:02:59 -0800", "2027-03-01T22:02:59.000Z"),
            ("2027-03-01 14:02:59+01", "2027-03-01T13:02:59.000Z"),
        ] {
            assert_eq!(Argument.unix_ms(text).map(rfc3339::text).as_deref(), Ok(utc), "{text}");
        }
    }

    #[test]
    fn an_error_names_the_wrong_part_of_a_time() {
        for (text, error) in [
            ("2027-03-01T14:02:59.5", TimeError::NoZone),
            ("2027-03-01T14:02:59 CET", TimeError::Zone),
            ("2027-03-01T14:02:59+24:00", TimeError::Zone),
            ("2027-03-01T14:02:59+é", TimeError::Zone),
            ("2027-03-01T14:02Z", TimeError::Form),
            ("2027-03-01", TimeError::Form),
            ("2027-02-30T14:02:59Z", TimeError::Range),
            ("1970-01-01T00:00:00+01:00", TimeError::Range),
        ] {
            assert_eq!(Argument.unix_ms(text), Err(error), "{text}");
        }
    }

    #[test]
    fn a_deadline_may_have_any_fraction_and_zone() {
        for (time, ms) in [
            ("1970-01-01T00:00:00Z", 0),
            ("1970-01-01T00:00:01.5Z", 1_500),
            ("2026-11-24T16:51:15.042999Z", 1_795_539_075_042),
            ("2026-11-24T18:21:15.042+01:30", 1_795_539_075_042),
            ("2026-11-24T11:51:15.042-05:00", 1_795_539_075_042),
        ] {
            assert_eq!(Deadline.unix_ms(time), Ok(ms), "{time}");
        }
    }

    #[test]
    fn an_invalid_deadline_is_refused() {
        for time in [
            "2026-11-24",
            "2026-11-24T16:51:15",
            "2026-02-30T16:51:15Z",
            "2026-13-01T16:51:15Z",
            "2026-11-24T24:51:15Z",
            "2026-11-24T16:51:15.Z",
            "2026-11-24T16:51:15Z01:00",
            "2026-11-24T16:51:1éZ",
            "0000-00-00T00:00:00Z",
        ] {
            assert_eq!(Deadline.unix_ms(time).ok(), None, "{time}");
        }
    }

    proptest! {
        #[test]
        fn a_written_deadline_is_read_back(ms in 0..253_402_300_800_000_u64) {
            prop_assert_eq!(Deadline.unix_ms(&rfc3339::text(ms)), Ok(ms));
        }
    }
}
