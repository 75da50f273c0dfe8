//! This module connects the SDK's W3C Trace Context to request headers and to the span in a change.

use std::collections::HashMap;

use actix_web::http::header::{HeaderMap, HeaderName};
use opentelemetry::Context;
use opentelemetry::propagation::{Injector, TextMapPropagator as _};
use opentelemetry::trace::{self, SpanId, TraceContextExt as _, TraceFlags, TraceId, TraceState};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use tombolo_replication::SpanContext;

use crate::http::entity_tags::joined;

pub(crate) const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
pub(crate) const TRACESTATE: HeaderName = HeaderName::from_static("tracestate");
/// Names the span of a forwarded request in typed form, which has no route.
pub(crate) const SPAN_NAME: &str = "tombolo-span-name";
/// Marks a forwarded request whose `traceparent` holds the asked region's sampling decision. A region without
/// a collector decides nothing, and passes on its client's headers.
const DECIDED: &str = "tombolo-sampling-decided";

/// A longer `traceparent` is ignored, and a longer `tracestate` loses entries. Each queued span holds a copy of
/// the state.
pub(crate) const TRACE_HEADER_BYTES_MAX: usize = 512;
/// The standard drops entries of `tracestate` that are longer than this first.
const LONG_ENTRY_BYTES: usize = 128;
/// The entries of `tracestate` that the standard allows.
const STATE_ENTRIES_MAX: usize = 32;

/// The caller's context. It is empty if the headers have no valid one.
pub(super) fn extract(headers: &HeaderMap) -> Context {
    let Some(parent) = joined(headers, &TRACEPARENT).filter(|it| is_traceparent(it)) else {
        return Context::new();
    };
    let state = shortened(&joined(headers, &TRACESTATE).unwrap_or_default());
    let fields =
        HashMap::from([(TRACEPARENT.to_string(), parent), (TRACESTATE.to_string(), state)]);
    TraceContextPropagator::new().extract_with_context(&Context::new(), &fields)
}

/// Returns true if the region that forwarded these headers has decided whether to sample.
pub(super) fn is_decided(headers: &HeaderMap) -> bool {
    headers.contains_key(DECIDED)
}

/// Makes the span of `context`, sampled or not, the parent in the headers of a forwarded request.
pub(super) fn inject(context: &Context, headers: &mut Vec<(String, String)>) {
    headers.retain(|(name, _)| name != TRACEPARENT.as_str() && name != TRACESTATE.as_str());
    headers.push((DECIDED.to_owned(), "true".to_owned()));
    TraceContextPropagator::new().inject_context(context, &mut Outgoing(headers));
}

/// Checks the form, in which the SDK is more lenient than the standard. Several lines are joined by a
/// comma, and name no parent.
fn is_traceparent(value: &str) -> bool {
    let is_hex = |field: &str| field.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let mut fields = value.split('-');
    let has = |digits| fields.next().is_some_and(|field| field.len() == digits && is_hex(field));
    [2, 32, 16, 2].into_iter().all(has)
        && (fields.next().is_none() || !value.starts_with("00"))
        && !value.contains(',')
        && value.len() <= TRACE_HEADER_BYTES_MAX
}

/// Drops whole entries of a `tracestate` until it fits: long ones first, and then the last.
fn shortened(state: &str) -> String {
    let entries = state.split(',').map(str::trim).filter(|entry| !entry.is_empty());
    let mut entries: Vec<_> = entries.take(STATE_ENTRIES_MAX).collect();
    while entries.iter().map(|entry| entry.len() + 1).sum::<usize>() > TRACE_HEADER_BYTES_MAX + 1 {
        let long = entries.iter().rposition(|entry| entry.len() > LONG_ENTRY_BYTES);
        entries.remove(long.unwrap_or(entries.len() - 1));
    }
    entries.join(",")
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

struct Outgoing<'a>(&'a mut Vec<(String, String)>);

impl Injector for Outgoing<'_> {
    fn set(&mut self, key: &str, value: String) {
        if !value.is_empty() {
            self.0.push((key.to_owned(), value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
    const PARENT: &str = "b7ad6b7169203331";

    fn extracted(parents: &[&str], states: &[&str]) -> Context {
        let mut headers = HeaderMap::new();
        for (name, lines) in [(TRACEPARENT, parents), (TRACESTATE, states)] {
            for line in lines {
                headers.append(name.clone(), line.parse().unwrap());
            }
        }
        extract(&headers)
    }

    fn is_continued(traceparent: &str) -> bool {
        extracted(&[traceparent], &[]).has_active_span()
    }

    fn state(lines: &[&str]) -> String {
        let context = extracted(&[&format!("00-{TRACE}-{PARENT}-01")], lines);
        context.span().span_context().trace_state().header()
    }

    #[test]
    fn several_traceparents_begin_a_new_trace() {
        for line in [format!("00-{TRACE}-{PARENT}-01"), format!("01-{TRACE}-{PARENT}-01-more")] {
            assert!(!extracted(&[&line, &line], &["a=1"]).has_active_span(), "{line}");
        }
    }

    #[test]
    fn the_lines_of_a_tracestate_are_one_list_which_loses_only_whole_entries() {
        assert_eq!(state(&["b=1, a=2", "", "c=3,,", "d=4"]), "b=1,a=2,c=3,d=4");
        let long = format!("long={}", "x".repeat(250));
        assert_eq!(state(&[&long, "a=1", &long.replace('l', "s"), "b=2"]), long + ",a=1,b=2");
        for (value_bytes, kept) in [(1, STATE_ENTRIES_MAX), (100, 4)] {
            let value = "x".repeat(value_bytes);
            let entries: Vec<_> = (0..40).map(|nth| format!("k{nth}={value}")).collect();
            assert_eq!(state(&[&entries.join(",")]), entries[..kept].join(","));
        }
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
            format!("00-{TRACE}-{PARENT}-01-"),
            format!("00-{TRACE}-{PARENT}-+1"),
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
