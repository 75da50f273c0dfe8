//! People type a time as they say it: "90 min", "1h30m", "in 3 weeks", "tomorrow 9:00", "1 March 2027" or "never".
//!
//! A bare number counts in the unit of its field, as scripts send it. A date such as 3/4/2027 is refused, because
//! countries read it differently. The parser reads no clock.

pub(crate) mod field;

use std::time::{Duration, UNIX_EPOCH};

const MINUTE_MS: i64 = 60_000;
const HOUR_MS: i64 = 60 * MINUTE_MS;
const DAY_MS: i64 = 24 * HOUR_MS;
const MONTHS: &str =
    "january february march april may june july august september october november december";
/// 1970 began on a Thursday.
const WEEKDAYS: &str = "thursday friday saturday sunday monday tuesday wednesday";

/// The meaning of a typed time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TypedTime {
    /// The user has typed "never" or a word like it, such as "off".
    Never,
    /// A duration in ms.
    After(u64),
    /// A moment, in ms since 1970.
    At(u64),
}

impl TypedTime {
    /// Reads `text`. `zone` lists the viewer's offsets from UTC as `SINCE_MS:MINUTES`, ascending, between commas.
    pub fn parse(text: &str, unit_ms: u64, now_ms: u64, zone: &str) -> Option<Self> {
        let text = text.trim().to_lowercase().replace(", ", " ").replace('−', "-");
        if let Ok(number) = text.parse::<u64>() {
            return number.checked_mul(unit_ms).map(Self::After);
        }
        if matches!(&*text, "never" | "none" | "off" | "forever") {
            return Some(Self::Never);
        }
        let text = text.replace("half an", "0.5").replace("half a", "0.5");
        let is_filler = |word: &&str| {
            matches!(*word, "in" | "after" | "for" | "and" | "from" | "now" | "at" | "on" | "until")
        };
        let words: Vec<_> = text.split_whitespace().filter(|word| !is_filler(word)).collect();
        match duration_ms(&words) {
            Some(ms) => Some(Self::After(ms)),
            None => moment_ms(&words, now_ms.try_into().ok()?, zone)?.try_into().ok().map(Self::At),
        }
    }
}

