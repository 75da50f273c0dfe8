//! This module combines the `telemetry` settings with OpenTelemetry's standard environment variables.
//!
//! A setting that differs from its default wins. The SDK reads some variables too, but skips bad values
//! silently, so all that it reads is overridden from here.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::{Sampler, SpanLimits};
use tombolo_causality::RegionId;
use tombolo_settings::{OtlpEndpoint, Telemetry};
use ureq::http::{HeaderName, HeaderValue, Uri};

use super::environment::Environment;
use super::request::SPANS_PER_WRITE;

/// The longest queue. The SDK allocates all of it at the start.
const QUEUE_SPANS_MAX: usize = 1 << 20;
/// Spans in one message, unless the environment says otherwise.
const BATCH_SPANS_DEFAULT: usize = 512 * SPANS_PER_WRITE;
/// The time for one message and its answer, unless the environment says otherwise.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
/// The time for one message and all its retries, unless the environment says otherwise.
const EXPORT_TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
const DELAY_DEFAULT: Duration = Duration::from_secs(1);
const DURATION_MS_MAX: usize = 3_600_000;

const ENDPOINT: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const TRACES_ENDPOINT: &str = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
const QUEUE_SIZE: &str = "OTEL_BSP_MAX_QUEUE_SIZE";

#[derive(Debug)]
pub(super) struct Config {
    pub(super) url: String,
    /// The authorities of an https collector, if they are not the system's.
    pub(super) ca_file: Option<PathBuf>,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
    pub(super) timeout: Duration,
    pub(super) export_timeout: Duration,
    pub(super) delay: Duration,
    pub(super) queue_spans_max: usize,
    pub(super) batch_spans_max: usize,
    pub(super) resource: Resource,
    pub(super) sampler: Sampler,
    pub(super) limits: SpanLimits,
    /// False if the trace context of clients is ignored.
    pub(super) continues_traces: bool,
}

impl Config {
    /// Returns the configuration unless tracing is off, and the reason for each ignored variable.
    pub(super) fn read(
        settings: &Telemetry,
        region: RegionId,
        mut env: Environment,
    ) -> (Option<Self>, BTreeMap<String, String>) {
        // Metrics and logs never go to a collector.
        env.word("OTEL_METRICS_EXPORTER", &["none"]);
        env.word("OTEL_LOGS_EXPORTER", &["none"]);
        let is_disabled = env.word("OTEL_SDK_DISABLED", &["true", "false"]) == Some("true");
        let exporter = env.peek("OTEL_TRACES_EXPORTER");
        if is_disabled || exporter.is_some_and(|it| it.eq_ignore_ascii_case("none")) {
            return (None, BTreeMap::new());
        }
        let Some(url) = url(&settings.otlp_endpoint, &mut env) else {
            return (None, env.into_warnings("tracing is off: no collector endpoint is set"));
        };
        let config = Self::with_collector(url, settings, region, &mut env);
        (Some(config), env.into_warnings("unknown or unsupported variable"))
    }

    fn with_collector(
        url: String,
        settings: &Telemetry,
        region: RegionId,
        env: &mut Environment,
    ) -> Self {
        env.word("OTEL_TRACES_EXPORTER", &["otlp", "none"]);
        env.otlp("PROTOCOL", |env, name| env.word(name, &["http/protobuf"]));
        env.otlp("COMPRESSION", |env, name| env.word(name, &["none"]));
        let traces_max = settings.otlp_queue_traces_max;
        if traces_max != Telemetry::default().otlp_queue_traces_max {
            env.ignore(QUEUE_SIZE, "overridden by telemetry.otlp_queue_traces_max");
        }
        let queue_spans_max = (env.number(QUEUE_SIZE, 1..=QUEUE_SPANS_MAX))
            .unwrap_or(QUEUE_SPANS_MAX.min(traces_max * SPANS_PER_WRITE));
        let batch_spans_max = env.number("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", 1..=queue_spans_max);
        let delay_ms = env.number("OTEL_BSP_SCHEDULE_DELAY", 1..=DURATION_MS_MAX);
        let export_timeout = timeout(env, "OTEL_BSP_EXPORT_TIMEOUT");
        let named =
            env.otlp("CERTIFICATE", |env, name| env.take(name, "a path", |path| Some(path.into())));
        Self {
            url,
            ca_file: settings.otlp_ca_file.clone().or(named),
            headers: env.otlp("HEADERS", |env, name| env.pairs(name, header)).unwrap_or_default(),
            timeout: env.otlp("TIMEOUT", timeout).unwrap_or(TIMEOUT_DEFAULT),
            export_timeout: export_timeout.unwrap_or(EXPORT_TIMEOUT_DEFAULT),
            delay: delay_ms.map_or(DELAY_DEFAULT, |ms| Duration::from_millis(ms as u64)),
            queue_spans_max,
            batch_spans_max: batch_spans_max.unwrap_or(BATCH_SPANS_DEFAULT),
            resource: resource(region, env),
            sampler: sampler(env),
            limits: limits(env),
            continues_traces: continues_traces(env),
        }
    }
}

