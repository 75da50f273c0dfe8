//! A mount's request gives its head, admits its client and reads its body, by the rules of REST.

use core::fmt;
use core::pin::pin;
use std::sync::Arc;

use actix_web::http::Method;
use actix_web::http::header::HeaderMap;
use actix_web::web::Bytes;

use super::{Caller, Refusal};
use crate::access::Access;
use crate::access::credential::in_any_form;
use crate::data::changes::FeedStreams;
use crate::http::route::{PATH_BYTES_MAX, Rule};
use crate::problem::{AccessRefusal, Problem};
use crate::request::ApiRequest;
use crate::request::body::{BodyLimits, is_gzip, read_filtered, read_gzip};
use crate::request::context::ApiContext;
use crate::telemetry::metrics::RequestMetrics;

/// A request whose path begins with a mount's prefix.
pub struct MountRequest<'a> {
    pub(crate) cx: &'a ApiContext,
    pub(crate) access: &'a Arc<Access>,
    pub(crate) streams: &'a FeedStreams,
    pub(crate) requests: &'a Arc<RequestMetrics>,
    pub(crate) inner: ApiRequest<'a>,
    pub(crate) prefix: &'static str,
    /// The refusal of access and its cause, for the metrics and the log.
    pub(crate) refused: Option<(AccessRefusal, String)>,
}

impl<'a> MountRequest<'a> {
    /// Returns the method.
    pub fn method(&self) -> &'a Method {
        self.inner.method
    }

    /// Returns the headers.
    pub fn headers(&self) -> &'a HeaderMap {
        self.inner.headers
    }

    /// Returns the undecoded path after the prefix. It is empty or begins with a slash.
    pub fn path(&self) -> &'a str {
        &self.inner.uri.path()[self.prefix.len()..]
    }

    /// Returns the undecoded query.
    pub fn query(&self) -> &'a str {
        self.inner.query().0
    }

    /// Checks the request's credential and limits. It refuses all clients while the region catches up.
    pub async fn admit(&mut self) -> Result<Caller, Refusal> {
        self.authenticate().await.map_err(|problem| self.refuse(problem))
    }

    async fn authenticate(&mut self) -> Result<Caller, Problem> {
        let region = &self.cx.region;
        let access = self.access;
        if self.inner.uri.path().len() > PATH_BYTES_MAX {
            return Err(Problem::PathTooLong { bytes_max: PATH_BYTES_MAX });
        }
        let text = access.is_on.then(|| in_any_form(self.headers())).transpose()?;
        if let Some(text) = &text {
            let principal = access.verify_sent(region, &self.inner, text).await?;
            access.admit_principal(region, &mut self.inner, principal, Rule::Any)?;
        }
        region.health().check_data()?;
        // The caller must share the account on which the body is reserved.
        self.inner.context.account(region.memory());
        Ok(Caller {
            region: region.restricted(),
            context: self.inner.context.clone(),
            is_stopping: self.streams.stop_signal(),
        })
    }

    /// Counts the entries of an admitted request against its principal's rate.
    pub fn admit_entries(&self, count: usize) -> Result<(), Refusal> {
        Ok(self.access.admit_entries(&self.inner, count)?)
    }

    /// Returns true if the body is compressed with gzip. It refuses any other encoding.
    pub fn is_compressed(&self) -> Result<bool, Refusal> {
        Ok(is_gzip(self.headers())?)
    }

    /// Reads the body, and reserves its memory until the request is answered.
    ///
    /// It inflates a compressed body, and `bytes_max` then limits the inflated bytes.
    pub async fn body(&mut self, bytes_max: usize) -> Result<Bytes, Refusal> {
        let limits = BodyLimits { bytes_max, is_upload: true, ..self.cx.body_limits };
        if !self.is_compressed()? {
            return self.inner.body(self.cx, limits).await.map_err(|problem| self.refuse(problem));
        }
        let ApiRequest { headers, payload, context, guard, .. } = &mut self.inner;
        let account = context.account(self.cx.region.memory());
        let mut read = Box::pin(read_gzip(headers, payload, limits, account));
        let inflated = guard.during(read.as_mut()).await.flatten();
        drop(read);
        self.inner.hold_body(self.cx, inflated).map_err(|problem| self.refuse(problem))
    }

    /// Works like [`Self::body`], but `filter` adds each chunk to the bytes that are kept, or leaves parts out.
    ///
    /// It must keep at most `kept_bytes_max`, because no more memory is reserved. A compressed body is refused.
    pub async fn filtered_body(
        &mut self,
        bytes_max: usize,
        kept_bytes_max: usize,
        filter: impl FnMut(&mut Vec<u8>, &[u8]),
    ) -> Result<Bytes, Refusal> {
        let limits = BodyLimits { bytes_max, is_upload: true, ..self.cx.body_limits };
        let ApiRequest { headers, payload, context, guard, .. } = &mut self.inner;
        let account = context.account(self.cx.region.memory());
        let read = read_filtered(headers, payload, limits, account, kept_bytes_max, filter);
        let read = guard.during(pin!(read)).await.flatten();
        self.inner.hold_body(self.cx, read).map_err(|problem| self.refuse(problem))
    }

    /// Releases all but `bytes` of the body's memory, for a request that never parses all of it at once.
    pub fn shrink_memory(&mut self, bytes: usize) {
        if let Some(reservation) = &mut self.inner.reservation {
            reservation.set(bytes.min(reservation.bytes()));
        }
    }

    /// Fails once the credential has ended. Only a request that writes in many steps must ask.
    pub fn check_credential(&mut self) -> Result<(), Refusal> {
        self.inner.guard.check().map_err(|problem| self.refuse(problem))
    }

    pub(crate) fn refuse(&mut self, problem: Problem) -> Refusal {
        if let Some(kind) = problem.refusal() {
            self.refused = Some((kind, problem.to_string()));
        }
        problem.into()
    }
}

/// It leaves out the headers, which hold the credential.
impl fmt::Debug for MountRequest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method(), self.inner.uri.path())
    }
}
