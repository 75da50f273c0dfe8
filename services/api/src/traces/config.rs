//! This module combines the `telemetry` settings with OpenTelemetry's standard environment variables.
//!
//! A setting that differs from its default wins. An unusable variable is logged and never stops the region: a
//! platform may set it for all of its programs.

use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use percent_encoding::percent_decode_str;
use tombolo_causality::RegionId;
use tombolo_topology::settings::{OtlpEndpoint, Telemetry};
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Uri};

use super::request::SPANS_PER_WRITE;

/// The longest queue. The SDK allocates all of it at the start.
const QUEUE_SPANS_MAX: usize = 1 << 20;
/// Spans in one message, unless the environment says otherwise.
const BATCH_SPANS_DEFAULT: usize = 512 * SPANS_PER_WRITE;
/// The time for one message and its answer, unless the environment says otherwise.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(10);
const DELAY_DEFAULT: Duration = Duration::from_secs(1);
const DURATION_MS_MAX: usize = 3_600_000;

type Lookup<'a> = &'a dyn Fn(&str) -> Option<String>;

#[derive(Debug)]
pub(super) struct Config {
    pub(super) url: String,
    pub(super) headers: HeaderMap,
    pub(super) timeout: Duration,
    pub(super) delay: Duration,
    pub(super) queue_spans_max: usize,
    pub(super) batch_spans_max: usize,
}

impl Config {
    /// Returns `None` if tracing is off.
    pub(super) fn read(settings: &Telemetry, lookup: Lookup<'_>) -> Option<Self> {
        let env = Environment(lookup);
        if env.is("OTEL_SDK_DISABLED", "true") || env.is("OTEL_TRACES_EXPORTER", "none") {
            return None;
        }
        let url = match &settings.otlp_endpoint {
            OtlpEndpoint::Off => env.url()?,
            endpoint @ OtlpEndpoint::Collector { .. } => endpoint.to_string(),
        };
        env.check_sampler();
        let traces_max = settings.otlp_queue_traces_max;
        let queue_spans_max = env
            .number("OTEL_BSP_MAX_QUEUE_SIZE", QUEUE_SPANS_MAX)
            .filter(|_| traces_max == Telemetry::default().otlp_queue_traces_max)
            .unwrap_or(QUEUE_SPANS_MAX.min(traces_max * SPANS_PER_WRITE));
        let headers = env.parse(&env.otlp("HEADERS"), "name=value pairs", parse_headers);
        let batch_spans_max = env.number("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", QUEUE_SPANS_MAX);
        Some(Self {
            url,
            headers: headers.unwrap_or_default(),
            timeout: env.duration(&env.otlp("TIMEOUT")).unwrap_or(TIMEOUT_DEFAULT),
            delay: env.duration("OTEL_BSP_SCHEDULE_DELAY").unwrap_or(DELAY_DEFAULT),
            queue_spans_max,
            batch_spans_max: batch_spans_max.unwrap_or(BATCH_SPANS_DEFAULT),
        })
    }
}

/// A variable of this process. An empty one counts as unset.
pub(super) fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

/// Describes `region` to the collector. The environment overrides and extends the attributes.
pub(super) fn resource(region: RegionId) -> Resource {
    let name = variable("OTEL_SERVICE_NAME").map(|name| KeyValue::new("service.name", name));
    Resource::builder_empty()
        .with_service_name("tombolo")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attribute(KeyValue::new("service.instance.id", region.to_string()))
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(name)
        .build()
}

struct Environment<'a>(Lookup<'a>);

