//! The queue bounds the SDK's batch processor and counts the spans that it drops.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{io, thread};

use opentelemetry::{Context, KeyValue};
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, Span, SpanData, SpanProcessor,
};
use tokio::sync::oneshot;
use tombolo_replication::space::SpaceName;

use super::config::Config;
use super::exporter::Exporter;
use super::tally::{TraceTally, counts_as_trace};

/// The spans that wait for export. Clones share one thread, which ends with the last of them.
#[derive(Clone, Debug)]
pub(super) struct SpanQueue {
    batches: Arc<BatchSpanProcessor>,
    spans_max: usize,
    tally: Arc<TraceTally>,
    /// The space that this handle names in each span.
    space: Option<SpaceName>,
}

impl SpanQueue {
    pub(super) fn start(config: &Config, exporter: Exporter, tally: Arc<TraceTally>) -> Self {
        let batching = BatchConfigBuilder::default()
            .with_max_queue_size(config.queue_spans_max)
            .with_max_export_batch_size(config.batch_spans_max)
            .with_scheduled_delay(config.delay);
        let batches = Arc::new(BatchSpanProcessor::new(exporter, batching.build()));
        Self { batches, spans_max: config.queue_spans_max, tally, space: None }
    }

    pub(super) fn in_space(&self, space: Option<SpaceName>) -> Self {
        Self { space, ..self.clone() }
    }

    /// Sends all queued spans. The SDK blocks meanwhile, so a thread that nobody joins calls it.
    pub(super) async fn flush(&self) -> io::Result<()> {
        let queue = self.clone();
        let (done, flushed) = oneshot::channel();
        thread::Builder::new()
            .name("traces".to_owned())
            .spawn(move || done.send(queue.force_flush()))?;
        flushed.await.map_err(io::Error::other)?.map_err(io::Error::other)
    }
}

impl SpanProcessor for SpanQueue {
    fn on_start(&self, _: &mut Span, _: &Context) {}

    fn on_end(&self, mut span: SpanData) {
        let admit = |queued| (queued < self.spans_max).then_some(queued + 1);
        let TraceTally { metrics, queued_spans } = &*self.tally;
        if queued_spans.fetch_update(Ordering::AcqRel, Ordering::Acquire, admit).is_ok() {
            if let Some(space) = self.space {
                span.attributes.push(KeyValue::new("tombolo.space", space.to_string()));
            }
            self.batches.on_end(span);
        } else {
            metrics.spans_queue_full.inc();
            metrics.traces_queue_full.inc_by(counts_as_trace(&span).into());
        }
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.batches.force_flush()
    }

    /// Runs when a provider is dropped, and must not wait. The server has flushed before.
    fn shutdown_with_timeout(&self, _: Duration) -> OTelSdkResult {
        Ok(())
    }
}
