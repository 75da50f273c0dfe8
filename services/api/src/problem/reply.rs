//! This module writes a problem as `application/problem+json` (RFC 9457).

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::ConnectionType;
use actix_web::http::header::{self, HeaderName, HeaderValue};
use tombolo_bodies::problem::ProblemBody;
use tombolo_causality::{CollectFew as _, RegionId};
use tombolo_region::{ChangeWarning, MemberError, TableError};
use tombolo_replication::request::{ErrorCode, Failure};

use super::codes::{ProblemEntry, Retry};
use super::{BadCredential, Problem, ReachedLimit, Shortage, Subject, TableComparison};
use crate::http::reply::{
    ResponseHeaders, set_acks, with_global_scope, with_region_scope, with_warnings,
};

/// The value of `WWW-Authenticate` for a request without a token (RFC 6750).
const CHALLENGE: &str = r#"Bearer realm="tombolo""#;

impl Problem {
    pub(crate) fn reply(&self, responses: &ResponseHeaders) -> HttpResponse {
        self.reply_about(Subject::Other, responses)
    }

    /// Writes the response, with a detail that names `subject`.
    pub(crate) fn reply_about(
        &self,
        subject: Subject<'_>,
        responses: &ResponseHeaders,
    ) -> HttpResponse {
        let entry @ ProblemEntry { status, code, title, retry, outcome } = self.entry();
        let (cause, index) = match self {
            Self::AtEntry { problem, index, .. } => (&**problem, Some(*index)),
            _ => (self, None),
        };
        let failure = cause.failure();
        let shortfall = failure.as_ref().and_then(|failure| failure.shortfall.as_ref());
        let regions = failure.as_ref().and_then(|failure| failure.regions.as_deref());
        let comparison = self.comparison();
        let warning = self.warning().map(|warning| warning.to_string());
        let mut body = ProblemBody {
            r#type: format!("urn:tombolo:problem:{code}"),
            title: title.into(),
            status: status.as_u16(),
            detail: self.detail_below(&responses.prefix, subject),
            code: code.into(),
            retryable: entry.is_retryable(),
            outcome: outcome.name().into(),
            remedy: self.remedy(entry, subject),
            offset: match cause {
                Self::Json(error) => Some(error.offset),
                _ => None,
            },
            line: if let Self::BadResolver { line, .. } = cause { *line } else { None },
            index,
            regions: (regions.or_else(|| self.members()))
                .map(|all| all.iter().map(RegionId::to_string).collect()),
            needed: shortfall.map(|it| it.needed),
            received: shortfall.map(|it| it.received.len()),
            causes: shortfall.map(|it| {
                it.causes
                    .iter()
                    .map(|(region, cause)| (region.to_string(), cause.clone()))
                    .collect_few()
            }),
            shares: cause.shares(),
            differences: comparison.map(|found| found.differences.clone()),
            patch: comparison.and_then(|found| found.patch.clone()),
            etag: comparison.map(|found| found.etag.clone()),
            warning: warning.clone(),
            ..ProblemBody::default()
        };
        if let Self::OutsideSpace { space, members, urls } = self {
            body.space = Some(space.to_string());
            body.members = Some(members.clone());
            body.urls = Some(urls.clone());
        }
        let body = serde_json::to_vec(&body).unwrap_or_default();
        let content_type = HeaderValue::from_static("application/problem+json");
        let mut reply =
            with_warnings(responses.reply(status, content_type, body), warning.as_slice());
        Shortage::mark(&mut reply, Shortage::of_code(code));
        if retry == Retry::Later {
            let after_ms = match self {
                Self::Limited { retry_after, .. } => {
                    retry_after.as_millis().try_into().unwrap_or(u64::MAX)
                }
                _ => failure.as_ref().map_or(0, |failure| failure.retry_after_ms),
            };
            let seconds = HeaderValue::from(after_ms.div_ceil(1_000).max(1));
            reply.headers_mut().insert(header::RETRY_AFTER, seconds);
        }
        let kind = failure.as_ref().map(|failure| failure.code);
        if let (Some(ErrorCode::WriteConcernUnmet), Some(shortfall)) = (kind, shortfall) {
            set_acks(&mut reply, &shortfall.received);
        }
        if let Some((name, value)) = self.header() {
            reply.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        if matches!(
            self,
            Self::TlsRequired | Self::Limited { limit: ReachedLimit::Connections(_), .. }
        ) {
            reply.head_mut().set_connection_type(ConnectionType::Close);
        }
        match (kind, self) {
            (Some(ErrorCode::VersionMismatch), Self::Table(_) | Self::Redefinition { .. }) => {
                with_global_scope(reply)
            }
            (Some(ErrorCode::VersionMismatch), _) => with_region_scope(reply),
            _ => reply,
        }
    }

    pub(super) fn comparison(&self) -> Option<&TableComparison> {
        if let Self::Redefinition { comparison, .. } = self { Some(comparison) } else { None }
    }

    /// Returns the guarantee that an unconfirmed change could not keep.
    fn warning(&self) -> Option<ChangeWarning> {
        match self {
            Self::Table(TableError::Weakened { warning, .. })
            | Self::Member(MemberError::Weakened { warning, .. }) => Some(*warning),
            _ => None,
        }
    }

    /// Returns the shares that a refused decrement has found.
    pub(crate) fn shares(&self) -> Option<BTreeMap<String, i64>> {
        let shares = self.failure()?.shares?.into_iter();
        Some(shares.map(|(region, share)| (region.to_string(), share)).collect_few())
    }

    /// Returns the region's own description, if the problem comes from there.
    pub(super) fn failure(&self) -> Option<Failure> {
        match self {
            Self::Request(error) | Self::Redefinition { error, .. } => Some(error.failure()),
            Self::Submit(error) => Some(error.failure()),
            Self::Table(error) => Some(error.failure()),
            _ => None,
        }
    }

    /// Returns the header that the status requires.
    fn header(&self) -> Option<(HeaderName, &'static str)> {
        match self.unadvised() {
            Self::MethodNotAllowed { allow, .. } => Some((header::ALLOW, allow)),
            Self::MediaType { expected } => Some((header::ACCEPT, expected)),
            Self::Unauthenticated(BadCredential::Missing) => {
                Some((header::WWW_AUTHENTICATE, CHALLENGE))
            }
            Self::Unauthenticated(_) => {
                Some((header::WWW_AUTHENTICATE, r#"Bearer realm="tombolo", error="invalid_token""#))
            }
            Self::ContentEncoding => Some((header::ACCEPT_ENCODING, "identity")),
            _ => None,
        }
    }

    /// Returns the regions that a call on members or tokens waits for.
    fn members(&self) -> Option<&[RegionId]> {
        match self {
            Self::Member(
                MemberError::Pending { regions }
                | MemberError::Weakened { regions, .. }
                | MemberError::TooFewCopies { regions }
                | MemberError::RemovalPending { regions }
                | MemberError::Undecided { regions }
                | MemberError::StillConnected { regions }
                | MemberError::Unsettled { regions },
            ) => Some(regions),
            Self::Member(MemberError::SequencerUnreachable { region }) => {
                Some(core::slice::from_ref(region))
            }
            _ => None,
        }
    }
}
