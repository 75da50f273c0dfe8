//! Parses a region's error response (`application/problem+json`).

use core::fmt;
use std::time::Duration;

use serde::Deserialize;
use tombolo_bodies::problem::ProblemBody;

use crate::output::plain;

#[derive(Debug)]
pub(crate) struct ProblemReply {
    pub(crate) status: u16,
    /// The raw body, if a region sent it.
    pub(crate) text: Option<String>,
    /// The delay from the `Retry-After` header.
    pub(crate) retry_after: Option<Duration>,
    details: Option<Box<ProblemBody>>,
}

/// An error as `/couch` writes it.
#[derive(Deserialize)]
struct CouchProblem {
    error: String,
    reason: String,
}

fn parse(status: u16, text: &str) -> Option<ProblemBody> {
    serde_json::from_str(text).ok().or_else(|| {
        let CouchProblem { error, reason } = serde_json::from_str(text).ok()?;
        Some(ProblemBody { status, code: error.into(), detail: reason, ..ProblemBody::default() })
    })
}

impl ProblemReply {
    /// Parses a response body. Keeps only the status if the body is not a region's.
    pub(crate) fn read(status: u16, body: Vec<u8>) -> Self {
        let text = String::from_utf8(body).ok();
        let details = text.as_deref().and_then(|text| parse(status, text)).map(Box::new);
        Self { status, text: text.filter(|_| details.is_some()), retry_after: None, details }
    }

    /// The body, if a region answered.
    pub(crate) fn body(&self) -> Option<&ProblemBody> {
        self.details.as_deref()
    }

    /// The stable code, if a region answered.
    pub(crate) fn code(&self) -> Option<&str> {
        self.details.as_deref().map(|details| &*details.code)
    }

    /// Returns true if the change is made, although not all regions have confirmed it.
    pub(crate) fn is_applied_locally(&self) -> bool {
        self.details.as_deref().is_some_and(|details| details.outcome == "applied_locally")
    }

    /// Returns true if the request itself is at fault, and not the region's state.
    pub(crate) fn is_final(&self) -> bool {
        self.status < 500 && self.status != 429
    }

    /// Returns true if the region or another member runs a release that lacks the call.
    pub(crate) fn is_of_older_release(&self) -> bool {
        matches!(self.code(), Some("no_such_route" | "upgrade_needed"))
    }

    pub(crate) fn with_retry_after(self, retry_after: Option<Duration>) -> Self {
        Self { retry_after, ..self }
    }
}

/// Shows the detail, which stands alone, and then the code. The title would only repeat the detail.
impl fmt::Display for ProblemReply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(ProblemBody { code, detail, outcome, .. }) = self.details.as_deref() else {
            let status = self.status;
            return write!(
                f,
                "HTTP status {status} from a proxy or another server, not from a region"
            );
        };
        let outcome = match outcome.as_ref() {
            "applied_locally" => "; the change is applied in this region",
            "unknown" if !detail.contains("outcome is unknown") => "; the outcome is unknown",
            _ => "",
        };
        write!(f, "{}{outcome} ({})", plain(detail), plain(code))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn problem(detail: &str, outcome: &str) -> String {
        let body = json!({"status": 504, "title": "Title", "detail": detail, "code": "code", "outcome": outcome});
        ProblemReply::read(504, body.to_string().into_bytes()).to_string()
    }

    #[test]
    fn a_refusal_states_its_detail_outcome_and_code_once() {
        assert_eq!(problem("Why", "not_applied"), "Why (code)");
        let applied = "Why; the change is applied in this region (code)";
        assert_eq!(problem("Why", "applied_locally"), applied);
        assert_eq!(problem("Why", "unknown"), "Why; the outcome is unknown (code)");
        let detail = "the disk failed, so the outcome is unknown: no space";
        assert_eq!(problem(detail, "unknown"), format!("{detail} (code)"));
    }

    #[test]
    fn a_detail_cannot_control_the_terminal() {
        assert_eq!(problem("\x1b[2J", "not_applied"), r"\u{1b}[2J (code)");
    }

    #[test]
    fn a_proxy_error_is_not_attributed_to_a_region() {
        let problem = ProblemReply::read(502, b"<html>".to_vec());
        let text = "HTTP status 502 from a proxy or another server, not from a region";
        assert_eq!(problem.to_string(), text);
        assert_eq!(problem.text, None);
    }
}
