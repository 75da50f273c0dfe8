//! Parses a region's error response (`application/problem+json`).

use core::fmt;
use std::time::Duration;

use serde::Deserialize;

#[derive(Debug)]
pub(crate) struct ProblemReply {
    pub(crate) status: u16,
    /// The raw body, if a region sent it.
    pub(crate) text: Option<String>,
    /// The delay from the `Retry-After` header.
    pub(crate) retry_after: Option<Duration>,
    details: Option<Box<Details>>,
}

#[derive(Debug, Deserialize)]
struct Details {
    title: String,
    code: String,
    detail: String,
    outcome: String,
}

impl ProblemReply {
    /// Parses a response body. Keeps only the status if the body is not a region's.
    pub(crate) fn read(status: u16, body: Vec<u8>) -> Self {
        let text = String::from_utf8(body).ok();
        let details = text.as_deref().and_then(|text| serde_json::from_str(text).ok());
        Self { status, text: text.filter(|_| details.is_some()), retry_after: None, details }
    }

    /// The stable code, if a region answered.
    pub(crate) fn code(&self) -> Option<&str> {
        self.details.as_deref().map(|details| details.code.as_str())
    }

    pub(crate) fn with_retry_after(self, retry_after: Option<Duration>) -> Self {
        Self { retry_after, ..self }
    }
}

impl fmt::Display for ProblemReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(Details { title, code, detail, outcome }) = self.details.as_deref() else {
            return write!(f, "refused with the status {}, and not by a region", self.status);
        };
        write!(f, "{title} ({code}): {detail}")?;
        match outcome.as_str() {
            "applied_locally" => write!(f, "; it is done in this region"),
            "unknown" => write!(f, "; it may have been done"),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(outcome: &str) -> String {
        let body = format!(
            r#"{{"type":"x","title":"No","status":504,"detail":"why","code":"no","retryable":false,"outcome":"{outcome}"}}"#
        );
        ProblemReply::read(504, body.into_bytes()).to_string()
    }

    #[test]
    fn a_refusal_states_its_outcome() {
        assert_eq!(problem("not_applied"), "No (no): why");
        assert_eq!(problem("applied_locally"), "No (no): why; it is done in this region");
        assert_eq!(problem("unknown"), "No (no): why; it may have been done");
    }

    #[test]
    fn a_proxy_error_is_not_attributed_to_a_region() {
        let problem = ProblemReply::read(502, b"<html>".to_vec());
        assert_eq!(problem.to_string(), "refused with the status 502, and not by a region");
        assert_eq!(problem.text, None);
    }
}