impl Environment<'_> {
    fn is(&self, name: &str, word: &str) -> bool {
        self.0(name).is_some_and(|value| value.eq_ignore_ascii_case(word))
    }

    /// The variable for an exporter's `option`: that for traces if it is set, else the general one.
    fn otlp(&self, option: &str) -> String {
        let name = format!("OTEL_EXPORTER_OTLP_TRACES_{option}");
        if self.0(&name).is_some() { name } else { format!("OTEL_EXPORTER_OTLP_{option}") }
    }

    /// Parses a variable. The warning leaves out its value, which may be a secret.
    fn parse<T>(&self, name: &str, allowed: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        let parsed = parse(self.0(name)?.trim());
        if parsed.is_none() {
            tracing::warn!(variable = name, allowed, "an environment variable is ignored");
        }
        parsed
    }

    fn number(&self, name: &str, max: usize) -> Option<usize> {
        let within = |text: &str| text.parse().ok().filter(|number| (1..=max).contains(number));
        self.parse(name, &format!("1 to {max}"), within)
    }

    fn duration(&self, name: &str) -> Option<Duration> {
        self.number(name, DURATION_MS_MAX).map(|ms| Duration::from_millis(ms as u64))
    }

    fn url(&self) -> Option<String> {
        let (name, protocol) = (self.otlp("ENDPOINT"), self.otlp("PROTOCOL"));
        self.parse(&name, "an http:// URL, with a protocol other than grpc", |text| {
            let url = if name.contains("TRACES") {
                text.to_owned()
            } else {
                format!("{}/v1/traces", text.trim_end_matches('/'))
            };
            let is_http = url.parse::<Uri>().ok()?.scheme_str() == Some("http");
            (is_http && !self.is(&protocol, "grpc")).then_some(url)
        })
    }

    /// The SDK reads the sampler's variables itself, and would ignore a bad one silently.
    fn check_sampler(&self) {
        let allowed = "always_on, always_off or traceidratio, each also after parentbased_";
        self.parse("OTEL_TRACES_SAMPLER", allowed, |text| {
            let root = text.strip_prefix("parentbased_").unwrap_or(text);
            matches!(root, "always_on" | "always_off" | "traceidratio").then_some(())
        });
        self.parse("OTEL_TRACES_SAMPLER_ARG", "a number", |text| text.parse::<f64>().ok());
    }
}

/// Reads `name=value,name=value` with percent-encoded values.
fn parse_headers(text: &str) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for pair in text.split_terminator(',') {
        let (name, value) = pair.split_once('=')?;
        let value: Vec<_> = percent_decode_str(value.trim()).collect();
        let mut value = HeaderValue::try_from(value).ok()?;
        value.set_sensitive(true);
        headers.try_append(HeaderName::try_from(name.trim()).ok()?, value).ok()?;
    }
    Some(headers)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDPOINT: (&str, &str) = ("OTEL_EXPORTER_OTLP_ENDPOINT", "http://a:1/base/");

    fn read(settings: &Telemetry, variables: &[(&str, &str)]) -> Option<Config> {
        Config::read(settings, &|name| {
            variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn the_environment_names_a_collector_or_turns_tracing_off() {
        let url = |variables: &[_]| read(&Telemetry::default(), variables).map(|it| it.url);
        assert_eq!(url(&[]), None);
        assert_eq!(url(&[ENDPOINT]).unwrap(), "http://a:1/base/v1/traces");
        let specific = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";
        assert_eq!(url(&[ENDPOINT, (specific, "http://b/x")]).unwrap(), "http://b/x");
        for off in [
            ("OTEL_SDK_DISABLED", "TRUE"),
            ("OTEL_TRACES_EXPORTER", "none"),
            ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
            (specific, "https://b"),
            (specific, "no url"),
        ] {
            assert_eq!(url(&[ENDPOINT, off]), None, "{off:?}");
        }
    }

    #[test]
    fn settings_win_over_variables_and_the_queue_is_bounded() {
        let variables = [ENDPOINT, ("OTEL_BSP_MAX_QUEUE_SIZE", "7")];
        assert_eq!(read(&Telemetry::default(), &variables).unwrap().queue_spans_max, 7);
        let otlp_endpoint = "http://c".parse().unwrap();
        let settings = Telemetry { otlp_endpoint, otlp_queue_traces_max: 1 << 20 };
        let config = read(&settings, &variables).unwrap();
        assert_eq!(config.url, "http://c:4318/v1/traces");
        assert_eq!(config.queue_spans_max, QUEUE_SPANS_MAX);
    }

    #[test]
    fn unusable_variables_leave_the_defaults() {
        let variables = [
            ENDPOINT,
            ("OTEL_BSP_SCHEDULE_DELAY", "0"),
            ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "99999999999"),
            ("OTEL_EXPORTER_OTLP_TIMEOUT", "3600001"),
            ("OTEL_EXPORTER_OTLP_HEADERS", "a=b%0D%0Ac"),
        ];
        let config = read(&Telemetry::default(), &variables).unwrap();
        assert_eq!((config.delay, config.timeout), (DELAY_DEFAULT, TIMEOUT_DEFAULT));
        assert_eq!((config.batch_spans_max, config.headers.len()), (BATCH_SPANS_DEFAULT, 0));
    }
}
