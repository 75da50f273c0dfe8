//! The exporter posts each batch of spans as OTLP over HTTP, and counts the outcome.
//!
//! It retries one batch at a time, for a bounded time. Later spans wait in the queue.
//! The exporter of `opentelemetry-otlp` does not report a partial success to its caller.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::{Duration, Instant, SystemTime};

use opentelemetry_proto::tonic::collector::trace::v1::{
    ExportTraceServiceRequest, ExportTraceServiceResponse,
};
use opentelemetry_proto::transform::common::tonic::ResourceAttributesWithSchema;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::trace::{SpanData, SpanExporter};
use parking_lot::Mutex;
use prost::Message as _;
use tombolo_tls::TlsError;
use ureq::Agent;
use ureq::http::header::RETRY_AFTER;
use ureq::http::{HeaderName, HeaderValue, StatusCode};

use super::backoff::{Backoff, retry_after};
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
    headers: Vec<(HeaderName, HeaderValue)>,
    timeout: Duration,
    export_timeout: Duration,
    /// The backoff, and the channel that closes when the region has stopped. Only one thread takes the lock.
    pauses: Mutex<(Backoff, Receiver<Infallible>)>,
    resource: ResourceAttributesWithSchema,
    tally: Arc<TraceTally>,
    is_failing: AtomicBool,
}

#[derive(Debug, thiserror::Error)]
enum ExportError {
    #[error(transparent)]
    Unanswered(ureq::Error),
    #[error("the collector answered {status}")]
    Status { status: StatusCode, retry_after: Duration },
    #[error("cannot read the collector's response: {0}")]
    Body(ureq::Error),
    #[error("the collector's response is not OTLP: {0}")]
    Answer(#[from] prost::DecodeError),
    #[error("the collector rejected {spans} spans: {reason:?}")]
    Rejected { spans: usize, reason: String },
    #[error("the region has stopped")]
    Stopped,
}

impl ExportError {
    /// The shortest pause before a retry. Returns `None` if OTLP forbids one.
    fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Unanswered(_) => Some(Duration::ZERO),
            Self::Status { status, retry_after } => {
                matches!(status.as_u16(), 429 | 502..=504).then_some(*retry_after)
            }
            Self::Body(_) | Self::Answer(_) | Self::Rejected { .. } | Self::Stopped => None,
        }
    }
}

impl Exporter {
    /// Returns the exporter and a guard. It gives up all messages once the guard is dropped.
    pub(super) fn new(
        config: &Config,
        tally: Arc<TraceTally>,
    ) -> Result<(Self, Sender<Infallible>), TlsError> {
        let (running, stopped) = channel();
        let http = Agent::config_builder()
            .http_status_as_error(false)
            .proxy(None)
            .max_redirects(0)
            .user_agent(concat!("tombolo/", env!("CARGO_PKG_VERSION")));
        let agent = if config.url.to_ascii_lowercase().starts_with("https:") {
            tombolo_tls::https_agent(http.build(), config.ca_file.as_deref())?
        } else {
            http.build().into()
        };
        let exporter = Self {
            agent,
            url: config.url.clone(),
            headers: config.headers.clone(),
            timeout: config.timeout,
            export_timeout: config.export_timeout,
            pauses: Mutex::new((Backoff::default(), stopped)),
            resource: (&config.resource).into(),
            tally,
            is_failing: AtomicBool::new(false),
        };
        Ok((exporter, running))
    }

