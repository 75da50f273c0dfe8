//! This module collects the samples of one metric for the text encoder.
#![expect(clippy::cast_precision_loss, reason = "Prometheus samples are floats")]

use prometheus::core::Metric as _;
use prometheus::proto::{self, LabelPair, MetricFamily, MetricType};
use prometheus::{Histogram, TextEncoder};

use super::Metric;

#[derive(Debug, Default)]
pub(super) struct Samples(Vec<proto::Metric>);

type Labels<'a> = &'a [(&'a str, &'a str)];

impl Samples {
    /// Adds a sample of a counter or a gauge. The encoder reads the one that the type names.
    pub(super) fn float(&mut self, labels: Labels<'_>, value: f64) {
        let mut counter = proto::Counter::default();
        let mut gauge = proto::Gauge::default();
        counter.set_value(value);
        gauge.set_value(value);
        let mut sample = proto::Metric::from_gauge(gauge);
        sample.set_counter(counter);
        self.push(labels, sample);
    }

    /// Adds a whole number, or a flag as 0 or 1.
    pub(super) fn value(&mut self, labels: Labels<'_>, value: impl TryInto<u64>) {
        self.float(labels, value.try_into().map_or(f64::NAN, |value| value as f64));
    }

    /// Adds milliseconds as seconds.
    pub(super) fn millis(&mut self, labels: Labels<'_>, ms: impl Into<i128>) {
        self.float(labels, ms.into() as f64 / 1_000.0);
    }

    /// Adds 1 for the current state and 0 for each other.
    pub(super) fn state(&mut self, labels: Labels<'_>, states: &[&str], current: &str) {
        for &state in states {
            self.value(&[labels, &[("state", state)]].concat(), state == current);
        }
    }

    pub(super) fn histogram(&mut self, labels: Labels<'_>, histogram: &Histogram) {
        self.push(labels, histogram.metric());
    }

    fn push(&mut self, labels: Labels<'_>, mut sample: proto::Metric) {
        let pairs = labels.iter().map(|&(name, value)| {
            let mut pair = LabelPair::default();
            pair.set_name(name.to_owned());
            pair.set_value(value.to_owned());
            pair
        });
        sample.set_label(pairs.collect());
        self.0.push(sample);
    }

    /// Encodes the samples in text format 0.0.4.
    #[expect(clippy::expect_used, reason = "only a missing name or missing samples fail")]
    pub(super) fn encode<C>(self, &Metric { name, kind, help, .. }: &Metric<C>) -> String {
        // The encoder refuses a metric without samples, but the page lists every metric.
        if self.0.is_empty() {
            return format!("# HELP {name} {help}\n# TYPE {name} {}\n", type_name(kind));
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(self.0);
        TextEncoder.encode_to_string(&[family]).expect("the metric has a name and samples")
    }
}

pub(super) fn type_name(kind: MetricType) -> String {
    format!("{kind:?}").to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    const METRIC: Metric =
        Metric { name: "x", kind: MetricType::GAUGE, help: "Help.", collect: |_, _| {} };
    const HEAD: &str = "# HELP x Help.\n# TYPE x gauge\n";

    #[test]
    fn a_metric_without_samples_keeps_its_help_and_type() {
        assert_eq!(Samples::default().encode(&METRIC), HEAD);
    }

    #[test]
    fn states_and_milliseconds_become_plain_samples() {
        let mut samples = Samples::default();
        samples.state(&[("peer", "p")], &["up", "down"], "down");
        samples.millis(&[], -1_500);
        let lines = "x{peer=\"p\",state=\"up\"} 0\nx{peer=\"p\",state=\"down\"} 1\nx -1.5\n";
        assert_eq!(samples.encode(&METRIC), [HEAD, lines].concat());
    }
}
