//! A time on the command line has the form of RFC 3339. It needs a zone, because a guess would be wrong by hours.

use std::time::UNIX_EPOCH;

/// The reason why a text is no time.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum TimeError {
    #[error("the time has no zone; add Z for UTC, or an offset such as +01:00")]
    NoZone,
    #[error("the zone must be Z, or an offset such as +01:00")]
    Zone,
    #[error("expected a date and a time with seconds and a zone, such as 2027-03-01T14:02:59Z")]
    Form,
    #[error("there is no such date or time since 1970")]
    Range,
}

/// Returns the time in ms since 1970. It drops smaller fractions, so the result is never later than the text.
pub(super) fn parse_ms(text: &str) -> Result<u64, TimeError> {
    let text = text.trim().to_ascii_uppercase();
    let (date, rest) = text.split_once(['T', ' ']).ok_or(TimeError::Form)?;
    let is_of_zone = |c: char| !(c.is_ascii_digit() || ":.,".contains(c));
    let (time, zone) = rest.split_at(rest.find(is_of_zone).unwrap_or(rest.len()));
    let local = humantime::parse_rfc3339(&format!("{date}T{}Z", time.replace(',', ".")));
    let local = local.map_err(|error| match error {
        humantime::TimestampError::OutOfRange => TimeError::Range,
        _ => TimeError::Form,
    })?;
    let offset_ms = offset_minutes(zone.trim_start())? * 60_000;
    let local_ms = local.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
    let local_ms = u64::try_from(local_ms).ok();
    local_ms.and_then(|ms| ms.checked_add_signed(-offset_ms)).ok_or(TimeError::Range)
}

fn offset_minutes(zone: &str) -> Result<i64, TimeError> {
    let (sign, digits) = match zone.as_bytes() {
        [] => return Err(TimeError::NoZone),
        b"Z" | b"UTC" => return Ok(0),
        [b'+', digits @ ..] => (1, digits),
        [b'-', digits @ ..] => (-1, digits),
        _ => return Err(TimeError::Zone),
    };
    let number = |tens: u8, ones: u8| {
        let is_number = tens.is_ascii_digit() && ones.is_ascii_digit();
        is_number.then(|| i64::from((tens - b'0') * 10 + (ones - b'0')))
    };
    let parts = match *digits {
        [a, b] => number(a, b).zip(Some(0)),
        [a, b, c, d] | [a, b, b':', c, d] => number(a, b).zip(number(c, d)),
        _ => None,
    };
    match parts {
        Some((hours @ 0..24, minutes @ 0..60)) => Ok(sign * (hours * 60 + minutes)),
        _ => Err(TimeError::Zone),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_may_have_any_zone_and_fraction() {
        for (text, utc) in [
            ("2027-03-01T14:02:59Z", "2027-03-01T14:02:59.000Z"),
            ("2027-03-01T14:02:59.042Z", "2027-03-01T14:02:59.042Z"),
            ("2027-03-01t14:02:59.9999999z", "2027-03-01T14:02:59.999Z"),
            ("2027-03-01T00:02:59,5+05:30", "2027-02-28T18:32:59.500Z"),
            ("2027-03-01 14:02:59 -0800", "2027-03-01T22:02:59.000Z"),
            ("2027-03-01 14:02:59+01", "2027-03-01T13:02:59.000Z"),
        ] {
            assert_eq!(parse_ms(text).map(tombolo_api::rfc3339).as_deref(), Ok(utc), "{text}");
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
            assert_eq!(parse_ms(text), Err(error), "{text}");
        }
    }
}
