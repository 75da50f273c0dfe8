//! An audit trail follows one action until its result is known, and then becomes an entry of the audit log.
//!
//! An action can outlive its client. If the request is dropped first, the entry says `interrupted`.

use core::fmt::Write as _;
use std::sync::Arc;

use tombolo_region::{Audit, AuditEvent};
use tombolo_replication::access::{Principal, Secret};
use tombolo_storage::audit::AuditKind;

use crate::problem::Problem;

/// The name of a client that has not proved who it is.
const ANONYMOUS: &str = "anonymous";

/// The most characters of a client's text in an entry.
const TEXT_CHARS_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct AuditTrail {
    audit: Arc<Audit>,
    /// `None` once it is recorded or dismissed.
    event: Option<AuditEvent>,
    /// A call counts as refused until it is allowed.
    kind: AuditKind,
}

impl AuditTrail {
    pub(crate) fn begin(audit: &Arc<Audit>, action: String, target: &str) -> Self {
        let who = ANONYMOUS.to_owned();
        let target = harmless(target);
        let event = Some(AuditEvent { who, action, target, outcome: "interrupted" });
        Self { audit: Arc::clone(audit), event, kind: AuditKind::Refusal }
    }

    pub(crate) fn identify(&mut self, principal: &Principal) {
        if let Some(event) = &mut self.event {
            event.who.clone_from(&principal.name);
        }
    }

    /// Marks the call as one that has passed all checks of access.
    pub(crate) fn allow(&mut self) {
        self.kind = AuditKind::Action;
    }

    pub(crate) fn note(&mut self, name: &str, value: &str) {
        if let Some(event) = &mut self.event {
            // Writing to a string cannot fail.
            write!(event.target, " {name}={}", harmless(value)).ok();
        }
    }

    /// Records nothing, because the call only looks.
    pub(crate) fn dismiss(&mut self) {
        self.event = None;
    }

    /// Records the result. An action is durable at return, unless the disk fails.
    pub(crate) async fn finish(&mut self, problem: Option<&Problem>) {
        let Some(event) = self.event.take() else { return };
        let event = AuditEvent { outcome: problem.map_or("ok", |it| it.entry().code), ..event };
        self.audit.record(self.kind, event).await;
    }
}

impl Drop for AuditTrail {
    fn drop(&mut self) {
        if let Some(event) = self.event.take() {
            drop(self.audit.record(self.kind, event));
        }
    }
}

/// Shortens a client's text, and cuts off a token that was pasted in place of its id, even a damaged one.
fn harmless(text: &str) -> String {
    let has_secret = |at: &usize| {
        text[*at..].split(|it: char| !it.is_ascii_hexdigit()).any(|digits| digits.len() >= 32)
    };
    let token_at = text.find(Secret::PREFIX).filter(has_secret);
    let kept: String =
        text[..token_at.unwrap_or(text.len())].chars().take(TEXT_CHARS_MAX).collect();
    if kept.len() < text.len() { kept + "…" } else { kept }
}

#[cfg(test)]
mod tests {
    use tombolo_replication::access::TokenId;

    use super::*;

    #[test]
    fn an_entry_holds_no_token_and_no_long_text() {
        let token = Secret::new(TokenId(1), [2; 32]).reveal();
        for pasted in [&token[..], &token[..token.len() - 1], &token.replacen('0', "x", 1)] {
            assert_eq!(harmless(&format!("/v1/tokens/{pasted}")), "/v1/tokens/…");
        }
        assert_eq!(harmless("/v1/tables/tombolo_logs"), "/v1/tables/tombolo_logs");
        assert_eq!(harmless(&"é".repeat(TEXT_CHARS_MAX + 1)), "é".repeat(TEXT_CHARS_MAX) + "…");
    }
}
