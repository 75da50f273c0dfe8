//! These counters track sent and dropped spans and traces. The SDK exposes no such counts.

use std::sync::atomic::AtomicUsize;

use opentelemetry::trace::SpanKind;
use opentelemetry_sdk::trace::SpanData;
use prometheus::IntCounter;
use tombolo_actors::metrics::counter;

/// The counters that the queue and the exporter share.
#[derive(Debug, Default)]
pub(crate) struct TraceTally {
    pub(crate) traces: Outcomes,
    pub(crate) spans: Outcomes,
    /// Spans that the queue has admitted and the exporter has not taken yet.
    pub(super) queued_spans: AtomicUsize,
}

#[derive(Debug)]
pub(crate) struct Outcomes {
    /// Taken by the collector.
    pub(crate) sent: IntCounter,
    /// Dropped because too many waited.
    pub(crate) queue_full: IntCounter,
    /// Dropped because the collector did not take them.
    pub(crate) not_taken: IntCounter,
}

impl Default for Outcomes {
    fn default() -> Self {
        Self { sent: counter(), queue_full: counter(), not_taken: counter() }
    }
}

impl Outcomes {
    /// Counts a batch of `count`. A collector does not say which spans it rejects, so each of
    /// them costs one trace.
    pub(super) fn exported(&self, count: usize, rejected_spans: usize) {
        let rejected = rejected_spans.min(count);
        self.not_taken.inc_by(rejected as u64);
        self.sent.inc_by((count - rejected) as u64);
    }
}

/// A trace is counted by its top span in this region: a request or an `apply`.
pub(super) fn counts_as_trace(span: &SpanData) -> bool {
    matches!(span.span_kind, SpanKind::Server | SpanKind::Consumer)
}
