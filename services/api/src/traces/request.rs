//! A request span covers one write. Its steps are added afterwards, from the times in the answer.

use std::time::Instant;

use actix_web::http::StatusCode;
use actix_web::http::header::HeaderMap;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status, TraceContextExt as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::SdkTracer;
use tombolo_actors::metrics::WriteTimes;
use tombolo_replication::SpanContext;

use super::propagation;
use super::wall_clock::WallClock;
use crate::route::{RouteClass, Verb};

/// The spans of an acknowledged write: the request and its steps.
pub(super) const SPANS_PER_WRITE: usize = 6;

/// A sampled request that is being answered.
#[derive(Debug)]
pub(crate) struct RequestSpan<'a> {
    tracer: &'a SdkTracer,
    context: Context,
    clock: WallClock,
    began: Instant,
}

impl<'a> RequestSpan<'a> {
    /// Continues the trace in `headers` or begins one. Returns `None` if it is not sampled.
    pub(super) fn begin(
        tracer: &'a SdkTracer,
        class: RouteClass,
        verb: Verb,
        headers: &HeaderMap,
        began: Instant,
    ) -> Option<Self> {
        let (method, route, clock) = (verb.name(), class.template(), WallClock::now());
        let span = SpanBuilder::from_name(format!("{method} {route}"))
            .with_kind(SpanKind::Server)
            .with_start_time(clock.at(began))
            .with_attributes([
                KeyValue::new("http.request.method", method),
                KeyValue::new("http.route", route),
            ])
            .start_with_context(tracer, &propagation::extract(headers));
        let is_sampled = span.span_context().is_sampled();
        is_sampled.then(|| Self { tracer, context: Context::new().with_span(span), clock, began })
    }

    /// The ids that the request's change carries.
    pub(crate) fn context(&self) -> SpanContext {
        let span = self.context.span();
        let ids = span.span_context();
        SpanContext { trace: ids.trace_id().to_bytes(), span: ids.span_id().to_bytes() }
    }

    /// Ends the span. A write that this region decided and acknowledged has `times`.
    pub(crate) fn end(self, status: StatusCode, times: Option<WriteTimes>, ended: Instant) {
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
            span.set_status(Status::error(""));
        }
        span.end_with_timestamp(self.clock.at(ended));
    }
}