fn url(setting: &OtlpEndpoint, env: &mut Environment) -> Option<String> {
    if let OtlpEndpoint::Collector { .. } = setting {
        env.ignore(ENDPOINT, "overridden by telemetry.otlp_endpoint");
        env.ignore(TRACES_ENDPOINT, "overridden by telemetry.otlp_endpoint");
        return Some(setting.to_string());
    }
    let protocol = env.peek("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL");
    let protocol = protocol.or(env.peek("OTEL_EXPORTER_OTLP_PROTOCOL"));
    let is_grpc = protocol.is_some_and(|protocol| protocol.eq_ignore_ascii_case("grpc"));
    // An unusable endpoint for traces must not send them to the general one.
    let is_specific = env.peek(TRACES_ENDPOINT).is_some();
    let name = if is_specific { TRACES_ENDPOINT } else { ENDPOINT };
    let url =
        env.take(name, "an http:// or https:// URL, with a protocol other than grpc", |text| {
            let base = text.trim_end_matches('/');
            let url = if is_specific { text.to_owned() } else { format!("{base}/v1/traces") };
            (is_http(&url.parse().ok()?) && !is_grpc).then_some(url)
        })?;
    env.take(ENDPOINT, "", |_overridden| Some(()));
    Some(url)
}

/// `Uri` takes a port out of range for none, which would mean 80.
fn is_http(url: &Uri) -> bool {
    let has_address = url.authority().is_some_and(|it| {
        !it.host().is_empty() && (it.port().is_some() || it.as_str().ends_with(it.host()))
    });
    matches!(url.scheme_str(), Some("http" | "https")) && has_address
}

fn header(name: &str, value: Vec<u8>) -> Option<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::try_from(value).ok()?;
    value.set_sensitive(true);
    Some((HeaderName::try_from(name).ok()?, value))
}

/// A timeout of 0 means no limit, for which the longest one stands.
fn timeout(env: &mut Environment, name: &str) -> Option<Duration> {
    let ms = env.number(name, 0..=DURATION_MS_MAX)?;
    Some(Duration::from_millis(if ms == 0 { DURATION_MS_MAX } else { ms } as u64))
}

/// Describes `region` to the collector. The environment overrides and extends the attributes.
fn resource(region: RegionId, env: &mut Environment) -> Resource {
    let attributes = env.pairs("OTEL_RESOURCE_ATTRIBUTES", |name, value| {
        Some(KeyValue::new(name.to_owned(), String::from_utf8(value).ok()?))
    });
    let name = env.take("OTEL_SERVICE_NAME", "a name", |name| {
        (!name.is_empty()).then(|| KeyValue::new("service.name", name.to_owned()))
    });
    Resource::builder_empty()
        .with_service_name("tombolo")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attribute(KeyValue::new("service.instance.id", region.to_string()))
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes(attributes.unwrap_or_default())
        .with_attributes(name)
        .build()
}

fn sampler(env: &mut Environment) -> Sampler {
    const ARGUMENT: &str = "OTEL_TRACES_SAMPLER_ARG";
    let known = [
        "always_on",
        "always_off",
        "traceidratio",
        "parentbased_always_on",
        "parentbased_always_off",
        "parentbased_traceidratio",
    ];
    let name = env.word("OTEL_TRACES_SAMPLER", &known).unwrap_or("parentbased_always_on");
    let root = if name.ends_with("traceidratio") {
        let ratio = |text: &str| text.parse().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
        Sampler::TraceIdRatioBased(env.take(ARGUMENT, "a number from 0 to 1", ratio).unwrap_or(1.0))
    } else {
        env.ignore(ARGUMENT, "the sampler takes no argument");
        if name.ends_with("always_on") { Sampler::AlwaysOn } else { Sampler::AlwaysOff }
    };
    if name.starts_with("parentbased_") { Sampler::ParentBased(Box::new(root)) } else { root }
}

fn limits(env: &mut Environment) -> SpanLimits {
    let mut count = |of: &str, default: u32| {
        let name = format!("OTEL_{of}_COUNT_LIMIT");
        env.take(&name, "a whole number", |text| text.parse().ok()).unwrap_or(default)
    };
    let default = SpanLimits::default();
    let attributes = count("ATTRIBUTE", default.max_attributes_per_span);
    SpanLimits {
        max_events_per_span: count("SPAN_EVENT", default.max_events_per_span),
        max_links_per_span: count("SPAN_LINK", default.max_links_per_span),
        max_attributes_per_span: count("SPAN_ATTRIBUTE", attributes),
        max_attributes_per_event: count("EVENT_ATTRIBUTE", attributes),
        max_attributes_per_link: count("LINK_ATTRIBUTE", attributes),
    }
}

/// `baggage` needs nothing, because a region calls no other service.
fn continues_traces(env: &mut Environment) -> bool {
    let has_trace_context = |list: &str| {
        list.split_terminator(',').try_fold(false, |has, name| match &*name.trim().to_lowercase() {
            "tracecontext" => Some(true),
            "baggage" | "none" => Some(has),
            _ => None,
        })
    };
    let allowed = "a list of tracecontext, baggage or none";
    env.take("OTEL_PROPAGATORS", allowed, has_trace_context).unwrap_or(true)
}

#[cfg(test)]
mod tests;
