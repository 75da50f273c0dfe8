//! Retries writes while a region is overloaded.

use std::time::Duration;

use crate::failure::CliError;

/// The longest total wait for one request.
const WAIT_MAX: Duration = Duration::from_mins(1);
/// The default and minimum delay between attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// Retries `write` while the region answers 429 or 503. `wait` sleeps between attempts and returns false if
/// the command has stopped. Returns the last refusal in that case, or if the delays would exceed [`WAIT_MAX`].
/// Delays for the token's rate do not count: a batch may need longer, and its turn will come.
pub(super) fn with_retries<T>(
    mut write: impl FnMut() -> Result<T, CliError>,
    mut wait: impl FnMut(Duration) -> bool,
) -> Result<T, CliError> {
    let mut waited = Duration::ZERO;
    loop {
        let written = write();
        let Err(CliError::Refused(problem)) = &written else { return written };
        if !matches!(problem.status, 429 | 503) || problem.is_of_older_release() {
            return written;
        }
        let pause = problem.retry_after.unwrap_or(PAUSE).max(PAUSE);
        if !matches!(problem.code(), Some("rate_limited" | "too_many_requests")) {
            waited = waited.saturating_add(pause);
        }
        if waited > WAIT_MAX || !wait(pause) {
            return written;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::ProblemReply;

    /// Simulates `times` refusals. Returns the attempts, the delays in seconds, and whether the write
    /// succeeded.
    fn retried(status: u16, retry_after_s: Option<u64>, times: usize) -> (usize, Vec<u64>, bool) {
        let mut attempts = 0;
        let mut pauses = Vec::new();
        let retry_after = retry_after_s.map(Duration::from_secs);
        let write = || {
            attempts += 1;
            let problem = ProblemReply::read(status, Vec::new()).with_retry_after(retry_after);
            if attempts > times { Ok(()) } else { Err(CliError::Refused(problem)) }
        };
        let wait = |pause: Duration| {
            pauses.push(pause.as_secs());
            true
        };
        let is_written = with_retries(write, wait).is_ok();
        (attempts, pauses, is_written)
    }

    #[test]
    fn retries_follow_the_retry_after_header() {
        assert_eq!(retried(503, Some(7), 2), (3, vec![7, 7], true));
        assert_eq!(retried(429, None, 1), (2, vec![1], true));
        assert_eq!(retried(503, Some(0), 1), (2, vec![1], true));
    }

    #[test]
    fn the_wait_is_bounded() {
        assert_eq!(retried(503, Some(20), 9), (4, vec![20, 20, 20], false));
        assert_eq!(retried(429, Some(3_600), 9), (1, vec![], false));
    }

    #[test]
    fn the_wait_for_the_rate_of_a_token_is_not_bounded() {
        let body = br#"{"status":429,"code":"rate_limited","detail":"","outcome":"not_applied"}"#;
        let problem = ProblemReply::read(429, body.to_vec()).with_retry_after(Some(2 * WAIT_MAX));
        let mut refusal = Some(CliError::Refused(problem));
        assert!(with_retries(|| refusal.take().map_or(Ok(()), Err), |_| true).is_ok());
    }

    #[test]
    fn nothing_is_repeated_once_the_load_has_stopped() {
        let mut attempts = 0;
        let write = || {
            attempts += 1;
            Err::<(), _>(CliError::Refused(ProblemReply::read(503, Vec::new())))
        };
        assert!(with_retries(write, |_| false).is_err());
        assert_eq!(attempts, 1);
    }

    #[test]
    fn other_refusals_are_final() {
        for status in [409, 422, 500, 507] {
            assert_eq!(retried(status, Some(1), 9), (1, vec![], false), "{status}");
        }
    }
}
