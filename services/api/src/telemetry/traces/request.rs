//! A request span covers one write. Its steps are added afterwards, from the times in the answer.

use std::time::Instant;

use actix_web::http::StatusCode;
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Status, TraceContextExt as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::trace::SdkTracer;
use tombolo_region::metrics::WriteTimes;
use tombolo_replication::SpanContext;

use super::{WallClock, propagation};
use crate::http::route::{Route, Verb};

/// The spans of an acknowledged write: the request and its steps.
pub(super) const SPANS_PER_WRITE: usize = 6;

const REDACTED: &str = "REDACTED";
/// The parameters whose values are numbers or fixed words.
const SHOWN: [&str; 8] =
    ["consistency", "wait_ms", "max_staleness_ms", "r", "w", "timeout_ms", "scope", "ttl_ms"];
/// The most parameters in a span. Each queued span holds its own copy.
const PARAMETERS_MAX: usize = 16;
/// A longer value is no number and no fixed word.
const VALUE_BYTES_MAX: usize = 20;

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
        KeyValue::new("url.path", redacted_path(route)),
    ];
    let query = query.filter(|query| !query.is_empty());
    let query = query.map(|query| KeyValue::new("url.query", redacted_query(query)));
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

/// Returns the path of a request to the route with this template. A span shows no names, keys or tokens.
fn redacted_path(template: &str) -> String {
    let segments = template.split('/').map(|it| if it.starts_with('{') { REDACTED } else { it });
    segments.collect::<Vec<_>>().join("/")
}

fn redacted_query(query: &str) -> String {
    let pairs = query.split('&').take(PARAMETERS_MAX).map(|pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if SHOWN.contains(&name) && value.len() <= VALUE_BYTES_MAX {
            pair.to_owned()
        } else if crate::http::vocabulary::PARAMETERS.contains(&name) {
            format!("{name}={REDACTED}")
        } else {
            REDACTED.to_owned()
        }
    });
    pairs.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_shows_a_bounded_number_of_options_and_no_data() {
        assert_eq!(
            redacted_query("w=2&key=ann&session=t&ann"),
            "w=2&key=REDACTED&session=REDACTED&REDACTED"
        );
        assert_eq!(redacted_query(&format!("w={}", "9".repeat(VALUE_BYTES_MAX + 1))), "w=REDACTED");
        assert_eq!(redacted_query(&"r=1&".repeat(100)), ["r=1"; PARAMETERS_MAX].join("&"));
    }
}
