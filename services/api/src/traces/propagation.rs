//! This module connects the SDK's W3C Trace Context to request headers and to the span in a change.

use actix_web::http::header::{HeaderMap, HeaderName};
use opentelemetry::Context;
use opentelemetry::propagation::{Extractor, Injector, TextMapPropagator as _};
use opentelemetry::trace::{self, SpanId, TraceContextExt as _, TraceFlags, TraceId, TraceState};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use tombolo_replication::SpanContext;

/// A longer `traceparent` or `tracestate` is ignored. Each queued span holds a copy of the state.
const TRACE_HEADER_BYTES_MAX: usize = 512;

/// The caller's context. It is empty if the headers have no valid one.
pub(super) fn extract(headers: &HeaderMap) -> Context {
    TraceContextPropagator::new().extract_with_context(&Context::new(), &Incoming(headers))
}

/// Makes `span` the parent in the headers of a forwarded request.
pub(crate) fn inject(span: SpanContext, headers: &mut Vec<(String, String)>) {
    TraceContextPropagator::new().inject_context(&child_of(span), &mut Outgoing(headers));
}

/// The context for children of a span of this region.
pub(super) fn child_of(span: SpanContext) -> Context {
    Context::new().with_remote_span_context(sampled(span))
}

/// The SDK's form of `span`. Changes carry sampled spans only.
pub(super) fn sampled(SpanContext { trace, span }: SpanContext) -> trace::SpanContext {
    let (trace, span) = (TraceId::from_bytes(trace), SpanId::from_bytes(span));
    trace::SpanContext::new(trace, span, TraceFlags::SAMPLED, false, TraceState::NONE)
}

struct Incoming<'a>(&'a HeaderMap);

impl Extractor for Incoming<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        let value = self.0.get(key)?.to_str().ok()?;
        // The SDK accepts ids of other lengths than the standard does.
        let is_well_formed =
            key != "traceparent" || value.split('-').map(str::len).take(4).eq([2, 32, 16, 2]);
        (is_well_formed && value.len() <= TRACE_HEADER_BYTES_MAX).then_some(value)
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(HeaderName::as_str).collect()
    }
}

struct Outgoing<'a>(&'a mut Vec<(String, String)>);

impl Injector for Outgoing<'_> {
    fn set(&mut self, key: &str, value: String) {
        if !value.is_empty() {
            self.0.retain(|(name, _)| name != key);
            self.0.push((key.to_owned(), value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
    const PARENT: &str = "b7ad6b7169203331";

    fn is_continued(traceparent: &str) -> bool {
        let mut headers = HeaderMap::new();
        headers.insert(HeaderName::from_static("traceparent"), traceparent.parse().unwrap());
        extract(&headers).has_active_span()
    }

    #[test]
    fn a_malformed_or_long_traceparent_begins_a_new_trace() {
        assert!(is_continued(&format!("00-{TRACE}-{PARENT}-01")));
        assert!(is_continued(&format!("01-{TRACE}-{PARENT}-01-more")));
        let zeros = "0".repeat(32);
        for text in [
            String::new(),
            "00".to_owned(),
            format!("00-{TRACE}-{PARENT}"),
            format!("00-{TRACE}-{PARENT}-01-more"),
            format!("ff-{TRACE}-{PARENT}-01"),
            format!("00-{zeros}-{PARENT}-01"),
            format!("00-{TRACE}-{}-01", &zeros[..16]),
            format!("00-{}-{PARENT}-01", TRACE.to_uppercase()),
            format!("00-{TRACE}0-{PARENT}-01"),
            format!("00-{TRACE}-{PARENT}-0"),
            format!("01-{TRACE}-{PARENT}-01-{}", "a".repeat(TRACE_HEADER_BYTES_MAX)),
        ] {
            assert!(!is_continued(&text), "{text}");
        }
    }
}
