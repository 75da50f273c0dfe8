//! A page holds the result of one scrape.
//!
//! The manual's list of metrics is generated from a page. So add every metric always, even if it has no sample.
#![expect(clippy::cast_precision_loss, reason = "Prometheus samples are floats")]

use prometheus::TextEncoder;
use prometheus::proto::{self, LabelPair, MetricFamily, MetricType};

use crate::Instrument;

/// The metrics of one scrape.
#[derive(Debug, Default)]
pub struct Page {
    /// The sections, in the order of their first use.
    pub sections: Vec<Section>,
}

/// The metrics below one heading of the manual.
#[derive(Debug)]
pub struct Section {
    /// The heading.
    pub title: &'static str,
    /// The metrics, in the order in which they were added.
    pub families: Vec<Family>,
}

/// One metric, with a sample for each set of labels.
#[derive(Debug)]
pub struct Family {
    /// The name, which ends in the unit.
    pub name: &'static str,
    /// The type.
    pub kind: MetricType,
    /// The help text.
    pub help: &'static str,
    samples: Vec<proto::Metric>,
}

type Labels<'a> = &'a [(&'a str, &'a str)];

impl Page {
    /// Returns the section with this title, and adds it if it is new.
    pub fn section(&mut self, title: &'static str) -> &mut Section {
        match self.sections.iter().position(|section| section.title == title) {
            Some(index) => &mut self.sections[index],
            None => self.sections.push_mut(Section { title, families: Vec::new() }),
        }
    }

    /// Returns the metrics of all sections.
    pub fn into_families(self) -> impl Iterator<Item = Family> {
        self.sections.into_iter().flat_map(|section| section.families)
    }

    /// Encodes the page in text format 0.0.4.
    pub fn encode(self) -> String {
        self.into_families().map(Family::encode).collect()
    }
}

impl Section {
    /// Adds a metric without samples.
    pub fn family(
        &mut self,
        kind: MetricType,
        name: &'static str,
        help: &'static str,
    ) -> &mut Family {
        self.families.push_mut(Family { name, kind, help, samples: Vec::new() })
    }

    /// Adds a counter without samples.
    pub fn counter(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.family(MetricType::COUNTER, name, help)
    }

    /// Adds a gauge without samples.
    pub fn gauge(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.family(MetricType::GAUGE, name, help)
    }

    /// Adds a histogram without samples.
    pub fn histogram(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.family(MetricType::HISTOGRAM, name, help)
    }
}

impl Family {
    /// Adds a sample of a counter or a gauge. The encoder reads the one that the type names.
    pub fn float(&mut self, labels: Labels<'_>, value: f64) {
        let mut counter = proto::Counter::default();
        let mut gauge = proto::Gauge::default();
        counter.set_value(value);
        gauge.set_value(value);
        let mut sample = proto::Metric::from_gauge(gauge);
        sample.set_counter(counter);
        self.push(labels, sample);
    }

    /// Adds a whole number, or a flag as 0 or 1.
    pub fn value(&mut self, labels: Labels<'_>, value: impl TryInto<u64>) {
        self.float(labels, value.try_into().map_or(f64::NAN, |value| value as f64));
    }

    /// Adds milliseconds as seconds.
    pub fn millis(&mut self, labels: Labels<'_>, ms: impl Into<i128>) {
        self.float(labels, ms.into() as f64 / 1_000.0);
    }

    /// Adds 1 for the current state and 0 for each other.
    pub fn state(&mut self, labels: Labels<'_>, states: &[&str], current: &str) {
        for &state in states {
            self.value(&[labels, &[("state", state)]].concat(), state == current);
        }
    }

    /// Adds the present value of an instrument.
    pub fn instrument(&mut self, labels: Labels<'_>, instrument: &impl Instrument) {
        self.push(labels, instrument.metric());
    }

    /// Gives every sample one more label, as its first.
    pub fn add_label(&mut self, name: &str, value: &str) {
        for sample in &mut self.samples {
            let mut labels = sample.take_label();
            labels.insert(0, label(name, value));
            sample.set_label(labels);
        }
    }

    /// Adds the samples of the same metric on another page.
    pub fn append(&mut self, other: Self) {
        self.samples.extend(other.samples);
    }

    /// Removes the samples that have labels.
    pub fn remove_labelled(&mut self) {
        self.samples.retain(|sample| sample.get_label().is_empty());
    }

    /// Returns the type as the page spells it.
    pub fn type_name(&self) -> String {
        format!("{:?}", self.kind).to_lowercase()
    }

    fn push(&mut self, labels: Labels<'_>, mut sample: proto::Metric) {
        sample.set_label(labels.iter().map(|&(name, value)| label(name, value)).collect());
        self.samples.push(sample);
    }

    #[expect(clippy::expect_used, reason = "only a missing name or missing samples fail")]
    fn encode(self) -> String {
        let Self { name, kind, help, .. } = self;
        // The encoder refuses a metric without samples, but the page lists every metric.
        if self.samples.is_empty() {
            return format!("# HELP {name} {help}\n# TYPE {name} {}\n", self.type_name());
        }
        let mut family = MetricFamily::default();
        family.set_name(name.to_owned());
        family.set_help(help.to_owned());
        family.set_field_type(kind);
        family.set_metric(self.samples);
        TextEncoder.encode_to_string(&[family]).expect("the metric has a name and samples")
    }
}

fn label(name: &str, value: &str) -> LabelPair {
    let mut pair = LabelPair::default();
    pair.set_name(name.to_owned());
    pair.set_value(value.to_owned());
    pair
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEAD: &str = "# HELP x Help.\n# TYPE x gauge\n";

    #[test]
    fn a_metric_without_samples_keeps_its_help_and_type() {
        let mut page = Page::default();
        page.section("A").gauge("x", "Help.");
        assert_eq!(page.encode(), HEAD);
    }

    #[test]
    fn states_and_milliseconds_become_plain_samples() {
        let mut page = Page::default();
        let family = page.section("A").gauge("x", "Help.");
        family.state(&[("peer", "p")], &["up", "down"], "down");
        family.millis(&[], -1_500);
        let lines = "x{peer=\"p\",state=\"up\"} 0\nx{peer=\"p\",state=\"down\"} 1\nx -1.5\n";
        assert_eq!(page.encode(), [HEAD, lines].concat());
    }
}
