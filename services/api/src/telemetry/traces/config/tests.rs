//! Tests that each variable takes effect or is named.

use super::*;

const COLLECTOR: (&str, &str) = (ENDPOINT, "http://a:1/base/");

/// The configuration, and the names of the ignored variables.
fn read_with(settings: &Telemetry, variables: &[(&str, &str)]) -> (Option<Config>, Vec<String>) {
    let variables = variables.iter().map(|&(name, value)| (name.to_owned(), value.to_owned()));
    let region = RegionId::new("a").unwrap();
    let (config, warnings) = Config::read(settings, region, Environment::new(variables));
    (config, warnings.into_keys().collect())
}

fn read(variables: &[(&str, &str)]) -> (Option<Config>, Vec<String>) {
    read_with(&Telemetry::default(), &[&[COLLECTOR], variables].concat())
}

/// The configuration from variables that all take effect.
fn accepted(variables: &[(&str, &str)]) -> Config {
    let (config, warnings) = read(variables);
    assert_eq!(warnings, [""; 0]);
    config.unwrap()
}

#[test]
fn the_environment_names_a_collector_or_turns_tracing_off() {
    assert_eq!(accepted(&[]).url, "http://a:1/base/v1/traces");
    assert_eq!(accepted(&[(TRACES_ENDPOINT, "http://b/x")]).url, "http://b/x");
    for off in [("OTEL_SDK_DISABLED", "TRUE"), ("OTEL_TRACES_EXPORTER", "None")] {
        assert!(matches!(read(&[off]), (None, warnings) if warnings.is_empty()), "{off:?}");
    }
    for unusable in [
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc"),
        (TRACES_ENDPOINT, "ftp://b"),
        (TRACES_ENDPOINT, "http://b:99999"),
        (TRACES_ENDPOINT, "no url"),
    ] {
        let (config, warnings) = read(&[unusable]);
        assert!(config.is_none(), "{unusable:?}");
        assert_eq!(warnings, [ENDPOINT, unusable.0]);
    }
}

#[test]
fn without_a_collector_all_variables_are_named() {
    let variables = [("OTEL_TRACES_EXPORTER", "otlp"), ("OTEL_EMPTY", ""), ("HOTEL_NAME", "x")];
    let (config, warnings) = read_with(&Telemetry::default(), &variables);
    assert!(config.is_none());
    assert_eq!(warnings, ["OTEL_TRACES_EXPORTER"]);
}

#[test]
fn settings_win_over_variables_and_the_queue_is_bounded() {
    assert_eq!(accepted(&[(QUEUE_SIZE, "7")]).queue_spans_max, 7);
    let otlp_endpoint = "http://c".parse().unwrap();
    let settings = Telemetry { otlp_ca_file: None, otlp_endpoint, otlp_queue_traces_max: 1 << 20 };
    let (config, warnings) = read_with(&settings, &[COLLECTOR, (QUEUE_SIZE, "7")]);
    let config = config.unwrap();
    assert_eq!(config.url, "http://c:4318/v1/traces");
    assert_eq!(config.queue_spans_max, QUEUE_SPANS_MAX);
    assert_eq!(warnings, [QUEUE_SIZE, ENDPOINT]);
}

#[test]
fn supported_variables_take_effect() {
    let config = accepted(&[
        ("OTEL_SDK_DISABLED", "false"),
        ("OTEL_TRACES_EXPORTER", "otlp"),
        ("OTEL_METRICS_EXPORTER", "none"),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
        ("OTEL_EXPORTER_OTLP_COMPRESSION", "none"),
        ("OTEL_EXPORTER_OTLP_TIMEOUT", "5"),
        ("OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", "0"),
        ("OTEL_BSP_EXPORT_TIMEOUT", "250"),
        ("OTEL_TRACES_SAMPLER", "ParentBased_TraceIdRatio"),
        ("OTEL_TRACES_SAMPLER_ARG", " 0.25 "),
        ("OTEL_RESOURCE_ATTRIBUTES", "team = a%2Cb%20%C3%A9,service.name=lost"),
        ("OTEL_SERVICE_NAME", "store"),
        ("OTEL_ATTRIBUTE_COUNT_LIMIT", "2"),
        ("OTEL_LINK_ATTRIBUTE_COUNT_LIMIT", "1"),
        ("OTEL_SPAN_LINK_COUNT_LIMIT", "0"),
        ("OTEL_PROPAGATORS", "none"),
    ]);
    assert_eq!((config.timeout.as_secs(), config.export_timeout.as_millis()), (3_600, 250));
    assert_eq!(format!("{:?}", config.sampler), "ParentBased(TraceIdRatioBased(0.25))");
    let attribute = |name: &'static str| config.resource.get(&name.into()).unwrap().to_string();
    assert_eq!([attribute("team"), attribute("service.name")], ["a,b é", "store"]);
    let SpanLimits { max_attributes_per_span, max_attributes_per_link, max_links_per_span, .. } =
        config.limits;
    assert_eq!((max_attributes_per_span, max_attributes_per_link, max_links_per_span), (2, 1, 0));
    assert!(!config.continues_traces);
    assert!(accepted(&[("OTEL_PROPAGATORS", "baggage, tracecontext")]).continues_traces);
}

#[test]
fn unusable_variables_leave_the_defaults() {
    let described = |config: Config| {
        let attributes = config.resource.len();
        (
            attributes,
            format!("{:?}", Config { resource: Resource::builder_empty().build(), ..config }),
        )
    };
    for variable in [
        ("OTEL_BSP_SCHEDULE_DELAY", "0"),
        ("OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "999999"),
        ("OTEL_BSP_EXPORT_TIMEOUT", "-1"),
        ("OTEL_EXPORTER_OTLP_TIMEOUT", "3600001"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "a=b%0D%0Ac"),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json"),
        ("OTEL_EXPORTER_OTLP_TRACES_COMPRESSION", "gzip"),
        ("OTEL_EXPORTER_OTLP_CLIENT_KEY", "client.key"),
        ("OTEL_RESOURCE_ATTRIBUTES", "a=1,b"),
        ("OTEL_SDK_DISABLED", "1"),
        ("OTEL_TRACES_EXPORTER", "zipkin"),
        ("OTEL_METRICS_EXPORTER", "otlp"),
        ("OTEL_TRACES_SAMPLER", "xray"),
        ("OTEL_TRACES_SAMPLER_ARG", "0.5"),
        ("OTEL_PROPAGATORS", "b3"),
        ("OTEL_SPAN_ATTRIBUTE_COUNT_LIMIT", "few"),
        ("OTEL_ATTRIBUTE_VALUE_LENGTH_LIMIT", "8"),
        ("OTEL_SERVICENAME", "store"),
    ] {
        let (config, warnings) = read(&[variable]);
        assert_eq!(warnings, [variable.0]);
        assert_eq!(described(config.unwrap()), described(accepted(&[])), "{variable:?}");
    }
    for ratio in ["10", "-0.1", "NaN"] {
        let (config, warnings) =
            read(&[("OTEL_TRACES_SAMPLER", "traceidratio"), ("OTEL_TRACES_SAMPLER_ARG", ratio)]);
        assert_eq!(warnings, ["OTEL_TRACES_SAMPLER_ARG"]);
        assert_eq!(format!("{:?}", config.unwrap().sampler), "TraceIdRatioBased(1.0)");
    }
}
