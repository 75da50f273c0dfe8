//! A request span covers one write. Its steps are added afterwards, from the times in the answer.

use std::time::Instant;

use actix_web::http::StatusCode;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status, TraceContextExt as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::SdkTracer;
use tombolo_region::metrics::WriteTimes;
use tombolo_replication::SpanContext;

use super::wall_clock::WallClock;
use super::{propagation, redaction};
use crate::http::route::{Route, Verb};

/// The spans of an acknowledged write: the request and its steps.
pub(super) const SPANS_PER_WRITE: usize = 6;

/// A write that is being answered. If it is not sampled, its span only carries that decision.
#[derive(Debug)]
pub(crate) struct RequestSpan<'a> {
    /// The tracer for the steps.
    tracer: &'a SdkTracer,
    context: Context,
    clock: WallClock,
    began: Instant,
}

/// Describes a request by the conventions for HTTP servers.
pub(super) fn describe(
    route: Route,
    verb: Verb,
    scheme: &'static str,
    query: Option<&str>,
) -> SpanBuilder {
    let method = verb.name();
    let route = route.template();
    let attributes = [
        KeyValue::new("http.request.method", method),
        KeyValue::new("http.route", route),
        KeyValue::new("url.scheme", scheme),
        KeyValue::new("url.path", redaction::path(route)),
    ];
    let query = query.filter(|query| !query.is_empty());
    let query = query.map(|query| KeyValue::new("url.query", redaction::query(query)));
    SpanBuilder::from_name(format!("{method} {route}"))
        .with_kind(SpanKind::Server)
        .with_attributes(attributes.into_iter().chain(query))
}

impl<'a> RequestSpan<'a> {
    /// Begins `span` below `parent`. `sampling` decides whether it is sampled, and `tracer` follows that.
    pub(super) fn begin(
        span: SpanBuilder,
        parent: &Context,
        sampling: &SdkTracer,
        tracer: &'a SdkTracer,
        began: Instant,
    ) -> Self {
        let clock = WallClock::now();
        let span = span.with_start_time(clock.at(began)).start_with_context(sampling, parent);
        Self { tracer, context: Context::new().with_span(span), clock, began }
    }

    /// The ids that the request's change carries, if it is sampled.
    pub(crate) fn context(&self) -> Option<SpanContext> {
        let span = self.context.span();
        let ids = span.span_context();
        let trace = ids.trace_id().to_bytes();
        let span = ids.span_id().to_bytes();
        ids.is_sampled().then_some(SpanContext { trace, span })
    }

    /// Makes this span the parent in the headers of the forwarded request.
    pub(crate) fn inject(&self, headers: &mut Vec<(String, String)>) {
        propagation::inject(&self.context, headers);
    }

    /// Ends the span. A write that this region decided and acknowledged has `times`.
    pub(crate) fn end(&self, status: StatusCode, times: Option<WriteTimes>, ended: Instant) {
        if !self.context.span().is_recording() {
            return;
        }
        if let Some(times) = times {
            let steps: [_; SPANS_PER_WRITE - 1] = [
                ("parse", self.began, times.enqueued),
                ("mailbox", times.enqueued, times.dequeued),
                ("decide", times.dequeued, times.staged),
                ("journal", times.staged, times.durable),
                ("reply", times.durable, ended),
            ];
            for (name, from, to) in steps {
                SpanBuilder::from_name(name)
                    .with_start_time(self.clock.at(from))
                    .start_with_context(self.tracer, &self.context)
                    .end_with_timestamp(self.clock.at(to));
            }
        }
        let span = self.context.span();
        span.set_attribute(KeyValue::new("http.response.status_code", i64::from(status.as_u16())));
        // By the conventions for servers, a client's fault is no error.
        if status.is_server_error() {
            span.set_attribute(KeyValue::new("error.type", status.as_str().to_owned()));
            span.set_status(Status::error(""));
        }
        span.end_with_timestamp(self.clock.at(ended));
    }
}
