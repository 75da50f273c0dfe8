//! The exporter posts each batch of spans once, as OTLP over HTTP, and counts the outcome.
//!
//! The exporter of `opentelemetry-otlp` does not report a partial success to its caller.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use prost::Message as _;
use ureq::Agent;
use ureq::http::{HeaderMap, StatusCode};

use super::config::Config;
use super::tally::{TraceTally, counts_as_trace};

const PROTOBUF: &str = "application/x-protobuf";
/// The longest answer of a collector that is read.
const ANSWER_BYTES_MAX: u64 = 64 << 10;

/// The HTTP client for the collector.
#[derive(Debug)]
pub(super) struct Exporter {
    agent: Agent,
    url: String,
    headers: HeaderMap,
    resource: ResourceAttributesWithSchema,
    tally: Arc<TraceTally>,
    is_failing: AtomicBool,
}

#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    Transport(#[from] ureq::Error),
    #[error("it answered {0}")]
    Status(StatusCode),
    #[error("its answer is not OTLP: {0}")]
    Answer(#[from] prost::DecodeError),
    #[error("it rejected {spans} spans: {reason:?}")]
    Rejected { spans: usize, reason: String },
}

impl Exporter {
    pub(super) fn new(config: &Config, resource: &Resource, tally: Arc<TraceTally>) -> Self {
        let agent = Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .max_redirects(0)
            .timeout_global(Some(config.timeout))
            .user_agent(concat!("tombolo/", env!("CARGO_PKG_VERSION")));
        Self {
            agent: agent.build().into(),
            url: config.url.clone(),
            headers: config.headers.clone(),
            resource: resource.into(),
            tally,
            is_failing: AtomicBool::new(false),
        }
    }

    fn post(&self, batch: Vec<SpanData>) -> Result<(), ExportError> {
        let resource_spans = group_spans_by_resource_and_scope(batch, &self.resource);
        // A batch is never repeated, so it must not meet an idle connection that is being closed.
        let mut request = self.agent.post(&self.url).header("connection", "close");
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let message = ExportTraceServiceRequest { resource_spans }.encode_to_vec();
        let mut response = request.content_type(PROTOBUF).send(&message[..])?;
        if !response.status().is_success() {
            return Err(ExportError::Status(response.status()));
        }
        if response.body().mime_type() != Some(PROTOBUF) {
            return Ok(());
        }
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec()?;
        let partial =
            ExportTraceServiceResponse::decode(&*body)?.partial_success.unwrap_or_default();
        match usize::try_from(partial.rejected_spans).unwrap_or(usize::MAX) {
            0 => Ok(()),
            spans => Err(ExportError::Rejected { spans, reason: partial.error_message }),
        }
    }
}

impl SpanExporter for Exporter {
    /// Blocks: the batch processor calls it on a thread of its own.
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let spans = batch.len();
        let traces = batch.iter().filter(|span| counts_as_trace(span)).count();
        self.tally.queued_spans.fetch_sub(spans, Ordering::AcqRel);
        let posted = self.post(batch);
        let rejected = match posted {
            Ok(()) => 0,
            Err(ExportError::Rejected { spans, .. }) => spans,
            Err(_) => spans,
        };
        self.tally.traces.exported(traces, rejected);
        self.tally.spans.exported(spans, rejected);
        // Log changes only: the metrics have the numbers.
        match (&posted, self.is_failing.swap(posted.is_err(), Ordering::Relaxed)) {
            (Ok(()), true) => tracing::info!("the collector takes traces again"),
            (Err(error), false) => tracing::warn!(%error, "the collector does not take traces"),
            _ => {}
        }
        posted.map_err(|error| OTelSdkError::InternalFailure(error.to_string()))
    }
}