    /// Posts `message` until the collector takes it or refuses it for good, or the time is up.
    fn deliver(&self, message: &[u8]) -> Result<(), ExportError> {
        let (backoff, stopped) = &mut *self.pauses.lock();
        let mut pause = backoff.remaining(Instant::now());
        let mut left = self.export_timeout;
        let deadline = Instant::now() + pause + left;
        loop {
            if stopped.recv_timeout(pause) == Err(RecvTimeoutError::Disconnected) {
                return Err(ExportError::Stopped);
            }
            let posted = self.post(message, self.timeout.min(left));
            self.log(&posted);
            let Some(retry_after) = posted.as_ref().err().and_then(ExportError::retry_after) else {
                *backoff = Backoff::default();
                return posted;
            };
            // Without a random number the pause only lacks its jitter.
            let [jitter, ..] = getrandom::u32().unwrap_or_default().to_le_bytes();
            let now = Instant::now();
            backoff.failed(now, retry_after, jitter);
            pause = backoff.remaining(now);
            left = deadline.saturating_duration_since(now + pause);
            if left.is_zero() {
                return posted;
            }
        }
    }

    /// Logs changes only: the metrics have the numbers.
    fn log(&self, posted: &Result<(), ExportError>) {
        match (posted, self.is_failing.swap(posted.is_err(), Ordering::Relaxed)) {
            (Ok(()), true) => tracing::info!("trace export has recovered"),
            (Err(error), false) => tracing::warn!(%error, "cannot export traces"),
            _ => {}
        }
    }

    fn post(&self, message: &[u8], timeout: Duration) -> Result<(), ExportError> {
        let request = self.agent.post(&self.url).config().timeout_global(Some(timeout)).build();
        // An idle connection may be closing, which would cost a retry and could double the spans.
        let mut request = request.header("connection", "close");
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        let sent = request.content_type(PROTOBUF).send(message);
        let mut response = sent.map_err(ExportError::Unanswered)?;
        let status = response.status();
        if !status.is_success() {
            let asked = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok());
            let retry_after = retry_after(asked.unwrap_or_default(), SystemTime::now());
            return Err(ExportError::Status { status, retry_after });
        }
        if response.body().mime_type() != Some(PROTOBUF) {
            return Ok(());
        }
        let body = response.body_mut().with_config().limit(ANSWER_BYTES_MAX).read_to_vec();
        let body = body.map_err(ExportError::Body)?;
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
        let resource_spans = group_spans_by_resource_and_scope(batch, &self.resource);
        let message = ExportTraceServiceRequest { resource_spans }.encode_to_vec();
        let posted = self.deliver(&message);
        let rejected = match posted {
            Ok(()) => 0,
            Err(ExportError::Rejected { spans, .. }) => spans,
            Err(_) => spans,
        };
        self.tally.metrics.record_export(traces, spans, rejected);
        posted.map_err(|error| OTelSdkError::InternalFailure(error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use tombolo_causality::RegionId;
    use tombolo_settings::Telemetry;

    use super::super::environment::Environment;
    use super::*;

    #[test]
    fn only_the_statuses_that_otlp_names_are_retried() {
        let retried = (300..600).filter(|status| {
            let status = StatusCode::from_u16(*status).unwrap();
            ExportError::Status { status, retry_after: Duration::ZERO }.retry_after().is_some()
        });
        assert_eq!(retried.collect::<Vec<_>>(), [429, 502, 503, 504]);
    }

    #[test]
    fn a_message_is_given_up_when_its_time_is_over_and_the_next_one_waits() {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let variables = [
            ("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{}", silent.local_addr().unwrap())),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "0".to_owned()),
            ("OTEL_BSP_EXPORT_TIMEOUT", "20".to_owned()),
        ];
        let env = Environment::new(variables.into_iter().map(|(name, it)| (name.to_owned(), it)));
        let (config, _) = Config::read(&Telemetry::default(), RegionId::new("a").unwrap(), env);
        let (exporter, running) = Exporter::new(&config.unwrap(), Arc::default()).unwrap();
        let began = Instant::now();
        for _ in 0..2 {
            let given_up = exporter.deliver(&[]);
            assert!(matches!(given_up, Err(ExportError::Unanswered(_))), "{given_up:?}");
        }
        assert!(began.elapsed() >= Duration::from_millis(250), "the shortest pause");
        drop(running);
        assert!(matches!(exporter.deliver(&[]), Err(ExportError::Stopped)));
    }
}
