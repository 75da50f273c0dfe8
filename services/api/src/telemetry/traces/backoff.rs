//! The backoff spaces out messages to a collector that is busy or away, as OTLP requires.
//!
//! It outlasts a message that is given up, so the next one waits too.

use std::time::{Duration, Instant, SystemTime};

use actix_web::http::header::HttpDate;

const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// The longest pause that the collector has not asked for.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The longest pause that `Retry-After` can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(5);

#[derive(Debug, Default)]
pub(super) struct Backoff {
    /// The last pause, before jitter.
    pause: Duration,
    resume: Option<Instant>,
}

impl Backoff {
    /// The time until the next message may be sent.
    pub(super) fn remaining(&self, now: Instant) -> Duration {
        self.resume.map_or(Duration::ZERO, |resume| resume.saturating_duration_since(now))
    }

    /// Doubles the pause. The random `jitter` takes off up to half, so that regions do not retry together.
    pub(super) fn failed(&mut self, now: Instant, retry_after: Duration, jitter: u8) {
        self.pause = (self.pause * 2).clamp(FIRST_PAUSE, PAUSE_MAX);
        let pause = self.pause.saturating_sub(self.pause * jitter.into() / 512);
        self.resume = Some(now + pause.max(retry_after.min(RETRY_AFTER_MAX)));
    }
}

/// Reads `Retry-After`: seconds or a date. Any other value, or a past date, asks for no pause.
pub(super) fn retry_after(value: &str, now: SystemTime) -> Duration {
    if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) {
        return value.parse().map_or(Duration::MAX, Duration::from_secs);
    }
    let date = value.parse::<HttpDate>().ok().map(SystemTime::from);
    date.and_then(|date| date.duration_since(now).ok()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_or_follow_retry_after_up_to_their_limits() {
        let now = Instant::now();
        let mut backoff = Backoff::default();
        assert_eq!(backoff.remaining(now), Duration::ZERO);
        for (retry_after_s, jitter, pause_ms) in [
            (0, 0, 500),
            (0, 0, 1_000),
            (0, 128, 1_500),
            (1, 0, 4_000),
            (0, 0, 5_000),
            (7, 255, 7_000),
            (u64::MAX, 0, 300_000),
        ] {
            backoff.failed(now, Duration::from_secs(retry_after_s), jitter);
            assert_eq!(backoff.remaining(now), Duration::from_millis(pause_ms));
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(50);
        for (value, seconds) in [
            ("3", 3),
            ("99999999999999999999999", u64::MAX),
            ("Thu, 01 Jan 1970 00:01:00 GMT", 10),
            ("Thursday, 01-Jan-70 00:01:00 GMT", 10),
            ("Thu, 01 Jan 1970 00:00:01 GMT", 0),
            ("-1", 0),
            ("soon", 0),
            ("", 0),
        ] {
            assert_eq!(retry_after(value, now).as_secs(), seconds, "{value}");
        }
    }
}
