//! The tracer records writes with the OpenTelemetry SDK. `docs/operating/monitoring.md` lists the spans.
//!
//! ```text
//!  request, ship and apply spans ─▶ queue (the SDK's batches) ─▶ exporter ─ OTLP/HTTP ─▶ collector
//! ```
//!
//! Without a collector the SDK is not started, and a write reads no header and creates no span. With one, no
//! write waits for it: spans that cannot be queued or delivered are dropped and counted.
//!
//! A forwarded write has two request spans. The child belongs to the deciding region, and has the steps and the `ship`
//! spans. It has no method, route or URL, because regions forward a write without its HTTP form.

mod backoff;
mod config;
mod environment;
mod exporter;
mod propagation;
mod queue;
mod replication;
mod request;
mod tally;

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::{Instant, SystemTime};

use actix_web::http::Uri;
use actix_web::http::header::HeaderMap;
use opentelemetry::trace::{SpanBuilder, SpanKind, TracerProvider as _};
use opentelemetry::{Context, InstrumentationScope};
use opentelemetry_sdk::trace::{Sampler, SdkTracer, SdkTracerProvider};
use tombolo_region::{Observer, Region};
use tombolo_replication::read_router::Hop;
use tombolo_settings::Settings;

use self::config::Config;
use self::environment::Environment;
use self::exporter::Exporter;
pub(crate) use self::propagation::{SPAN_NAME, TRACE_HEADER_BYTES_MAX, TRACEPARENT, TRACESTATE};
use self::queue::SpanQueue;
use self::replication::ReplicationSpans;
pub(crate) use self::request::RequestSpan;
pub(crate) use self::tally::TraceTally;
use crate::http::route::{Route, Verb};

/// The queue and the exporter of a process.
#[derive(Debug, Default)]
pub(crate) struct Traces {
    export: Option<TraceExport>,
    tally: Arc<TraceTally>,
}

#[derive(Debug)]
struct TraceExport {
    config: Config,
    queue: SpanQueue,
    /// Dropping it ends the retries of the exporter.
    _running: Sender<Infallible>,
}

/// The source of one region's spans.
#[derive(Debug)]
pub(crate) struct Tracer {
    pipeline: Option<SpanSources>,
    tally: Arc<TraceTally>,
}

#[derive(Debug)]
struct SpanSources {
    /// Samples the requests of clients.
    sampling: SdkTracer,
    /// Follows the parent's decision. Sampling a write again would break its trace and its links.
    following: SdkTracer,
    continues_traces: bool,
    /// The region holds its observer only weakly.
    _replication: Arc<ReplicationSpans>,
}

impl Traces {
    /// Starts the exporter if the settings or the environment name a collector.
    pub(crate) fn start(settings: &Settings) -> Self {
        let (config, warnings) =
            Config::read(&settings.telemetry, settings.region.name, Environment::of_process());
        for (variable, reason) in warnings {
            tracing::warn!(variable, reason, "an environment variable is ignored");
        }
        let Some(config) = config else { return Self::default() };
        let tally = Arc::new(TraceTally::default());
        let (exporter, running) = match Exporter::new(&config, Arc::clone(&tally)) {
            Ok(started) => started,
            Err(error) => {
                tracing::error!(%error, "cannot verify the collector; tracing is off");
                return Self::default();
            }
        };
        let queue = SpanQueue::start(&config, exporter, Arc::clone(&tally));
        Self { export: Some(TraceExport { config, queue, _running: running }), tally }
    }

    /// Starts tracing `region`.
    pub(crate) fn tracer(&self, region: &Region) -> Tracer {
        let tally = Arc::clone(&self.tally);
        let Some(TraceExport { config, queue, .. }) = &self.export else {
            return Tracer { pipeline: None, tally };
        };
        let queue = queue.in_space(region.settings().space.map(|space| space.name));
        let tracer = |sampler: Sampler| {
            let scope = InstrumentationScope::builder("tombolo");
            SdkTracerProvider::builder()
                .with_span_processor(queue.clone())
                .with_span_limits(config.limits)
                .with_sampler(sampler)
                .build()
                .tracer_with_scope(scope.with_version(env!("CARGO_PKG_VERSION")).build())
        };
        let following = tracer(Sampler::ParentBased(Box::new(Sampler::AlwaysOn)));
        let replication = Arc::new(ReplicationSpans::new(following.clone(), Arc::clone(&tally)));
        region.data().set_observer(&(Arc::clone(&replication) as Arc<dyn Observer>));
        let pipeline = SpanSources {
            sampling: tracer(config.sampler.clone()),
            following,
            continues_traces: config.continues_traces,
            _replication: replication,
        };
        Tracer { pipeline: Some(pipeline), tally }
    }

    /// Waits until the spans that have ended are sent or dropped.
    pub(crate) async fn flush(&self) {
        if let Some(export) = &self.export
            && let Err(error) = export.queue.flush().await
        {
            tracing::warn!(%error, "cannot send the last traces");
        }
    }
}

impl Tracer {
    /// Begins the span of a request, if there is a collector and the request is a write to a known route.
    pub(crate) fn begin(
        &self,
        call: Option<(Route, Verb)>,
        scheme: &'static str,
        uri: &Uri,
        headers: &HeaderMap,
        hop: Hop,
        began: Instant,
    ) -> Option<RequestSpan<'_>> {
        self.pipeline.as_ref()?;
        let (route, verb) = call.filter(|(route, verb)| !route.is_read(*verb))?;
        let span = request::describe(route, verb, scheme, uri.query());
        self.begin_span(span, headers, hop, began)
    }

    /// Begins the span of a write that a peer has forwarded in typed form, if there is a collector.
    pub(crate) fn begin_forwarded(
        &self,
        headers: &HeaderMap,
        began: Instant,
    ) -> Option<RequestSpan<'_>> {
        let name = headers.get(SPAN_NAME).and_then(|name| name.to_str().ok()).unwrap_or("write");
        let span = SpanBuilder::from_name(name.to_owned()).with_kind(SpanKind::Server);
        self.begin_span(span, headers, Hop::Forwarded, began)
    }

    fn begin_span(
        &self,
        span: SpanBuilder,
        headers: &HeaderMap,
        hop: Hop,
        began: Instant,
    ) -> Option<RequestSpan<'_>> {
        let SpanSources { sampling, following, continues_traces, .. } = self.pipeline.as_ref()?;
        let is_decided = hop == Hop::Forwarded && propagation::is_decided(headers);
        let has_parent = is_decided || *continues_traces;
        let parent = if has_parent { propagation::extract(headers) } else { Context::new() };
        let sampling = if is_decided { following } else { sampling };
        Some(RequestSpan::begin(span, &parent, sampling, following, began))
    }

    pub(crate) fn tally(&self) -> &TraceTally {
        &self.tally
    }
}

/// One moment on both clocks. Spans that share it meet exactly, even if the wall clock is set.
#[derive(Clone, Copy, Debug)]
struct WallClock {
    monotonic: Instant,
    wall: SystemTime,
}

impl WallClock {
    fn now() -> Self {
        Self { monotonic: Instant::now(), wall: SystemTime::now() }
    }

    /// The wall time of an earlier or later moment.
    fn at(self, moment: Instant) -> SystemTime {
        self.wall + moment.saturating_duration_since(self.monotonic)
            - self.monotonic.saturating_duration_since(moment)
    }
}
