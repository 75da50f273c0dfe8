//! The deadline of an item in a file: the member `expires_at` in JSON, or a column of its own in a table.

use tombolo_causality::rfc3339;
use tombolo_datatypes::JsonText;

use crate::fault::FileFault;
use crate::members::quoted;

/// The member of an item that holds its deadline.
pub(crate) const EXPIRY_MEMBER: &str = "expires_at";
/// The column that holds the deadline. A column `expires_at` belongs to the value.
pub(crate) const EXPIRY_COLUMN: &str = "expires_at:deadline";

/// An item's deadline, as its file gives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemExpiry {
    /// The table's default applies.
    Unnamed,
    /// The item has no deadline.
    Never,
    /// Milliseconds since 1970.
    At(u64),
}

impl ItemExpiry {
    /// Reads a time or `null`.
    pub(crate) fn from_json(json: &JsonText) -> Result<Self, FileFault> {
        let time: Option<String> =
            serde_json::from_str(json.as_str()).map_err(|_| FileFault::Expiry)?;
        time.map_or(Ok(Self::Never), |time| unix_ms(&time).map(Self::At).ok_or(FileFault::Expiry))
    }

    /// Reads a time or an empty cell.
    pub(crate) fn from_cell(cell: &str) -> Result<Self, FileFault> {
        match cell.trim() {
            "" => Ok(Self::Never),
            time => unix_ms(time).map(Self::At).ok_or(FileFault::Expiry),
        }
    }

    pub(crate) fn to_json(self) -> Option<JsonText> {
        match self {
            Self::Unnamed => None,
            Self::Never => Some(JsonText::from_checked("null")),
            Self::At(ms) => Some(quoted(&rfc3339::text(ms))),
        }
    }

    /// The time, or an empty text.
    pub fn to_cell(self) -> String {
        if let Self::At(ms) = self { rfc3339::text(ms) } else { String::new() }
    }
}

/// Parses an RFC 3339 time from 1970 on. Digits below a millisecond are dropped.
pub(crate) fn unix_ms(time: &str) -> Option<u64> {
    let (local, rest) = time.split_at_checked("0000-00-00T00:00:00".len())?;
    let field = |from, to| number(local.get(from..to)?);
    let days = days(field(0, 4)?, field(5, 7)?, field(8, 10)?)?;
    let local_ms =
        (((days * 24 + field(11, 13)?) * 60 + field(14, 16)?) * 60 + field(17, 19)?) * 1_000;
    // Only valid fields and separators give the same text again.
    rfc3339::text(local_ms).starts_with(local).then_some(())?;
    let (fraction, zone) = rest.split_at(rest.find(['Z', '+', '-'])?);
    let ms = match fraction.strip_prefix('.') {
        Some(digits) if number(digits).is_some() => number(&format!("{digits:0<3.3}"))?,
        _ => fraction.is_empty().then_some(0)?,
    };
    if zone == "Z" {
        return Some(local_ms + ms);
    }
    let (hours, minutes) =
        zone[1..].split_once(':').filter(|(h, m)| h.len() == 2 && m.len() == 2)?;
    let offset_ms = (number(hours)? * 60 + number(minutes)?) * 60_000;
    match &zone[..1] {
        "+" => (local_ms + ms).checked_sub(offset_ms),
        sign => (sign == "-").then_some(local_ms + ms + offset_ms),
    }
}

fn number(digits: &str) -> Option<u64> {
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}

/// The days since 1970-01-01. Years begin in March here, so that the leap day is the last.
fn days(year: u64, month: u64, day: u64) -> Option<u64> {
    let (year, month) =
        if month > 2 { (year, month - 3) } else { (year.checked_sub(1)?, month + 9) };
    let leap_days = year / 4 - year / 100 + year / 400;
    (365 * year + leap_days + (153 * month + 2) / 5 + day).checked_sub(719_469)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_time_may_have_any_fraction_and_zone() {
        for (time, ms) in [
            ("1970-01-01T00:00:00Z", 0),
            ("1970-01-01T00:00:01.5Z", 1_500),
            ("2026-11-24T16:51:15.042999Z", 1_795_539_075_042),
            ("2026-11-24T18:21:15.042+01:30", 1_795_539_075_042),
            ("2026-11-24T11:51:15.042-05:00", 1_795_539_075_042),
        ] {
            assert_eq!(unix_ms(time), Some(ms), "{time}");
        }
    }

    #[test]
    fn an_invalid_time_is_refused() {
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
            assert_eq!(unix_ms(time), None, "{time}");
        }
    }

    proptest! {
        #[test]
        fn a_written_deadline_is_read_back(ms in 0..253_402_300_800_000_u64) {
            prop_assert_eq!(unix_ms(&rfc3339::text(ms)), Some(ms));
        }
    }
}
