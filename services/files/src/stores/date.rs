//! An index compares strings by code point, so `03:04:05Z` would sort after `03:04:05.120Z`.
//!
//! So every date gets one spelling of one length: UTC with milliseconds. Only the years 0 to 9999 have it, because ISO
//! 8601's longer years begin with a sign and would sort wrongly. An index sorts numbers before strings, and objects
//! after them. So an earlier date becomes a number, and a later one an object.

use tombolo_causality::rfc3339;
use tombolo_datatypes::JsonText;

use crate::members::{object, quoted};
use crate::time::{BASE_YEAR_MS, CYCLE_MS, TimeSyntax};

const YEAR_0_MS: i64 = BASE_YEAR_MS - 5 * CYCLE_MS;
const YEAR_10000_MS: i64 = BASE_YEAR_MS + 20 * CYCLE_MS;

/// A point in time, as milliseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Date(pub(super) i64);

impl Date {
    /// Parses a date of ISO 8601 with dashes. Digits below a millisecond are dropped, as MongoDB does.
    pub(super) fn parse(text: &str) -> Option<Self> {
        TimeSyntax::MongoDb.signed_ms(text).ok().map(Self)
    }

    /// Returns true if its year has four digits.
    pub(super) fn has_text(self) -> bool {
        (YEAR_0_MS..YEAR_10000_MS).contains(&self.0)
    }

    /// Returns a value that sorts in the order of time.
    pub(super) fn to_json(self) -> JsonText {
        match self.0 {
            ms @ ..YEAR_0_MS => ms.into(),
            ms @ YEAR_10000_MS.. => object(&[("$date".to_owned(), ms.into())]),
            ms => {
                let cycle = (ms - YEAR_0_MS) / CYCLE_MS;
                let matching_ms = BASE_YEAR_MS + (ms - YEAR_0_MS) % CYCLE_MS;
                let matching = rfc3339::text(matching_ms.unsigned_abs());
                // A cycle has four centuries, and the text begins with 20, 21, 22 or 23.
                let century = 4 * cycle + i64::from(matching.as_bytes()[1] - b'0');
                quoted(&format!("{century:02}{}", &matching[2..]))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::members::string;

    #[test]
    fn every_spelling_of_a_date_gives_utc_with_milliseconds() {
        for (text, json) in [
            ("2024-01-02T03:04:05Z", r#""2024-01-02T03:04:05.000Z""#),
            ("2024-01-02t03:04:05,12z", r#""2024-01-02T03:04:05.120Z""#),
            ("2024-01-02T03:04:05.125999999Z", r#""2024-01-02T03:04:05.125Z""#),
            ("2024-01-01T00:04:05+01:30", r#""2023-12-31T22:34:05.000Z""#),
            ("2024-01-02T03:04:05.5-0500", r#""2024-01-02T08:04:05.500Z""#),
            ("2024-01-02 03:04 +02", r#""2024-01-02T01:04:00.000Z""#),
            ("2024-01-02T03:04:05", r#""2024-01-02T03:04:05.000Z""#),
            ("1600-02-29", r#""1600-02-29T00:00:00.000Z""#),
            ("1970-01-01T00:59:59.999+01:00", r#""1969-12-31T23:59:59.999Z""#),
            ("0000-01-01T00:00:00Z", r#""0000-01-01T00:00:00.000Z""#),
            ("9999-12-31T23:59:59.999Z", r#""9999-12-31T23:59:59.999Z""#),
            ("-000001-01-01T00:00:00Z", "-62198755200000"),
            ("+010000-01-01T00:00:00Z", r#"{"$date":253402300800000}"#),
            ("9999-12-31T23:00:00-01:00", r#"{"$date":253402300800000}"#),
        ] {
            assert_eq!(Date::parse(text).unwrap().to_json().as_str(), json, "{text}");
        }
    }

    #[test]
    fn other_text_is_no_date() {
        for text in [
            "",
            "soon",
            "24-01-02",
            "01/02/2024",
            "1900-02-29",
            "2024-01-02T03:04+é1",
            "999999999999-01-01",
        ] {
            assert_eq!(Date::parse(text), None, "{text}");
        }
    }

    fn any_ms() -> impl Strategy<Value = i64> {
        let near = |edge: i64| edge - 2_000..edge + 2_000;
        prop_oneof![
            any::<i64>(),
            YEAR_0_MS..YEAR_10000_MS,
            near(YEAR_0_MS),
            near(0),
            near(YEAR_10000_MS)
        ]
    }

    proptest! {
        #[test]
        fn an_index_sorts_all_dates_in_the_order_of_time(one in any_ms(), other in any_ms()) {
            let key = |ms| Date(ms).to_json().sort_key();
            prop_assert_eq!(key(one).cmp(&key(other)), one.cmp(&other));
        }

        #[test]
        fn a_written_date_is_read_back(ms in YEAR_0_MS..YEAR_10000_MS) {
            prop_assert_eq!(Date::parse(&string(&Date(ms).to_json()).unwrap()), Some(Date(ms)));
        }
    }
}
