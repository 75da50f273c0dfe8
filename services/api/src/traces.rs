//! The tracer records writes with the OpenTelemetry SDK. `docs/traces.md` lists the spans.
//!
//! ```text
//!  request, ship and apply spans ─▶ queue (the SDK's batches) ─▶ exporter ─ OTLP/HTTP ─▶ collector
//! ```
//!
//! Without a collector the SDK is not started, and a write reads no header and creates no span. With one, no
//! write waits for it: spans that cannot be queued or delivered are dropped and counted.

mod config;
mod exporter;
mod propagation;
mod queue;
mod replication;
mod request;
mod tally;
mod wall_clock;

use std::sync::Arc;
use std::time::Instant;

use actix_web::http::header::HeaderMap;
use opentelemetry::InstrumentationScope;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::trace::{Sampler, SdkTracer, SdkTracerProvider};
use tombolo_actors::{Observer, Region};

use self::config::Config;
use self::exporter::Exporter;
pub(crate) use self::propagation::inject;
use self::queue::SpanQueue;
use self::replication::ReplicationSpans;
pub(crate) use self::request::RequestSpan;
pub(crate) use self::tally::TraceTally;
use crate::route::{RouteClass, Verb};

#[derive(Debug, Default)]
pub(crate) struct Tracer {
    pipeline: Option<Pipeline>,
    tally: Arc<TraceTally>,
}

#[derive(Debug)]
struct Pipeline {
    requests: SdkTracer,
    queue: SpanQueue,
    /// The region holds its observer only weakly.
    _replication: Arc<ReplicationSpans>,
}

impl Tracer {
    /// Starts tracing `region` if its settings or the environment name a collector.
    pub(crate) fn start(region: &Region) -> Self {
        let Some(config) = Config::read(&region.settings().telemetry, &config::variable) else {
            return Self::default();
        };
        let tally = Arc::new(TraceTally::default());
        let exporter = Exporter::new(&config, &config::resource(region.name()), Arc::clone(&tally));
        let queue = SpanQueue::start(&config, exporter, Arc::clone(&tally));
        let provider = || SdkTracerProvider::builder().with_span_processor(queue.clone());
        let scope = InstrumentationScope::builder("tombolo");
        let scope = scope.with_version(env!("CARGO_PKG_VERSION")).build();
        let requests = provider().build().tracer_with_scope(scope.clone());
        // A traced change was sampled where it was written. Sampling it again would break its links.
        let changes = provider().with_sampler(Sampler::AlwaysOn).build().tracer_with_scope(scope);
        let replication = Arc::new(ReplicationSpans::new(changes, Arc::clone(&tally)));
        region.set_observer(&(Arc::clone(&replication) as Arc<dyn Observer>));
        Self { pipeline: Some(Pipeline { requests, queue, _replication: replication }), tally }
    }

    /// Begins the span of a request, if it is a write to a known route and is sampled.
    pub(crate) fn begin(
        &self,
        class: Option<RouteClass>,
        verb: Option<Verb>,
        headers: &HeaderMap,
        began: Instant,
    ) -> Option<RequestSpan<'_>> {
        let tracer = &self.pipeline.as_ref()?.requests;
        RequestSpan::begin(tracer, class?, verb.filter(|verb| !verb.is_safe())?, headers, began)
    }

    pub(crate) fn tally(&self) -> &TraceTally {
        &self.tally
    }

    /// Waits until the spans that have ended are sent or dropped.
    pub(crate) async fn flush(&self) {
        if let Some(pipeline) = &self.pipeline
            && let Err(error) = pipeline.queue.flush().await
        {
            tracing::warn!(%error, "the last traces were not sent");
        }
    }
}