/// Reads numbers that each have a unit. A month has 30 days, and a year 365.
fn duration_ms(words: &[&str]) -> Option<u64> {
    const NUMBERS: &str = "zero one two three four five six seven eight nine ten eleven twelve";
    let in_digits = |word: &&str| match NUMBERS.split(' ').position(|name| name == *word) {
        Some(number) => number.to_string(),
        None if matches!(*word, "a" | "an" | "next") => "1".to_owned(),
        None => (*word).to_owned(),
    };
    let text = words.iter().map(in_digits).collect::<Vec<_>>().join(" ");
    let mut rest = text.as_str();
    let mut seconds = 0.0;
    loop {
        let (number, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        rest = after.trim_start_matches(char::is_alphabetic);
        let unit_s = match &after[..after.len() - rest.len()] {
            "ms" | "millisecond" | "milliseconds" => 0.001,
            "s" | "sec" | "secs" | "second" | "seconds" => 1.0,
            "m" | "min" | "mins" | "minute" | "minutes" => 60.0,
            "h" | "hr" | "hrs" | "hour" | "hours" => 3_600.0,
            "d" | "day" | "days" => 86_400.0,
            "w" | "week" | "weeks" => 7.0 * 86_400.0,
            "mo" | "month" | "months" => 30.0 * 86_400.0,
            "y" | "year" | "years" => 365.0 * 86_400.0,
            _ => return None,
        };
        seconds += number.trim().parse::<f64>().ok().filter(|number| *number >= 0.0)? * unit_s;
        if rest.is_empty() {
            // Half a millisecond rounds to the nearest.
            return Duration::try_from_secs_f64(seconds + 0.000_5)
                .ok()?
                .as_millis()
                .try_into()
                .ok();
        }
    }
}

/// Reads a day and a time of day in either order, or one of them.
fn moment_ms(words: &[&str], now_ms: i64, zone: &str) -> Option<i64> {
    let mut text = words.join(" ").replace(" am", "am").replace(" pm", "pm");
    if text.get(4..5) == Some("-") && text.get(10..11) == Some("t") {
        text.replace_range(10..11, " ");
    }
    let (text, named_offset_ms) = split_offset(&text)?;
    let offset_at = |at_ms| named_offset_ms.unwrap_or_else(|| offset_ms(zone, at_ms));
    let local_now_ms = now_ms + offset_at(now_ms);
    let today = local_now_ms / DAY_MS;
    let mut words: Vec<_> = text.split_whitespace().collect();
    let clock = words.iter().position(|word| time_of_day_ms(word).is_some());
    let clock_ms = clock.and_then(|at| time_of_day_ms(words.remove(at)));
    let day = match words[..] {
        [] => today + i64::from(clock_ms? <= local_now_ms % DAY_MS),
        ["today"] => today,
        ["tomorrow"] => today + 1,
        [date] if date.contains('-') => day_of(date)?,
        [weekday] | ["next", weekday] => {
            today + 1 + (index_of(WEEKDAYS, weekday)? - today - 1).rem_euclid(7)
        }
        [first, second] => {
            let years = (1969 + today / 366..).take(10);
            let mut days = years.filter_map(|year| named_day(first, second, &year.to_string()));
            days.find(|day| *day >= today)?
        }
        [first, second, year] => named_day(first, second, year)?,
        _ => return None,
    };
    // "tomorrow" is a whole day away, also late in the evening.
    let default_ms = if words == ["tomorrow"] { local_now_ms % DAY_MS } else { 0 };
    let local_ms = day * DAY_MS + clock_ms.unwrap_or(default_ms);
    Some(local_ms - offset_at(local_ms - offset_at(local_ms)))
}

/// Splits off an ending such as `z`, `utc`, `+02:00` or `utc-05:00`.
fn split_offset(text: &str) -> Option<(&str, Option<i64>)> {
    if let Some(rest) = text.strip_suffix("utc").or(text.strip_suffix('z')) {
        return Some((rest, Some(0)));
    }
    match text.rfind(['+', '-']).map(|at| text.split_at(at)) {
        Some((rest, offset)) if rest.contains(':') && offset.contains(':') => {
            let sign = if offset.starts_with('-') { -1 } else { 1 };
            Some((rest.trim_end_matches("utc"), Some(sign * time_of_day_ms(&offset[1..])?)))
        }
        _ => Some((text, None)),
    }
}

fn offset_ms(zone: &str, at_ms: i64) -> i64 {
    let minutes = zone.rsplit(',').find_map(|period| {
        let (since_ms, minutes) = period.split_once(':')?;
        if since_ms.parse::<i64>().ok()? <= at_ms { minutes.parse::<i16>().ok() } else { None }
    });
    i64::from(minutes.unwrap_or_default()) * MINUTE_MS
}

fn time_of_day_ms(word: &str) -> Option<i64> {
    let (clock, first_hour) = match (word.strip_suffix("am"), word.strip_suffix("pm")) {
        _ if word == "noon" => return Some(12 * HOUR_MS),
        _ if word == "midnight" => return Some(DAY_MS),
        (Some(clock), _) => (clock, Some(0)),
        (_, Some(clock)) => (clock, Some(12)),
        _ if word.contains(':') => (word, None),
        _ => return None,
    };
    let (hour, rest) = clock.split_once(':').unwrap_or((clock, "00"));
    let (minute, second) = rest.split_once(':').unwrap_or((rest, "00"));
    let hour = match (hour.parse::<u8>().ok()?, first_hour) {
        (hour, None) => hour,
        (hour @ 1..=12, Some(first)) => first + hour % 12,
        _ => return None,
    };
    unix_ms(&format!("1970-01-01T{hour:02}:{minute}:{second}Z"))?.try_into().ok()
}

/// Reads "1 march" or "march 1st".
fn named_day(first: &str, second: &str, year: &str) -> Option<i64> {
    let (month, day) = match index_of(MONTHS, first) {
        Some(month) => (month, second),
        None => (index_of(MONTHS, second)?, first),
    };
    let day =
        ["st", "nd", "rd", "th", "."].iter().find_map(|end| day.strip_suffix(end)).unwrap_or(day);
    day_of(&format!("{year}-{:02}-{day:0>2}", month + 1))
}

fn day_of(date: &str) -> Option<i64> {
    Some(i64::try_from(unix_ms(&format!("{date}T00:00:00Z"))?).ok()? / DAY_MS)
}

fn index_of(names: &str, word: &str) -> Option<i64> {
    names.split(' ').position(|name| word.len() >= 3 && name.starts_with(word))?.try_into().ok()
}

/// Reads a time of RFC 3339 in UTC, as the contract writes it.
pub(crate) fn unix_ms(text: &str) -> Option<u64> {
    let time = humantime::parse_rfc3339(text).ok()?;
    time.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `text` in Berlin, at 00:30 on Saturday before summer time begins.
    fn parse(text: &str) -> Option<TypedTime> {
        let zone = format!("0:60,{}:120", unix_ms("2027-03-28T01:00:00Z").unwrap());
        TypedTime::parse(text, 1_000, unix_ms("2027-03-26T23:30:00Z").unwrap(), &zone)
    }

    #[test]
    fn a_duration_is_read_as_people_say_it() {
        for text in
            ["90 min", "1h30m", "1.5 Hours", "in an hour and 30 minutes", "5400", "1 h 30 min"]
        {
            assert_eq!(parse(text), Some(TypedTime::After(5_400_000)), "{text}");
        }
        for text in ["in 3 weeks", "21 days from now", "three weeks"] {
            assert_eq!(parse(text), Some(TypedTime::After(21 * 86_400_000)), "{text}");
        }
        assert_eq!(parse("half an hour"), parse("1800000ms"));
        assert_eq!(parse(" Never"), Some(TypedTime::Never));
    }

    #[test]
    fn a_moment_is_read_with_the_offset_of_its_own_day() {
        for (text, expected) in [
            ("today at 5:15 pm", "2027-03-27T16:15"),
            ("tomorrow 9:00", "2027-03-28T07:00"),
            ("9am tomorrow", "2027-03-28T07:00"),
            ("tomorrow", "2027-03-27T23:30"),
            ("0:15", "2027-03-27T23:15"),
            ("Saturday noon", "2027-04-03T10:00"),
            ("2027-05-01", "2027-04-30T22:00"),
            ("May 1st, 2027 12am", "2027-04-30T22:00"),
            ("29 Feb 9:00 UTC", "2028-02-29T09:00"),
            ("2027-05-01T09:00:00.000Z", "2027-05-01T09:00"),
            ("2027-05-01 09:00:00 UTC−05:30", "2027-05-01T14:30"),
        ] {
            let expected = unix_ms(&format!("{expected}:00Z")).unwrap();
            assert_eq!(parse(text), Some(TypedTime::At(expected)), "{text}");
        }
    }

    #[test]
    fn an_unclear_time_is_refused() {
        let texts = "|now|soon|-5 min|1h30|1 5 min|1,5 h|3/4/2027|2027-02-30|25:00|13pm|2 days ago|\
                     an hour and a half|99999999999999999999 y|9:00 CET|é";
        for text in texts.split('|') {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
