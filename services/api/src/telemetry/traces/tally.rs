//! These counters track sent and dropped spans and traces. The SDK exposes no such counts.

use std::sync::atomic::AtomicUsize;

use opentelemetry::trace::SpanKind;
use opentelemetry_sdk::trace::SpanData;
use tombolo_region::metrics::{IntCounter, metrics};

/// The counters that the queue and the exporter share.
#[derive(Debug, Default)]
pub(crate) struct TraceTally {
    pub(crate) metrics: TraceMetrics,
    /// Spans that the queue has admitted and the exporter has not taken yet.
    pub(super) queued_spans: AtomicUsize,
}

metrics! {
    /// The outcomes of traces and their spans.
    pub(crate) struct TraceMetrics {}

    section "Requests and traces" {
        /// Traces of local and replicated writes that the collector accepted.
        IntCounter "tombolo_traces_sent_total" => traces_sent;
        /// Dropped traces, by reason: queue_full or not_taken (the collector did not accept them).
        IntCounter "tombolo_traces_dropped_total" =>
            traces_queue_full { reason = "queue_full" },
            traces_not_taken { reason = "not_taken" };
        /// Spans that the collector accepted.
        IntCounter "tombolo_trace_spans_sent_total" => spans_sent;
        /// Dropped spans, by reason: queue_full or not_taken.
        IntCounter "tombolo_trace_spans_dropped_total" =>
            spans_queue_full { reason = "queue_full" },
            spans_not_taken { reason = "not_taken" };
    }
}

impl TraceMetrics {
    /// Counts one export. A collector does not say which spans it rejects, so each of them costs one trace.
    pub(super) fn record_export(&self, traces: usize, spans: usize, rejected_spans: usize) {
        self.traces_not_taken.inc_by(traces.min(rejected_spans) as u64);
        self.traces_sent.inc_by(traces.saturating_sub(rejected_spans) as u64);
        self.spans_not_taken.inc_by(spans.min(rejected_spans) as u64);
        self.spans_sent.inc_by(spans.saturating_sub(rejected_spans) as u64);
    }
}

/// A trace is counted by its top span in this region: a request or an `apply`.
pub(super) fn counts_as_trace(span: &SpanData) -> bool {
    matches!(span.span_kind, SpanKind::Server | SpanKind::Consumer)
}
